/* SPDX-License-Identifier: Apache-2.0 */
/* databases.h: the databases that a request uses, which the rule db= must permit. */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_ACL_DATABASES_H
#define CAIRN_MGMT_REDIS_GATEWAY_ACL_DATABASES_H

#include "mgmt/redis/gateway/request.h"

/*
 * Return a bitmap for a located request. The commands of a script or a transaction are checked
 * separately, and FLUSHALL limits itself to the user's databases.
 */
uint16_t databases_used(const struct request *r);

#endif
