/* SPDX-License-Identifier: Apache-2.0 */
#include "perf/load/load_value.h"

#include <stdlib.h>

#define NOT_A_DIGIT	 0xa5u
#define BUFFER_BYTES_MAX (1u << 30) /* all buffers together */

void load_values_init(struct load_values *v, uint32_t bytes, uint64_t random)
{
	*v = (struct load_values) { .bytes = bytes, .run = (uint32_t)random << 8 | NOT_A_DIGIT };
}

void load_values_free(struct load_values *v)
{
	for (uint32_t i = 0; i < v->buffer_count; i++)
		free(v->buffer[i]);
}

uint32_t load_value_fill(const struct load_values *v, uint64_t record, uint8_t *out)
{
	uint64_t word = record << 32 | v->run;
	uint32_t at = 0;

	for (; at + sizeof(word) <= v->bytes; at += (uint32_t)sizeof(word)) {
		store_u64(out + at, word);
		word = word * 6364136223846793005ull + 1442695040888963407ull;
	}
	memcpy(out + at, &word, v->bytes - at);
	return v->bytes;
}

uint64_t load_value_origin(const struct load_values *v, const uint8_t *value, uint32_t bytes)
{
	if (bytes < LOAD_VALUE_MIN || load_u32(value) != v->run)
		return 0;
	return (load_u64(value) >> 32) + 1;
}

bool load_buffer_reserve(struct load_values *v, uint16_t *ret_index)
{
	if (v->free_count > 0) {
		*ret_index = v->free[--v->free_count];
		return true;
	}
	if (v->buffer_count == min_u32(LOAD_BUFFERS, BUFFER_BYTES_MAX / v->bytes))
		return false;
	v->buffer[v->buffer_count] = malloc(v->bytes);
	if (!v->buffer[v->buffer_count])
		return false;
	*ret_index = (uint16_t)v->buffer_count++;
	return true;
}

void load_buffer_release(struct load_values *v, uint16_t index)
{
	v->free[v->free_count++] = index;
}
