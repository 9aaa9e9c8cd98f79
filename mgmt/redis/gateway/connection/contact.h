/* SPDX-License-Identifier: Apache-2.0 */
/*
 * contact.h: detects that the gateway is cut off from its cluster, and then drains its connections
 * so that clients move to another node. The ACL refresh serves as the probe. It is repeated at
 * least once per second, so that health checks are accurate for a gateway without clients too.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_CONTACT_H
#define CAIRN_MGMT_REDIS_GATEWAY_CONTACT_H

#include "mgmt/redis/store/alarm.h"

struct gateway;

struct contact {
	uint64_t failures; /* consecutive failed probes */
	uint64_t since_ns; /* when the first of them started */
	struct alarm alarm;
};

void contact_init(struct contact *c);

/* Record the result of a probe that started at began_ns. This maintains gateway.cut_off. */
void contact_note(struct gateway *g, bool succeeded, uint64_t began_ns);

#endif
