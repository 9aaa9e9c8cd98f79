/* SPDX-License-Identifier: Apache-2.0 */
/* Requests the cluster's free space from other nodes while the gateway's own node has no figures.
 */
#ifndef CAIRN_MGMT_REDIS_STORE_REMOTE_SPACE_H
#define CAIRN_MGMT_REDIS_STORE_REMOTE_SPACE_H

#include "mgmt/redis/store/walk.h"

struct remote_space {
	struct walk walk;
	struct alarm start;
	bool is_busy;
	uint64_t next_ns;		    /* the earliest start of the next measurement */
	struct backend_facts last, partial; /* space.measured_ns is 0 without figures */
};

void remote_space_init(struct remote_space *s, struct queues *queues);

/*
 * If `facts` lacks local figures, copies the last measurement to space, store_bytes and
 * store_bytes_limit, and schedules the next. Until the first, the last local figures apply.
 * `gateways` is as in struct backend_space. It calls no backend function.
 */
void remote_space_get(struct remote_space *s, uint32_t gateways, struct backend_facts *facts);

#endif
