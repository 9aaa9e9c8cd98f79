/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Merged reads (docs/design/network.md, Merged reads). Internal to the client core.
 *
 * The plain GETs of a batch that go to one worker share a request, a request ID and a timer. This
 * is only a shortcut. A read that the merge cannot complete, for any reason, is *released*: it
 * becomes an ordinary GET, which waits, fails over and reports errors as usual.
 */
#ifndef CAIRN_DATAPLANE_CLIENT_MERGE_H
#define CAIRN_DATAPLANE_CLIENT_MERGE_H

#include "dataplane/client/core/core.h"
#include "replication/core/txn/get_many.h"

#define MERGES_MAX	   32u
#define MERGE_ID	   (1ull << 60) /* marks the request ID of a merge */
#define MERGE_FILTER_BITS  512u
#define MERGE_UPDATE_SLOTS 4096u

struct op;
struct server_session;

struct merge {
	uint64_t id; /* 0 until it is sent */
	uint64_t sent_ns, due_ns;
	uint32_t session;
	uint16_t count, left;	/* slots of `member` that were filled, and that still are */
	uint16_t request_space; /* bytes left for keys */
	uint16_t count_max;
	uint8_t server, group;
	uint64_t filter[MERGE_FILTER_BITS / 64]; /* by key hash */
	uint32_t member[GET_MANY_KEYS_MAX];	 /* operation, or NONE */
};

struct merges {
	uint32_t used, unsent, filling; /* bitmaps of `list`, each a subset of the previous one */
	uint32_t item_bytes_sum;	/* moving sum over the latest reads */
	uint64_t serial;
	struct merge_server {
		uint64_t unreadable; /* bitmap of the shards that get only GETs until retry_ns */
		uint64_t retry_ns;
		uint8_t workers; /* 0 if unknown */
	} server[CLIENT_SERVERS_MAX];
	uint16_t updates[MERGE_UPDATE_SLOTS]; /* open updates, by key hash */
	struct merge list[MERGES_MAX];
};

/* The following functions require c->merges, which is NULL unless the core merges reads. */

/* Forgets all merges. The caller must restart their reads. */
void merge_reset(struct client_core *c);

/*
 * Offers a new operation that is about to start in `session`. Returns true if it has joined a
 * merge. An update first releases the merged reads of its key, so that it stays behind them.
 */
bool merge_submit(struct client_core *c, struct op *op, uint32_t session);

/* Call this before any operation finishes. */
void merge_finish(struct client_core *c, struct op *op);

/* Records the size of a value that a GET has read. */
void merge_note_value(struct client_core *c, uint32_t bytes);

/* Releases the merges that are not worth sending. Call it before sending ordinary requests. */
void merge_prepare_output(struct client_core *c);

/* Encodes an unsent merge as a datagram, after all ordinary requests. Returns its length. */
uint32_t merge_output(struct client_core *c, uint8_t *payload, struct server_session **ret_session);

/*
 * Handles a response with MERGE_ID from the session's node. Returns false if no merge awaits it.
 * The caller handles NO_SESSION.
 */
bool merge_on_response(struct client_core *c, struct server_session *ss,
		       const struct wire_message *response);

/* Releases the merges of a session that has closed. */
void merge_on_close(struct client_core *c, const struct server_session *ss);

void merge_timer(struct client_core *c, uint32_t index);

#endif
