/* SPDX-License-Identifier: Apache-2.0 */
/* census.h: counts a worker's undecided keys (replication/core/undecided.h), for health. */
#ifndef CAIRN_DATAPLANE_SHARDS_CENSUS_H
#define CAIRN_DATAPLANE_SHARDS_CENSUS_H

#include <stdint.h>

struct shards;

/* Owned by the worker. */
struct census_state {
	uint64_t due_ns;
	uint32_t cursor; /* position in the store */
	uint32_t count;	 /* of the undecided keys before it */
};

/* Continues the count in worker_extra.undecided_keys. It reads the store only in a read-only view.
 */
void census_poll(struct shards *s);

#endif
