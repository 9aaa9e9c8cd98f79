/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The contents of a key file and of a credential file, and their text form
 * (docs/reference/key-files.md). The structures hold no pointers, so they can be copied.
 */
#ifndef CAIRN_DATAPLANE_AUTH_KEYRING_H
#define CAIRN_DATAPLANE_AUTH_KEYRING_H

#include "dataplane/auth/crypto.h"
#include "replication/core/types.h"

#define KEYRING_SECRETS	      2u /* the current secret and, during a rotation, the previous one */
#define KEYRING_NAME_BYTES    64u
#define KEYRING_CLIENTS_MAX   256u
#define KEYRING_RULE_BYTES    32768u /* for the rules of all clients */
#define KEYRING_TEXT_BYTES    (256u << 10)
#define KEYRING_HISTORY_MAX   64u
#define CREDENTIAL_TEXT_BYTES 4096u

/* A principal is the number of an identity. Named clients use the values between these two. */
#define PRINCIPAL_LOCAL 0u /* a node's own clients, such as the Redis gateway; unrestricted */
#define PRINCIPAL_NODE	0xffffu

struct credential {
	char name[KEYRING_NAME_BYTES];
	uint16_t principal;
	uint16_t secret_count;				      /* 0 for an anonymous client */
	uint8_t secret[KEYRING_SECRETS][CRYPTO_SECRET_BYTES]; /* newest first */
};

struct keyring_identity {
	struct credential credential;
	uint32_t rules_at, rules_end; /* range in keyring.rules */
	/* Set by keyring_finish. */
	uint64_t rules_digest;
	uint64_t grant[KEYRING_SECRETS]; /* identifies one secret together with the rules */
};

enum keyring_right { KEYRING_READ = 1, KEYRING_WRITE = 2 };

struct keyring_rule {
	enum keyring_right right;
	uint32_t bytes;
	const uint8_t *prefix;
};

/* Identifies one revision of a key file. */
struct keyring_revision {
	uint64_t fingerprint;
	uint32_t serial;
};

struct keyring {
	uint64_t fingerprint; /* of the contents; reveals no secret */
	uint32_t serial;      /* incremented by each edit; not part of the fingerprint */
	bool nodes_required, clients_required, encrypt;
	uint32_t client_count, rule_bytes;
	/* The revisions that led to this one, newest first. Not part of the fingerprint. */
	uint32_t history_count;
	struct keyring_revision history[KEYRING_HISTORY_MAX];
	struct keyring_identity node, local;
	struct keyring_identity client[KEYRING_CLIENTS_MAX];
	uint8_t rules[KEYRING_RULE_BYTES]; /* each: u8 right, u16 length, prefix */
};

/* Returns the rule at *at and advances *at. */
static inline struct keyring_rule keyring_next_rule(const struct keyring *k, uint32_t *at)
{
	const uint8_t *p = k->rules + *at;
	struct keyring_rule rule = { (enum keyring_right)p[0], load_u16(p + 1), p + 3 };

	*at += 3 + rule.bytes;
	return rule;
}

/* Returns how many of the secrets in `a` are also in `b`. */
uint32_t credential_common_secrets(const struct credential *a, const struct credential *b);

/* Return NULL if there is no such identity. */
const struct keyring_identity *keyring_find(const struct keyring *k, uint16_t principal);
struct keyring_identity *keyring_named(struct keyring *k, const char *name);

/*
 * keyring_add_client appends a client without secrets, and keyring_add_rule adds a rule to the last
 * client. Both return NULL, or the reason for the failure.
 */
const char *keyring_add_client(struct keyring *k, const char *name, uint32_t principal);
const char *keyring_add_rule(struct keyring *k, struct keyring_rule rule);
void keyring_remove_client(struct keyring *k, struct keyring_identity *client);

/* Computes the derived fields. Call after any change. */
void keyring_finish(struct keyring *k);

/*
 * Parse text. Return NULL, or the reason for the failure and its line number. The reason never
 * quotes the text, which may hold secrets. After a failure the output is unusable.
 */
const char *keyring_parse(const char *text, size_t bytes, struct keyring *k, uint32_t *ret_line);
const char *credential_parse(const char *text, size_t bytes, struct credential *c,
			     uint32_t *ret_line);

/* Write text into KEYRING_TEXT_BYTES or CREDENTIAL_TEXT_BYTES, and return its length. */
size_t keyring_format(const struct keyring *k, char *out);
size_t credential_format(const struct credential *c, char *out);

/* Returns `out`, holding the rule's prefix with special bytes escaped as \xHH. */
#define KEYRING_PREFIX_TEXT_BYTES (4 * KEY_BYTES_MAX + 1)
const char *keyring_prefix_text(struct keyring_rule rule, char *out);

#endif
