/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/credentials/paxos.h"

#include "replication/core/time_units.h"

#define RESEND_NS  (40 * NSEC_PER_MSEC) /* during a round or a transfer */
#define SALT_BYTES 16u
#define SEAL_BYTES (SALT_BYTES + CRYPTO_NONCE_BYTES + CRYPTO_TAG_BYTES)
#define NODE_BITS  3u /* the low bits of a ballot are its proposer */

enum {
	MESSAGE_UNSAVED = 1, /* the sender's state is not durable, so it is no vote */
	MESSAGE_ASK = 2,     /* respond immediately */
	MESSAGE_CHUNK = 4,   /* `data` is the text at `offset`; otherwise it is the owner's note */
	/* See paxos.has_forgotten. MESSAGE_UNSAVED is set too. */
	MESSAGE_FORGOTTEN = 8,
	MESSAGE_FENCED = 16, /* the receiver is in paxos.fenced */
};

/* On the wire: a random salt, this structure up to the end of its data, a zero nonce and a tag. */
struct message {
	uint64_t instance, stamp;	    /* the sender's process, and its clock */
	uint64_t echo_instance, echo_stamp; /* from the latest message that the sender received */
	struct paxos_acceptor state;
	uint64_t wanted_digest; /* requests that text from wanted_offset on */
	uint32_t wanted_offset, offset;
	uint8_t from, to, flags, unused[5];
	uint8_t data[PAXOS_CHUNK_BYTES];
};

#define HEADER_BYTES offsetof(struct message, data)

_Static_assert(HEADER_BYTES == 88, "no padding");
_Static_assert(sizeof(struct message) + SEAL_BYTES <= KEY_MAIL_BYTES, "a message fits");
_Static_assert(NODES_MAX <= 1u << NODE_BITS, "ballots are unique");

static bool is_majority(uint32_t voters, uint32_t nodes)
{
	return 2 * __builtin_popcount(voters & nodes) > __builtin_popcount(voters);
}

bool paxos_is_quorum(const struct paxos *s, uint32_t nodes)
{
	return is_majority(s->cluster.voters, nodes) &&
	       (s->cluster.voters_old == 0 || is_majority(s->cluster.voters_old, nodes));
}

/*
 * Different revisions have equal ballots only if they were never proposed, or after a downgrade or
 * the loss of a majority's disks.
 */
static bool outranks(const struct paxos_acceptor *a, const struct paxos_acceptor *b)
{
	if (a->accepted != b->accepted)
		return a->accepted > b->accepted;
	return a->serial != b->serial ? a->serial > b->serial : a->digest > b->digest;
}

static bool has_newer_text(const struct paxos_acceptor *a, const struct paxos_acceptor *b)
{
	return a->digest != b->digest && outranks(a, b);
}

bool paxos_has_caught_up(const struct paxos *s, uint8_t peer)
{
	return s->peer[peer].speaks && !has_newer_text(&s->own, &s->peer[peer].state);
}

static bool is_heard(const struct paxos *s, uint8_t n)
{
	return s->peer[n].speaks && s->now_ns - s->peer[n].heard_ns < PAXOS_QUIET_NS;
}

static bool may_have_forgotten(const struct paxos *s, uint8_t n)
{
	if (n == s->node)
		return s->has_forgotten;
	return s->peer[n].has_forgotten || (s->peer[n].unsaved && s->kind->may_forget);
}

uint32_t paxos_reachable(const struct paxos *s)
{
	uint32_t nodes = 1u << s->node;

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (is_heard(s, n))
			nodes |= 1u << n;
	return nodes;
}

/* ---- the acceptor's state -------------------------------------------------------------------- */

static void state_changed(struct paxos *s)
{
	s->unsaved = true;
	s->changed_ns = s->now_ns;
	s->busy_until_ns = s->now_ns + PAXOS_HEARTBEAT_NS;
	for (uint8_t n = 0; n < NODES_MAX; n++)
		s->peer[n].due = true;
}

static void promise(struct paxos *s, uint64_t ballot)
{
	if (ballot <= s->own.promised)
		return;
	s->own.promised = ballot;
	state_changed(s);
}

uint64_t paxos_digest(const char *text, uint32_t bytes)
{
	static const uint8_t unkeyed[CRYPTO_SECRET_BYTES];
	uint64_t digest;

	crypto_derive(unkeyed, "cairn key file", text, bytes, &digest, sizeof(digest));
	return digest | 1;
}

void paxos_set_text(struct paxos *s, uint32_t bytes, uint32_t serial)
{
	s->own.text_bytes = bytes;
	s->own.digest = paxos_digest(s->text, bytes);
	s->own.serial = serial;
	s->committed = false;
	for (uint8_t n = 0; n < NODES_MAX; n++)
		s->peer[n].wants = false;
}

void paxos_accept(struct paxos *s, uint64_t ballot)
{
	s->own.accepted = ballot;
	s->own.promised = max_u64(s->own.promised, ballot);
	state_changed(s);
}

void paxos_init(struct paxos *s, const struct paxos_kind *kind, uint8_t node, const uint8_t *seed)
{
	must(node < NODES_MAX); /* it makes this node's ballots unique */
	s->kind = kind;
	s->node = node;
	memcpy(s->generator.seed, seed, sizeof(s->generator.seed));
	crypto_generate(&s->generator, &s->instance, sizeof(s->instance));
}

bool paxos_begin(struct paxos *s, const struct key_cluster *cluster, uint64_t now_ns)
{
	/* After a pause, the peers' silence was this process's own. */
	bool first = s->now_ns == 0 || now_ns - s->now_ns >= PAXOS_QUIET_NS;

	must(now_ns != 0); /* 0 stands for "never" */
	s->cluster = *cluster;
	s->now_ns = now_ns;
	if (first)
		s->changed_ns = now_ns;
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (!(cluster->peers >> n & 1))
			memset(&s->peer[n], 0, sizeof(s->peer[n]));
	return first;
}

/* ---- messages -------------------------------------------------------------------------------- */

/* Encrypts or decrypts `data` in place under a key of its own, and computes its tag. */
static void run_cipher(const struct paxos *s, const uint8_t *secret, uint8_t *data, uint32_t bytes,
		       bool encrypt, uint8_t *tag)
{
	const struct cipher *cipher = crypto_portable();
	_Alignas(64) uint8_t state[8192];
	uint8_t key[CRYPTO_KEY_BYTES];

	must(cipher->state_bytes <= sizeof(state));
	crypto_derive(secret, s->kind->label, data, SALT_BYTES, key, sizeof(key));
	cipher->expand(state, key);
	(encrypt ? cipher->encrypt : cipher->decrypt)(state, data, SALT_BYTES, SALT_BYTES + bytes,
						      tag);
}

/* Returns the secret that authenticates the message, or NULL. */
static const uint8_t *open_message(const struct paxos *s, const struct key_mail *mail,
				   struct message *ret_message)
{
	const struct credential *c = s->credential;

	if (mail->bytes < SEAL_BYTES + HEADER_BYTES ||
	    mail->bytes > SEAL_BYTES + sizeof(*ret_message))
		return NULL;
	for (uint32_t i = 0; i < c->secret_count; i++) {
		struct key_mail copy = *mail;
		uint8_t tag[CRYPTO_TAG_BYTES];

		run_cipher(s, c->secret[i], copy.data, mail->bytes - SEAL_BYTES, false, tag);
		if (crypto_tags_equal(tag, mail->data + mail->bytes - sizeof(tag))) {
			memcpy(ret_message, copy.data + SALT_BYTES, mail->bytes - SEAL_BYTES);
			return c->secret[i];
		}
	}
	return NULL;
}

/* A peer with another revision may lack the newest secret, but has the one that it last used. */
static const uint8_t *secret_for(const struct paxos *s, const struct paxos_peer *p)
{
	const struct credential *c = s->credential;
	bool uses_previous = c->secret_count > 1 && p->state.digest != s->own.digest &&
			     memcmp(p->secret, c->secret[1], sizeof(p->secret)) == 0;

	return uses_previous ? c->secret[1] : c->secret[0];
}

static void on_chunk(struct paxos *s, struct paxos_peer *p, const struct message *m, uint32_t bytes)
{
	if (m->state.digest != s->fetch.digest || m->offset != s->fetch.bytes ||
	    bytes > sizeof(s->fetch.text) - s->fetch.bytes)
		return;
	memcpy(s->fetch.text + s->fetch.bytes, m->data, bytes);
	s->fetch.bytes += bytes;
	p->due = true;
	if (s->fetch.bytes < m->state.text_bytes)
		return;
	if (paxos_digest(s->fetch.text, s->fetch.bytes) == s->fetch.digest &&
	    outranks(&m->state, &s->own) && s->kind->adopt(s, s->fetch.text, s->fetch.bytes))
		paxos_accept(s, m->state.accepted);
	explicit_bzero(s->fetch.text, s->fetch.bytes);
	s->fetch.digest = s->fetch.bytes = 0;
}

static void note_state(struct paxos *s, struct paxos_peer *p, const struct message *m)
{
	bool unsaved = m->flags & MESSAGE_UNSAVED;

	if (m->instance == p->state_instance && unsaved == p->unsaved &&
	    memcmp(&m->state, &p->state, sizeof(p->state)) == 0)
		return;
	p->state = m->state;
	p->unsaved = unsaved;
	p->state_instance = m->instance;
	p->since_ns = s->peer_changed_ns = s->now_ns;
	s->busy_until_ns = s->now_ns + PAXOS_HEARTBEAT_NS;
}

void paxos_receive(struct paxos *s, uint8_t from, const struct key_mail *mail)
{
	struct paxos_peer *p = &s->peer[from];
	struct message m;
	const uint8_t *secret = s->cluster.peers >> from & 1 ? open_message(s, mail, &m) : NULL;
	uint32_t bytes = mail->bytes - SEAL_BYTES - (uint32_t)HEADER_BYTES;

	if (!secret || m.from != from || m.to != s->node)
		return;
	/* A duplicate or overtaken message must not replace the sender's newer state. */
	if (m.instance == p->instance && m.stamp <= p->stamp)
		return;
	if (m.instance != p->instance || (m.flags & MESSAGE_ASK))
		p->due = true;
	p->instance = m.instance;
	p->stamp = m.stamp;
	memcpy(p->secret, secret, sizeof(p->secret));
	/* Only a recent echo shows that the message is not a replay. */
	if (m.echo_instance != s->instance || s->now_ns - m.echo_stamp >= PAXOS_LEASE_NS)
		return;
	note_state(s, p, &m);
	p->echo_ns = m.echo_stamp;
	p->heard_ns = s->now_ns;
	p->speaks = true;
	p->has_forgotten = m.flags & MESSAGE_FORGOTTEN;
	s->is_fenced |= (m.flags & MESSAGE_FENCED) && has_newer_text(&m.state, &s->own);
	p->wants = m.wanted_digest == s->own.digest && m.wanted_offset < s->own.text_bytes;
	p->wanted_offset = m.wanted_offset;
	if (p->wants)
		p->due = true;
	if (p->wants || (m.flags & MESSAGE_CHUNK))
		s->busy_until_ns = s->now_ns + PAXOS_HEARTBEAT_NS;
	promise(s, m.state.promised);
	if (m.flags & MESSAGE_CHUNK)
		on_chunk(s, p, &m, bytes);
	else if (m.state.digest == s->own.digest && s->kind->on_note)
		s->kind->on_note(s, m.data, bytes);
}

/* Fills the message's data, and returns its length. */
static uint32_t put_data(struct paxos *s, struct paxos_peer *p, struct message *m)
{
	uint32_t bytes = 0;

	if (p->wants) {
		must(p->wanted_offset < s->own.text_bytes); /* a new text cancels the requests */
		p->wants = false;
		m->flags |= MESSAGE_CHUNK;
		m->offset = p->wanted_offset;
		bytes = min_u32(s->own.text_bytes - m->offset, PAXOS_CHUNK_BYTES);
		memcpy(m->data, s->text + m->offset, bytes);
		return bytes;
	}
	return s->kind->put_note ? s->kind->put_note(s, m->to, m->data) : 0;
}

bool paxos_output(struct paxos *s, uint8_t to, struct key_mail *ret_mail)
{
	struct paxos_peer *p = &s->peer[to];
	uint64_t interval_ns = s->now_ns < s->busy_until_ns ? RESEND_NS : PAXOS_HEARTBEAT_NS;
	struct message m = { .instance = s->instance,
			     .stamp = s->now_ns,
			     .echo_instance = p->instance,
			     .echo_stamp = p->stamp,
			     .state = s->own,
			     .from = s->node,
			     .to = to };
	/* See is_simultaneous_quorum. */
	bool must_repeat_vote = p->echo_ns < max_u64(s->peer_changed_ns, s->changed_ns);
	uint32_t bytes;

	p->due |= must_repeat_vote && p->sent_ns < s->peer_changed_ns;
	if (!(s->cluster.peers >> to & 1) || (!p->due && s->now_ns - p->sent_ns < interval_ns))
		return false;
	p->due = false;
	p->sent_ns = s->now_ns;
	m.flags = s->unsaved ? MESSAGE_UNSAVED : 0;
	if (must_repeat_vote || !is_heard(s, to))
		m.flags |= MESSAGE_ASK;
	if (s->has_forgotten)
		m.flags |= MESSAGE_FORGOTTEN | MESSAGE_UNSAVED;
	if (s->fenced >> to & 1)
		m.flags |= MESSAGE_FENCED;
	if (to == s->fetch.from) {
		m.wanted_digest = s->fetch.digest;
		m.wanted_offset = s->fetch.bytes;
	}
	bytes = (uint32_t)HEADER_BYTES + put_data(s, p, &m);
	must(bytes <= sizeof(m));
	*ret_mail = (struct key_mail) { .bytes = bytes + SEAL_BYTES };
	crypto_generate(&s->generator, ret_mail->data, SALT_BYTES);
	memcpy(ret_mail->data + SALT_BYTES, &m, bytes);
	run_cipher(s, secret_for(s, p), ret_mail->data, bytes, true,
		   ret_mail->data + ret_mail->bytes - CRYPTO_TAG_BYTES);
	return true;
}

/* ---- agreement ------------------------------------------------------------------------------- */

void paxos_catch_up(struct paxos *s)
{
	const struct paxos_acceptor *best = &s->own;
	uint8_t from = s->node;

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		if (is_heard(s, n) && outranks(&s->peer[n].state, best)) {
			best = &s->peer[n].state;
			from = n;
		}
	}
	if (best->digest == s->own.digest) {
		s->fetch.digest = s->fetch.bytes = 0;
		if (from != s->node)
			paxos_accept(s, best->accepted);
		return;
	}
	if (best->digest != s->fetch.digest) {
		s->fetch.digest = best->digest;
		s->fetch.bytes = 0;
		s->peer[from].due = true;
	}
	s->fetch.from = from;
	s->busy_until_ns = s->now_ns + PAXOS_HEARTBEAT_NS;
}

/*
 * Returns true if every majority of the voters includes an intact node. Otherwise, all voters must
 * have been heard, so that no disk holds anything newer.
 */
static bool covers(uint32_t voters, uint32_t intact, uint32_t heard)
{
	return !is_majority(voters, ~intact) || (voters & ~heard) == 0;
}

void paxos_relearn(struct paxos *s, uint32_t abstaining)
{
	const struct key_cluster *c = &s->cluster;
	uint32_t heard = paxos_reachable(s) | abstaining, intact = heard;
	bool knows_voters = c->voters != 0 && !c->may_be_outdated;

	if (!s->has_forgotten || !knows_voters || s->fetch.digest != 0)
		return;
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (may_have_forgotten(s, n) && !(abstaining >> n & 1))
			intact &= ~(1u << n);
	if (!covers(c->voters, intact, heard) || !covers(c->voters_old, intact, heard))
		return;
	s->has_forgotten = false;
	state_changed(s);
}

/*
 * Returns the bitmap of the nodes that have durably promised this ballot and no higher one. If
 * `accepted`, they must have accepted it. Otherwise, they must hold nothing that this node lacks.
 */
static uint32_t votes_for(const struct paxos *s, uint64_t ballot, bool accepted)
{
	uint32_t nodes = 0;

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		const struct paxos_acceptor *a = n == s->node ? &s->own : &s->peer[n].state;
		bool has = a->accepted == ballot && a->digest == s->own.digest;

		if (!(n == s->node ? s->unsaved : s->peer[n].unsaved) && a->promised == ballot &&
		    (accepted ? has : !outranks(a, &s->own)))
			nodes |= 1u << n;
	}
	return nodes;
}

static uint64_t voted_ns(const struct paxos *s, uint8_t n)
{
	return n == s->node ? s->changed_ns : s->peer[n].since_ns;
}

/* Returns true if the node had cast its vote by at_ns, and repeated it afterwards. */
static bool held_vote(const struct paxos *s, uint8_t n, uint64_t at_ns)
{
	return voted_ns(s, n) <= at_ns && (n == s->node || at_ns <= s->peer[n].echo_ns);
}

/*
 * Returns true if a majority held its votes at one instant. A voter whose disk is restored after
 * that instant relearns its vote from another member of the majority. Times are used only to order
 * this node's own steps, so the rule holds even if a clock stops. The nodes in `assumed` count
 * without a message.
 */
static bool is_simultaneous_quorum(const struct paxos *s, uint32_t votes, uint32_t assumed)
{
	for (uint8_t last = 0; last < NODES_MAX; last++) {
		uint32_t nodes = assumed;

		for (uint8_t n = 0; n < NODES_MAX; n++)
			if ((votes >> n & 1) && held_vote(s, n, voted_ns(s, last)))
				nodes |= 1u << n;
		if (paxos_is_quorum(s, nodes))
			return true;
	}
	return false;
}

uint64_t paxos_next_ballot(const struct paxos *s)
{
	return ((s->own.promised >> NODE_BITS) + 1) << NODE_BITS | s->node;
}

bool paxos_run_round(struct paxos *s, bool proposal)
{
	uint16_t jitter;

	if (s->has_forgotten)
		return false;
	if (s->ballot != 0 && s->ballot == s->own.promised && s->ballot > s->own.accepted) {
		/* A majority must have promised, and hold no newer text than this node. */
		if (s->unsaved || !is_simultaneous_quorum(s, votes_for(s, s->ballot, false), 0))
			return false;
		paxos_accept(s, s->ballot);
		return proposal;
	}
	if (!proposal && (s->committed || s->now_ns - s->changed_ns < PAXOS_QUIET_NS))
		return false;
	/* A round cannot succeed without a majority, or while this node lacks the newest text. */
	if (!paxos_is_quorum(s, paxos_reachable(s)) || s->fetch.digest != 0)
		return false;
	/* Another node's round gets time to finish. */
	bool is_round_open =
		s->own.promised > s->own.accepted && s->now_ns - s->changed_ns < PAXOS_QUIET_NS;

	if (is_round_open || s->now_ns < s->round_ns)
		return false;
	crypto_generate(&s->generator, &jitter, sizeof(jitter));
	s->round_ns = s->now_ns + jitter % 200 * NSEC_PER_MSEC;
	s->ballot = paxos_next_ballot(s);
	promise(s, s->ballot);
	return false;
}

/*
 * A committed revision is held by a majority. If a majority had no newer revision than this node at
 * some time, then neither had the cluster.
 */
static void renew_lease(struct paxos *s, uint32_t confirming)
{
	if (!s->has_forgotten)
		s->peer[s->node].confirmed_ns = s->now_ns;
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		struct paxos_peer *p = &s->peer[n];
		bool has_newer = has_newer_text(&p->state, &s->own);

		if (p->speaks && !may_have_forgotten(s, n) && !has_newer)
			p->confirmed_ns = max_u64(p->confirmed_ns, p->echo_ns);
		if (confirming >> n & 1)
			p->confirmed_ns = s->now_ns;
	}
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		uint64_t at_ns = s->peer[n].confirmed_ns;
		uint32_t nodes = 0;

		for (uint8_t other = 0; other < NODES_MAX; other++)
			if (s->peer[other].confirmed_ns >= at_ns)
				nodes |= 1u << other;
		if (at_ns != 0 && paxos_is_quorum(s, nodes))
			s->current_until_ns = max_u64(s->current_until_ns, at_ns + PAXOS_LEASE_NS);
	}
}

void paxos_conclude(struct paxos *s, uint32_t voting, uint32_t confirming)
{
	uint32_t votes = votes_for(s, s->own.accepted, true);

	if (s->has_forgotten) {
		votes &= ~(1u << s->node);
		voting &= ~(1u << s->node);
	}
	if (!s->committed && s->own.accepted != 0 && is_simultaneous_quorum(s, votes, voting)) {
		s->committed = true;
		s->commit_ns = s->now_ns;
	}
	renew_lease(s, confirming);
}
