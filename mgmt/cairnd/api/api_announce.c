/* SPDX-License-Identifier: Apache-2.0 */
/* The finding about a host that the Redis gateway announces but its certificate does not cover. */
#include "mgmt/cairnd/api/api_priv.h"
#include "mgmt/common/announce.h"
#include "mgmt/common/gateway_table.h"

/* It is only a notice, because clients that do not verify host names work. */
void api_announce_notices(const struct api_view *view, json_t *list)
{
	const struct config *c = view->config;
	struct gateway_table table;
	struct problem p;

	if (!view->redis || !view->redis->total.is_unverifiable)
		return;
	const struct announce chosen = announce_choose(c, c->redis_tls_listen, true);
	bool uses_table = chosen.is_automatic && gateway_table_read(c, &table);

	problem_set(&p, PROBLEM_REDIS_UNVERIFIABLE,
		    "the Redis gateway announces the host %s, which its TLS certificate does not "
		    "cover, so clients that verify it cannot connect",
		    uses_table ? table.node[table.own].host : chosen.host);
	json_array_append_new(list, api_problem(&p));
}
