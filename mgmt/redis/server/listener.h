/* SPDX-License-Identifier: Apache-2.0 */
/* listener.h: a socket at which clients come. */
#ifndef CAIRN_MGMT_REDIS_SERVER_LISTENER_H
#define CAIRN_MGMT_REDIS_SERVER_LISTENER_H

#include "mgmt/common/config.h"
#include "mgmt/redis/gateway/connection.h"

enum listener_kind { LISTENER_OPERATOR, LISTENER_UNIX, LISTENER_TCP, LISTENER_TLS, LISTENER_KINDS };

struct listener {
	enum listener_kind kind;
	bool is_wanted;
	enum connection_origin origin;
	int fd; /* -1: it does not listen */
	char where[CONFIG_PATH_BYTES + 32];
	struct config_endpoint at;
	struct problem problem; /* why not; id NONE */
};

void listener_init(struct listener *l, enum listener_kind kind, const struct config *config);

/* listener_open: false and `problem`: it may be tried again. */
bool listener_open(struct listener *l, const struct config *config);

void listener_close(struct listener *l);

#endif
