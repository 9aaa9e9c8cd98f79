/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/take/backup_watch.h"

#include <poll.h>
#include <signal.h>

#include "dataplane/client/handle/direct.h"
#include "mgmt/backup/file/disposable_keys.h"

#define SLEEP_NS  20000000u
#define LOCKED_NS 2000000u

static void *run(void *context)
{
	struct backup_watch *w = context;

	while (!w->stops) {
		struct pollfd input = { .fd = -1, .events = POLLIN };
		struct timespec sleep = { .tv_nsec = LOCKED_NS };

		if (pthread_mutex_trylock(&w->lock) == 0) {
			cairn_poll(w->client, NULL, 0);
			input.fd = cairn_fd(w->client);
			sleep.tv_nsec = (long)min_u64(cairn_sleep_ns(w->client), SLEEP_NS);
			pthread_mutex_unlock(&w->lock);
		}
		backup_progress_show(w->progress, false);
		ppoll(&input, 1, &sleep, NULL);
	}
	return NULL;
}

int backup_watch_start(struct backup_watch *w)
{
	sigset_t all, previous;
	int error = pthread_mutex_init(&w->lock, NULL);

	sigfillset(&all);
	pthread_sigmask(SIG_BLOCK, &all, &previous);
	if (!error)
		error = pthread_create(&w->thread, NULL, run, w);
	pthread_sigmask(SIG_SETMASK, &previous, NULL);
	w->started = !error;
	return -error;
}

void backup_watch_stop(struct backup_watch *w)
{
	if (!w->started)
		return;
	backup_watch_close(w);
	w->stops = true;
	pthread_join(w->thread, NULL);
	pthread_mutex_destroy(&w->lock);
	w->started = false;
	backup_progress_show(w->progress, true);
}

enum cairn_status backup_watch_open(struct backup_watch *w, uint32_t cut_names_max)
{
	enum cairn_status status;

	pthread_mutex_lock(&w->lock);
	status = direct_watch_cuts(w->client, cut_names_max, key_is_disposable, &w->watcher);
	pthread_mutex_unlock(&w->lock);
	return status;
}

void backup_watch_close(struct backup_watch *w)
{
	pthread_mutex_lock(&w->lock);
	cairn_watch_close(w->watcher);
	w->watcher = NULL;
	pthread_mutex_unlock(&w->lock);
}

void backup_watch_cut(struct backup_watch *w, struct watch_cut_options options)
{
	pthread_mutex_lock(&w->lock);
	watch_cut(direct_watch(w->watcher), options);
	pthread_mutex_unlock(&w->lock);
}

struct watch_cut_result backup_watch_cut_result(struct backup_watch *w)
{
	struct watch_cut_result result;

	pthread_mutex_lock(&w->lock);
	result = *watch_cut_result(direct_watch(w->watcher));
	pthread_mutex_unlock(&w->lock);
	return result;
}

void backup_watch_drain(struct backup_watch *w, bool pause)
{
	pthread_mutex_lock(&w->lock);
	watch_drain(direct_watch(w->watcher), pause);
	pthread_mutex_unlock(&w->lock);
}

void backup_watch_pause(struct backup_watch *w, bool pause)
{
	pthread_mutex_lock(&w->lock);
	watch_pause(direct_watch(w->watcher), pause);
	pthread_mutex_unlock(&w->lock);
}

void backup_watch_add(struct backup_watch *w, struct cairn_bytes key)
{
	pthread_mutex_lock(&w->lock);
	watch_add(direct_watch(w->watcher), key);
	pthread_mutex_unlock(&w->lock);
}

enum cairn_status backup_watch_next(struct backup_watch *w, uint64_t timeout_ns,
				    const struct watch_event **ret_event)
{
	const struct cairn_event *event = NULL;
	enum cairn_status status;

	pthread_mutex_lock(&w->lock);
	status = cairn_watch_next(w->watcher, timeout_ns, &event);
	pthread_mutex_unlock(&w->lock);
	*ret_event = (const struct watch_event *)event;
	return status;
}

uint64_t backup_watch_cluster(struct backup_watch *w)
{
	uint64_t cluster;

	pthread_mutex_lock(&w->lock);
	cluster = cairn_cluster(w->client);
	pthread_mutex_unlock(&w->lock);
	return cluster;
}

bool backup_watch_has(struct backup_watch *w, struct cairn_bytes key)
{
	bool has;

	pthread_mutex_lock(&w->lock);
	has = w->watcher && watch_is_stale(direct_watch(w->watcher), key);
	pthread_mutex_unlock(&w->lock);
	return has;
}

uint32_t backup_watch_gaps(struct backup_watch *w)
{
	uint32_t gaps;

	pthread_mutex_lock(&w->lock);
	gaps = w->watcher ? watch_gaps(direct_watch(w->watcher)) : 0;
	pthread_mutex_unlock(&w->lock);
	return gaps;
}
