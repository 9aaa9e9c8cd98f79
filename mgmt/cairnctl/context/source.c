/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/context/source.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "dataplane/client/include/cairn.h"
#include "mgmt/cairnctl/context/context.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/config.h"

#define PROBE_NS   3000000000ull
#define SEPARATORS ", \t\r\n"

static uint64_t parse_id(const char *text)
{
	return strtoull(text, NULL, 16);
}

/* ---- what local files show ------------------------------------------------------------------- */

static void add_addresses(struct source *s, const char *list)
{
	while (list && *(list += strspn(list, SEPARATORS))) {
		list += strncmp(list, "gw:", 3) == 0 ? 3 : 0;
		size_t bytes = strcspn(list, SEPARATORS);

		json_object_set_new(s->addresses, pool_text("%.*s", (int)bytes, list), json_true());
		list += bytes;
	}
}

static void read_context(struct source *s)
{
	const json_t *context = context_find(s->value);

	s->cluster = parse_id(ask_text(context, "cluster", ""));
	s->is_remote = !json_is_true(json_object_get(context, "direct"));
	add_addresses(s, ask_text(context, "endpoints", ""));
}

static void read_lab(struct source *s)
{
	const json_t *lab = pool_keep(json_load_file(pool_text("%s/lab.json", s->value), 0, NULL));
	const json_t *sockets = json_object_get(lab, "control");

	s->cluster = parse_id(ask_text(lab, "cluster", ""));
	/* A lab whose file lacks the field may be a copy. */
	s->is_copy = !json_is_false(json_object_get(lab, "for_backup"));
	for (size_t i = 0; i < json_array_size(sockets); i++) {
		json_object_set_new(s->addresses, json_string_value(json_array_get(sockets, i)),
				    json_true());
		add_addresses(
			s, json_string_value(json_array_get(json_object_get(lab, "gateway"), i)));
	}
}

static void read_node(struct source *s)
{
	static struct config config;
	struct problem ignored;
	char text[16];

	if (config_load(CTL_CONFIG_PACKAGED, &config, &ignored) < 0)
		return;
	s->cluster = config.cluster_id;
	for (uint32_t i = 0; i <= config.peer_count; i++) {
		uint32_t ip = i < config.peer_count ? config.peer[i].ip : config.net_address.ip;

		add_addresses(s,
			      pool_text("%s:%" PRIu64, config_ip_text(ip, text), config.net_port));
	}
}

static void read_files(struct source *s)
{
	if (s->was_read)
		return;
	s->was_read = true;
	s->addresses = pool_keep(json_object());
	if (s->kind == SOURCE_CONTEXT)
		read_context(s);
	else if (s->kind == SOURCE_LAB)
		read_lab(s);
	else if (s->kind == SOURCE_NODE)
		read_node(s);
	else if (s->kind == SOURCE_ENDPOINTS)
		add_addresses(s, s->value);
	else if (s->kind == SOURCE_SOCKET)
		json_object_set_new(s->addresses, s->value, json_true());
}

static bool share_address(const struct source *a, const struct source *b)
{
	const char *address;
	json_t *unused;

	json_object_foreach(a->addresses, address, unused)
	{
		if (json_object_get(b->addresses, address))
			return true;
	}
	return false;
}

/* ---- what the cluster reports ---------------------------------------------------------------- */

static uint64_t query_endpoints(const char *endpoints)
{
	const struct cairn_options options = { .endpoints = endpoints, .timeout_ns = PROBE_NS };
	struct cairn_result unused;
	struct cairn *client;

	if (cairn_connect(&options, &client) < 0)
		return 0;
	(void)cairn_ttl(client, cairn_text("probe"), &unused);
	uint64_t cluster = cairn_cluster(client);

	cairn_close(client);
	return cluster;
}

static uint64_t query_daemons(const json_t *sockets)
{
	const struct node_status *best = pool_keep_statuses(ask_statuses(sockets))->best;

	return parse_id(node_status_or_empty(best)->cluster.id);
}

static bool identify(struct source *s)
{
	if (s->cluster != 0 || s->was_queried)
		return s->cluster != 0;
	s->was_queried = true;
	if (s->kind == SOURCE_ENDPOINTS)
		s->cluster = query_endpoints(s->value);
	else if (s->kind == SOURCE_HOST)
		s->cluster = parse_id(context_query(s->value)->cluster.id);
	else if (s->kind == SOURCE_SOCKET)
		s->cluster = query_daemons(pool_keep(json_pack("[s]", s->value)));
	else if (s->kind == SOURCE_NODE)
		s->cluster = query_daemons(pool_keep(ask_host_sockets()));
	return s->cluster != 0;
}

uint64_t source_cluster(struct source *s)
{
	read_files(s);
	return identify(s) ? s->cluster : 0;
}

enum source_verdict source_compare(struct source *first, struct source *second)
{
	read_files(first);
	read_files(second);
	/* Clusters on separate data networks often have the same addresses, so IDs come first. */
	bool has_ids = first->cluster != 0 && !first->was_queried && second->cluster != 0 &&
		       !second->was_queried;
	bool shared = !has_ids && share_address(first, second);

	if (shared && !first->is_remote && !second->is_remote)
		return SOURCE_SAME;
	if (!identify(second))
		return shared ? SOURCE_SAME : SOURCE_SECOND_UNKNOWN;
	if (!identify(first))
		return shared ? SOURCE_SAME : SOURCE_FIRST_UNKNOWN;
	return first->cluster == second->cluster && !first->is_copy && !second->is_copy
		       ? SOURCE_SAME
		       : SOURCE_DIFFERENT;
}

/* ---- names ----------------------------------------------------------------------------------- */

const char *source_variable(enum source_kind kind)
{
	static const char *const variables[SOURCE_NODE + 1] = {
		[SOURCE_CONTEXT] = "CAIRN_CONTEXT",	[SOURCE_HOST] = "CAIRN_HOST",
		[SOURCE_ENDPOINTS] = "CAIRN_ENDPOINTS", [SOURCE_SOCKET] = "CAIRN_SOCKET",
		[SOURCE_LAB] = "CAIRN_LAB_DIR",
	};

	return variables[kind];
}

const char *source_describe(const struct source *s)
{
	const char *text = pool_text("the cluster at %s", s->value);

	if (s->kind == SOURCE_NODE)
		text = "the cluster of this machine's node";
	else if (s->kind == SOURCE_CONTEXT)
		text = pool_text("the context '%s'", s->value);
	else if (s->kind == SOURCE_LAB)
		text = pool_text("the lab in %s", s->value);
	return s->origin == SOURCE_BY_VARIABLE
		       ? pool_text("%s (%s)", text, source_variable(s->kind))
		       : text;
}
