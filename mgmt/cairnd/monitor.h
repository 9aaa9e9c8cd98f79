/* SPDX-License-Identifier: Apache-2.0 */
/*
 * monitor.h: what cairnd measures once a second, asked or not: a summary of its node, which it
 * tells the other daemons, and theirs; the history of those; and who is slow.
 */
#ifndef CAIRN_MGMT_CAIRND_MONITOR_H
#define CAIRN_MGMT_CAIRND_MONITOR_H

#include "mgmt/cairnd/api.h"
#include "mgmt/watch/history.h"
#include "mgmt/watch/slow.h"

#define MONITOR_EVERY_NS 1000000000ull
#define MONITOR_STALE_NS 3500000000ull /* a summary that is older says nothing of now */

/* Zeros at first. */
struct monitor {
	uint64_t due_ns;
	struct gossip_region *gossip; /* of the dataplane that runs; NULL: it has none (yet) */
	size_t gossip_bytes;
	struct {
		struct summary last;
		uint32_t seq; /* of its slot, then */
		uint64_t at_ns;
	} told[NODES_MAX];
	struct summary node[NODES_MAX]; /* those of them that are not stale */
	struct history history;
	struct slow slow;
	struct latency rtt[NODES_MAX]; /* what the view service said of it, each second */
	struct core_wait wait;	       /* at the last look */
	uint64_t leader_changes;
	uint8_t leader; /* + 1; 0: none was seen yet */
	int pid;	/* of the dataplane that `before` is of */
	struct summary_sums before, now;
	struct latency_region latency; /* room to read it */
};

/* monitor_look: in each round of the daemon, and at m->due_ns. */
void monitor_look(struct monitor *m, const struct api_view *view, uint64_t unix_ns);

/* monitor_version: of that node's dataplane; NULL: not known. m may be NULL. */
const char *monitor_version(const struct monitor *m, const struct api_view *view, uint8_t node);

#endif
