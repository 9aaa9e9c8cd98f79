/* SPDX-License-Identifier: Apache-2.0 */
/*
 * summary.h: one second of one node, in a few numbers. Each cairnd makes that of its own node, and
 * gets those of the others as gossip (dataplane/watch/gossip.h): so any one of them can show all.
 */
#ifndef CAIRN_MGMT_WATCH_SUMMARY_H
#define CAIRN_MGMT_WATCH_SUMMARY_H

#include <jansson.h>

#include "dataplane/watch/gossip.h"
#include "dataplane/watch/latency.h"

/*
 * Times are in us; 0: nothing was measured. followed: writes that were measured; core, disk: as in
 * latency_verdict.h; wait: for a processor, each time, and as a part of the second.
 */
/* clang-format off */
#define SUMMARY_NUMBERS(X) \
	X(reads_s) X(writes_s) X(read_p50_us) X(read_p99_us) X(write_p50_us) X(write_p99_us) \
	X(followed) X(core_us) X(disk_us) X(wait_us) X(wait_permille) X(log_percent)
/* clang-format on */

/* It travels as it is, little-endian. A later release adds fields at the end. */
struct summary {
	char version[GOSSIP_VERSION_BYTES]; /* of the dataplane */
	uint32_t incarnation;		    /* 0: there is no summary */
	uint32_t acked_us[NODES_MAX];	    /* by node: until that had an update of this one */
	uint32_t rtt_us[NODES_MAX];
#define SUMMARY_FIELD(name) uint32_t name;
	SUMMARY_NUMBERS(SUMMARY_FIELD)
#undef SUMMARY_FIELD
};

_Static_assert(sizeof(struct summary) <= GOSSIP_BYTES, "it fits its slot");

/* What a dataplane has done since it started. */
struct summary_sums {
	uint64_t at_ns;
	uint64_t reads, writes;
	uint64_t waited_us, wakes;
	uint32_t workers;
	struct latency stage[LATENCY_STAGES], op[LATENCY_OPS];
};

/* summary_measure: sets the rates and times of *s, but for rtt_us: what came between the two. */
void summary_measure(struct summary *s, const struct summary_sums *before,
		     const struct summary_sums *now);

/* summary_check: of any bytes; afterwards its version is plain text. */
void summary_check(struct summary *s);

/* summary_json: its numbers, by their names; a new object. */
json_t *summary_json(const struct summary *s);

#endif
