/* SPDX-License-Identifier: Apache-2.0 */
/* Each side raises its own counter before it reads the other's, so at least one of them waits. */
#include "mgmt/redis/gateway/execution/flush_gate.h"

#include "mgmt/redis/data/keys.h"
#include "mgmt/redis/data/strings.h"
#include "mgmt/redis/gateway/gateway.h"

static void retry_held(struct alarm *t)
{
	struct gateway *g = CONTAINER(t, struct gateway, flush_gate.poll);

	list_join(&g->ready, &g->flush_gate.held);
}

void flush_gate_init(struct flush_gate *gate)
{
	list_init(&gate->held);
	alarm_init(&gate->poll, retry_held);
}

static bool is_edit(const struct request *r)
{
	const struct command *c = r->command;

	if (!c || r->connection->transaction.is_open)
		return c && c->serve == transaction_exec;
	return command_writes(c) && !(c->flags & COMMAND_ALL_KEYS) && c->run != strings_set &&
	       c->run != strings_setex && c->run != strings_mset && c->run != keys_del;
}

static bool is_flushing(const struct gateway *g, uint32_t db)
{
	GROUP_FOREACH (member, g)
		if (member->flush_gate.flushes[db] != 0)
			return true;
	return false;
}

bool flush_gate_enter(struct request *r)
{
	struct connection *c = r->connection;
	struct flush_gate *gate = &c->gateway->flush_gate;

	if (!is_edit(r))
		return true;
	if (!is_flushing(c->gateway, r->db)) {
		gate->edits[r->db]++;
		r->edited_db = r->db + 1;
		if (!is_flushing(c->gateway, r->db))
			return true;
		flush_gate_leave(r);
	}
	if (list_is_empty(&gate->poll.link))
		alarm_set(&c->gateway->alarms, &gate->poll, FLUSH_GATE_POLL_NS);
	list_add(&gate->held, &c->turn);
	return false;
}

void flush_gate_leave(struct request *r)
{
	if (r->edited_db != 0)
		r->gateway->flush_gate.edits[r->edited_db - 1]--;
	r->edited_db = 0;
}

bool flush_gate_close(struct request *r, uint32_t databases)
{
	bool is_repeated = true;

	if (r->connection->first) /* an EXEC that contains the flush must not wait for itself */
		flush_gate_leave(r->connection->first);
	for (uint32_t db = 0; db < CALL_DATABASES; db++) {
		if (!(databases >> db & 1))
			continue;
		is_repeated &= is_flushing(r->gateway, db);
		r->gateway->flush_gate.flushes[db]++;
	}
	return is_repeated;
}

void flush_gate_open(struct request *r, uint32_t databases)
{
	for (; databases != 0; databases &= databases - 1)
		r->gateway->flush_gate.flushes[__builtin_ctz(databases)]--;
}

bool flush_gate_has_edits(const struct request *r, uint32_t databases)
{
	for (; databases != 0; databases &= databases - 1)
		GROUP_FOREACH (member, r->gateway)
			if (member->flush_gate.edits[__builtin_ctz(databases)] != 0)
				return true;
	return false;
}
