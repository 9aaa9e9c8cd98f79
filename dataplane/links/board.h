/* SPDX-License-Identifier: Apache-2.0 */
/*
 * board.h: what all workers of a node know of the paths to the peers: Ethernet addresses, and how
 * large a frame may be. Worker 0 keeps it: it alone asks, and writes what counts;
 * the others tell it what they hear, for an answer reaches one queue of the port only. No locks;
 * everything is one word.
 */
#ifndef CAIRN_DATAPLANE_LINKS_BOARD_H
#define CAIRN_DATAPLANE_LINKS_BOARD_H

#include <stdatomic.h>

#include "dataplane/tx/tx.h"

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

static inline uint64_t links_path_word(const struct links_path *path)
{
	return path->size | (uint32_t)path->carries << 16 | (uint64_t)path->sure << 32 |
	       (uint64_t)path->knows << 48;
}

static inline struct links_path links_path_of(uint64_t word)
{
	return (struct links_path) { (uint16_t)word, (uint16_t)(word >> 16), (uint16_t)(word >> 32),
				     (word >> 48 & 1) != 0 };
}

#endif
