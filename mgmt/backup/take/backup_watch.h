/* SPDX-License-Identifier: Apache-2.0 */
/*
 * backup_watch.h: the cut or lock watch of a backup, on a handle of its own. A background thread
 * polls it and reports progress whenever the main thread does something else. A blocked output
 * therefore neither makes the watch miss locks, nor makes the nodes delay transactions for it.
 */
#ifndef CAIRN_MGMT_BACKUP_WATCH_H
#define CAIRN_MGMT_BACKUP_WATCH_H

#include <pthread.h>

#include "dataplane/client/core/watch/watch_cut.h"
#include "mgmt/backup/file/progress.h"

struct backup_watch {
	struct cairn *client;		  /* set by the caller */
	struct backup_progress *progress; /* set by the caller */

	pthread_mutex_t lock; /* protects the handle and the watcher */
	pthread_t thread;
	struct cairn_watcher *watcher; /* NULL while the watch is closed */
	bool started;
	_Atomic bool stops;
};

/* Start and stop the thread. The first returns 0 or a negative errno; the second is idempotent. */
int backup_watch_start(struct backup_watch *w);
void backup_watch_stop(struct backup_watch *w);

/* The remaining functions need the thread. They work like those of watch.h and watch_cut.h. */
enum cairn_status backup_watch_open(struct backup_watch *w, uint32_t cut_names_max);
void backup_watch_cut(struct backup_watch *w, struct watch_cut_options options);
struct watch_cut_result backup_watch_cut_result(struct backup_watch *w);
void backup_watch_close(struct backup_watch *w);
void backup_watch_drain(struct backup_watch *w, bool pause);
void backup_watch_pause(struct backup_watch *w, bool pause);
void backup_watch_add(struct backup_watch *w, struct cairn_bytes key);
enum cairn_status backup_watch_next(struct backup_watch *w, uint64_t timeout_ns,
				    const struct watch_event **ret_event);

uint64_t backup_watch_cluster(struct backup_watch *w);

/* Both return false or 0 if the watch is closed. */
bool backup_watch_has(struct backup_watch *w, struct cairn_bytes key);
uint32_t backup_watch_gaps(struct backup_watch *w);

#endif
