/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/execution/flush_gate.h"

#include "mgmt/redis/data/keys.h"
#include "mgmt/redis/data/strings.h"
#include "mgmt/redis/gateway/gateway.h"

static size_t read_run(struct job *j, struct item *item)
{
	CONTAINER(j, struct flush_gate, job)->fresh = flush_lease_read(item);
	return 0;
}

/* If the marker cannot be read, commands proceed, and the nodes refuse what they must. */
static void read_done(struct job *j, enum outcome outcome)
{
	struct gateway *g = CONTAINER(j, struct gateway, flush_gate.job);
	struct flush_gate *gate = &g->flush_gate;

	gate->has_failed = outcome != OUTCOME_OK;
	gate->marker = gate->has_failed ? (struct flush_marker) { 0 } : gate->fresh;
	gate->read_ns = gate->has_failed ? g->alarms.now_ns : gate->reading_ns;
	gate->reading_ns = 0;
	list_join(&g->ready, &gate->held);
}

static void start_read(struct alarm *t)
{
	struct gateway *g = CONTAINER(t, struct gateway, flush_gate.poll);
	struct flush_gate *gate = &g->flush_gate;

	if (gate->reading_ns != 0)
		return;
	gate->reading_ns = g->alarms.now_ns;
	gate->job = (struct job) { .run = read_run, .done = read_done, .is_periodic = true };
	queue_add_urgent(&g->queues, text_of(FLUSH_MARKER_KEY), &gate->job);
}

void flush_gate_init(struct flush_gate *gate)
{
	list_init(&gate->held);
	alarm_init(&gate->poll, start_read);
}

static bool is_write(const struct request *r)
{
	if (!r->command || r->connection->transaction.is_open)
		return r->command && r->command->serve == transaction_exec;
	return command_writes(r->command);
}

/* SET NX waits too, because the lock that it takes could not be renewed. */
static bool is_edit(const struct request *r)
{
	const struct command *c = r->command;
	struct item_expiry unit;

	if (c->run == strings_set)
		return r->argc != 3 && (r->argc != 5 || !call_unit(r->argv[3], &unit));
	return c->run != strings_setex && (c->run != keys_del || r->key_count > 1);
}

static bool covers_keys(uint64_t rule, const struct request *r)
{
	if (r->key_count == 0 && request_is_script(r))
		return flush_rule_databases(rule) >> r->db & 1;
	for (uint32_t i = 0; i < r->key_count; i++) {
		struct key key = request_key(r, i);

		if (key.db < DATABASE_COUNT &&
		    flush_rule_covers(rule, key.db, key.text.data, key.text.bytes))
			return true;
	}
	return false;
}

static bool rule_covers(uint64_t rule, const struct request *r)
{
	struct text queued = buffer_text(&r->connection->transaction.queued);
	bool covers = covers_keys(rule, r);

	while (r->command->serve == transaction_exec && queued.bytes > 0 && !covers) {
		struct request *inner = request_unpack(r->connection, &queued);

		covers = command_writes(inner->command) && covers_keys(rule, inner);
		request_free(inner);
	}
	return covers;
}

bool flush_gate_covers(const struct request *r)
{
	const struct flush_marker *marker = &r->gateway->flush_gate.marker;

	for (uint32_t i = 0; i < marker->rule_count; i++)
		if (is_write(r) && rule_covers(marker->rules[i], r))
			return true;
	return false;
}

bool flush_gate_admits(struct request *r)
{
	if (!is_write(r))
		return true;
	struct gateway *g = r->gateway;
	struct flush_gate *gate = &g->flush_gate;

	if (gate->read_ns == 0 || g->alarms.now_ns - gate->read_ns >= FLUSH_CACHE_NS / 2)
		start_read(&gate->poll);
	bool is_current =
		gate->read_ns != 0 && r->connection->received_ns < gate->read_ns + FLUSH_CACHE_NS;

	if (gate->has_failed || (is_current && !(flush_gate_covers(r) && is_edit(r))))
		return true;
	if (is_current && list_is_empty(&gate->poll.link))
		alarm_set(&g->alarms, &gate->poll, FLUSH_POLL_NS);
	list_add(&gate->held, &r->connection->turn);
	return false;
}
