/* SPDX-License-Identifier: Apache-2.0 */
/*
 * backend.h: the cluster, as the gateway sees it. One of its two seams; the other is
 * connection.h. The program has libcairn behind it (server/cluster.c), tests a store in memory.
 */
#ifndef CAIRN_MGMT_REDIS_STORE_BACKEND_H
#define CAIRN_MGMT_REDIS_STORE_BACKEND_H

#include "dataplane/client/cairn.h"
#include "dataplane/client/client_scan.h"
#include "mgmt/redis/resp/list.h"
#include "replication/core/pieces.h"

#define BACKEND_OPERATIONS_MAX 1024u
#define BACKEND_SHORT_BYTES    PUSH_BYTES_MAX /* values up to this size take one round trip */

struct backend;

/* Called exactly once for an operation, never before it was submitted. */
struct backend_waiter {
	void (*done)(struct backend_waiter *w, const struct cairn_result *result);
	struct list link;	  /* the backend's */
	enum cairn_status status; /* likewise */
};

/* backend_submit: as cairn_submit, or with a room cairn_submit_read; it sets server and tag. */
void backend_submit(struct backend *b, struct cairn_op *op, void *room, size_t room_bytes,
		    struct backend_waiter *w);

/*
 * backend_scan: the next question, to that node; CAIRN_ANY_SERVER: to any. The result's version is
 * the cursor, its value the answer. backend_shard_count: known after the first answer.
 */
void backend_scan(struct backend *b, const struct client_scan *s, uint32_t node,
		  uint64_t timeout_ns, struct backend_waiter *w);
uint32_t backend_shard_count(const struct backend *b);

struct backend_facts {
	uint32_t disks; /* whatever was acknowledged up to since_ns is on so many, at least */
	bool exact;	/* else asking again in a moment may tell of more */
	bool raft;
	uint32_t node;
	uint64_t store_bytes, store_bytes_max; /* of this node's keys and values */
};

struct backend_facts backend_facts(struct backend *b, uint64_t since_ns);

#endif
