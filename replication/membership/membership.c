/* SPDX-License-Identifier: Apache-2.0 */
/* The door of the view service, and what follows from agreed states. */
#include "replication/membership/membership_priv.h"
#include "replication/membership/split_brain.h"
#include "replication/membership/trust.h"

_Static_assert(RAFT_ACTIONS_MAX + 16 + 2 * NODES_MAX <= MEMBERSHIP_ACTIONS_MAX, "a step fits");

/* ---- small things ---------------------------------------------------------------------------- */

struct membership_action *membership_act(struct membership_actions *a,
					 enum membership_action_kind kind)
{
	struct membership_action *action = &a->list[a->count++];

	must(a->count <= MEMBERSHIP_ACTIONS_MAX);
	memset(action, 0, sizeof(*action));
	action->kind = kind;
	return action;
}

struct raft_message *membership_send(struct membership_actions *a, uint8_t to, uint8_t type,
				     const uint8_t *payload, uint32_t bytes)
{
	struct membership_action *action = membership_act(a, MEMBERSHIP_ACTION_SEND);

	must(to != 0 && bytes <= RAFT_PAYLOAD_MAX);
	action->to = to;
	action->message.type = type;
	action->message.payload = payload;
	action->message.payload_bytes = (uint16_t)bytes;
	return &action->message;
}

/* A note that finds no room is lost: notes are for people. */
void membership_note(struct membership *m, enum membership_note note, uint8_t node, uint64_t value)
{
	if (m->notes >= MEMBERSHIP_NOTES)
		return;
	m->note[m->notes++] = (struct membership_action) {
		.kind = MEMBERSHIP_ACTION_NOTE,
		.code = (uint8_t)note,
		.node = node,
		.value = value,
	};
}

/*
 * tell_view: once nothing committed waits behind it: whoever starts anew, or was away, runs through
 * views that ended long ago, and they are no news to anybody.
 */
static void tell_view(struct membership *m)
{
	if (!m->view_untold || !m->current || m->applied < raft_commit(m->raft))
		return;
	m->view_untold = false;
	membership_note(m, NOTE_VIEW, m->config.node, m->view.epoch);
	if (raft_bits(m->view.members) < m->agreed.copies_min)
		membership_note(m, NOTE_READ_ONLY, m->config.node, raft_bits(m->view.members));
}

/*
 * look_whether_current: a leader's word is enough once an entry of its own term is committed: that
 * is behind all that was ever committed before. Who is no part of the group any more hears that
 * from a grant (GRANT_LEADS).
 */
static void look_whether_current(struct membership *m)
{
	uint64_t commit = raft_commit(m->raft);
	bool heard = m->leader_commit != 0 && raft_leader(m->raft) < NODES_MAX;

	m->current |= (membership_leads(m) || (heard && commit >= m->leader_commit)) &&
		      raft_commit_term(m->raft) == raft_term(m->raft) && m->applied >= commit;
}

bool membership_is_current(const struct membership *m)
{
	return m->current;
}

static void tell_notes(struct membership *m, struct membership_actions *a)
{
	tell_view(m);
	for (uint32_t i = 0; i < m->notes && a->count < MEMBERSHIP_ACTIONS_MAX; i++)
		a->list[a->count++] = m->note[i];
	m->notes = 0;
}

bool membership_leads(const struct membership *m)
{
	return !m->failed && raft_role(m->raft) == RAFT_LEADER && raft_ready(m->raft);
}

void membership_want_restart(struct membership *m, uint32_t floor, struct membership_actions *a)
{
	struct membership_action *restart;

	/* Nobody has started so often; and who begins so high can soon begin no more. */
	if (m->restart_told || floor > INCARNATION_MAX / 2)
		return;
	m->restart_told = true;
	membership_note(m, NOTE_LEFT_OUT, m->config.node, floor);
	restart = membership_act(a, MEMBERSHIP_ACTION_RESTART);
	restart->value = floor;
	restart->code = m->self.forgot;
}

/*
 * A restart would wait for a stalled disk. Until the disk resumes, the excluded node therefore
 * keeps reporting, and refuses its clients so that they turn to other nodes at once.
 */
void membership_restart_to_rejoin(struct membership *m, uint32_t floor,
				  struct membership_actions *a)
{
	if (!disk_stall_is_local(m))
		membership_want_restart(m, floor, a);
}

/* ---- states ---------------------------------------------------------------------------------- */

bool membership_entry_state(const struct raft_entry *e, const struct membership_state *before,
			    struct membership_state *ret_state)
{
	struct membership_state s;

	if (!membership_state_decode(e->data, e->bytes, &s))
		return false;
	/* Made from a state that something else has followed since. */
	if (s.revision != before->revision || e->index >= UINT32_MAX)
		return false;
	s.revision = e->index;
	membership_state_resolve(&s, (uint32_t)e->index);
	if (!membership_state_is_whole(&s))
		return false;
	*ret_state = s;
	return true;
}

static uint8_t reach_of(const struct membership *m)
{
	uint8_t reach = 0;

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (m->agreed.node[n].want != WANT_NONE && m->agreed.node[n].ip != 0)
			reach |= membership_bit(n);
	return reach & (uint8_t)~membership_bit(m->config.node);
}

bool membership_same_peers(const struct membership_state *a, const struct membership_state *b)
{
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (a->node[n].ip != b->node[n].ip || a->node[n].want != b->node[n].want ||
		    a->node[n].disk_id != b->node[n].disk_id)
			return false;
	return true;
}

/*
 * is_this: the node of that number is this one, on this disk: a log tells of earlier owners of the
 * number, too, and their incarnations mean nothing here.
 */
static bool is_this(const struct membership *m)
{
	return m->agreed.node[m->config.node].disk_id == m->config.disk_id;
}

/* retired: this incarnation has been in a view and is not any more. */
static bool retired(const struct membership *m)
{
	const struct membership_state *s = &m->agreed;

	return is_this(m) && s->engine == ENGINE_HERMES &&
	       s->node[m->config.node].incarnation == m->config.incarnation &&
	       !membership_has(membership_write_set(s), m->config.node);
}

static void install(struct membership *m, struct membership_actions *a)
{
	struct view v;

	membership_view(&m->agreed, &v);
	if (version_withholds_view(m))
		v = version_empty_view(m);
	if (!is_this(m) || evidence_refuses_view(m, a) || v.epoch <= m->view.epoch)
		return;
	m->view = v;
	/* Who comes under a number that was in use begins above a floor. */
	m->view.first_disk = m->agreed.node[m->config.node].floor == 0;
	m->lease_end_ns = 0;
	m->counters.views++;
	m->view_untold = v.members != 0;
	membership_act(a, MEMBERSHIP_ACTION_INSTALL);
}

/* forget_owner: what was heard of a number counts no more when another disk gets it. */
static void forget_owner(struct membership *m, const struct membership_state *next)
{
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		const struct membership_node *now = &m->agreed.node[n];
		bool known = now->disk_id != 0 && now->disk_id == next->node[n].disk_id;
		/* A starting node hears probes before it accepts reports or applies its log. */
		uint32_t heard = m->peer_disk_id[n] != 0 ? m->peer_disk_id[n] : m->life[n].disk_id;
		bool named = now->want != WANT_NONE && now->disk_id == 0 &&
			     next->node[n].disk_id == heard;

		if (known || named ||
		    (now->want == next->node[n].want && now->disk_id == 0 &&
		     next->node[n].disk_id == 0))
			continue;
		memset(&m->peer[n], 0, sizeof(m->peer[n]));
		memset(&m->last[n], 0, sizeof(m->last[n]));
		memset(&m->watch[n], 0, sizeof(m->watch[n]));
		m->peer_seq[n] = 0;
		m->announced[n] = RELEASE_UNKNOWN;
		m->peer_disk_id[n] = 0;
		m->peer_down[n] = 0;
		m->address[n].incarnation = 0;
		memset(m->called[n], 0, sizeof(m->called[n]));
		memset(&m->life[n], 0, sizeof(m->life[n]));
		memset(&m->rival[n], 0, sizeof(m->rival[n]));
		m->evidence.alarms &= (uint8_t)~membership_bit(n);
	}
}

/* see_evictions: hold-downs count from when all agreed on them, at every node that may lead. */
static void see_evictions(struct membership *m, const struct membership_state *next)
{
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		bool before = (m->agreed.node[n].flags & MEMBER_LEFT_OUT) != 0;
		bool copied = membership_has(m->agreed.shadows, n);
		struct membership_watch *w = &m->watch[n];

		if (copied != membership_has(next->shadows, n)) {
			/* If this node was not there when it began nobody knows for how long. */
			w->in_vain_ns = copied && w->copies_ns != 0 ? m->now_ns - w->copies_ns : 0;
			w->copies_ns = m->now_ns;
		}
		if (before || !(next->node[n].flags & MEMBER_LEFT_OUT))
			continue;
		if (m->now_ns - w->copies_ns > w->in_vain_ns)
			w->in_vain_ns = 0;
		w->left_out_ns = m->now_ns;
		w->well_ns = 0;
	}
}

bool membership_is_newer(const struct membership *m, const struct membership_state *s)
{
	/*
	 * Epochs only grow within one history. A later revision with an earlier epoch comes from a
	 * history that the cluster has left, because a disk lost entries that it had acknowledged.
	 */
	return s->revision > m->agreed.revision && s->epoch >= m->view.epoch;
}

void membership_adopt(struct membership *m, const struct membership_state *s,
		      struct membership_actions *a)
{
	must(s->revision > m->agreed.revision);
	if (m->agreed.members != 0 && s->version > m->agreed.version)
		membership_note(m, NOTE_VERSION, m->config.node, s->version);
	see_evictions(m, s);
	m->peers_changed |= !membership_same_peers(&m->agreed, s);
	forget_owner(m, s);
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (membership_has(membership_write_set(s), n))
			m->watch[n].ghost = false; /* it was told of, and was let in again since */
	m->agreed = *s;
	m->reach = reach_of(m);
	if (m->latest.revision < s->revision)
		m->latest = *s;
	address_follow(m);
	install(m, a);
	lease_update(m, a);
	if (retired(m) && m->started)
		membership_restart_to_rejoin(m, m->config.incarnation, a);
}

/* ---- the door -------------------------------------------------------------------------------- */

const struct membership_node *membership_node_of(const struct membership *m, uint8_t node)
{
	const struct membership_node *agreed = &m->agreed.node[node];
	const struct membership_node *latest = &m->latest.node[node];
	bool is_replaced = latest->disk_id != 0 && latest->disk_id != agreed->disk_id;

	return agreed->want != WANT_NONE && !is_replaced ? agreed : latest;
}

uint32_t membership_disk_id_of(const struct membership *m, uint8_t node)
{
	return membership_node_of(m, node)->disk_id;
}

bool membership_believes_all(const struct membership *m)
{
	return !is_this(m) && m->latest.node[m->config.node].disk_id != m->config.disk_id &&
	       (m->config.joining || m->agreed.revision > 1);
}

bool membership_is_owner(const struct membership *m, const struct membership_event *ev)
{
	uint32_t disk_id = membership_disk_id_of(m, ev->from);

	return membership_node_of(m, ev->from)->want != WANT_NONE &&
	       (disk_id == 0 || disk_id == ev->disk_id ||
		identity_knows_disk(m, ev->from, ev->disk_id));
}

/* A node that is not itself named by what it knows reads the history of others. */
bool membership_is_known(const struct membership *m, const struct membership_event *ev)
{
	return !split_brain_is_foreign_disk(m, ev->from, ev->disk_id) &&
	       (membership_believes_all(m) || membership_is_owner(m, ev));
}

bool membership_has_other_disk(const struct membership *m, const struct membership_event *ev)
{
	return membership_disk_id_of(m, ev->from) != 0 && !membership_is_owner(m, ev);
}

bool membership_is_settled(const struct membership_node *node)
{
	return node->want == WANT_NONE || node->disk_id != 0;
}

void membership_show_state(struct membership *m, const struct membership_event *ev,
			   const struct membership_state *s, struct membership_actions *a)
{
	struct membership_grant g = { .flags = GRANT_STATE };
	struct membership_report r = { 0 };

	if (membership_report_decode(ev->message->payload, ev->message->payload_bytes, &r)) {
		g.seq = r.seq;
		g.sent_ns = r.sent_ns;
	}
	g.conf = *raft_conf(m->raft);
	g.state = *s;
	version_adapt_state(ev->message, &g.state);
	membership_send(a, membership_bit(ev->from), MEMBERSHIP_GRANT, m->grant_out,
			membership_grant_encode(m->grant_out, &g));
}

void membership_show(struct membership *m, const struct membership_event *ev, uint64_t revision,
		     struct membership_actions *a)
{
	const struct membership_state *s = split_brain_proof(m);

	if (revision < s->revision && (s->node[ev->from].want == WANT_NONE || revision != 0))
		membership_show_state(m, ev, s, a);
}

/*
 * Whoever was removed may have been away then, and nobody speaks to it any more: asked, it is shown
 * a state that does without it, or in which another disk has its number. A disk that knows no
 * cluster yet waits to be added. Who has no leader may itself be what was left behind.
 */
void membership_dismiss(struct membership *m, const struct membership_event *ev, uint64_t revision,
			struct membership_actions *a)
{
	if (membership_is_settled(&split_brain_proof(m)->node[ev->from]) &&
	    (split_brain_has_leader(m) || !split_brain_has_data(m)))
		membership_show(m, ev, revision, a);
}

/* introduced: a stranger may say who it is, by an agreed state newer than what is known here. */
static void introduced(struct membership *m, const struct membership_event *ev,
		       struct membership_actions *a)
{
	struct membership_report r;
	struct membership_grant g;

	m->counters.foreign++;
	if (ev->message->type == MEMBERSHIP_REPORT &&
	    membership_report_decode(ev->message->payload, ev->message->payload_bytes, &r))
		membership_dismiss(m, ev, r.revision, a);
	if (ev->message->type != MEMBERSHIP_GRANT ||
	    !membership_grant_decode(ev->message->payload, ev->message->payload_bytes, &g) ||
	    !(g.flags & GRANT_STATE) || g.state.revision <= m->agreed.revision ||
	    g.state.node[ev->from].disk_id != ev->disk_id || split_brain_on_state(m, ev, &g.state))
		return;
	membership_adopt(m, &g.state, a);
}

/* Whether the message can tell this node of a newer state, which may register the sender. */
static bool carries_history(const struct raft_message *message)
{
	return message->type == RAFT_APPEND || message->type == RAFT_HEARTBEAT ||
	       message->type == RAFT_SNAPSHOT || message->type == MEMBERSHIP_GRANT;
}

static void give_message(struct membership *m, const struct membership_event *ev,
			 struct membership_actions *a)
{
	struct raft_message message = *ev->message;
	struct raft_event raft = {
		.kind = RAFT_EVENT_MESSAGE,
		.from = ev->from,
		.message = &message,
	};

	message.flags = founding_on_message(m, ev);
	membership_give(m, &raft, a);
}

static void on_message(struct membership *m, const struct membership_event *ev,
		       struct membership_actions *a)
{
	if (!version_admits(m, ev) || identity_on_message(m, ev, a))
		return;
	if (m->hold != m->hold_wanted)
		return; /* the first TICK has not been: as if lost on the way */
	if (!membership_is_known(m, ev) ||
	    (membership_has_other_disk(m, ev) && !carries_history(ev->message))) {
		introduced(m, ev, a);
		return;
	}
	/* A node that knows of a disk with data helps no empty log, even after an override. */
	if (ev->message->type == RAFT_PRE_VOTE && ev->message->log_term <= 1 &&
	    split_brain_must_wait(m))
		return;
	/* Late: as if lost on the way, or its followers would take it for a sign of life. */
	if (ev->incarnation <= m->peer_down[ev->from])
		return;
	if (ev->message->type < RAFT_TYPE_USER) {
		/* What a dead life had to say about terms and entries is durable: it holds. */
		give_message(m, ev, a);
		if (ev->message->type == RAFT_APPEND || ev->message->type == RAFT_HEARTBEAT)
			m->leader_commit = max_u64(m->leader_commit, ev->message->commit);
		return;
	}
	switch (ev->message->type) {
	case MEMBERSHIP_REPORT:
		lease_on_report(m, ev, a);
		break;
	case MEMBERSHIP_GRANT:
		lease_on_grant(m, ev, a);
		break;
	case MEMBERSHIP_CONFIRM:
		confirmation_on_request(m, ev, a);
		break;
	case MEMBERSHIP_CONFIRMED:
		confirmation_on_response(m, ev);
		break;
	case MEMBERSHIP_COMMAND:
	case MEMBERSHIP_RESULT:
		command_on_message(m, ev, a);
		break;
	case MEMBERSHIP_CONTACT:
		address_on_contact(m, ev);
		break;
	case MEMBERSHIP_RESUME:
		trust_on_message(m, ev);
		break;
	default:
		m->counters.foreign++;
	}
}

/* look_around: every heartbeat: report, and, where this node leads, see to it that all is well. */
static void look_around(struct membership *m, struct membership_actions *a)
{
	m->report_ns = m->now_ns + m->config.heartbeat_ns + m->cadence.delay_ns;
	trust_look(m, a);
	disk_stall_look(m);
	if (m->agreed.revision != 0)
		lease_send_report(m, a);
	else /* a peer that has seen a delayed message of an older release sends no state */
		identity_send(m, a);
	lease_look_at_log(m);
	lease_update(m, a);
	command_tick(m, a);
	m->pending.compact =
		m->applied <= raft_commit(m->raft) &&
		(m->applied - raft_base(m->raft) > MEMBERSHIP_COMPACT ||
		 (raft_wants_compact(m->raft) != 0 && raft_wants_compact(m->raft) <= m->applied));
	watch_look(m);
	evidence_look(m, a);
	disk_stall_test(m, a);
	plan_look(m);
	address_look(m, a);
	if (membership_leads(m) && m->proposed == 0 && !m->pending.propose)
		plan_next(m);
}

static void on_tick(struct membership *m, struct membership_actions *a)
{
	struct raft_event ev = { .kind = RAFT_EVENT_TICK };

	if (m->self.state == LIFE_ASKS || membership_give_pending(m, a))
		return;
	membership_give(m, &ev, a);
	if (m->now_ns >= m->report_ns && identity_is_known(m))
		look_around(m, a);
}

/*
 * mute: a node of another engine could take part in nothing: as a member it would answer no update,
 * as a voter it would count where no shard can. Silent, it is in nobody's way. One that is not
 * known yet says nothing about terms and entries (to: the types that may leave).
 */
static void mute(struct membership_actions *a, uint8_t from_type)
{
	uint32_t kept = 0;

	for (uint32_t i = 0; i < a->count; i++)
		if (a->list[i].kind != MEMBERSHIP_ACTION_SEND ||
		    a->list[i].message.type >= from_type)
			a->list[kept++] = a->list[i];
	a->count = kept;
}

static void on_health(struct membership *m, struct membership_actions *a)
{
	bool was_stalled = disk_stall_is_local(m);

	disk_stall_on_health(m);
	identity_on_health(m, a);
	if (was_stalled && retired(m))
		membership_restart_to_rejoin(m, m->config.incarnation, a);
}

static void on_event(struct membership *m, const struct membership_event *event,
		     struct membership_actions *actions)
{
	struct raft_event ev = { .kind = RAFT_EVENT_FAIL };

	switch (event->kind) {
	case MEMBERSHIP_EVENT_TICK:
		on_tick(m, actions);
		break;
	case MEMBERSHIP_EVENT_MESSAGE:
		on_message(m, event, actions);
		break;
	case MEMBERSHIP_EVENT_DURABLE:
		m->durable = event->durable_seq;
		if (m->hold == m->hold_wanted)
			membership_give_durable(m, actions); /* else after the HOLD, at a TICK */
		break;
	case MEMBERSHIP_EVENT_HEALTH:
		m->health = *event->health;
		on_health(m, actions);
		break;
	case MEMBERSHIP_EVENT_COMMAND:
		command_on_event(m, event, actions);
		break;
	case MEMBERSHIP_EVENT_PEER_DOWN:
		lease_on_peer_down(m, event->from, event->incarnation, actions);
		break;
	case MEMBERSHIP_EVENT_END:
		if (identity_is_known(m)) /* else it would speak for another process */
			lease_send_end(m, actions);
		break;
	case MEMBERSHIP_EVENT_CONFIRM:
		confirmation_start(m, actions);
		break;
	case MEMBERSHIP_EVENT_WRITING:
		evidence_log(m, actions);
		break;
	case MEMBERSHIP_EVENT_FAIL:
		m->failed = true;
		membership_give(m, &ev, actions);
		break;
	}
}

bool membership_step(struct membership *m, const struct membership_event *event,
		     struct membership_actions *actions)
{
	must(m->started && event->now_ns >= m->now_ns);
	actions->count = 0;
	if (evidence_has_stopped(m))
		return false;
	if (m->report_ns != 0 && event->now_ns > m->report_ns + m->config.detect_ns / 2u)
		watch_was_away(m, event->now_ns - max_u64(m->report_ns, m->now_ns));
	m->now_ns = event->now_ns;
	m->persist_next = event->persist_seq_next;
	on_event(m, event, actions);
	if (!identity_is_known(m))
		identity_turn(m, actions);
	if (m->peers_changed)
		membership_act(actions, MEMBERSHIP_ACTION_PEERS);
	m->peers_changed = false;
	if (!m->current)
		look_whether_current(m);
	evidence_after_step(m, actions);
	cadence_update(m);
	tell_notes(m, actions);
	version_finish_step(m, actions);
	if (membership_has_wrong_engine(m))
		mute(actions, UINT8_MAX);
	if (!identity_is_known(m))
		mute(actions, RAFT_TYPE_USER);
	return membership_has_pending(m);
}

uint64_t membership_deadline_ns(const struct membership *m)
{
	if (!m->started || evidence_has_stopped(m))
		return UINT64_MAX;
	if (m->self.state == LIFE_ASKS)
		return m->report_ns; /* the core knows nothing of time yet */
	return membership_has_pending(m) ? m->now_ns
					 : min_u64(m->report_ns, raft_deadline_ns(m->raft));
}

/* ---- start ----------------------------------------------------------------------------------- */

static struct raft_config raft_config_of(const struct membership_config *c)
{
	return (struct raft_config) {
		.seed = c->seed,
		.heartbeat_ns = c->heartbeat_ns,
		.election_ns = c->election_ns,
		.disk_ns = 4u * c->election_ns,
		.restart_wait_ns = c->recover_ns,
		.incarnation = c->incarnation,
		.entries_max = MEMBERSHIP_ENTRIES_MAX,
		.bytes_max = MEMBERSHIP_ENTRIES_MAX * MEMBERSHIP_STATE_BYTES,
		.open_max = MEMBERSHIP_OPEN_MAX,
		.inflight_max = MEMBERSHIP_OPEN_MAX,
		.reads_max = 4,
		.drift_ppm = c->drift_ppm,
		.node = c->node,
		.relays = true,
		.forgot = c->forgot,
		.suspect = c->suspect,
		.lossy_disk = c->lossy_disk,
	};
}

uint64_t membership_size(const struct membership_config *config)
{
	struct raft_config rc = raft_config_of(config);

	return round_up(sizeof(struct membership), 64) + raft_size(&rc);
}

struct membership *membership_init(void *mem, const struct membership_config *config)
{
	struct raft_config rc = raft_config_of(config);
	struct membership *m = mem;

	must(config->node < NODES_MAX && config->incarnation != 0 && config->heartbeat_ns != 0);
	must(config->election_ns >= 2 * config->heartbeat_ns && config->lease_ns != 0);
	must(config->election_ns >= 2 * config->idle_ns);
	memset(m, 0, sizeof(*m));
	m->config = *config;
	m->pending.asked = -1;
	m->raft = raft_init((uint8_t *)mem + round_up(sizeof(*m), 64), &rc);
	return m;
}

void membership_start(struct membership *m, const struct membership_state *first, uint64_t now_ns)
{
	struct raft_conf conf = { 0 };
	uint8_t state[MEMBERSHIP_STATE_BYTES];

	m->now_ns = m->start_ns = m->awake_ns = now_ns;
	if (raft_last(m->raft) == 0 && first && !m->config.joining) {
		for (uint8_t n = 0; n < NODES_MAX; n++) {
			conf.voters |= first->node[n].want != WANT_NONE ? membership_bit(n) : 0;
			if (first->node[n].want == WANT_WITNESS)
				conf.witnesses |= membership_bit(n);
		}
		must(first->revision == 1 && first->members == 0);
		raft_bootstrap(m->raft, &conf, state, membership_state_encode(state, first));
		m->agreed = *first;
		m->applied = 1;
	}
	m->latest = m->agreed;
	m->reach = reach_of(m);
	raft_start(m->raft, now_ns);
	m->started = m->peers_changed = true;
	evidence_start(m);
	identity_start(m);
	lease_start(m);
	lease_look_at_log(m);
	address_start(m);
	m->hold = ~m->hold_wanted; /* to be told before anything is heard */
}

/* ---- looking inside -------------------------------------------------------------------------- */

const struct membership_state *membership_state(const struct membership *m)
{
	return &m->agreed;
}

const struct view *membership_installed(const struct membership *m)
{
	return &m->view;
}

bool membership_has_wrong_engine(const struct membership *m)
{
	return m->agreed.revision != 0 && m->agreed.engine != m->config.engine;
}

bool membership_accepts(const struct membership *m, uint8_t from, uint32_t incarnation)
{
	return from < NODES_MAX && from != m->config.node && incarnation != 0 &&
	       incarnation <= INCARNATION_MAX;
}

uint32_t membership_ip(const struct membership *m, uint8_t node)
{
	return m->address[node].ip;
}

const struct raft *membership_raft(const struct membership *m)
{
	return m->raft;
}

uint64_t membership_lease_end_ns(const struct membership *m)
{
	return m->lease_end_ns;
}

const struct membership_peer *membership_peer(const struct membership *m, uint8_t node)
{
	return &m->peer[node];
}

uint32_t membership_instance_id(const struct membership *m, uint8_t node)
{
	return node == m->config.node ? m->config.life : m->life[node].life;
}

bool membership_has_exited(const struct membership *m, uint8_t node)
{
	return watch_is_down(m, node);
}

uint64_t membership_heard_ns(const struct membership *m, uint8_t node)
{
	return max_u64(m->peer[node].heard_ns,
		       m->self.verdict[node] != VERDICT_NONE ? m->self.verdict_ns[node] : 0);
}

const struct membership_counters *membership_counters(const struct membership *m)
{
	return &m->counters;
}

void membership_check(const struct membership *m)
{
	must(m->self.counted || m->self.state == LIFE_ASKS || m->config.life == 0);
	must(m->self.state != LIFE_ASKS || raft_role(m->raft) == RAFT_FOLLOWER);
	must(identity_is_known(m) || m->lease_end_ns == 0);
	must(!(m->self.suspect && m->self.overridden));
	must(m->self.suspect || !raft_is_suspect(m->raft));
	must(!m->evidence.has_origin || m->evidence.origin_end_seq == 0);
	must(!membership_has(m->reach, m->config.node));
	must(m->durable_given <= m->durable);
	must(m->confirmation.done <= m->confirmation.started);
	must(m->latest.revision >= m->agreed.revision || m->latest.revision <= raft_last(m->raft));
	must(m->applied <= raft_commit(m->raft) || m->applied == 1);
	must((m->agreed.members & m->agreed.shadows) == 0);
	must(m->view.epoch <= m->agreed.epoch);
	raft_check(m->raft);
}
