/* SPDX-License-Identifier: Apache-2.0 */
/* The addresses that the Redis gateway announces, and the findings about them. */
#include "mgmt/cairnd/api/api_priv.h"
#include "mgmt/common/announce.h"
#include "mgmt/common/gateway_table.h"

/* Returns JSON null if the listener is closed. A service address has no translated ports. */
static json_t *url_of(const struct config *c, bool tls, uint64_t cluster_port)
{
	struct config_endpoint at = tls ? c->redis_tls_listen : c->redis_listen;

	if (at.port == 0)
		return json_null();
	struct announce chosen = announce_choose(c, at, tls);
	char url[ANNOUNCE_URL_BYTES];

	if (cluster_port != 0) {
		chosen.port = (uint16_t)cluster_port;
	} else if (c->redis_address != 0) {
		config_ip_text((uint32_t)c->redis_address, chosen.host);
		chosen.port = at.port;
	}
	return json_string(announce_url(chosen.host, chosen.port, tls, url));
}

void api_announce_urls(const struct config *c, json_t *status)
{
	json_t *plain = url_of(c, false, 0);

	if (json_is_null(plain) && c->redis_socket[0])
		plain = json_sprintf("unix://%s", c->redis_socket);
	api_set(status, "url", plain ? plain : json_null());
	api_set(status, "tls_url", url_of(c, true, 0));
	api_set(status, "cluster_url",
		c->redis_cluster_port ? url_of(c, false, c->redis_cluster_port) : json_null());
	api_set(status, "cluster_tls_url",
		c->redis_cluster_tls_port ? url_of(c, true, c->redis_cluster_tls_port)
					  : json_null());
	api_set(status, "cluster_database", json_integer((json_int_t)c->redis_cluster_database));
	api_set(status, "has_service_address", json_boolean(c->redis_address != 0));
}

static void check_host_lengths(const struct config *c, json_t *list)
{
	struct gateway_entry entry = { 0 };
	struct problem p;

	if (c->redis_cluster_port == 0 || gateway_table_set_hosts(c, &entry))
		return;
	problem_set(&p, PROBLEM_REDIS_HOSTS_TOO_LONG,
		    "cluster clients without TLS are sent to the TLS host %s, because the two "
		    "announced hosts together exceed %u characters",
		    entry.host, GATEWAY_HOST_BYTES - 2);
	json_array_append_new(list, api_problem(&p));
}

/* It is only a notice, because clients that do not verify host names work. */
static void check_certificate(const struct api_view *view, json_t *list)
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

void api_announce_notices(const struct api_view *view, json_t *list)
{
	check_host_lengths(view->config, list);
	check_certificate(view, list);
}
