/* SPDX-License-Identifier: Apache-2.0 */
/*
 * links.h: what all workers of a node know of the paths to the peers: Ethernet addresses, and how
 * large a frame may be. Worker 0 keeps it (worker_links.c): it alone asks, and writes what counts;
 * the others tell it what they hear, for an answer reaches one queue of the port only. No locks;
 * everything is one word.
 */
#ifndef CAIRN_DATAPLANE_LINKS_H
#define CAIRN_DATAPLANE_LINKS_H

#include <stdatomic.h>

#include "dataplane/neighbour.h"
#include "dataplane/path.h"

#define LINKS_GATEWAY NODES_MAX /* behind the nodes: whom frames for other subnets go to */
#define LINKS_COUNT   (NODES_MAX + 1u)

/* What a worker heard: a MAC, whether a frame of the peer came from there, and a running number. */
#define LINKS_MAC_MASK	 ((1ull << 48) - 1)
#define LINKS_BY_FRAME	 (1ull << 48)
#define LINKS_NUMBER_ONE (1ull << 49)

struct links_heard {
	_Alignas(THREAD_LINE_BYTES) _Atomic uint64_t link[LINKS_COUNT];
};

/* Zeros: nothing is known yet. */
struct links_board {
	_Alignas(THREAD_LINE_BYTES) _Atomic uint32_t version; /* grows with what worker 0 writes */
	_Atomic uint64_t mac[LINKS_COUNT];		      /* 0: not known */
	_Atomic uint64_t path[NODES_MAX];		      /* links_path */
	/* A message so large was not sent; worker 0: 0. */
	_Alignas(THREAD_LINE_BYTES) _Atomic uint32_t refused[NODES_MAX];
	struct links_heard heard[WORKERS_MAX]; /* by worker */
};

/* links_path: how large a payload may be. */
struct links_path {
	uint16_t size;	  /* so much comes through: fill no frame beyond it */
	uint16_t carries; /* more certainly does not */
	uint16_t sure;	  /* so much does, whatever is found out about more */
	bool knows;	  /* the peer understands what this release sends (squeeze.h) */
	bool silent;	  /* it does not; neither: not known yet */
};

static inline uint64_t links_path_word(const struct links_path *path)
{
	return path->size | (uint32_t)path->carries << 16 | (uint64_t)path->sure << 32 |
	       (uint64_t)path->knows << 48 | (uint64_t)path->silent << 49;
}

static inline struct links_path links_path_of(uint64_t word)
{
	return (struct links_path) { (uint16_t)word, (uint16_t)(word >> 16), (uint16_t)(word >> 32),
				     (word >> 48 & 1) != 0, (word >> 49 & 1) != 0 };
}

/* What worker 0 keeps for it. */
struct links_keeper {
	struct neighbour neighbour[LINKS_COUNT];
	struct path path[NODES_MAX];
	uint64_t heard[WORKERS_MAX][LINKS_COUNT]; /* as read last */
	uint64_t announce_ns;			  /* when to say where we are; 0: said */
	uint64_t noted_ns[NODES_MAX];		  /* when a refused message was noted last */
	uint32_t refused[NODES_MAX];		  /* the last one */
	uint16_t told[NODES_MAX];		  /* what path was noted last; 0: a whole one */
	uint8_t announced;
	bool up;
};

#endif
