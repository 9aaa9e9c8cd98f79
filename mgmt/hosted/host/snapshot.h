/* SPDX-License-Identifier: Apache-2.0 */
/*
 * snapshot.h: bounds the size of the owner's log and the time to replay it. When the log has grown,
 * the server forks and streams an RDB file, which becomes the log's snapshot. The log is then
 * trimmed, regardless of pins if space is short. If that does not keep up, commands wait. If
 * snapshots keep failing, the server refuses new data instead, so that clients can still delete
 * what makes the snapshots too large.
 */
#ifndef CAIRN_MGMT_HOSTED_HOST_SNAPSHOT_H
#define CAIRN_MGMT_HOSTED_HOST_SNAPSHOT_H

#include "mgmt/hosted/host/link.h"

#define SNAPSHOT_MARK_BYTES 40u

struct host;

enum snapshot_stage {
	SNAPSHOT_IDLE,
	SNAPSHOT_GREETING,
	SNAPSHOT_OFFSET, /* waiting for +FULLRESYNC */
	SNAPSHOT_MARK,	 /* waiting for the random text that will end the data */
	SNAPSHOT_DATA,
	SNAPSHOT_PUBLISH,
};

/* How far the log may exceed its limit while snapshots fail. All zero at other times. */
struct snapshot_grace {
	uint64_t round;		    /* of hold.h; covers the writes that preceded the refusals */
	uint64_t position, entries; /* at which commands wait again; 0 until `round` is released */
};

struct snapshot {
	enum snapshot_stage stage;
	struct link link;
	uint8_t mark[SNAPSHOT_MARK_BYTES];
	bool has_more; /* snapshot_step() stopped only to let other work proceed */
	uint64_t started_ns, retry_ns;
	uint64_t silent_ns; /* for which the snapshot has waited for a server that is not busy */
	uint64_t count, time_s;
	/* The latest snapshot's position, and admin.write_ns when the host learned of it. */
	uint64_t base_position, base_write_ns;
	uint32_t failures; /* since the last snapshot or FLUSHALL, except during long scripts */

	/* The log's keys that may still exist, including those that are being deleted. */
	uint64_t oldest, entries, deleting_entries;
	uint64_t full_ns;    /* since when the log has been at its limit, or 0 */
	uint64_t pending_ns; /* since when the log could have been trimmed, or 0 */
	uint64_t tick_ns, throttled_ns;
	bool overrides_pins;
	struct snapshot_grace grace;
};

/* Call this when the host has become the log's writer. */
void snapshot_start(struct host *h);

/* Call this regularly in every role, once the log is open. */
void snapshot_observe(struct host *h);

void snapshot_tick(struct host *h);
void snapshot_step(struct host *h);
void snapshot_abort(struct host *h);

/* FLUSHALL kills the server's child, and removes whatever has made earlier snapshots fail. */
void snapshot_on_flushall(struct host *h);

/* Return true if an operator has asked to replace the latest snapshot. */
bool snapshot_is_requested(const struct host *h);

/* Return true if the log has no space for the effects of further commands. */
bool snapshot_blocks_commands(struct host *h);

/* Return true if the log is at its limit, and no snapshot can be stored. */
bool snapshot_is_failing(const struct host *h);

#endif
