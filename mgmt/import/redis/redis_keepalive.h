/* SPDX-License-Identifier: Apache-2.0 */
/*
 * redis_keepalive.h: sends newlines on a replication link, as a replica does while it loads, so
 * that the source's repl-timeout does not end the connection.
 */
#ifndef CAIRN_MGMT_IMPORT_REDIS_REDIS_KEEPALIVE_H
#define CAIRN_MGMT_IMPORT_REDIS_REDIS_KEEPALIVE_H

#include <pthread.h>

struct redis_link;

/* Initially zero. */
struct redis_keepalive {
	struct redis_link *link; /* NULL unless the thread runs */
	pthread_t thread;
	int stop; /* an eventfd */
};

/* A thread owns the link between these calls. Stopping may be repeated. */
void redis_keepalive_start(struct redis_keepalive *k, struct redis_link *link);
void redis_keepalive_stop(struct redis_keepalive *k);

#endif
