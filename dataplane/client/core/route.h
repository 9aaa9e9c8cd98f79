/* SPDX-License-Identifier: Apache-2.0 */
/* Where an operation starts. Internal to the client core. */
#ifndef CAIRN_DATAPLANE_CLIENT_ROUTE_H
#define CAIRN_DATAPLANE_CLIENT_ROUTE_H

#include "dataplane/client/core/core.h"

struct op;
struct server_session;

/* The state of CLIENT_SPREAD. */
struct client_route {
	uint16_t candidates; /* bitmap of the servers for this batch; 0 between batches */
	uint8_t batch_server;
	uint32_t turn_batches; /* that batch_server may still get in its turn */
	uint64_t turn_end_ns;
	uint32_t in_flight[CLIENT_SERVERS_MAX];
	uint64_t shunned_until_ns[CLIENT_SERVERS_MAX];
};

/* Return the shard of a key and of an operation. */
uint32_t op_shard_of(const struct client_core *c, const uint8_t *key, uint32_t key_bytes);
uint32_t op_shard_index(const struct client_core *c, const struct op *op);

/* Returns the first server for `submitted`, and records the reason in `op` unless that is NULL. */
uint8_t route_server(struct client_core *c, const struct client_op *submitted, uint32_t shard,
		     struct op *op);

/* Call this when an operation with spread_to has got its status, from `server`. */
void route_finished(struct client_core *c, const struct op *op, uint8_t server);

/* Returns the server, among those in the nonempty bitmap, for read-modify-writes of this key. */
uint8_t route_home(const struct client_core *c, const uint8_t *key, uint32_t key_bytes,
		   uint16_t servers);

/* Takes the `prior` field of an OPENED or RESULT, which may name the shard's leader. */
void route_on_hint(struct client_core *c, const struct server_session *ss, uint32_t prior);

/* Returns whether the operation went to a leader that is no longer known as such. */
bool route_is_deposed(const struct client_core *c, const struct op *op);

/*
 * Returns how long a leader may be silent. This is less than failover_ns, because a request that
 * had gone to a follower would reach a new leader immediately after its election.
 */
uint64_t route_leader_patience_ns(const struct client_core *c, uint8_t server);

#endif
