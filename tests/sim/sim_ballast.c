/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_ballast.h"

#include <stdlib.h>

#include "dataplane/worker_priv.h"
#include "replication/core/crc.h"
#include "replication/core/replica_common.h"
#include "replication/core/slot.h"
#include "replication/core/transfer/pieces.h"
#include "replication/hermes/hermes.h"
#include "replication/replica_storage.h"
#include "storage/body.h"
#include "tests/sim/sim.h"
#include "tests/sim/sim_spill.h"

#define STREAM	       14u	    /* random stream for the schedule */
#define VALUES	       (1ull << 60) /* first of the per-write random streams */
#define OPEN_MAX       6u	    /* unknown outcomes after which a key is retired */
#define SERVICE_BYTES  (MEMBERSHIP_ACTIONS_MAX * RECORD_BYTES_MAX) /* the view service, at most */
#define RESERVED_KEYS  8u
#define TRIES	       8u
#define RETRY_NS       200000ull
#define TIMEOUT_FACTOR 10u /* multiplies the timeout, for the deep queues */
#define DELETE_ONE_IN  10u /* one in this many writes is a delete */
#define SMALL_MIN      16u /* a value begins with its key and number */
#define SMALL_COMMON   (VALUE_BYTES_MAX - 48u)

/* Writes of a key are numbered from 1 on. */
struct ballast_key {
	uint32_t begun;
	uint32_t acked;		 /* the newest applied write, or 0 */
	uint32_t open[OPEN_MAX]; /* writes with an unknown outcome */
	uint32_t open_count;
	bool busy;
};

struct ballast_slot {
	uint64_t due_ns;
	uint64_t submitted_ns;
	uint32_t key; /* the current key, or SIM_NONE */
};

struct sim_ballast {
	struct rng rng;
	uint32_t first;		       /* keys whose first write has started */
	uint32_t again;		       /* writes of keys that have been written before */
	uint32_t active;	       /* slots with a key */
	uint64_t burst_ns;	       /* earliest start of the next burst */
	uint64_t short_ns[SHARDS_MAX]; /* by shard: when a refusal was last justified */
	struct ballast_key key[SIM_BALLAST_MAX];
	struct ballast_slot slot[SIM_CLIENTS_MAX][SIM_BALLAST_SLOTS_MAX];
	uint8_t body[SIM_CLIENTS_MAX][SIM_BALLAST_LARGE_MAX]; /* divided among the slots */
};

struct sim_ballast *sim_ballast_create(void)
{
	return calloc(1, sizeof(struct sim_ballast));
}

void sim_ballast_destroy(struct sim_ballast *b)
{
	free(b);
}

void sim_ballast_reset(struct sim *s)
{
	struct sim_ballast *b = s->ballast;

	b->rng = rng_make(s->seed, STREAM);
	b->first = b->again = b->active = 0;
	b->burst_ns = 0;
	memset(b->short_ns, 0, sizeof(b->short_ns));
	memset(b->key, 0, sizeof(b->key));
	for (uint32_t c = 0; c < SIM_CLIENTS_MAX; c++) {
		for (uint32_t i = 0; i < SIM_BALLAST_SLOTS_MAX; i++) {
			b->slot[c][i].due_ns = i < s->plan.ballast_slots ? 0 : SIM_NEVER;
			b->slot[c][i].key = SIM_NONE;
		}
	}
}

/* ---- names and values ------------------------------------------------------------------------ */

static bool is_catalog(const struct plan *p, uint32_t key)
{
	return p->chunk_stride != 0 && key == 0;
}

static bool is_chunk(const struct plan *p, uint32_t key)
{
	return p->chunk_stride != 0 && key % p->chunk_stride == 1;
}

uint32_t sim_ballast_name(const struct plan *p, uint32_t key, char out[SIM_BALLAST_NAME_BYTES])
{
	if (is_catalog(p, key))
		return (uint32_t)snprintf(out, SIM_BALLAST_NAME_BYTES, HOSTED_CATALOG_KEY);
	return (uint32_t)snprintf(out, SIM_BALLAST_NAME_BYTES, "%sb%u",
				  is_chunk(p, key) ? HOSTED_CATALOG_KEY "/" : "", key);
}

bool sim_ballast_is(const struct sim *s, const uint8_t *key, uint32_t key_bytes)
{
	uint32_t number = 0;

	if (s->plan.chunk_stride != 0 && hidden_match(key, key_bytes, HOSTED_CATALOG_KEY))
		return true;
	if (s->plan.ballast == 0 || key_bytes < 2 || key_bytes > 6 || key[0] != 'b')
		return false;
	for (uint32_t i = 1; i < key_bytes; i++) {
		if (key[i] < '0' || key[i] > '9')
			return false;
		number = number * 10 + key[i] - '0';
	}
	return number < s->plan.ballast;
}

static struct rng rng_of(uint64_t seed, uint32_t key, uint32_t number)
{
	return rng_make(seed, VALUES + ((uint64_t)key << 32) + number);
}

static bool is_delete(const struct sim *s, uint32_t key, uint32_t number)
{
	if (s->plan.ballast_turns)
		return (key + number) % 2 == 0;
	return number > 1 && rng_mix(rng_of(s->seed, key, number).state) % DELETE_ONE_IN == 0;
}

/* Most values fill a message, which fills the log with the least work. */
static uint32_t draw_bytes(const struct plan *p, uint32_t key, struct rng *r)
{
	if (is_catalog(p, key))
		return HOSTED_RECORD_BYTES;
	if (is_chunk(p, key))
		return rng_chance(r, 500000)
			       ? p->chunk_bytes_max
			       : (uint32_t)rng_range(r, PUSH_BYTES_MAX + 1, p->chunk_bytes_max);
	if (rng_chance(r, p->ballast_large_ppm))
		return (uint32_t)rng_range(r, VALUE_BYTES_MAX + 1,
					   p->ballast_large_max >> rng_below(r, 3));
	return (uint32_t)rng_range(r, rng_chance(r, 200000) ? SMALL_MIN : SMALL_COMMON,
				   VALUE_BYTES_MAX);
}

uint32_t sim_ballast_bytes(const struct plan *plan, uint64_t seed, uint32_t key, uint32_t number)
{
	struct rng r = rng_of(seed, key, number);

	return draw_bytes(plan, key, &r);
}

/*
 * A donor ends a response only at a multiple of STORE_WALK_RANGE, which is the length of a range in
 * production. With the shorter ranges of some seeds, the last response for each range continues
 * into the following ranges, so the receiver copies the same keys several times.
 */
uint64_t sim_ballast_transfer_bytes(const struct plan *p)
{
	uint64_t places = p->worker.join_places != 0 ? p->worker.join_places : STORE_WALK_RANGE;
	uint64_t ranges = p->ballast / p->workers / places;
	uint64_t copies = p->ballast / p->shards + ranges * WALK_MAX;
	uint64_t large_bytes = (uint64_t)p->ballast_large_max * p->ballast_large_ppm / 1000000;

	return copies * (VALUE_BYTES_MAX + large_bytes);
}

/* Returns the value's length. `out` must fit the largest value. */
static uint32_t value_of(const struct sim *s, uint32_t key, uint32_t number, uint8_t *out)
{
	struct rng r = rng_of(s->seed, key, number);
	uint32_t bytes = draw_bytes(&s->plan, key, &r);
	char text[SMALL_MIN + 1];

	for (uint32_t at = 0; at < bytes; at += 8) {
		uint64_t word = rng_next(&r);

		memcpy(out + at, &word, min_u32(8, bytes - at));
	}
	memcpy(out, text, (size_t)snprintf(text, sizeof(text), "b%u.%u.", key, number));
	if (is_catalog(&s->plan, key)) {
		store_u64(out, s->plan.hosted_bytes);
		store_u64(out + 8, RESERVED_KEYS);
		store_u64(out + HOSTED_BUDGET_AT, s->plan.hosted_budget);
	}
	return bytes;
}

/* ---- clients --------------------------------------------------------------------------------- */

/* Returns an idle key that has been written before, or SIM_NONE. */
static uint32_t draw_written_key(struct sim *s)
{
	for (uint32_t i = 0; i < TRIES; i++) {
		uint32_t key =
			s->plan.ballast_turns
				? (s->ballast->again + i) % s->plan.ballast_busy
				: (uint32_t)rng_below(&s->ballast->rng, s->plan.ballast_busy);

		if (!s->ballast->key[key].busy && s->ballast->key[key].open_count < OPEN_MAX)
			return key;
	}
	return SIM_NONE;
}

/* Chooses the slot's next key. */
static void take_key(struct sim *s, struct ballast_slot *slot)
{
	struct sim_ballast *b = s->ballast;

	if (b->first < s->plan.ballast) {
		slot->key = b->first++;
	} else if (b->again < s->plan.ballast_again && b->burst_ns <= s->now_ns) {
		slot->key = draw_written_key(s);
		if (slot->key != SIM_NONE && ++b->again % s->plan.ballast_burst == 0)
			b->burst_ns = s->now_ns + s->plan.ballast_every_ns;
	}
	if (slot->key == SIM_NONE)
		return;
	b->key[slot->key].busy = true;
	b->active++;
}

static uint8_t draw_server(struct sim *s)
{
	uint8_t node = (uint8_t)rng_below(&s->ballast->rng, s->plan.nodes);

	/* Waiting for the returning node would reduce the load that it must catch up with. */
	if (s->plan.return_ns != 0 && (!s->node[node].up || s->node[node].incarnation > 1))
		return (uint8_t)((node + 1) % s->plan.nodes);
	return sim_view_holds(s, node) ? node : (uint8_t)((node + 1) % s->plan.nodes);
}

/* A client asks for an unknown outcome until it times out, and the seed cannot end before that. */
static uint64_t timeout_of(const struct plan *p)
{
	return min_u64(TIMEOUT_FACTOR * p->timeout_ns, p->safety_ns / 2);
}

static void submit(struct sim *s, uint32_t client, uint32_t index)
{
	struct ballast_slot *slot = &s->ballast->slot[client][index];
	struct ballast_key *k = &s->ballast->key[slot->key];
	char name[SIM_BALLAST_NAME_BYTES];
	struct client_op op = {
		.type = is_delete(s, slot->key, ++k->begun) ? WIRE_DEL : WIRE_PUT,
		.server = draw_server(s),
		.any = true,
		.timeout_ns = timeout_of(&s->plan),
		.key = (const uint8_t *)name,
		.key_bytes = sim_ballast_name(&s->plan, slot->key, name),
		.tag = SIM_BALLAST_TAG | client << 8 | index,
	};
	uint8_t *body =
		s->ballast->body[client] + index * (SIM_BALLAST_LARGE_MAX / s->plan.ballast_slots);
	uint32_t bytes;

	if (op.type == WIRE_PUT) {
		bytes = value_of(s, slot->key, k->begun, body);
		if (sim_is_large(bytes)) {
			op.body = body;
			op.body_bytes = bytes;
		} else {
			op.value = body;
			op.value_bytes = bytes;
		}
	}
	if (op.type == WIRE_DEL)
		sim_acked_delete_sent(s, s->plan.keys + slot->key);
	must(client_core_submit(s->client[client].core, &op, sim_client_clock(s, client)) ==
	     STATUS_OK);
	slot->due_ns = SIM_NEVER;
	slot->submitted_ns = s->now_ns;
	s->ops_open++;
}

void sim_ballast_turn(struct sim *s, uint32_t client)
{
	for (uint32_t i = 0; i < s->plan.ballast_slots; i++) {
		struct ballast_slot *slot = &s->ballast->slot[client][i];

		if (slot->due_ns > s->now_ns)
			continue;
		slot->due_ns = SIM_NEVER;
		if (s->phase != PHASE_FAULTS)
			continue;
		if (slot->key == SIM_NONE)
			take_key(s, slot);
		if (slot->key != SIM_NONE)
			submit(s, client, i);
		else if (s->ballast->again < s->plan.ballast_again)
			slot->due_ns = max_u64(s->ballast->burst_ns, s->now_ns + RETRY_NS);
	}
}

uint64_t sim_ballast_due_ns(const struct sim *s, uint32_t client)
{
	uint64_t due_ns = SIM_NEVER;

	for (uint32_t i = 0; i < s->plan.ballast_slots; i++)
		due_ns = min_u64(due_ns, s->ballast->slot[client][i].due_ns);
	return due_ns;
}

bool sim_ballast_filled(const struct sim *s)
{
	return s->ballast->first == s->plan.ballast;
}

bool sim_ballast_over(const struct sim *s)
{
	const struct sim_ballast *b = s->ballast;

	return b->first == s->plan.ballast && b->again == s->plan.ballast_again && b->active == 0;
}

static uint32_t largest_bytes(const struct plan *p)
{
	return max_u32(p->ballast_large_max, p->chunk_bytes_max);
}

/* Returns the log space for the view service's records and client sessions. */
static uint64_t checkpoint_bytes(struct worker *w, const struct plan *p)
{
	uint64_t bytes = 0;

	for (uint16_t i = 0; i < p->shards; i++)
		if (worker_replica(w, i))
			bytes += replica_restate_bytes(worker_replica(w, i), false);
	return SERVICE_BYTES + bytes + bytes / 4;
}

/* A peer's last report of a shortage counts until it times out, even if that process has ended. */
static bool remembers_shortage(const struct sim *s, const struct replica *r)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (r->peers[n].space != SPACE_OK && peer_is_heard(r, &r->peers[n]) &&
		    r->peers[n].incarnation != s->node[n].incarnation)
			return true;
	return false;
}

/*
 * Returns whether the worker's store and log are less than half full, including unreferenced
 * values. Each node reserves space for the updates in flight at all nodes.
 */
static bool worker_has_space(const struct sim *s, struct worker *w)
{
	uint64_t large = s->plan.nodes * body_log_bytes(largest_bytes(&s->plan));
	uint32_t in_flight = 2u * s->plan.nodes * s->plan.clients * s->plan.ballast_slots;
	struct store_usage u = quota_usage(&w->shards);
	uint64_t logged = u.blob_used + (uint64_t)u.keys * RECORD_HEAD_BYTES +
			  checkpoint_bytes(w, &s->plan) + large;

	return u.keys_max - u.keys >= in_flight &&
	       store_updates_left(worker_store(w)) >= in_flight &&
	       2 * logged <= plan_log_holds(&s->plan) * 85 / 100 &&
	       2 * u.blob_used <= u.blob_bytes && 2 * u.keys <= u.keys_max;
}

static bool shard_has_space(const struct sim *s, uint16_t shard)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		struct worker *w = s->node[n].worker[shard % sim_workers(s, n)].worker;

		if (!sim_node_holds(s, n))
			return false; /* that node may have been full */
		if (remembers_shortage(s, worker_replica(w, shard)) || !worker_has_space(s, w))
			return false;
	}
	return true;
}

static bool has_full_peer(const struct sim *s, const struct replica *r)
{
	for (uint8_t n = 0; n < s->plan.nodes; n++)
		if (r->peers[n].space != SPACE_OK && peer_is_heard(r, &r->peers[n]))
			return true;
	return false;
}

void sim_ballast_note_reports(struct sim *s, uint8_t node, uint16_t worker)
{
	struct worker *w = s->node[node].worker[worker].worker;

	for (uint16_t i = 0; s->plan.ballast != 0 && i < w->base.shard_count; i++)
		if (s->plan.service.on && has_full_peer(s, w->base.own[i]))
			s->ballast->short_ns[w->base.shard[i]] = s->now_ns;
}

/* Beside a reservation, a large value must fit once for each coordinator, and once more. */
static bool protects_reservation(const struct sim *s, const struct worker *w)
{
	return w->log.held_bytes != 0 && commit_space_headroom(&w->shards) <
						 log_with_overhead((log_coordinators(&w->log) + 1) *
								   s->plan.ballast_large_max);
}

/* With a quota, sim_quota_poll verifies that a worker is full whenever it reports that. */
static bool justifies_refusal(const struct sim *s, struct worker *w, const struct replica *r)
{
	if (!s->plan.service.on)
		return w->base.count.space != SPACE_OK && !worker_has_space(s, w);
	return has_full_peer(s, r) || w->base.count.space != SPACE_OK ||
	       protects_reservation(s, w) ||
	       !sim_quota_has_space(s, w, max_u32(largest_bytes(&s->plan), VALUE_BYTES_MAX));
}

void sim_ballast_note_shortage(struct sim *s, uint8_t node, uint16_t worker)
{
	struct worker *w = s->node[node].worker[worker].worker;

	for (uint16_t i = 0; s->plan.ballast != 0 && i < w->base.shard_count; i++)
		if (justifies_refusal(s, w, w->base.own[i]))
			s->ballast->short_ns[w->base.shard[i]] = s->now_ns;
}

/* A Raft follower judges a large value by its own copy of the key, which may be outdated. */
static bool keeps_charge(const struct sim *s, uint32_t key)
{
	const struct ballast_key *k = &s->ballast->key[key];
	uint32_t bytes = sim_ballast_bytes(&s->plan, s->seed, key, k->begun), old_bytes;

	if (k->open_count != 0 || k->acked == 0 || is_delete(s, key, k->acked))
		return false;
	old_bytes = sim_ballast_bytes(&s->plan, s->seed, key, k->acked);
	if (bytes > old_bytes || old_bytes <= VALUE_BYTES_MAX)
		return bytes <= old_bytes;
	return bytes > UPDATE_BYTES_MAX && !sim_is_raft(s);
}

/*
 * X-SPACE: space must have been short at some time during the operation. It may have been freed
 * while the response was in the network.
 */
static void refused(struct sim *s, const struct ballast_slot *slot, bool deletes)
{
	char name[SIM_BALLAST_NAME_BYTES];
	uint32_t key = slot->key, bytes = sim_ballast_name(&s->plan, key, name);
	uint16_t shard = slot_shard_of_key((const uint8_t *)name, bytes, s->plan.shards);

	s->ballast_refused++;
	if (deletes)
		sim_fail(s, FAILURE_STALL,
			 "X-SPACE: the delete of key b%u is refused with NO_SPACE", key);
	else if (sim_quota_applies(s, slot->submitted_ns) && keeps_charge(s, key))
		sim_fail(s, FAILURE_STALL, "X-QUOTA: an overwrite of key b%u is refused", key);
	else if (s->ballast->short_ns[shard] < slot->submitted_ns &&
		 (sim_quota_applies(s, slot->submitted_ns) || shard_has_space(s, shard)))
		sim_fail(s, FAILURE_STALL,
			 "X-SPACE: a write of key b%u is refused, although there is space", key);
}

void sim_ballast_done(struct sim *s, const struct client_completion *done)
{
	struct sim_ballast *b = s->ballast;
	struct ballast_slot *slot = &b->slot[done->tag >> 8 & 0xff][done->tag & 0xff];
	struct ballast_key *k = &b->key[slot->key];
	bool deletes = is_delete(s, slot->key, k->begun);
	bool applied = done->status == STATUS_OK || (deletes && done->status == STATUS_NOT_FOUND);

	s->ops_open--;
	s->ballast_ops++;
	sim_acked_completed(s, s->plan.keys + slot->key, deletes, done);
	if (applied)
		k->acked = k->begun;
	if (done->status == STATUS_UNKNOWN || done->status == STATUS_EVICTED)
		k->open[k->open_count++] = k->begun;
	if (done->status == STATUS_NO_SPACE)
		refused(s, slot, deletes);
	sim_event(s, done->tag ^ (uint64_t)done->status << 32 ^ done->ts.version);
	sim_trace_detail(s, "c%llu b%u write %u ends %s",
			 (unsigned long long)(done->tag >> 8 & 0xff), slot->key, k->begun,
			 status_name(done->status));
	slot->due_ns = s->now_ns + (applied			      ? 0
				    : done->status == STATUS_NO_SPACE ? 10 * RETRY_NS
								      : RETRY_NS);
	if (!applied && done->status != STATUS_NO_SPACE && k->open_count < OPEN_MAX)
		return; /* the same key again */
	k->busy = false;
	slot->key = SIM_NONE;
	b->active--;
}

/* ---- final checks ---------------------------------------------------------------------------- */

static bool is_present(const struct entry *e)
{
	return e && e->version != 0 && !(e->flags & ENTRY_TOMBSTONE);
}

/* Returns whether the entry has this value, which may be large. */
static bool holds(struct worker *w, const struct entry *e, const uint8_t *value, uint32_t bytes)
{
	const struct bodies *bodies = store_bodies(worker_store(w));
	struct reference r;
	uint32_t body;

	if (!(e->flags & ENTRY_META))
		return e->value_bytes == bytes && memcmp(entry_value(e), value, bytes) == 0;
	if (!sim_is_large(bytes) || !reference_decode(entry_value(e), &r) || r.bytes != bytes)
		return false;
	body = body_find(bodies, r.name);
	if (body == BODY_NONE || !body_is_whole(bodies, body))
		return false;
	for (uint32_t i = 0; i < pieces_of(bytes); i++)
		if (memcmp(sim_spill_piece(bodies, body, i), value + (size_t)i * PIECE_BYTES,
			   piece_length(bytes, i)) != 0)
			return false;
	return true;
}

/* Returns whether the node's value is that of a write that may have taken effect. */
static bool has_valid_value(struct sim *s, struct worker *w, uint32_t key, const struct entry *e)
{
	const struct ballast_key *k = &s->ballast->key[key];
	uint8_t *value = s->ballast->body[0]; /* all writes have ended */

	if (!is_present(e) && k->acked == 0)
		return true;
	for (uint32_t i = 0; i <= k->open_count; i++) {
		uint32_t number = i == 0 ? k->acked : k->open[i - 1];

		if (number != 0 &&
		    (is_delete(s, key, number)
			     ? !is_present(e)
			     : is_present(e) &&
				       holds(w, e, value, value_of(s, key, number, value))))
			return true;
	}
	return false;
}

void sim_ballast_quiet(struct sim *s)
{
	for (uint32_t key = 0; key < s->plan.ballast && !s->violated; key++) {
		char name[SIM_BALLAST_NAME_BYTES];
		const uint8_t *text = (const uint8_t *)name;
		uint32_t bytes = sim_ballast_name(&s->plan, key, name);
		uint16_t shard = slot_shard_of_key(text, bytes, s->plan.shards);
		struct op_ts first = { 0, 0 };
		bool any = false;

		for (uint8_t n = 0; n < s->plan.nodes; n++) {
			struct worker *w = s->node[n].worker[shard % sim_workers(s, n)].worker;
			const struct entry *e;
			struct op_ts ts;

			if (!sim_node_holds(s, n))
				continue;
			e = store_find(worker_store(w), store_hash(worker_store(w), text, bytes),
				       text, bytes);
			ts = is_present(e) ? entry_ts(e) : (struct op_ts) { 0, 0 };
			if (!has_valid_value(s, w, key, e))
				sim_violation(s,
					      "B-KEPT: node %u holds key b%u at %llu, write %u was "
					      "acknowledged, and this is not its value",
					      n, key, (unsigned long long)ts.version,
					      s->ballast->key[key].acked);
			/* After a restart, an unfinished write is replayed at the key's next use.
			 */
			if (e && e->state != HERMES_VALID)
				continue;
			if (any && op_ts_compare(first, ts) != 0)
				sim_violation(
					s, "H-AGREE: node %u differs on key b%u in an idle cluster",
					n, key);
			first = ts;
			any = true;
		}
	}
}
