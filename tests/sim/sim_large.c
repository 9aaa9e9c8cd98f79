/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_large.h"

#include "replication/core/crc.h"
#include "replication/core/transfer/pieces.h"
#include "storage/body.h"
#include "tests/sim/sim.h"

#define DRAWS 1000000u /* from here on each operation has a stream of chance of its own */

uint32_t sim_large_draw(const struct sim *s, uint32_t key)
{
	struct rng r = rng_make(s->seed, DRAWS + s->op_count);
	uint32_t most, bytes;

	if (!rng_chance(&r, s->plan.large_ppm) && !sim_splice_is_key(s, key))
		return 0;
	most = s->plan.large_bytes_max >> rng_below(&r, 4);
	bytes = (uint32_t)rng_range(&r, VALUE_BYTES_MAX + 1, most);
	if (bytes >= PIECE_BYTES && rng_chance(&r, 200000))
		bytes -= bytes % PIECE_BYTES;
	if (rng_chance(&r, 400000) &&
	    !sim_splice_is_key(s, key)) /* around the sizes that nodes store inline */
		bytes = (uint32_t)rng_range(&r, VALUE_BYTES_MAX + 1, PIECE_BYTES);
	return bytes;
}

static uint8_t *room_of(const struct sim *s, uint32_t index)
{
	const struct sim_op *more = &s->op_more[index];

	return s->large + (size_t)(more->client * SIM_SLOTS_MAX + more->slot) * SIM_LARGE_MAX;
}

/* fill: begins with the number of its operation, for people. */
static void fill(const struct sim *s, uint32_t index, uint8_t *out, uint32_t bytes)
{
	struct rng r = rng_make(s->seed, DRAWS + SIM_OPS_MAX + index);
	char text[16];

	for (uint32_t at = 0; at < bytes; at += 8) {
		uint64_t word = rng_next(&r);

		memcpy(out + at, &word, min_u32(8, bytes - at));
	}
	memcpy(out, text, (size_t)snprintf(text, sizeof(text), "v%u.", index));
}

void sim_large_submit(struct sim *s, uint32_t index, struct client_op *op)
{
	struct sim_op *more = &s->op_more[index];
	uint8_t *room = room_of(s, index);

	op->body = room;
	op->body_bytes = SIM_LARGE_MAX;
	if (op->type == WIRE_GET)
		return;
	op->body_bytes = more->value_bytes;
	if (sim_splice_submit(s, index, op, room))
		more->value_bytes = op->body_bytes;
	else
		fill(s, index, room, more->value_bytes);
	more->crc = crc32c(room, more->value_bytes);
	check_value(&s->op[index], room, more->value_bytes);
}

const uint8_t *sim_large_room(const struct sim *s, uint32_t index)
{
	return room_of(s, index);
}

static bool refers(const struct entry *e, struct reference *ret)
{
	return (e->flags & ENTRY_META) && reference_decode(entry_value(e), ret);
}

uint32_t sim_large_written(const struct sim *s, uint32_t key, const struct entry *e)
{
	struct reference r;

	if (!refers(e, &r))
		return SIM_NONE;
	for (uint32_t i = 0; i < s->op_count; i++) {
		const struct sim_op *more = &s->op_more[i];

		if (s->op[i].key == key && s->op[i].kind != CHECK_GET &&
		    more->value_bytes == r.bytes && more->crc == r.crc)
			return i;
	}
	return SIM_NONE;
}

void sim_large_held(struct sim *s, uint8_t node, uint32_t key, const struct entry *e)
{
	struct worker *w = s->node[node].worker[s->key[key].shard % sim_workers(s, node)].worker;
	const struct bodies *b = store_bodies(worker_store(w));
	uint32_t crc = ~0u, body;
	struct reference r;

	if (!e || !refers(e, &r))
		return;
	body = body_find(b, r.name);
	if (body == BODY_NONE || !body_is_whole(b, body)) {
		sim_violation(s, "B-WHOLE: node %u holds key %u at %llu, and not all of its value",
			      node, key, (unsigned long long)e->version);
		return;
	}
	for (uint32_t i = 0; i < pieces_of(r.bytes); i++)
		crc = crc32c_update(crc, body_piece(b, body, i), piece_length(r.bytes, i));
	if (~crc != r.crc)
		sim_violation(s, "B-WHOLE: node %u holds another value of key %u than was written",
			      node, key);
}
