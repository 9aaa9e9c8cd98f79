/* SPDX-License-Identifier: Apache-2.0 */
/*
 * liveness.h: how cairnd learns at once that no polling thread of its dataplane will ever run
 * again. The end of the process comes later: first the kernel takes down its memory and its ports,
 * which takes 16 ms for a small one and seconds for hundreds of gigabytes.
 *
 * Each worker holds a robust mutex (in the region that both have mapped,
 * dataplane/telemetry/control.h) for as long as it may decide anything. When a thread dies,
 * whatever killed it, the kernel releases such a mutex before it touches the memory (a core dump
 * comes first, though). A thread of cairnd waits for all of them. Frames that the workers sent
 * before may still be in queues or on the wire: they are no older than frames that a network
 * delays, which epochs and leases allow for.
 *
 * It is a short cut: where it fails (an older kernel may not release the mutex when memory ran out)
 * the end of the process tells the same.
 */
#ifndef CAIRN_MGMT_COMMON_LIVENESS_H
#define CAIRN_MGMT_COMMON_LIVENESS_H

#include <pthread.h>

#include "dataplane/telemetry/control.h"

/* ---- the dataplane --------------------------------------------------------------------------- */

/* liveness_init: in fresh, zeroed memory that nobody else sees yet. 0 or a negative errno. */
int liveness_init(struct control_liveness *l, uint16_t worker_count);

/*
 * liveness_hold: in the worker's thread, before it may send anything; once in the life of *l.
 * liveness_drop: in the same thread, when it never will again. Without it the thread's end counts.
 */
void liveness_hold(struct control_liveness *l, uint16_t worker);
void liveness_drop(struct control_liveness *l, uint16_t worker);

/*
 * Counts in *retired a worker that has stopped polling. Returns true for the last one, which may
 * then announce the node's end, even if other workers have not dropped their mutexes yet.
 */
bool liveness_retire(struct control_liveness *l, atomic_uint *retired);

/* ---- the Redis gateway ----------------------------------------------------------------------- */

/*
 * Returns whether this thread of the dataplane still holds the worker's mutex. It only reads *l. No
 * down notice is sent while the result is true.
 */
bool liveness_is_held(const struct control_liveness *l, uint16_t worker, int32_t thread_id);

/* Makes liveness_is_held return false. Call it before announcing that the dataplane has ended. */
void liveness_revoke(struct control_liveness *l);

/* Stops the direct reads that rely on the control region in this file, whatever its format. */
void liveness_revoke_file(int fd);

/* ---- cairnd ---------------------------------------------------------------------------------- */

/* One owner, but for the two flags. */
struct liveness_watch {
	int fd; /* readable: there may be news. The caller polls it; -1: none to be had */
	struct control_liveness *liveness; /* NULL: watches nothing */
	pthread_t thread;
	atomic_bool stop, ended;
};

void liveness_watch_init(struct liveness_watch *w);

/* liveness_watch_start: *l stays mapped until liveness_watch_stop, which may take 0.1 s. */
void liveness_watch_start(struct liveness_watch *w, struct control_liveness *l);
void liveness_watch_stop(struct liveness_watch *w);

/* liveness_watch_ended: no worker of what is watched will run again. Clears fd. */
bool liveness_watch_ended(struct liveness_watch *w);

#endif
