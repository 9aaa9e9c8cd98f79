/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/import/redis/redis_keepalive.h"

#include <openssl/bio.h>
#include <poll.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "mgmt/import/redis/redis_link.h"

#define INTERVAL_MS 250

/* The link's next reader reports a failure. */
static void *run(void *keepalive)
{
	const struct redis_keepalive *k = keepalive;
	struct pollfd stop = { k->stop, POLLIN, 0 };

	while (poll(&stop, 1, INTERVAL_MS) <= 0 && BIO_write(k->link->stream, "\n", 1) == 1)
		continue;
	return NULL;
}

/* Without the thread, a load that is fast enough still succeeds. */
void redis_keepalive_start(struct redis_keepalive *k, struct redis_link *link)
{
	sigset_t all, before;

	k->stop = eventfd(0, EFD_CLOEXEC);
	if (k->stop < 0)
		return;
	k->link = link;
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &before);
	if (pthread_create(&k->thread, NULL, run, k) != 0) {
		close(k->stop);
		k->link = NULL;
	}
	pthread_sigmask(SIG_SETMASK, &before, NULL);
}

void redis_keepalive_stop(struct redis_keepalive *k)
{
	if (!k->link)
		return;
	eventfd_write(k->stop, 1);
	pthread_join(k->thread, NULL);
	close(k->stop);
	k->link = NULL;
}
