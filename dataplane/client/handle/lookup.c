/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/client/handle/lookup.h"

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>

/* Mapped separately. The handle or the thread, whichever finishes last, unmaps it. */
struct lookup {
	atomic_bool done;
	atomic_bool left; /* one of the two has finished */
	struct endpoint list[CAIRN_SERVERS_MAX];
	char endpoints[ENDPOINTS_BYTES];
};

static void release(struct lookup *l)
{
	if (atomic_exchange(&l->left, true))
		munmap(l, sizeof(*l));
}

static void *resolve(void *argument)
{
	char error[CAIRN_ERROR_BYTES];
	struct lookup *l = argument;

	(void)endpoint_parse(l->endpoints, l->list, error);
	atomic_store(&l->done, true);
	release(l);
	return NULL;
}

struct lookup *lookup_begin(const char *endpoints)
{
	struct lookup *l =
		mmap(NULL, sizeof(*l), PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	sigset_t all, old;
	pthread_t thread;
	int status;

	if (l == MAP_FAILED)
		return NULL;
	snprintf(l->endpoints, sizeof(l->endpoints), "%s", endpoints);
	/* Signals must go to the application's threads. */
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &old);
	status = pthread_create(&thread, NULL, resolve, l);
	pthread_sigmask(SIG_SETMASK, &old, NULL);
	if (status != 0) {
		munmap(l, sizeof(*l));
		return NULL;
	}
	pthread_detach(thread);
	return l;
}

bool lookup_done(const struct lookup *l)
{
	return atomic_load(&l->done);
}

void lookup_end(struct lookup *l, struct endpoint *list, bool copied)
{
	if (list)
		memcpy(list, l->list, sizeof(l->list));
	if (copied)
		munmap(l, sizeof(*l));
	else
		release(l);
}
