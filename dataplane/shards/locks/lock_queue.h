/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Keeps transactions from starving the single-key updates of a key that they lock continuously
 * (docs/design/transactions.md). An update of a locked key waits here, and every node then holds
 * back the key's lock requests until the waiting updates have run, in order of arrival.
 *
 * The queue only delays or drops requests before a replica sees them, as the network may. Safety
 * therefore does not depend on it.
 */
#ifndef CAIRN_DATAPLANE_SHARDS_LOCK_QUEUE_H
#define CAIRN_DATAPLANE_SHARDS_LOCK_QUEUE_H

#include "replication/core/step.h"

#define LOCK_QUEUE_REQUESTS_MAX 64u /* lock requests may take half of these */
#define LOCK_QUEUE_KEYS_MAX	64u

struct lock_waiter {
	struct wire_header header;
	struct client_addr from;
	uint64_t hash, id;
	uint64_t end_ns; /* it is delivered by then, even if a lock will refuse it */
	bool is_lock;
	uint32_t bytes;
	uint8_t data[WIRE_MESSAGE_BYTES + ENTRY_BYTES_MAX];
};

/* A key for which an update is waiting at some node. */
struct wanted_key {
	const struct entry *entry; /* may have been reused since */
	uint64_t hash;
	uint64_t end_ns;
	uint64_t announced_ns; /* when this node last told its peers, or 0 */
	struct op_ts unlocked; /* timestamp of the unlock, or {0, 0} while the key is locked */
};

struct lock_queue {
	uint32_t waiter_count, lock_count, wanted_count;
	bool delivers;
	struct wanted_key wanted[LOCK_QUEUE_KEYS_MAX];
	struct lock_waiter waiters[LOCK_QUEUE_REQUESTS_MAX]; /* oldest first */
};

struct shards;
struct keyed_message;

static inline bool lock_queue_is_empty(const struct lock_queue *q)
{
	return (q->waiter_count | q->wanted_count) == 0;
}

/* Returns true if the request was queued or dropped, and must not be delivered. */
bool lock_queue_screens(struct shards *s, const struct client_addr *from,
			const struct wire_header *h, const struct keyed_message *in);

/* Makes all nodes hold back the lock requests for a locked key until a waiter has had its turn. */
void lock_queue_announce(struct shards *s, uint16_t shard, const struct entry *e);

/* Handles a peer's WIRE_WAITING. */
void lock_queue_on_waiting(struct shards *s, const struct wire_message *m);

/* Delivers the requests whose turn has come, and returns their number. */
uint32_t lock_queue_poll(struct shards *s);
uint64_t lock_queue_deadline_ns(const struct lock_queue *q);

#endif
