/* SPDX-License-Identifier: Apache-2.0 */
/*
 * redis_link.h: a pipelined connection to the source of an import. hiredis connects, formats
 * commands and parses replies. The bytes pass through OpenSSL, because hiredis 0.14 has no TLS and
 * no version of hiredis can limit the size of a reply.
 *
 * The first failure prints an error and sets `rc`. Later calls then do nothing.
 */
#ifndef CAIRN_MGMT_KV_REDIS_LINK_H
#define CAIRN_MGMT_KV_REDIS_LINK_H

#include <hiredis/hiredis.h>
#include <openssl/types.h>

#include "mgmt/cli/args.h"
#include "mgmt/import/redis/redis_url.h"
#include "mgmt/redis/resp/buffer.h"

struct redis_link {
	/* Set by the caller, which zeroes the other fields. */
	struct redis_url url;
	const char *ca_file, *cert_file, *key_file; /* each may be NULL */
	const char *server_name; /* to verify and send as SNI, or NULL for the URL's host */
	uint64_t timeout_ms;	 /* for a server that makes no progress */
	const char *login_fix;	 /* advice after a failed login, or NULL for that of an import */
	bool is_quiet;		 /* do not print connection failures */

	int rc; /* an exit code */
	uint32_t db;
	redisContext *context;
	BIO *stream;
	struct buffer output;
	redisReply *reply;
};

/* Check --server-name, which may be NULL. Returns an exit code, and has printed any error. */
int redis_link_check_name(const char *name);

/* Apply --cacert, --server-name, --cert and --key. */
void redis_link_take_options(struct redis_link *l, const struct ctl_call *call);

/* Close any previous connection, connect, authenticate and select l->db. Returns success. */
bool redis_link_open(struct redis_link *l);
void redis_link_close(struct redis_link *l);
bool redis_link_select(struct redis_link *l, uint32_t db);

/* Queue a command. The format is that of redisCommand(). */
void redis_link_send(struct redis_link *l, const char *format, ...);
void redis_link_send_words(struct redis_link *l, int count, const char **words,
			   const size_t *bytes);

/*
 * Send the queued commands and return the next reply, which is valid until the next read. Returns
 * NULL on failure. If a reply exceeds about bytes_max, redis_link_read_up_to() returns NULL
 * without setting `rc`, and the link must be opened again.
 */
const redisReply *redis_link_read(struct redis_link *l);
const redisReply *redis_link_read_up_to(struct redis_link *l, size_t bytes_max);

/* Send the queued commands, and read up to `max` bytes without parsing. Returns 0 on failure. */
size_t redis_link_receive(struct redis_link *l, void *data, size_t max);

/* Like redis_link_receive(), but returns 0 without failing if nothing has arrived. */
size_t redis_link_try_receive(struct redis_link *l, void *data, size_t max);

/* Fail because of this reply, which may be NULL if the link has already failed. Returns false. */
bool redis_link_reject(struct redis_link *l, const char *command, const redisReply *reply);

/* Return true if the link has not failed. A caught signal fails it without a message. */
bool redis_link_ok(struct redis_link *l);

static inline struct text redis_link_text(const redisReply *r)
{
	return r->str ? (struct text) { (const uint8_t *)r->str, r->len } : text_of("");
}

static inline bool redis_link_is_error(const redisReply *r, const char *prefix)
{
	return r && r->type == REDIS_REPLY_ERROR &&
	       text_begins(redis_link_text(r), text_of(prefix));
}

#endif
