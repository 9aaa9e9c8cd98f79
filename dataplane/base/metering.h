/* SPDX-License-Identifier: Apache-2.0 */
/* Counts and times the requests of each user (telemetry/usage.h). */
#ifndef CAIRN_DATAPLANE_BASE_METERING_H
#define CAIRN_DATAPLANE_BASE_METERING_H

#include "dataplane/auth/keyring.h"
#include "dataplane/base/base.h"

/* Call metering_init when the base has its shards. `mem` has metering_size bytes. */
uint64_t metering_size(const struct worker_config *config, uint64_t shards);
void metering_init(struct base *b, void *mem);

/* Call when a session has been opened. `credential` is NULL for an anonymous client. */
void metering_open(struct base *b, uint16_t shard, uint64_t session,
		   const struct credential *credential);

void metering_any_request(struct base *b, struct usage_user *u, uint64_t session, uint32_t ip,
			  const struct wire_message *m);
void metering_any_reply(struct base *b, uint16_t shard, uint64_t session,
			const struct wire_message *m);

/* Call for each message of a client's frame. */
static inline void metering_request(struct base *b, struct usage_user *u, uint64_t session,
				    uint32_t ip, const struct wire_message *m)
{
	if (m->type == WIRE_GET && b->now_ns < u->read.next_ns && m->id != u->read.id)
		u->read.commands++;
	else
		metering_any_request(b, u, session, ip, m);
}

/* Call after the messages of a client's frame. */
static inline void metering_received(struct usage_user *u, uint32_t bytes)
{
	u->row->count.commands = u->read.commands + u->update.commands;
	u->row->count.bytes_in += bytes;
}

/* Call for each message to a client. */
static inline void metering_reply(struct base *b, uint16_t shard, uint64_t session,
				  const struct wire_message *m)
{
	if (b->usage.timed[(uint8_t)m->id] != 0 || m->status > STATUS_CONFLICT)
		metering_any_reply(b, shard, session, m);
}

/* Call for each frame to a client. */
static inline void metering_sent(struct base *b, uint16_t shard, uint64_t session, uint32_t bytes)
{
	struct usage_user *u = usage_find_user(&b->usage, shard, session);

	if (u)
		u->row->count.bytes_out += bytes;
}

#endif
