/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The raft engine's door: memory, what comes in, what Raft wants done, and how much of the log
 * stays in memory.
 */
#include "replication/raft_shard/raft_shard.h"

#include "replication/core/incarnation.h"
#include "replication/raft_shard/effects.h"
#include "replication/raft_shard/expiry.h"
#include "replication/raft_shard/group.h"
#include "replication/raft_shard/raft_shard_priv.h"

/* ---- memory ---------------------------------------------------------------------------------- */

static struct raft_config raft_config_of(const struct replica_config *c)
{
	struct raft_config rc = c->raft;

	must(rc.entries_max >= 64 && (rc.entries_max & (rc.entries_max - 1)) == 0);
	rc.seed = c->seed ^ (uint64_t)c->shard << 32 ^ c->node;
	rc.incarnation = c->incarnation;
	rc.node = c->node;
	rc.open_max = raft_shard_open_max(c);
	rc.inflight_max = rc.entries_max / 8;
	rc.reads_max = 64;
	rc.strip = true;
	rc.empty_snapshots = true;
	rc.relays = true;
	rc.passive = c->witness;
	return rc;
}

static uint32_t heads_of(const struct replica_config *c)
{
	uint32_t heads = 1;

	while (heads < c->ops_max)
		heads *= 2;
	return heads;
}

struct pieces {
	struct raft_shard *g;
	struct pending_request *pending;
	uint8_t *data;
	uint32_t *heads;
	uint64_t *size_to;
	void *clients, *sessions, *stage, *raft;
};

static uint64_t layout(const struct replica_config *c, uint8_t *base, struct pieces *p)
{
	struct raft_config rc = raft_config_of(c);
	uint64_t table = session_table_size(c->sessions_max, c->session_window);
	uint64_t clients = session_table_size(replica_clients(c), c->session_window);
	uint64_t offset = 0;

	p->g = replica_carve(base, &offset, sizeof(*p->g));
	p->pending =
		replica_carve(base, &offset, (uint64_t)c->ops_max * sizeof(struct pending_request));
	p->data = replica_carve(base, &offset, (uint64_t)c->ops_max * RAFT_ENTRY_BYTES_MAX);
	p->heads = replica_carve(base, &offset, (uint64_t)heads_of(c) * sizeof(uint32_t));
	p->size_to = replica_carve(base, &offset, (uint64_t)rc.entries_max * sizeof(uint64_t));
	p->clients = replica_carve(base, &offset, clients);
	p->sessions = replica_carve(base, &offset, table);
	p->stage = replica_carve(base, &offset, table);
	p->raft = replica_carve(base, &offset, raft_size(&rc));
	return offset;
}

uint64_t raft_shard_size(const struct replica_config *config)
{
	struct pieces p;

	return layout(config, NULL, &p);
}

/* A node commits no update until it has a view with members. */
static void set_copies(struct replica *r)
{
	uint8_t copies = r->view.members == 0 ? NODES_MAX : r->view.copies_min;

	raft_set_copies(raft_shard_of(r)->raft, copies);
}

struct replica *raft_shard_init(void *mem, const struct replica_config *c)
{
	struct raft_config rc = raft_config_of(c);
	struct replica *r;
	struct pieces p;
	struct raft_shard *rs;

	layout(c, mem, &p);
	rs = p.g;
	r = &rs->common;
	memset(rs, 0, sizeof(*rs));
	replica_begin(r, c, p.clients);
	r->both_values = true;
	memset(p.size_to, 0, (size_t)rc.entries_max * sizeof(uint64_t));
	rs->pending = p.pending;
	rs->data = p.data;
	rs->heads = p.heads;
	rs->head_mask = heads_of(c) - 1;
	rs->entries_max = rc.entries_max;
	rs->room_to = UINT64_MAX;
	rs->size_to = p.size_to;
	rs->leader = RAFT_NODE_NONE;
	rs->ticked_ns = UINT64_MAX;
	session_table_init(&rs->sessions, p.sessions, c->sessions_max, c->session_window, c->seed);
	session_table_init(&rs->stage, p.stage, c->sessions_max, c->session_window, c->seed);
	rs->raft_mem = p.raft;
	rs->raft = raft_init(p.raft, &rc);
	set_copies(r);
	pending_init(r);
	return r;
}

/* ---- Raft ------------------------------------------------------------------------------------ */

bool raft_shard_is_blank(const struct replica *r)
{
	return !raft_shard_of(r)->recovered && raft_last(raft_shard_of(r)->raft) == 0;
}

/* look: what follows from who leads now. */
static void look(struct replica *r)
{
	struct raft_shard *rs = raft_shard_of(r);
	uint8_t leader = raft_leader(rs->raft);
	bool has_committed =
		leader != RAFT_NODE_NONE && raft_commit_term(rs->raft) == raft_term(rs->raft);

	r->lease_end_ns = leader == r->config.node ? raft_lease_end_ns(rs->raft) : 0;
	r->is_indispensable = raft_conf_requires(raft_conf(rs->raft), r->config.node);
	r->linked = leader != RAFT_NODE_NONE;
	if (r->linked)
		rs->leader_ns = r->now_ns;
	r->deposed = has_committed ? (uint8_t)~replica_bit(leader) : 0;
	if (leader == r->config.node) {
		if (rs->led_term != raft_term(rs->raft))
			deadlines_retire_clock(r);
		rs->leader_commit = max_u64(rs->leader_commit, raft_commit(rs->raft));
		rs->led_term = raft_term(rs->raft);
	}
	if (leader == rs->leader)
		return;
	shard_placement_led(r);
	shard_throttle_end(r);
	rs->leader = leader;
	rs->led_ns = r->now_ns;
	rs->preferred_ns = 0;
	rs->tiebreaker_ns = 0;
	if (r->linked)
		shard_request_retry_all(r);
}

static void persist(struct replica *r, const struct raft_record *record, struct actions *a)
{
	struct action *action = replica_action(a, ACTION_RAFT_PERSIST);

	action->record = record;
	action->persist_seq = r->persist_next++;
}

void raft_shard_note(struct replica *r, enum raft_shard_record kind, uint64_t index,
		     const uint8_t *data, uint32_t bytes, struct actions *a)
{
	struct raft_shard *rs = raft_shard_of(r);
	struct raft_record *record = &rs->notes[rs->notes_count++];

	must(rs->notes_count <= ARRAY_LEN(rs->notes));
	*record = (struct raft_record) { .kind = RAFT_RECORD_USER };
	record->entry = (struct raft_entry) {
		.index = index, .term = kind, .data = data, .bytes = (uint16_t)bytes
	};
	persist(r, record, a);
}

/* The bootstrap snapshot is empty, so a new disk needs no transfer. The sender may be a witness. */
static void skip_empty_transfer(struct replica *r, const struct raft_message *snapshot)
{
	struct raft_shard *rs = raft_shard_of(r);

	if (snapshot->log_term != 1 || snapshot->index != r->view.versions_above + 1)
		return;
	if (rs->applied != 0 || rs->is_void || raft_lacks_vote(rs->raft))
		return;
	rs->applied = snapshot->index;
	effects_discard(rs);
}

static bool is_edit(const struct raft_record *record)
{
	const struct raft_entry *e = &record->entry;
	const bool is_data = record->kind == RAFT_RECORD_ENTRY && e->kind == RAFT_ENTRY_DATA;

	return is_data && e->bytes != 0 && (e->data[0] & RAFT_ENTRY_EDITS);
}

uint64_t raft_shard_step_raft(struct replica *r, struct raft_event *ev, struct actions *a)
{
	struct raft_shard *rs = raft_shard_of(r);

	ev->now_ns = r->now_ns;
	ev->persist_seq_next = r->persist_next;
	rs->raft_more = raft_step(rs->raft, ev, &rs->out);
	rs->more |= rs->raft_more;
	rs->steps++;
	for (uint32_t i = 0; i < rs->out.count; i++) {
		struct raft_action *x = &rs->out.list[i];
		struct action *action;

		switch (x->kind) {
		case RAFT_ACTION_SEND:
			action = replica_action(a, ACTION_RAFT_SEND);
			action->to = raft_shard_recipients(r, x->to, &x->message);
			action->raft = &x->message;
			if (r->space != SPACE_OK)
				sharing_mark(r, &x->message);
			break;
		case RAFT_ACTION_PERSIST:
			must(x->persist_seq == r->persist_next);
			if (is_edit(&x->record))
				shard_expiry_on_append(r, &x->record.entry);
			persist(r, &x->record, a);
			break;
		case RAFT_ACTION_READ:
			shard_read_on_index(r, x->id, x->index);
			break;
		case RAFT_ACTION_RESTORE:
			skip_empty_transfer(r, &x->message);
			rs->restore = x->message.index;
			rs->more = true;
			break;
		case RAFT_ACTION_ROLE:
			rs->more = true;
			break;
		}
	}
	look(r);
	return rs->out.proposed;
}

static void bootstrap(struct replica *r)
{
	struct raft_shard *rs = raft_shard_of(r);
	const struct replica_config *c = &r->config;
	struct raft_conf conf = { .voters = c->founders, .witnesses = c->witnesses };

	must((conf.witnesses & ~conf.voters) == 0);
	/* A version is an index. */
	raft_bootstrap_at(rs->raft, r->view.versions_above + 1, &conf, NULL, 0);
	rs->applied = max_u64(rs->applied, raft_base(rs->raft));
	effects_discard(rs);
}

/* start: the first event: recovery is over. */
static void start(struct replica *r)
{
	struct raft_shard *rs = raft_shard_of(r);

	rs->started = true;
	/* What the replicated table forgot before, the life before this one knew. */
	r->sessions.complete = rs->sessions.complete && rs->dropped == 0;
	effects_discard(rs);
	snapshot_merge_update_void(r);
	raft_start(rs->raft, r->now_ns);
	rs->leader_ns = r->now_ns;
}

/*
 * found: a founder begins when a view says that no disk but this one ever had its number: one that
 * was formatted anew begins with nothing, and does not vote like the one that it replaced.
 */
static void found(struct replica *r)
{
	struct raft_shard *rs = raft_shard_of(r);
	struct raft_config rc = raft_config_of(&r->config);

	if (!raft_shard_is_blank(r) || !r->view.first_disk ||
	    !(r->config.founders & replica_bit(r->config.node)))
		return;
	rc.reads_before = raft_reads(rs->raft);
	rs->raft = raft_init(rs->raft_mem, &rc);
	set_copies(r);
	bootstrap(r);
	raft_start(rs->raft, r->now_ns);
	rs->raft_more = false;
	rs->more = true;
	shard_read_on_index(r, rs->read_id, 0); /* what was asked is asked again */
}

/* ---- the view -------------------------------------------------------------------------------- */

/*
 * A restarted member serves before a view names its new incarnation, unless it has skipped ahead.
 * Clients reject a node whose incarnation falls, and the next disk with this node ID is guaranteed
 * to start only UNHEARD_STARTS above the incarnation that the view names.
 */
static bool is_member(const struct replica *r, const struct view *v)
{
	uint8_t node = r->config.node;
	bool has_skipped_ahead = r->config.incarnation > v->incarnation[node] + UNHEARD_STARTS;

	return (v->members & replica_bit(node)) && !has_skipped_ahead;
}

static void on_view(struct replica *r, const struct view *v)
{
	if (v->epoch <= r->view.epoch)
		return;
	r->counters.views_installed++;
	r->view_count++;
	r->view = *v;
	r->member = is_member(r, v);
	set_copies(r);
	for (uint8_t n = 0; n < r->config.node_count; n++)
		r->peers[n].incarnation =
			(uint32_t)max_u64(r->peers[n].incarnation, v->incarnation[n]);
	found(r);
	/* An initial member that was formatted to join cannot bootstrap, but is a voter. */
	if (v->first_disk)
		raft_set_first_disk(raft_shard_of(r)->raft);
	shard_request_retry_all(r);
}

/* ---- the log in memory ----------------------------------------------------------------------- */

static uint64_t live_bytes(const struct raft_shard *rs, uint64_t base)
{
	return rs->size - rs->size_to[base & (rs->entries_max - 1)];
}

/* slowest: up to where all have the log, but for those so far behind that they must copy. */
static uint64_t slowest(const struct replica *r)
{
	const struct raft_shard *rs = raft_shard_of(r);
	const struct raft_conf *c = raft_conf(rs->raft);
	uint8_t others = c->voters | c->voters_old | c->learners;
	uint64_t last = raft_last(rs->raft);
	uint64_t match = UINT64_MAX;

	for (others &= (uint8_t)~replica_bit(r->config.node); others; others &= others - 1) {
		uint64_t m = raft_match(rs->raft, (uint8_t)__builtin_ctz(others));

		if (last - m <= rs->entries_max / 2)
			match = min_u64(match, m);
	}
	return match;
}

/* compact_to: entries up to this one need not stay in memory; <= base: nothing to do. */
static uint64_t compact_to(const struct replica *r)
{
	const struct raft_shard *rs = raft_shard_of(r);
	uint64_t base = raft_base(rs->raft), last = raft_last(rs->raft), to = base;
	uint64_t most = min_u64(rs->applied, raft_commit(rs->raft));
	uint64_t entries = rs->entries_max, bytes = r->config.raft.bytes_max;
	bool tight = last - base > entries / 4 * 3 || raft_bytes(rs->raft) > bytes / 4 * 3;

	if (rs->is_void || base >= most ||
	    (last - base <= entries / 2 && raft_bytes(rs->raft) <= bytes / 2))
		return base;
	if (!tight)
		most = min_u64(most, snapshot_send_retains(r));
	if (!tight && raft_shard_leads(rs))
		most = min_u64(most, min_u64(slowest(r), shard_throttle_retains(r)));
	to = max_u64(to, min_u64(most, last - min_u64(last, entries / 4)));
	while (to < most && (last - to > entries / 4 || live_bytes(rs, to) > bytes / 4))
		to++;
	return to;
}

static bool compact(struct replica *r, struct actions *a)
{
	struct raft_shard *rs = raft_shard_of(r);
	struct raft_event ev = { .kind = RAFT_EVENT_COMPACT, .index = compact_to(r) };

	if (ev.index <= raft_base(rs->raft))
		return false;
	effects_log(r, a); /* a start will not have these entries any more */
	raft_shard_step_raft(r, &ev, a);
	return true;
}

/* ---- the door -------------------------------------------------------------------------------- */

static bool raft_due(const struct replica *r)
{
	const struct raft_shard *rs = raft_shard_of(r);

	return rs->raft_more ||
	       (raft_deadline_ns(rs->raft) <= r->now_ns && rs->ticked_ns != r->now_ns);
}

/*
 * A new node has no entries to lose, so it adopts the snapshot's log position before it has the
 * keys. It is then void and can vote, but only for a log that includes the entry that added it.
 */
static bool votes_early(const struct replica *r)
{
	const struct raft *raft = raft_shard_of(r)->raft;

	return raft_last(raft) == 0 && !raft_lacks_vote(raft) &&
	       (r->view.may_vote & replica_bit(r->config.node));
}

/*
 * Lets Raft replace its log with the snapshot that it waits for, once the state has reached that
 * index. This happens earlier on a new node, and as a last resort for a full log.
 */
static bool restored(struct replica *r, struct actions *a)
{
	struct raft_shard *rs = raft_shard_of(r);
	struct raft_event ev = { .kind = RAFT_EVENT_RESTORED, .index = rs->restore };

	if (rs->restore == 0)
		return false;
	if (r->config.witness) { /* it has no state */
		rs->applied = max_u64(rs->applied, rs->restore);
	} else if (rs->is_void || rs->applied < rs->restore) {
		if (votes_early(r))
			raft_renew(rs->raft); /* delays responses until the position is durable */
		else if (!snapshot_merge_drops_log(r))
			return false;
		effects_log(r, a);
		snapshot_merge_set_void(r);
	}
	rs->restore = 0;
	snapshot_backlog_forget(&rs->receive);
	raft_shard_step_raft(r, &ev, a);
	return true;
}

static void on_tick(struct replica *r, struct actions *a)
{
	struct raft_shard *rs = raft_shard_of(r);
	struct raft_event ev = { .kind = RAFT_EVENT_TICK };

	rs->more = true;
	if (raft_due(r)) {
		rs->ticked_ns = r->now_ns;
		raft_shard_step_raft(r, &ev, a);
		return;
	}
	if (restored(r, a) || compact(r, a) || shard_placement_turn(r, a) ||
	    shard_throttle_tick(r, a) || shard_group_abandon(r, a))
		return;
	rs->more = false;
	shard_connectivity_look(r);
	shard_peer_send_hellos(r, a);
	snapshot_deletes_fill_hellos(r, a);
	snapshot_receive_tick(r, a);
	rs->more |= shard_request_work(r, a);
}

static void on_durable(struct replica *r, uint64_t durable_seq, struct actions *a)
{
	struct raft_event ev = { .kind = RAFT_EVENT_DURABLE, .durable_seq = durable_seq };

	must(durable_seq >= r->durable_seq);
	r->durable_seq = durable_seq;
	r->limits.disk_wait_ns = 0; /* the acknowledgements that follow must report a shortage */
	raft_shard_step_raft(r, &ev, a);
}

/* on_failed: the disk failed: whoever else can lead does, and nobody waits here any more. */
static void on_failed(struct replica *r, struct actions *a)
{
	struct raft_shard *rs = raft_shard_of(r);
	struct raft_event ev = { .kind = RAFT_EVENT_FAIL };

	rs->more = !rs->failure_told;
	if (rs->failure_told) {
		rs->more = shard_request_work(r, a);
		return;
	}
	rs->failure_told = true;
	shard_request_retry_all(r);
	raft_shard_step_raft(r, &ev, a);
}

/* Returns false if the shard must do nothing else before the next event. */
static bool dispatch(struct replica *r, const struct event *ev, struct actions *a)
{
	switch (ev->kind) {
	case EVENT_PEER:
		shard_peer_on(r, ev, a);
		if (ev->message->type == WIRE_HELLO)
			snapshot_deletes_on_hello(r, ev);
		break;
	case EVENT_REQUEST:
		shard_request_on(r, ev, a);
		break;
	case EVENT_DURABLE:
		on_durable(r, ev->durable_seq, a);
		break;
	case EVENT_TICK:
		replica_turn(r);
		on_tick(r, a);
		break;
	case EVENT_VIEW:
		on_view(r, ev->view);
		break;
	case EVENT_LEASE:
		break; /* what counts is the lease of the shard's leader */
	case EVENT_RAFT:
		shard_peer_on_raft(r, ev, a);
		break;
	case EVENT_WALK:
		snapshot_receive_on_walk(r, ev, a);
		break;
	case EVENT_ASSURE:
		break; /* of Hermes */
	case EVENT_SEQUENCE:
		return !shard_group_on_step(r, ev->sequence, a);
	case EVENT_EXPIRE:
		shard_expiry_on(r, ev->entry, a);
		break;
	case EVENT_APPLY:
		shard_apply_entry(r, ev->entry, a);
		break;
	}
	return true;
}

enum step_next raft_shard_step(struct replica *r, const struct event *ev, struct actions *a)
{
	struct raft_shard *rs = raft_shard_of(r);
	uint64_t steps = rs->steps;

	a->count = 0;
	a->apply = &rs->wanted;
	if (ev->kind == EVENT_REQUEST && replica_in_doubt(r, ev->message))
		return STEP_DONE;
	must(ev->now_ns >= r->now_ns);
	rs->forwards = 0;
	rs->notes_count = 0;
	r->now_ns = ev->now_ns;
	r->persist_next = ev->persist_seq_next;
	if (!rs->started && !rs->recovering)
		start(r);
	if (r->failed && ev->kind != EVENT_REQUEST) {
		if (rs->started)
			on_failed(r, a);
		return rs->started && rs->more ? STEP_TICK : STEP_DONE;
	}
	if (!dispatch(r, ev, a))
		return STEP_DONE;
	must(rs->steps - steps <= 1);
	if (shard_apply_wanted(r))
		return STEP_APPLY;
	if (rs->recovering)
		return raft_shard_recover_raft(r, NULL);
	if (rs->more || rs->raft_more)
		return STEP_TICK;
	if (rs->receive.prune_steps == 0)
		return STEP_DONE;
	a->walk_from = rs->receive.prune_at;
	return STEP_WALK;
}

uint64_t raft_shard_deadline_ns(const struct replica *r)
{
	const struct raft_shard *rs = raft_shard_of(r);
	uint64_t deadline = min_u64(shard_request_deadline_ns(r), snapshot_receive_deadline_ns(r));

	if (!rs->started)
		return 0;
	if (r->failed)
		return rs->failure_told && !rs->more ? UINT64_MAX : 0;
	for (uint8_t n = 0; n < r->config.node_count; n++)
		if (n != r->config.node)
			deadline = min_u64(deadline, r->peers[n].hello_ns);
	if (raft_shard_leads(rs))
		deadline = min_u64(deadline, min_u64(rs->duty_ns + r->limits.idle_ns,
						     shard_throttle_deadline_ns(r)));
	return min_u64(deadline, raft_deadline_ns(rs->raft));
}

/* ---- what others may ask --------------------------------------------------------------------- */

/* Applying the log in order needs no tombstones. Only snapshot transfers do. */
enum tombstone raft_shard_tombstone(const struct replica *r, const struct entry *e)
{
	const struct raft_shard *rs = raft_shard_of(r);

	if (!(e->flags & ENTRY_TOMBSTONE) || r->failed || e->persist_seq > r->durable_seq)
		return TOMBSTONE_STAYS;
	if (snapshot_deletes_pins(r, e))
		return TOMBSTONE_PINNED;
	if (rs->is_void)
		return snapshot_backlog_keeps(r, e) ? TOMBSTONE_STAYS : TOMBSTONE_GOES;
	if (e->version > rs->applied)
		return TOMBSTONE_STAYS;
	/* A returning node needs a full pass if it has missed a collected tombstone. */
	if (e->version + rs->entries_max <= rs->all_have || r->limits.tight || r->limits.crowded)
		return TOMBSTONE_GOES;
	/* A smaller node may have space for the live keys of a snapshot, but not for these. */
	if (r->full_peers != 0 && shard_request_space(r) != SPACE_OK)
		return TOMBSTONE_GOES;
	return TOMBSTONE_STAYS;
}

const struct raft *raft_shard_raft(const struct replica *r)
{
	return raft_shard_of(r)->raft;
}

uint64_t raft_shard_applied(const struct replica *r)
{
	return raft_shard_of(r)->is_void ? 0 : raft_shard_of(r)->applied;
}

bool raft_shard_joined(const struct replica *r)
{
	const struct raft_shard *rs = raft_shard_of(r);

	if (!rs->started || r->failed)
		return false;
	if (r->config.witness)
		return r->linked;
	if (rs->is_void || rs->restore != 0 || rs->receive.active || !r->linked ||
	    raft_shard_is_below_floor(r))
		return false;
	if (raft_shard_leads(rs))
		return raft_ready(rs->raft);
	return rs->leader_commit != 0 && rs->applied >= rs->leader_commit;
}

bool raft_shard_copying(const struct replica *r)
{
	const struct raft_shard *rs = raft_shard_of(r);
	uint64_t near = r->config.raft.entries_max / 2; /* the log in memory is shortened there */

	if (rs->pruned_ahead && raft_shard_is_below_floor(r))
		return true;
	if (r->config.witness || (raft_shard_leads(rs) && !rs->is_void))
		return false;
	return rs->is_void || rs->restore != 0 || rs->receive.active || rs->leader_commit == 0 ||
	       rs->applied + near < rs->leader_commit;
}

/*
 * is_current: this node has heard of all that is committed. One that lags, or copies, may know a
 * conf that the others replaced long ago. Its leader's word is enough once an entry of that
 * leader's own term is committed: before, the leader may not know how much is.
 */
static bool is_current(const struct replica *r)
{
	const struct raft_shard *rs = raft_shard_of(r);

	return r->linked && raft_commit(rs->raft) >= rs->leader_commit &&
	       raft_commit_term(rs->raft) == raft_term(rs->raft);
}

static uint8_t nodes_of(const struct replica *r)
{
	const struct raft_shard *rs = raft_shard_of(r);
	const struct raft_conf *c = raft_conf(rs->raft);
	/* What is not committed may give way to the conf before. */
	bool sure = is_current(r) && c->voters != 0 &&
		    raft_conf_index(rs->raft) <= raft_commit(rs->raft);

	return sure ? c->voters | c->voters_old | c->learners : (uint8_t)~0u;
}

static uint8_t voters_of(const struct replica *r)
{
	const struct raft_conf *c = raft_conf(raft_shard_of(r)->raft);

	return c->voters_old == 0 ? c->voters : 0;
}

static uint8_t holders_of(const struct replica *r)
{
	const struct raft_shard *rs = raft_shard_of(r);
	const struct raft_conf *c = raft_conf(rs->raft);

	if (!raft_shard_leads(rs) && raft_leader(rs->raft) < NODES_MAX)
		return replica_bit(r->config.node) | replica_bit(raft_leader(rs->raft));
	return (c->voters | c->voters_old) & (uint8_t)~c->witnesses;
}

void raft_shard_status(const struct replica *r, struct replica_status *s)
{
	s->joined = raft_shard_joined(r);
	s->copying = raft_shard_copying(r);
	s->outgrown = raft_shard_of(r)->receive.outgrown;
	s->throttled = raft_shard_of(r)->throttle.gap_ns != 0;
	s->holders = holders_of(r);
	s->raft_nodes = nodes_of(r);
	s->raft_voters = s->raft_nodes == UINT8_MAX ? 0 : voters_of(r);
	s->unapplied = raft_shard_unapplied(r);
}

uint32_t raft_shard_ops(const struct replica *r)
{
	return raft_shard_of(r)->open;
}

void raft_shard_check(const struct replica *r)
{
	const struct raft_shard *rs = raft_shard_of(r);
	uint32_t listed = 0, waiting = 0;
	uint64_t again_ns = 0;

	raft_check(rs->raft);
	must(rs->open <= r->config.ops_max);
	for (uint32_t i = rs->oldest; i != OP_NONE; i = rs->pending[i].after) {
		must(rs->pending[i].type != 0 && rs->pending[i].session != 0);
		must(rs->pending[i].again_ns >= again_ns);
		again_ns = rs->pending[i].again_ns;
		listed++;
	}
	for (uint32_t i = 0; i < r->config.ops_max; i++)
		waiting += rs->pending[i].type != 0;
	must(waiting == rs->open && listed <= waiting);
	must(rs->is_void || !rs->started || rs->restore != 0 || rs->receive.active ||
	     rs->applied >= raft_base(rs->raft));
}
