/* SPDX-License-Identifier: Apache-2.0 */
/* What status reports and replica verification must know about a replica of either engine. */
#include "replication/hermes/hermes_priv.h"
#include "replication/membership/membership.h"
#include "replication/raft_shard/raft_shard_priv.h"
#include "replication/replica_inspect.h"

static bool hermes_catch_up(const struct join *j, uint16_t *ret_position)
{
	if (j->active)
		*ret_position =
			j->sessions ? WIRE_POSITION_END : fetch_streams_position(&j->streams);
	return j->active;
}

static bool raft_catch_up(const struct snapshot_receive *p, uint16_t *ret_position)
{
	if (p->active)
		*ret_position = p->phase > RECEIVE_KEYS ? WIRE_POSITION_END
							: fetch_streams_position(&p->streams);
	return p->active;
}

bool replica_catch_up(const struct replica *r, uint16_t *ret_position)
{
	if (r->config.engine == ENGINE_RAFT)
		return raft_catch_up(&raft_shard_of(r)->receive, ret_position);
	return hermes_catch_up(&hermes_of(r)->join, ret_position);
}

static bool is_comparable(const struct replica *r, uint64_t applied)
{
	if (r->failed || r->config.witness || r->view.members == 0)
		return false;
	if (r->config.engine == ENGINE_RAFT)
		return !raft_shard_copying(r) && applied >= r->floor;
	return r->member && !reconcile_is_running(&hermes_of(r)->reconcile);
}

struct replica_progress replica_progress(const struct replica *r)
{
	const struct replica_counters *c = &r->counters;
	struct replica_progress progress = {
		.index = r->config.engine == ENGINE_RAFT ? raft_shard_applied(r) : 0,
		.copies = c->copies_merged + c->joins,
	};

	progress.comparable = is_comparable(r, progress.index);
	for (uint8_t n = 0; n < r->config.node_count; n++) {
		const struct peer *p = &r->peers[n];

		if (n != r->config.node && peer_is_heard(r, p) && p->told == p->incarnation)
			progress.peers |= replica_bit(n);
	}
	return progress;
}

bool replica_is_settled(const struct replica *r, const struct entry *e)
{
	if (r->config.engine == ENGINE_RAFT)
		return e->version <= raft_shard_applied(r);
	return e->state == HERMES_VALID;
}

bool replica_can_assure(const struct replica *r, const struct entry *e)
{
	return r->config.engine != ENGINE_RAFT && is_comparable(r, 0) &&
	       e->state == HERMES_INVALID && e->op == OP_NONE && e->wait == OP_NONE &&
	       hermes_of(r)->ops_open < r->config.ops_max / 2;
}

void replica_clear_suspects(struct replica *r)
{
	r->suspects = 0;
}
