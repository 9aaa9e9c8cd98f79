/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/monitoring/latency_verdict.h"

/* A write wakes its coordinator twice: on arrival and on the last acknowledgement. */
#define WAKES 2u

const char *latency_cause_name(enum latency_cause cause)
{
	static const char *const names[] = { "none", "core", "disk", "peer", "network" };

	return names[cause];
}

/* The delay that the worker itself adds to a write. */
static uint64_t own_us(const struct latency_node *n)
{
	return n->core_us + WAKES * n->wait_us;
}

static void consider(struct latency_verdict *v, enum latency_cause cause, uint8_t node, uint64_t us)
{
	if (us <= v->us)
		return;
	v->cause = cause;
	v->node = node;
	v->us = us;
}

/* The node whose durable write completes the required set. */
static uint8_t last_needed(const uint64_t us[NODES_MAX], uint32_t needed)
{
	uint32_t count = 0;
	uint8_t last = 0;

	for (uint8_t n = 0; n < NODES_MAX; n++)
		count += us[n] != 0;
	needed = needed == 0 ? count : min_u32(needed, count);
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		uint32_t rank = 1;

		for (uint8_t m = 0; m < NODES_MAX; m++)
			rank += us[m] != 0 && (us[m] < us[n] || (us[m] == us[n] && m < n));
		if (us[n] != 0 && rank == needed)
			last = n;
	}
	return last;
}

/* Split a peer's acknowledgement time into disk, CPU and network. */
static void consider_peer(struct latency_verdict *v, const struct latency_node *at,
			  const struct latency_node *peer, uint8_t n)
{
	uint64_t us = saturating_sub(at->acked_us[n], at->wait_us);

	if (!peer->reported) {
		consider(v, LATENCY_PEER, n, us);
		return;
	}
	consider(v, LATENCY_DISK, n, saturating_sub(peer->disk_us, peer->wait_us));
	consider(v, LATENCY_PEER, n, own_us(peer));
	consider(v, LATENCY_NETWORK, n,
		 saturating_sub(us, peer->disk_us + peer->core_us + peer->wait_us));
}

struct latency_verdict latency_verdict(const struct latency_node node[NODES_MAX], uint32_t needed)
{
	struct latency_verdict v = { .cause = LATENCY_NOTHING };
	uint64_t us[NODES_MAX];
	uint8_t last;

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (node[n].writes > node[v.at].writes)
			v.at = n;
	if (node[v.at].writes == 0)
		return v;
	memcpy(us, node[v.at].acked_us, sizeof(us));
	us[v.at] = max_u64(node[v.at].disk_us, 1);
	last = last_needed(us, needed);
	consider(&v, LATENCY_CORE, v.at, own_us(&node[v.at]));
	if (last == v.at)
		consider(&v, LATENCY_DISK, last,
			 saturating_sub(node[last].disk_us, node[last].wait_us));
	else
		consider_peer(&v, &node[v.at], &node[last], last);
	return v;
}
