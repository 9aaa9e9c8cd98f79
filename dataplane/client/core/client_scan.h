/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The I/O-free state of a scan, which builds requests and interprets responses
 * (replication/core/wire/scan.h). Shards are scanned in order. If a different node responds, the
 * current shard restarts, so keys may repeat but none is missed.
 */
#ifndef CAIRN_DATAPLANE_CLIENT_CLIENT_SCAN_H
#define CAIRN_DATAPLANE_CLIENT_CLIENT_SCAN_H

#include "dataplane/client/core/core.h"
#include "replication/core/wire/scan.h"

struct client_scan_sum {
	uint64_t keys, key_bytes, value_bytes;
};

/* Where a scan with WIRE_BY_KEY continues: the last key, without the prefix. */
struct scan_resume {
	uint16_t bytes;
	uint8_t suffix[KEY_BYTES_MAX];
};

/* Records the end of a response. */
void scan_resume_take(struct scan_resume *resume, uint32_t prefix_bytes, const uint8_t *value,
		      uint32_t value_bytes);

/* Completes a request whose cursor is set. `resume` may be NULL unless the cursor needs it. */
void scan_resume_ask(const struct scan_resume *resume, struct client_op *op);

struct client_scan {
	uint8_t prefix[KEY_BYTES_MAX];
	uint16_t prefix_bytes;
	uint8_t flags; /* WIRE_SUMS, WIRE_EXCEPT; WIRE_COUNT lists only keys that need a GET */
	bool ended;    /* all shards are finished */
	uint16_t shard;
	struct op_ts cursor;	    /* within `shard`; {0, 0} at its start */
	struct client_scan_sum sum; /* finished shards, plus keys resolved by a GET */
	struct client_scan_sum part;
	struct scan_resume resume; /* with WIRE_BY_KEY, the cursor alone is no position */
	uint64_t versions_above;   /* the cluster's version base, sent with the last cursor */
};

/* Fills in the next request. The caller sets server, any, timeout_ns and tag. */
void client_scan_ask(const struct client_scan *s, struct client_op *op);

/*
 * Processes a successful response, whose keys the caller reads with scan_item_read. shard_count
 * comes from client_core_shard_count.
 */
void client_scan_answer(struct client_scan *s, struct op_ts cursor, const uint8_t *value,
			uint32_t value_bytes, uint32_t shard_count);

#endif
