/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A worker's accounting of its clients (activity.h), which base/metering.c maintains. A session is
 * assigned to a user when it opens. Every request and reply is counted, but each user has at most
 * one timed update and one timed read at a time. A stall therefore catches every user that writes.
 */
#ifndef CAIRN_DATAPLANE_TELEMETRY_USAGE_H
#define CAIRN_DATAPLANE_TELEMETRY_USAGE_H

#include "dataplane/telemetry/activity.h"

#define USAGE_OWN	       "(cairn)" /* all clients that are not applications */
#define USAGE_LOCAL	       "(local)" /* an application with a node's local credential */
#define USAGE_READ_INTERVAL_NS NSEC_PER_MSEC
#define USAGE_TIMEOUT_NS       (5 * NSEC_PER_SEC) /* since the last copy of a timed request */

struct usage_session {
	uint16_t tag;  /* bits 16 to 31 of the session ID; the low bits are its slot plus 1 */
	uint16_t user; /* as in struct tap_client */
	uint8_t role;  /* enum wire_role */
	uint8_t row;   /* 1 + index into usage.user, or 0 */
};

/* A user's reads, or its updates. */
struct usage_probe {
	uint64_t next_ns; /* the end of the interval, or the timeout of the timed request */
	uint64_t commands;
	uint64_t weighed; /* the commands that the histogram already represents */

	/* The timed request. */
	uint64_t id; /* 0 if there is none */
	uint64_t session, began_ns;
	uint32_t ip;
	uint16_t key_bytes;
	uint8_t type;
	uint8_t key[ACTIVITY_KEY_BYTES];
};

struct usage_user {
	struct activity_user *row;
	struct usage_probe read, update;
};

struct usage {
	struct usage_session *sessions[SHARDS_MAX]; /* by shard, then slot; NULL if not owned */
	uint32_t session_count;			    /* per shard */
	uint8_t opening_role;			    /* from the OPEN that is being handled */
	uint8_t timed[256]; /* timed requests by the low byte of their ID, to skip most replies */
	struct activity activity; /* without a slot, nothing is counted */
	struct usage_user user[ACTIVITY_USERS];
};

/* Returns NULL if no such session was opened. Ignores the upper half of the ID. */
static inline const struct usage_session *usage_find_session(const struct usage *all,
							     uint16_t shard, uint64_t session)
{
	uint32_t slot = (uint16_t)session - 1u;

	if (slot >= all->session_count || shard >= SHARDS_MAX || !all->sessions[shard] ||
	    all->sessions[shard][slot].tag != (uint16_t)(session >> 16))
		return NULL;
	return &all->sessions[shard][slot];
}

/* Returns NULL if the session's requests are not counted. */
static inline struct usage_user *usage_find_user(struct usage *all, uint16_t shard,
						 uint64_t session)
{
	const struct usage_session *s = usage_find_session(all, shard, session);

	return s && s->row != 0 ? &all->user[s->row - 1] : NULL;
}

#endif
