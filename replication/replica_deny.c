/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/replica_deny.h"

#include "replication/core/replica_common.h"
#include "replication/membership/membership.h"
#include "replication/raft_shard/raft_shard.h"
#include "replication/replica_storage.h"

static bool is_update(enum wire_type type)
{
	return type == WIRE_TXN || (wire_is_operation(type) && !type_reads(type));
}

bool replica_deny(struct replica *r, const struct wire_header *h, const struct wire_message *m)
{
	struct session *s = session_find(&r->sessions, h->session);
	struct session_outcome *o;

	if (!s || h->to_incarnation != r->config.incarnation || !is_update(m->type) || m->id == 0 ||
	    m->prior != 0)
		return false;
	o = session_outcome_of(&r->sessions, s, m->id);
	if (o->request == m->id)
		return o->fate == OUTCOME_DONE && o->status == STATUS_DENIED;
	if (session_forgot(s, m) || replica_judge(r, h, m) != JUDGED_NEWS ||
	    (r->config.engine == ENGINE_RAFT && raft_shard_is_in_doubt(r)))
		return false;
	o = session_place_for(&r->sessions, s, m->id);
	if (!o)
		return false;
	*o = (struct session_outcome) { .request = m->id,
					.fate = OUTCOME_DONE,
					.status = STATUS_DENIED };
	return true;
}
