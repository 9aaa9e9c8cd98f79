/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/schedule.h"

#define BLOCK_GROUPS (SCHEDULE_BLOCK / SCHEDULE_GROUP)
#define NEVER	     UINT32_MAX

static uint64_t block_count(uint32_t entries)
{
	return round_up(entries, SCHEDULE_BLOCK) / SCHEDULE_BLOCK;
}

uint64_t schedule_size(uint32_t entries)
{
	uint64_t block_bytes = BLOCK_GROUPS * sizeof(struct schedule_group) + sizeof(uint32_t);

	return round_up(block_count(entries) * block_bytes, 64);
}

void schedule_init(struct schedule *s, void *mem, uint32_t entries)
{
	*s = (struct schedule) { .groups = mem };
	s->block_wake = (uint32_t *)(void *)(s->groups + block_count(entries) * BLOCK_GROUPS);
	memset(mem, 0, schedule_size(entries));
}

static uint16_t bit_of(uint32_t index)
{
	return (uint16_t)(1u << index % SCHEDULE_GROUP);
}

void schedule_remove(struct schedule *s, uint32_t index)
{
	struct schedule_group *g = &s->groups[index / SCHEDULE_GROUP];

	s->sleeping -= (g->sleeping & bit_of(index)) != 0;
	g->sleeping &= (uint16_t)~bit_of(index);
	g->pending &= (uint16_t)~bit_of(index);
}

void schedule_add(struct schedule *s, uint32_t index)
{
	schedule_remove(s, index);
	s->groups[index / SCHEDULE_GROUP].pending |= bit_of(index);
	s->block_wake[index / SCHEDULE_BLOCK] = 0;
}

void schedule_add_at(struct schedule *s, uint32_t index, uint32_t wake)
{
	struct schedule_group *g = &s->groups[index / SCHEDULE_GROUP];
	uint32_t *block_wake = &s->block_wake[index / SCHEDULE_BLOCK];

	schedule_remove(s, index);
	g->wake = g->sleeping != 0 ? min_u32(g->wake, wake) : wake;
	g->sleeping |= bit_of(index);
	s->sleeping++;
	*block_wake = min_u32(*block_wake, wake);
}

bool schedule_has(const struct schedule *s, uint32_t index)
{
	const struct schedule_group *g = &s->groups[index / SCHEDULE_GROUP];

	return ((g->pending | g->sleeping) & bit_of(index)) != 0;
}

/* Wakes the block's groups that are due, and recomputes its wake-up time. */
static void wake_block(struct schedule *s, uint32_t block, uint32_t now)
{
	struct schedule_group *first = &s->groups[(uint64_t)block * BLOCK_GROUPS];
	uint32_t wake = NEVER;

	for (struct schedule_group *g = first; g < first + BLOCK_GROUPS; g++) {
		if (g->sleeping != 0 && g->wake <= now) {
			s->sleeping -= (uint32_t)__builtin_popcount(g->sleeping);
			g->pending |= g->sleeping;
			g->sleeping = 0;
		}
		if (g->pending != 0)
			wake = 0;
		else if (g->sleeping != 0)
			wake = min_u32(wake, g->wake);
	}
	s->block_wake[block] = wake;
}

uint32_t schedule_take(struct schedule *s, uint32_t from, uint32_t end, uint32_t now)
{
	for (uint32_t i = from; i < end;) {
		uint32_t block = i / SCHEDULE_BLOCK, pending;

		if (i % SCHEDULE_BLOCK == 0 && s->block_wake[block] <= now)
			wake_block(s, block, now);
		if (s->block_wake[block] != 0) {
			i = (block + 1) * SCHEDULE_BLOCK;
			continue;
		}
		pending = (uint32_t)s->groups[i / SCHEDULE_GROUP].pending >> i % SCHEDULE_GROUP;
		if (pending & 1) {
			schedule_remove(s, i);
			return i;
		}
		i += pending != 0 ? (uint32_t)__builtin_ctz(pending)
				  : SCHEDULE_GROUP - i % SCHEDULE_GROUP;
	}
	return end;
}
