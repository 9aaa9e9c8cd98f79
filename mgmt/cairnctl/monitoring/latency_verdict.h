/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Identifies the write bottleneck from per-stage latencies. A write commits once enough nodes have
 * it on disk, so the last required node determines its latency. With Hermes that is the slowest
 * member; with Raft it is the one that completes the majority.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_MONITORING_LATENCY_VERDICT_H
#define CAIRN_MGMT_CAIRNCTL_MONITORING_LATENCY_VERDICT_H

#include "replication/core/types.h"

/* Mean times in microseconds, or 0 if unknown. */
struct latency_node {
	bool reported;		      /* the node reported the following fields */
	uint64_t writes;	      /* writes sent to peers or completed */
	uint64_t core_us;	      /* processing time in the worker */
	uint64_t disk_us;	      /* from log append until durable */
	uint64_t wait_us;	      /* CPU wait each time the worker had work */
	uint64_t acked_us[NODES_MAX]; /* time until each peer acknowledged */
};

enum latency_cause {
	LATENCY_NOTHING, /* there were no writes */
	LATENCY_CORE,	 /* the coordinator's worker */
	LATENCY_DISK,	 /* the disk of `node` */
	LATENCY_PEER,	 /* the worker of `node`, or any cause if it did not report */
	LATENCY_NETWORK, /* between `at` and `node` */
};

struct latency_verdict {
	enum latency_cause cause;
	uint8_t at;   /* the node that coordinates the most writes */
	uint8_t node; /* the node responsible */
	uint64_t us;  /* delay per write */
};

/* `needed` is the number of nodes that must have a write, or 0 for all. */
struct latency_verdict latency_verdict(const struct latency_node node[NODES_MAX], uint32_t needed);

/* latency_cause_name: "none", "core", "disk", "peer", "network". */
const char *latency_cause_name(enum latency_cause cause);

#endif
