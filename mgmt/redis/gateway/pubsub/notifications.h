/* SPDX-License-Identifier: Apache-2.0 */
/* notifications.h: the gateway accepts subscriptions to keyspace notifications, but sends none. */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_PUBSUB_NOTIFICATIONS_H
#define CAIRN_MGMT_REDIS_GATEWAY_PUBSUB_NOTIFICATIONS_H

#include <stdbool.h>

/* Returns true once a client of any thread has made such a subscription. */
bool pubsub_had_keyspace_subscriber(void);

#endif
