/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Continuous monitoring. Once per second cairnd summarises its node, exchanges summaries with the
 * other daemons, records their history and detects slow nodes.
 */
#ifndef CAIRN_MGMT_CAIRND_NODE_MONITOR_H
#define CAIRN_MGMT_CAIRND_NODE_MONITOR_H

#include "mgmt/cairnd/monitoring/core_wait.h"
#include "mgmt/cairnd/node/address_clients.h"
#include "mgmt/cairnd/node/view.h"
#include "mgmt/telemetry/history.h"
#include "mgmt/telemetry/slow.h"
#include "replication/core/time_units.h"

#define MONITOR_EVERY_NS NSEC_PER_SEC
#define MONITOR_STALE_NS (3500 * NSEC_PER_MSEC) /* older summaries are ignored */

/* Zero-initialise before use. */
struct monitor {
	uint64_t due_ns;
	struct gossip_region *gossip; /* NULL until the running dataplane's region is mapped */
	size_t gossip_bytes;
	struct {
		struct summary last;
		uint32_t seq;	   /* slot version when `last` was read */
		uint32_t page_seq; /* likewise, of the last page */
		uint64_t at_ns;
	} latest[NODES_MAX];
	struct summary node[NODES_MAX]; /* the summaries that are not stale */
	struct history history;
	struct slow slow;
	struct catch_up catch_up;
	struct latency rtt[NODES_MAX]; /* view service RTT, sampled once per second */
	struct core_wait wait;	       /* at the last sample */
	uint64_t leader_changes;
	uint8_t leader; /* node ID + 1, or 0 if no leader has been seen */
	int pid;	/* the dataplane process that `before` describes */
	struct summary_sums before, now;
	struct latency_region latency; /* scratch buffer */
};

/* Call in every event loop iteration and at m->due_ns. */
void monitor_poll(struct monitor *m, const struct api_view *view, uint64_t unix_ns);

/* Puts this node's entry into its summaries, and sends the latest one again immediately. */
void monitor_publish_gateway(struct monitor *m, uint8_t self, const struct gateway_table *table);

/* A page replaces the sender's previous one, whether or not the peers have read that. */
void monitor_send_page(struct monitor *m, uint8_t self, const struct address_page *page);

/* Returns true and sets *ret_page if the node has sent a page since the last call. */
bool monitor_receive_page(struct monitor *m, uint8_t node, struct address_page *ret_page);

/* The version of the node's dataplane, or NULL if unknown. `m` may be NULL. */
const char *monitor_version(const struct monitor *m, const struct api_view *view, uint8_t node);

#endif
