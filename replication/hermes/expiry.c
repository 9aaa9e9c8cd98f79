/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Keys whose deadline has passed. Who finds one deletes it, by a read-modify-write like any other:
 * a renewal or a PUT beats it, or comes after it. Nobody is told what became of it, so it is made
 * as if it were somebody else's, and replayed: whoever waits goes on when the key is Valid again.
 */
#include "replication/hermes/execute.h"

#define GRACE_HELLOS 200u /* longer than a sweep takes */

bool expiry_start(struct replica *r, struct entry *e, struct op *op, struct actions *a)
{
	const struct request_id nobody = { 0, 0 };

	if (!deadlines_passed(r, e) || execute_is_spent(r, e) || !request_may_delete(r) ||
	    !deadlines_reach_all(r))
		return false;
	outcome_settle(r, e, true, entry_ts(e));
	entry_set_value(e, NULL, 0, ENTRY_RMW | ENTRY_TOMBSTONE | ENTRY_EXPIRED);
	e->base = e->writer;
	e->version++;
	e->writer = writer_make(r->config.node, r->config.incarnation);
	e->outcome = 0;
	hermes_move(e, HERMES_INVALID);
	hermes_move(e, HERMES_REPLAY);
	replica_persist(r, e, nobody, a);
	hermes_broadcast(r, e, op, nobody, a);
	return true;
}

/*
 * sweeps: one member of each shard deletes what nobody asks for. The others do what it leaves: it
 * may hold a newer update, of a node that died before it told anybody else.
 */
static bool sweeps(struct replica *r, const struct entry *e)
{
	int64_t grace_ms = (int64_t)(GRACE_HELLOS * r->config.hello_ns / 1000000);
	uint8_t members = r->view.members;

	if (!r->member)
		return false;
	if (deadlines_left_ms(r, value_of_entry(e), r->now_ns) < -grace_ms)
		return true;
	for (int skip = r->config.shard % __builtin_popcount(members); skip > 0; skip--)
		members &= members - 1;
	return __builtin_ctz(members) == r->config.node;
}

void expiry_on(struct replica *r, const struct event *ev, struct actions *a)
{
	struct entry *e = ev->entry;

	if (e->op == OP_NONE && e->wait == OP_NONE && sweeps(r, e) &&
	    hermes_of(r)->ops_open <= r->config.ops_max / 4 && op_room(r) &&
	    request_may_delete(r) && deadlines_reach_all(r))
		op_visit(r, e, a);
}
