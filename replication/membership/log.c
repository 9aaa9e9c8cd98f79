/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Drives the view service's Raft core and applies committed entries. The core receives at most one
 * event per step; others wait in `pending` for the next TICK. Raft shards have a separate driver
 * (raft_shard/raft_shard.c), because the worker must look up a key before each of their entries is
 * applied, whereas a cluster state can be applied immediately.
 */
#include "replication/membership/membership_priv.h"
#include "replication/membership/split_brain.h"

static void apply(struct membership *m, uint64_t index, struct membership_actions *a)
{
	struct membership_state s;
	struct raft_entry e;
	bool took = false;

	must(index == m->applied + 1);
	must(index <= raft_commit(m->raft));
	raft_entry(m->raft, index, &e);
	m->applied = index;
	if (e.kind == RAFT_ENTRY_DATA && index > m->agreed.revision) {
		took = membership_entry_state(&e, &m->agreed, &s);
		if (took)
			membership_adopt(m, &s, a);
		m->counters.proposals_lost += !took;
	}
	if (index == m->proposed)
		m->proposed = 0;
	command_applied(m, index, e.term, took, a);
}

/* Tracks leadership changes and discards plans made in an earlier term. */
static void update_role(struct membership *m)
{
	bool lead = raft_role(m->raft) == RAFT_LEADER;

	if (lead && (!m->lead || m->lead_term != raft_term(m->raft))) {
		for (uint8_t n = 0; n < NODES_MAX; n++)
			m->watch[n].told_dead = false;
		m->all_gone_ns = 0;
		m->proposed = 0;
		m->lead_ns = m->now_ns;
		membership_note(m, NOTE_LEADER, m->config.node, raft_term(m->raft));
	}
	if (lead != m->lead || m->lead_term != raft_term(m->raft)) {
		m->pending.propose = m->pending.configure = m->pending.transfer = false;
		m->pending.asked = -1;
	}
	m->lead = lead;
	m->lead_term = raft_term(m->raft);
	/*
	 * Exclude a node known to be down, such as the previous leader, without waiting for the
	 * next heartbeat.
	 */
	if (membership_leads(m) && !m->ready && watch_has_down_member(m))
		m->report_ns = m->now_ns;
	m->ready = membership_leads(m);
}

static void restore(struct membership *m, const struct raft_message *message,
		    struct membership_actions *a)
{
	struct membership_state s;

	/* Ignore an invalid snapshot. The leader will resend it. */
	if (message->payload_bytes < RAFT_CONF_BYTES ||
	    !membership_state_decode(message->payload + RAFT_CONF_BYTES,
				     message->payload_bytes - RAFT_CONF_BYTES, &s) ||
	    message->index >= UINT32_MAX || !membership_state_is_whole(&s) ||
	    split_brain_is_foreign_state(m, &s))
		return;
	m->applied = max_u64(m->applied, message->index);
	if (s.revision > m->agreed.revision)
		membership_adopt(m, &s, a);
	m->pending.restored = true;
	m->pending.restored_index = message->index;
}

static void take_actions(struct membership *m, struct membership_actions *a)
{
	for (uint32_t i = 0; i < m->raft_actions.count; i++) {
		const struct raft_action *in = &m->raft_actions.list[i];
		struct membership_action *out;

		switch (in->kind) {
		case RAFT_ACTION_SEND:
			out = membership_act(a, MEMBERSHIP_ACTION_SEND);
			out->to = in->to;
			out->message = in->message;
			/* A majority of founders may ask one that was formatted to join. */
			if (founding_is_pending(m) && watch_hears_majority(m) &&
			    (in->message.type == RAFT_PRE_VOTE || in->message.type == RAFT_VOTE))
				out->message.flags |= RAFT_BLANK;
			break;
		case RAFT_ACTION_PERSIST:
			out = membership_act(a, MEMBERSHIP_ACTION_PERSIST);
			out->persist_seq = in->persist_seq;
			out->record = in->record;
			break;
		case RAFT_ACTION_RESTORE:
			restore(m, &in->message, a);
			break;
		case RAFT_ACTION_ROLE:
		case RAFT_ACTION_READ:
			break;
		}
	}
}

/* Passes one event to the Raft core and handles the results. Returns the proposed index, if any. */
uint64_t membership_give(struct membership *m, struct raft_event *ev, struct membership_actions *a)
{
	struct membership_state before;
	uint64_t proposed;

	ev->now_ns = m->now_ns;
	ev->persist_seq_next = m->persist_next;
	m->raft_again = raft_step(m->raft, ev, &m->raft_actions);
	proposed = m->raft_actions.proposed;
	take_actions(m, a);
	update_role(m);
	while (m->applied < raft_commit(m->raft) && a->count + 6 < MEMBERSHIP_ACTIONS_MAX)
		apply(m, m->applied + 1, a);
	before = m->latest;
	lease_look_at_log(m);
	m->peers_changed |= !membership_same_peers(&before, &m->latest);
	address_follow(m);
	return proposed;
}

static void compact(struct membership *m, struct membership_actions *a)
{
	uint8_t state[MEMBERSHIP_STATE_BYTES];
	struct raft_event ev = {
		.kind = RAFT_EVENT_COMPACT,
		.index = m->applied,
		.data = state,
		.bytes = membership_state_encode(state, &m->agreed),
	};

	membership_give(m, &ev, a);
}

/* Returns whether `next` changes the view that replicas see, and so needs a new epoch. */
static bool changes_view(const struct membership_state *now, const struct membership_state *next)
{
	struct view a, b;

	membership_view(now, &a);
	membership_view(next, &b);
	b.epoch = a.epoch;
	return !view_same(&a, &b);
}

/*
 * Proposes the leader's next state. MEMBERSHIP_SELF stands for its index, which is not known yet.
 */
static void propose(struct membership *m, struct membership_actions *a)
{
	struct membership_pending *p = &m->pending;
	struct raft_event ev = { .kind = RAFT_EVENT_PROPOSE, .data = m->entry_out };
	int32_t asked = p->asked;

	must((p->state.members & p->state.shadows) == 0);
	must((p->state.recovered & ~p->state.members) == 0);
	must(membership_version(&p->state) <= version_release_of(m, m->config.node));
	p->propose = false;
	p->asked = -1;
	resumption_track(m, &p->state);
	if (changes_view(&m->agreed, &p->state)) {
		p->state.epoch = MEMBERSHIP_SELF;
		restart_track_standbys(&m->agreed, &p->state);
	}
	ev.bytes = membership_state_encode(m->entry_out, &p->state);
	m->proposed = membership_give(m, &ev, a);
	if (asked >= 0) {
		m->asked[asked].index = m->proposed;
		m->asked[asked].term = raft_term(m->raft);
	}
}

void membership_give_durable(struct membership *m, struct membership_actions *a)
{
	struct raft_event ev = { .kind = RAFT_EVENT_DURABLE, .durable_seq = m->durable };

	m->durable_given = m->durable;
	membership_give(m, &ev, a);
}

/*
 * Delivers one pending event and returns whether there was one. HOLD must precede DURABLE, or the
 * Raft core would acknowledge an entry that has to wait.
 */
bool membership_give_pending(struct membership *m, struct membership_actions *a)
{
	struct membership_pending *p = &m->pending;
	struct raft_event ev = { 0 };

	if (m->hold != m->hold_wanted) {
		m->hold = m->hold_wanted;
		ev.kind = RAFT_EVENT_HOLD;
		ev.index = m->hold;
	} else if (m->durable != m->durable_given) {
		membership_give_durable(m, a);
		return true;
	} else if (p->restored) {
		p->restored = false;
		ev.kind = RAFT_EVENT_RESTORED;
		ev.index = p->restored_index;
	} else if (p->propose) {
		propose(m, a);
		return true;
	} else if (p->configure) {
		p->configure = false;
		ev.kind = RAFT_EVENT_CONFIGURE;
		ev.conf = p->conf;
	} else if (p->transfer) {
		p->transfer = false;
		ev.kind = RAFT_EVENT_TRANSFER;
		ev.node = p->transfer_to;
	} else if (p->compact) {
		p->compact = false;
		compact(m, a);
		return true;
	} else {
		return false;
	}
	membership_give(m, &ev, a);
	return true;
}

bool membership_has_pending(const struct membership *m)
{
	const struct membership_pending *p = &m->pending;

	if (m->self.state == LIFE_ASKS)
		return false;
	return m->hold != m->hold_wanted || m->durable != m->durable_given || p->restored ||
	       p->propose || p->configure || p->transfer || p->compact || m->raft_again ||
	       m->applied < raft_commit(m->raft);
}

/* Applies entries during recovery without emitting actions; membership_start emits them. */
static void recover_apply(struct membership *m, uint64_t upto)
{
	uint8_t state[MEMBERSHIP_STATE_BYTES];
	struct raft_event ev = { .kind = RAFT_EVENT_COMPACT, .index = upto, .data = state };

	for (uint64_t i = max_u64(m->applied, raft_base(m->raft)) + 1; i <= upto; i++) {
		struct membership_state s;
		struct raft_entry e;

		raft_entry(m->raft, i, &e);
		if (e.kind == RAFT_ENTRY_DATA && membership_entry_state(&e, &m->agreed, &s))
			m->agreed = s;
		m->applied = i;
	}
	ev.bytes = membership_state_encode(state, &m->agreed);
	raft_step(m->raft, &ev, &m->raft_actions);
	must(m->raft_actions.count == 0);
}

void membership_recover(struct membership *m, const struct raft_record *record)
{
	uint64_t upto;

	must(!m->started);
	if (record->kind == RAFT_RECORD_USER) {
		evidence_recover(m, record);
		return;
	}
	/* A gap means that a crash interrupted a checkpoint. A complete one follows. */
	m->partly |= record->kind == RAFT_RECORD_ENTRY && raft_last(m->raft) != 0 &&
		     record->entry.index > raft_last(m->raft) + 1;
	if (m->partly ||
	    (record->kind == RAFT_RECORD_SNAPSHOT && record->entry.index < raft_base(m->raft)))
		return;
	while ((upto = raft_recover_apply(m->raft)) > m->applied)
		recover_apply(m, upto);
	raft_recover(m->raft, record);
	if (record->kind != RAFT_RECORD_SNAPSHOT || record->entry.bytes < RAFT_CONF_BYTES)
		return;
	must(membership_state_decode(record->entry.data + RAFT_CONF_BYTES,
				     record->entry.bytes - RAFT_CONF_BYTES, &m->agreed));
	m->applied = record->entry.index;
}

/* ---- checkpoints ----------------------------------------------------------------------------- */

bool membership_restate(const struct membership *m, uint64_t *cursor, struct checkpoint_part *ret)
{
	const struct raft *raft = m->raft;
	struct raft_record core[2];
	uint64_t at = (*cursor)++;
	uint64_t index = raft_base(raft) + at - 2;

	if (at == 0) {
		ret->kind = CHECKPOINT_STATE;
		ret->bytes = 0;
		return true;
	}
	ret->kind = CHECKPOINT_RAFT;
	if (at < 3) {
		raft_restate(raft, raft_base(raft), ret->data, core);
		ret->raft = core[at - 1];
		return at == 1 || ret->raft.entry.index != 0;
	}
	if (index > raft_last(raft))
		return index == raft_last(raft) + 1 && evidence_restate(m, &ret->raft);
	ret->raft = (struct raft_record) { .kind = RAFT_RECORD_ENTRY };
	raft_entry(raft, index, &ret->raft.entry);
	return true;
}

void membership_recover_partly(struct membership *m)
{
	m->partly = true;
}

void membership_recover_restated(struct membership *m)
{
	m->partly = false;
}
