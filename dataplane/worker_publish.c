/* SPDX-License-Identifier: Apache-2.0 */
/* What the worker shows of itself: counters and state, copied out where others can read them. */
#include "dataplane/worker_priv.h"

static void sum_replica(struct replica_counters *sum, const struct replica_counters *c)
{
#define SUM(name) sum->name += c->name;
	REPLICA_COUNTERS(SUM)
#undef SUM
}

/* leased: a node without a lease answers no reads. Engine raft: only leaders have one. */
static bool leased(const struct worker *w, const struct replica *r)
{
	return w->sb.engine == ENGINE_RAFT || w->now_ns < replica_lease_ns(r);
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
	uint64_t live = worker_ring_live(w), usable = worker_ring_usable(w);

	return w->sb.device_bytes / 1000 * ((usable - min_u64(live, usable)) / (usable / 1000 + 1));
}

/* tell_wait: whether the log takes new records; each write of it may take a moment. */
static void tell_wait(struct worker *w, struct worker_stats *c)
{
	uint64_t since_ns = w->wait.since_ns, disk_ns = wal_latency_ns(w->wal, w->now_ns);
	uint64_t wait_ns = max_u64(disk_ns, since_ns != 0 ? w->now_ns - since_ns : 0);

	c->log_wait = disk_ns >= STATS_MOMENT_NS ? STATS_WAIT_DISK : STATS_WAIT_ROOM;
	if (w->failed || wait_ns < STATS_MOMENT_NS)
		c->log_wait = STATS_WAIT_NONE;
	c->log_wait_ds = c->log_wait ? (uint16_t)min_u64(wait_ns / 100000000u, UINT16_MAX) : 0;
}

void worker_publish(struct worker *w)
{
	struct worker_stats *c = &w->count;
	struct store_usage u = store_usage(w->store);
	bool linked = true;

	c->updated_ns = worker_shown_ns(w);
	c->disk_error = wal_failed(w->wal);
	c->shards = w->shard_count;
	c->linked_peers = 0;
	c->ops_open = 0;
	memset(&c->replica, 0, sizeof(c->replica));
	memset(c->leader, RAFT_NODE_NONE, sizeof(c->leader));
	for (uint8_t n = 0; n < NODES_MAX; n++)
		c->lag[n] = n == w->sb.node ? 0 : STATS_LAG_UNKNOWN;
	c->led = c->copying = 0;
	for (uint16_t i = 0; i < w->shard_count; i++) {
		const struct replica *r = w->replica[w->shards[i]];

		linked &= replica_linked(r) && leased(w, r);
		if (replica_raft(r)) {
			c->leader[w->shards[i]] = raft_leader(replica_raft(r));
			measure_lag(c, replica_raft(r), w->sb.node);
			c->copying += replica_copying(r);
		}
		c->linked_peers += replica_peers_heard(r);
		c->ops_open += replica_ops(r);
		sum_replica(&c->replica, replica_counters(r));
	}
	c->state = w->failed ? DATAPLANE_DISK_FAILED
		   : linked  ? DATAPLANE_SERVING
			     : DATAPLANE_WAITING;
	c->store_keys = u.keys;
	c->store_keys_max = u.keys_max;
	c->store_blob_used = u.blob_used;
	c->store_blob_bytes = u.blob_bytes;
	c->wal_remaining_bytes = remaining(w);
	c->wal_device_bytes = w->sb.device_bytes;
	tell_wait(w, c);
	c->wal = *wal_counters(w->wal);
	c->netdev = *netdev_counters(w->net);
	*w->stats = *c;
}
