/* SPDX-License-Identifier: Apache-2.0 */
/* What the worker shows of itself: counters and state, copied out where others can read them. */
#include "dataplane/worker_priv.h"

#include "replication/replica_inspect.h"

static void sum_replica(struct replica_counters *sum, const struct replica_counters *c)
{
#define SUM(name) sum->name += c->name;
	REPLICA_COUNTERS(SUM)
#undef SUM
}

/* leased: a node without a lease answers no reads. Engine raft: only leaders have one. */
static bool leased(const struct worker *w, const struct replica *r)
{
	return w->base.sb.engine == ENGINE_RAFT || w->base.now_ns < replica_lease_end_ns(r);
}

/* measure_lag: only a leader knows what the others lack; nobody, of who takes no part. */
static void measure_lag(struct worker_stats *c, const struct raft *raft, uint8_t self)
{
	uint8_t all = raft_conf(raft)->voters | raft_conf(raft)->learners;
	bool first = c->led == 0;

	if (raft_role(raft) != RAFT_LEADER)
		return;
	c->led++;
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		uint64_t match = all >> n & 1 ? raft_match(raft, n) : 0;
		uint64_t lag = match ? raft_last(raft) - match : STATS_LAG_UNKNOWN;

		if (n != self)
			c->lag[n] = first ? lag : max_u64(c->lag[n], lag);
	}
}

/* remaining: of the log, for more that counts; as a part of its file. */
static uint64_t remaining(const struct worker *w)
{
	uint64_t live = log_live(&w->log), usable = log_usable(&w->log);

	return w->base.sb.device_bytes / 1000 *
	       ((usable - min_u64(live, usable)) / (usable / 1000 + 1));
}

/* tell_wait: whether the log takes new records; each write of it may take a moment. */
static void tell_wait(struct worker *w, struct worker_stats *c)
{
	uint64_t since_ns = w->shards.waits_since_ns,
		 disk_ns = wal_latency_ns(w->log.wal, w->base.now_ns);
	uint64_t wait_ns = max_u64(disk_ns, since_ns != 0 ? w->base.now_ns - since_ns : 0);

	c->log_wait = disk_ns >= STATS_MOMENT_NS ? STATS_WAIT_DISK : STATS_WAIT_ROOM;
	if (w->base.failed || wait_ns < STATS_MOMENT_NS)
		c->log_wait = STATS_WAIT_NONE;
	c->log_wait_ds = c->log_wait ? (uint16_t)min_u64(wait_ns / 100000000u, UINT16_MAX) : 0;
}

static void measure_catch_up(struct base *b)
{
	b->extra.catch_up_shards = b->extra.catch_up_left = 0;
	for (uint16_t i = 0; i < b->shard_count; i++) {
		uint16_t position;

		if (!replica_catch_up(b->own[i], &position))
			continue;
		b->extra.catch_up_shards++;
		b->extra.catch_up_left += WIRE_POSITION_END - position;
	}
}

void worker_publish(struct worker *w)
{
	struct worker_stats *c = &w->base.count;
	struct store_usage u = store_usage(w->log.store);
	bool linked = true;

	c->updated_ns = base_shown_ns(&w->base);
	c->disk_error = wal_failed(w->log.wal);
	c->shards = w->base.shard_count;
	c->linked_peers = 0;
	c->ops_open = 0;
	memset(&c->replica, 0, sizeof(c->replica));
	memset(c->leader, RAFT_NODE_NONE, sizeof(c->leader));
	for (uint8_t n = 0; n < NODES_MAX; n++)
		c->lag[n] = n == w->base.sb.node ? 0 : STATS_LAG_UNKNOWN;
	c->led = c->throttled = 0;
	c->copying = 0;
	for (uint16_t i = 0; i < w->base.shard_count; i++) {
		const struct replica *r = w->base.own[i];
		struct replica_status status = replica_status(r);

		linked &= status.linked && leased(w, r);
		if (replica_raft(r)) {
			c->leader[w->base.shard[i]] = raft_leader(replica_raft(r));
			measure_lag(c, replica_raft(r), w->base.sb.node);
			c->copying += status.copying;
			c->throttled += status.throttled;
		}
		c->linked_peers += (uint32_t)__builtin_popcount(status.there);
		c->ops_open += replica_ops(r);
		sum_replica(&c->replica, replica_counters(r));
	}
	c->state = w->base.failed ? DATAPLANE_DISK_FAILED
		   : linked	  ? DATAPLANE_SERVING
				  : DATAPLANE_WAITING;
	c->store_keys = u.keys - min_u32(u.keys, sequencer_has_record(w->sequencer));
	u = quota_own_usage(&w->shards);
	c->store_keys_max = u.keys_max;
	c->store_blob_used = u.blob_used;
	c->store_blob_bytes = u.blob_bytes;
	c->wal_remaining_bytes = remaining(w);
	c->wal_device_bytes = w->base.sb.device_bytes;
	tell_wait(w, c);
	measure_catch_up(&w->base);
	w->base.extra.loop = loop_recent(&w->loop, w->base.now_ns);
	c->wal = *wal_counters(w->log.wal);
	c->netdev = *netdev_counters(w->base.net);
	*w->stats = *c;
	if (w->base.config.extra)
		*w->base.config.extra = w->base.extra;
}
