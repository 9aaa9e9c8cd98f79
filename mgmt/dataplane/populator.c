/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/dataplane/populator.h"

#include <sys/mman.h>
#include <time.h>

#include "mgmt/dataplane/node_priv.h"
#include "storage/io_core.h"

#ifndef MADV_COLLAPSE
#define MADV_COLLAPSE 25 /* Linux 6.1 */
#endif

#define CHUNK_BYTES (2ull << 20)
#define POLL_NS	    4000000

/* The lead covers this many reports at the current rate of growth. */
#define LEAD_REPORTS   16u
#define LEAD_BYTES_MIN (128ull << 10)
#define LEAD_BYTES_MAX (32ull << 20)

/*
 * Only populated chunks allow huge pages, so that a worker's fault never waits for the kernel to
 * compact memory. Most systems give shared memory no huge page on a fault, but they collapse a
 * range that has a page. If a call fails, as it does before Linux 5.14, the worker takes the fault.
 */
static void populate(const struct populator *p, uint64_t at)
{
	uint64_t bytes = min_u64(CHUNK_BYTES, p->bytes - at);
	uint8_t *chunk = p->memory + at;
	unsigned char present[CHUNK_BYTES / 4096] = { 0 };
	bool has_small_pages =
		mincore(chunk, bytes, present) == 0 && memchr(present, 1, sizeof(present));

	(void)madvise(chunk, bytes, MADV_HUGEPAGE);
	(void)madvise(chunk, 1, MADV_POPULATE_WRITE);
	if (p->is_shared || has_small_pages)
		(void)madvise(chunk, bytes, MADV_COLLAPSE);
	(void)madvise(chunk, bytes, MADV_POPULATE_WRITE);
}

/* Advances every extent that is behind by one chunk. Returns false if none was. */
static bool advance(struct populator *p)
{
	bool has_worked = false;

	for (uint32_t i = 0; i < STORE_EXTENTS; i++) {
		if (p->extent[i].done >= p->extent[i].wanted)
			continue;
		populate(p, p->extent[i].done);
		p->extent[i].done += CHUNK_BYTES;
		has_worked = true;
	}
	return has_worked;
}

void populator_init(struct populator *p, void *memory, const struct store_config *store,
		    bool is_shared, struct idle *idle)
{
	*p = (struct populator) { .memory = memory,
				  .bytes = store_size(store),
				  .is_shared = is_shared,
				  .polls = idle->policy == IDLE_SPIN };
	for (uint64_t at = 0; at < store_fixed_size(store); at += CHUNK_BYTES) {
		populate(p, at);
		idle_busy(idle);
	}
}

void populator_report(void *populator, const struct store *store)
{
	struct populator *p = populator;
	struct store_extent extents[STORE_EXTENTS];
	bool has_grown = false;

	if (!p->memory)
		return;
	store_extents(store, extents);
	for (uint32_t i = 0; i < STORE_EXTENTS; i++) {
		const struct store_extent *e = &extents[i];
		uint64_t lead = LEAD_BYTES_MIN, wanted;

		must(e->used >= p->extent[i].used);
		must(e->end <= p->bytes);
		if (p->extent[i].used == 0)
			p->extent[i].done = e->start / CHUNK_BYTES * CHUNK_BYTES;
		else
			lead += min_u64((e->used - p->extent[i].used) * LEAD_REPORTS,
					LEAD_BYTES_MAX);
		p->extent[i].used = e->used;
		wanted = round_up(min_u64(e->used + lead, e->end), CHUNK_BYTES);
		if (wanted > p->extent[i].wanted) {
			p->extent[i].wanted = wanted;
			has_grown = true;
		}
	}
	if (has_grown && p->has_thread && !p->polls)
		sem_post(&p->work);
	while (has_grown && !p->has_thread)
		has_grown = advance(p);
}

/* The thread inherits the worker's preferred NUMA node. */
static void *run(void *populator)
{
	struct populator *p = populator;

	pthread_setname_np(pthread_self(), "cairn-memory");
	node_avoid_worker_cores(p->config);
	(void)io_core_allow_preemption(); /* in a virtual machine, a chunk takes milliseconds */
	while (!p->stop) {
		if (advance(p))
			continue;
		if (p->polls)
			nanosleep(&(struct timespec) { .tv_nsec = POLL_NS }, NULL);
		else
			sem_wait(&p->work);
	}
	return NULL;
}

int populator_start(struct populator *p, const struct config *c)
{
	if (!p->memory)
		return 0;
	p->config = c;
	sem_init(&p->work, 0, 0);
	int rc = pthread_create(&p->thread, NULL, run, p);

	p->has_thread = rc == 0;
	return -rc;
}

void populator_stop(struct populator *p)
{
	if (!p->has_thread)
		return;
	p->stop = true;
	sem_post(&p->work);
	pthread_join(p->thread, NULL);
	p->has_thread = false;
}
