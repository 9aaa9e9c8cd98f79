/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/admin/slot_map.h"

#include <inttypes.h>
#include <stdio.h>

#include "mgmt/redis/gateway/gateway.h"

void slot_map_assign(uint8_t nodes, uint32_t count, uint8_t ret_master[SHARE_COUNT_MAX])
{
	uint8_t load[NODES_MAX] = { 0 };

	must(nodes != 0 && nodes >> NODES_MAX == 0);
	for (uint32_t share = 0; share < count; share++) {
		uint32_t node = share;

		while (node < NODES_MAX && !(nodes >> node & 1))
			node += count;
		ret_master[share] = (uint8_t)min_u32(node, NODES_MAX);
		if (node < NODES_MAX)
			load[node]++;
	}
	for (uint32_t share = 0; share < count; share++) {
		if (ret_master[share] < NODES_MAX)
			continue;
		uint32_t best = NODES_MAX;

		for (uint32_t i = 1; i <= NODES_MAX; i++) {
			uint32_t node = (share + i) % NODES_MAX;

			if ((nodes >> node & 1) && (best == NODES_MAX || load[node] < load[best]))
				best = node;
		}
		ret_master[share] = (uint8_t)best;
		load[best]++;
	}
}

/* Return the node's port for the first share, or 0. */
static uint16_t first_port(const struct slot_map *m, uint64_t node)
{
	const struct gateway_extra *extra = &m->table.extra[node];

	return m->is_tls ? extra->cluster_tls_port : extra->cluster_port;
}

/* While the settings change, the ports of some nodes serve other slots or another database. */
static bool has_same_shares(const struct slot_map *m, const struct share *own, uint64_t node)
{
	const struct gateway_extra *extra = &m->table.extra[node];

	return first_port(m, node) != 0 && extra->masters == m->share_count &&
	       extra->database == own->db;
}

/* A gateway that knows no ready one, or whose table is outdated, names itself for all shares. */
static void spread_shares(struct slot_map *m, const struct share *own, bool is_current)
{
	uint8_t self = (uint8_t)(1u << m->table.own);

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if ((m->table.node[n].flags & GATEWAY_SERVES) && has_same_shares(m, own, n))
			m->nodes |= (uint8_t)(1u << n);
	if (is_current && m->nodes != 0) {
		slot_map_assign(m->nodes, m->share_count, m->master);
		return;
	}
	m->nodes |= self;
	slot_map_assign(self, m->share_count, m->master);
}

bool slot_map_read(const struct connection *c, struct slot_map *ret_map)
{
	struct gateway *g = c->gateway;
	struct slot_map *m = ret_map;

	*m = (struct slot_map) { .is_tls = c->is_tls,
				 .share_count = g->settings.cluster_masters,
				 .own_share = c->share.index };
	if (!g->read_table || !g->read_table(g, &m->table))
		return false;
	bool is_current = g->alarms.now_ns < m->table.written_ns + GATEWAY_STALE_NS;

	spread_shares(m, &c->share, is_current);
	return has_same_shares(m, &c->share, m->table.own);
}

struct slot_server slot_map_server(const struct slot_map *m, uint32_t share, uint32_t node)
{
	const char *hosts = m->table.node[node].host;
	struct slot_server s = { .host = m->is_tls
						 ? hosts
						 : announce_second_host(hosts, GATEWAY_HOST_BYTES),
				 .port = (uint16_t)(first_port(m, node) + share),
				 .share = (uint8_t)share,
				 .node = (uint8_t)node };

	snprintf(s.id, sizeof(s.id), "%016" PRIx64 "%08x%016x", m->table.cluster, share + 1, node);
	return s;
}

struct slot_server slot_map_master_of(const struct slot_map *m, uint16_t slot)
{
	uint32_t share = 0;

	while (slot >= share_make(share, m->share_count, 0).end)
		share++;
	return slot_map_server(m, share, m->master[share]);
}

uint32_t slot_map_servers(const struct slot_map *m, uint32_t share,
			  struct slot_server out[NODES_MAX])
{
	uint32_t count = 0;

	out[count++] = slot_map_server(m, share, m->master[share]);
	for (uint32_t node = 0; node < NODES_MAX; node++)
		if ((m->nodes >> node & 1) && node != m->master[share])
			out[count++] = slot_map_server(m, share, node);
	return count;
}
