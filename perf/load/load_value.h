/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The values that cairn-bench writes, and buffers for large values in flight. A value identifies
 * the run and the history record that wrote it, and is never a decimal number.
 */
#ifndef CAIRN_PERF_LOAD_VALUE_H
#define CAIRN_PERF_LOAD_VALUE_H

#include "replication/core/types.h"

#define LOAD_VALUE_MIN 8u /* the run and the record number */
#define LOAD_BUFFERS   8192u

struct load_values {
	uint32_t bytes, run;
	uint32_t buffer_count, free_count;
	uint8_t *buffer[LOAD_BUFFERS];
	uint16_t free[LOAD_BUFFERS];
};

/* `random` must differ between runs. load_values_free also accepts a zeroed structure. */
void load_values_init(struct load_values *v, uint32_t bytes, uint64_t random);
void load_values_free(struct load_values *v);

/* Writes the value of a record and returns its length. */
uint32_t load_value_fill(const struct load_values *v, uint64_t record, uint8_t *out);

/* Returns 1 + the record that wrote the value, or 0 if this run did not write it. */
uint64_t load_value_origin(const struct load_values *v, const uint8_t *value, uint32_t bytes);

/* Reserves an index into `buffer`. Returns false if no memory is available until a release. */
bool load_buffer_reserve(struct load_values *v, uint16_t *ret_index);
void load_buffer_release(struct load_values *v, uint16_t index);

#endif
