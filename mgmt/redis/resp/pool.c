/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/resp/pool.h"

void *pool_allocate(struct pool *p, size_t bytes)
{
	void *block = malloc(pool_serves(p, bytes) ? pool_block_bytes(bytes) : bytes);

	must(block != NULL);
	if (p)
		p->allocations++;
	return block;
}

void pool_clear(struct pool *p)
{
	for (void **list = p->unused; list < p->unused + POOL_CLASSES; list++) {
		while (*list) {
			void **block = *list;

			*list = *block;
			free(block);
		}
	}
	p->idle_bytes = 0;
}
