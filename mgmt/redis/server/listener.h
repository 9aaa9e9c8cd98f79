/* SPDX-License-Identifier: Apache-2.0 */
/* listener.h: a listening TCP or UNIX socket. */
#ifndef CAIRN_MGMT_REDIS_SERVER_LISTENER_H
#define CAIRN_MGMT_REDIS_SERVER_LISTENER_H

#include "mgmt/common/config.h"
#include "mgmt/redis/gateway/connection/connection.h"

enum listener_kind { LISTENER_OPERATOR, LISTENER_UNIX, LISTENER_TCP, LISTENER_TLS, LISTENER_KINDS };

/* One of each kind, followed by a plain and a TLS cluster port for each share. */
#define LISTENERS_MAX (LISTENER_KINDS + 2 * SHARE_COUNT_MAX)

struct listener {
	enum listener_kind kind;
	struct share share;
	bool is_wanted;
	enum connection_origin origin;
	int fd;		/* -1 when not listening */
	bool is_paused; /* bound, but refusing connections */
	char where[CONFIG_PATH_BYTES + 32];
	struct config_endpoint at;
	struct problem problem; /* why it is not listening, or PROBLEM_NONE */
};

void listener_init_all(struct listener all[LISTENERS_MAX], const struct config *config);

/* Returns false and sets l->problem on failure. The caller may retry. */
bool listener_open(struct listener *l, const struct config *config);

/*
 * Make an open TCP listener refuse or accept connections. It stays bound, because the gateway may
 * no longer have the privilege to bind its port. Returns false if it had to be closed instead.
 */
bool listener_pause(struct listener *l, bool pause);

void listener_close(struct listener *l);

#endif
