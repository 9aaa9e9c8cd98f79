/* SPDX-License-Identifier: Apache-2.0 */
/*
 * What nodes and clients say to each other, judged in the moment they say it. All updates enter
 * the ledger here: H-UNIQUE-TS, H-REPLAY-SAME, H-RMW-EXCL, S-ONCE and S-EVICT come by the way. VAL
 * acts on exactly its own timestamp: what breaks that shows as H-AGREE, H-COMMIT-ALL or S-LIN.
 */
#include <stdlib.h>

#include "dataplane/client/core/merge.h"
#include "replication/core/crc.h"
#include "replication/core/wire/list.h"
#include "replication/core/wire/squeeze.h"
#include "replication/hermes/manifest.h"
#include "replication/replica_inspect.h"
#include "tests/sim/sim.h"

#define REQUEST_SLOTS (16 * SIM_OPS_MAX) /* what was refused is asked again under a new id */
#define OPS	      1024u /* a replica runs at once, at most, in the simulator's plans */
#define EPOCHS_KEPT   32u   /* how far a coordinator may be behind those who acknowledge */
#define SHARDS	      8u    /* of the simulator's plans, at most */
#define SESSIONS      64u   /* of a replica, at most, likewise */
#define UDP_LENGTH_AT 38u
#define IP_TARGET_END 33u /* last byte of it: node + 1 */

/* The newest ts a node has acknowledged of a key, by epoch. */
struct promise {
	uint32_t epoch;
	struct op_ts ts;
};

/* What the ACKs of a coordinator's op are about; the low bits of its id are its place. */
struct op_id {
	uint64_t id;
	uint32_t key;
};

/* One client request, and what nodes answered. */
struct request {
	uint64_t id; /* 0: free */
	uint8_t client, shard, type, key;
	bool ok;
	uint8_t asked_early;	      /* bitmap of the nodes that it was sent to before the OK */
	struct op_ts ts;	      /* of the OK */
	uint64_t number;	      /* INCR's */
	uint32_t answered[NODES_MAX]; /* incarnation that gave a definite answer; its status: */
	uint8_t status[NODES_MAX];
	uint32_t evicted[NODES_MAX]; /* incarnation that said EVICTED */
	uint32_t lives[NODES_MAX];   /* sim_renew_note */
	uint64_t first_ns;
	struct op_ts floor; /* the key's newest acknowledged version when it was first sent */
};

/* Whose session it is. The low bits of its number are its place. */
struct session_owner {
	uint64_t session;
	uint32_t client;
};

struct sent_manifest {
	struct op_ts ts;
	uint32_t count;
	struct manifest_item item[COMBINE_MAX];
};

struct sim_watch {
	struct promise promise[NODES_MAX][SIM_KEYS_MAX][EPOCHS_KEPT];
	struct op_ts kept[NODES_MAX][SIM_KEYS_MAX]; /* promised to be on its disk */
	struct op_id op_id[NODES_MAX][SHARDS][OPS];
	uint64_t client_number[SIM_CLIENTS_MAX][SHARDS];
	struct session_owner owner[NODES_MAX][SHARDS][SESSIONS];
	struct sent_manifest manifest[NODES_MAX][NODES_MAX][SHARDS]; /* the latest on each link */
	uint32_t requests;
	struct request *used[REQUEST_SLOTS]; /* a reset clears only these, not the whole table */
	struct request request[REQUEST_SLOTS];
	struct sim_ledger *ledger;
};

struct sim_watch *sim_watch_create(void)
{
	struct sim_watch *w = calloc(1, sizeof(*w));

	if (!w)
		return NULL;
	w->ledger = calloc(1, sim_ledger_bytes());
	if (w->ledger)
		return w;
	free(w);
	return NULL;
}

void sim_watch_destroy(struct sim_watch *w)
{
	if (w)
		free(w->ledger);
	free(w);
}

void sim_watch_reset(struct sim_watch *w)
{
	for (uint32_t i = 0; i < w->requests; i++)
		*w->used[i] = (struct request) { 0 };
	memset(w, 0, offsetof(struct sim_watch, used));
	sim_ledger_reset(w->ledger);
}

struct sim_ledger *sim_watch_ledger(struct sim_watch *w)
{
	return w->ledger;
}

static const char *ts_text(char out[48], struct op_ts ts)
{
	snprintf(out, 48, "%llu.%u.%u", (unsigned long long)ts.version, writer_node(ts.writer),
		 writer_incarnation(ts.writer));
	return out;
}

/* ---- who holds what -------------------------------------------------------------------------- */

/* holds: the node's store has this update of the key or a newer one, or forgot a tombstone. */
static bool holds(struct sim *s, uint8_t node, uint32_t key, struct op_ts ts)
{
	const struct replica *r = sim_node_replica(s, node, s->key[key].shard);
	const struct entry *e = sim_node_entry(s, node, key);

	if (e && sim_node_trusts(r, e) && op_ts_compare(entry_ts(e), ts) >= 0)
		return true;
	return sim_ledger_forgotten(s, key, ts, replica_status(r).floor);
}

/*
 * forgot_at_once: a node that is alone deletes a key and forgets that in one round: an answer to an
 * older update leaves just before the delete's own, which shows that it was committed.
 */
static bool forgot_at_once(struct sim *s, uint8_t node, uint32_t key, struct op_ts ts)
{
	const struct replica *r = sim_node_replica(s, node, s->key[key].shard);

	return replica_view(r)->members == 1u << node && !sim_node_entry(s, node, key) &&
	       replica_status(r).floor > ts.version;
}

/*
 * check_members: H-COMMIT-ALL: what `node` calls committed, every live member of its view has. A
 * member that is another incarnation by now is about to be excluded.
 */
static void check_members(struct sim *s, uint8_t node, uint32_t key, struct op_ts ts,
			  const char *why)
{
	const struct view *v = replica_view(sim_node_replica(s, node, s->key[key].shard));
	char text[48];

	for (uint8_t m = 0; m < s->plan.nodes; m++) {
		if (!(v->members >> m & 1) || !sim_node_holds(s, m))
			continue;
		/* One that has been left out meanwhile may have begun anew. */
		if (v->incarnation[m] != s->node[m].incarnation || !sim_view_member(s, m))
			continue;
		if (sim_damage_is_pending(s, m, s->key[key].shard))
			continue;
		if (!holds(s, m, key, ts) && !forgot_at_once(s, m, key, ts))
			sim_violation(s,
				      "H-COMMIT-ALL: node %u %s of key %u at %s, but node %u "
				      "does not have it",
				      node, why, key, ts_text(text, ts), m);
	}
}

static void commit(struct sim *s, uint8_t node, uint32_t key, struct op_ts ts, const char *why)
{
	if (!sim_is_raft(s))
		check_members(s, node, key, ts, why);
	sim_ledger_commit(s, key, ts);
}

static void keep(struct sim *s, uint8_t node, uint32_t key, struct op_ts ts)
{
	struct op_ts *kept = &s->watch->kept[node][key];

	if (op_ts_compare(ts, *kept) > 0)
		*kept = ts;
}

/* key_named: the key's number, which its text contains; SIM_NONE: nobody's key. */
static uint32_t key_named(const struct sim *s, const struct wire_message *m)
{
	uint32_t index = 0;

	for (uint32_t i = 0; i < m->key_bytes; i++) {
		if (m->key[i] >= '0' && m->key[i] <= '9')
			index = index * 10 + m->key[i] - '0';
	}
	if (index >= s->plan.keys || s->key[index].bytes != m->key_bytes ||
	    memcmp(s->key[index].text, m->key, m->key_bytes) != 0)
		return SIM_NONE;
	return index;
}

static bool is_aside(const struct sim *s, const struct wire_message *m)
{
	return sim_is_aside(s, m->key, m->key_bytes);
}

/* ---- between nodes --------------------------------------------------------------------------- */

static struct op_id *op_id_at(struct sim *s, uint8_t node, uint16_t shard, uint64_t id)
{
	return &s->watch->op_id[node][shard % SHARDS][id % OPS];
}

/* key_acked: what an ACK is about: it names the coordinator's op. */
static uint32_t key_acked(struct sim *s, const struct wire_header *h, const struct wire_message *m)
{
	const struct op_id *id = op_id_at(s, h->to, h->shard, m->id);

	return m->id != 0 && id->id == m->id ? id->key : SIM_NONE;
}

static struct sent_manifest *manifest_on_link(struct sim *s, const struct wire_header *h)
{
	return &s->watch->manifest[h->from][h->to][h->shard % SHARDS];
}

static void on_manifest(struct sim *s, const struct wire_header *h, const struct wire_message *m)
{
	struct sent_manifest *f = manifest_on_link(s, h);

	if (m->id != 0) { /* a fragment, of the sequence record's */
		s->wide_batches += (uint32_t)m->id == 0;
		return;
	}
	f->ts = m->ts;
	f->count = m->value_bytes / WIRE_MANIFEST_ITEM_BYTES;
	memcpy(f->item, m->value, m->value_bytes);
}

/* Enters the earlier requests of a combined update in the ledger, and completes the last one. */
static void see_combined(struct sim *s, const struct wire_header *h, struct sim_update *last)
{
	struct sent_manifest *f = manifest_on_link(s, h);

	if (!op_ts_same(f->ts, last->ts))
		return; /* the node could not send the manifest */
	for (uint32_t i = 0; i + 1 < f->count; i++) {
		struct sim_update u = { .ts = manifest_item_ts(f->ts, f->count, i),
					.request_id = f->item[i].request_id,
					.key = last->key,
					.joined = i != 0 };

		sim_ledger_see(s, h->from, &u);
	}
	last->request_id = f->item[f->count - 1].request_id;
	last->joined = f->count > 1;
	f->ts.version = 0;
}

/* on_update: INV, COPY. */
static void on_update(struct sim *s, uint8_t node, const struct wire_header *h,
		      const struct wire_message *m)
{
	uint32_t key = key_named(s, m);
	struct sim_update u = {
		.ts = m->ts,
		.hash = (uint64_t)crc32c(m->value, m->value_bytes) << 32 | m->value_bytes,
		.request_id = m->request_id,
		.base = m->prior,
		.flags = m->flags & (WIRE_RMW | WIRE_TOMBSTONE),
	};
	struct op_ts base = entry_base_ts(m->flags, m->ts.version, m->prior);

	if (key == SIM_NONE) {
		sim_violation(s, "node %u sends an update of a key nobody ever used", node);
		return;
	}
	if ((m->flags & WIRE_STUB) && !(m->flags & WIRE_TOMBSTONE)) /* it says so itself */
		u.hash = (uint64_t)load_u32(m->value) << 32 | load_u32(m->value + 4);
	u.key = (uint8_t)key;
	if (m->ts.version == 0)
		return;
	if (manifest_is_named(m))
		see_combined(s, h, &u);
	sim_ledger_see(s, node, &u);
	if (m->type != WIRE_INV)
		return;
	if (m->prior != 0 && base.version != 0)
		commit(s, node, key, base, "builds on the update");
	if ((m->id & WIRE_OP_NONE) != WIRE_OP_NONE)
		*op_id_at(s, node, h->shard, m->id) = (struct op_id) { m->id, key };
}

static struct promise *promise_find(struct sim *s, uint8_t node, uint32_t key, uint32_t epoch)
{
	struct promise *p = s->watch->promise[node][key];

	for (uint32_t i = 0; i < EPOCHS_KEPT; i++)
		if (p[i].epoch == epoch)
			return &p[i];
	return NULL;
}

static void promise_make(struct sim *s, uint8_t node, uint32_t key, uint32_t epoch, struct op_ts ts)
{
	struct promise *all = s->watch->promise[node][key];
	struct promise *p = promise_find(s, node, key, epoch);

	if (!p) {
		memmove(all + 1, all, (EPOCHS_KEPT - 1) * sizeof(*all));
		all[0] = (struct promise) { .epoch = epoch };
		p = all;
	}
	if (op_ts_compare(ts, p->ts) > 0)
		p->ts = ts;
}

/* promised: it has acknowledged this ts of the key, or a newer one, in the epoch. */
static bool promised(struct sim *s, uint8_t node, uint32_t key, uint32_t epoch, struct op_ts ts)
{
	const struct promise *p = promise_find(s, node, key, epoch);

	if (p)
		return op_ts_compare(p->ts, ts) >= 0;
	/* So long ago that it may be forgotten here. */
	return s->watch->promise[node][key][EPOCHS_KEPT - 1].epoch != 0;
}

/* on_ack: a promise to hold it durably; kept is compared when the node comes back (W-PREFIX). */
static void on_ack(struct sim *s, uint8_t node, const struct wire_header *h,
		   const struct wire_message *m)
{
	uint32_t key = key_acked(s, h, m);
	char text[48];

	if (key == SIM_NONE)
		return;
	if (!holds(s, node, key, m->ts))
		sim_violation(s,
			      "H-COMMIT-ALL: node %u acknowledges key %u at %s and does not "
			      "have it",
			      node, key, ts_text(text, m->ts));
	keep(s, node, key, m->ts);
	promise_make(s, node, key, h->epoch, m->ts);
}

/*
 * on_val: the commit. H-COMMIT-ALL, H-ACK-EPOCH: everybody else of the epoch's write set has
 * acknowledged this ts, or a newer one, in this very epoch. In a read-only view, a VAL instead
 * repeats an earlier commit.
 */
static void on_val(struct sim *s, uint8_t node, const struct wire_header *h,
		   const struct wire_message *m)
{
	const struct view *v = sim_view_of(s, h->epoch);
	uint32_t key = key_named(s, m);
	char text[48];

	if (key == SIM_NONE || !v) {
		sim_violation(s, "node %u sends a VAL of no key or in no view", node);
		return;
	}
	if (v->read_only && !sim_ledger_committed(s, key, m->ts))
		sim_violation(s, "M-MIN-SIZE: node %u commits key %u at %s in a read-only view",
			      node, key, ts_text(text, m->ts));
	for (uint8_t n = 0; n < s->plan.nodes && !v->read_only; n++) {
		if (n == node || !(view_write_set(v) >> n & 1))
			continue;
		if (!promised(s, n, key, h->epoch, m->ts))
			sim_violation(s,
				      "H-ACK-EPOCH: node %u validates key %u at %s, which node "
				      "%u has not acknowledged in epoch %#x",
				      node, key, ts_text(text, m->ts), n, h->epoch);
	}
	/* A shadow may repeat a commit that it learned from its donor and has yet to log. */
	if (!v->read_only || !(v->shadows >> node & 1))
		keep(s, node, key, m->ts);
	commit(s, node, key, m->ts, "validates the update");
}

static void peer_frame(struct sim *s, uint8_t node, const struct wire_header *h,
		       const struct wire_message *m)
{
	if (m->type != WIRE_HELLO && m->type != WIRE_CLOCKS && m->type != WIRE_VERIFY)
		s->talked_ns = s->now_ns;
	if ((m->type == WIRE_INV || m->type == WIRE_COPY || m->type == WIRE_VAL) && is_aside(s, m))
		return;
	if (m->type == WIRE_INV || m->type == WIRE_COPY)
		on_update(s, node, h, m);
	else if (m->type == WIRE_MANIFEST)
		on_manifest(s, h, m);
	else if (m->type == WIRE_ACK)
		on_ack(s, node, h, m);
	else if (m->type == WIRE_VAL)
		on_val(s, node, h, m);
}

/* ---- clients --------------------------------------------------------------------------------- */

static struct request *request_find(struct sim *s, uint32_t client, uint16_t shard, uint64_t id)
{
	for (uint64_t at = rng_mix(id << 16 | shard << 8 | client);; at++) {
		struct request *q = &s->watch->request[at % REQUEST_SLOTS];

		if (q->id == 0 || (q->id == id && q->client == client && q->shard == shard))
			return q;
	}
}

static void request_frame(struct sim *s, uint32_t client, const struct wire_header *h,
			  const struct wire_message *m)
{
	struct request *q;
	uint32_t key;

	if (m->type == WIRE_OPEN) {
		s->watch->client_number[client][h->shard % SHARDS] = m->id;
		return;
	}
	if (is_aside(s, m) || m->type == WIRE_CHANGES)
		return;
	key = m->type == WIRE_SCAN ? 0 : key_named(s, m);
	q = request_find(s, client, h->shard, m->id);
	if (q->id == 0) {
		*q = (struct request) { .id = m->id,
					.client = (uint8_t)client,
					.shard = (uint8_t)h->shard,
					.type = (uint8_t)m->type,
					.key = (uint8_t)key };
		q->first_ns = sim_first_attempt_ns(s, client, h->shard, m->id);
		q->floor = s->key[key % SIM_KEYS_MAX].acked;
		sim_renew_note(s, q->lives);
		s->watch->used[s->watch->requests] = q;
		must(++s->watch->requests < REQUEST_SLOTS / 8 * 7);
	}
	if (!q->ok && h->to < NODES_MAX)
		q->asked_early |= sim_bit(h->to);
	if (q->key != key || q->type != m->type)
		sim_violation(s, "client %u uses request id %llu for two requests", client,
			      (unsigned long long)m->id);
}

/* The checks treat each key of a merged read as a GET with this request ID. */
static uint64_t merged_id(uint64_t id, uint32_t index)
{
	return id ^ (index + 1ull) << 48;
}

static void merged_request(struct sim *s, uint32_t client, const struct wire_header *h,
			   const struct wire_message *m)
{
	for (uint32_t i = 0, at = 0; at < m->value_bytes; i++) {
		struct get_many_key key = get_many_next_key(m->value, &at);

		request_frame(s, client, h,
			      &(struct wire_message) { .type = WIRE_GET,
						       .id = merged_id(m->id, i),
						       .key = key.data,
						       .key_bytes = key.bytes });
	}
}

/* client_of: which client has this number at this shard; SIM_NONE: nobody. */
static uint32_t client_of(const struct sim *s, uint16_t shard, uint64_t number)
{
	for (uint32_t c = 0; c < s->plan.clients; c++)
		if (s->watch->client_number[c][shard % SHARDS] == number)
			return c;
	return SIM_NONE;
}

bool sim_watch_evicted(struct sim *s, uint8_t node, uint32_t incarnation, uint32_t key,
		       const struct request_id *request_id)
{
	uint16_t shard = s->key[key].shard;
	uint32_t client =
		request_id->client != 0 ? client_of(s, shard, request_id->client) : SIM_NONE;

	return client != SIM_NONE &&
	       request_find(s, client, shard, request_id->request)->evicted[node] == incarnation;
}

/* is_definite: the answer says what the request did or found. */
static bool is_definite(enum status status)
{
	return status == STATUS_OK || status == STATUS_NOT_FOUND || status == STATUS_CONFLICT ||
	       status == STATUS_NOT_A_NUMBER || status == STATUS_OVERFLOW;
}

/*
 * H-READ-VALID: no response is older than what was acknowledged before the request was sent, even
 * if the client no longer waits for it. A physical Hermes node responds only while it has a lease.
 */
static void on_read(struct sim *s, uint8_t node, const struct request *q,
		    const struct wire_message *m)
{
	const struct replica *r = sim_node_replica(s, node, q->shard);

	if (m->status != STATUS_OK && m->status != STATUS_NOT_FOUND)
		return;
	if (q->type == WIRE_GET && m->ts.writer != 0 && op_ts_compare(m->ts, q->floor) < 0)
		sim_violation(s,
			      "H-READ-VALID: node %u returns version %llu of key %u, but %llu was "
			      "acknowledged before the request was sent",
			      node, (unsigned long long)m->ts.version, q->key,
			      (unsigned long long)q->floor.version);
	if (sim_is_raft(s) || sim_node_is_virtual(s, node))
		return;
	if (sim_node_clock(s, node) >= replica_lease_end_ns(r) ||
	    !(replica_view(r)->members >> node & 1))
		sim_violation(s, "H-READ-VALID: node %u answers a read of key %u without a lease",
			      node, q->key);
}

/* is_read_only: the shard's view had too few members when the node's round began (M-MIN-SIZE). */
static bool is_read_only(const struct sim *s, uint8_t node, uint16_t shard)
{
	const struct view *v = sim_view_of(s, s->service.node[node].shard_epoch[shard]);

	/* With the raft engine a majority of the voters is what counts. */
	return v && v->read_only && !sim_is_raft(s);
}

/*
 * Whether every peer in one of the node's writable views has acknowledged the update or a newer
 * one. An overtaken write commits without a VAL, and its reply may leave several views later. In
 * any view but the last, an acknowledgment that the checker has forgotten does not count.
 */
static bool was_replicated(struct sim *s, uint8_t node, const struct request *q, struct op_ts ts)
{
	bool is_last = true;

	for (uint32_t epoch = s->service.node[node].shard_epoch[q->shard]; epoch != 0; epoch--) {
		const struct view *v = sim_view_of(s, epoch);
		uint8_t peers = v ? view_write_set(v) & (uint8_t)~sim_bit(node) : 0;
		uint8_t acknowledged = 0;

		if (!v || v->read_only)
			continue;
		for (uint8_t n = 0; n < s->plan.nodes; n++)
			if (promised(s, n, q->key, v->epoch, ts) &&
			    (is_last || promise_find(s, n, q->key, v->epoch)))
				acknowledged |= sim_bit(n);
		if (peers != 0 && (peers & ~acknowledged) == 0)
			return true;
		is_last = false;
	}
	return false;
}

/*
 * is_late: a refusal that a majority has confirmed was true then. It may leave when its node is out
 * and another one has executed the request since: for clients it settles nothing (retry.c, rule 3).
 */
static bool is_late(const struct sim *s, uint8_t node, const struct request *q)
{
	return sim_node_is_virtual(s, node) && !sim_is_raft(s) && !sim_view_member(s, node) &&
	       (q->asked_early & sim_bit(node));
}

/* on_update_answer: S-CACHE: one request, one answer; OK is the same wherever it is asked for. */
static void on_update_answer(struct sim *s, uint8_t node, struct request *q,
			     const struct wire_message *m)
{
	uint64_t number = m->value_bytes == 8 ? load_u64(m->value) : 0;
	const struct entry *e = sim_node_entry(s, node, q->key);
	bool again = q->answered[node] == s->node[node].incarnation;
	char first[48], second[48];

	if (m->status == STATUS_EVICTED) {
		q->evicted[node] = s->node[node].incarnation;
		sim_renew_evicted(s, node, q->client, q->key, q->first_ns, q->lives[node]);
	}
	if (!is_definite((enum status)m->status))
		return;
	if (again && q->status[node] != m->status)
		sim_violation(s,
			      "S-CACHE: node %u answers request %llu of client %u with %s, "
			      "after %s",
			      node, (unsigned long long)q->id, q->client,
			      status_name((enum status)m->status),
			      status_name((enum status)q->status[node]));
	if (q->ok && m->status == STATUS_OK &&
	    (op_ts_compare(q->ts, m->ts) != 0 || q->number != number))
		sim_violation(s,
			      "S-CACHE: request %llu of client %u is answered OK at %s by node "
			      "%u, and was at %s",
			      (unsigned long long)q->id, q->client, ts_text(second, m->ts), node,
			      ts_text(first, q->ts));
	if (q->ok && m->status != STATUS_OK && !again && !is_late(s, node, q))
		sim_violation(s,
			      "S-ONCE: node %u answers request %llu of client %u with %s, which "
			      "took effect before",
			      node, (unsigned long long)q->id, q->client,
			      status_name((enum status)m->status));
	q->answered[node] = s->node[node].incarnation;
	q->status[node] = m->status;
	if (m->status != STATUS_OK || q->ok)
		return;
	if (is_read_only(s, node, q->shard) && !sim_ledger_committed(s, q->key, m->ts) &&
	    !was_replicated(s, node, q, m->ts))
		sim_violation(s,
			      "M-MIN-SIZE: node %u acknowledges an update of key %u while there "
			      "are too few members",
			      node, q->key);
	q->ok = true;
	q->ts = m->ts;
	q->number = number;
	/*
	 * Stores are looked at now and then, and frames leave when a round ends: a tombstone may
	 * have come and gone in between (a member that is alone may collect it in the round in
	 * which it installs the next view). That it was there the answer itself says; that who
	 * lacks it has forgotten it, and not missed it, is still asked of its floor
	 * (sim_ledger_forgotten).
	 */
	if (e && op_ts_compare(entry_ts(e), m->ts) == 0)
		sim_ledger_see_entry(s, node, q->key, e);
	else if (q->type == WIRE_DEL || q->type == WIRE_DELV)
		sim_ledger_deleted(s, q->key, m->ts);
	commit(s, node, q->key, m->ts, "acknowledges the update");
}

static void merged_reply(struct sim *s, uint8_t node, uint32_t client, uint16_t shard,
			 const struct wire_message *m)
{
	for (uint32_t i = m->ts.writer, at = GET_MANY_HEAD_BYTES; at < m->value_bytes; i++) {
		struct request q = *request_find(s, client, shard, merged_id(m->id, i));
		struct wire_message result = { .type = WIRE_RESULT };
		const uint8_t *item = m->value + at;

		if (item[0] == GET_MANY_SKIPPED) {
			at++;
			continue;
		}
		at += item[0] == GET_MANY_TIMED ? GET_MANY_TIMED_BYTES : GET_MANY_PLAIN_BYTES;
		result.status = item[0] == GET_MANY_NOT_FOUND ? STATUS_NOT_FOUND : STATUS_OK;
		result.ts = (struct op_ts) { load_u64(item + 1), load_u32(item + 9) };
		result.value = m->value + at;
		result.value_bytes = load_u16(item + 13);
		at += result.value_bytes;
		s->ops_merged++;
		if (q.id == 0)
			continue; /* a key of another workload */
		q.shard = (uint8_t)s->key[q.key].shard;
		on_read(s, node, &q, &result);
	}
}

/* Clients learn of an election from the term in a leader hint. The node may have a later one. */
static void check_hint(struct sim *s, uint8_t node, uint16_t shard, const struct wire_message *m)
{
	uint8_t hint = (uint8_t)(m->prior >> WIRE_LEADER_SHIFT);
	uint32_t term = m->prior >> WIRE_TERM_SHIFT, current;

	if (!sim_is_raft(s) || m->type != WIRE_RESULT || hint == 0 || hint > NODES_MAX)
		return;
	current = raft_term(replica_raft(sim_node_replica(s, node, shard)));
	if (current <= UINT16_MAX && (term == 0 || term > current))
		sim_violation(s, "K-AUDIT: node %u names term %u in term %u", node, term, current);
}

/* reply_frame: it names the session; the address may be one that the wire has damaged. */
static void reply_frame(struct sim *s, uint8_t node, const struct wire_header *h,
			const struct wire_message *m)
{
	struct session_owner *owner =
		&s->watch->owner[node][h->shard % SHARDS][h->session % SESSIONS];
	struct request *q;

	check_hint(s, node, h->shard, m);
	if (m->type == WIRE_OPENED) {
		*owner = (struct session_owner) { h->session, client_of(s, h->shard, m->id) };
		return;
	}
	if (owner->session != h->session || owner->client == SIM_NONE)
		return;
	if (m->id & MERGE_ID) {
		if (m->type == WIRE_VALUES)
			merged_reply(s, node, owner->client, h->shard, m);
		return;
	}
	q = request_find(s, owner->client, h->shard, m->id);
	if (q->id == 0 &&
	    (s->plan.ballast != 0 || s->plan.edits_ms != 0 || s->probe.count != 0 ||
	     s->plan.txn_think_ns != 0 || s->availability.start_ns != 0 || s->plan.logs))
		return; /* what it was about is not written down for so many */
	if (q->id == 0)
		sim_violation(s, "node %u answers what client %u never asked", node, owner->client);
	else if (q->type == WIRE_GET || (q->type == WIRE_SCAN && m->value_bytes == 0))
		on_read(s, node, q, m); /* only the beginning of a scan is one */
	else if (q->type != WIRE_SCAN)
		on_update_answer(s, node, q, m);
}

/* ---- the door -------------------------------------------------------------------------------- */

/* is_about_body: it promises nothing: a wrong piece shows in the value (B-WHOLE, S-LIN). */
static bool is_about_body(const struct wire_message *m)
{
	return m->type == WIRE_WANT || m->type == WIRE_PIECE;
}

static void message(struct sim *s, uint16_t port, const struct wire_header *h,
		    const struct wire_message *m)
{
	switch (h->kind) {
	case WIRE_PEER:
		peer_frame(s, (uint8_t)port, h, m);
		return;
	case WIRE_REQUEST:
		if (is_about_body(m))
			return;
		if (m->type == WIRE_GET_MANY && (m->flags & GET_MANY_MERGED))
			merged_request(s, port - s->plan.nodes, h, m);
		else
			request_frame(s, port - s->plan.nodes, h, m);
		return;
	case WIRE_REPLY:
		if (is_about_body(m))
			return;
		reply_frame(s, (uint8_t)port, h, m);
		return;
	case WIRE_RAFT:
	case WIRE_PATH:
		break; /* raft_messages, and what has no messages */
	}
}

/* raft_messages: M-IDENT: nobody speaks for another disk. */
static void raft_messages(struct sim *s, uint16_t port, const struct wire_header *h,
			  const uint8_t *payload, uint32_t length)
{
	uint32_t group = h->shard == WIRE_SHARD_VIEW ? SIM_GROUP_VIEW : h->shard + 1u;
	uint32_t offset = WIRE_HEADER_BYTES;
	struct raft_message m;

	if (h->disk_id != s->service.node[port].disk_id)
		sim_violation(s, "M-IDENT: node %u speaks for disk %x, and has %x", port,
			      h->disk_id, s->service.node[port].disk_id);
	while (offset < length && !s->violated) {
		if (raft_message_decode(payload, length, &offset, &m) != WIRE_OK) {
			sim_violation(s, "port %u sends a Raft message that is none", port);
			return;
		}
		if (m.type < RAFT_TYPE_USER)
			sim_raft_frame(s, (uint8_t)port, h, group, &m);
	}
}

/*
 * unfold: what was left out of a frame for a small way, as its receiver fills it in. false: it was
 * for a disk that the receiver does not have any more, or it is the tail of a split frame.
 */
static bool unfold(const struct sim *s, const uint8_t *data, uint8_t *room, const uint8_t **payload,
		   uint32_t *length)
{
	struct squeeze_receiver self = { .node = data[IP_TARGET_END] - 1 };
	static _Thread_local struct squeeze_tails tails;
	struct wire_header h;

	if (squeeze_is_tail(*payload, *length)) {
		squeeze_keep_tail(&tails, *payload);
		return false;
	}
	if (!squeeze_is(*payload, *length) || self.node >= s->plan.nodes)
		return true;
	self.cluster = s->node[self.node].cluster;
	self.disk_id = s->service.node[self.node].disk_id;
	*length = squeeze_is_head(*payload) ? squeeze_join(&tails, *payload, *length, room)
					    : squeeze_expand(*payload, *length, &self, room);
	*payload = room;
	return wire_header_decode(room, *length, &h) != WIRE_BAD_CHECKSUM;
}

void sim_watch_frame(void *sim, uint16_t port, const uint8_t *data, uint32_t bytes)
{
	uint8_t room[FRAME_PAYLOAD_MAX];
	struct sim *s = sim;
	const uint8_t *payload = data + FRAME_HEADERS_BYTES;
	uint32_t offset = WIRE_HEADER_BYTES, length;
	struct wire_header h;
	struct wire_message m;

	if (bytes < FRAME_HEADERS_BYTES + WIRE_HEADER_BYTES || data[12] != 8 || data[13] != 0 ||
	    s->is_disaster)
		return;
	length = ((uint32_t)data[UDP_LENGTH_AT] << 8 | data[UDP_LENGTH_AT + 1]) - 8;
	if (!unfold(s, data, room, &payload, &length))
		return;
	if (wire_header_decode(payload, length, &h) != WIRE_OK) {
		sim_violation(s, "port %u sends a frame that is none", port);
		return;
	}
	if (h.kind == WIRE_PATH)
		return;
	if ((h.kind == WIRE_PEER || h.kind == WIRE_RAFT) &&
	    h.from_incarnation != s->node[port].incarnation)
		sim_violation(s, "M-INCARN: node %u speaks as incarnation %u", port,
			      h.from_incarnation);
	if (h.kind == WIRE_RAFT) {
		raft_messages(s, port, &h, payload, length);
		return;
	}
	while (offset < length && !s->violated) {
		if (wire_message_decode(payload, length, h.kind, &offset, &m) != WIRE_OK) {
			sim_violation(s, "port %u sends a message that is none", port);
			return;
		}
		do
			message(s, port, &h, &m);
		while (list_next(&m));
	}
}

void sim_watch_started(struct sim *s, uint8_t node)
{
	char text[48];

	/* W-PREFIX: what it promised to hold durably is there. */
	for (uint32_t key = 0; key < s->plan.keys; key++) {
		struct op_ts kept = s->watch->kept[node][key];

		if (kept.version != 0 && !holds(s, node, key, kept))
			sim_violation(s,
				      "W-PREFIX: node %u promised key %u at %s and came back "
				      "without it",
				      node, key, ts_text(text, kept));
	}
}

void sim_watch_lied(struct sim *s, uint8_t node)
{
	memset(s->watch->kept[node], 0, sizeof(s->watch->kept[node]));
}

void sim_watch_void(struct sim *s, uint8_t node, uint16_t shard)
{
	for (uint32_t key = 0; key < s->plan.keys; key++) {
		if (s->key[key].shard != shard)
			continue;
		s->watch->kept[node][key] = (struct op_ts) { 0, 0 };
	}
}
