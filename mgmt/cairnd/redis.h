/* SPDX-License-Identifier: Apache-2.0 */
/* redis.h: cairnd and the gateway for clients of Redis: it runs while [redis] wants one. */
#ifndef CAIRN_MGMT_CAIRND_REDIS_H
#define CAIRN_MGMT_CAIRND_REDIS_H

#include "mgmt/cairnd/supervise.h"

struct redis {
	struct supervisor supervisor;
	struct problem trouble; /* why it does not serve, wherever it should; id NONE */
	uint64_t looked_ns;
};

/* redis_init: takes over one that runs. */
void redis_init(struct redis *r, const struct config *config, uint64_t now_ns);

/* redis_follow: the configuration was read. One that runs finds out itself whether it is outdated.
 */
void redis_follow(struct redis *r, bool wanted, uint64_t now_ns);

/* redis_look: once a round. */
void redis_look(struct redis *r, uint64_t now_ns);

#endif
