/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Batches client updates at the node that receives them. While the disk needs pacing
 * (storage/pace.h), updates wait here and start together, as one round. Every replica then logs the
 * round without delay, so an update waits for one timer. Otherwise nothing waits.
 *
 * A waiting update has not reached its replica, so it blocks no read. To the protocol, the wait is
 * a network delay. Transactions and large values never wait, because they are batches already.
 */
#ifndef CAIRN_DATAPLANE_RX_GATHER_H
#define CAIRN_DATAPLANE_RX_GATHER_H

#include "dataplane/shards/shards.h"

/* A round starts early if it reaches either limit. */
#define GATHER_UPDATES_MAX 256u
#define GATHER_BYTES_MAX   65536u

/* The initial state is all zeros, except for `shards`. */
struct gather {
	struct shards *shards;
	bool is_active;	       /* the caller must offer each message to gather_add */
	bool is_blocked;       /* the rest of the round waits for log space */
	uint32_t started;      /* updates of the round that started before the log filled up */
	uint32_t count, bytes; /* used in `list` and `data` */
	struct gathered {
		struct client_addr from;
		struct wire_header header;
		struct keyed_message in;
	} list[GATHER_UPDATES_MAX];
	uint8_t data[GATHER_BYTES_MAX]; /* keys and values */
};

/* Copies an authorised message. Returns false if the caller must deliver it instead. */
bool gather_add(struct gather *g, const struct client_addr *from, const struct wire_header *h,
		const struct keyed_message *in);

/* Call after each burst. Starts the round if it is due, and returns the number of its updates. */
uint32_t gather_poll(struct gather *g);

/* Starts the round early, and gathers nothing until gather_poll. For a log under backpressure. */
uint32_t gather_suspend(struct gather *g);

uint64_t gather_deadline_ns(const struct gather *g);

#endif
