/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sim_probe.h: requests that the checks themselves send. Client 0 runs one at a time. They are in
 * no history, so they write only keys that start with SIM_CANARY_PREFIX.
 */
#ifndef CAIRN_TESTS_SIM_SIM_PROBE_H
#define CAIRN_TESTS_SIM_SIM_PROBE_H

#include "tests/sim/sim_availability.h"

#define SIM_PROBE_TAG	 (1ull << 36)
#define SIM_PROBE_TTL_MS 3600000u /* longer than any run */

struct sim;

typedef void sim_probe_callback(struct sim *s, const struct client_completion *done);

struct sim_probe {
	sim_probe_callback *callback; /* NULL while no request is pending */
	uint64_t due_ns;	      /* when to submit the request; SIM_NEVER: it is in flight */
	uint64_t retry_ns;	      /* after a failure, the next request waits until then */
	uint64_t count;		      /* of requests in this seed */
	uint16_t queued;	      /* keys that sim_space.c has created and deleted */
	struct client_op op;
	uint8_t key[KEY_BYTES_MAX], value[8];
};

static inline bool sim_probe_succeeded(const struct client_completion *done)
{
	return done->status == STATUS_OK || done->status == STATUS_NOT_FOUND ||
	       done->status == STATUS_CONFLICT;
}

void sim_probe_reset(struct sim *s);

/* Read a key's remaining TTL at this node. No other request may be pending. */
void sim_probe_read(struct sim *s, uint8_t node, const uint8_t *key, uint32_t key_bytes,
		    sim_probe_callback *callback);

/*
 * Read or write the probe's own key in a shard, at any member. A write stores a new value, with
 * SIM_PROBE_TTL_MS if the nodes have wall clocks. No other request may be pending.
 */
void sim_probe_shard(struct sim *s, uint16_t shard, bool writes, sim_probe_callback *callback);

/* Create key `number` of a shard unless it exists, or delete it. No other request may be pending.
 */
void sim_probe_create(struct sim *s, uint16_t shard, uint16_t number, sim_probe_callback *callback);
void sim_probe_delete(struct sim *s, uint16_t shard, uint16_t number, sim_probe_callback *callback);

/* Client 0 submits the request if it is due. Returns when to call again. */
uint64_t sim_probe_turn(struct sim *s);
void sim_probe_completed(struct sim *s, const struct client_completion *done);

#endif
