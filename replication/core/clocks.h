/* SPDX-License-Identifier: Apache-2.0 */
/*
 * clocks.h: when a deadline has passed (docs/clients/ttl-and-locks.md). Clocks only say when a node
 * proposes to delete a key; it is gone when that has been agreed on.
 *
 * "At noon" goes by the wall clock: the time that a majority of the nodes has reached.
 *
 * "In ten seconds" goes by a steady clock of the node that took the request. Each node has one, and
 * everybody keeps a lower bound of all of them: what was last heard, moved on a little slower than
 * the slowest clock may run. So delay, loss and time in which nobody ran make a key late, never
 * early, and nobody has to agree on anything.
 *
 * A node that starts again continues its clock from the bound that it knows, under a new number: a
 * *life*. That is a lower bound of the life it came from, and of all that this one continued: its
 * lineage. Of any other life only this is known: it had ended when the new one began.
 */
#ifndef CAIRN_REPLICATION_CORE_CLOCKS_H
#define CAIRN_REPLICATION_CORE_CLOCKS_H
#include "replication/core/value_meta.h"

/* As bytes: u64 wall clock, ms; for each clock u32 which, u64 ns, u64 lineage, u64 first ms. */
#define CLOCKS_HEAD_BYTES 8u
#define CLOCKS_ONE_BYTES  28u
#define CLOCKS_BYTES_MAX  (CLOCKS_HEAD_BYTES + NODES_MAX * CLOCKS_ONE_BYTES)

/* An older clock is kept until a newer one is known to continue it. */
#define CLOCKS_PER_NODE 4u

struct steady_clock {
	uint32_t life;	   /* the newest that is known; 0: none */
	uint64_t ns;	   /* it showed so much at least, at clocks.base_ns */
	uint64_t lineage;  /* bit i: it continues life - i */
	uint64_t first_ms; /* it showed no more when it began */
};

struct clocks {
	uint8_t node;
	uint32_t incarnation;
	uint32_t drift_ppm; /* no node's clock runs faster or slower than time by more */
	uint32_t life;	    /* of the own clock; 0: this process has not used one yet */
	uint32_t news;	    /* counts lives, and lineages, that it has learnt of */
	uint64_t base_ns;   /* 0: no time has passed yet */
	struct steady_clock steady[NODES_MAX][CLOCKS_PER_NODE]; /* newest first */
	uint8_t told;						/* bitmap: who has told theirs, */
	uint64_t told_ns[NODES_MAX];				/* when, */
	int64_t wall_offset_ms[NODES_MAX];			/* and their wall clock, less now */
};

/* now_ns below: the node's own; read after whatever is passed came in. 0: the log is being read. */

/* clocks_begin: the deadline that is so many ms from now, on this node's clock. */
struct deadline clocks_begin(struct clocks *c, uint64_t ms, uint64_t now_ns);

/* clocks_left_ms: until a deadline on a node's clock, rounded up; 0 or less: it has passed. */
int64_t clocks_left_ms(struct clocks *c, const struct deadline *d, uint64_t now_ns);

/*
 * clocks_wall_ms: what the wall clocks of a majority of `nodes` show at least; own_ms: this node's.
 * Who has not told within so long does not count. 0: too few have.
 */
uint64_t clocks_wall_ms(const struct clocks *c, uint8_t nodes, uint64_t own_ms, uint64_t within_ns,
			uint64_t now_ns);

/* clocks_pack: returns the bytes. clocks_merge: of that node; false: they are malformed. */
uint16_t clocks_pack(struct clocks *c, uint64_t wall_ms, uint64_t now_ns, uint8_t *out);
bool clocks_merge(struct clocks *c, uint8_t from, const uint8_t *in, uint32_t bytes,
		  uint64_t now_ns);

#endif
