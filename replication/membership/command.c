/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What operators ask for. Any node takes a command and forwards it to the leader, again and again
 * until it is answered; the leader knows copies by their number, refuses what would lose data or
 * quorum, and answers when the change is agreed on.
 */
#include "replication/membership/membership_priv.h"
#include "replication/membership/trust.h"

/* ---- the table ------------------------------------------------------------------------------- */

static struct membership_asked *asked_find(struct membership *m, uint8_t from, uint64_t id)
{
	for (uint32_t i = 0; i < MEMBERSHIP_COMMANDS; i++)
		if (m->asked[i].used && m->asked[i].from == from && m->asked[i].command.id == id)
			return &m->asked[i];
	return NULL;
}

/* asked_take: a free place, or that of the oldest answered one; NULL: all are under way. */
static struct membership_asked *asked_take(struct membership *m, uint8_t from,
					   const struct membership_command *c)
{
	struct membership_asked *best = NULL;

	for (uint32_t i = 0; i < MEMBERSHIP_COMMANDS; i++) {
		struct membership_asked *k = &m->asked[i];

		if (k->used && !k->answered)
			continue;
		if (!best || (best->used && (!k->used || k->used_ns < best->used_ns)))
			best = k;
	}
	if (!best)
		return NULL;
	*best = (struct membership_asked) {
		.used = true, .from = from, .command = *c, .used_ns = m->now_ns
	};
	return best;
}

/* asked_tell: the answer, to the operator here or to the node that asked. */
static void asked_tell(struct membership *m, const struct membership_asked *k,
		       struct membership_actions *a)
{
	uint8_t *out = m->result_out[k - m->asked];
	struct membership_action *result;
	struct raft_message *message;

	if (k->from == m->config.node) {
		result = membership_act(a, MEMBERSHIP_ACTION_RESULT);
		result->id = k->command.id;
		result->code = k->code;
		result->index = k->index;
		return;
	}
	memset(out, 0, MEMBERSHIP_RESULT_BYTES);
	store_u64(out, k->command.id);
	store_u64(out + 8, k->index);
	out[16] = k->code;
	message = membership_send(a, membership_bit(k->from), MEMBERSHIP_RESULT, out,
				  MEMBERSHIP_RESULT_BYTES);
	message->term = raft_term(m->raft);
}

static void asked_answer(struct membership *m, struct membership_asked *k, uint8_t code,
			 struct membership_actions *a)
{
	k->answered = true;
	k->code = code;
	m->counters.commands++;
	asked_tell(m, k, a);
}

/* ---- what is asked --------------------------------------------------------------------------- */

static bool known(const struct membership_state *s, const struct membership_command *c)
{
	return c->node < NODES_MAX && s->node[c->node].want != WANT_NONE;
}

/*
 * A command that takes a member out may rely on a leaving node as the last resort. That node must
 * then stay. If every member were leaving, each would wait for another to take over its data.
 */
static void keep_last_resorts(const struct membership *m, struct membership_state *s, uint8_t node)
{
	for (uint8_t n = 0; n < NODES_MAX && membership_has(s->members, node); n++)
		if (n != node && membership_has(s->members, n) && plan_is_last_resort(m, n))
			s->node[n].flags &= (uint8_t) ~(MEMBER_DRAINED | MEMBER_LEAVING);
}

/*
 * leaves_enough: what becomes of the copies when this node takes no part any more. Who is to go
 * itself, and still waits for another one to lead first, keeps none.
 */
static uint8_t leaves_enough(const struct membership *m, const struct membership_state *s,
			     const struct membership_command *c)
{
	uint8_t left = s->members & watch_running(m) & (uint8_t)~membership_bit(c->node);

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (s->node[n].flags & (MEMBER_DRAINED | MEMBER_LEAVING))
			left &= (uint8_t)~membership_bit(n);
	if (!membership_has(s->members, c->node))
		return COMMAND_DONE;
	if (left == 0)
		return COMMAND_LAST_MEMBER;
	if (raft_bits(left) < s->copies_min && !(c->flags & COMMAND_FORCE))
		return COMMAND_TOO_FEW;
	return COMMAND_DONE;
}

/* same_name: operators name nodes by it; without one a node is named by its number. */
static bool same_name(const struct membership_node *node, const struct membership_command *c)
{
	return c->name[0] != 0 && strncmp(node->name, c->name, sizeof(c->name)) == 0;
}

static uint8_t do_add(const struct membership *m, struct membership_state *s,
		      const struct membership_command *c)
{
	struct membership_node *node = &s->node[c->node];
	uint32_t incarnation = node->incarnation;
	uint32_t since = node->since;
	uint32_t floor = node->floor;
	bool counts = c->want != WANT_DATA || c->replaces != 0; /* with the one it replaces */

	if ((c->want != WANT_DATA && c->want != WANT_WITNESS) || c->ip == 0 ||
	    (c->member_flags & ~MEMBER_LEARNER) || c->replaces > NODES_MAX)
		return COMMAND_BAD;
	if (c->want == WANT_WITNESS && c->member_flags != 0)
		return COMMAND_BAD; /* there is nothing to learn, and nobody could promote it */
	if (c->replaces != 0 && (s->node[c->replaces - 1].want != c->want ||
				 (s->node[c->replaces - 1].flags & MEMBER_LEAVING)))
		return COMMAND_NO_SUCH_NODE;
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (s->node[n].want != WANT_NONE &&
		    (n == c->node || s->node[n].ip == c->ip || same_name(&s->node[n], c)))
			return COMMAND_EXISTS;
	*node = (struct membership_node) {
		.want = c->want,
		.flags = c->member_flags | (uint8_t)(counts ? 0 : MEMBER_UNCOUNTED),
		.replaces = c->replaces,
		.ip = c->ip,
		.incarnation = incarnation,
		.since = since,
		.floor = floor,
	};
	memcpy(node->name, c->name, sizeof(node->name));
	copies_follow(m, &m->agreed, s);
	return COMMAND_DONE;
}

static uint8_t do_promote(const struct membership *m, struct membership_state *s,
			  const struct membership_command *c)
{
	if (membership_has(s->members, c->node))
		return COMMAND_DONE;
	if (!membership_has(s->shadows, c->node) || !m->peer[c->node].joined)
		return COMMAND_NOT_READY;
	s->node[c->node].flags &= (uint8_t)~MEMBER_LEARNER;
	return COMMAND_DONE;
}

/*
 * raft_shards_live: raft engine: in every raft shard a majority of the voters that are left is
 * heard. Without it no shard would have a leader, not even for reads, so nothing overrides this.
 */
static bool raft_shards_live(const struct membership *m, const struct membership_state *s,
			     uint8_t node)
{
	uint8_t voters = s->members;

	if (s->engine != ENGINE_RAFT)
		return true;
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (membership_witness(s, n))
			voters |= membership_bit(n);
	voters &= (uint8_t)~membership_bit(node);
	return raft_is_majority(watch_running(m), voters);
}

static uint8_t do_drain(const struct membership *m, struct membership_state *s,
			const struct membership_command *c)
{
	uint8_t code;

	if (s->node[c->node].want != WANT_DATA)
		return COMMAND_BAD;
	keep_last_resorts(m, s, c->node);
	code = leaves_enough(m, s, c);
	if (code != COMMAND_DONE)
		return code;
	if (membership_has(s->members, c->node) && !raft_shards_live(m, s, c->node))
		return COMMAND_QUORUM;
	s->node[c->node].flags |= MEMBER_DRAINED;
	return COMMAND_DONE;
}

static uint8_t do_remove(const struct membership *m, struct membership_state *s,
			 const struct membership_command *c)
{
	uint8_t voters = raft_conf(m->raft)->voters & (uint8_t)~membership_bit(c->node);
	uint8_t code;

	s->node[c->node].flags |= MEMBER_LEAVING;
	s->node[c->node].replaces = 0; /* it may still be promoted (plan_is_last_resort) */
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (s->node[n].replaces == c->node + 1)
			s->node[n].replaces = 0;
	keep_last_resorts(m, s, c->node);
	copies_follow(m, &m->agreed, s);
	code = leaves_enough(m, s, c);
	if (code != COMMAND_DONE)
		return code;
	if (!raft_is_majority(watch_running(m), voters) || !raft_shards_live(m, s, c->node))
		return COMMAND_QUORUM;
	return COMMAND_DONE;
}

static uint8_t do_copies(const struct membership *m, struct membership_state *s,
			 const struct membership_command *c)
{
	uint8_t there = s->members & watch_running(m);
	uint32_t data = 0;

	for (uint8_t n = 0; n < NODES_MAX; n++)
		data += s->node[n].want == WANT_DATA && !(s->node[n].flags & MEMBER_LEAVING);
	if (c->value == 0 || c->value > data)
		return COMMAND_BAD;
	/* Fewer than before is what helps when there are too few: that is never refused. */
	if (c->value > raft_bits(there) && c->value > s->copies_min && !(c->flags & COMMAND_FORCE))
		return COMMAND_TOO_FEW;
	copies_choose(m, s, c->value);
	return COMMAND_DONE;
}

static uint8_t do_transfer(struct membership *m, const struct membership_command *c)
{
	uint8_t voters = raft_conf(m->raft)->voters & (uint8_t)~raft_conf(m->raft)->witnesses;

	if (c->node != RAFT_NODE_ANY &&
	    (c->node >= NODES_MAX || m->agreed.node[c->node].want == WANT_NONE))
		return COMMAND_NO_SUCH_NODE;
	if (c->node != RAFT_NODE_ANY &&
	    (!membership_has(voters, c->node) || !watch_alive(m, c->node)))
		return COMMAND_NOT_READY;
	if (c->node != m->config.node) {
		m->pending.transfer = true;
		m->pending.transfer_to = c->node;
	}
	return COMMAND_DONE;
}

/* do_open: asked for again, it is done. */
static uint8_t do_open(struct membership_state *s)
{
	s->closed = false;
	return COMMAND_DONE;
}

/* carry_out: changes s, a copy of the state; anything but DONE: nothing happens. */
static uint8_t carry_out(struct membership *m, struct membership_state *s,
			 const struct membership_command *c)
{
	if (c->verb == VERB_COPIES)
		return do_copies(m, s, c);
	if (c->verb == VERB_OPEN)
		return do_open(s);
	if (c->verb == VERB_ADD)
		return c->node < NODES_MAX ? do_add(m, s, c) : COMMAND_BAD;
	if (!known(s, c))
		return COMMAND_NO_SUCH_NODE;
	switch ((enum membership_verb)c->verb) {
	case VERB_PROMOTE:
		return do_promote(m, s, c);
	case VERB_DRAIN:
		return do_drain(m, s, c);
	case VERB_UNDRAIN:
		s->node[c->node].flags &= (uint8_t)~MEMBER_DRAINED;
		return COMMAND_DONE;
	case VERB_REMOVE:
		return do_remove(m, s, c);
	case VERB_ADDRESS:
		return address_command(m, s, c);
	case VERB_ADD:
	case VERB_TRANSFER:
	case VERB_COPIES:
	case VERB_OPEN:
	case VERB_RESUME:
		break;
	}
	return COMMAND_BAD;
}

/* ---- at the leader --------------------------------------------------------------------------- */

/*
 * asked_before: another leader may have carried it out, and died before it could say so. true: it
 * did, or nobody can tell: another command came after it, which must not be undone.
 */
static bool asked_before(const struct membership *m, struct membership_asked *k)
{
	const struct membership_state *s = &m->agreed;
	bool again = k->sent || (k->command.flags & COMMAND_AGAIN);
	bool same = s->asked_from == k->from + 1 && s->asked_id == k->command.id;

	if (same) {
		k->code = COMMAND_DONE;
		k->index = s->revision;
		return true;
	}
	k->code = COMMAND_UNKNOWN;
	return again && s->asked_from != 0 && s->asked_at >= k->command.seen;
}

/* Notes the command, and each removal that keep_last_resorts has cancelled for it. */
static void note_command(struct membership *m, const struct membership_state *s,
			 const struct membership_command *c)
{
	membership_note(m, NOTE_COMMAND, c->node, c->verb);
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (n != c->node && (m->agreed.node[n].flags & ~s->node[n].flags & MEMBER_LEAVING))
			membership_note(m, NOTE_REMOVAL_CANCELLED, n, 0);
}

bool command_plan(struct membership *m)
{
	for (uint32_t i = 0; i < MEMBERSHIP_COMMANDS; i++) {
		struct membership_asked *k = &m->asked[i];
		struct membership_state s = m->agreed;
		uint8_t code;

		if (!k->used || k->answered || k->index != 0 || k->decided)
			continue;
		if (asked_before(m, k)) {
			k->decided = true;
			continue;
		}
		code = k->command.verb == VERB_TRANSFER ? do_transfer(m, &k->command)
							: carry_out(m, &s, &k->command);
		if (code == COMMAND_DONE)
			note_command(m, &s, &k->command);
		if (code != COMMAND_DONE || k->command.verb == VERB_TRANSFER) {
			k->decided = true; /* told at the next heartbeat */
			k->code = code;
			continue;
		}
		s.asked_from = k->from + 1;
		s.asked_id = k->command.id;
		s.asked_at = (uint32_t)m->agreed.revision;
		*plan_edit(m) = s;
		m->pending.asked = (int32_t)i;
		return true;
	}
	return false;
}

void command_applied(struct membership *m, uint64_t index, uint32_t term, bool took,
		     struct membership_actions *a)
{
	for (uint32_t i = 0; i < MEMBERSHIP_COMMANDS; i++) {
		struct membership_asked *k = &m->asked[i];

		if (!k->used || k->answered || k->index != index || index == 0)
			continue;
		asked_answer(m, k, took && term == k->term ? COMMAND_DONE : COMMAND_BUSY, a);
	}
}

/* ---- on its way ------------------------------------------------------------------------------ */

/* seen: the newest revision this node has, or was told that a command of its own has made. */
static uint32_t seen(const struct membership *m)
{
	uint64_t newest = m->agreed.revision;

	for (uint32_t i = 0; i < MEMBERSHIP_COMMANDS; i++)
		if (m->asked[i].used && m->asked[i].answered && m->asked[i].from == m->config.node)
			newest = max_u64(newest, m->asked[i].index);
	return (uint32_t)newest;
}

void command_on_event(struct membership *m, const struct membership_event *ev,
		      struct membership_actions *a)
{
	struct membership_asked *k = asked_find(m, m->config.node, ev->command->id);
	struct membership_action *result;

	if (k)
		return;
	uint32_t revision = seen(m);
	k = asked_take(m, m->config.node, ev->command);
	if (k && k->command.verb == VERB_RESUME) {
		asked_answer(m, k, trust_resume(m, k->command.flags & COMMAND_FORCE), a);
		return;
	}
	if (k) {
		k->command.flags &= (uint8_t)~COMMAND_AGAIN;
		k->command.seen = revision;
		return;
	}
	result = membership_act(a, MEMBERSHIP_ACTION_RESULT);
	result->id = ev->command->id;
	result->code = COMMAND_BUSY;
}

/*
 * Accepts each transmission at most once, and only in the term in which it was sent. Otherwise a
 * delayed duplicate would run again at a leader that does not have the command in its table.
 */
static bool accept_transmission(struct membership *m, const struct membership_event *ev)
{
	struct command_stamp *last = &m->command_accepted[ev->from];
	struct command_stamp stamp = { ev->message->term, ev->message->id };

	if (stamp.term != raft_term(m->raft) ||
	    (stamp.term == last->term && stamp.seq <= last->seq))
		return false;
	*last = stamp;
	return true;
}

static void on_command(struct membership *m, const struct membership_event *ev,
		       struct membership_actions *a)
{
	struct command_stamp *taken = &m->command_taken[ev->from];
	struct membership_command c;
	struct membership_asked *k;

	if (!membership_command_decode(ev->message->payload, ev->message->payload_bytes, &c))
		return;
	k = asked_find(m, ev->from, c.id);
	if (k && k->answered)
		asked_tell(m, k, a);
	if (!membership_leads(m) || !accept_transmission(m, ev) || k)
		return;
	/* A refused command must not run later, when its result has left the table. */
	if (taken->term == raft_term(m->raft) && taken->seq == c.id)
		return;
	if (asked_take(m, ev->from, &c))
		*taken = (struct command_stamp) { raft_term(m->raft), c.id };
}

/* A former leader's refusal is not final, because its successor may execute a retransmission. */
static bool is_from_current_leader(const struct membership *m, const struct membership_event *ev)
{
	return ev->from == raft_leader(m->raft) && ev->message->term == raft_term(m->raft);
}

static void on_result(struct membership *m, const struct membership_event *ev,
		      struct membership_actions *a)
{
	const uint8_t *p = ev->message->payload;
	struct membership_asked *k;

	if (ev->message->payload_bytes != MEMBERSHIP_RESULT_BYTES || p[16] >= COMMAND_CODE_COUNT)
		return;
	k = asked_find(m, m->config.node, load_u64(p));
	if (!k || k->answered || (p[16] != COMMAND_DONE && !is_from_current_leader(m, ev)))
		return;
	k->index = load_u64(p + 8);
	asked_answer(m, k, p[16], a);
}

void command_on_message(struct membership *m, const struct membership_event *ev,
			struct membership_actions *a)
{
	if (ev->message->type == MEMBERSHIP_COMMAND)
		on_command(m, ev, a);
	else
		on_result(m, ev, a);
}

/* forward: an own command to whoever leads; after many attempts its operator is told to look. */
static void forward(struct membership *m, struct membership_asked *k, struct membership_actions *a)
{
	uint8_t *out = m->command_out[k - m->asked];
	uint8_t leader = raft_leader(m->raft);
	struct raft_message *message;

	if (m->now_ns < k->due_ns)
		return;
	k->due_ns = m->now_ns + m->config.election_ns;
	if (k->attempts >= COMMAND_ATTEMPTS) {
		asked_answer(m, k, k->sent ? COMMAND_UNKNOWN : COMMAND_NO_LEADER, a);
		return;
	}
	k->attempts++;
	if (leader >= NODES_MAX || leader == m->config.node)
		return;
	if (k->sent || k->index != 0)
		k->command.flags |= COMMAND_AGAIN;
	k->sent = true;
	membership_command_encode(out, &k->command);
	message = membership_send(a, membership_bit(leader), MEMBERSHIP_COMMAND, out,
				  MEMBERSHIP_COMMAND_BYTES);
	message->term = raft_term(m->raft);
	message->id = (uint64_t)m->config.incarnation << 32 | ++m->commands_sent;
}

void command_tick(struct membership *m, struct membership_actions *a)
{
	for (uint32_t i = 0; i < MEMBERSHIP_COMMANDS; i++) {
		struct membership_asked *k = &m->asked[i];

		if (!k->used || k->answered)
			continue;
		if (k->decided)
			asked_answer(m, k, k->code, a);
		else if (k->from == m->config.node && (k->index == 0 || !membership_leads(m)))
			forward(m, k, a);
		else if (!membership_leads(m))
			k->used = false; /* a copy goes to whoever leads now */
	}
}
