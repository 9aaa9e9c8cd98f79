/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_splice.h"

#include <stdio.h>
#include <stdlib.h>

#include "dataplane/worker_priv.h"
#include "replication/core/transfer/splice.h"
#include "tests/sim/sim.h"

#define KEYS	    4u /* the first ones after the counters */
#define STREAMS	    2000000u
#define LABEL_BYTES 16u

struct sim_splices {
	struct base_value {
		struct reference reference; /* its name is the key's version */
		uint8_t data[SIM_LARGE_MAX];
	} base[KEYS];
};

struct sim_splices *sim_splices_create(void)
{
	struct sim_splices *splices = calloc(1, sizeof(*splices));

	must(splices != NULL);
	return splices;
}

void sim_splices_reset(struct sim_splices *splices)
{
	for (uint32_t i = 0; i < KEYS; i++)
		splices->base[i].reference.bytes = 0;
}

bool sim_splice_is_key(const struct sim *s, uint32_t key)
{
	return s->plan.splices && key >= s->plan.counters && key - s->plan.counters < KEYS;
}

static struct base_value *base_of(const struct sim *s, uint32_t index)
{
	const uint32_t key = (uint32_t)s->op[index].key;

	return sim_splice_is_key(s, key) ? &s->splices->base[key - s->plan.counters] : NULL;
}

/* Draws an append, a change of the same length or one that moves the rest of the value. */
static struct splice_change draw_change(struct rng *r, uint32_t bytes, uint32_t bytes_max)
{
	const uint32_t most = (uint32_t)RNG_PICK(r, 8, 8, 8, 40, 40, 300, 3000);
	struct splice_change c = { .at = (uint32_t)rng_range(r, LABEL_BYTES, bytes) };

	if (rng_chance(r, 250000))
		c.at = bytes;
	else if (rng_chance(r, 200000) && c.at > PIECE_BYTES)
		c.at -= c.at % PIECE_BYTES;
	c.removed = min_u32((uint32_t)rng_below(r, most), bytes - c.at);
	c.inserted =
		c.at < bytes && rng_chance(r, 600000) ? c.removed : (uint32_t)rng_below(r, most);
	if (bytes - c.removed + c.inserted > bytes_max ||
	    bytes - c.removed + c.inserted < PIECE_BYTES)
		c.inserted = c.removed;
	return c;
}

static uint32_t apply(struct rng *r, uint8_t *value, uint32_t bytes, struct splice_change c)
{
	memmove(value + c.at + c.inserted, value + c.at + c.removed, bytes - c.at - c.removed);
	for (uint32_t i = 0; i < c.inserted; i++)
		value[c.at + i] = (uint8_t)rng_next(r);
	return bytes - c.removed + c.inserted;
}

bool sim_splice_submit(struct sim *s, uint32_t index, struct client_op *op, uint8_t *body)
{
	const struct base_value *base = base_of(s, index);
	struct rng r = rng_make(s->seed, STREAMS + index);
	struct splice_changes changes = { 0 };
	const uint32_t bytes_max =
		min_u32(s->plan.large_bytes_max, SIM_LARGE_MAX - SPLICE_BYTES_MAX);

	if (!base || base->reference.bytes == 0 || base->reference.bytes > bytes_max ||
	    rng_chance(&r, 30000))
		return false;
	uint32_t bytes = base->reference.bytes;

	memcpy(body, base->data, bytes);
	snprintf((char *)body, LABEL_BYTES, "v%u.", index);
	splice_changes_add(&changes, (struct splice_change) { 0, LABEL_BYTES, LABEL_BYTES });
	for (uint64_t left = RNG_PICK(&r, 0, 1, 1, 1, 2, 5, 150); left != 0; left--) {
		const struct splice_change c = draw_change(&r, bytes, bytes_max);

		bytes = apply(&r, body, bytes, c);
		splice_changes_add(&changes, c);
	}
	op->splice_bytes = (uint16_t)splice_encode(body + bytes, &base->reference, &changes, body);
	if (rng_chance(&r, 30000))
		body[bytes + rng_below(&r, op->splice_bytes)] ^= 1;
	op->body_bytes = bytes;
	return true;
}

void sim_splice_written(struct sim *s, uint32_t index, struct op_ts version)
{
	struct base_value *base = base_of(s, index);
	const uint32_t bytes = s->op_more[index].value_bytes;

	if (!base)
		return;
	base->reference = (struct reference) { version, bytes > PIECE_BYTES ? bytes : 0, 0 };
	memcpy(base->data, sim_large_room(s, index), base->reference.bytes);
}

void sim_splice_count(struct sim *s, struct sim_worker *w)
{
	s->splices_applied += w->worker->base.extra.splices;
	w->worker->base.extra.splices = 0;
}
