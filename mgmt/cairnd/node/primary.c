/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/node/primary.h"

#include <stdio.h>

#include "mgmt/common/service_link.h"
#include "mgmt/hosted/hosted_catalog.h"

#define PUBLISH_NS    500000000ull
#define SILENT_MIN_NS 150000000ull  /* a move breaks connections, so short pauses cause none */
#define LISTEN_NS     1200000000ull /* in which a returning node learns of the present primary */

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

static uint16_t announced_port(const char *announce, uint16_t port)
{
	struct announce given;

	return port != 0 && announce_parse(announce, &given) && given.port != 0 ? given.port : port;
}

static void describe(struct primary *p, const struct config *c)
{
	uint16_t port = c->redis_listen.port, tls_port = c->redis_tls_listen.port;
	bool shares_announce = port == 0 && !c->redis_tls_announce[0];
	bool prefers_tls =
		tls_port != 0 && (port == 0 || config_endpoint_is_loopback(&c->redis_listen));
	char host[ANNOUNCE_HOST_BYTES];
	uint32_t ip;

	p->own = (struct gateway_entry) { 0 };
	p->has_link = true;
	if (!c->redis_cluster_mode)
		return;
	hosted_host_of_listener(c, prefers_tls ? c->redis_tls_listen : c->redis_listen,
				tls_port != 0, host);
	snprintf(p->own.host, sizeof(p->own.host), "%.*s", (int)GATEWAY_HOST_BYTES - 1, host);
	p->own.port = announced_port(c->redis_announce, port);
	p->own.tls_port = announced_port(
		shares_announce ? c->redis_announce : c->redis_tls_announce, tls_port);
	if (config_ip_parse(host, &ip)) {
		struct service_link link = service_link_find(ip);

		p->has_link = link.index == 0 || link.has_carrier;
	}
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
		p->live |= (uint8_t)(1u << n);
		round->ready |= (uint8_t)(!!(table->node[n].flags & GATEWAY_READY) << n);
		round->elected |= (uint8_t)(!!(table->node[n].flags & GATEWAY_PRIMARY) << n);
	}
}

void primary_poll(struct primary *p, const struct api_view *view, struct monitor *monitor,
		  bool can_hold, uint8_t hidden)
{
	const struct config *c = view->config;
	const struct control_status *s = api_look(view).service;
	const struct redis *r = view->redis;
	uint64_t now_ns = view->now_ns;
	uint64_t silent_ns = max_u64(1000 * c->timers_detect_us, SILENT_MIN_NS);
	struct gateway_table table = { .written_ns = now_ns,
				       .cluster = c->cluster_id,
				       .own = c->node_id };
	struct primary_round round = { .self = (uint8_t)c->node_id, .elected = hidden };
	bool is_due = now_ns - p->table.written_ns >= PUBLISH_NS;
	bool was_paused = p->polled_ns != 0 && now_ns - p->polled_ns >= GATEWAY_STALE_NS;

	p->polled_ns = now_ns;
	if (is_due)
		describe(p, c);
	if (was_paused || !is_connected(s, silent_ns + PUBLISH_NS, now_ns))
		p->connected_ns = 0;
	else if (p->connected_ns == 0)
		p->connected_ns = now_ns;
	read_peers(p, view, heard_within(s, silent_ns), &table, &round);
	bool is_able = can_hold && p->has_link && p->connected_ns != 0;
	bool is_ready = is_able && redis_is_healthy(r) && now_ns - p->connected_ns >= LISTEN_NS;
	bool drains = r->supervisor.state == SUPERVISOR_STOPPING && r->silent_ns < REDIS_STALLED_NS;

	round.may_stay = is_able && (redis_is_healthy(r) || drains);
	round.may_claim = is_ready && is_majority(s, heard_within(s, silent_ns));
	p->is_elected = primary_decide(p->is_elected, &round);
	must(!p->is_elected || is_able); /* a node without a majority gives the address up */
	p->own.flags = (is_ready ? GATEWAY_READY : 0) | (p->is_elected ? GATEWAY_PRIMARY : 0);
	table.node[round.self] = p->own;
	if (!is_due && memcmp(table.node, p->table.node, sizeof(table.node)) == 0)
		return;
	p->table = table;
	monitor_publish_gateway(monitor, round.self, &p->own);
	if (c->redis_cluster_mode)
		gateway_table_write(c, &table);
}
