/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The sweep schedule records which store entries the background sweep must visit, and when, in half
 * a byte per entry. A pending entry is visited in the next pass. A sleeping entry is visited in the
 * first pass after its wake-up time. The entries of a group share one wake-up time, the earliest,
 * so a visit may come early. Each block of groups has a lower bound of its wake-up times, so that a
 * pass skips an idle block with one comparison.
 *
 * Entries are identified by their store index. The caller chooses the unit of time.
 */
#ifndef CAIRN_STORAGE_SCHEDULE_H
#define CAIRN_STORAGE_SCHEDULE_H

#include "replication/core/base.h"

#define SCHEDULE_GROUP	  16u	/* entries per group */
#define SCHEDULE_BLOCK	  1024u /* entries per block */
#define SCHEDULE_TIME_MAX (UINT32_MAX - 1)

struct schedule_group {
	uint16_t pending, sleeping; /* bitmaps */
	uint32_t wake;		    /* valid if any entry is sleeping */
};

struct schedule {
	struct schedule_group *groups;
	uint32_t *block_wake; /* 0 if the block has a pending entry */
	uint32_t sleeping;    /* number of sleeping entries */
};

/* Returns the size of the 64-byte-aligned memory that schedule_init needs. */
uint64_t schedule_size(uint32_t entries);
void schedule_init(struct schedule *s, void *mem, uint32_t entries);

/* Make an entry pending, make it sleep, or unschedule it. Each call replaces earlier ones. */
void schedule_add(struct schedule *s, uint32_t index);
void schedule_add_at(struct schedule *s, uint32_t index, uint32_t wake);
void schedule_remove(struct schedule *s, uint32_t index);

/*
 * Unschedules and returns the first entry in [from, end) that is to be visited at `now`. Returns
 * `end` if there is none. A pass must cover all indices in order, starting from 0.
 */
uint32_t schedule_take(struct schedule *s, uint32_t from, uint32_t end, uint32_t now);

bool schedule_has(const struct schedule *s, uint32_t index);

#endif
