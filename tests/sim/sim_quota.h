/* SPDX-License-Identifier: Apache-2.0 */
/*
 * X-QUOTA: checks the quota (docs/design/quota.md) against the sizes in the plan, which are
 * those of the smallest nodes.
 */
#ifndef CAIRN_TESTS_SIM_SIM_QUOTA_H
#define CAIRN_TESTS_SIM_SIM_QUOTA_H

#include "replication/core/types.h"

struct sim;
struct worker;

struct sim_quota {
	uint64_t absent_ns;	     /* when a worker last ran without a quota */
	bool was_exceeded;	     /* such a worker has held more than the smallest node can */
	uint8_t enlarged;	     /* bitmap of the nodes whose size the operator has doubled */
	uint8_t failures[NODES_MAX]; /* how often each node has reported that it is too small */
	uint32_t failed_life[NODES_MAX]; /* sim_node.lives at its last report */
	bool lagged;			 /* before the current poll; see lags() */
	uint64_t live_bytes;		 /* in the log before the current poll */
	uint64_t held_bytes;		 /* of its memory for hosted databases, at the same time */
};

/* Returns whether all nodes have enforced the quota since that time. */
bool sim_quota_applies(const struct sim *s, uint64_t since_ns);

/* Returns whether the worker would stay within the quota after adding a value of `bytes`. */
bool sim_quota_has_space(const struct sim *s, struct worker *w, uint32_t bytes);

/* Call before a node starts. Enlarges it if it has reported that it is too small. */
void sim_quota_on_start(struct sim *s, uint8_t node);

/* Call before and after each poll of a worker. */
void sim_quota_before_poll(struct sim *s, uint8_t node, uint16_t worker);
void sim_quota_poll(struct sim *s, uint8_t node, uint16_t worker);

/* Note if the worker has no quota yet. Call after a poll that a crash has cut short. */
void sim_quota_note_absence(struct sim *s, uint8_t node, uint16_t worker);

#endif
