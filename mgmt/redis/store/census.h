/* SPDX-License-Identifier: Apache-2.0 */
/*
 * census.h: shares subscriber counts between gateways through the cluster.
 *
 * A gateway with subscribers divides its topics into pages, so that a change rewrites only a part
 * of them. Topics that are added together share a page. Each gateway is the only writer of its
 * keys, which expire unless it renews them:
 *   .redis/subscribers/N        the index: a u64 checksum per page, 0 for an empty page
 *   .redis/subscribers/N/PAGE   per topic, a field (buffer.h) of u8 kind, u32 count and the name
 *
 * N is backend_facts.gateway. Every thread but a node's first also sets bit N in the u64 at
 * .redis/subscribers/threads, so that readers need not try all numbers.
 *
 * A reader fetches the indexes, and then the pages that differ from its cached copies.
 */
#ifndef CAIRN_MGMT_REDIS_STORE_CENSUS_H
#define CAIRN_MGMT_REDIS_STORE_CENSUS_H

#include "mgmt/redis/store/bus.h"

#define CENSUS_PAGES	32u
#define CENSUS_KINDS	3u /* channels, patterns and sharded channels */
#define CENSUS_GATEWAYS (NODES_MAX * BACKEND_THREADS_MAX)

/* One key, and its value as last read or written. */
struct census_key {
	struct job job;
	struct census *census;
	struct buffer value;
	uint64_t checksum;
	uint32_t gateway, page; /* page is CENSUS_PAGES for the index */
};

/* Concurrent jobs that complete their waiters together. */
struct census_round {
	struct list waiting, taken;
	uint32_t pending;
	enum outcome outcome;
};

struct census {
	struct queues *queues;
	/* Calls census_encode() for each local topic of the page. */
	void (*list)(struct census *c, uint32_t page, struct buffer *out);
	struct table remote[CENSUS_KINDS]; /* the topics of other gateways, by name */

	struct census_key *key[CENSUS_GATEWAYS]; /* pages and index; allocated on first use */
	struct job read_threads, add_thread;
	uint64_t threads; /* the bitmap as last read */
	struct census_round read, write;
	uint32_t own;	/* this gateway's number */
	uint32_t dirty; /* bitmap of the pages to write */
	uint32_t renewed_page;
	size_t page_bytes[CENSUS_PAGES];
	uint32_t open_page; /* receives new topics until it has open_bytes_max */
	size_t open_bytes_max;
	bool is_failing; /* the last write failed */
	struct alarm renewal;
	struct alarm pause; /* until it ends, only census_flush() starts a write */
};

/* Set `queues` and `list`, and zero the rest, first. census_free() requires no jobs in flight. */
void census_init(struct census *c, uint64_t seed);
void census_free(struct census *c);

void census_encode(struct buffer *out, uint8_t kind, struct text name, uint32_t count);

/* census_add() returns the page of a new topic. Both also need census_touch(). */
uint32_t census_add(struct census *c, struct text name);
void census_remove(struct census *c, uint32_t page, struct text name);

/*
 * Report that a page's topics or counts have changed. census_run() starts writing such pages, after
 * a pause that is proportional to the size of the previous write.
 */
void census_touch(struct census *c, uint32_t page);
void census_run(struct census *c);

/*
 * Call w->done once the changes reported so far are stored. If the previous write failed, as in a
 * full store, it is called immediately.
 */
void census_flush(struct census *c, struct bus_waiter *w);

/* Update `remote`. After OUTCOME_OK, it includes every change that was stored before this call. */
void census_refresh(struct census *c, struct bus_waiter *w);

/* Return the number of subscribers that a topic has at other gateways. */
size_t census_count(const struct census *c, uint8_t kind, struct text name);

#endif
