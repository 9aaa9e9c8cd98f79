/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A worker's SCAN requests in progress (docs/design/ranges.md). scan.c schedules them,
 * scan_search.c finds their keys, and scan_index.c decides when to extend the ordered index.
 */
#ifndef CAIRN_DATAPLANE_SHARDS_SCAN_H
#define CAIRN_DATAPLANE_SHARDS_SCAN_H

#include "replication/core/step.h"
#include "replication/core/wire/scan.h"
#include "storage/store_order.h"

#define SCANS_PARKED_MAX 8u

/* An idle worker stays awake for a larger backlog. Its other wake-ups suffice for a smaller one. */
#define SCAN_BACKLOG_ASLEEP 64u

enum scan_method {
	SCAN_WALK,    /* visits every entry, in slot order */
	SCAN_PICK,    /* takes a small prefix from the index, in slot order */
	SCAN_ORDERED, /* follows the index, in key order */
};

/* A request and its response so far. It refers to no entry or fork between slices (O-SEEK). */
struct scan_request {
	struct wire_header header;
	struct wire_message message;
	struct client_addr from;
	uint64_t respond_ns; /* when to send the response even if it is not full */
	uint64_t drains;     /* it may read the index once scans.drains has reached this; then 0 */
	uint32_t slices;
	enum scan_method method;
	uint8_t prefix[KEY_BYTES_MAX];

	/* SCAN_ORDERED */
	struct range range;	   /* the keys that remain */
	struct range_bound passed; /* the last key examined, unless the response lists it */
	uint32_t keys_left;
	bool needs_confirmation; /* the page relies on a lease, but the clock may stop */
	uint32_t term;		 /* Raft: when that lease was checked */

	struct scan_answer answer;
};

struct scans {
	struct key_order *order;
	uint32_t parked;    /* bitmap of the requests that continue in later poll iterations */
	uint32_t turn;	    /* the parked request that ran last */
	uint64_t drains;    /* grows when the index's backlog is found empty */
	uint64_t wanted_ns; /* until then, a request waits for the index or is about to return */
	uint64_t retry_ns;  /* until then, a request that has waited in vain may return */
	uint64_t eager_ns;  /* until then, short-lived keys are linked like others */
	uint64_t recall_ns; /* when to link the deferred entries; see scan_index_backlog */
	uint64_t grown_ns;  /* when the backlog was last found to have grown */
	uint32_t backlog;   /* after the last linking */
	struct scan_request request[SCANS_PARKED_MAX + 1]; /* the last is never parked */
};

struct shards;

/* Adds keys to the response for about 10 us. Returns true if it is full or the search has ended. */
bool scan_search(struct shards *s, struct scan_request *q);

/*
 * Links a few entries. Returns whether the index has every entry that existed when the request
 * arrived (O-LINKED). If not, even a busy worker continues to link.
 */
bool scan_index_await(struct shards *s, struct scan_request *q);

/* Returns the number of entries to be linked, including the deferred ones once they are due. */
uint32_t scan_index_backlog(const struct shards *s);

/* Reports that a request has stopped waiting, so that the index is complete for the next one. */
void scan_index_missed(struct shards *s);

/*
 * Call at the end of a poll iteration if the index has a backlog. Returns whether the iteration
 * counts as work, without which a worker sleeps between iterations. While clients create keys and
 * no request waits, it does not, so that linking leaves a shared CPU to the writes.
 */
bool scan_index_poll(struct shards *s, bool idle);

/* Returns whether the worker should poll again instead of sleeping. */
bool scan_index_is_due(const struct shards *s);

/* Stops the process if the index has found memory damage. */
void scan_index_check(const struct shards *s);

#endif
