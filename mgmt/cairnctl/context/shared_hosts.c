/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/context/shared_hosts.h"

#include <string.h>

#include "mgmt/cairnctl/context/context.h"
#include "mgmt/cairnctl/provision/fleet.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/members.h"
#include "mgmt/cli/pool.h"
#include "mgmt/os/clock.h"
#include "mgmt/shared/shared_config.h"

#define RETRY_MS 3600000u

static const char *host_at(const json_t *hosts, uint64_t node)
{
	const char *host = json_string_value(json_array_get(hosts, node));

	return shared_config_is_host(host) ? host : NULL;
}

static json_t *entry_at(const json_t *context, uint64_t node)
{
	json_t *entry;
	size_t i;

	json_array_foreach(json_object_get(context, "nodes"), i, entry)
	{
		if (ask_number(entry, "node") == node)
			return entry;
	}
	return NULL;
}

static const char *machine_of(const char *host)
{
	return strrchr(host, '@') ? strrchr(host, '@') + 1 : host;
}

/* Another administrator may have recorded the host, so the login name comes from `own`. */
static const char *with_user(const char *recorded, const char *own)
{
	return pool_text("%.*s%s", (int)(machine_of(own) - own), own, machine_of(recorded));
}

void shared_hosts_learn(json_t *context, const char *host, const struct node_status *status)
{
	const json_t *before = json_object_get(context, "recorded");
	json_t *after = pool_keep(json_array());

	for (uint64_t node = 0; node < NODES_MAX; node++) {
		const char *old = host_at(before, node), *new = host_at(status->shared.hosts, node);
		json_t *entry = entry_at(context, node);
		const char *own = ask_text(entry, "host", host);

		json_array_append_new(after, json_pack("s?", new ? new : old));
		if (!new || !members_at(status, node))
			continue;
		if (!entry)
			json_array_append_new(json_object_get(context, "nodes"),
					      json_pack("{s:i, s:s, s:s}", "node", (int)node,
							"name", members_name(status, node), "host",
							with_user(new, own)));
		else if (old && strcmp(machine_of(old), machine_of(new)) != 0 &&
			 strcmp(own, host) != 0)
			json_object_set_new(entry, "host", json_string(with_user(new, own)));
	}
	if (status->shared.hosts)
		json_object_set(context, "recorded", after);
}

bool shared_hosts_record(const char *host, const struct node_status *status,
			 const char *const names[NODES_MAX], bool replace)
{
	json_t *hosts = json_array();
	struct process c = { 0 };

	for (uint32_t node = 0; node < NODES_MAX; node++)
		json_array_append_new(hosts, shared_config_is_host(names[node])
						     ? json_string(names[node])
						     : json_null());
	c.input = pool_dump(pool_keep(json_pack("{s:s, s:o, s:b}", "cluster", status->cluster.id,
						"hosts", hosts, "replace", replace)));
	return hosts_run(host, (const char *[]) { "provision", "share", NULL }, &c) == 0 &&
	       json_object_get(pool_json(&c), "revision");
}

void shared_hosts_offer(json_t *context, const char *host, const struct node_status *status)
{
	const char *names[NODES_MAX] = { 0 };
	const char *offer = "";

	for (uint64_t node = 0; node < NODES_MAX && status->shared.hosts; node++) {
		if (host_at(status->shared.hosts, node) || !entry_at(context, node))
			continue;
		names[node] = ask_text(entry_at(context, node), "host", "");
		offer = pool_text("%s%s ", offer, names[node]);
	}
	if (!offer[0]) {
		json_object_del(context, "offered");
		return;
	}
	offer = pool_text("%s%llu", offer, (unsigned long long)clock_unix_ms() / RETRY_MS);
	if (strcmp(offer, ask_text(context, "offered", "")) != 0)
		(void)shared_hosts_record(host, status, names, false);
	json_object_set_new(context, "offered", json_string(offer));
}
