/* SPDX-License-Identifier: Apache-2.0 */
/* Reports the state of authentication in the status, its warnings and its notices. */
#include "mgmt/cairnd/api_priv.h"

#include <sys/stat.h>

/* Returns NULL unless the dataplane is running with a key file. */
static const struct guard_stats *stats_of(const struct api_view *view)
{
	const struct guard_stats *stats = view->region ? &view->region->extra[0].stats.auth : NULL;

	return stats && stats->fingerprint != 0 ? stats : NULL;
}

/* Before a node has joined, it knows only the peers in its configuration. */
static bool is_peer(const struct api_view *view, uint8_t node)
{
	if (node == view->config->node_id)
		return false;
	if (view->service && view->service->state.revision != 0)
		return view->service->state.node[node].want != WANT_NONE;
	return view->config->ip[node] != 0;
}

json_t *api_auth_status(const struct api_view *view, const struct totals *totals)
{
	static const char *const states[] = { [GUARD_PEER_SILENT] = "no_handshake",
					      [GUARD_PEER_SAME_FILE] = "same_file",
					      [GUARD_PEER_OTHER_FILE] = "different_file",
					      [GUARD_PEER_WRONG_KEY] = "wrong_key" };
	const struct guard_stats *stats = stats_of(view);
	char credential[CONFIG_PATH_BYTES + 32];
	json_t *object, *peers;

	config_runtime_path(view->config, CTL_FILE_CREDENTIAL, credential);
	object = json_pack("{s:b, s:o, s:o}", "enabled", stats != NULL, "key_file",
			   api_text(view->config->cluster_keys), "local_credential",
			   api_text(credential));
	if (!stats)
		return object;
	peers = json_array();
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (is_peer(view, n))
			json_array_append_new(
				peers,
				json_pack("{s:i, s:o, s:s}", "node", n, "fingerprint",
					  api_id_text(stats->peer_fingerprint[n], "%016llx"),
					  "state", states[stats->peer[n] % ARRAY_LEN(states)]));
	api_set(object, "fingerprint", api_id_text(stats->fingerprint, "%016llx"));
	api_set(object, "nodes", json_string(stats->nodes_required ? "required" : "optional"));
	api_set(object, "clients", json_string(stats->clients_required ? "required" : "optional"));
	api_set(object, "encrypt", json_boolean(stats->encrypt));
	api_set(object, "anonymous_frames", api_number(totals->extra.auth.anonymous));
	api_set(object, "peers", peers);
	return object;
}

uint32_t api_auth_mismatches(const struct api_view *view)
{
	const struct guard_stats *stats = stats_of(view);
	uint32_t count = 0;

	for (uint8_t n = 0; stats && n < NODES_MAX; n++)
		count += stats->peer[n] >= GUARD_PEER_OTHER_FILE && is_peer(view, n);
	return count;
}

static void add(json_t *list, const struct problem *p)
{
	must(json_array_append_new(list, api_problem(p)) == 0);
}

/* A peer that has a key file would have responded to the handshake. */
static bool lacks_key_file(const struct api_view *view, const struct guard_stats *stats, uint8_t n)
{
	return stats->peer[n] == GUARD_PEER_SILENT && (stats->unsealed_peers >> n & 1) &&
	       is_peer(view, n);
}

/* Returns true if every local user can reach the gateway and needs no password there. */
static bool redis_is_open(const struct api_view *view)
{
	const struct config *c = view->config;

	if (!api_has_redis(view) || c->redis_open || view->redis->total.open_users == 0)
		return false;
	return config_endpoint_is_loopback(&c->redis_listen) ||
	       (config_endpoint_is_loopback(&c->redis_tls_listen) && !c->redis_tls_ca[0]) ||
	       (c->redis_socket[0] && (c->redis_socket_mode & S_IWOTH));
}

void api_auth_warnings(const struct api_view *view, json_t *list)
{
	const struct guard_stats *stats = stats_of(view);
	struct problem p;

	if (!stats)
		return;
	if (stats->clients_required && redis_is_open(view)) {
		problem_set(&p, PROBLEM_REDIS_OPEN,
			    "clients need a credential, but any local user can access data through "
			    "the Redis gateway without a password");
		add(list, &p);
	}
	if (view->keys && view->keys->id != PROBLEM_NONE) {
		problem_set(&p, PROBLEM_KEY_FILE,
			    "%.400s; the node keeps its previous keys but cannot restart",
			    view->keys->text);
		problem_cure(&p, "%s", view->keys->cure);
		add(list, &p);
	}
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		if (lacks_key_file(view, stats, n))
			problem_set(&p, PROBLEM_KEYS_MISMATCH,
				    "node %u has no key file, so its frames are rejected", n);
		else if (stats->peer[n] == GUARD_PEER_WRONG_KEY && is_peer(view, n))
			problem_set(&p, PROBLEM_KEYS_MISMATCH,
				    "the key files of nodes %u and %u have no secret in common",
				    min_u32(n, (uint32_t)view->config->node_id),
				    max_u32(n, (uint32_t)view->config->node_id));
		else
			continue;
		add(list, &p);
	}
}

void api_auth_notices(const struct api_view *view, json_t *list)
{
	const struct guard_stats *stats = stats_of(view);
	struct problem p = { .id = PROBLEM_NONE };

	if (!stats && !view->config->cluster_keys[0]) {
		problem_set(&p, PROBLEM_UNAUTHENTICATED,
			    "authentication is off, so any host on the data network can read and "
			    "write all keys");
	} else if (stats && !stats->nodes_required) {
		problem_set(&p, PROBLEM_UNAUTHENTICATED,
			    "unauthenticated nodes and clients are still accepted");
		problem_cure(
			&p,
			"when all nodes use the key file, run: cairnctl keys set --nodes required");
	} else if (stats && !stats->clients_required) {
		problem_set(&p, PROBLEM_UNAUTHENTICATED,
			    "clients without a credential can read and write all keys");
		problem_cure(&p,
			     "create credentials with cairnctl client add, then run: cairnctl keys "
			     "set --clients required");
	}
	if (p.id != PROBLEM_NONE)
		add(list, &p);
	for (uint8_t n = 0; stats && n < NODES_MAX; n++) {
		if (stats->peer[n] != GUARD_PEER_OTHER_FILE || !is_peer(view, n))
			continue;
		problem_set(&p, PROBLEM_KEYS_DIFFER,
			    "the key files of nodes %u and %u differ, so a new or revoked client "
			    "is not known to both",
			    min_u32(n, (uint32_t)view->config->node_id),
			    max_u32(n, (uint32_t)view->config->node_id));
		add(list, &p);
	}
}
