/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/admin/sentinel_peers.h"

#include <inttypes.h>
#include <stdio.h>

#include "mgmt/redis/gateway/gateway.h"

void sentinel_peers_read(const struct connection *c, struct sentinel_peers *ret_peers)
{
	struct gateway *g = c->gateway;
	struct gateway_table table;

	ret_peers->count = 0;
	if (!g->read_table || !g->read_table(g, &table) ||
	    g->alarms.now_ns >= table.written_ns + GATEWAY_STALE_NS)
		return;
	for (uint32_t n = 0; n < NODES_MAX; n++) {
		const struct gateway_entry *e = &table.node[n];
		struct sentinel_peer *p = &ret_peers->peer[ret_peers->count];

		p->port = c->is_tls ? e->tls_port : e->port;
		if (n == table.own || !(e->flags & GATEWAY_SERVES) || p->port == 0)
			continue;
		snprintf(p->id, sizeof(p->id), "%016" PRIx64 "%024x", table.cluster, n);
		snprintf(p->host, sizeof(p->host), "%.*s", (int)GATEWAY_HOST_BYTES - 1,
			 c->is_tls ? e->host : announce_second_host(e->host, sizeof(e->host)));
		ret_peers->count++;
	}
}
