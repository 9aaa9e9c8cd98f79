/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pubsub.h: PUBLISH, SUBSCRIBE and this gateway's subscriptions. store/bus.h carries messages.
 *
 * The channels and patterns of a connection whose user has a home (acl/user.h) get the prefix
 * ".redis/HOME/", which that client never sees. Other users can use the full names.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_PUBSUB_H
#define CAIRN_MGMT_REDIS_GATEWAY_PUBSUB_H

#include "mgmt/redis/gateway/request.h"
#include "mgmt/redis/store/census.h"

enum pubsub_kind { PUBSUB_CHANNEL, PUBSUB_PATTERN, PUBSUB_SHARDED, PUBSUB_KINDS };

struct pubsub {
	struct bus bus;
	struct census census;
	struct table topics[PUBSUB_KINDS];
	struct list pages[CENSUS_PAGES]; /* the same topics, by their page in the census */
	/* Subscribed without a user (sentinel.h). They are not counted and ignore PUBLISH. */
	struct table guest_topics[PUBSUB_KINDS];
};

void pubsub_init(struct pubsub *p, struct queues *queues, uint64_t seed);
void pubsub_free(struct pubsub *p);

/* Count a connection's subscriptions, or remove them all without a reply. */
size_t pubsub_count(const struct connection *c);
void pubsub_leave(struct connection *c);

/* Return true if the ACL permits all of the connection's subscriptions. */
bool pubsub_is_allowed(const struct connection *c);

/* Send a message to this connection alone, if it is subscribed to `name`. */
void pubsub_send(struct connection *c, enum pubsub_kind kind, struct text name, struct text channel,
		 struct text message);

/* Check the arguments of PUBLISH. Returns false with an error reply. */
bool pubsub_is_valid_message(struct request *r);

/* Count the subscriptions that PUBLISH or SPUBLISH reaches, as of the last census_refresh(). */
size_t pubsub_receivers(const struct request *publish);

/*
 * On a cluster port, PUBSUB describes only the clients of that port on this node, because cluster
 * clients add up the replies of all nodes. Elsewhere, it describes the clients of all gateways.
 */
request_function pubsub_publish, pubsub_subscribe, pubsub_unsubscribe, pubsub_channels,
	pubsub_numsub, pubsub_numpat;

#endif
