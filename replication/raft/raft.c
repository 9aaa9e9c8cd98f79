/* SPDX-License-Identifier: Apache-2.0 */
/* The door of a Raft member: memory, recovery, events in, timers, actions out. */
#include "replication/core/splitmix.h"
#include "replication/raft/raft_priv.h"

#define PATIENCE_TIMES 3u /* election_ns: raft_set_patience */

static const char *const role_names[] = {
	[RAFT_FOLLOWER] = "follower",
	[RAFT_PRE_CANDIDATE] = "pre-candidate",
	[RAFT_CANDIDATE] = "candidate",
	[RAFT_LEADER] = "leader",
};

const char *raft_role_name(enum raft_role role)
{
	return (unsigned)role < ARRAY_LEN(role_names) ? role_names[role] : "invalid";
}

/* Memory and recovery. */

static uint64_t raft_struct_size(void)
{
	return round_up(sizeof(struct raft), 16);
}

static uint64_t raft_reads_size(const struct raft_config *config)
{
	return round_up((uint64_t)config->reads_max * sizeof(struct raft_read), 16);
}

uint64_t raft_size(const struct raft_config *config)
{
	return raft_struct_size() + raft_reads_size(config) + raft_reorder_size(config) +
	       raft_log_size(config);
}

static void raft_config_check(const struct raft_config *c)
{
	must(c->node < NODES_MAX);
	must(c->heartbeat_ns > 0);
	must(c->election_ns > c->heartbeat_ns);
	must(c->entries_max > 0 && (c->entries_max & (c->entries_max - 1)) == 0);
	must(c->reads_max > 0 && (c->reads_max & (c->reads_max - 1)) == 0);
	must(c->open_max > 0 && c->open_max <= c->entries_max / 4);
	must(c->inflight_max > 0);
	/* So that what may be uncommitted fits, and one more, wherever the ring turns. */
	must(c->bytes_max >= (uint64_t)(c->open_max + 3) * RAFT_ENTRY_BYTES_MAX);
	must(c->incarnation <= INCARNATION_MAX);
}

struct raft *raft_init(void *mem, const struct raft_config *config)
{
	struct raft *r = mem;
	uint8_t *at = (uint8_t *)mem + raft_struct_size();

	must(((uintptr_t)mem & 15) == 0);
	raft_config_check(config);
	memset(r, 0, sizeof(*r));
	r->config = *config;
	r->random = config->seed ^ (uint64_t)config->node << 56;
	r->lacks_vote = config->forgot;
	r->suspect = config->suspect;
	r->regain_pair = RAFT_NODE_NONE;
	r->anchors = UINT8_MAX;
	r->vote = RAFT_NODE_NONE;
	r->leader = r->told_leader = RAFT_NODE_NONE;
	r->resign_to = r->transfer_to = RAFT_NODE_NONE;
	r->reads = (struct raft_read *)at;
	r->read_head = r->read_tail = config->reads_before;
	r->read_refuse = r->read_indexed = r->read_sent = config->reads_before;
	at += raft_reads_size(config);
	raft_reorder_init(r, at);
	at += raft_reorder_size(config);
	r->slots = (struct raft_slot *)at;
	at += (uint64_t)config->entries_max * sizeof(struct raft_slot);
	r->data = at;
	return r;
}

static void raft_recover_entry(struct raft *r, const struct raft_entry *e)
{
	const enum raft_entry_reading reading =
		raft_reader_entry(&r->reader, raft_log_extent(r, e->index), e);

	must(reading != RAFT_READ_GAP);
	if (r->reader.partly && e->term > r->term) { /* the record of this term is gone */
		r->term = e->term;
		r->vote = RAFT_NODE_NONE;
	}
	if (reading == RAFT_READ_KNOWN)
		return;
	must(e->term <= r->term);
	if (reading == RAFT_READ_RESTARTS) {
		raft_log_reset(r, e->index - 1, 0);
		r->commit = min_u64(r->commit, r->base);
		r->conf_index = 0; /* its entry may be gone */
	} else if (e->index <= r->last) {
		raft_log_truncate(r, e->index - 1);
	}
	must(raft_log_room(r, e->bytes));
	raft_log_append(r, e, NULL);
	/* Whoever made it had committed all but open_max before: DATA waits for that. */
	if (e->kind == RAFT_ENTRY_DATA && e->index > r->config.open_max)
		r->commit = max_u64(r->commit, e->index - r->config.open_max);
}

void raft_recover(struct raft *r, const struct raft_record *record)
{
	must(!r->started);
	switch (record->kind) {
	case RAFT_RECORD_HARD:
		must(record->term >= r->term);
		r->term = record->term;
		r->sealed_term = record->sealed_term;
		r->vote = record->vote;
		return;
	case RAFT_RECORD_ENTRY:
		raft_recover_entry(r, &record->entry);
		return;
	case RAFT_RECORD_SNAPSHOT:
		raft_snapshot_recover(r, &record->entry);
		r->term = r->term > record->entry.term ? r->term : record->entry.term;
		r->unrecorded = false;
		return;
	case RAFT_RECORD_USER:
		break;
	}
	must(false);
}

void raft_recover_partly(struct raft *r)
{
	must(!r->started && r->last == 0);
	raft_reader_begin_late(&r->reader);
}

bool raft_recover_lacks(const struct raft *r)
{
	return r->reader.partly;
}

bool raft_recover_has_beginning(const struct raft *r)
{
	struct raft_reader reader = r->reader;

	return raft_reader_finish(&reader, r->last);
}

void raft_recover_restated(struct raft *r)
{
	raft_reader_checkpoint(&r->reader);
}

bool raft_recover_room(const struct raft *r)
{
	return raft_log_room(r, RAFT_ENTRY_BYTES_MAX);
}

void raft_recover_committed(struct raft *r, uint64_t index)
{
	r->commit = max_u64(r->commit, min_u64(index, r->last));
}

uint64_t raft_recover_apply(const struct raft *r)
{
	if (raft_log_room(r, RAFT_ENTRY_BYTES_MAX))
		return 0;
	return r->commit > r->base && !r->reader.floating ? r->commit : 0;
}

void raft_start(struct raft *r, uint64_t now_ns)
{
	const bool has_beginning = raft_reader_finish(&r->reader, r->last);

	must(!r->started);
	must(has_beginning);
	r->started = true;
	/* A node that runs for the first time has lost nothing. */
	r->cold = r->config.restart_wait_ns != 0 && (r->term > 1 || r->config.incarnation > 1);
	r->now_ns = now_ns;
	r->matched = r->commit;
	raft_log_durable(r);
	must(r->durable == r->last);
	r->silent_ns = now_ns + r->config.election_ns;
	raft_election_rearm(r, r->config.election_ns);
}

/* Helpers for the other files. */

uint64_t raft_random(struct raft *r, uint64_t below)
{
	return splitmix_next(&r->random) % below;
}

struct raft_action *raft_act(struct raft_actions *a, enum raft_action_kind kind)
{
	struct raft_action *action = &a->list[a->count];

	must(raft_room(a));
	a->count++;
	action->kind = kind;
	action->to = 0;
	action->id = action->index = action->persist_seq = 0;
	action->message = (struct raft_message) { 0 };
	return action;
}

struct raft_message *raft_send(const struct raft *r, struct raft_actions *a, uint8_t to,
			       enum raft_type type)
{
	struct raft_action *action = raft_act(a, RAFT_ACTION_SEND);

	action->to = to;
	action->message.type = (uint8_t)type;
	action->message.term = r->term;
	action->message.flags = raft_old_copy_flag(r, to, type);
	return &action->message;
}

/* raft_write_begun: a record was handed out; those of about one time share a place. */
static void raft_write_begun(struct raft *r, uint64_t seq)
{
	struct raft_open_write *w = &r->writes[(r->write_tail - 1) & (RAFT_WRITES - 1)];
	uint64_t apart_ns = r->config.disk_ns / (RAFT_WRITES / 2);

	if (r->write_tail == r->write_head ||
	    (r->now_ns - w->since_ns > apart_ns && r->write_tail - r->write_head < RAFT_WRITES)) {
		w = &r->writes[r->write_tail++ & (RAFT_WRITES - 1)];
		w->since_ns = r->now_ns;
	}
	w->seq = seq;
}

static void raft_on_durable(struct raft *r, uint64_t seq)
{
	r->durable_seq = max_u64(r->durable_seq, seq);
	raft_log_durable(r);
	while (r->write_head < r->write_tail &&
	       r->writes[r->write_head & (RAFT_WRITES - 1)].seq <= r->durable_seq)
		r->write_head++;
}

struct raft_record *raft_persist(struct raft *r, struct raft_actions *a, enum raft_record_kind kind)
{
	struct raft_action *action;

	must(!r->failed);
	if (r->unrecorded) { /* a bootstrapped log begins with what it was bootstrapped from */
		r->unrecorded = false;
		if (kind != RAFT_RECORD_SNAPSHOT)
			raft_snapshot_record(r, raft_persist(r, a, RAFT_RECORD_SNAPSHOT));
	}
	if (kind == RAFT_RECORD_ENTRY && r->hard_dirty)
		raft_persist_hard(r, a); /* no entry of a term before the term */
	action = raft_act(a, RAFT_ACTION_PERSIST);
	action->persist_seq = r->persist_next++;
	raft_write_begun(r, action->persist_seq);
	action->record.kind = kind;
	return &action->record;
}

struct raft_record raft_hard_record(const struct raft *r)
{
	return (struct raft_record) { .kind = RAFT_RECORD_HARD,
				      .term = r->term,
				      .sealed_term =
					      r->sealed_term > r->base_term ? r->sealed_term : 0,
				      .vote = r->vote };
}

void raft_persist_hard(struct raft *r, struct raft_actions *a)
{
	struct raft_record *record;

	r->hard_dirty = false;
	record = raft_persist(r, a, RAFT_RECORD_HARD);
	*record = raft_hard_record(r);
	r->hard_seq = r->persist_next - 1;
}

static uint64_t raft_kth_of(uint8_t set, const uint64_t value[NODES_MAX])
{
	uint64_t sorted[NODES_MAX];
	uint32_t count = 0;

	for (uint8_t i = 0; i < NODES_MAX; i++) {
		uint32_t at = count;

		if (!(set & raft_bit(i)))
			continue;
		for (; at > 0 && sorted[at - 1] < value[i]; at--)
			sorted[at] = sorted[at - 1];
		sorted[at] = value[i];
		count++;
	}
	return count == 0 ? 0 : sorted[count / 2]; /* of the largest, a majority's last */
}

bool raft_passed(const struct raft *r, const uint64_t value[NODES_MAX], uint64_t limit)
{
	uint8_t passed = 0;

	for (uint8_t left = raft_voters(r); left != 0; left &= left - 1)
		if (value[__builtin_ctz(left)] > limit)
			passed |= left & -left;
	return raft_conf_quorum(&r->conf, passed);
}

uint64_t raft_kth(const struct raft *r, const uint64_t value[NODES_MAX])
{
	uint64_t kth = raft_kth_of(r->conf.voters, value);

	if (r->conf.voters_old == 0)
		return kth;
	return min_u64(kth, raft_kth_of(r->conf.voters_old, value));
}

/* Events. */

/* raft_on_current: the message's term is ours. */
static void raft_on_current(struct raft *r, uint8_t from, const struct raft_message *m,
			    struct raft_actions *a)
{
	switch ((enum raft_type)m->type) {
	case RAFT_APPEND:
		raft_append_on_append(r, from, m, a);
		return;
	case RAFT_HEARTBEAT:
		raft_read_on_heartbeat(r, from, m);
		return;
	case RAFT_SNAPSHOT:
		raft_snapshot_on_snapshot(r, from, m);
		return;
	case RAFT_TIMEOUT_NOW:
		raft_election_on_timeout_now(r, from, m);
		return;
	case RAFT_APPEND_ACK:
	case RAFT_SNAPSHOT_ACK:
		raft_append_on_ack(r, from, m);
		return;
	case RAFT_HEARTBEAT_ACK:
		if (m->flags & RAFT_SUSPECT)
			raft_suspect_on_heartbeat_ack(r, from, m);
		else
			raft_read_on_heartbeat_ack(r, from, m);
		return;
	case RAFT_READ:
		raft_read_on_read(r, from, m);
		return;
	case RAFT_READ_ACK:
		raft_read_on_read_ack(r, from, m, a);
		return;
	case RAFT_VOTE_ACK:
	case RAFT_PRE_VOTE:
	case RAFT_PRE_VOTE_ACK:
	case RAFT_VOTE:
	case RAFT_TYPE_USER:
		return;
	}
}

static bool raft_from_leader(uint8_t type)
{
	return type == RAFT_APPEND || type == RAFT_HEARTBEAT || type == RAFT_SNAPSHOT;
}

/* Rules for all servers (5.1): a newer term ends ours, an older one is told so. */
static void raft_on_message(struct raft *r, uint8_t from, const struct raft_message *m,
			    struct raft_actions *a)
{
	bool is_vote_ack = m->type == RAFT_PRE_VOTE_ACK || m->type == RAFT_VOTE_ACK;
	bool promise = m->type == RAFT_PRE_VOTE_ACK && !(m->flags & RAFT_REJECT);

	if (from >= NODES_MAX || from == r->config.node || m->term == 0 || m->term > RAFT_TERM_MAX)
		return;
	if (r->lacks_vote)
		raft_old_copy_hear(r, from, m);
	r->peers[from].heard_ns = r->now_ns;
	if (r->failed || r->diverged || m->type == 0 || m->type > RAFT_READ_ACK)
		return;
	if (m->type == RAFT_PRE_VOTE) {
		raft_election_on_pre_vote(r, from, m);
	} else if (m->type == RAFT_VOTE) {
		raft_election_on_vote(r, from, m);
	} else if (promise || (is_vote_ack && m->term <= r->term)) {
		raft_election_on_vote_ack(r, from, m);
	} else {
		if (m->term > r->term)
			raft_election_adopt(r, m->term);
		if (m->term == r->term)
			raft_on_current(r, from, m, a);
		else if (raft_from_leader(m->type))
			r->stale_to |= raft_bit(from);
	}
}

bool raft_open(const struct raft *r, uint32_t bytes)
{
	return r->last - r->commit < r->config.open_max && raft_log_room(r, bytes);
}

static void raft_on_propose(struct raft *r, const struct raft_event *ev, struct raft_actions *a)
{
	if (!raft_can_propose(r, ev->bytes)) {
		r->counters.proposals_refused++;
		return;
	}
	raft_log_add(r, RAFT_ENTRY_DATA, ev->data, ev->bytes, a);
	a->proposed = r->last;
	r->counters.proposals++;
}

/* raft_on_fail: nothing it says from now on can be kept. */
static void raft_on_fail(struct raft *r)
{
	if (r->role == RAFT_LEADER)
		raft_election_resign(r);
	else if (r->role != RAFT_FOLLOWER)
		raft_election_move(r, RAFT_FOLLOWER);
	r->leader = RAFT_NODE_NONE;
	raft_read_refuse_all(r);
	r->failed = true;
}

static void raft_on_event(struct raft *r, const struct raft_event *ev, struct raft_actions *a)
{
	switch (ev->kind) {
	case RAFT_EVENT_TICK:
		if (r->early_more)
			raft_reorder_resume(r, a);
		return;
	case RAFT_EVENT_MESSAGE:
		raft_on_message(r, ev->from, ev->message, a);
		return;
	case RAFT_EVENT_DURABLE:
		raft_on_durable(r, ev->durable_seq);
		return;
	case RAFT_EVENT_PROPOSE:
		raft_on_propose(r, ev, a);
		return;
	case RAFT_EVENT_READ:
		raft_read_on_event(r, ev->id, a);
		return;
	case RAFT_EVENT_TRANSFER:
		raft_conf_on_transfer(r, ev->node);
		return;
	case RAFT_EVENT_CONFIGURE:
		raft_conf_on_configure(r, &ev->conf, a);
		return;
	case RAFT_EVENT_COMPACT:
		if (!r->failed)
			raft_snapshot_on_compact(r, ev, a);
		return;
	case RAFT_EVENT_HOLD:
		r->hold = ev->index;
		return;
	case RAFT_EVENT_RESTORED:
		if (!r->failed)
			raft_snapshot_on_restored(r, ev->index, a);
		return;
	case RAFT_EVENT_FAIL:
		raft_on_fail(r);
		return;
	case RAFT_EVENT_YIELD:
		if (r->role == RAFT_LEADER)
			raft_election_resign(r);
		return;
	}
}

/* Timers. */

uint64_t raft_disk_ns(const struct raft *r)
{
	if (r->write_head == r->write_tail)
		return UINT64_MAX;
	return r->writes[r->write_head & (RAFT_WRITES - 1)].since_ns + r->config.disk_ns;
}

static bool raft_has_quorum(const struct raft *r)
{
	uint8_t heard = raft_bit(r->config.node);

	for (uint8_t i = 0; i < NODES_MAX; i++) {
		if (r->now_ns - r->peers[i].acked_ns < r->config.election_ns + r->patience_ns)
			heard |= raft_bit(i);
	}
	return raft_conf_quorum(&r->conf, heard);
}

/* A heartbeat also repairs losses, so it is delayed only while nothing can have been lost. */
static uint64_t raft_beat_ns(const struct raft *r)
{
	if (r->idle_ns == 0 || r->commit < r->last || r->read_head != r->read_tail ||
	    r->transfer_to != RAFT_NODE_NONE)
		return r->beat_ns;
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		const struct raft_peer *p = &r->peers[n];

		if ((raft_targets(r) & raft_bit(n)) &&
		    (p->match < r->last || p->acked_ns + r->idle_ns / 2 < r->beat_ns))
			return r->beat_ns;
	}
	return r->beat_ns + r->idle_ns;
}

/*
 * A leader whose stalled disk has left it no log space can neither send heartbeats nor transfer
 * leadership. Its followers stand as soon as their promises to it have expired.
 */
static bool follows_stalled_leader(const struct raft *r)
{
	return r->role == RAFT_FOLLOWER && r->leader < NODES_MAX &&
	       (r->stalled_disks & raft_bit(r->leader)) != 0;
}

static void raft_tick(struct raft *r)
{
	if (r->failed)
		return;
	if (r->conf.witnesses != 0)
		raft_witness_tick(r);
	if (r->role != RAFT_LEADER) {
		if (r->now_ns >= r->protected_ns && follows_stalled_leader(r))
			raft_peer_down(r, r->leader, r->now_ns);
		if (r->now_ns >= r->election_at_ns)
			raft_election_tick(r);
		return;
	}
	raft_conf_tick(r);
	if (r->now_ns >= raft_disk_ns(r)) {
		r->counters.disk_step_downs++;
		raft_election_resign(r);
	}
	if (r->role != RAFT_LEADER || r->now_ns < raft_beat_ns(r))
		return;
	if (!raft_has_quorum(r)) { /* check-quorum (6.2) */
		r->counters.quorum_step_downs++;
		raft_election_step_down(r);
		return;
	}
	raft_read_round(r);
}

uint64_t raft_deadline_ns(const struct raft *r)
{
	uint64_t ns = UINT64_MAX;

	if (!r->started || r->failed)
		return ns;
	if (r->role == RAFT_LEADER) {
		ns = min_u64(raft_beat_ns(r), min_u64(raft_disk_ns(r), raft_append_deadline_ns(r)));
		if (r->transfer_to != RAFT_NODE_NONE)
			ns = min_u64(ns, r->transfer_ns);
		ns = min_u64(ns, raft_conf_leaving_ns(r));
	} else {
		ns = r->election_at_ns;
		if (follows_stalled_leader(r))
			ns = min_u64(ns, r->protected_ns);
		if (raft_election_asking(r))
			ns = min_u64(ns, r->retry_ns);
	}
	return min_u64(ns, raft_read_deadline_ns(r));
}

/* raft_settle: what follows from what this node knows now. */
static void raft_settle(struct raft *r, struct raft_actions *a)
{
	if (raft_election_stands(r))
		raft_election_settle(r);
	if (r->relay_ns != 0 && r->role == RAFT_LEADER)
		raft_relay_settle(r);
	if (r->role == RAFT_LEADER) {
		raft_append_settle(r, a);
		raft_conf_settle(r, a);
		raft_read_settle(r);
	}
	if (r->lacks_vote || r->suspect)
		raft_old_copy_settle(r);
	if (r->hard_dirty)
		raft_persist_hard(r, a);
}

/* Actions out. */

static bool raft_pump_user(struct raft *r, struct raft_actions *a)
{
	if (r->role != r->told_role || r->leader != r->told_leader || r->term != r->told_term) {
		if (!raft_room(a))
			return true;
		raft_act(a, RAFT_ACTION_ROLE);
		r->told_role = r->role;
		r->told_leader = r->leader;
		r->told_term = r->term;
	}
	if (r->restore_due) {
		struct raft_message *m;

		if (!raft_room(a))
			return true;
		m = &raft_act(a, RAFT_ACTION_RESTORE)->message;
		m->type = RAFT_SNAPSHOT;
		m->index = r->restoring;
		m->log_term = r->restoring_term;
		m->payload = r->restore;
		m->payload_bytes = (uint16_t)r->restore_bytes;
		r->restore_due = false;
	}
	return false;
}

/* raft_pump_election: most of the time nobody stands, and nobody has resigned. */
static bool raft_pump_election(struct raft *r, struct raft_actions *a)
{
	if (r->resign_to != RAFT_NODE_NONE && raft_election_pump_resign(r, a))
		return true;
	if (r->failed || (r->asked_by == 0 && !raft_election_stands(r)))
		return false;
	return raft_election_pump(r, a);
}

static bool raft_pump(struct raft *r, struct raft_actions *a)
{
	bool reads = r->read_head < r->read_tail || (r->beat_due | r->notice_due | r->regaining);

	if (raft_pump_user(r, a) || raft_pump_election(r, a))
		return true;
	if (r->failed)
		return raft_read_pump(r, a);
	if ((r->transfer_due && raft_conf_pump(r, a)) || (reads && raft_read_pump(r, a)))
		return true;
	if (raft_append_pump_follower(r, a))
		return true;
	return r->role == RAFT_LEADER && raft_append_pump_leader(r, a);
}

bool raft_step(struct raft *r, const struct raft_event *ev, struct raft_actions *a)
{
	a->count = 0;
	a->proposed = 0;
	if (!r->started) {
		must(ev->kind == RAFT_EVENT_COMPACT);
		raft_snapshot_on_compact(r, ev, a);
		return false;
	}
	must(ev->now_ns >= r->now_ns);
	r->now_ns = ev->now_ns;
	must(ev->persist_seq_next >= r->persist_next);
	r->persist_next = ev->persist_seq_next;
	raft_on_event(r, ev, a);
	raft_tick(r);
	if (!r->failed)
		raft_settle(r, a);
	return raft_pump(r, a) || r->early_more;
}

void raft_set_copies(struct raft *r, uint8_t copies)
{
	r->copies = copies;
}

void raft_require_own_disk(struct raft *r)
{
	r->own_disk_index = r->last + 1;
}

void raft_set_commit_max(struct raft *r, uint64_t index)
{
	r->commit_max = index;
}

void raft_set_patience(struct raft *r, uint64_t pause_ns)
{
	r->patience_ns = min_u64(pause_ns, PATIENCE_TIMES * r->config.election_ns);
}

void raft_set_idle(struct raft *r, uint64_t delay_ns)
{
	r->idle_ns = delay_ns;
}

void raft_set_first_disk(struct raft *r)
{
	r->first_disk = true;
}

void raft_set_void(struct raft *r, bool is_void)
{
	if (is_void == r->is_void)
		return; /* a relay keeps its role */
	must(r->role != RAFT_LEADER);
	if (is_void && r->role != RAFT_FOLLOWER)
		raft_election_move(r, RAFT_FOLLOWER);
	r->is_void = is_void;
}

void raft_renew(struct raft *r)
{
	r->hard_dirty = true;
}

bool raft_renewed(const struct raft *r)
{
	return raft_hard_durable(r);
}

/* What it knows. */

enum raft_role raft_role(const struct raft *r)
{
	return r->role;
}

uint8_t raft_leader(const struct raft *r)
{
	return r->leader;
}

uint32_t raft_term(const struct raft *r)
{
	return r->term;
}

const struct raft_conf *raft_conf(const struct raft *r)
{
	return &r->conf;
}

uint64_t raft_conf_index(const struct raft *r)
{
	return r->conf_index;
}

uint64_t raft_commit(const struct raft *r)
{
	return r->commit;
}

uint32_t raft_last_term(const struct raft *r)
{
	return raft_log_term(r, r->last);
}

uint32_t raft_commit_term(const struct raft *r)
{
	return raft_log_term(r, r->commit);
}

uint64_t raft_reads(const struct raft *r)
{
	return r->read_tail;
}

uint64_t raft_last(const struct raft *r)
{
	return r->last;
}

uint64_t raft_base(const struct raft *r)
{
	return r->base;
}

uint32_t raft_bytes(const struct raft *r)
{
	return (uint32_t)(r->data_tail - r->data_head);
}

bool raft_ready(const struct raft *r)
{
	return r->role == RAFT_LEADER && r->ready;
}

bool raft_settled(const struct raft *r)
{
	return r->role == RAFT_LEADER && r->settled;
}

bool raft_can_propose(const struct raft *r, uint32_t bytes)
{
	return r->role == RAFT_LEADER && !r->noop_due && r->transfer_to == RAFT_NODE_NONE &&
	       bytes <= RAFT_ENTRY_BYTES_MAX && raft_open(r, bytes);
}

uint64_t raft_match(const struct raft *r, uint8_t node)
{
	must(node < NODES_MAX);
	return node == r->config.node ? raft_acked(r) : r->peers[node].match;
}

uint64_t raft_heard_ns(const struct raft *r, uint8_t node)
{
	must(node < NODES_MAX);
	return r->peers[node].heard_ns;
}

const struct raft_counters *raft_counters(const struct raft *r)
{
	return &r->counters;
}

void raft_check(const struct raft *r)
{
	must(r->base <= r->commit);
	must(r->commit <= r->last);
	must(r->durable <= r->last);
	must(r->matched <= r->last);
	must(r->last - r->base <= r->config.entries_max);
	must(r->data_tail - r->data_head <= r->config.bytes_max);
	must(r->data_lap == r->data_tail - r->data_tail % r->config.bytes_max);
	must(r->conf_index <= r->last);
	must(r->last == 0 || raft_log_term(r, r->last) <= r->term);
	must(r->role != RAFT_LEADER || r->leader == r->config.node);
	must(r->role != RAFT_LEADER || r->quorum_round <= r->round);
	must(r->role == RAFT_LEADER || (r->transfer_to == RAFT_NODE_NONE && r->leaving == 0));
	must(raft_election_stands(r) || (r->tally.granted | r->tally.blank) == 0);
	must(r->role != RAFT_LEADER || !(r->cold || r->suspect || r->lacks_vote));
	must(r->read_head <= r->read_tail);
	must(r->read_tail - r->read_head <= r->config.reads_max);
	must(r->read_sent >= r->read_head || r->leader == RAFT_NODE_NONE || r->role == RAFT_LEADER);
	for (uint32_t i = 0; i < NODES_MAX; i++) {
		const struct raft_peer *p = &r->peers[i];

		if (r->role != RAFT_LEADER || i == r->config.node)
			continue;
		must(p->match < p->next);
		must(p->match <= r->last);
		must(p->next <= r->last + 1);
		must(p->round <= r->round);
	}
}
