/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/credentials/key_sync.h"

#include "mgmt/credentials/key_history.h"

#define MS	     1000000ull
#define HEARTBEAT_NS (250 * MS)
#define RESEND_NS    (40 * MS)	 /* during a round or a transfer */
#define QUIET_NS     (1000 * MS) /* after this long, a round or a silent peer is given up on */
#define SETTLE_NS    (KEY_SYNC_LEASE_NS + 2 * HEARTBEAT_NS)
#define CHUNK_BYTES  768u
#define SALT_BYTES   16u
#define SEAL_BYTES   (SALT_BYTES + CRYPTO_NONCE_BYTES + CRYPTO_TAG_BYTES)
#define NODE_BITS    3u /* the low bits of a ballot are its proposer */

enum {
	MESSAGE_UNSAVED = 1, /* the sender's state is not durable, so it is no vote */
	MESSAGE_ASK = 2,     /* respond immediately */
	MESSAGE_CHUNK = 4, /* `data` is the text at `offset`; otherwise it is an array of key_use */
};

/* On the wire: a random salt, this structure up to the end of its data, a zero nonce and a tag. */
struct message {
	uint64_t instance, stamp;	    /* the sender's process, and its clock */
	uint64_t echo_instance, echo_stamp; /* from the latest message that the sender received */
	struct key_acceptor state;
	uint64_t wanted_digest; /* requests that text from wanted_offset on */
	uint32_t wanted_offset, offset;
	uint8_t from, to, flags, unused[5];
	uint8_t data[CHUNK_BYTES];
};

#define HEADER_BYTES offsetof(struct message, data)

_Static_assert(HEADER_BYTES == 88 && sizeof(struct key_use) == 12, "no padding");
_Static_assert(sizeof(struct message) + SEAL_BYTES <= KEY_MAIL_BYTES, "a message fits");
_Static_assert(NODES_MAX <= 1u << NODE_BITS, "ballots are unique");

static bool is_majority(uint32_t voters, uint32_t nodes)
{
	return 2 * __builtin_popcount(voters & nodes) > __builtin_popcount(voters);
}

static bool is_quorum(const struct key_sync *s, uint32_t nodes)
{
	return is_majority(s->cluster.voters, nodes) &&
	       (s->cluster.voters_old == 0 || is_majority(s->cluster.voters_old, nodes));
}

/*
 * Different revisions have equal ballots only if they were never proposed, or after a downgrade or
 * the loss of a majority's disks.
 */
static bool outranks(const struct key_acceptor *a, const struct key_acceptor *b)
{
	if (a->accepted != b->accepted)
		return a->accepted > b->accepted;
	return a->serial != b->serial ? a->serial > b->serial : a->digest > b->digest;
}

static bool is_heard(const struct key_sync *s, uint8_t n)
{
	return s->peer[n].speaks && s->now_ns - s->peer[n].heard_ns < QUIET_NS;
}

/* Returns the bitmap of this node and the peers that it is exchanging messages with. */
static uint32_t reachable(const struct key_sync *s)
{
	uint32_t nodes = 1u << s->node;

	for (uint8_t n = 0; n < NODES_MAX; n++)
		nodes |= (uint32_t)is_heard(s, n) << n;
	return nodes;
}

uint8_t key_sync_manual(const struct key_sync *s)
{
	uint32_t nodes = 0;

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (s->now_ns - s->peer[n].manual_since_ns >= QUIET_NS)
			nodes |= 1u << n;
	return (uint8_t)nodes;
}

/* Returns true if a majority is running, but too few of its nodes take part in this protocol. */
static bool is_manual(const struct key_sync *s)
{
	return !is_quorum(s, reachable(s)) && is_quorum(s, reachable(s) | key_sync_manual(s));
}

/* ---- the acceptor's state -------------------------------------------------------------------- */

static void state_changed(struct key_sync *s)
{
	s->unsaved = true;
	s->changed_ns = s->now_ns;
	s->busy_until_ns = s->now_ns + HEARTBEAT_NS;
	for (uint8_t n = 0; n < NODES_MAX; n++)
		s->peer[n].due = true;
}

static void promise(struct key_sync *s, uint64_t ballot)
{
	if (ballot <= s->own.promised)
		return;
	s->own.promised = ballot;
	state_changed(s);
}

/* Returns the index of a client that has a previous secret, or -1. */
static int rotating_client(const struct keyring *k, uint16_t principal)
{
	for (uint32_t i = 0; i < k->client_count; i++)
		if (k->client[i].credential.principal == principal)
			return k->client[i].credential.secret_count > 1 ? (int)i : -1;
	return -1;
}

static void carry_uses(const struct key_sync *s, const struct keyring *next,
		       struct key_sighting *uses)
{
	struct key_sighting carried[KEYRING_CLIENTS_MAX] = { 0 };

	for (uint32_t i = 0; i < next->client_count; i++) {
		const struct credential *c = &next->client[i].credential;
		int before = rotating_client(&s->keys, c->principal);

		if (before >= 0 &&
		    credential_common_secrets(c, &s->keys.client[before].credential) > 1)
			carried[i] = uses[before];
	}
	memcpy(uses, carried, sizeof(carried));
}

static uint64_t digest_of(const char *text, uint32_t bytes)
{
	static const uint8_t unkeyed[CRYPTO_SECRET_BYTES];
	uint64_t digest;

	crypto_derive(unkeyed, "cairn key file", text, bytes, &digest, sizeof(digest));
	return digest | 1;
}

static void set_keys(struct key_sync *s, const struct keyring *keys)
{
	carry_uses(s, keys, s->own_use);
	carry_uses(s, keys, s->use);
	s->keys = *keys;
	explicit_bzero(s->text, s->own.text_bytes);
	s->own.text_bytes = (uint32_t)keyring_format(keys, s->text);
	s->own.digest = digest_of(s->text, s->own.text_bytes);
	s->own.serial = keys->serial;
	s->changed = true;
	s->committed = false;
	for (uint8_t n = 0; n < NODES_MAX; n++)
		s->peer[n].wants = false;
}

/* `keys` is NULL if only the ballot changes. */
static void accept_value(struct key_sync *s, uint64_t ballot, const struct keyring *keys)
{
	if (keys)
		set_keys(s, keys);
	s->own.accepted = ballot;
	s->own.promised = max_u64(s->own.promised, ballot);
	state_changed(s);
}

/* Accepts this node's proposal. A file from 0.2.0 must not erase the cluster's history. */
static void accept_file(struct key_sync *s, uint64_t ballot, const struct keyring *file)
{
	struct keyring *next = &s->scratch;

	*next = *file;
	if (next->history_count == 0) {
		next->history_count = s->keys.history_count;
		memcpy(next->history, s->keys.history, sizeof(next->history));
	}
	accept_value(s, ballot, next);
	explicit_bzero(next, sizeof(*next));
}

/* Starts again from a file. It yields to any revision that a peer has accepted. */
static void restart_from(struct key_sync *s, const struct keyring *file)
{
	accept_value(s, 0, file);
	s->ballot = s->current_until_ns = 0;
	memset(s->peer, 0, sizeof(s->peer));
	for (uint8_t n = 0; n < NODES_MAX; n++)
		s->peer[n].manual_since_ns = s->now_ns;
}

bool key_sync_resume(struct keyring *keys, struct key_ballots *stored, const struct keyring *file,
		     uint64_t cluster, uint32_t incarnation)
{
	/* Release 0.2.0 advances the incarnation without storing it here. */
	bool downgraded = stored->cluster == cluster && stored->incarnation < incarnation;
	bool had_accepted = stored->accepted != 0;
	struct keyring next;

	/* A newly formatted node with an unrelated file belongs to another cluster. */
	if (!had_accepted || (incarnation == 0 && !key_history_is_related(file, keys))) {
		*keys = *file;
		stored->accepted = 0;
		return had_accepted;
	}
	if (!downgraded || file->fingerprint == stored->ignored || key_history_is_recorded(file) ||
	    key_history_compare(file, keys, false) != KEY_DIVERGED)
		return false;
	next = *file;
	key_history_supersede(&next, keys);
	*keys = next;
	explicit_bzero(&next, sizeof(next));
	return true;
}

void key_sync_init(struct key_sync *s, uint8_t node, const struct keyring *keys,
		   struct key_ballots stored, const uint8_t *seed)
{
	memset(s, 0, sizeof(*s));
	s->node = node;
	memcpy(s->generator.seed, seed, sizeof(s->generator.seed));
	crypto_generate(&s->generator, &s->instance, sizeof(s->instance));
	set_keys(s, keys);
	s->own.promised = stored.promised;
	s->own.accepted = stored.accepted;
}

void key_sync_begin(struct key_sync *s, const struct key_cluster *cluster, uint64_t now_ns)
{
	uint32_t manual = cluster->peers & cluster->alive & cluster->keyless;
	/* After a pause, the peers' silence was this process's own. */
	bool first = s->now_ns == 0 || now_ns - s->now_ns >= QUIET_NS;

	s->cluster = *cluster;
	s->now_ns = now_ns;
	if (first)
		s->changed_ns = now_ns;
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		struct key_peer *p = &s->peer[n];

		if (!(cluster->peers >> n & 1))
			memset(p, 0, sizeof(*p));
		if (first || !(manual >> n & 1))
			p->manual_since_ns = now_ns;
		if (now_ns - p->manual_since_ns >= QUIET_NS)
			p->speaks = false;
	}
}

/* ---- messages -------------------------------------------------------------------------------- */

/* Encrypts or decrypts `data` in place under a key of its own, and computes its tag. */
static void run_cipher(const uint8_t *secret, uint8_t *data, uint32_t bytes, bool encrypt,
		       uint8_t *tag)
{
	const struct cipher *cipher = crypto_portable();
	_Alignas(64) uint8_t state[8192];
	uint8_t key[CRYPTO_KEY_BYTES];

	must(cipher->state_bytes <= sizeof(state));
	crypto_derive(secret, "cairn key sync", data, SALT_BYTES, key, sizeof(key));
	cipher->expand(state, key);
	(encrypt ? cipher->encrypt : cipher->decrypt)(state, data, SALT_BYTES, SALT_BYTES + bytes,
						      tag);
}

/* Returns the secret that authenticates the message, or NULL. */
static const uint8_t *open_message(const struct key_sync *s, const struct key_mail *mail,
				   struct message *ret_message)
{
	const struct credential *c = &s->keys.node.credential;

	if (mail->bytes < SEAL_BYTES + HEADER_BYTES ||
	    mail->bytes > SEAL_BYTES + sizeof(*ret_message))
		return NULL;
	for (uint32_t i = 0; i < c->secret_count; i++) {
		struct key_mail copy = *mail;
		uint8_t tag[CRYPTO_TAG_BYTES];

		run_cipher(c->secret[i], copy.data, mail->bytes - SEAL_BYTES, false, tag);
		if (crypto_tags_equal(tag, mail->data + mail->bytes - sizeof(tag))) {
			memcpy(ret_message, copy.data + SALT_BYTES, mail->bytes - SEAL_BYTES);
			return c->secret[i];
		}
	}
	return NULL;
}

/* A peer with another revision may lack the newest secret, but has the one that it last used. */
static const uint8_t *secret_for(const struct key_sync *s, const struct key_peer *p)
{
	const struct credential *c = &s->keys.node.credential;

	return c->secret[c->secret_count > 1 && p->state.digest != s->own.digest &&
			 memcmp(p->secret, c->secret[1], sizeof(p->secret)) == 0];
}

static void on_chunk(struct key_sync *s, struct key_peer *p, const struct message *m,
		     uint32_t bytes)
{
	uint32_t line;

	if (m->state.digest != s->fetch.digest || m->offset != s->fetch.bytes ||
	    bytes > sizeof(s->fetch.text) - s->fetch.bytes)
		return;
	memcpy(s->fetch.text + s->fetch.bytes, m->data, bytes);
	s->fetch.bytes += bytes;
	p->due = true;
	if (s->fetch.bytes < m->state.text_bytes)
		return;
	if (digest_of(s->fetch.text, s->fetch.bytes) == s->fetch.digest &&
	    outranks(&m->state, &s->own) &&
	    !keyring_parse(s->fetch.text, s->fetch.bytes, &s->scratch, &line))
		accept_value(s, m->state.accepted, &s->scratch);
	explicit_bzero(s->fetch.text, s->fetch.bytes);
	explicit_bzero(&s->scratch, sizeof(s->scratch));
	s->fetch.digest = s->fetch.bytes = 0;
}

static void on_uses(struct key_sync *s, const uint8_t *data, uint32_t bytes)
{
	struct key_use use;

	for (uint32_t at = 0; at + sizeof(use) <= bytes; at += sizeof(use)) {
		uint64_t at_ns;
		int i;

		memcpy(&use, data + at, sizeof(use));
		at_ns = s->now_ns - min_u64(use.age_ms * MS, s->now_ns - 1);
		i = rotating_client(&s->keys, use.principal);
		if (i >= 0 && at_ns > s->use[i].at_ns)
			s->use[i] = (struct key_sighting) { at_ns, use.ip };
	}
}

void key_sync_receive(struct key_sync *s, uint8_t from, const struct key_mail *mail)
{
	struct key_peer *p = &s->peer[from];
	struct message m;
	const uint8_t *secret = s->cluster.peers >> from & 1 ? open_message(s, mail, &m) : NULL;
	uint32_t bytes = mail->bytes - SEAL_BYTES - (uint32_t)HEADER_BYTES;

	if (!secret || m.from != from || m.to != s->node ||
	    (m.instance == p->instance && m.stamp <= p->stamp))
		return;
	p->due |= m.instance != p->instance || (m.flags & MESSAGE_ASK);
	p->instance = m.instance;
	p->stamp = m.stamp;
	memcpy(p->secret, secret, sizeof(p->secret));
	/* Only a recent echo shows that the message is not a replay. */
	if (m.echo_instance != s->instance || s->now_ns - m.echo_stamp >= KEY_SYNC_LEASE_NS)
		return;
	p->state = m.state;
	p->echo_ns = m.echo_stamp;
	p->heard_ns = s->now_ns;
	p->speaks = true;
	p->unsaved = m.flags & MESSAGE_UNSAVED;
	p->wants = m.wanted_digest == s->own.digest && m.wanted_offset < s->own.text_bytes;
	p->wanted_offset = m.wanted_offset;
	p->due |= p->wants;
	if (p->wants || (m.flags & MESSAGE_CHUNK))
		s->busy_until_ns = s->now_ns + HEARTBEAT_NS;
	promise(s, m.state.promised);
	if (m.flags & MESSAGE_CHUNK)
		on_chunk(s, p, &m, bytes);
	else if (m.state.digest == s->own.digest)
		on_uses(s, m.data, bytes);
}

static struct key_use use_of(const struct key_sync *s, uint32_t client, struct key_sighting seen)
{
	return (struct key_use) {
		.ip = seen.ip,
		.age_ms = (uint32_t)min_u64((s->now_ns - seen.at_ns) / MS, UINT32_MAX),
		.principal = s->keys.client[client].credential.principal,
	};
}

/* Fills the message's data, and returns its length. */
static uint32_t put_data(struct key_sync *s, struct key_peer *p, struct message *m)
{
	uint32_t bytes = 0;

	if (p->wants) {
		p->wants = false;
		m->flags |= MESSAGE_CHUNK;
		m->offset = p->wanted_offset;
		bytes = min_u32(s->own.text_bytes - m->offset, CHUNK_BYTES);
		memcpy(m->data, s->text + m->offset, bytes);
		return bytes;
	}
	for (uint32_t n = 0; n < s->keys.client_count && bytes < CHUNK_BYTES; n++) {
		uint32_t i = p->use_cursor++ % s->keys.client_count;
		struct key_use use = use_of(s, i, s->own_use[i]);

		if (s->own_use[i].at_ns == 0)
			continue;
		memcpy(m->data + bytes, &use, sizeof(use));
		bytes += sizeof(use);
	}
	return bytes;
}

bool key_sync_output(struct key_sync *s, uint8_t to, struct key_mail *ret_mail)
{
	struct key_peer *p = &s->peer[to];
	uint64_t interval_ns = s->now_ns < s->busy_until_ns ? RESEND_NS : HEARTBEAT_NS;
	struct message m = { .instance = s->instance,
			     .stamp = s->now_ns,
			     .echo_instance = p->instance,
			     .echo_stamp = p->stamp,
			     .state = s->own,
			     .from = s->node,
			     .to = to };
	uint32_t bytes;

	if (!(s->cluster.peers >> to & 1) || (!p->due && s->now_ns - p->sent_ns < interval_ns))
		return false;
	p->due = false;
	p->sent_ns = s->now_ns;
	m.flags = (s->unsaved ? MESSAGE_UNSAVED : 0) | (is_heard(s, to) ? 0 : MESSAGE_ASK);
	if (to == s->fetch.from) {
		m.wanted_digest = s->fetch.digest;
		m.wanted_offset = s->fetch.bytes;
	}
	bytes = (uint32_t)HEADER_BYTES + put_data(s, p, &m);
	*ret_mail = (struct key_mail) { .bytes = bytes + SEAL_BYTES };
	crypto_generate(&s->generator, ret_mail->data, SALT_BYTES);
	memcpy(ret_mail->data + SALT_BYTES, &m, bytes);
	run_cipher(secret_for(s, p), ret_mail->data, bytes, true,
		   ret_mail->data + ret_mail->bytes - CRYPTO_TAG_BYTES);
	return true;
}

/* ---- agreement ------------------------------------------------------------------------------- */

/* Adopts the highest-ranking revision of the peers. */
static void catch_up(struct key_sync *s)
{
	const struct key_acceptor *best = &s->own;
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
			accept_value(s, best->accepted, NULL);
		return;
	}
	if (best->digest != s->fetch.digest) {
		s->fetch.digest = best->digest;
		s->fetch.bytes = 0;
		s->peer[from].due = true;
	}
	s->fetch.from = from;
	s->busy_until_ns = s->now_ns + HEARTBEAT_NS;
}

/*
 * Returns the bitmap of the nodes that have durably promised this ballot and no higher one. If
 * `accepted`, they must have accepted it. Otherwise, they must hold nothing that this node lacks.
 */
static uint32_t votes_for(const struct key_sync *s, uint64_t ballot, bool accepted)
{
	uint32_t nodes = 0;

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		const struct key_acceptor *a = n == s->node ? &s->own : &s->peer[n].state;
		bool has = a->accepted == ballot && a->digest == s->own.digest;

		if (!(n == s->node ? s->unsaved : s->peer[n].unsaved) && a->promised == ballot &&
		    (accepted ? has : !outranks(a, &s->own)))
			nodes |= 1u << n;
	}
	return nodes;
}

static uint64_t next_ballot(const struct key_sync *s)
{
	return ((s->own.promised >> NODE_BITS) + 1) << NODE_BITS | s->node;
}

/* Runs Paxos for `proposal`. With NULL, it completes or repeats an unfinished round. */
static void run_round(struct key_sync *s, const struct keyring *proposal)
{
	uint16_t jitter;

	if (s->ballot != 0 && s->ballot == s->own.promised && s->ballot > s->own.accepted) {
		if (s->unsaved || !is_quorum(s, votes_for(s, s->ballot, false)))
			return;
		if (proposal)
			accept_file(s, s->ballot, proposal);
		else
			accept_value(s, s->ballot, NULL);
		return;
	}
	if (!proposal && (s->committed || s->now_ns - s->changed_ns < QUIET_NS))
		return;
	/* Another node's round gets time to finish. */
	if (s->now_ns < s->round_ns || !is_quorum(s, reachable(s)) || s->fetch.digest != 0 ||
	    (s->own.promised > s->own.accepted && s->now_ns - s->changed_ns < QUIET_NS))
		return;
	crypto_generate(&s->generator, &jitter, sizeof(jitter));
	s->round_ns = s->now_ns + jitter % 200 * MS;
	s->ballot = next_ballot(s);
	promise(s, s->ballot);
}

/*
 * A committed revision is held by a majority. If a majority had no newer revision than this node at
 * some time, then neither had the cluster.
 */
static void renew_lease(struct key_sync *s)
{
	s->peer[s->node].confirmed_ns = s->now_ns;
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		struct key_peer *p = &s->peer[n];

		if (p->speaks &&
		    (p->state.digest == s->own.digest || !outranks(&p->state, &s->own)))
			p->confirmed_ns = max_u64(p->confirmed_ns, p->echo_ns);
		if (!(s->cluster.alive >> n & 1))
			continue;
		if ((s->cluster.keyless >> n & 1) && !s->keys.nodes_required)
			p->confirmed_ns = s->now_ns;
	}
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		uint64_t at_ns = s->peer[n].confirmed_ns;
		uint32_t nodes = 0;

		for (uint8_t other = 0; other < NODES_MAX; other++)
			nodes |= (uint32_t)(s->peer[other].confirmed_ns >= at_ns) << other;
		if (at_ns != 0 && is_quorum(s, nodes))
			s->current_until_ns =
				max_u64(s->current_until_ns, at_ns + KEY_SYNC_LEASE_NS);
	}
}

/* Handles a file that the cluster cannot vote on. Returns the file if it is to be proposed. */
static const struct keyring *consider(struct key_sync *s, const struct keyring *file)
{
	enum key_order order = key_history_compare(file, &s->keys, key_sync_manual(s) != 0);
	bool alone = s->cluster.alive == 0 && reachable(s) == 1u << s->node &&
		     !is_quorum(s, reachable(s));

	/* As at startup, the file has precedence over a revision that was never proposed. */
	if (order != KEY_SAME && s->own.accepted == 0 && alone)
		restart_from(s, file);
	else if (order != KEY_NEWER)
		return NULL;
	else if (credential_common_secrets(&file->node.credential, &s->keys.node.credential) == 0)
		restart_from(s, file);
	else if (is_manual(s) && s->fetch.digest == 0)
		accept_file(s, next_ballot(s), file);
	else
		return file;
	return NULL;
}

/* Where manual peers are needed for a majority, copying the revision is the administrator's job. */
static bool is_committed(const struct key_sync *s)
{
	uint32_t votes = votes_for(s, s->own.accepted, true);

	if (is_manual(s) && !s->unsaved)
		votes |= 1u << s->node | key_sync_manual(s);
	return s->own.accepted != 0 && is_quorum(s, votes);
}

void key_sync_advance(struct key_sync *s, const struct keyring *file)
{
	catch_up(s);
	run_round(s, file ? consider(s, file) : NULL);
	if (!s->committed && is_committed(s)) {
		s->committed = true;
		s->commit_ns = s->now_ns;
	}
	renew_lease(s);
}

/* ---- reporting ------------------------------------------------------------------------------- */

void key_sync_old_use(struct key_sync *s, uint16_t principal, uint32_t ip)
{
	int i = rotating_client(&s->keys, principal);

	if (i >= 0)
		s->own_use[i] = s->use[i] = (struct key_sighting) { s->now_ns, ip };
}

void key_sync_status(const struct key_sync *s, struct key_status *status)
{
	status->serial = s->own.serial;
	status->committed = s->committed;
	status->unsaved = s->unsaved;
	status->manual = key_sync_manual(s);
	status->lacking = 0;
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		bool has = status->manual >> n & 1
				   ? s->cluster.fingerprint[n] == s->keys.fingerprint
				   : s->peer[n].state.digest == s->own.digest;

		status->lacking |= (uint8_t)(s->cluster.peers & (uint32_t)!has << n);
	}
	status->settled = s->committed && ((status->lacking & ~status->manual) == 0 ||
					   s->now_ns - s->commit_ns >= SETTLE_NS);
	status->use_count = 0;
	for (uint32_t i = 0; i < s->keys.client_count; i++)
		if (s->use[i].at_ns != 0)
			status->use[status->use_count++] = use_of(s, i, s->use[i]);
}
