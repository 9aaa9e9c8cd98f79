/* SPDX-License-Identifier: Apache-2.0 */
/*
 * bus.h: carries published messages between gateways through the cluster. Gateways need not know
 * each other's addresses, and all subscribers see the same order.
 *
 * A sender increments the counter .redis/messages and creates the key .redis/messages/NUMBER, with
 * a TTL, holding its batch of messages. Gateways with subscribers watch the counter and read the
 * keys up to it. If a key stays absent, they assume that its sender has crashed and create it
 * empty. A sender that was only slow then finds the key taken and obtains a new number. An UNKNOWN
 * write that takes effect late is thus either delivered in order or never read.
 *
 * Those are two durable writes in sequence. Unless it has recently raced with another sender, a
 * sender therefore only reads the counter, and *claims* the next number: it creates the key while
 * it raises the counter to that number. If the counter has changed, it has reached the number
 * anyway. The key may now be older than its number, so it gets a longer TTL, and the sender checks
 * afterwards that the usual TTL is left.
 *
 * The empty key expires too, so a free key proves that no reader has passed the number only while
 * the number is younger than that TTL. A sender whose write ends later reports UNKNOWN.
 *
 * A batch has two fields (buffer.h) per message: the channel and the contents. The messages of
 * sharded channels are in one further field, which releases before 0.7.0 ignore. Each has a third
 * field there, before the other two: the u32 number of bytes of ordinary messages that precede it.
 *
 * The watch only decides when to read. While it is refused or lags, the gateway polls the counter.
 *
 * Messages share the store with data, so each gateway throttles itself to 1/16 of the store.
 */
#ifndef CAIRN_MGMT_REDIS_STORE_BUS_H
#define CAIRN_MGMT_REDIS_STORE_BUS_H

#include "mgmt/redis/store/queue.h"

#define BUS_BYTES_MAX (ITEM_BYTES_MAX - 64u) /* channel name plus message */

#define BUS_WINDOW 16u /* batches fetched concurrently */

/* The bus owns a waiter until it calls `done`. */
struct bus_waiter {
	struct list link;
	struct text channel, message; /* for bus_send() */
	bool is_sharded;	      /* likewise */
	uint64_t since_ns;
	void (*done)(struct bus_waiter *w, enum outcome outcome);
};

struct bus_slot {
	struct job job;
	struct bus *bus;
	struct buffer batch;
	bool found;
};

struct bus {
	struct queues *queues;
	void (*deliver)(struct bus *b, struct text channel, struct text message, bool is_sharded);
	void (*missed)(struct bus *b); /* called if messages expired before they were read */

	/* Set by the owner. */
	bool listens;	     /* the gateway has subscribers */
	uint64_t trusted_ns; /* end of the ACL lease; later messages wait for its renewal */

	struct {
		struct list waiting, taken;
		struct buffer batch;
		struct job job, claim;
		int64_t number;
		bool was_free, is_claimed;
		bool is_retained; /* the claimed key has the usual TTL left */
		uint32_t pending; /* the jobs that have not ended */
		enum outcome outcome, claim_outcome;
		uint64_t contended_ns; /* no number is claimed before this time */
		uint64_t began_ns;
		uint64_t numbered_ns; /* when the request for `number` started */
		/* The next batch waits until this time for this many further messages. */
		uint64_t gather_ns;
		uint32_t expected, taken_count;
		uint64_t throttle_ns; /* throttle: the earliest time for the next batch */
	} send;
	struct {
		struct list waiting, taken; /* callers of bus_catch_up() */
		struct job job;
		struct bus_slot slot[BUS_WINDOW];
		uint32_t slot_count, pending;
		enum outcome outcome;
		struct alarm alarm;
		bool busy, follows, awaits_lease;
		/* The last sequence number delivered, and the last allocated. */
		int64_t last, counter;
		uint64_t asked_ns, counted_ns; /* when the counter read started and ended */
		uint64_t complete_ns; /* every batch numbered before this time has been delivered */
		uint64_t delivered_ns;
		/* The last nonempty batch delivered: now, by asked_ns and by complete_ns; or 0. */
		int64_t delivered, asked_witness, witness;
		bool is_witness_young, doubts_gap;
	} receive;
	struct {
		struct backend_watcher watcher;
		bool is_open;
		bool is_new;	   /* `counter` was reported after the last round started */
		int64_t counter;   /* as last reported, or -1 */
		uint64_t retry_ns; /* the earliest time to open it again */
	} watch;
};

/*
 * Before bus_init(), set queues and the callbacks and zero the rest. bus_free() requires that
 * nothing is in flight.
 */
void bus_init(struct bus *b);
void bus_free(struct bus *b);

/* Empty a list of waiters and call them in order. They may add new waiters to the list. */
void bus_complete(struct list *waiters, enum outcome outcome);

/*
 * Publish a message. After OUTCOME_OK, every listening gateway either delivers it or calls
 * `missed`.
 */
void bus_send(struct bus *b, struct bus_waiter *w);

/* OUTCOME_OK means that every message published before this call has been delivered locally. */
void bus_catch_up(struct bus *b, struct bus_waiter *w);

/* Return true if the owner should renew trusted_ns, and call bus_run() when it has. */
static inline bool bus_needs_lease(const struct bus *b)
{
	return b->listens && b->receive.busy;
}

/* Return true if messages are waiting for that. */
static inline bool bus_awaits_lease(const struct bus *b)
{
	return bus_needs_lease(b) && b->receive.awaits_lease &&
	       b->receive.counted_ns >= b->trusted_ns;
}

/* bus_run() sends the waiting messages. bus_due_ns() returns when to call it, or UINT64_MAX. */
uint64_t bus_due_ns(const struct bus *b);
void bus_run(struct bus *b);

#endif
