/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/connection/meter.h"

#include <stdio.h>

#include "mgmt/redis/gateway/gateway.h"

void meter_begin_turn(struct gateway *g)
{
	if (g->meter.activity.slot)
		activity_tick(&g->meter.activity, g->alarms.now_ns);
}

static struct activity_user *find_row(struct connection *c)
{
	struct activity *a = &c->gateway->meter.activity;
	struct meter_client *m = &c->meter;

	if (a->slot && (!m->row || m->user != c->user)) {
		struct text name = c->user ? c->user->entry.name : text_of(ACTIVITY_ANONYMOUS);

		m->row = activity_find_user(a, name.data, name.bytes);
		m->user = c->user;
	}
	return m->row;
}

/* ---- records ---- */

static struct activity_record describe(const struct connection *c, const struct command *command)
{
	struct text user = c->user ? c->user->entry.name : text_of(ACTIVITY_ANONYMOUS);
	struct text name = buffer_text(&c->label[CONNECTION_NAME]);
	const char *port = strrchr(c->address, ':');
	struct activity_record record = { .db = share_is_partial(&c->share) ? 0 : c->db,
					  .writes = command && command_writes(command) };

	activity_set_text(record.user, user.data, user.bytes);
	activity_set_text(record.name, name.data, name.bytes);
	activity_set_text(record.address, c->address, port ? (size_t)(port - c->address) : 0);
	snprintf(record.command, sizeof(record.command), "%s", command ? command->name : "");
	return record;
}

static void set_key(struct activity_record *record, const struct request *r, uint32_t index)
{
	struct text key = request_key(r, index).text;

	record->key_count = r->key_count;
	activity_set_key(record, key.data, key.bytes);
}

/* The traffic of a connection that predates the watch counts from its first sample. */
static void add_sample(struct connection *c, struct activity_record *record)
{
	struct activity *a = &c->gateway->meter.activity;
	struct meter_client *m = &c->meter;
	uint64_t bytes = m->bytes_in + m->bytes_out;

	record->bytes = m->watch == a->watch ? bytes - m->sampled_bytes : 0;
	m->watch = a->watch;
	m->sampled_bytes = bytes;
	activity_add_sample(a, record);
}

void meter_sample_key(struct connection *c, struct text key)
{
	struct activity_record record = describe(c, c->command);

	record.key_count = 1;
	activity_set_key(&record, key.data, key.bytes);
	add_sample(c, &record);
}

static void sample(const struct request *r)
{
	struct activity_record record = describe(r->connection, r->command);

	if (r->key_count > 0)
		set_key(&record, r, activity_random(&r->gateway->meter.activity, r->key_count));
	add_sample(r->connection, &record);
}

static void record_slow(const struct request *r, struct activity_user *row, uint64_t now_ns)
{
	struct activity_record record = describe(r->connection, r->command);

	if (r->key_count > 0)
		set_key(&record, r, 0);
	record.ended_ns = now_ns;
	record.lasted_ns = now_ns - r->began_ns;
	record.was_running = now_ns - r->gateway->alarms.now_ns > record.lasted_ns / 2;
	activity_set_slowest(row, &record);
}

/* ---- times ---- */

static void end_batch(struct gateway *g)
{
	struct meter *m = &g->meter;

	m->now_ns = m->read_clock ? m->read_clock() : g->alarms.now_ns;
	if (m->batch.count == 0)
		return;
	uint64_t lasted_ns = saturating_sub(m->now_ns, m->batch.began_ns);

	if (m->batch.user)
		latency_add(&m->batch.user->count.latency, lasted_ns / NSEC_PER_USEC,
			    m->batch.count);
	if (m->batch.command)
		g->count.command[command_index(m->batch.command)].lasted_ns +=
			lasted_ns * m->batch.count;
	m->batch.count = 0;
}

void meter_end_turn(struct gateway *g)
{
	if (g->meter.batch.count != 0)
		end_batch(g);
}

static void add_to_batch(struct gateway *g, struct activity_user *row,
			 const struct command *command, uint64_t began_ns, uint32_t count)
{
	struct meter *m = &g->meter;
	bool is_brief = command && command->run && !command_is(command, COMMAND_SCRIPTING);
	bool is_like = m->batch.command == command && m->batch.user == row &&
		       m->batch.began_ns == began_ns;

	if (m->batch.count == 0 || !is_brief || !is_like)
		end_batch(g);
	m->batch.user = row;
	m->batch.command = command;
	m->batch.began_ns = began_ns;
	m->batch.count += count;
}

/* ---- counts ---- */

static struct activity_user *count(struct connection *c, uint32_t commands, uint32_t errors,
				   size_t bytes)
{
	struct activity_user *row = find_row(c);

	if (c->meter.commands == 0)
		c->meter.watch = c->gateway->meter.activity.watch;
	c->meter.commands += commands;
	c->meter.bytes_in += bytes;
	if (row) {
		row->count.commands += commands;
		row->count.errors += errors;
		row->count.bytes_in += bytes;
	}
	return row;
}

void meter_count(const struct request *r)
{
	if (r->argc == 0) /* the reply to a protocol error */
		return;
	struct gateway *g = r->gateway;
	struct activity_user *row =
		count(r->connection, 1, reply_is_error(&r->reply), r->query_bytes);

	if (activity_wants_sample(&g->meter.activity))
		sample(r);
	if (!r->done)
		return;
	add_to_batch(g, row, r->command, r->began_ns, 1);
	uint64_t now_ns = max_u64(g->meter.now_ns, g->alarms.now_ns);
	uint64_t lasted_ns = saturating_sub(now_ns, r->began_ns);

	if (lasted_ns >= ACTIVITY_SLOW_NS && row && activity_count_slow(row, lasted_ns))
		record_slow(r, row, now_ns);
	if (logs_is_slow(&g->settings, lasted_ns))
		logs_add_slow(r->connection, r->command, r->argv, r->argc, lasted_ns);
}

void meter_count_run(struct connection *c, uint32_t commands, uint32_t errors, size_t bytes)
{
	add_to_batch(c->gateway, count(c, commands, errors, bytes), c->command, c->received_ns,
		     commands);
}

void meter_count_output(struct connection *c, size_t bytes)
{
	c->meter.bytes_out += bytes;
	if (c->meter.row)
		c->meter.row->count.bytes_out += bytes;
}
