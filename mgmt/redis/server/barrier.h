/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Makes direct reads safe on a machine whose clock may stop (docs/design/direct-reads.md). A
 * *barrier* is a read that the local node confirms with a majority. Once it has passed, the node's
 * store is recent enough for every command that arrived before the barrier was sent.
 */
#ifndef CAIRN_MGMT_REDIS_SERVER_BARRIER_H
#define CAIRN_MGMT_REDIS_SERVER_BARRIER_H

#include "mgmt/redis/store/backend.h"
#include "replication/core/types.h"

#define BARRIERS_MAX 2u /* in flight */

/* The Hermes engine needs one request, and the Raft engine one for each shard that the node leads.
 */
struct barrier_request {
	struct backend_waiter waiter;
	struct barrier *barrier;
	uint64_t shards; /* bitmap of those that it confirms */
};

struct barrier {
	struct barriers *all;
	uint64_t number;
	uint32_t pending; /* requests; 0 if this barrier is unused */
	struct barrier_request request[SHARDS_MAX];
};

/* Barriers are numbered from 1, in the order in which they are sent. */
struct barriers {
	uint32_t node;
	uint64_t wanted, sent;
	uint64_t wanted_ns;	     /* since when a barrier has been wanted but not sent */
	uint64_t ended;		     /* the latest that has passed or failed */
	uint64_t passed[SHARDS_MAX]; /* the latest that has passed, by shard */
	struct barrier barrier[BARRIERS_MAX];
};

void barriers_want(struct barriers *all, uint64_t number, uint64_t now_ns);

/*
 * Returns whether to send a barrier now. It costs as much as many reads, so a gateway that is busy
 * first takes in more commands for it to cover.
 */
bool barriers_are_due(const struct barriers *all, bool is_busy, uint64_t now_ns);

/* Returns the barrier that is due, with its requests for these shards. The caller sends them. */
struct barrier *barriers_start(struct barriers *all, uint64_t shards, bool is_raft);

#endif
