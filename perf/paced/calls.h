/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The loads of drive_calls, and what they share. The keys must exist as the load requires, with the
 * names and values that drive_template would give them. Any failure ends the program.
 */
#ifndef CAIRN_PERF_PACED_CALLS_H
#define CAIRN_PERF_PACED_CALLS_H

#include "perf/paced/service.h"

#define CALLS_KEY_BYTES 24u
#define CALLS_TTL_NS	90000000000000ull

/* One of the concurrent requests. Its index is the tag of its operations. */
struct calls_slot {
	uint32_t index;
	uint32_t step; /* the number of operations that the request has completed */
	uint64_t arrival_ns;
	struct cairn_result result; /* of the latest operation, also of an earlier request */
	struct cairn_txn_result txn;
	char *buffer; /* for one value */
};

struct calls_load {
	const char *name;
	/* Checks the previous result, and submits the next operation or returns false. */
	bool (*step)(struct calls_slot *slot);
	/* Instead of `step`: performs a whole request with blocking calls. */
	void (*run)(void);
	void (*open)(void), (*close)(void); /* optional, and not timed */
};

struct calls {
	struct cairn *c;
	struct schedule *schedule;
	struct cairn_bytes value;
	uint32_t items;
	bool is_contended; /* the slots share their own keys, so conditions can fail */
};

extern struct calls calls;

/* Each list ends with an entry that has no name. */
extern const struct calls_load calls_keys[], calls_blocking[];

void calls_expect(bool holds, const char *what);

/* Fills `ops` with writes of calls.items keys, whose names last until the next call. */
void calls_make_puts(uint32_t group, uint64_t ttl_ns, struct cairn_txn_op *ops);

#endif
