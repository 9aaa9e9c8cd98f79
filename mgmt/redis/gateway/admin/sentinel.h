/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sentinel.h: the discovery commands and events of Redis Sentinel. Every gateway that reaches its
 * cluster accepts writes, so it names itself as the master. When another gateway is lost
 * (store/roster.h), it sends +switch-master to its own subscribers and again names itself.
 *
 * The service "hosted:NAME" is a hosted database, whose master is its owner (owners.h).
 *
 * The replies and events reveal nothing else and therefore need no authentication. A client that
 * has logged in as a confined user discovers only the services that it can use.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_SENTINEL_H
#define CAIRN_MGMT_REDIS_GATEWAY_SENTINEL_H

#include "mgmt/redis/gateway/admin/claims.h"
#include "mgmt/redis/gateway/admin/owners.h"
#include "mgmt/redis/gateway/request.h"
#include "mgmt/redis/store/roster.h"

/* Initialize and release gateway.roster, gateway.owners and gateway.claims. */
void sentinel_init(struct gateway *g);
void sentinel_free(struct gateway *g);

request_function sentinel_address, sentinel_master, sentinel_masters, sentinel_quorum,
	sentinel_others, sentinel_none;

/* Return true for the channels and patterns that Sentinel clients subscribe to. Any user may. */
bool sentinel_is_event(struct text name);

/* Return true if a connection without a user may run the request in order to receive events. */
bool sentinel_allows(const struct request *r);

/* Call this after adding subscriptions, so that the gateway watches for the events they cover. */
void sentinel_subscribed(struct connection *c);

#endif
