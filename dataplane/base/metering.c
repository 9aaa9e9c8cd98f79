/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/base/metering.h"

#include <stdio.h>

#include "replication/core/txn/get_many.h"

/* ---- sessions -------------------------------------------------------------------------------- */

static uint32_t session_slots(const struct worker_config *c)
{
	return max_u32(c->clients_max, 2 * c->sessions_max);
}

uint64_t metering_size(const struct worker_config *config, uint64_t shards)
{
	return shards * session_slots(config) * sizeof(struct usage_session);
}

/* Returns the value of usage_session.row for this user. */
static uint8_t find_row(struct usage *all, const char *name)
{
	if (!all->activity.slot)
		return 0;
	struct activity_user *row = activity_find_user(&all->activity, name, strlen(name));
	ptrdiff_t index = row - all->activity.slot->user;

	all->user[index].row = row;
	return (uint8_t)(index + 1);
}

void metering_init(struct base *b, void *mem)
{
	struct usage_session *sessions = memset(mem, 0, metering_size(&b->config, b->shard_count));
	struct usage *all = &b->usage;

	all->session_count = session_slots(&b->config);
	for (size_t i = 0; i < b->shard_count; i++)
		all->sessions[b->shard[i]] = sessions + i * all->session_count;
	all->activity.slot = b->config.activity;
	(void)find_row(all, USAGE_OWN); /* the first row, so that it is never shared */
}

void metering_open(struct base *b, uint16_t shard, uint64_t session,
		   const struct credential *credential)
{
	struct usage *all = &b->usage;
	struct usage_session s = { (uint16_t)(session >> 16), TAP_ANONYMOUS, all->opening_role, 0 };
	const char *name = ACTIVITY_ANONYMOUS;
	uint32_t slot = (uint16_t)session - 1u;

	if (slot >= all->session_count)
		return;
	if (credential && credential->principal == PRINCIPAL_LOCAL) {
		s.user = TAP_LOCAL;
		name = USAGE_LOCAL;
	} else if (credential) {
		s.user = credential->principal;
		s.role = WIRE_ROLE_APPLICATION; /* it must not hide among Cairn's own clients */
		name = credential->name;
	}
	s.row = find_row(all, s.role == WIRE_ROLE_APPLICATION ? name : USAGE_OWN);
	all->sessions[shard][slot] = s;
}

/* ---- requests -------------------------------------------------------------------------------- */

static bool is_timing(const struct usage_probe *p, uint64_t session, const struct wire_message *m)
{
	return p->id == m->id && p->session == session && p->id != 0;
}

static void stop_timing(struct usage *all, struct usage_probe *p)
{
	if (p->id != 0)
		all->timed[(uint8_t)p->id]--;
	p->id = 0;
}

static void start_timing(struct base *b, struct usage_probe *p, uint64_t session, uint32_t ip,
			 const struct wire_message *m)
{
	struct get_many_key key = { m->key, m->type == WIRE_TXN ? 0 : m->key_bytes, false };

	if (m->type == WIRE_GET_MANY && m->value_bytes != 0)
		key = get_many_next_key(m->value, &(uint32_t) { 0 });
	stop_timing(&b->usage, p);
	b->usage.timed[(uint8_t)m->id]++;
	p->next_ns = b->now_ns + USAGE_TIMEOUT_NS;
	p->id = m->id;
	p->session = session;
	p->began_ns = b->now_ns;
	p->ip = ip;
	p->type = m->type;
	p->key_bytes = key.bytes;
	if (key.bytes != 0)
		memcpy(p->key, key.data, min_u32(key.bytes, sizeof(p->key)));
}

/* Each key of a multi-get counts as a command, as in `top`. */
static uint32_t count_commands(const struct wire_message *m)
{
	uint32_t count = 0;

	if (m->type != WIRE_GET_MANY)
		return 1;
	for (uint32_t at = 0; at < m->value_bytes; count++)
		(void)get_many_next_key(m->value, &at);
	return count;
}

void metering_any_request(struct base *b, struct usage_user *u, uint64_t session, uint32_t ip,
			  const struct wire_message *m)
{
	bool is_read = m->type == WIRE_GET || m->type == WIRE_SCAN || m->type == WIRE_GET_MANY;
	struct usage_probe *p = is_read ? &u->read : &u->update;

	if (!is_read && !wire_is_operation(m->type) && m->type != WIRE_TXN)
		return;
	if (is_timing(p, session, m)) {
		p->next_ns = b->now_ns + USAGE_TIMEOUT_NS;
		return;
	}
	p->commands += count_commands(m);
	if (b->now_ns >= p->next_ns && m->id != 0)
		start_timing(b, p, session, ip, m);
}

/* ---- replies --------------------------------------------------------------------------------- */

/* The client library repeats the request, and the application does not see this status. */
static bool asks_for_retry(uint8_t status)
{
	return status == STATUS_BUSY || status == STATUS_NOT_SERVING || status == STATUS_WAIT ||
	       status == STATUS_NO_SESSION;
}

static const char *command_name(enum wire_type type)
{
	if (type == WIRE_TXN)
		return "txn";
	return latency_op_name(latency_op_of(type == WIRE_GET_MANY ? WIRE_GET : type));
}

static __attribute__((noinline)) void record_slow(const struct base *b, struct usage_user *u,
						  const struct usage_probe *p, uint64_t lasted_ns)
{
	struct activity_record r = { .ended_ns = base_shown_ns(b),
				     .lasted_ns = lasted_ns,
				     .key_count = p->key_bytes != 0,
				     .key_bytes = p->key_bytes,
				     .db = ACTIVITY_NO_DB,
				     .writes = p == &u->update };

	memcpy(r.key, p->key, min_u32(p->key_bytes, sizeof(r.key)));
	memcpy(r.user, u->row->name, sizeof(r.user));
	snprintf(r.command, sizeof(r.command), "%s", command_name((enum wire_type)p->type));
	snprintf(r.address, sizeof(r.address), "%u.%u.%u.%u", p->ip >> 24, p->ip >> 16 & 0xff,
		 p->ip >> 8 & 0xff, p->ip & 0xff);
	activity_set_slowest(u->row, &r);
}

/*
 * The time stands for all commands since the previous one. A read may begin and end in one poll
 * iteration, so it needs the clock, and its interval limits that cost.
 */
static void end_timing(struct base *b, struct usage_user *u, struct usage_probe *p, uint8_t status)
{
	bool is_read = p == &u->read, is_own = u == b->usage.user;
	uint64_t lasted_ns = saturating_sub(is_read ? base_clock_ns(b) : b->now_ns, p->began_ns);

	stop_timing(&b->usage, p);
	p->next_ns = is_read ? p->began_ns + USAGE_READ_INTERVAL_NS : 0;
	if (lasted_ns >= ACTIVITY_SLOW_NS && !is_own && activity_count_slow(u->row, lasted_ns))
		record_slow(b, u, p, lasted_ns);
	if (asks_for_retry(status))
		return;
	latency_add(&u->row->count.latency, lasted_ns / NSEC_PER_USEC, p->commands - p->weighed);
	p->weighed = p->commands;
}

void metering_any_reply(struct base *b, uint16_t shard, uint64_t session,
			const struct wire_message *m)
{
	struct usage_user *u = usage_find_user(&b->usage, shard, session);

	if (!u || (m->type != WIRE_RESULT && m->type != WIRE_VALUES))
		return;
	u->row->count.errors += m->status > STATUS_CONFLICT && !asks_for_retry(m->status);
	if (is_timing(&u->update, session, m))
		end_timing(b, u, &u->update, m->status);
	else if (is_timing(&u->read, session, m))
		end_timing(b, u, &u->read, m->status);
}
