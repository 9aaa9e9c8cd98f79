/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Counts the time in which the cluster was down towards its TTLs (docs/design/expiry.md).
 *
 * A node that is in contact with a majority keeps a *dated record* of its steady clocks. Its date
 * is a time that a majority of the wall clocks has not passed. Without that contact the node
 * commits nothing, so it keeps the record unchanged, logs it, and reports it to its peers.
 *
 * A restarted node collects these records. No TTL was committed after the latest date, so it adds
 * the time since that date to every record, and merges the results into its clocks. It does so
 * again when a wall clock that was missing or unset gives its first reading.
 */
#ifndef CAIRN_REPLICATION_CORE_EXPIRY_OUTAGE_H
#define CAIRN_REPLICATION_CORE_EXPIRY_OUTAGE_H

#include "replication/core/expiry/clocks.h"

/* Ten years. A longer outage is the mark of a wrong clock, and would exhaust the steady clocks. */
#define OUTAGE_MAX_MS 315360000000ull

/* Encoded as by clocks_pack, with the date as its wall clock. */
struct outage_record {
	uint16_t bytes; /* 0 if there is no record */
	uint8_t data[CLOCKS_BYTES_MAX];
};

struct outage_reading {
	uint64_t wall_ms;
	uint64_t at_ns; /* local time; both are 0 until the node reports a date */
};

struct outage {
	bool is_pending;      /* this process has yet to count the outage before it */
	bool is_refuted;      /* some node may have committed a TTL after its last dated record */
	bool has_contact;     /* with a majority, at the last check */
	uint8_t counted;      /* bitmap of the peers that no longer report a pending outage */
	uint8_t electorate;   /* bitmap of the nodes that measure the outage; 0 while pending */
	uint64_t wait_end_ns; /* for the members' records; 0 until the node could otherwise serve */
	uint64_t counted_ms;  /* the length of the outage that this process has counted */
	uint32_t redated;     /* counts the changes that make a logged date invalid */
	uint32_t news;	      /* the value of outage_news for this node's record */
	/* The least difference between the date and each node's newest clock since `redated` grew.
	 */
	int64_t lag_ms[NODES_MAX];
	struct outage_record own;		/* this node's newest record */
	struct outage_record record[NODES_MAX]; /* from before the outage */
	struct outage_reading reading[NODES_MAX];
};

/* Stores a node's well-formed record, or discards the stored one if date_ms is 0. */
void outage_store(struct outage *o, uint8_t node, const uint8_t *in, uint16_t bytes,
		  uint64_t date_ms);

/*
 * Replaces this node's record. wall_ms is the result of clocks_wall_ceiling_ms. The date includes
 * tolerance_ms, by which the clocks may fall behind the wall clock before the record must be logged
 * again.
 */
void outage_refresh(struct outage *o, struct clocks *c, uint64_t wall_ms, uint64_t tolerance_ms,
		    uint64_t now_ns);

/*
 * Notes a reading of a node's wall clock. After the pending state, a step can lower a node's first
 * date but not raise it, so that no step of the wall clocks counts as part of the outage.
 */
void outage_note_wall(struct outage *o, struct clocks *c, uint8_t node, uint64_t wall_ms,
		      uint64_t now_ns);

/* Ends the pending state and advances the clocks. electorate is 0 if there may be no outage. */
void outage_count(struct outage *o, struct clocks *c, uint8_t electorate, uint64_t now_ns);

/* Returns a number that grows whenever the node's clocks must be logged without delay. */
uint32_t outage_news(const struct outage *o, const struct clocks *c);

#endif
