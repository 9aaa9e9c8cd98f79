/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Chooses the shard and the first server of an operation (docs/design/network.md, Routing).
 * Every data node can serve every request, so a poor choice costs only time. retry.c decides where
 * the operation goes if that server fails.
 */
#include "dataplane/client/core/core_priv.h"
#include "replication/core/crc.h"
#include "replication/core/slot.h"
#include "replication/core/time_units.h"

#define SHUN_RETRANSMITS 50u /* for which CLIENT_SPREAD skips a server that has failed */
#define SHUN_NS_MAX	 NSEC_PER_SEC
#define TURN_BATCHES	 256u
#define TURN_NS_MAX	 (20 * NSEC_PER_MSEC)
#define PROBE_FACTOR	 8u /* in failover_ns: between searches for a leader without a session */
#define SLOW_FACTOR	 4u /* a leader may take this multiple of its usual response time */

uint32_t op_shard_of(const struct client_core *c, const uint8_t *key, uint32_t key_bytes)
{
	return c->shard_count > 1 ? slot_shard_of_key(key, key_bytes, (uint16_t)c->shard_count) : 0;
}

uint32_t op_shard_index(const struct client_core *c, const struct op *op)
{
	return names_shard(op->type) ? op->session % c->shards_max
				     : op_shard_of(c, op_blob(c, op), op->key_bytes);
}

/* ---- spreading ------------------------------------------------------------------------------- */

/*
 * Rendezvous hashing over node IDs. The choice does not depend on the order of a client's
 * endpoints, and a node that becomes unavailable moves only its own keys.
 */
uint8_t route_home(const struct client_core *c, const uint8_t *key, uint32_t key_bytes,
		   uint16_t servers)
{
	uint64_t hash = crc32c(key, key_bytes), best_weight = 0;
	uint8_t best = (uint8_t)__builtin_ctz(servers);

	for (uint32_t left = servers; left != 0; left &= left - 1) {
		uint8_t server = (uint8_t)__builtin_ctz(left);
		uint64_t weight = (hash << 8 | c->node[server]) * 0x9e3779b97f4a7c15ull;

		weight = (weight ^ weight >> 32) * 0xbf58476d1ce4e5b9ull;
		if (weight > best_weight) {
			best_weight = weight;
			best = server;
		}
	}
	return best;
}

/*
 * A server keeps its turn for many batches, because one that has just worked is awake and has warm
 * caches. The next turn goes to the server with the fewest operations in flight. Equals alternate.
 */
static void begin_batch(struct client_core *c)
{
	struct client_route *r = &c->route;
	uint32_t used = client_core_used(c), server = r->batch_server, fewest = UINT32_MAX;

	r->candidates = 0;
	for (uint32_t i = 0; i < c->config.server_count; i++)
		r->candidates |= (uint16_t)((c->now_ns >= r->shunned_until_ns[i]) << i);
	r->candidates = (uint16_t)((r->candidates & used) != 0 ? r->candidates & used : used);
	if ((r->candidates & server_bit(server)) && c->now_ns < r->turn_end_ns &&
	    r->turn_batches > 0) {
		r->turn_batches--;
		return;
	}
	r->turn_batches = TURN_BATCHES - 1;
	r->turn_end_ns = c->now_ns + min_u64(c->config.retransmit_ns, TURN_NS_MAX);
	for (uint32_t i = 0; i < c->config.server_count; i++) {
		server = server + 1 < c->config.server_count ? server + 1 : 0;
		if ((r->candidates & server_bit(server)) && r->in_flight[server] < fewest) {
			fewest = r->in_flight[server];
			r->batch_server = (uint8_t)server;
		}
	}
}

static uint8_t spread(struct client_core *c, const struct client_op *op)
{
	struct client_route *r = &c->route;

	if (r->candidates == 0)
		begin_batch(c);
	if (op->type <= WIRE_DEL || names_shard(op->type))
		return r->batch_server;
	return route_home(c, op->key, op->key_bytes, r->candidates);
}

/* A server that cannot serve responds fastest of all, and would otherwise attract every batch. */
void route_finished(struct client_core *c, const struct op *op, uint8_t server)
{
	uint8_t first = op->spread_to - 1;
	bool has_failed = op->status == STATUS_BUSY || op->status == STATUS_NOT_SERVING ||
			  op->status == STATUS_UNKNOWN;

	c->route.in_flight[first]--;
	if (server == first && (!has_failed || op->is_undecided))
		return;
	c->route.shunned_until_ns[first] =
		c->now_ns +
		min_u64(c->config.retransmit_ns, SHUN_NS_MAX / SHUN_RETRANSMITS) * SHUN_RETRANSMITS;
}

/* ---- Raft leaders ---------------------------------------------------------------------------- */

static struct server_session *session_at(struct client_core *c, uint32_t server, uint32_t shard)
{
	return &c->sessions[server * c->shards_max + shard];
}

static bool is_with_leader(const struct client_core *c, const struct server_session *ss)
{
	return ss->state == SESSION_OPEN && ss->node + 1 == c->shards[ss->shard].leader_hint;
}

/* Opens a session with the leader. Any server that has never responded may turn out to be it. */
static void probe(struct client_core *c, uint32_t shard)
{
	struct shard *s = &c->shards[shard];
	uint32_t used = client_core_used(c), matches = 0;

	s->probe_ns = c->now_ns + PROBE_FACTOR * c->config.failover_ns;
	for (uint32_t i = 0; i < c->config.server_count; i++)
		matches |= (uint32_t)client_core_is(c, (uint8_t)i, s->leader_hint - 1) << i;
	matches = (matches & used) != 0 ? matches & used : used & ~(uint32_t)c->answered;
	for (; matches != 0; matches &= matches - 1) {
		struct server_session *ss = session_at(c, (uint32_t)__builtin_ctz(matches), shard);

		session_ping(c, ss);
		if (ss->state == SESSION_OPENING && !(c->answered & server_bit(ss->server)))
			ss->ask = (uint8_t)((1u << NODES_MAX) - 1);
	}
}

static bool is_reachable_leader(const struct client_core *c, const struct server_session *ss)
{
	return is_with_leader(c, ss) && ss->avoid_ns == 0 &&
	       !(c->config.servers_unused & server_bit(ss->server));
}

/*
 * Returns the server of the shard's leader, or SERVER_NONE. A session with it must be open, so that
 * no operation waits for a leader that this client cannot reach.
 */
static uint8_t leader_server(struct client_core *c, uint32_t shard)
{
	struct shard *s = &c->shards[shard];

	if (s->leader_hint == 0)
		return SERVER_NONE;
	if (is_reachable_leader(c, session_at(c, s->leader_server, shard)))
		return s->leader_server;
	for (uint8_t server = 0; server < c->config.server_count; server++) {
		if (is_reachable_leader(c, session_at(c, server, shard))) {
			s->leader_server = server;
			return server;
		}
	}
	if (c->now_ns >= s->probe_ns)
		probe(c, shard);
	return SERVER_NONE;
}

void route_on_hint(struct client_core *c, const struct server_session *ss, uint32_t prior)
{
	struct shard *s = session_shard(c, ss);
	uint8_t hint = (uint8_t)(prior >> WIRE_LEADER_SHIFT);
	uint16_t term = (uint16_t)(prior >> WIRE_TERM_SHIFT);

	if (hint == 0)
		return;
	if (hint <= NODES_MAX && term != s->term) {
		s->term = term;
		c->server_changes++;
	}
	if (!c->config.follow_leaders || c->config.failover_ns == 0)
		return;
	hint = hint <= NODES_MAX ? hint : 0;
	if (hint != s->leader_hint)
		s->probe_ns = 0;
	s->leader_hint = hint;
}

bool route_is_deposed(const struct client_core *c, const struct op *op)
{
	return op->to_leader && !is_with_leader(c, &c->sessions[op->session]);
}

uint64_t route_leader_patience_ns(const struct client_core *c, uint8_t server)
{
	return min_u64(max_u64(c->config.retransmit_ns, SLOW_FACTOR * c->answer_ns[server]),
		       c->config.failover_ns);
}

/* ---- the choice ------------------------------------------------------------------------------ */

uint8_t route_server(struct client_core *c, const struct client_op *submitted, uint32_t shard,
		     struct op *op)
{
	uint8_t server = SERVER_NONE;

	if (!submitted->any)
		return submitted->server;
	if (!submitted->starts_there && (!names_shard(submitted->type) || submitted->many))
		server = leader_server(c, shard);
	if (server != SERVER_NONE) {
		if (op)
			op->to_leader = true;
		return server;
	}
	if (submitted->server != CLIENT_SPREAD)
		return retry_begins_at(c, submitted->server, shard);
	server = spread(c, submitted);
	if (op) {
		op->spread_to = server + 1;
		c->route.in_flight[server]++;
	}
	return retry_begins_at(c, server, shard);
}
