/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sim_large.h: values too large for a message (docs/design/large-values.md): some updates write
 * one, in some seeds. What it holds follows from the number of its operation (or see sim_splice.h),
 * and no two pieces of any are alike: so one that is lost, or in the wrong place, changes the
 * value.
 */
#ifndef CAIRN_TESTS_SIM_SIM_LARGE_H
#define CAIRN_TESTS_SIM_SIM_LARGE_H

#include "replication/core/entry.h"

#define SIM_LARGE_MAX (256u << 10)

struct sim;
struct client_op;

static inline bool sim_is_large(uint32_t value_bytes)
{
	return value_bytes > VALUE_BYTES_MAX;
}

/* sim_large_draw: bytes of the value that the next operation writes; 0: a small one. */
uint32_t sim_large_draw(const struct sim *s, uint32_t key);

/*
 * sim_large_submit: gives an update its value, and a GET room for one. sim_large_room: where that
 * is, until the slot has its next operation.
 */
void sim_large_submit(struct sim *s, uint32_t index, struct client_op *op);
const uint8_t *sim_large_room(const struct sim *s, uint32_t index);

/*
 * sim_large_written: the operation that wrote what this value of the key refers to; SIM_NONE: it
 * refers to nothing, or nobody did.
 */
uint32_t sim_large_written(const struct sim *s, uint32_t key, const struct entry *e);

/* sim_large_held: B-WHOLE: the node has all that its value of the key refers to, byte by byte. */
void sim_large_held(struct sim *s, uint8_t node, uint32_t key, const struct entry *e);

#endif
