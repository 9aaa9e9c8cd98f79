/* SPDX-License-Identifier: Apache-2.0 */
/*
 * clocks.h: decides when a key is due to expire (docs/design/expiry.md). Clocks determine only
 * when a node proposes the deletion, which is then replicated like any other update.
 *
 * An absolute expiry time is compared with the wall-clock time that a majority of nodes has
 * reached.
 *
 * A TTL is measured on a steady clock of the node that set it. Every node keeps a lower bound of
 * every such clock: the last reading received, advanced at the slowest rate that drift allows.
 * Message delay and message loss can therefore only postpone an expiry. outage.h adds the time in
 * which no node ran.
 *
 * A restarted node resumes its clock from the bound that it knows, under a new generation number.
 * The new clock is a lower bound of the generation it resumed and of all that this one resumed,
 * which form its lineage. Any other earlier generation is known only to have ended before it
 * started.
 *
 * A virtual machine's clock may stop, and its node may set further TTLs when it resumes. A bound
 * that had advanced meanwhile would shorten those TTLs. While such a node can commit updates, its
 * clock is therefore *held*: the bound rises only to readings that the clock has really shown.
 */
#ifndef CAIRN_REPLICATION_CORE_EXPIRY_CLOCKS_H
#define CAIRN_REPLICATION_CORE_EXPIRY_CLOCKS_H
#include "replication/core/value_meta.h"

/*
 * Encoding: u64 wall clock in ms; then per clock u32 node and generation, u64 ns, u64 lineage and
 * u64 first_ms.
 */
#define CLOCKS_HEAD_BYTES 8u
#define CLOCKS_ONE_BYTES  28u
#define CLOCKS_BYTES_MAX  (CLOCKS_HEAD_BYTES + NODES_MAX * CLOCKS_ONE_BYTES)

/* 2025-01-01. A wall clock that shows an earlier time has not been set. */
#define CLOCKS_DATE_MIN_MS 1735689600000ull

/* A clock has jumped if it gains more than this on local time. */
#define CLOCKS_JUMP_MS 500

/* An older clock is kept until a newer one is known to continue it. */
#define CLOCKS_PER_NODE 4u

struct steady_clock {
	uint32_t generation; /* 0 in an unused slot */
	uint64_t ns;	     /* lower bound of the reading at clocks.base_ns */
	uint64_t lineage;    /* bit i is set if this clock continues generation - i */
	uint64_t first_ms;   /* upper bound of the reading when the clock started */
};

struct clocks {
	uint8_t node;
	uint32_t incarnation;
	uint32_t drift_ppm;   /* maximum rate error of any node's clock */
	uint32_t generation;  /* of this process's clock; 0 until it sets a TTL */
	uint32_t revision;    /* counts jumps, and changes of a newest generation or its lineage */
	uint32_t generations; /* counts the changes of a newest generation alone */
	uint64_t base_ns;     /* local time that the bounds refer to; 0 during recovery */
	struct steady_clock steady[NODES_MAX][CLOCKS_PER_NODE]; /* newest first */
	uint8_t reported;		   /* bitmap of the nodes that have reported their clocks */
	uint64_t reported_ns[NODES_MAX];   /* local time of each node's last report */
	int64_t wall_offset_ms[NODES_MAX]; /* each node's wall clock minus local time */
	struct steady_clock reported_clock[NODES_MAX]; /* each node's own clock in that report */
	uint8_t unstoppable; /* bitmap of the nodes that have reported that their clock never stops
			      */
	uint8_t held;	     /* bitmap of the nodes whose newest clock is held */
};

/*
 * now_ns is local monotonic time, read after the data being passed in was received. It is 0 during
 * log recovery.
 */

/*
 * Return the least time that another clock has measured between two local times. It is slowed by
 * twice the drift, because that clock may run slow while the local one runs fast.
 */
uint64_t clocks_least_passed_ns(const struct clocks *c, uint64_t since_ns, uint64_t now_ns);

/* Set the nodes that may still commit new TTLs. Those whose clock can stop are held. */
void clocks_set_writers(struct clocks *c, uint8_t writers, uint64_t now_ns);

/* Return the expiry for a TTL of ms that starts now, on this node's clock. */
struct deadline clocks_begin(struct clocks *c, uint64_t ms, uint64_t now_ns);

/* Return the remaining TTL, rounded up. The key is due if the result is 0 or less. */
int64_t clocks_left_ms(struct clocks *c, const struct deadline *d, uint64_t now_ns);

/* Upper bounds of what a node takes the clocks to read up to some time. */
struct clocks_bound {
	uint64_t at_ns; /* that time */
	uint64_t wall_ms;
	struct steady_bound {
		uint32_t generation;
		bool is_held;
		uint64_t ms, age_ms; /* the reading, and the time since the clock started */
	} steady[NODES_MAX][CLOCKS_PER_NODE];
};

/* Set all but ret->wall_ms for the time up to at_ns. */
void clocks_bound(const struct clocks *c, uint64_t at_ns, struct clocks_bound *ret);

/* Return true if the key is certainly not due. Any deadline and any bound may be passed. */
bool clocks_bound_precedes(const struct clocks_bound *b, const struct deadline *d);

/*
 * Return the remaining TTL at now_ns, as a node reports it to clients, or up to 2 ms more. Returns
 * 0 unless the TTL is on a node's newest clock and that clock advances steadily.
 */
int64_t clocks_bound_left_ms(const struct clocks_bound *b, const struct deadline *d,
			     uint64_t now_ns);

/* Return the time that a majority of `nodes` has reached. `ms` is 0 for all other nodes. */
uint64_t clocks_majority_ms(const uint64_t ms[NODES_MAX], uint8_t nodes);

/*
 * Return the wall-clock time that a majority of `nodes` has reached, or 0 if too few have reported
 * within the last within_ns. own_ms is this node's wall clock.
 */
uint64_t clocks_wall_ms(const struct clocks *c, uint8_t nodes, uint64_t own_ms, uint64_t within_ns,
			uint64_t now_ns);

/* Likewise, but return 0 unless a majority is also within CLOCKS_AGREE_MS of that time. */
#define CLOCKS_AGREE_MS 1000
uint64_t clocks_agreed_ms(const struct clocks *c, uint8_t nodes, uint64_t own_ms,
			  uint64_t within_ns, uint64_t now_ns);

/*
 * Like clocks_wall_ms, but return the earliest time that a majority has not passed. A clock that is
 * not set has no vote, or it would side with any clock that is behind.
 */
uint64_t clocks_wall_ceiling_ms(const struct clocks *c, uint8_t nodes, uint64_t own_ms,
				uint64_t within_ns, uint64_t now_ns);

/* Return the bitmap of this node and those that have reported within the last within_ns. */
uint8_t clocks_reporting(const struct clocks *c, uint64_t within_ns, uint64_t now_ns);

/* clocks_pack() returns the encoded size. clocks_merge() returns false for malformed input. */
uint16_t clocks_pack(struct clocks *c, uint64_t wall_ms, uint64_t now_ns, uint8_t *out);
bool clocks_merge(struct clocks *c, uint8_t from, const uint8_t *in, uint32_t bytes,
		  uint64_t now_ns);

/* Merge well-formed clocks as they read later_ms after they were packed. */
void clocks_merge_later(struct clocks *c, const uint8_t *in, uint32_t bytes, uint64_t later_ms,
			uint64_t now_ns);

#endif
