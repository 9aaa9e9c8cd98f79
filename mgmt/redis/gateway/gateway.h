/* SPDX-License-Identifier: Apache-2.0 */
/*
 * gateway.h: all of cairn-redis but its I/O. Bytes of clients come in by connection.h, the cluster
 * is behind store/backend.h, and the time is told: so tests run it in memory. One thread owns it.
 *
 * A round: set the time; give connections their input, and waiters their results; gateway_run; then
 * look at the connections in `news`; gateway_evict.
 */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_GATEWAY_H
#define CAIRN_MGMT_REDIS_GATEWAY_GATEWAY_H

#include "mgmt/redis/gateway/acl.h"
#include "mgmt/redis/gateway/connection.h"
#include "mgmt/redis/gateway/settings.h"

struct gateway_calls {
	uint64_t done, failed, refused;
};

struct gateway {
	struct settings settings;
	struct alarms alarms;
	struct queues queues;
	struct acl acl;
	struct pubsub pubsub;
	struct account memory; /* of all connections */

	struct list connections, ready, news, unproven;
	struct list later; /* are ready, and have had their turn in this round */
	bool stops;
	uint32_t connection_count; /* that have a socket */
	uint64_t last_id, started_ns;
	uint64_t random, random_cursor;
	struct {
		uint64_t connections, rejected, evicted, protocol_errors, wrong_passwords;
		uint64_t bytes_in, bytes_out;
		struct gateway_calls command[COMMANDS_MAX];
	} count;
	struct { /* INFO's rate is that since it was last asked for */
		uint64_t ns, commands, per_second;
	} sample;
};

/* gateway_init: with settings and the time set, all else zero. seed: a secret. */
void gateway_init(struct gateway *g, struct backend *backend, uint64_t seed);

/* gateway_is_idle: no connection is left, and nothing under way. Only then gateway_free. */
bool gateway_is_idle(const struct gateway *g);
void gateway_free(struct gateway *g);

/* gateway_run: does all that can be done now. gateway_due_ns: when there is more; UINT64_MAX. */
void gateway_run(struct gateway *g);
uint64_t gateway_due_ns(const struct gateway *g);

/*
 * gateway_has_room: for one more connection. If all places are taken, the oldest that has not
 * logged in, or never spoke, is ended for it.
 */
bool gateway_has_room(struct gateway *g);

/* gateway_evict: after output was sent: ends who has most, if all have too much. */
void gateway_evict(struct gateway *g);

/* gateway_stop: all connections end when they have their replies. */
void gateway_stop(struct gateway *g);

/* gateway_used_bytes: by this node's keys and values, and by connections. */
uint64_t gateway_used_bytes(struct gateway *g);

uint64_t gateway_random(struct gateway *g);

#endif
