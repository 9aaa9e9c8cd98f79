/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Key expiry. A node that finds an expired key deletes it with an ordinary read-modify-write, so a
 * concurrent renewal or PUT either wins or is ordered after it. No client awaits the result, so the
 * delete runs as a replay. Requests queued on the key resume when it is Valid again.
 */
#include "replication/core/time_units.h"
#include "replication/hermes/execute.h"

#define GRACE_HELLOS 200u /* HELLO intervals; longer than one sweep */

bool expiry_start(struct replica *r, struct entry *e, struct op *op, struct actions *a)
{
	const struct request_id nobody = { 0, 0 };

	if (!deadlines_passed(r, e) || execute_is_spent(r, e) || !request_may_delete(r))
		return false;
	outcome_settle_valid(r, e);
	digest_on_change(r, e);
	tombstone_note_delete(r, e);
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
 * One member per shard deletes expired keys that no client accesses. The other members step in
 * after a grace period, because that member may hold a newer update whose coordinator crashed
 * before sending it to any other node.
 */
static bool sweeps(struct replica *r, const struct entry *e)
{
	int64_t grace_ms = (int64_t)(GRACE_HELLOS * r->config.hello_ns / NSEC_PER_MSEC);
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
	    hermes_of(r)->ops_open <= r->config.ops_max / 4 && op_room(r) && request_may_delete(r))
		op_visit(r, e, a);
}
