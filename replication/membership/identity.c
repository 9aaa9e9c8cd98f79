/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Is this process the one node of that number, on a disk that holds what it promised? A disk may be
 * put back to an older copy, or run twice. The disk alone cannot tell; the others can, so a process
 * asks them before it says anything else, and they answer from what they have seen and what their
 * logs name:
 *
 *   ASKS ---- a quorum knows nothing against it ----> PROVES ---- its log says so ----> KNOWN
 *
 * Until it is KNOWN it takes part in nothing: what it hears is lost on it, what it says stays here.
 * So nobody takes its word for that of another process with the same disk. Each process draws a
 * number, its life; it is the upper part of the sequence of its reports, which everybody echoes.
 *
 * What speaks against it (enum membership_verdict):
 *   TWIN    another life of this disk was heard lately, and did not give its place to this one
 *           (previous_life: it left that in the memory of the machine, not on the disk)
 *   FORGOT  that is over, but the disk knows less than was said: an incarnation that took part is
 *           newer than the last one that wrote to this log, or the log was longer
 * Who has forgotten begins anew, and says so: it copies, and earns its votes (raft/old_copy.c).
 */
#include "replication/membership/membership_priv.h"
#include "replication/membership/split_brain.h"
#include "replication/membership/trust.h"

#define ASK_BEATS  2u  /* heartbeats it waits for those who have not answered, if a quorum has */
#define TWIN_WORDS 8u  /* so often somebody else has spoken: no late frame does that */
#define HOLD_TIMES 32u /* times detect_ns: TWIN counts so long when who said it falls silent */

/* ---- payloads -------------------------------------------------------------------------------- */

static void question_encode(uint8_t *out, const struct membership_question *q)
{
	memset(out, 0, MEMBERSHIP_QUESTION_BYTES);
	store_u32(out, q->life);
	store_u32(out + 4, q->previous_life);
	store_u64(out + 8, q->began);
	store_u64(out + 16, q->mark);
	store_u64(out + 24, q->revision);
	store_u32(out + 32, q->wrote);
	store_u32(out + 36, q->count);
	out[40] = q->flags;
	store_u32(out + 44, q->entries);
}

static bool question_decode(const struct raft_message *m, struct membership_question *ret)
{
	const uint8_t *in = m->payload;

	if (m->payload_bytes != MEMBERSHIP_QUESTION_BYTES || load_u32(in) == 0)
		return false;
	*ret = (struct membership_question) {
		.life = load_u32(in),
		.previous_life = load_u32(in + 4),
		.began = load_u64(in + 8),
		.mark = load_u64(in + 16),
		.revision = load_u64(in + 24),
		.wrote = load_u32(in + 32),
		.count = load_u32(in + 36),
		.flags = in[40],
		.entries = load_u32(in + 44),
	};
	return true;
}

bool membership_asks(const uint8_t *messages, uint32_t bytes)
{
	return bytes >= RAFT_HEAD_BYTES + MEMBERSHIP_QUESTION_BYTES &&
	       messages[0] == MEMBERSHIP_QUESTION &&
	       (messages[RAFT_HEAD_BYTES + 40] & QUESTION_ASKS) != 0;
}

static void answer_encode(uint8_t *out, const struct membership_answer *v)
{
	memset(out, 0, MEMBERSHIP_ANSWER_BYTES);
	store_u32(out, v->life);
	store_u32(out + 4, v->floor);
	store_u64(out + 8, v->conf_index);
	raft_conf_encode(out + 16, &v->conf);
	out[20] = v->verdict;
	out[21] = (uint8_t)(v->asks | v->data << 1 | v->led << 2);
	store_u32(out + 24, v->count);
}

static bool answer_decode(const struct raft_message *m, struct membership_answer *ret)
{
	const uint8_t *in = m->payload;
	struct membership_answer v = { 0 };

	if (m->payload_bytes < MEMBERSHIP_ANSWER_BYTES || in[20] > VERDICT_RIVAL)
		return false;
	v.life = load_u32(in);
	v.floor = load_u32(in + 4);
	v.conf_index = load_u64(in + 8);
	v.verdict = in[20];
	v.asks = (in[21] & 1) != 0;
	v.data = (in[21] & 2) != 0;
	v.led = (in[21] & 4) != 0;
	v.count = load_u32(in + 24);
	/* A node that knows of no cluster yet names no voters. */
	if (load_u32(in + 16) != 0 && !raft_conf_decode(in + 16, &v.conf))
		return false;
	*ret = v;
	return v.floor <= INCARNATION_MAX;
}

/* ---- what others know ------------------------------------------------------------------------ */

/*
 * took_part: the newest incarnation that anybody can have counted on, of the disk that has the
 * number now: it was in a view, or was heard.
 */
static uint32_t took_part(const struct membership *m, uint8_t node)
{
	const struct membership_node *n = &m->latest.node[node];
	uint32_t named = n->incarnation > n->floor ? n->incarnation : 0;

	return max_u32(named, m->life[node].life != 0 ? m->peer[node].incarnation : 0);
}

/* others_turn: the life known here may still serve somebody, and is not the one that made way. */
static bool others_turn(const struct membership *m, uint8_t node,
			const struct membership_question *q)
{
	const struct membership_life *l = &m->life[node];
	bool serves = watch_alive(m, node) || membership_promised_ns(m, node) > m->now_ns;

	if (serves && !watch_is_down(m, node) && q->previous_life != l->life)
		return true;
	/* Of two that begin at once all voters let the same one go on. */
	return l->next != 0 && l->next < q->life && l->next != q->previous_life &&
	       m->now_ns - l->next_ns <= m->config.detect_ns;
}

/*
 * is_shorter: its log ends before that of the last life heard here did. If a later life has written
 * to it, that one was known: it had made up for what this voter may have missed.
 */
static bool is_shorter(const struct membership *m, uint8_t node,
		       const struct membership_question *q)
{
	return m->life[node].life != 0 && q->began < m->life[node].mark &&
	       q->wrote <= m->peer[node].incarnation;
}

/*
 * is_about: what this node knows of that number is of this disk. Until all have agreed on the disk
 * of a number, and for one that still reads what was agreed on, it may be of one that is gone.
 */
static bool is_about(const struct membership *m, const struct membership_event *ev)
{
	uint32_t named = membership_disk_id_of(m, ev->from), heard = m->life[ev->from].disk_id;

	return (named == 0 || named == ev->disk_id) && (heard == 0 || heard == ev->disk_id);
}

/*
 * begins_above: what that disk has to leave behind. One that was removed has nothing to do with the
 * incarnations of others: it would use those of the number's next disk, which nobody would hear.
 */
static uint32_t begins_above(const struct membership *m, const struct membership_event *ev)
{
	uint32_t newest = took_part(m, ev->from);

	if (membership_is_owner(m, ev))
		return max_u32(newest, m->agreed.node[ev->from].floor);
	return is_about(m, ev) ? newest : 0;
}

/*
 * The ID was removed and added again, but this disk still has data from before. The removal erased
 * the record that would show whether the disk is an older copy, so it must be treated as one.
 */
static bool predates_removal(const struct membership *m, uint8_t node,
			     const struct membership_question *q)
{
	const struct membership_node *n = &m->agreed.node[node];

	return (q->flags & QUESTION_DATA) && !membership_is_settled(n) && n->floor != 0 &&
	       q->wrote <= n->floor;
}

static enum membership_verdict judge(const struct membership *m, const struct membership_event *ev,
				     const struct membership_question *q)
{
	const struct membership_life *l = &m->life[ev->from];
	uint32_t newest = took_part(m, ev->from);
	/* This node may have missed how the life that took part began. */
	bool may_be_it = !(q->flags & QUESTION_ASKS) &&
			 (l->life == 0 || ev->incarnation > m->peer[ev->from].incarnation);

	if (q->life == l->life && ev->incarnation == m->peer[ev->from].incarnation)
		return VERDICT_WELL;
	if (others_turn(m, ev->from, q))
		return VERDICT_TWIN;
	if (!(q->flags & QUESTION_FORGOT) && is_about(m, ev) &&
	    (newest > q->wrote || is_shorter(m, ev->from, q) || predates_removal(m, ev->from, q)))
		return VERDICT_FORGOT;
	newest = max_u32(newest, m->agreed.node[ev->from].floor);
	if (ev->incarnation + may_be_it > newest)
		return VERDICT_WELL;
	return membership_is_owner(m, ev) ? VERDICT_LOW : VERDICT_NONE;
}

/* note_twin: it speaks again and again, so this is no frame that the network kept. */
static void note_twin(struct membership *m, uint8_t node, const struct membership_question *q)
{
	struct membership_life *l = &m->life[node];

	if (l->twin != q->life) {
		l->twin = q->life;
		l->twin_count = q->count;
		l->twin_words = 0;
	}
	if (q->count <= l->twin_count)
		return;
	l->twin_count = q->count;
	if (++l->twin_words < TWIN_WORDS)
		return;
	if (l->twin_words == TWIN_WORDS)
		membership_note(m, NOTE_TWIN, node, 0);
	l->twin_ns = m->now_ns;
}

/* accept: from now on this is the node of that number. */
static void accept(struct membership *m, const struct membership_event *ev,
		   const struct membership_question *q)
{
	struct membership_life *l = &m->life[ev->from];

	must(q->life != 0);
	if (q->flags & QUESTION_ASKS) {
		l->next = q->life;
		l->next_ns = m->now_ns;
		return;
	}
	if (membership_has_other_disk(m, ev))
		return;
	if (l->life != q->life || ev->incarnation != m->peer[ev->from].incarnation) {
		lease_newer_life(m, ev->from, ev->incarnation);
		l->life = q->life;
		l->disk_id = ev->disk_id;
		l->next = 0;
		l->mark = 0;
		if (q->flags & QUESTION_FORGOT)
			membership_note(m, NOTE_OLD_COPY, ev->from, ev->incarnation);
	}
	l->heard_ns = m->now_ns;
	l->mark = max_u64(l->mark, q->mark);
	l->forgot = (q->flags & QUESTION_FORGOT) != 0;
	l->suspect = (q->flags & QUESTION_SUSPECT) != 0;
	l->overridden = (q->flags & QUESTION_OVERRIDDEN) != 0;
}

/* tell_rival: it is no node of this cluster, and never was, as far as this one knows. */
static void tell_rival(struct membership *m, const struct membership_event *ev,
		       const struct membership_question *q, struct membership_actions *a)
{
	struct membership_answer v = {
		.life = q->life,
		.count = q->count,
		.verdict = VERDICT_RIVAL,
		.data = split_brain_has_data(m),
		.led = split_brain_has_leader(m),
	};

	if (!v.data && !split_brain_is_foreign_disk(m, ev->from, ev->disk_id))
		return;
	answer_encode(m->answer_out, &v);
	membership_send(a, membership_bit(ev->from), MEMBERSHIP_VERDICT, m->answer_out,
			MEMBERSHIP_ANSWER_BYTES);
}

static void on_question(struct membership *m, const struct membership_event *ev,
			struct membership_actions *a)
{
	struct membership_question q;
	struct membership_answer v = { .conf = *raft_conf(m->raft),
				       .conf_index = raft_conf_index(m->raft),
				       .asks = !identity_is_known(m) };

	if (!question_decode(ev->message, &q) || m->evidence.is_final)
		return;
	if (split_brain_is_suspect(m, ev, (q.flags & QUESTION_DATA) != 0) &&
	    membership_is_known(m, ev)) {
		membership_show_state(m, ev, split_brain_proof(m), a);
		return;
	}
	if (!membership_is_known(m, ev)) {
		m->strangers |= q.flags & QUESTION_DATA ? membership_bit(ev->from) : 0;
		if (q.revision != 0) { /* else it waits to be added */
			membership_dismiss(m, ev, q.revision, a);
			tell_rival(m, ev, &q, a);
		}
		return;
	}
	if (split_brain_must_wait(m))
		return; /* it founds nothing, and knows nothing of its own */
	v.life = q.life;
	v.count = q.count;
	v.verdict = (uint8_t)judge(m, ev, &q);
	v.floor = begins_above(m, ev);
	if (v.verdict == VERDICT_WELL)
		accept(m, ev, &q);
	else if (v.verdict == VERDICT_TWIN)
		note_twin(m, ev->from, &q);
	evidence_on_question(m, ev, &q);
	if (v.verdict == VERDICT_WELL && !(q.flags & QUESTION_ASKS))
		return;
	/* Its disk may know the others by addresses, and disks, that they had before. */
	if (q.flags & QUESTION_ASKS)
		membership_show(m, ev, q.revision, a);
	answer_encode(m->answer_out, &v);
	evidence_send_answer(m, ev->from, (q.flags & QUESTION_ASKS) != 0, a);
}

bool identity_speaks(const struct membership *m, const struct membership_event *ev, uint64_t seq)
{
	uint32_t life = (uint32_t)(seq >> MEMBERSHIP_LIFE_SHIFT);

	if (life < MEMBERSHIP_LIFE_MIN) /* it does not introduce itself (tests) */
		return m->life[ev->from].life == 0 ||
		       ev->incarnation > m->peer[ev->from].incarnation;
	return life == m->life[ev->from].life && ev->incarnation == m->peer[ev->from].incarnation;
}

/* ---- the node that asks ---------------------------------------------------------------------- */

bool identity_is_known(const struct membership *m)
{
	return m->self.state == LIFE_KNOWN;
}

bool identity_is_stale(const struct membership *m, uint8_t node)
{
	if (node != m->config.node)
		return m->life[node].forgot;
	return m->self.forgot || m->health.stale_disk;
}

bool identity_knows_disk(const struct membership *m, uint8_t node, uint32_t disk_id)
{
	return !identity_is_known(m) && disk_id != 0 &&
	       (disk_id == m->address[node].shown || disk_id == m->latest.node[node].disk_id);
}

uint32_t identity_life(const struct membership *m)
{
	return m->config.life != 0 ? m->config.life : m->config.incarnation;
}

void identity_start(struct membership *m)
{
	m->self.state = m->config.life != 0 ? LIFE_ASKS : LIFE_KNOWN;
	m->self.forgot = m->config.forgot;
	m->evidence.is_final = m->config.has_evidence;
	m->self.suspect = m->config.suspect;
	m->self.asked_ns = UINT64_MAX;
}

/*
 * A deposed leader's log may end with a joint configuration that a later term has abandoned. The
 * terms cannot prove that, so they decide only after its voters have had ample time to respond.
 */
static bool is_newer(const struct membership *m, const struct logged_conf *a,
		     const struct logged_conf *b)
{
	bool has_waited = !identity_is_known(m) && m->self.answered_ns != 0 &&
			  m->now_ns - m->self.answered_ns >= HOLD_TIMES * m->config.detect_ns;

	if (has_waited && (a->conf.voters_old | b->conf.voters_old) != 0 && a->last_term != 0 &&
	    b->last_term != 0 && a->last_term != b->last_term)
		return a->last_term > b->last_term;
	return a->index > b->index;
}

static bool is_told(const struct membership *m)
{
	const struct logged_conf own = { *raft_conf(m->raft), raft_last_term(m->raft),
					 raft_conf_index(m->raft) };

	return is_newer(m, &m->self.told, &own);
}

uint8_t identity_others(const struct membership *m)
{
	return is_told(m) ? m->self.told.conf.voters & (uint8_t)~membership_bit(m->config.node) : 0;
}

/* askable: who starts again does not know yet what the end of its log says is agreed on. */
static uint8_t askable(const struct membership *m)
{
	const struct raft_conf *conf = raft_conf(m->raft);
	uint8_t set = m->reach | conf->voters | conf->voters_old | identity_others(m);

	/* One that knows no cluster asks whoever speaks to it. */
	for (uint8_t n = 0; n < NODES_MAX && !identity_is_known(m); n++)
		if (m->address[n].ip != 0)
			set |= membership_bit(n);
	return set & (uint8_t)~membership_bit(m->config.node);
}

void identity_send(struct membership *m, struct membership_actions *a)
{
	uint8_t to = askable(m) | m->strangers;
	struct membership_question q = {
		.life = m->config.life,
		.previous_life = m->config.previous_life,
		.began = m->self.began,
		.mark = evidence_mark(m),
		.revision = m->agreed.revision,
		/* Who is known has written since. */
		.wrote = identity_is_known(m) ? m->config.incarnation : m->self.wrote,
		.count = ++m->self.count,
		.entries = m->self.entries,
	};
	struct raft_message *probe;

	m->strangers = 0;
	if (q.life == 0 || to == 0)
		return;
	q.flags = (uint8_t)((identity_is_known(m) ? 0 : QUESTION_ASKS) |
			    (identity_is_stale(m, m->config.node) ? QUESTION_FORGOT : 0) |
			    (m->self.suspect ? QUESTION_SUSPECT : 0) |
			    (m->self.overridden ? QUESTION_OVERRIDDEN : 0) |
			    (trust_is_current(m) ? QUESTION_CURRENT : 0) |
			    (trust_lacks_second_copy(m) ? QUESTION_LACKS_COPY : 0) |
			    (m->evidence.alarms >> m->config.node & 1 ? QUESTION_EVIDENCE : 0) |
			    (split_brain_has_data(m) ? QUESTION_DATA : 0));
	question_encode(m->question_out, &q);
	probe = membership_send(a, to, MEMBERSHIP_QUESTION, m->question_out,
				MEMBERSHIP_QUESTION_BYTES);
	probe->commit = m->health.entries;
}

/*
 * holds: that voter has said that this disk runs elsewhere. It takes that back itself when it is
 * over. One that is silent since may only be paused, and the others may know less: there is time.
 */
static bool holds(const struct membership *m, uint8_t voter)
{
	return m->self.verdict[voter] == VERDICT_TWIN &&
	       m->now_ns - m->self.verdict_ns[voter] <= HOLD_TIMES * m->config.detect_ns;
}

static bool refused(const struct membership *m)
{
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (holds(m, n))
			return true;
	return false;
}

/*
 * Decides for a node whose log names it as the only voter. The disk may be a copy from before the
 * cluster grew, so the node waits for others to contact it. It waits longer for nodes that its log
 * names, committed or not, because their paths may open late. A disk that is already known to be
 * such a copy cannot elect itself, and keeps asking until a peer names the current voters.
 */
static bool may_start_alone(const struct membership *m, uint8_t consenting)
{
	uint8_t named = m->reach;

	if (m->self.forgot)
		return false;
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (m->latest.node[n].want != WANT_NONE)
			named |= membership_bit(n);
	return m->now_ns - m->self.asked_ns >=
	       ((named & ~consenting) != 0 ? HOLD_TIMES : 1u) * m->config.detect_ns;
}

/*
 * While the voters change, a quorum may need two stale disks. Nodes that have lost their logs may
 * not know each other's addresses, so a stale voter also starts with the consent of a blocking set
 * (raft/old_copy.c). Every grant and every decision has involved a node of that set.
 */
static bool has_blocking_consent(const struct membership *m, const struct raft_conf *conf,
				 uint8_t consenting)
{
	uint8_t self = membership_bit(m->config.node), rest = (uint8_t)~consenting | self;

	return m->self.forgot && ((conf->voters | conf->voters_old) & self) &&
	       !raft_is_majority(rest, conf->voters) && !raft_is_majority(rest, conf->voters_old);
}

/*
 * Returns whether the newest known voters have accepted this disk. Voters that have just started
 * know little about their peers, so the node then waits for further answers, counted from the first
 * one, because paths may open late. A disk that names no voters may be a copy from before the node
 * joined, so the node needs an answer from a peer that knows the voters.
 */
static bool vouched(const struct membership *m)
{
	const struct raft_conf *conf = is_told(m) ? &m->self.told.conf : raft_conf(m->raft);
	uint8_t all = (conf->voters | conf->voters_old) & (uint8_t)~membership_bit(m->config.node);
	uint8_t set = membership_bit(m->config.node), sure = set;
	uint64_t waited_ns = m->now_ns - m->self.answered_ns;

	if (split_brain_must_wait(m) || m->evidence.is_final)
		return false;
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		if (m->self.verdict[n] != VERDICT_WELL)
			continue;
		set |= membership_bit(n);
		sure |= m->self.voter_asks[n] ? 0 : membership_bit(n);
	}
	if (conf->voters == 0)
		return false;
	if (all == 0)
		return may_start_alone(m, set);
	if ((all & ~sure) == 0)
		return true;
	if (raft_conf_quorum(conf, sure))
		return waited_ns >= ASK_BEATS * m->config.heartbeat_ns;
	return (raft_conf_quorum(conf, set) || has_blocking_consent(m, conf, set)) &&
	       waited_ns >= m->config.detect_ns;
}

static void move(struct membership *m, enum membership_self to)
{
	must(to == m->self.state + 1);
	m->self.state = to;
}

void identity_turn(struct membership *m, struct membership_actions *a)
{
	if (m->self.state == LIFE_PROVES && m->now_ns >= m->report_ns)
		m->report_ns = m->now_ns + m->config.heartbeat_ns;
	if (m->self.state == LIFE_ASKS && m->self.counted && m->now_ns >= m->report_ns) {
		m->report_ns = m->now_ns + m->config.heartbeat_ns;
		m->self.asked_ns = min_u64(m->self.asked_ns, m->now_ns);
		address_look(m, a); /* the others may have moved */
		identity_send(m, a);
	}
	/* Who must start anew does not begin before: only the next process knows what it forgot. */
	if (m->self.state == LIFE_ASKS && m->self.counted && !m->restart_told && !refused(m) &&
	    vouched(m)) {
		evidence_keep_origin(m, a);
		raft_renew(m->raft);
		move(m, LIFE_PROVES);
	}
	if (m->self.state == LIFE_PROVES && raft_renewed(m->raft)) {
		move(m, LIFE_KNOWN);
		m->self.settled = m->self.count;
		m->self.waited_at_ns = m->now_ns;
		m->report_ns = m->now_ns;
		membership_act(a, MEMBERSHIP_ACTION_KNOWN);
	}
}

/* overhear_twin: who has this node's address, too, was refused, again and again. */
static void overhear_twin(struct membership *m, const struct membership_answer *v)
{
	struct membership_life *l = &m->life[m->config.node];

	if (v->verdict != VERDICT_TWIN || v->life == m->config.previous_life ||
	    !identity_is_known(m))
		return;
	if (l->twin != v->life)
		l->twin_words = 0;
	l->twin = v->life;
	if (++l->twin_words >= TWIN_WORDS)
		l->twin_ns = m->now_ns;
}

/*
 * Whether the sender can neither accept nor reject this node, because its disk is not registered
 * and it knows of no later voters. If no disk is registered for its ID, that applies only to an
 * empty log: a founder that started late may have been registered while this node was down.
 */
static bool is_new_disk(const struct membership *m, const struct membership_event *ev,
			const struct membership_answer *v)
{
	uint32_t disk_id = m->latest.node[ev->from].disk_id;

	return disk_id != ev->disk_id && !identity_knows_disk(m, ev->from, ev->disk_id) &&
	       v->conf_index <= raft_conf_index(m->raft) &&
	       (disk_id != 0 || (split_brain_has_data(m) && ev->message->log_term <= 1));
}

/*
 * Returns the incarnation above which this node restarts. A stale disk does not know which
 * incarnations it has used, and the peer that detected it may have missed the latest ones. If the
 * node reused one that a view names, it would pass for that member without catching up.
 */
static uint32_t restart_floor(const struct membership *m, uint32_t heard)
{
	uint32_t floor = max_u32(min_u32(heard, INCARNATION_MAX), m->config.incarnation);

	return m->self.forgot ? floor + UNHEARD_STARTS : floor;
}

static void on_answer(struct membership *m, const struct membership_event *ev,
		      struct membership_actions *a)
{
	struct membership_answer v;
	struct logged_conf told;

	if (!answer_decode(ev->message, &v) || m->config.life == 0)
		return;
	if (v.life != m->config.life) {
		overhear_twin(m, &v);
		return;
	}
	if (split_brain_on_answer(m, ev, &v) || evidence_on_answer(m, ev, a))
		return;
	if (v.count <= m->self.settled)
		return; /* to a question of before it was known: it is in views by now */
	if ((v.verdict == VERDICT_TWIN || v.verdict == VERDICT_WELL) && is_new_disk(m, ev, &v))
		return;
	if (v.verdict == VERDICT_WELL && holds(m, ev->from) &&
	    v.count <= m->self.question[ev->from])
		return; /* a delayed answer must not lift a newer refusal */
	if (m->self.answered_ns == 0)
		m->self.answered_ns = m->now_ns;
	/* A voter that began anew has forgotten what it said: that takes nothing back. */
	if (v.verdict != VERDICT_WELL || !holds(m, ev->from) ||
	    m->self.voter[ev->from] == ev->incarnation) {
		m->self.verdict[ev->from] = v.verdict;
		m->self.verdict_ns[ev->from] = m->now_ns;
		m->self.voter[ev->from] = ev->incarnation;
		m->self.question[ev->from] = max_u32(m->self.question[ev->from], v.count);
		m->self.voter_asks[ev->from] = v.asks;
	}
	told = (struct logged_conf) { v.conf, ev->message->log_term, v.conf_index };
	if (is_newer(m, &told, &m->self.told))
		m->self.told = told;
	if (v.verdict == VERDICT_FORGOT && !m->self.forgot) {
		membership_note(m, NOTE_OLD_COPY, m->config.node, m->config.incarnation);
		m->self.forgot = true;
	}
	/* One that took part must end; one that did not may wait for the other's end. */
	if (v.verdict == VERDICT_FORGOT || v.verdict == VERDICT_LOW ||
	    (v.verdict == VERDICT_TWIN && identity_is_known(m)))
		membership_want_restart(m, restart_floor(m, v.floor), a);
}

/* consent: nothing that it has said, or could say, speaks against this node. */
static void consent(struct membership *m, uint8_t node)
{
	m->self.verdict[node] = VERDICT_WELL;
	m->self.verdict_ns[node] = m->now_ns;
	if (m->self.answered_ns == 0)
		m->self.answered_ns = m->now_ns;
}

/* overhear_state: a state that does without this disk. */
static void overhear_state(struct membership *m, const struct membership_event *ev,
			   const struct membership_state *s, struct membership_actions *a)
{
	const struct membership_node *self = &s->node[m->config.node];

	if (split_brain_on_state(m, ev, s))
		return;
	if (split_brain_peer_lags(m, ev, s)) {
		consent(m, ev->from);
		m->self.voter_asks[ev->from] = true;
	}
	if (!membership_is_newer(m, s))
		return;
	if (membership_is_settled(self) && self->disk_id != m->config.disk_id &&
	    split_brain_is_successor(m, s))
		membership_adopt(m, s, a);
	else
		address_shown(m, s);
}

/* overhear: what somebody says to a node that is not known yet, and what it learns from that. */
static void overhear(struct membership *m, const struct membership_event *ev,
		     struct membership_actions *a)
{
	bool is_rival =
		split_brain_is_foreign_disk(m, ev->from, ev->disk_id) && m->rival[ev->from].data;
	struct membership_grant g;

	/* A rival cluster would supply the addresses of its own nodes. An empty disk has none. */
	if (ev->message->type == MEMBERSHIP_CONTACT && !is_rival)
		address_on_contact(m, ev);
	if (ev->message->type == MEMBERSHIP_GRANT &&
	    membership_grant_decode(ev->message->payload, ev->message->payload_bytes, &g) &&
	    (g.flags & GRANT_STATE))
		overhear_state(m, ev, &g.state, a);
}

/*
 * Passes on addresses even if this node has no verdict to give. The contact follows the answer,
 * whose state may name an older address.
 */
static void introduce_peers(struct membership *m, const struct membership_event *ev,
			    struct membership_actions *a)
{
	struct membership_question q;

	if (question_decode(ev->message, &q) && (q.flags & QUESTION_ASKS))
		address_on_question(m, ev->from, q.count, a);
}

bool identity_on_message(struct membership *m, const struct membership_event *ev,
			 struct membership_actions *a)
{
	if (ev->message->type == MEMBERSHIP_QUESTION) {
		on_question(m, ev, a);
		introduce_peers(m, ev, a);
	} else if (ev->message->type == MEMBERSHIP_VERDICT) {
		on_answer(m, ev, a);
	} else if (!identity_is_known(m)) {
		overhear(m, ev, a);
	} else {
		return false;
	}
	if (!identity_is_known(m))
		m->address[ev->from].since_ns = m->now_ns; /* it is where it is sought */
	return true;
}

/*
 * Returns whether this member has every write. A node that started with a stale disk becomes a
 * member without copying only in the first view, and then has only to reconcile with the others.
 */
static bool has_all_writes(const struct membership *m)
{
	return m->health.joined ||
	       (m->agreed.engine == ENGINE_HERMES && m->config.forgot && !m->restart_told &&
		m->health.epoch == m->view.epoch && !m->health.unverified);
}

/* is_whole: it has copied what it had forgotten, and earned its votes. */
static bool is_whole(const struct membership *m)
{
	const struct membership_node *self = &m->agreed.node[m->config.node];

	if (raft_lacks_vote(m->raft) || m->health.lacks_vote || !identity_is_known(m))
		return false;
	/* Raft shards also replicate to drained nodes and learners, which are no members. */
	if (m->agreed.engine == ENGINE_RAFT && m->health.joined)
		return true;
	return self->want == WANT_WITNESS ||
	       (membership_has(m->view.members, m->config.node) && has_all_writes(m) &&
		m->view.incarnation[m->config.node] == m->config.incarnation);
}

void identity_on_health(struct membership *m, struct membership_actions *a)
{
	if (!m->self.counted) {
		m->self.counted = true;
		m->self.wrote = m->health.wrote;
		evidence_find_origin(m);
		trust_on_start(m);
	}
	/* A shard has found that its data is stale. A shadow only copied it from a stale donor. */
	if (m->health.retired && membership_has(view_write_set(&m->view), m->config.node) &&
	    m->view.incarnation[m->config.node] == m->config.incarnation && m->config.life != 0) {
		m->self.forgot |= membership_has(m->view.members, m->config.node);
		membership_want_restart(m, m->config.incarnation, a);
		return;
	}
	if (!m->self.forgot || !is_whole(m))
		return;
	m->self.forgot = false;
	membership_act(a, MEMBERSHIP_ACTION_WHOLE);
}

enum membership_self membership_self(const struct membership *m)
{
	if (m->self.state == LIFE_ASKS && refused(m))
		return LIFE_REFUSED;
	return m->self.state;
}

bool membership_forgot(const struct membership *m)
{
	return m->self.forgot;
}

bool membership_has_twin(const struct membership *m, uint8_t node)
{
	return m->life[node].twin_ns != 0 &&
	       m->now_ns - m->life[node].twin_ns <= 2u * m->config.detect_ns + 1000000000u;
}
