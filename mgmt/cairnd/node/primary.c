/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/node/primary.h"

#include "mgmt/common/announce.h"
#include "mgmt/common/service_link.h"
#include "replication/core/time_units.h"

#define PUBLISH_NS (500 * NSEC_PER_MSEC)
/* A move breaks connections, so short pauses cause none. */
#define SILENT_MIN_NS (150 * NSEC_PER_MSEC)

/* Time in which a returning node learns of the present primary. */
#define LISTEN_NS (1200 * NSEC_PER_MSEC)

bool primary_decide(bool is_elected, const struct primary_round *round)
{
	uint32_t lower = (1u << round->self) - 1;

	if (is_elected)
		return round->may_stay && (round->elected & lower) == 0;
	return round->may_claim && round->elected == 0 && (round->ready & lower) == 0;
}

static uint8_t heard_within(const struct control_status *s, uint64_t limit_ns)
{
	uint8_t heard = 0;

	for (uint8_t n = 0; s && n < NODES_MAX; n++)
		if (n == s->node || (!s->peer[n].exited &&
				     min_u64(s->peer[n].age_ns, s->peer[n].raft_age_ns) < limit_ns))
			heard |= (uint8_t)(1u << n);
	return heard;
}

static bool is_majority(const struct control_status *s, uint8_t nodes)
{
	return s &&
	       2 * __builtin_popcount(nodes & s->conf.voters) > __builtin_popcount(s->conf.voters);
}

/* This needs no read lease, because the survivors lose theirs when the leader fails. */
static bool is_connected(const struct control_status *s, uint64_t limit_ns, uint64_t now_ns)
{
	const struct membership_node *self = api_agreed_self(s);

	return self && !(self->flags & (MEMBER_DRAINED | MEMBER_LEAVING)) &&
	       (s->state.members >> s->node & 1) && now_ns < s->updated_ns + limit_ns &&
	       is_majority(s, heard_within(s, limit_ns));
}

static bool has_link_to(const char *host)
{
	uint32_t ip;

	if (!config_ip_parse(host, &ip))
		return true;
	struct service_link link = service_link_find(ip);

	return link.index == 0 || link.has_carrier;
}

static void describe(struct primary *p, const struct config *c)
{
	p->own = (struct gateway_entry) { 0 };
	p->has_link = true;
	if (!config_has_redis_cluster(c))
		return;
	(void)gateway_table_set_hosts(c, &p->own); /* api_announce_notices() reports a failure */
	if (c->redis_listen.port != 0)
		p->own.port = announce_choose(c, c->redis_listen, false).port;
	if (c->redis_tls_listen.port != 0)
		p->own.tls_port = announce_choose(c, c->redis_tls_listen, true).port;
	const char *plain = announce_second_host(p->own.host, sizeof(p->own.host));

	p->has_link = has_link_to(p->own.host) && (plain == p->own.host || has_link_to(plain));
}

static void read_peers(struct primary *p, const struct api_view *view, uint8_t heard,
		       struct gateway_table *table, struct primary_round *round)
{
	p->live = 0;
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		if (n == round->self || !(heard >> n & 1) ||
		    view->now_ns - view->monitor->latest[n].at_ns >= GATEWAY_STALE_NS ||
		    view->monitor->latest[n].last.incarnation != view->service->peer[n].incarnation)
			continue;
		table->node[n] = view->monitor->latest[n].last.gateway;
		table->extra[n] = view->monitor->latest[n].last.gateway_extra;
		p->live |= (uint8_t)(1u << n);
		round->ready |= (uint8_t)(!!(table->node[n].flags & GATEWAY_READY) << n);
		round->elected |= (uint8_t)(!!(table->node[n].flags & GATEWAY_PRIMARY) << n);
	}
}

/*
 * Adds the gateways that only other nodes hear, at their last known addresses. Two ready nodes each
 * hear a majority, so they have a common peer. A node relays only what it hears itself, because
 * reports would otherwise circulate after their gateway has failed.
 */
static void add_relayed(const struct primary *p, const struct monitor *monitor,
			struct gateway_table *table, struct primary_round *round)
{
	uint8_t unheard = (uint8_t) ~(p->live | 1u << round->self), ready = 0, primaries = 0;

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		ready |= table->extra[n].ready & unheard;
		primaries |= table->extra[n].primaries & unheard;
	}
	round->ready |= ready;
	round->elected |= primaries;
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		if (!((ready | primaries) >> n & 1))
			continue;
		table->node[n] = monitor->latest[n].last.gateway;
		table->node[n].flags &= GATEWAY_HAS_ADDRESS;
		table->node[n].flags |= (ready >> n & 1 ? GATEWAY_READY : 0) |
					(primaries >> n & 1 ? GATEWAY_PRIMARY : 0);
		table->extra[n] = monitor->latest[n].last.gateway_extra;
	}
}

/* Call between read_peers() and add_relayed(). */
static struct gateway_extra describe_extra(const struct config *c,
					   const struct gateway_table *table)
{
	struct gateway_extra extra = { .cluster_port = (uint16_t)c->redis_cluster_port,
				       .cluster_tls_port = (uint16_t)c->redis_cluster_tls_port,
				       .masters = (uint8_t)c->redis_cluster_masters,
				       .database = (uint8_t)c->redis_cluster_database };

	/* Without these settings the rounds end, so nothing would correct the report. */
	if (c->redis_address == 0 && !config_has_redis_cluster(c))
		return extra;
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		extra.ready |= (uint8_t)(!!(table->node[n].flags & GATEWAY_READY) << n);
		extra.primaries |= (uint8_t)(!!(table->node[n].flags & GATEWAY_PRIMARY) << n);
	}
	return extra;
}

/* A primary without the setting would leave the other nodes' service address without a holder. */
static bool must_defer(const struct config *c, const struct gateway_table *table)
{
	const uint8_t holder = GATEWAY_READY | GATEWAY_HAS_ADDRESS;

	for (uint8_t n = 0; c->redis_address == 0 && n < NODES_MAX; n++)
		if ((table->node[n].flags & holder) == holder)
			return true;
	return false;
}

static uint8_t own_flags(const struct primary *p, const struct config *c, bool is_ready,
			 bool defers)
{
	uint8_t flags = 0;

	if (is_ready)
		flags |= defers ? GATEWAY_DEFERS : GATEWAY_READY;
	if (is_ready && c->redis_address != 0)
		flags |= GATEWAY_HAS_ADDRESS;
	if (p->is_elected)
		flags |= GATEWAY_PRIMARY;
	if (p->complains)
		flags |= GATEWAY_COMPLAINS;
	return flags;
}

static bool has_same_entries(const struct gateway_table *a, const struct gateway_table *b)
{
	return memcmp(a->node, b->node, sizeof(a->node)) == 0 &&
	       memcmp(a->extra, b->extra, sizeof(a->extra)) == 0;
}

bool primary_has_published(const struct primary *p)
{
	const struct gateway_extra *extra = &p->table.extra[p->table.own];

	return p->own.flags != 0 || extra->ready != 0 || extra->primaries != 0;
}

void primary_poll(struct primary *p, const struct api_view *view, struct monitor *monitor,
		  bool can_hold, uint8_t hidden)
{
	const struct config *c = view->config;
	const struct control_status *s = api_look(view).service;
	const struct redis *r = view->redis;
	uint64_t now_ns = view->now_ns;
	uint64_t silent_ns = max_u64(NSEC_PER_USEC * c->timers_detect_us, SILENT_MIN_NS);
	struct gateway_table table = { .written_ns = now_ns,
				       .cluster = c->cluster_id,
				       .own = c->node_id };
	struct primary_round round = { .self = (uint8_t)c->node_id, .elected = hidden };
	bool is_due = now_ns - p->table.written_ns >= PUBLISH_NS;
	bool was_paused = p->polled_ns != 0 && now_ns - p->polled_ns >= GATEWAY_STALE_NS;

	p->polled_ns = now_ns;
	if (now_ns - p->described_ns >= PUBLISH_NS || p->described_pid != r->supervisor.pid) {
		describe(p, c);
		p->described_ns = now_ns;
		p->described_pid = r->supervisor.pid;
	}
	if (was_paused || !is_connected(s, silent_ns + PUBLISH_NS, now_ns))
		p->connected_ns = 0;
	else if (p->connected_ns == 0)
		p->connected_ns = now_ns;
	read_peers(p, view, heard_within(s, silent_ns), &table, &round);
	table.extra[round.self] = describe_extra(c, &table);
	add_relayed(p, monitor, &table, &round);
	bool is_able = can_hold && p->has_link && p->connected_ns != 0;
	bool is_ready = is_able && redis_is_healthy(r) && now_ns - p->connected_ns >= LISTEN_NS;
	bool drains = r->supervisor.state == SUPERVISOR_STOPPING && r->silent_ns < REDIS_STALLED_NS;
	bool serves_clients = redis_is_healthy(r) || drains;
	bool defers = must_defer(c, &table);

	round.may_stay = is_able && !defers && serves_clients;
	round.may_claim = is_ready && !defers && is_majority(s, heard_within(s, silent_ns));
	p->is_elected = primary_decide(p->is_elected, &round);
	must(!p->is_elected || is_able); /* a node without a majority gives the address up */
	p->own.flags = own_flags(p, c, is_ready, defers);
	table.node[round.self] = p->own;
	if (!is_due && has_same_entries(&table, &p->table))
		return;
	p->table = table;
	monitor_publish_gateway(monitor, round.self, &table);
	if (config_has_redis_cluster(c))
		gateway_table_write(c, &table);
}
