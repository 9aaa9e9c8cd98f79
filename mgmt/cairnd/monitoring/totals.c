/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/monitoring/totals.h"

/* Warn in time: a node refuses updates at half of it. */
#define SPACE_LOW_PERMILLE 100u

static void add_replica(struct replica_counters *sum, const struct replica_counters *r)
{
#define ADD(name) sum->name += r->name;
	REPLICA_COUNTERS(ADD)
#undef ADD
}

static void add_extra(struct worker_extra *sum, const struct worker_extra *e)
{
#define ADD(name) sum->name += e->name;
	EXTRA_COUNTERS(ADD)
	ADD(watch_refusals)
	ADD(frames_saved)
	ADD(splices)
	ADD(offload_frames)
	ADD(offload_suspensions)
	ADD(leases)
	ADD(leases_expired)
	ADD(leases_revoked)
	ADD(undecided_keys)
	sum->watch_refused_ns = max_u64(sum->watch_refused_ns, e->watch_refused_ns);
	loop_merge(&sum->loop, &e->loop);
	ADD(auth.handshakes)
	ADD(auth.anonymous)
	for (uint32_t why = 0; why < GUARD_REJECTION_COUNT; why++)
		ADD(auth.rejected[why])
#undef ADD
}

uint16_t totals_workers(const struct stats_region *r)
{
	return r->worker_count < WORKERS_MAX ? r->worker_count : WORKERS_MAX;
}

static bool is_below(uint64_t free_amount, uint64_t whole, uint32_t permille)
{
	return whole != 0 && free_amount < whole * permille / 1000;
}

static bool store_below(const struct worker_stats *w, uint32_t permille)
{
	return is_below(w->store_keys_max - w->store_keys, w->store_keys_max, permille) ||
	       is_below(w->store_blob_bytes - w->store_blob_used, w->store_blob_bytes, permille);
}

static uint32_t store_permille(const struct worker_stats *w)
{
	return (uint32_t)max_u64(w->store_keys * 1000ull / max_u64(w->store_keys_max, 1),
				 w->store_blob_used * 1000 / max_u64(w->store_blob_bytes, 1));
}

uint32_t totals_log_permille(const struct worker_stats *w)
{
	uint64_t unit = w->wal_device_bytes / 1000;

	return unit == 0 ? 0 : (uint32_t)(1000 - min_u64(w->wal_remaining_bytes / unit, 1000));
}

void totals_sum(const struct stats_region *r, struct totals *t)
{
	*t = (struct totals) { .updated_ns = UINT64_MAX };
	for (uint16_t i = 0; i < totals_workers(r); i++) {
		const struct worker_stats *w = &r->worker[i];

		t->keys += w->store_keys;
		t->tombstones += w->store_tombstones;
		t->keys_max += w->store_keys_max;
		t->blob_used += w->store_blob_used;
		t->blob_bytes += w->store_blob_bytes;
		t->log_remaining += w->wal_remaining_bytes;
		t->log_bytes += w->wal_device_bytes;
		t->ops_open += w->ops_open;
		t->updated_ns = min_u64(t->updated_ns, w->updated_ns);
		t->space = w->space > t->space ? w->space : t->space;
		t->store_low |= store_below(w, SPACE_LOW_PERMILLE);
		t->store_permille = max_u32(t->store_permille, store_permille(w));
		t->log_permille = max_u32(t->log_permille, totals_log_permille(w));
		if (w->log_wait != STATS_WAIT_NONE)
			t->log_wait_ds = max_u32(t->log_wait_ds, max_u32(w->log_wait_ds, 1));
		add_replica(&t->replica, &w->replica);
		add_extra(&t->extra, &r->extra[i].stats);
	}
}

bool totals_polling(const struct stats_region *r)
{
	return r->state == DATAPLANE_WAITING || r->state == DATAPLANE_SERVING ||
	       r->state == DATAPLANE_DISK_FAILED;
}

uint64_t totals_busy_rounds(const struct stats_region *r)
{
	uint64_t rounds = 0;

	for (uint16_t i = 0; i < totals_workers(r); i++)
		rounds += r->worker[i].polls - r->worker[i].polls_idle;
	return rounds;
}

uint8_t totals_leader(const struct stats_region *r, uint16_t shard)
{
	for (uint16_t i = 0; i < totals_workers(r); i++)
		if (r->worker[i].leader[shard] < NODES_MAX)
			return r->worker[i].leader[shard];
	return RAFT_NODE_NONE;
}

uint32_t totals_copying(const struct stats_region *r)
{
	uint32_t shards = 0;

	for (uint16_t i = 0; i < totals_workers(r); i++)
		shards += r->worker[i].copying;
	return shards;
}
