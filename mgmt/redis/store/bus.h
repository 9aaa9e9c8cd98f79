/* SPDX-License-Identifier: Apache-2.0 */
/*
 * bus.h: takes published messages to all gateways, through the cluster: so they need no addresses
 * of each other, and all subscribers get all messages in one order.
 *
 * A sender adds 1 to the counter .redis/messages, and writes what it has collected into the key
 * .redis/messages/NUMBER, if that is absent, with a deadline. Gateways that have subscribers look
 * at the counter, and read the keys up to there. One that stays absent, since its sender has died,
 * they fill with nothing; a sender that was only slow finds it taken, and draws another number. So
 * a write that ends UNKNOWN and takes effect later is delivered, or lands where nobody reads any
 * more.
 *
 * Messages share the store with the data, so a gateway sends no faster than fills a sixteenth of
 * it.
 */
#ifndef CAIRN_MGMT_REDIS_STORE_BUS_H
#define CAIRN_MGMT_REDIS_STORE_BUS_H

#include "mgmt/redis/store/queue.h"

#define BUS_BYTES_MAX (ITEM_BYTES_MAX - 64u) /* of a channel and a message together */

#define BUS_WINDOW 16u /* numbers that are read at once */

/* The bus has it until done is called. */
struct bus_waiter {
	struct list link;
	struct text channel, message; /* to be sent */
	uint64_t since_ns;
	void (*done)(struct bus_waiter *w, enum outcome outcome);
};

struct bus_place {
	struct job job;
	struct bus *bus;
	struct buffer batch;
	bool found;
};

struct bus {
	struct queues *queues;
	void (*deliver)(struct bus *b, struct text channel, struct text message);
	void (*missed)(struct bus *b); /* some, which have expired before they were read */

	/* The owner's. */
	bool listens; /* somebody subscribes */
	uint64_t
		trusted_ns; /* what was sent later waits: the subscribers' rights may be outdated */

	struct {
		struct list waiting, taken;
		struct buffer batch;
		struct job job;
		int64_t number;
		bool was_free;
		uint64_t began_ns;
		uint64_t paid_ns; /* what it has sent uses its share up to then */
	} send;
	struct {
		struct list waiting, taken; /* to catch up */
		struct job job;
		struct bus_place place[BUS_WINDOW];
		uint32_t place_count, pending;
		enum outcome outcome;
		struct alarm alarm;
		bool busy, follows;
		int64_t last, counter; /* the last number that was delivered, and that was drawn */
		uint64_t asked_ns, counted_ns; /* for the counter, and when it came */
		uint64_t whole_ns;	       /* all that was drawn before has been delivered */
		uint64_t heard_ns;
	} receive;
};

/* bus_init: with queues and its functions set, all else zero. bus_free: when nothing is under way.
 */
void bus_init(struct bus *b);
void bus_free(struct bus *b);

/* bus_send: done with OUTCOME_OK: it is in the cluster. */
void bus_send(struct bus *b, struct bus_waiter *w);

/* bus_catch_up: done with OUTCOME_OK: all that was sent before this call has been delivered here.
 */
void bus_catch_up(struct bus *b, struct bus_waiter *w);

/* bus_run: sends what was collected. bus_due_ns: when it has something to do; UINT64_MAX. */
uint64_t bus_due_ns(const struct bus *b);
void bus_run(struct bus *b);

#endif
