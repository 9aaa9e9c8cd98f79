/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Production coordinators and resolvers against a minimal store that executes each request at most
 * once, with edit_run. It produces late and unknown outcomes far more often than a cluster does.
 * It has no large values and no clock for TTLs.
 */
#ifndef CAIRN_TESTS_UNIT_TXN_TXN_RIG_H
#define CAIRN_TESTS_UNIT_TXN_TXN_RIG_H

#include "dataplane/client/core/txn/txn.h"
#include "tests/sim/rng.h"

#define TXN_RIG_CLIENTS	 4u
#define TXN_RIG_KEYS	 512u
#define TXN_RIG_MESSAGES 512u

struct txn_rig_message {
	uint64_t due_ns;
	uint32_t client, bytes;
	bool is_reply;
	bool silent; /* its client has been told UNKNOWN */
	uint8_t data[FRAME_PAYLOAD_MAX];
};

struct txn_rig {
	uint64_t now_ns;
	struct rng rng;
	/* Chances per update, per message and per step. */
	uint32_t unknown_ppm, refuse_ppm, slow_ppm, resolve_ppm;
	bool is_full;	    /* only neutral transactions may take locks and write records */
	uint64_t update_ns; /* an additional delay for updates */
	uint64_t left_ms;   /* unless 0, the remaining TTL that reads report */
	uint32_t term;	    /* unless 0, the replies to reads name it, with node 0 as the leader */
	/* Optional. Runs after each read and returns the status of its reply. */
	enum status (*after_read)(const struct wire_message *request, enum status status);
	struct client_core *core[TXN_RIG_CLIENTS];
	struct txn_client *txns[TXN_RIG_CLIENTS];
	uint64_t newest_update[TXN_RIG_CLIENTS];
	uint64_t version,
		floor; /* of the latest update, and of the latest delete of a user's key */
	uint32_t key_count, message_count;
	struct entry entry[TXN_RIG_KEYS];
	struct txn_rig_message message[TXN_RIG_MESSAGES];
	uint8_t blob[TXN_RIG_KEYS][ENTRY_BYTES_MAX];
};

/* `done` receives the rig as its context. */
struct txn_rig *txn_rig_create(uint64_t seed, txn_done *done);
void txn_rig_destroy(struct txn_rig *r);

/* Advances time by one step. The caller collects the completions of single-key operations. */
void txn_rig_step(struct txn_rig *r);

/* Returns the key's entry, or NULL. Tombstones are collected immediately. */
struct entry *txn_rig_find(struct txn_rig *r, const void *key, uint32_t key_bytes);

/* Executes an edit directly. */
enum status txn_rig_edit(struct txn_rig *r, const void *key, uint32_t key_bytes,
			 const struct edit *edit);

/* Returns whether no message is in flight, no job is running and no key is locked. */
bool txn_rig_is_settled(const struct txn_rig *r);

#endif
