/* SPDX-License-Identifier: Apache-2.0 */
/* The statuses of several nodes, in the order in which they were queried. */
#ifndef CAIRN_MGMT_STATUS_STATUS_SET_H
#define CAIRN_MGMT_STATUS_STATUS_SET_H

#include "mgmt/status/node_status.h"

struct status_set {
	size_t count;
	size_t answered;		 /* the number of nodes that responded */
	const struct node_status **node; /* `count` elements, and then NULL */
	/*
	 * The node that knows the cluster best, or NULL if none knows it. A quorum counts most,
	 * then the newest revision, then being the leader.
	 */
	const struct node_status *best;
};

/* Declares `s`, and visits each status. */
#define STATUS_SET_FOREACH(s, set) \
	for (const struct node_status *const *s##_at = (set)->node, *(s); ((s) = *s##_at); s##_at++)

struct status_set *status_set_new(void);

/* Adds a reference to the status, and appends it. */
void status_set_add(struct status_set *set, const struct node_status *status);

/* Return a new set, from an array of responses or of one status. */
struct status_set *status_set_parse(const json_t *responses);
struct status_set *status_set_of(const struct node_status *status);

/* Accepts NULL. */
void status_set_free(const struct status_set *set);

/* Returns a new array of the responses. */
json_t *status_set_json(const struct status_set *set);

#endif
