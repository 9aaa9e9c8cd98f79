/* SPDX-License-Identifier: Apache-2.0 */
/* Supervises the Redis gateway, which runs whenever [redis] configures a listener. */
#ifndef CAIRN_MGMT_CAIRND_REDIS_H
#define CAIRN_MGMT_CAIRND_REDIS_H

#include "mgmt/cairnd/supervise.h"

struct redis {
	struct supervisor supervisor;
	struct problem trouble; /* why a listener is not serving, or PROBLEM_NONE */
	uint64_t polled_ns;
};

/* Initialise, adopting a gateway that is already running. */
void redis_init(struct redis *r, const struct config *config, uint64_t now_ns);

/* Call after loading the configuration. A running gateway is signalled to check it for changes. */
void redis_reconfigure(struct redis *r, bool wanted, uint64_t now_ns);

/* Call in every event loop iteration. */
void redis_poll(struct redis *r, uint64_t now_ns);

#endif
