/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Decides which updates enter a leader's log, and in which order. They come from the leader's own
 * clients (request.c), or from followers, directly or through the deferred queue (deferred.h).
 */
#include "replication/raft_shard/proposal.h"

#include "replication/core/flush_marker.h"
#include "replication/raft_shard/cancel.h"
#include "replication/raft_shard/delete.h"
#include "replication/raft_shard/expiry.h"
#include "replication/raft_shard/lock_owner.h"

bool proposal_awaits_verdict(const struct replica *r, const struct wire_message *m)
{
	return reserve_may_overwrite(m) && !reserve_is_open(r, m);
}

bool proposal_is_authoritative(const struct raft_shard *rs)
{
	return raft_shard_leads(rs) && raft_ready(rs->raft) && rs->applied >= raft_commit(rs->raft);
}

static struct recent *recent_of(struct raft_shard *rs, struct request_id request_id)
{
	uint64_t z = (request_id.client ^ request_id.request) * 0x9e3779b97f4a7c15ull;

	return &rs->recent[z >> 54];
}

/*
 * Of this node alone: who lags applies the same log later, to a store of the same size. To wait for
 * the others would stop all updates with one that is slow, copies, or has just died.
 */
uint64_t raft_shard_unapplied(const struct replica *r)
{
	const struct raft_shard *rs = raft_shard_of(r);

	return raft_last(rs->raft) - min_u64(raft_last(rs->raft), rs->applied);
}

void raft_shard_set_room(struct replica *r, uint32_t keys)
{
	raft_shard_of(r)->room_to =
		keys == UINT32_MAX ? UINT64_MAX : raft_shard_of(r)->applied + keys;
}

/*
 * crowded: what the log holds and is not applied may need all the room there is for new keys. An
 * update that finds none when it is applied cannot be refused any more: the node would have to
 * stop, and the others with it.
 */
static bool crowded(const struct replica *r)
{
	const struct raft_shard *rs = raft_shard_of(r);

	return raft_last(rs->raft) >= rs->room_to ||
	       (rs->sharing.full != 0 && sharing_awaits_hello(r));
}

bool proposal_uses_reserve(const struct replica *r, const uint8_t *data, uint32_t bytes)
{
	struct wire_message m;
	struct command c;

	if (shard_request_space(r) != SPACE_LOW || !shard_apply_decode(data, bytes, &c))
		return false;
	m = shard_apply_update(&c);
	return reserve_is_open(r, &m);
}

bool proposal_needs_verdict(const struct replica *r, const uint8_t *data, uint32_t bytes)
{
	struct wire_message m;
	struct command c;

	if (shard_request_space(r) != SPACE_LOW || !shard_apply_decode(data, bytes, &c))
		return false;
	m = shard_apply_update(&c);
	return proposal_awaits_verdict(r, &m) && !command_is_cancellation(&c);
}

static bool fits_reserve(const struct replica *r, const uint8_t *data, uint32_t bytes)
{
	const bool has_reserve =
		r->space == SPACE_LOW && raft_shard_unapplied(r) < r->limits.reserve_updates;

	return has_reserve &&
	       (proposal_uses_reserve(r, data, bytes) || proposal_needs_verdict(r, data, bytes));
}

void proposal_decide(struct replica *r, struct command *c, const struct entry *e, struct actions *a)
{
	uint8_t data[RAFT_ENTRY_BYTES_MAX];
	uint32_t bytes = shard_apply_encode(data, c);
	struct wire_message m = shard_apply_update(c);
	enum status status =
		proposal_needs_verdict(r, data, bytes) ? reserve_judge(r, &m, e) : STATUS_OK;

	if (status == STATUS_OK) {
		proposal_append(r, c->request_id, !type_deletes(c->type), data, bytes, a);
	} else if (status == STATUS_NO_SPACE && proposal_is_authoritative(raft_shard_of(r))) {
		cancel_command(c);
		bytes = shard_apply_encode(data, c);
		proposal_append(r, c->request_id, false, data, bytes, a);
	}
}

static bool has_capacity(const struct replica *r, bool new_key, const uint8_t *data, uint32_t bytes)
{
	const struct raft_shard *rs = raft_shard_of(r);
	const bool lacks_store_space = new_key && crowded(r) && !fits_reserve(r, data, bytes);

	if (lacks_store_space || !raft_can_propose(rs->raft, bytes))
		return false;
	if (r->limits.backlogged && raft_shard_unapplied(r) != 0)
		return false;
	if (rs->backlog_max != 0 && raft_bytes_after(rs->raft, rs->applied) > rs->backlog_max)
		return false;
	if (rs->throttle.gap_ns != 0 && shard_throttle_is_backlogged(r))
		return false;
	return true;
}

bool proposal_append(struct replica *r, struct request_id request_id, bool new_key,
		     const uint8_t *data, uint32_t bytes, struct actions *a)
{
	struct raft_shard *rs = raft_shard_of(r);
	struct recent *recent = recent_of(rs, request_id);
	struct raft_event ev = { .kind = RAFT_EVENT_PROPOSE, .data = data, .bytes = bytes };
	const bool is_recent = recent->request_id.client == request_id.client &&
			       recent->request_id.request == request_id.request;
	uint64_t index;

	if (is_recent && recent->index > rs->applied && recent->term == raft_term(rs->raft))
		return true;
	if (!has_capacity(r, new_key, data, bytes))
		return false;
	if (!lock_owner_admits(rs, data, bytes))
		return false;
	if (shard_apply_type(data) == WIRE_EDIT)
		ev.data = shard_expiry_stamp(r, data, bytes);
	index = ev.data ? raft_shard_step_raft(r, &ev, a) : 0;
	if (index != 0)
		*recent = (struct recent) { request_id, index, raft_term(rs->raft) };
	return index != 0;
}

bool proposal_awaits_flush(const struct replica *r, const uint8_t *data, uint32_t bytes)
{
	struct wire_message m;
	struct command c;

	if (!r->limits.flush_rules || !shard_apply_decode(data, bytes, &c) || shard_delete_is(&c))
		return false;
	m = shard_apply_update(&c);
	return flush_rules_refuse(r->limits.flush_rules, &m);
}

static bool frees_space(const struct command *c)
{
	return type_deletes(c->type) || shard_delete_is(c) || command_is_cancellation(c);
}

/*
 * Decodes a forwarded update, and returns whether it can be proposed as it is. Otherwise it is
 * dropped, or waits for a verdict (delete.c).
 */
static bool screen_forward(struct replica *r, const uint8_t *data, uint32_t bytes,
			   struct command *c)
{
	struct raft_shard *rs = raft_shard_of(r);
	const bool leads_with_data = raft_shard_leads(rs) && !rs->is_void && !r->config.witness;
	uint8_t space;
	bool old, deletes, undecided;

	if (!leads_with_data || shard_request_is_read_only(r) ||
	    !shard_apply_decode(data, bytes, c))
		return false;
	/* Only the leader forms groups. A 0.7.0 follower sets that flag for outdated clients. */
	if (c->flags & RAFT_SHARD_GROUPED)
		return false;
	/* What cannot reach this node's followers would hold up all that comes after it. */
	if ((uint32_t)c->key_bytes + c->value_bytes > r->limits.sure_bytes)
		return false;
	space = shard_request_space(r);
	deletes = frees_space(c);
	undecided = space_refuses(space, deletes) && proposal_needs_verdict(r, data, bytes);
	if (space_refuses(space, deletes) && !undecided && !proposal_uses_reserve(r, data, bytes))
		return false;
	if (shard_apply_outcome(rs, c->request_id, &old) || old)
		return false;
	if (proposal_awaits_flush(r, data, bytes))
		return false;
	if (shard_delete_is(c) || undecided) {
		shard_delete_take(rs, c->request_id, data, bytes);
		return false;
	}
	return true;
}

static bool has_deferred_capacity(const struct replica *r)
{
	const struct deferred_update *u = deferred_oldest(r);

	return u && has_capacity(r, true, u->data, u->bytes);
}

bool proposal_has_deferred_turn(const struct replica *r)
{
	return has_deferred_capacity(r) && deferred_has_turn(r);
}

void proposal_tick(struct replica *r)
{
	deferred_remove_expired(r);
	deferred_tick(r, has_deferred_capacity(r));
}

uint64_t proposal_deadline_ns(const struct replica *r)
{
	if (!has_deferred_capacity(r))
		return UINT64_MAX;
	return deferred_has_turn(r) ? 0 : raft_shard_of(r)->deferred.yield_ends_ns;
}

void proposal_append_deferred(struct replica *r, struct actions *a)
{
	struct raft_shard *rs = raft_shard_of(r);
	const struct deferred_update *u = deferred_oldest(r);
	const uint64_t last = raft_last(rs->raft);
	struct command c;

	deferred_remove(r);
	if (screen_forward(r, u->data, u->bytes, &c))
		proposal_append(r, c.request_id, !frees_space(&c), u->data, u->bytes, a);
	if (raft_last(rs->raft) != last)
		rs->deferred.served_index = raft_last(rs->raft);
}

/*
 * Commands that free space never yield, because a follower does not repeat the expiry that precedes
 * its update.
 */
bool proposal_append_in_turn(struct replica *r, struct request_id request_id, bool new_key,
			     const uint8_t *data, uint32_t bytes, struct actions *a)
{
	if (!new_key || !proposal_has_deferred_turn(r))
		return proposal_append(r, request_id, new_key, data, bytes, a);
	raft_shard_of(r)->more = true;
	return false;
}

void proposal_on_forward(struct replica *r, const struct event *ev, struct actions *a)
{
	const uint8_t *data = ev->raft->payload;
	const uint32_t bytes = ev->raft->payload_bytes;
	struct reference payload;
	struct command c;

	if (!screen_forward(r, data, bytes, &c))
		return;
	if (proposal_append_in_turn(r, c.request_id, !frees_space(&c), data, bytes, a))
		return;
	if (raft_shard_reference(ev->raft, &payload)) /* the queue would not retain the payload */
		return;
	/* If a displaced update joined the queue while there is capacity, it would never drain. */
	if (!has_capacity(r, !frees_space(&c), data, bytes))
		deferred_add(r, c.request_id, data, bytes);
}
