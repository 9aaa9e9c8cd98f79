/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/provision/plan.h"

#include <inttypes.h>
#include <string.h>

#include "mgmt/cairnctl/provision/network.h"
#include "mgmt/cairnctl/provision/pinning.h"
#include "mgmt/cairnctl/provision/step.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/config_keys.h"
#include "mgmt/common/error_id.h"
#include "mgmt/common/footprint.h"
#include "replication/core/time_units.h"

#define MIB		 (1ull << 20)
#define VALUES_MIN	 (16 * MIB)
#define VALUES_MAX	 (256ull << 30)
#define BYTES_PER_KEY	 256u	     /* the assumed average size of a key and its value */
#define WORKER_VALUES	 (128 * MIB) /* the least that justifies a worker */
#define WITNESS_LOG	 "64MiB"
#define WAIT_NS		 (600 * NSEC_PER_SEC)
#define VALUE_TEXT_BYTES (CONFIG_PATH_BYTES * 2 + 64)

static void set_toml(json_t *settings, const char *name, const char *toml)
{
	json_object_set_new(settings, name, json_string_nocheck(toml));
}

/* A JSON string is also a valid TOML string. */
void plan_set_text(json_t *settings, const char *name, const char *text)
{
	set_toml(settings, name, pool_dump(pool_keep(json_string_nocheck(text))));
}

const char *plan_text(const json_t *settings, const char *name, const char *other)
{
	const char *toml = ask_text(settings, name, NULL);
	const json_t *value = toml ? pool_keep(json_loads(toml, JSON_DECODE_ANY, NULL)) : NULL;

	return json_is_string(value) ? json_string_value(value) : toml ? toml : other;
}

static const char *render(const json_t *settings)
{
	const char *text = "", *section = "";
	char name[64];

	for (uint32_t i = 0; i < config_key_count(); i++) {
		const char *value = ask_text(settings, config_key_name(i, name), NULL);
		char *dot = strchr(name, '.');

		if (!value)
			continue;
		*dot = '\0';
		if (strcmp(section, name) != 0)
			text = pool_text("%s%s[%s]\n", text, section[0] ? "\n" : "", name);
		section = pool_text("%s", name);
		text = pool_text("%s%s = %s\n", text, dot + 1, value);
	}
	return text;
}

/* Parses settings that may still lack the required ones. */
static int parse(const json_t *settings, struct config *c, struct problem *p)
{
	json_t *complete = pool_keep(json_deep_copy(settings));
	const char *text;
	char name[64];

	for (uint32_t i = 0; i < config_key_count(); i++)
		if (config_keys[i].required && !json_object_get(complete, config_key_name(i, name)))
			set_toml(complete, name, config_keys[i].value);
	text = render(complete);
	return config_parse_text(text, strlen(text), "node.toml", c, p);
}

/* The settings have been checked here or on their host. The result lasts until the next call. */
static const struct config *parsed(const json_t *settings)
{
	static struct config c;
	struct problem p;

	if (parse(settings, &c, &p) < 0)
		config_defaults(&c);
	return &c;
}

const struct config *plan_parsed(const json_t *settings)
{
	return parsed(settings);
}

int plan_assign(const char *text, json_t *settings)
{
	static const char *const chosen[] = { "node.id",      "node.witness", "cluster.id",
					      "cluster.keys", "net.device",   "net.address" };
	static struct config c;
	const char *equals = strchr(text, '=');
	const char *name = pool_text("%.*s", (int)strcspn(text, "="), text);
	char known[64], example[VALUE_TEXT_BYTES];
	uint32_t index = 0;
	struct problem p;

	while (index < config_key_count() && strcmp(config_key_name(index, known), name) != 0)
		index++;
	if (!equals || index == config_key_count() || strchr(text, '\n'))
		return output_fail(
			CTL_EXIT_USAGE, ERROR_PLAN_INVALID,
			"use SECTION.NAME=VALUE, such as memory.value_bytes=4GiB; cairnd "
			"--print-config-reference lists the settings",
			"--set '%s' does not assign a setting", text);
	for (size_t i = 0; i < ARRAY_LEN(chosen); i++)
		if (strcmp(chosen[i], name) == 0)
			return output_fail(CTL_EXIT_USAGE, ERROR_PLAN_INVALID,
					   "omit it, or use the command's own option for it",
					   "--set cannot change %s", name);
	config_defaults(&c);
	if (config_key_value(&c, index, example, sizeof(example))[0] == '"' && equals[1] != '"')
		plan_set_text(settings, name, equals + 1);
	else
		set_toml(settings, name, equals + 1);
	if (parse(settings, &c, &p) < 0)
		return output_fail(CTL_EXIT_USAGE, ERROR_PLAN_INVALID, p.cure, "--set '%s': %s",
				   text, p.text);
	return CTL_EXIT_OK;
}

int plan_read_overrides(const struct ctl_call *call, json_t *settings)
{
	int rc = CTL_EXIT_OK;

	for (unsigned i = 0; i < call->option_count && !rc; i++)
		if (strcmp(call->option[i]->name, "set") == 0)
			rc = plan_assign(call->value[i], settings);
	return rc;
}

int plan_read_wait(const struct ctl_call *call, uint64_t *ret_wait_ms)
{
	uint64_t wait_ns = WAIT_NS;
	int rc = args_duration(call, "wait",
			       (struct ctl_range) { NSEC_PER_MSEC, SEC_PER_DAY * NSEC_PER_SEC },
			       &wait_ns);

	*ret_wait_ms = wait_ns / NSEC_PER_MSEC;
	return rc;
}

/* ---- sizes ----------------------------------------------------------------------------------- */

/* Keeps the two highest bits, so that small changes in free memory do not change the plan. */
static uint64_t round_size(uint64_t bytes)
{
	int shift = 62 - __builtin_clzll(bytes);

	return bytes >> shift << shift;
}

static void default_size(json_t *settings, const char *name, uint64_t bytes)
{
	char text[32];

	if (!json_object_get(settings, name))
		plan_set_text(settings, name, config_size_text(bytes, text));
}

static void default_number(json_t *settings, const char *name, uint64_t number)
{
	if (!json_object_get(settings, name))
		set_toml(settings, name, pool_text("%" PRIu64, number));
}

void plan_choose_sizes(json_t *settings, const struct fleet_host *hosts, size_t count)
{
	uint64_t workers = max_u64(parsed(settings)->cpu_workers, 1);
	uint64_t values = VALUES_MAX, disk = UINT64_MAX, shards = workers;
	bool may_spill = !json_object_get(settings, "storage.spill");

	for (const struct fleet_host *h = hosts; h < hosts + count; h++) {
		if (h->witness)
			continue;
		shards = max_u64(shards, ask_number(h->facts, "shards"));
		disk = min_u64(disk, ask_number(h->facts, "disk_bytes") / 2);
		values = min_u64(values, ask_number(h->facts, "memory_bytes") / 4);
	}
	/* plan_configure names the host that is too small for the minimum. */
	values = max_u64(min_u64(values, disk / PLAN_LOG_FACTOR), VALUES_MIN);
	default_size(settings, "memory.value_bytes", round_size(values));
	values = parsed(settings)->memory_value_bytes;
	default_number(settings, "memory.keys_max", min_u64(values, VALUES_MAX) / BYTES_PER_KEY);
	default_size(settings, "storage.wal_bytes",
		     max_u64(values * PLAN_LOG_FACTOR / workers / MIB * MIB,
			     PLAN_LOG_FACTOR * VALUES_MIN));
	if (may_spill) {
		set_toml(settings, "storage.spill", "true");
		if (footprint_advised_disk_bytes(parsed(settings)) / 2 > disk)
			set_toml(settings, "storage.spill", "false");
	}
	/* With Raft, a transaction that spans shards needs locks, so spare shards are expensive. */
	if (parsed(settings)->cluster_engine == CONFIG_ENGINE_RAFT)
		shards = workers;
	default_number(settings, "cluster.shards", shards);
}

const struct config *plan_on_device(const json_t *settings, const char *device)
{
	static struct config c;

	c = *parsed(settings);
	snprintf(c.net_device, sizeof(c.net_device), "%s", device ? device : "udp:");
	snprintf(c.cluster_keys, sizeof(c.cluster_keys), "keys");
	return &c;
}

bool plan_fits(const json_t *settings, const struct fleet_host *hosts, size_t count)
{
	const struct config *c = parsed(settings);

	for (const struct fleet_host *h = hosts; h < hosts + count; h++)
		if (!h->witness && (footprint_of(plan_on_device(settings, h->device)).total >
					    ask_number(h->facts, "memory_bytes") ||
				    footprint_disk_bytes(c) > ask_number(h->facts, "disk_bytes")))
			return false;
	return true;
}

void plan_choose_workers(json_t *settings, const struct fleet_host *hosts, size_t count)
{
	uint64_t workers = WORKERS_MAX;

	/* With Raft, each worker would add a shard; see plan_choose_sizes. */
	if (json_object_get(settings, "cpu.workers") || json_object_get(settings, "cpu.cores") ||
	    (parsed(settings)->cluster_engine == CONFIG_ENGINE_RAFT &&
	     !json_object_get(settings, "cluster.shards")))
		return;
	for (const struct fleet_host *h = hosts; h < hosts + count; h++)
		if (!h->witness)
			workers = min_u64(workers, pinning_workers(h));
	for (; workers > 1; workers /= 2) {
		json_t *tried = pool_keep(json_deep_copy(settings));

		default_number(tried, "cpu.workers", workers);
		plan_choose_sizes(tried, hosts, count);
		if (plan_fits(tried, hosts, count) &&
		    parsed(tried)->cluster_shards % workers == 0 &&
		    parsed(tried)->memory_value_bytes >= workers * WORKER_VALUES) {
			default_number(settings, "cpu.workers", workers);
			return;
		}
	}
}

static int check_capacity(const struct fleet_host *host, const struct config *c)
{
	uint64_t memory = footprint_of(c).total;
	uint64_t logs = footprint_disk_bytes(c);
	uint64_t free_memory = ask_number(host->facts, "memory_bytes");
	uint64_t free_disk = ask_number(host->facts, "disk_bytes");

	if (!host->witness && memory > free_memory)
		return output_fail(CTL_EXIT_CONFLICT, ERROR_HOST_TOO_SMALL,
				   "use a larger machine, or --set memory.value_bytes=SIZE",
				   "%s has %" PRIu64
				   " MiB of free memory, but the node needs %" PRIu64
				   " MiB; nothing was changed",
				   fleet_name(host), free_memory >> 20, memory >> 20);
	if (logs > free_disk)
		return output_fail(CTL_EXIT_CONFLICT, ERROR_HOST_TOO_SMALL,
				   "free some space, or use --set storage.wal_bytes=SIZE",
				   "%s has %" PRIu64 " MiB free in %s, but the logs%s need %" PRIu64
				   " MiB; nothing was changed",
				   fleet_name(host), free_disk >> 20, c->node_data,
				   c->storage_spill ? " and spill files" : "", logs >> 20);
	if (footprint_advised_disk_bytes(c) > free_disk)
		output_note("warning: %s has %" PRIu64 " MiB free in %s, but needs %" PRIu64
			    " MiB to replace a damaged log automatically",
			    fleet_name(host), free_disk >> 20, c->node_data,
			    footprint_advised_disk_bytes(c) >> 20);
	return CTL_EXIT_OK;
}

/* ---- one node -------------------------------------------------------------------------------- */

const char *plan_node_name(const struct fleet_host *host)
{
	const char *name = plan_text(host->settings, "node.name", "");

	return name[0] ? name : pool_text("node%u", host->node);
}

const char *plan_ip(const struct fleet_host *host)
{
	return pool_text("%.*s", (int)strcspn(host->address, "/"), host->address);
}

const char *plan_name_after(const struct fleet_host *host)
{
	const char *name = fleet_machine(host);

	/* An address can change, and appliances that have only an address share one host name. */
	if (strchr(name, ':') || !name[strspn(name, "0123456789.")])
		name = fleet_is_appliance(host) ? "" : ask_text(host->facts, "hostname", "");
	name = pool_text("%.*s", (int)strcspn(name, "."), name);
	/* Long host names usually differ at the end. */
	if (strlen(name) >= CONFIG_NAME_BYTES)
		name += strlen(name) - (CONFIG_NAME_BYTES - 1);
	name += strspn(name, "-");
	return name[0] && config_name_ok(name) && strcmp(name, "localhost") != 0 ? name : NULL;
}

static const char *peer_block(const struct fleet_host *peer)
{
	return pool_text("\n[[peer]]\nid = %u\naddr = \"%s\"\n%s%s", peer->node, plan_ip(peer),
			 peer->node_name ? pool_text("name = \"%s\"\n", peer->node_name) : "",
			 peer->witness ? "witness = true\n" : "");
}

int plan_configure(struct fleet_host *host, const json_t *shared, const struct fleet_host *peers,
		   size_t peer_count, const char **ret_config)
{
	static struct config c;
	json_t *own = host->settings = pool_keep(json_deep_copy(shared));
	const char *text;
	struct problem p;

	set_toml(own, "node.id", pool_text("%u", host->node));
	if (host->node_name && !json_object_get(own, "node.name"))
		plan_set_text(own, "node.name", host->node_name);
	plan_set_text(own, "node.data", plan_text(own, "node.data", STEP_DATA_DEFAULT));
	plan_set_text(own, "net.device", host->device);
	plan_set_text(own, "net.address", host->address);
	if (json_object_get(own, "cluster.keys"))
		plan_set_text(own, "cluster.keys", ask_text(host->facts, "keys_path", ""));
	if (host->witness) {
		set_toml(own, "node.witness", "true");
		plan_set_text(own, "storage.wal_bytes", WITNESS_LOG);
		if (!json_object_get(own, "cpu.cores"))
			json_object_del(own, "cpu.workers");
	}
	text = pinning_io_core(host, parsed(own)->cpu_workers);
	if (text && !json_object_get(own, "cpu.cores") && !json_object_get(own, "cpu.io_core"))
		set_toml(own, "cpu.io_core", text);
	text = pinning_cores(host, parsed(own)->cpu_workers);
	if (text && !json_object_get(own, "cpu.cores"))
		set_toml(own, "cpu.cores", text);
	text = render(own);
	if (host->purpose)
		text = pool_text(STEP_PURPOSE "%s\n\n%s", host->purpose, text);
	for (size_t i = 0; i < peer_count; i++)
		text = pool_text("%s%s", text, peer_block(&peers[i]));
	if (config_parse_text(text, strlen(text), "node.toml", &c, &p) < 0 ||
	    config_validate(&c, "node.toml", &p) < 0)
		return output_fail(CTL_EXIT_USAGE, ERROR_PLAN_INVALID, p.cure,
				   "the configuration for %s is invalid: %s", fleet_name(host),
				   p.text);
	*ret_config = text;
	return check_capacity(host, &c);
}

void plan_recall(struct fleet_host *host)
{
	host->settings = json_object_get(host->facts, "settings");
	host->node = (uint32_t)ask_number(host->facts, "node");
	host->witness = parsed(host->settings)->node_witness;
	host->device = plan_text(host->settings, "net.device", "");
	host->address = plan_text(host->settings, "net.address", "");
	if (strcmp(host->device, "udp:") == 0)
		host->address = plan_ip(host);
}

/* Returns a setting in its canonical form, so that 1GiB equals 1024MiB. */
static const char *canonical(const json_t *settings, uint32_t index)
{
	char value[VALUE_TEXT_BYTES];

	return pool_text("%s", config_key_value(parsed(settings), index, value, sizeof(value)));
}

const char *plan_difference(const struct ctl_call *call, const struct fleet_host *host,
			    const char *address, const json_t *settings)
{
	const char *device = args_option(call, "device");
	char name[64];

	if (device && strcmp(device, host->device) != 0 &&
	    (strcmp(device, NETWORK_BYPASS) != 0 || strcmp(host->device, NETWORK_UDP) == 0))
		return pool_text("net.device = %s, not %s", host->device, device);
	/* The prefix length counts only if both addresses have one. */
	if (address && strcmp(address, host->address) != 0 && strcmp(address, plan_ip(host)) != 0 &&
	    strcmp(pool_text("%.*s", (int)strcspn(address, "/"), address), host->address) != 0)
		return pool_text("net.address = %s, not %s", host->address, address);
	for (uint32_t i = 0; i < config_key_count(); i++) {
		if (!json_object_get(settings, config_key_name(i, name)) ||
		    (host->witness &&
		     (strcmp(name, "storage.wal_bytes") == 0 || strcmp(name, "cpu.workers") == 0)))
			continue;
		const char *has = canonical(host->settings, i), *wanted = canonical(settings, i);

		if (strcmp(has, wanted) != 0)
			return pool_text("%s = %s, not %s", name, has, wanted);
	}
	return NULL;
}

int plan_refuse(const struct fleet_host *host, const char *difference)
{
	return output_fail(CTL_EXIT_CONFLICT, ERROR_HOST_IN_USE,
			   "run the command again without that option; cairnctl config set can "
			   "change most settings afterwards",
			   "%s is already set up with %s; nothing was changed", fleet_name(host),
			   difference);
}

json_t *plan_show(const struct ctl_call *call, const struct fleet_host *hosts, size_t count)
{
	static const char *const columns[] = { "HOST",	  "ID",	    "ROLE", "DEVICE", "ADDRESS",
					       "SHARDS",  "VALUES", "KEYS", "LOG",    "CORES",
					       "IO_CORE", "RAM",    NULL };
	json_t *rows = pool_keep(json_array()), *nodes = json_array();
	char values[32], log[32], ram[32];

	for (const struct fleet_host *h = hosts; h < hosts + count; h++) {
		const struct config *c = parsed(h->settings);

		json_array_append_new(
			rows,
			json_pack(
				"{s:s, s:i, s:s, s:s, s:s, s:I, s:s?, s:o?, s:s, s:s?, s:s?, s:s}",
				"HOST", fleet_name(h), "ID", (int)h->node, "ROLE",
				h->witness ? "witness" : "data", "DEVICE", h->device, "ADDRESS",
				h->address, "SHARDS", (json_int_t)c->cluster_shards, "VALUES",
				h->witness ? NULL : config_size_text(c->memory_value_bytes, values),
				"KEYS",
				h->witness ? NULL : json_integer((json_int_t)c->memory_keys_max),
				"LOG", config_size_text(c->storage_wal_bytes * c->cpu_workers, log),
				"CORES", ask_text(h->settings, "cpu.cores", NULL), "IO_CORE",
				ask_text(h->settings, "cpu.io_core", NULL), "RAM",
				config_size_text(round_up(footprint_of(c).total, MIB), ram)));
		json_array_append_new(nodes, json_pack("{s:s, s:i, s:s, s:s, s:s}", "host",
						       fleet_name(h), "node", (int)h->node,
						       "device", h->device, "address", h->address,
						       "config", render(h->settings)));
	}
	if (call->format != CTL_JSON) {
		output_rows(call->format, call->no_header, columns, rows);
		fflush(stdout);
	}
	return pool_keep(json_pack("{s:o}", "nodes", nodes));
}
