/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The leader's side of groups. A client's program is a pending request that is never forwarded. The
 * sequencer evaluates it on keys that no unapplied entry names, and has its group appended here.
 */
#include "replication/core/txn/replica_group.h"
#include "replication/raft_shard/expiry.h"
#include "replication/raft_shard/group.h"
#include "replication/raft_shard/proposal.h"

#define MEMORY_SHARE 4u /* of a follower's log in memory, which must hold a whole group */

/* Returns whether no unapplied entry can be the result of a queued request (G-ONCE). */
static bool is_current(const struct replica *r)
{
	const struct raft_shard *rs = raft_shard_of(r);

	if (!raft_ready(rs->raft) || rs->is_void || raft_shard_is_below_floor(r) ||
	    rs->applied < raft_commit(rs->raft))
		return false;
	return rs->group.term != raft_term(rs->raft) || rs->applied >= rs->group.appended;
}

static uint64_t left_of(uint64_t limit, uint64_t used)
{
	return limit - min_u64(limit, used);
}

struct group_terms replica_group_terms(const struct replica *r)
{
	const struct raft_shard *rs = raft_shard_of(r);
	struct group_terms t = { .leads = raft_shard_leads(rs),
				 .follows = r->linked && !raft_shard_leads(rs),
				 .applied = rs->applied,
				 .last = raft_last(rs->raft) };
	uint64_t bytes =
		min_u64(1ull << r->limits.backlog_log2, r->config.raft.bytes_max / MEMORY_SHARE);

	if (!is_current(r) || !shard_request_is_writable(r) || !raft_can_propose(rs->raft, 0) ||
	    (rs->throttle.gap_ns != 0 && shard_throttle_is_backlogged(r)) ||
	    sharing_awaits_hello(r))
		return t;
	t.may_start = true;
	t.has_space = shard_request_space(r) == SPACE_OK && !r->limits.backlogged;
	t.may_time = deadlines_may_begin(r);
	t.entries_max =
		(uint32_t)min_u64(left_of(raft_shard_open_max(&r->config), t.last - t.applied),
				  left_of(rs->room_to, t.last));
	if (proposal_has_deferred_turn(r))
		t.entries_max = 0;
	if (rs->backlog_max != 0)
		bytes = min_u64(bytes, rs->backlog_max);
	t.entries_limit =
		(uint32_t)min_u64(raft_shard_open_max(&r->config), left_of(rs->room_to, t.applied));
	t.bytes_limit = bytes;
	t.bytes_max = left_of(bytes, raft_bytes_after(rs->raft, rs->applied));
	return t;
}

/* ---- requests -------------------------------------------------------------------------------- */

enum status shard_group_refusal(const struct replica *r, const struct wire_message *m)
{
	enum status status = r->linked ? PROGRAM_REDIRECTED : STATUS_BUSY;

	if (raft_shard_leads(raft_shard_of(r)))
		status = STATUS_OK;
	return status != STATUS_OK && m->prior != 0 ? STATUS_BUSY : status;
}

/* The ID of a request combines its slot with a serial number, which is kept in `index`. */
void shard_group_admit(struct replica *r, struct pending_request *k, const struct wire_message *m)
{
	struct raft_shard *rs = raft_shard_of(r);

	k->is_retry = m->prior != 0;
	k->index = ++rs->group.serial * r->config.ops_max + pending_number(rs, k);
	rs->group.admitted = k->index;
}

uint64_t replica_group_admitted(struct replica *r)
{
	struct group *g = &raft_shard_of(r)->group;
	uint64_t request = g->admitted;

	g->admitted = 0;
	return request;
}

static struct pending_request *request_of(const struct replica *r, uint64_t id)
{
	struct pending_request *k = &raft_shard_of(r)->pending[id % r->config.ops_max];

	return k->type == WIRE_TXN && k->index == id && k->term == 0 ? k : NULL;
}

bool replica_group_is_open(const struct replica *r, uint64_t request)
{
	return request_of(r, request) != NULL;
}

/* Once an entry of a later term is applied, a result that has not been applied never will be. */
void shard_group_visit(struct replica *r, struct pending_request *k, struct actions *a)
{
	const struct raft_shard *rs = raft_shard_of(r);

	if (k->term == 0 || raft_commit_term(rs->raft) <= k->term || rs->is_void ||
	    rs->applied < raft_commit(rs->raft)) {
		pending_reschedule(r, k);
		return;
	}
	k->sent = !shard_request_is_fresh(r, k);
	shard_request_give_up(r, k, STATUS_BUSY, a);
}

/*
 * Ends a request that may have run (G-ONCE). The writes of a group precede its result, so unlike an
 * ordinary update it cannot leave that check to the session table when it is applied.
 */
static void resolve(struct replica *r, struct pending_request *k, struct actions *a)
{
	struct raft_shard *rs = raft_shard_of(r);
	const struct session *s = session_of(&rs->sessions, k->client);
	bool remembers_all = s ? s->floor == 0 : rs->sessions.complete && rs->dropped == 0;

	if (shard_request_is_settled(r, k, a))
		return;
	if ((s && k->request < s->floor) || !(remembers_all || shard_request_is_fresh(r, k)))
		shard_request_answer(r, (struct request_id) { k->client, k->request }, NULL, a);
}

/* ---- appending ------------------------------------------------------------------------------- */

static bool propose(struct replica *r, const struct command *c, struct actions *a)
{
	uint8_t *data = raft_shard_of(r)->group.entry;
	struct raft_event ev = { .kind = RAFT_EVENT_PROPOSE, .data = data };

	ev.bytes = shard_apply_encode(data, c);
	if (c->type == WIRE_EDIT)
		ev.data = shard_expiry_stamp(r, data, ev.bytes);
	return ev.data && raft_shard_step_raft(r, &ev, a) != 0;
}

static void append_write(struct replica *r, const struct sequence_step *step, struct actions *a)
{
	static const uint8_t changes[PROGRAM_KIND_COUNT] = {
		[PROGRAM_PUT] = EDIT_PUT, [PROGRAM_ADD] = EDIT_ADD, [PROGRAM_TOUCH] = EDIT_NONE
	};
	const struct program_statement *s = step->statement;
	const struct edit edit = { .change = changes[s->kind],
				   .timing = (uint8_t)program_timing(s),
				   .number = s->kind == PROGRAM_ADD ? (int64_t)s->number : 0,
				   .deadline.due_ms = s->extra };
	struct command c = { .type = s->kind == PROGRAM_DELETE ? WIRE_DEL : WIRE_PUT,
			     .flags = RAFT_SHARD_GROUPED,
			     .key_bytes = step->part->key_bytes,
			     .value_bytes = (uint16_t)s->value_bytes,
			     .seen = (uint32_t)(step->ts.version - 1),
			     .request_id = { 0, step->index },
			     .key = step->part->key,
			     .value = s->value };
	uint8_t value[UPDATE_BYTES_MAX];

	if (group_write_is_edit(s)) {
		edit_encode(value, &edit);
		if (s->value_bytes != 0)
			memcpy(value + EDIT_HEAD_BYTES, s->value, s->value_bytes);
		c.type = WIRE_EDIT;
		c.value = value;
		c.value_bytes += EDIT_HEAD_BYTES;
	}
	(void)propose(r, &c, a);
}

/* No session can have been evicted since `seen`, so the session table records the result. */
static bool append_result(struct replica *r, struct pending_request *k, uint64_t first,
			  struct value response, struct actions *a)
{
	struct raft_shard *rs = raft_shard_of(r);
	const struct command c = {
		.type = WIRE_CAS,
		.flags = RAFT_SHARD_GROUPED,
		.key_bytes = SEQUENCE_KEY_BYTES,
		.value_bytes = response.bytes,
		.back = (uint16_t)min_u64(k->request - 1, r->config.session_window - 1u),
		.seen = (uint32_t)(first - 1),
		.expected = RAFT_SHARD_EXPECTED_MAX,
		.request_id = { k->client, k->request },
		.key = (const uint8_t *)SEQUENCE_KEY,
		.value = response.data,
	};

	if (!propose(r, &c, a))
		return false;
	k->sent = true;
	k->term = rs->group.term = raft_term(rs->raft);
	rs->group.appended = raft_last(rs->raft);
	return true;
}

/* Another node may hold a copy of a retried request, so only the log can decline it (G-DECLINE). */
static void answer(struct replica *r, struct pending_request *k, const struct sequence_step *step,
		   struct actions *a)
{
	static const uint8_t declined[8]; /* PROGRAM_NOT_RUN */
	const struct wire_message granted = { WIRE_RESULT, .id = k->request, .value = declined,
					      .value_bytes = sizeof(declined) };
	struct raft_shard *rs = raft_shard_of(r);

	if (step->status == STATUS_OK) {
		shard_request_reply(a, k->session, &k->addr, &granted);
		pending_unlink(rs, k);
		pending_release(rs, k);
	} else if (!k->is_retry && !k->sent) {
		shard_request_give_up(r, k, step->status, a);
	} else if (!step->resolved ||
		   !append_result(r, k, raft_last(rs->raft) + 1,
				  (struct value) { declined, sizeof(declined), 0 }, a)) {
		shard_request_give_up(r, k, STATUS_BUSY, a);
	}
}

bool shard_group_on_step(struct replica *r, const struct sequence_step *step, struct actions *a)
{
	struct pending_request *k = request_of(r, step->requests->id);
	bool appends = sequence_step_logs(step);

	if (!k || (appends && step->index != raft_last(raft_shard_of(r)->raft) + 1))
		return appends;
	if (step->verb == SEQUENCE_WRITE)
		append_write(r, step, a);
	else if (step->verb == SEQUENCE_RESULT)
		(void)append_result(r, k, step->ts.version, step->value, a);
	else if (step->verb == SEQUENCE_RESOLVE)
		resolve(r, k, a);
	else if (step->verb == SEQUENCE_ANSWER)
		answer(r, k, step, a);
	return appends;
}

/* Any entry ends a group. This one expires a key that never exists. */
bool shard_group_abandon(struct replica *r, struct actions *a)
{
	const struct raft_shard *rs = raft_shard_of(r);
	const struct command nothing = { .type = WIRE_EXPIRE,
					 .key_bytes = SEQUENCE_KEY_BYTES,
					 .request_id = { EXPIRY_CLIENT, 1 },
					 .key = (const uint8_t *)SEQUENCE_KEY };

	if (!group_hides(rs, raft_last(rs->raft)) ||
	    !raft_can_propose(rs->raft, RAFT_SHARD_HEAD_BYTES + SEQUENCE_KEY_BYTES))
		return false;
	(void)propose(r, &nothing, a);
	return true;
}
