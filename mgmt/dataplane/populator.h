/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Populates a store's memory with transparent huge pages shortly before its worker needs them
 * (docs/design/architecture.md). The worker never waits for this. If it gets ahead, it takes
 * ordinary page faults, and those pages are merged later.
 */
#ifndef CAIRN_MGMT_DATAPLANE_POPULATOR_H
#define CAIRN_MGMT_DATAPLANE_POPULATOR_H

#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>

#include "dataplane/port/idle.h"
#include "mgmt/common/config.h"
#include "storage/store_growth.h"

/* The worker's thread calls all functions. They ignore a populator that is all zeros. */
struct populator {
	uint8_t *memory;
	uint64_t bytes;
	bool is_shared, has_thread;
	bool polls; /* a spinning worker makes no system call to wake the thread */
	struct {
		uint64_t used;		 /* the worker's: as of its previous report */
		_Atomic uint64_t wanted; /* set by the worker */
		uint64_t done;		 /* the thread's, once it runs */
	} extent[STORE_EXTENTS];
	const struct config *config;
	pthread_t thread;
	sem_t work;
	atomic_bool stop;
};

/* Call before store_init, with untouched memory that is aligned to 2 MiB. */
void populator_init(struct populator *p, void *memory, const struct store_config *store,
		    bool is_shared, struct idle *idle);

/* Implements worker_config.on_growth. Before populator_start, the caller does the work itself. */
void populator_report(void *populator, const struct store *store);

/* Call after the first report. Returns 0 or a negative errno. */
int populator_start(struct populator *p, const struct config *c);
void populator_stop(struct populator *p);

#endif
