/* SPDX-License-Identifier: Apache-2.0 */
/*
 * FLUSHDB keeps the keys that change while it runs. Meanwhile, nodes therefore refuse *edits*, the
 * updates that could preserve a key's old contents, and report to the gateway that they do so
 * (replication/core/flush_marker.h).
 */
#ifndef CAIRN_DATAPLANE_SHARDS_FLUSH_GUARD_H
#define CAIRN_DATAPLANE_SHARDS_FLUSH_GUARD_H

#include "dataplane/base/config.h"
#include "replication/core/step.h"
#include "replication/core/wire/scan.h"

struct shards;

/* Owned by one worker. */
struct flush_guard {
	struct flush_share unshared;		 /* used if there is no space_share */
	uint64_t period, rules[FLUSH_RULES_MAX]; /* this worker's copy */

	/* Set by the Hermes sequencer: the period from before it selected the batch in flight. */
	bool has_batch;
	uint64_t batch_period;

	/* Raft engine. */
	uint64_t edits; /* of covered keys, that this worker has applied */
	struct flush_drain {
		uint64_t period, index; /* the end of the log at the period's first report */
	} drain[SHARDS_MAX];
};

/* The worker that stores the marker publishes its rules to all workers. */
void flush_guard_housekeep(struct shards *s);

bool flush_guard_is_active(struct shards *s);
uint64_t flush_guard_period(struct shards *s);

/* Return whether a client's update, or a valid program, must get BUSY. */
bool flush_guard_refuses(struct shards *s, const struct wire_message *m);
bool flush_guard_refuses_program(struct shards *s, const uint8_t *program, uint32_t bytes);

/* Call when a Raft entry has changed a key. `is_edit` is from flush_guard_refuses(). */
void flush_guard_on_apply(struct shards *s, uint16_t shard, const struct entry *e, bool is_edit);

/* Completes an empty response with the replica's report. */
void flush_guard_report(struct shards *s, uint16_t shard, struct scan_answer *answer);

#endif
