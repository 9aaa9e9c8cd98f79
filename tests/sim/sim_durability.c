/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_durability.h"

#include "replication/core/replica_common.h"
#include "tests/sim/sim.h"

#define STEADY_FACTOR 32u /* audits are this much rarer while the node is not rejoining */

void sim_durability_reset(struct sim *s)
{
	for (uint8_t node = 0; node < s->plan.nodes; node++)
		memset(&s->node[node].durability, 0, sizeof(struct sim_durability));
}

void sim_durability_excuse(struct sim *s, uint8_t node)
{
	struct sim_durability *d = &s->node[node].durability;

	d->fault_ns = s->now_ns;
	for (uint32_t key = 0; key < sim_acked_keys(s); key++) {
		if (d->required[key].version != 0)
			d->before_fault[key] = d->required[key];
		d->required[key] = d->stored[key] = (struct op_ts) { 0, 0 };
	}
}

/* A state transfer removes a deleted key before the node adopts the floor of its donor. */
static uint64_t highest_floor(const struct sim *s, uint16_t shard)
{
	uint64_t floor = 0;

	for (uint8_t n = 0; n < s->plan.nodes; n++)
		floor = max_u64(floor, s->node[n].durability.floor[shard]);
	return floor;
}

/*
 * A missing entry is a valid successor of a write if a delete may have followed the write, and some
 * node has collected a newer tombstone.
 */
static bool may_be_deleted(const struct sim *s, uint32_t key, struct op_ts ts)
{
	const struct sim_acked_key *k = sim_acked_key(s, key);

	return highest_floor(s, k->shard) >= ts.version &&
	       (k->open_deletes != 0 || op_ts_compare(k->deleted, ts) >= 0);
}

static bool is_recoverable(const struct sim *s, uint8_t node, uint32_t key, struct op_ts ts)
{
	const struct sim_image_key *found = &sim_image_of(s, node)->key[key];

	return op_ts_compare(found->held, ts) >= 0 ||
	       (found->stored.version == 0 && may_be_deleted(s, key, ts));
}

/* An entry in the Raft log is of no use after a disaster unless unsafe recovery executes it. */
static void check_stranded(struct sim *s, uint8_t node, uint32_t key)
{
	const struct sim_image_key *found = &sim_image_of(s, node)->key[key];
	const struct sim_acked_key *k = sim_acked_key(s, key);

	if (found->stranded && !s->node[node].durability.pruned_for_space &&
	    !may_be_deleted(s, key, found->proven))
		sim_violation(s,
			      "DURABILITY: node %u has space to spare, but unsafe recovery could "
			      "skip entry %llu of its log, an acknowledged write of %.*s",
			      node, (unsigned long long)found->proven.version,
			      (int)min_u32(k->bytes, 16), (const char *)k->text);
}

/*
 * Count the other disks that hold a write. A copy that a fault destroyed still counts if the node
 * could not have known of the fault when it discarded its own, some time after its last audit.
 */
static uint32_t other_copies(const struct sim *s, uint8_t node, uint32_t key, struct op_ts ts)
{
	const struct plan_service *timers = &s->plan.service;
	uint64_t notice_ns = timers->detect_ns + timers->lease_ns + 2 * timers->election_ns;
	uint32_t copies = 0;

	for (uint8_t n = 0; n < s->plan.nodes; n++) {
		const struct sim_node *other = &s->node[n];
		bool unnoticed =
			other->damaged || other->corrupt ||
			other->durability.fault_ns + notice_ns >= s->node[node].durability.audit_ns;

		if (n == node || other->witness)
			continue;
		copies +=
			is_recoverable(s, n, key, ts) ||
			(unnoticed && op_ts_compare(other->durability.before_fault[key], ts) >= 0);
	}
	return copies;
}

/* The node has discarded a write, one of `lost`. All disks have just been read. */
static void check_discard(struct sim *s, uint8_t node, uint32_t key, uint32_t lost)
{
	const struct sim_durability *d = &s->node[node].durability;
	const struct sim_acked_key *k = sim_acked_key(s, key);
	struct op_ts ts = d->required[key];
	uint32_t copies = other_copies(s, node, key, ts);
	uint32_t needed = max_u32(2, s->service.newest.copies_min);

	if (d->low_space && copies >= needed)
		return;
	sim_violation(
		s,
		"DURABILITY: node %u discarded acknowledged writes of %u keys after %llu ns, "
		"%s; its disk held %.*s at %llu.%u.%u and now has version %llu; other disks "
		"with that write: %u (an exception needs %u)",
		node, lost, (unsigned long long)d->audit_ns,
		d->low_space ? "while short of space" : "with space to spare",
		(int)min_u32(k->bytes, 16), (const char *)k->text, (unsigned long long)ts.version,
		writer_node(ts.writer), writer_incarnation(ts.writer),
		(unsigned long long)sim_image_of(s, node)->key[key].stored.version, copies, needed);
}

/*
 * A Hermes node outside the membership may hold an update that never committed. That update does
 * not supersede a write with a lower timestamp that commits without the node, and a rejoin may
 * roll it back before the node has received that write.
 */
static bool may_be_abandoned(const struct sim *s, uint8_t node, uint32_t key)
{
	const struct sim_image_key *found = &sim_image_of(s, node)->key[key];
	const struct view *view = sim_view_latest(s);

	return s->plan.service.engine == ENGINE_HERMES && view &&
	       !(view->members & sim_bit(node)) &&
	       op_ts_compare(found->stored, found->proven) > 0 &&
	       op_ts_compare(found->stored, s->node[node].durability.stored[key]) == 0;
}

static void compare(struct sim *s, uint8_t node)
{
	struct sim_durability *d = &s->node[node].durability;
	const struct sim_image *image = sim_image_of(s, node);
	uint32_t lost = 0;

	for (uint32_t key = 0; key < sim_acked_keys(s); key++)
		lost += !is_recoverable(s, node, key, d->required[key]);
	if (lost != 0) {
		sim_trace(s, "node %u has discarded acknowledged writes of %u keys", node, lost);
		sim_image_read_all(s);
		s->overlaps.discards_for_space++;
	}
	for (uint32_t key = 0; key < sim_acked_keys(s); key++) {
		const struct sim_image_key *found = &image->key[key];
		struct op_ts proven = may_be_abandoned(s, node, key)
					      ? sim_acked_with_node(s, key, found->stored, node)
					      : found->proven;

		check_stranded(s, node, key);
		if (!is_recoverable(s, node, key, d->required[key])) {
			check_discard(s, node, key, lost);
			d->required[key] = (struct op_ts) { 0, 0 };
		}
		if (op_ts_compare(proven, d->required[key]) > 0)
			d->required[key] = proven;
		d->stored[key] = found->stored;
	}
}

static uint64_t durable_batches(const struct sim *s, uint8_t node)
{
	uint64_t batches = 0;

	for (uint16_t log = 0; log < sim_workers(s, node); log++)
		batches += wal_extent(worker_wal(s->node[node].worker[log].worker));
	return batches;
}

static bool is_audited(const struct sim *s, uint8_t node)
{
	const struct sim_node *n = &s->node[node];

	return s->plan.audit_batches != 0 && !s->is_disaster && !n->witness && !n->damaged &&
	       !n->corrupt;
}

static void note_floors(struct sim *s, uint8_t node)
{
	uint64_t *floor = s->node[node].durability.floor;

	for (uint16_t shard = 0; shard < s->plan.shards; shard++)
		floor[shard] = max_u64(floor[shard], sim_node_replica(s, node, shard)->floor);
}

static bool has_stranded_write(const struct sim *s, const struct sim_image *image)
{
	for (uint32_t key = 0; key < sim_acked_keys(s); key++)
		if (image->key[key].stranded)
			return true;
	return false;
}

void sim_durability_audit(struct sim *s, uint8_t node)
{
	struct sim_durability *d = &s->node[node].durability;
	const struct sim_image *image;

	if (!is_audited(s, node))
		return;
	note_floors(s, node);
	image = sim_image_audit(s, node);
	for (uint16_t log = 0; log < sim_workers(s, node); log++)
		if (image->error[log] != 0)
			sim_violation(s,
				      "DURABILITY: intact log %u of node %u is unrecoverable: %s",
				      log, node, strerror(-image->error[log]));
	compare(s, node);
	d->audit_ns = s->now_ns;
	d->low_space &= d->rejoining;
	d->pruned_for_space &= d->rejoining || has_stranded_write(s, image);
}

void sim_durability_poll(struct sim *s, uint8_t node)
{
	struct sim_durability *d = &s->node[node].durability;
	uint64_t batches, interval = s->plan.audit_batches;
	bool rejoining;

	if (!s->node[node].witness && !s->is_disaster)
		note_floors(s, node);
	if (!is_audited(s, node))
		return;
	rejoining = sim_node_is_rejoining(s, node);
	batches = durable_batches(s, node);
	d->low_space |= sim_node_is_full(s, node);
	d->pruned_for_space |= rejoining && d->low_space;
	if (!rejoining)
		interval *= STEADY_FACTOR;
	if (rejoining != d->rejoining)
		sim_trace(s, "node %u %s catching up%s", node, rejoining ? "starts" : "stops",
			  d->low_space ? ", short of space" : "");
	else if (batches - d->audit_batches < interval)
		return;
	d->audit_batches = batches;
	if (rejoining != d->rejoining)
		d->rejoin_ns = s->now_ns;
	d->rejoining = rejoining;
	sim_durability_audit(s, node);
}
