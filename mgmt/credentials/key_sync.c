/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/credentials/key_sync.h"

#include "mgmt/credentials/key_history.h"
#include "replication/core/time_units.h"

#define SETTLE_NS (PAXOS_LEASE_NS + 2 * PAXOS_HEARTBEAT_NS)

_Static_assert(sizeof(struct key_use) == 12, "no padding");

uint8_t key_sync_manual(const struct key_sync *s)
{
	uint32_t nodes = 0;

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (s->paxos.now_ns - s->manual_since_ns[n] >= PAXOS_QUIET_NS)
			nodes |= 1u << n;
	return (uint8_t)nodes;
}

/* Returns true if a majority is running, but too few of its nodes take part in this protocol. */
static bool is_manual(const struct key_sync *s)
{
	return !paxos_is_quorum(&s->paxos, paxos_reachable(&s->paxos)) &&
	       paxos_is_quorum(&s->paxos, paxos_reachable(&s->paxos) | key_sync_manual(s));
}

/* ---- the acceptor's state -------------------------------------------------------------------- */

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

static void set_keys(struct key_sync *s, const struct keyring *keys)
{
	carry_uses(s, keys, s->own_use);
	carry_uses(s, keys, s->use);
	s->keys = *keys;
	explicit_bzero(s->paxos.text, s->paxos.own.text_bytes);
	paxos_set_text(&s->paxos, (uint32_t)keyring_format(keys, s->paxos.text), keys->serial);
	s->changed = true;
}

/* Accepts this node's proposal. A file without a history must not erase the cluster's history. */
static void accept_file(struct key_sync *s, uint64_t ballot, const struct keyring *file)
{
	struct keyring *next = &s->scratch;

	*next = *file;
	if (next->history_count == 0) {
		next->history_count = s->keys.history_count;
		memcpy(next->history, s->keys.history, sizeof(next->history));
	}
	set_keys(s, next);
	paxos_accept(&s->paxos, ballot);
	explicit_bzero(next, sizeof(*next));
}

/* Starts again from a file. It yields to any revision that a peer has accepted. */
static void restart_from(struct key_sync *s, const struct keyring *file)
{
	set_keys(s, file);
	paxos_accept(&s->paxos, 0);
	s->paxos.ballot = s->paxos.current_until_ns = 0;
	memset(s->paxos.peer, 0, sizeof(s->paxos.peer));
	for (uint8_t n = 0; n < NODES_MAX; n++)
		s->manual_since_ns[n] = s->paxos.now_ns;
}

bool key_sync_resume(struct keyring *keys, struct key_ballots *stored, const struct keyring *file,
		     uint64_t cluster, uint32_t incarnation)
{
	bool had_accepted = stored->accepted != 0;

	/* Formatting and unsafe recovery start a new cluster from the surviving revisions. */
	if (incarnation == 0 || stored->cluster != cluster)
		stored->forgotten = 0;
	/* A newly formatted node with an unrelated file belongs to another cluster. */
	if (!had_accepted || (incarnation == 0 && !key_history_is_related(file, keys))) {
		*keys = *file;
		stored->accepted = 0;
		return had_accepted;
	}
	return false;
}

void key_sync_begin(struct key_sync *s, const struct key_cluster *cluster, uint64_t now_ns)
{
	uint32_t manual = cluster->peers & cluster->alive & cluster->keyless;
	bool first = paxos_begin(&s->paxos, cluster, now_ns);

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		if (first || !(manual >> n & 1))
			s->manual_since_ns[n] = now_ns;
		if (now_ns - s->manual_since_ns[n] >= PAXOS_QUIET_NS)
			s->paxos.peer[n].speaks = false;
	}
}

/* ---- messages -------------------------------------------------------------------------------- */

static void on_uses(struct paxos *r, const uint8_t *data, uint32_t bytes)
{
	struct key_sync *s = (struct key_sync *)r;
	struct key_use use;

	for (uint32_t at = 0; at + sizeof(use) <= bytes; at += sizeof(use)) {
		uint64_t at_ns;
		int i;

		memcpy(&use, data + at, sizeof(use));
		at_ns = s->paxos.now_ns - min_u64(use.age_ms * NSEC_PER_MSEC, s->paxos.now_ns - 1);
		i = rotating_client(&s->keys, use.principal);
		if (i >= 0 && at_ns > s->use[i].at_ns)
			s->use[i] = (struct key_sighting) { at_ns, use.ip };
	}
}

static struct key_use use_of(const struct key_sync *s, uint32_t client, struct key_sighting seen)
{
	return (struct key_use) {
		.ip = seen.ip,
		.age_ms = (uint32_t)min_u64((s->paxos.now_ns - seen.at_ns) / NSEC_PER_MSEC,
					    UINT32_MAX),
		.principal = s->keys.client[client].credential.principal,
	};
}

static uint32_t put_uses(struct paxos *r, uint8_t to, uint8_t *data)
{
	struct key_sync *s = (struct key_sync *)r;
	uint32_t bytes = 0;

	for (uint32_t n = 0; n < s->keys.client_count && bytes < PAXOS_CHUNK_BYTES; n++) {
		uint32_t i = s->use_cursor[to]++ % s->keys.client_count;
		struct key_use use = use_of(s, i, s->own_use[i]);

		if (s->own_use[i].at_ns == 0)
			continue;
		memcpy(data + bytes, &use, sizeof(use));
		bytes += sizeof(use);
	}
	return bytes;
}

static bool adopt(struct paxos *r, const char *text, uint32_t bytes)
{
	struct key_sync *s = (struct key_sync *)r;
	uint32_t line;
	bool valid = !keyring_parse(text, bytes, &s->scratch, &line);

	if (valid)
		set_keys(s, &s->scratch);
	explicit_bzero(&s->scratch, sizeof(s->scratch));
	return valid;
}

void key_sync_init(struct key_sync *s, uint8_t node, const struct keyring *keys,
		   struct key_ballots stored, const uint8_t *seed)
{
	static const struct paxos_kind kind = { "cairn key sync", adopt, put_uses, on_uses, false };

	memset(s, 0, sizeof(*s));
	paxos_init(&s->paxos, &kind, node, seed);
	s->paxos.credential = &s->keys.node.credential;
	set_keys(s, keys);
	s->paxos.own.promised = stored.promised;
	s->paxos.own.accepted = stored.accepted;
	s->paxos.has_forgotten = stored.forgotten & FORGOTTEN_KEYS;
}

/* ---- agreement ------------------------------------------------------------------------------- */

/* Handles a file that the cluster cannot vote on. Returns the file if it is to be proposed. */
static const struct keyring *consider(struct key_sync *s, const struct keyring *file)
{
	enum key_order order = key_history_compare(file, &s->keys, key_sync_manual(s) != 0);
	bool alone = s->paxos.cluster.alive == 0 &&
		     paxos_reachable(&s->paxos) == 1u << s->paxos.node &&
		     !paxos_is_quorum(&s->paxos, paxos_reachable(&s->paxos));

	/* As at startup, the file has precedence over a revision that was never proposed. */
	if (order != KEY_SAME && s->paxos.own.accepted == 0 && alone)
		restart_from(s, file);
	else if (order != KEY_NEWER)
		return NULL;
	else if (credential_common_secrets(&file->node.credential, &s->keys.node.credential) == 0)
		restart_from(s, file);
	else if (is_manual(s) && s->paxos.fetch.digest == 0 && !s->paxos.has_forgotten)
		accept_file(s, paxos_next_ballot(&s->paxos), file);
	else
		return file;
	return NULL;
}

/*
 * A peer's lease outlasts a revocation if its clock stops. Its requests take effect only with the
 * help of other nodes, so these refuse it from the time when that lease should have ended.
 */
static void fence_outdated_peers(struct key_sync *s)
{
	struct paxos *r = &s->paxos;

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		bool is_exempt = !(r->cluster.peers >> n & 1) || !s->keys.nodes_required;

		if (is_exempt || paxos_has_caught_up(r, n) || s->caught_up_ns[n] == 0) {
			s->caught_up_ns[n] = r->now_ns;
			r->fenced &= (uint8_t) ~(1u << n);
		} else if (r->committed && r->now_ns - s->caught_up_ns[n] >= PAXOS_LEASE_NS) {
			r->fenced |= (uint8_t)(1u << n);
		}
	}
}

/* Returns the bitmap of the peers that are not known to have this node's revision. */
static uint8_t lacking_peers(const struct key_sync *s)
{
	uint8_t manual = key_sync_manual(s), lacking = 0;

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		bool has = manual >> n & 1 ? s->paxos.cluster.fingerprint[n] == s->keys.fingerprint
					   : s->paxos.peer[n].state.digest == s->paxos.own.digest;

		lacking |= (uint8_t)(s->paxos.cluster.peers & (uint32_t)!has << n);
	}
	return lacking;
}

/* A Hermes write needs only the members, so only a member with the revision can fence it. */
static bool is_unfenced(const struct key_sync *s)
{
	uint8_t members = s->paxos.cluster.members;
	uint8_t outdated = lacking_peers(s) & (uint8_t)~key_sync_manual(s);

	return members != 0 && (members & ~outdated) == 0;
}

bool key_sync_has_missed_revision(const struct key_sync *s)
{
	return s->paxos.is_fenced;
}

void key_sync_advance(struct key_sync *s, const struct keyring *file)
{
	struct paxos *r = &s->paxos;
	uint32_t keyless = r->cluster.alive & r->cluster.keyless;

	paxos_catch_up(r);
	paxos_relearn(r, s->keys.nodes_required ? 0 : keyless);
	file = file ? consider(s, file) : NULL;
	if (paxos_run_round(r, file != NULL) && file)
		accept_file(s, r->ballot, file);
	/* Where manual peers are needed for a majority, the administrator copies the revision. */
	paxos_conclude(r, is_manual(s) && !r->unsaved ? 1u << r->node | key_sync_manual(s) : 0,
		       s->keys.nodes_required ? 0 : keyless);
	fence_outdated_peers(s);
	if (is_unfenced(s))
		s->unfenced_ns = r->now_ns;
	/* A process that is fenced before its first lease has admitted nothing. */
	r->is_fenced &= s->has_served;
	s->has_served |= r->current_until_ns != 0;
}

/* ---- reporting ------------------------------------------------------------------------------- */

void key_sync_old_use(struct key_sync *s, uint16_t principal, uint32_t ip)
{
	int i = rotating_client(&s->keys, principal);

	if (i >= 0)
		s->own_use[i] = s->use[i] = (struct key_sighting) { s->paxos.now_ns, ip };
}

void key_sync_status(const struct key_sync *s, struct key_status *status)
{
	uint64_t waited_ns = s->paxos.now_ns - max_u64(s->paxos.commit_ns, s->unfenced_ns);

	status->serial = s->paxos.own.serial;
	status->committed = s->paxos.committed;
	status->unsaved = s->paxos.unsaved;
	status->manual = key_sync_manual(s);
	status->lacking = lacking_peers(s);
	status->settled = s->paxos.committed &&
			  ((status->lacking & ~status->manual) == 0 || waited_ns >= SETTLE_NS);
	status->use_count = 0;
	for (uint32_t i = 0; i < s->keys.client_count; i++)
		if (s->use[i].at_ns != 0)
			status->use[status->use_count++] = use_of(s, i, s->use[i]);
}
