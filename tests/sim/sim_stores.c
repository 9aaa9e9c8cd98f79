/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_stores.h"

#include <ctype.h>

#include "replication/core/crc.h"
#include "replication/core/replica_common.h"
#include "replication/core/slot.h"
#include "replication/core/transfer/pieces.h"
#include "replication/raft_shard/raft_shard_priv.h"
#include "replication/replica_inspect.h"
#include "storage/body.h"
#include "tests/sim/sim.h"
#include "tests/sim/sim_spill.h"

#define SAMPLE_ENTRIES 8u
#define KEY_SHOWN      16u

/* ---- entries --------------------------------------------------------------------------------- */

static uint16_t shard_of(const struct sim *s, const struct entry *e)
{
	return slot_shard_of_key(e->blob, e->key_bytes, s->plan.shards);
}

struct store *sim_stores_of(struct sim *s, uint8_t node, const uint8_t *key, uint32_t key_bytes)
{
	uint16_t shard = slot_shard_of_key(key, key_bytes, s->plan.shards);

	return worker_store(s->node[node].worker[shard % sim_workers(s, node)].worker);
}

const struct entry *sim_stores_find(struct store *store, const uint8_t *key, uint32_t key_bytes)
{
	const struct entry *e =
		store_find(store, store_hash(store, key, key_bytes), key, key_bytes);

	return e && e->version != 0 ? e : NULL;
}

/* Return another node's entry for the same key. */
static const struct entry *find_at(struct sim *s, uint8_t node, const struct entry *e)
{
	return sim_stores_find(sim_stores_of(s, node, e->blob, e->key_bytes), e->blob,
			       e->key_bytes);
}

static const struct entry *entry_at(struct store *store, uint32_t index)
{
	const struct entry *e = store_entry(store, index);

	return e && e->version != 0 ? e : NULL;
}

/* The TTL, the lock and the checksum of a large value are part of the entry's value. */
uint64_t sim_stores_digest(const struct entry *e)
{
	uint64_t contents;

	if (!e || !entry_exists(e))
		return 0;
	contents = (uint64_t)crc32c(entry_value(e), e->value_bytes) << 32 |
		   (uint64_t)e->value_bytes << 8 | (e->flags & ENTRY_META);
	return rng_mix(rng_mix(rng_mix(e->version) + e->writer) + contents) | 1;
}

static bool same_contents(const struct entry *a, const struct entry *b)
{
	return ((a->flags ^ b->flags) & (ENTRY_TOMBSTONE | ENTRY_META)) == 0 &&
	       a->value_bytes == b->value_bytes &&
	       memcmp(entry_value(a), entry_value(b), a->value_bytes) == 0;
}

static bool has_intact_body(struct store *store, const struct entry *e)
{
	const struct bodies *bodies = store_bodies(store);
	uint32_t crc = ~0u, body;
	struct reference r;

	if (!(e->flags & ENTRY_META) || !reference_decode(entry_value(e), &r))
		return true;
	body = body_find(bodies, r.name);
	if (body == BODY_NONE || !body_is_whole(bodies, body))
		return false;
	for (uint32_t i = 0; i < pieces_of(r.bytes); i++)
		crc = crc32c_update(crc, sim_spill_piece(bodies, body, i),
				    piece_length(r.bytes, i));
	return ~crc == r.crc;
}

const char *sim_stores_describe(const struct entry *e, char out[SIM_ENTRY_TEXT_BYTES])
{
	char key[KEY_SHOWN + 1] = "";

	if (!e) {
		snprintf(out, SIM_ENTRY_TEXT_BYTES, "no entry");
		return out;
	}
	for (uint32_t i = 0; i < min_u32(e->key_bytes, KEY_SHOWN); i++)
		key[i] = (char)(isgraph(e->blob[i]) ? e->blob[i] : '?');
	snprintf(out, SIM_ENTRY_TEXT_BYTES, "%s at %llu.%u.%u (%s%s%s, %u bytes, CRC %08x)", key,
		 (unsigned long long)e->version, writer_node(e->writer),
		 writer_incarnation(e->writer), entry_exists(e) ? "value" : "tombstone",
		 value_is_timed(e->flags, entry_value(e)) ? " with TTL" : "",
		 e->state == HERMES_VALID ? "" : ", not Valid", e->value_bytes,
		 crc32c(entry_value(e), e->value_bytes));
	return out;
}

/* ---- node against node ----------------------------------------------------------------------- */

static void report_difference(struct sim *s, uint8_t node, const struct entry *e, uint8_t other)
{
	char first[SIM_ENTRY_TEXT_BYTES], second[SIM_ENTRY_TEXT_BYTES];

	sim_violation(s, "STORE-EQUAL: node %u has %s, but node %u has %s", node,
		      sim_stores_describe(e, first), other,
		      sim_stores_describe(find_at(s, other, e), second));
}

/* A snapshot may have removed a key whose delete the node has yet to apply. */
static bool is_ahead_of_log(struct sim *s, uint8_t node, uint16_t shard)
{
	const struct replica *r = sim_node_replica(s, node, shard);

	return !replica_status(r).joined || raft_shard_of(r)->receive.active ||
	       raft_shard_applied(r) < s->node[node].copied_index[shard];
}

/* Test whether `other` must have the write that `node` holds in `e`, or a successor. */
static bool must_have(struct sim *s, uint8_t node, const struct entry *e, uint8_t other)
{
	uint16_t shard = shard_of(s, e);

	if (sim_damage_is_pending(s, other, shard))
		return false;
	if (sim_is_raft(s))
		return !is_ahead_of_log(s, other, shard) &&
		       sim_node_applied(s, other, shard) >= e->version;
	return e->state == HERMES_VALID && sim_view_member(s, node) && sim_view_member(s, other);
}

static bool agrees(struct sim *s, uint8_t node, const struct entry *e, uint8_t other)
{
	const struct replica *r = sim_node_replica(s, other, shard_of(s, e));
	const struct entry *found = find_at(s, other, e);

	if (found && op_ts_same(entry_ts(found), entry_ts(e)))
		return same_contents(e, found);
	if (!must_have(s, node, e, other))
		return true;
	return found ? op_ts_compare(entry_ts(found), entry_ts(e)) > 0
		     : replica_status(r).floor >= e->version;
}

void sim_stores_sample(struct sim *s, uint8_t node, uint16_t worker)
{
	struct sim_worker *w = &s->node[node].worker[worker];
	struct store *store = worker_store(w->worker);
	uint32_t end = store_usage(store).keys_end;

	for (uint32_t i = 0; i < min_u32(end, SAMPLE_ENTRIES); i++) {
		const struct entry *e = entry_at(store, w->sampled++ % end);

		for (uint8_t other = 0; e && other < s->plan.nodes; other++)
			if (other != node && sim_node_holds(s, other) && !agrees(s, node, e, other))
				report_difference(s, node, e, other);
	}
}

static void on_replayed(struct sim *s, const struct client_completion *done)
{
	s->overlaps.replays_by_read +=
		done->status == STATUS_OK || done->status == STATUS_NOT_FOUND;
}

/* Only the node with the newer entry reports a difference, because only it can replay the write. */
static bool compare_entry(struct sim *s, uint8_t node, const struct entry *e, uint8_t other)
{
	const struct entry *found = find_at(s, other, e);
	int order = found ? op_ts_compare(entry_ts(e), entry_ts(found)) : 1;

	if (order < 0 || (order == 0 && same_contents(e, found)))
		return true;
	if (!entry_exists(e) && (!found || !entry_exists(found)))
		return true;
	if (order == 0 || e->state == HERMES_VALID)
		report_difference(s, node, e, other);
	else
		sim_probe_read(s, node, e->blob, e->key_bytes, on_replayed);
	return false;
}

static bool compare_store(struct sim *s, uint8_t node, struct store *store)
{
	uint32_t end = store_usage(store).keys_end;
	char text[SIM_ENTRY_TEXT_BYTES];

	for (uint32_t index = 0; index < end; index++) {
		const struct entry *e = entry_at(store, index);

		if (e && !has_intact_body(store, e))
			sim_violation(s, "B-WHOLE: node %u has %s, but not that large value", node,
				      sim_stores_describe(e, text));
		for (uint8_t other = 0; e && other < s->plan.nodes; other++)
			if (other != node && sim_node_holds(s, other) &&
			    !compare_entry(s, node, e, other))
				return false;
	}
	return true;
}

bool sim_stores_compare(struct sim *s)
{
	for (uint8_t node = 0; node < s->plan.nodes; node++)
		for (uint16_t i = 0; sim_node_holds(s, node) && i < sim_workers(s, node); i++)
			if (!compare_store(s, node, worker_store(s->node[node].worker[i].worker)))
				return false;
	return true;
}

/* ---- disk against memory --------------------------------------------------------------------- */

/* The two copies of one worker. */
struct copies {
	struct worker *memory, *disk;
};

/* Test whether the disk must have the write that memory holds in `e`. */
static bool is_durable(const struct sim *s, struct copies c, const struct entry *e)
{
	const struct replica *disk = worker_replica(c.disk, shard_of(s, e));
	bool is_logged = e->persist_seq <= worker_replica(c.memory, shard_of(s, e))->durable_seq;

	if (!sim_is_raft(s))
		return is_logged;
	/* A pruned state becomes void when it starts. A later snapshot may restore an older key. */
	if (!is_logged && raft_shard_is_below_floor(disk) && !raft_shard_of(disk)->pruned_ahead)
		return false;
	return e->version <= raft_shard_applied(disk);
}

/* The disk may lag behind memory, but it cannot be ahead. Either entry may be NULL. */
static bool is_reproduced(const struct sim *s, struct copies c, const struct entry *memory,
			  const struct entry *disk)
{
	int order;

	if (!memory)
		return !entry_exists(disk) ||
		       disk->version <
			       replica_status(worker_replica(c.memory, shard_of(s, disk))).floor;
	if (!disk)
		return !entry_exists(memory) || !is_durable(s, c, memory);
	order = op_ts_compare(entry_ts(disk), entry_ts(memory));
	/* A Raft follower may lack the payload of a value that an unapplied entry replaces. */
	if (order == 0)
		return same_contents(disk, memory) &&
		       (has_intact_body(worker_store(c.disk), disk) ||
			(sim_is_raft(s) && !has_intact_body(worker_store(c.memory), memory)));
	return order < 0 && !is_durable(s, c, memory);
}

/* A state transfer removes and replaces keys in memory before the log records that. */
static bool is_in_transfer(const struct sim *s, struct copies c, uint16_t shard)
{
	const struct replica *r = worker_replica(c.memory, shard);

	if (sim_is_raft(s))
		return raft_shard_of(r)->receive.active;
	if (replica_status(r).retired) /* its join may have been cut short */
		return true;
	return (replica_view(r)->shadows & sim_bit(r->config.node)) && !replica_status(r).joined;
}

static void check_copies(struct sim *s, uint8_t node, struct copies c, const struct entry *memory,
			 const struct entry *disk)
{
	char first[SIM_ENTRY_TEXT_BYTES], second[SIM_ENTRY_TEXT_BYTES];
	bool same_version = memory && disk && op_ts_same(entry_ts(memory), entry_ts(disk));

	if (is_reproduced(s, c, memory, disk) ||
	    (!same_version && is_in_transfer(s, c, shard_of(s, memory ? memory : disk))))
		return;
	sim_violation(s, "STORE-RECOVERY: node %u has %s, but recovery from its disk yields %s",
		      node, sim_stores_describe(memory, first), sim_stores_describe(disk, second));
}

void sim_stores_check_recovery(struct sim *s, uint8_t node, uint16_t log, struct worker *recovered)
{
	struct copies c = { .memory = s->node[node].worker[log].worker, .disk = recovered };
	struct store *memory = worker_store(c.memory), *disk = worker_store(c.disk);

	for (uint32_t index = store_usage(memory).keys_end; index-- > 0;) {
		const struct entry *e = entry_at(memory, index);

		if (e)
			check_copies(s, node, c, e, sim_stores_find(disk, e->blob, e->key_bytes));
	}
	for (uint32_t index = store_usage(disk).keys_end; index-- > 0;) {
		const struct entry *e = entry_at(disk, index);

		if (e && !sim_stores_find(memory, e->blob, e->key_bytes))
			check_copies(s, node, c, NULL, e);
	}
}
