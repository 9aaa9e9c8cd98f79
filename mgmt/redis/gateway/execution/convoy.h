/* SPDX-License-Identifier: Apache-2.0 */
/*
 * convoy.h: serializes the scripts of one gateway that invalidate each other's undeclared keys. If
 * N scripts derive a key name from the same counter, only one succeeds per round, so running them
 * concurrently would take on the order of N * N transactions.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_CONVOY_H
#define CAIRN_MGMT_REDIS_GATEWAY_CONVOY_H

#include "mgmt/redis/resp/list.h"

/* Set `resume` and `began_ns` and zero the rest before use. */
struct convoy_member {
	/* The member now leads, or must fail because it has waited too long. */
	void (*resume)(struct convoy_member *m);
	bool leads;
	uint64_t id, began_ns;
	struct list link, followers;
};

/*
 * If another member leads a convoy with this ID, join it and return true. Otherwise, if `creates`
 * is set, become the leader of a new one.
 */
bool convoy_follow(struct list *leaders, struct convoy_member *m, uint64_t id, bool creates);

/* If m leads, resume members up to the first that began less than limit_ns ago. */
void convoy_leave(struct list *leaders, struct convoy_member *m, uint64_t now_ns,
		  uint64_t limit_ns);

#endif
