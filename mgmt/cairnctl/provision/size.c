/* SPDX-License-Identifier: Apache-2.0 */
/* `cairnctl cluster size` derives a data node's settings, RAM and disk space from its data. */
#include <inttypes.h>
#include <stdlib.h>

#include "mgmt/cairnctl/provision/plan.h"
#include "mgmt/cairnctl/provision/provision.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/error_id.h"
#include "mgmt/common/footprint.h"
#include "mgmt/common/size.h"
#include "mgmt/hosted/hosted_catalog.h"
#include "storage/body.h"

#define MIB	      (1ull << 20)
#define FILL_PERCENT  85u /* of [memory], which is about 90% of the capacity */
#define WORKER_KEYS   10000ull
#define WORKER_VALUES (16 * MIB)
#define VALUES_MAX    (1ull << 40) /* of [memory] value_bytes */
#define SHARD_LOG     (6 * MIB)

struct demand {
	uint64_t keys, store_bytes, log_bytes;
	uint64_t server_bytes; /* the RAM of the hosted databases' servers */
};

/* Stores one such key, because only the allocator knows how it rounds. */
static void add_keys(struct demand *d, uint64_t count, uint32_t key_bytes, uint32_t value_bytes)
{
	static const uint8_t key[KEY_BYTES_MAX];
	const struct store_config config = { .keys_max = 1, .blob_bytes = WORKER_VALUES };
	void *memory = aligned_alloc(64, round_up(store_size(&config), 64));
	bool is_large = value_bytes > VALUE_BYTES_MAX;
	uint32_t inline_bytes = is_large ? META_REFERENCE_BYTES : value_bytes;

	if (!memory)
		output_no_memory();
	struct store *store = store_init(memory, &config);

	(void)store_insert(store, 0, key, key_bytes, max_u32(inline_bytes, NUMBER_BYTES_MAX));
	if (is_large)
		(void)body_make(store_bodies(store), &(struct reference) { .bytes = value_bytes });
	d->keys += count;
	d->store_bytes += count * store_usage(store).blob_used;
	d->log_bytes += count * (round_up(RECORD_HEAD_BYTES + key_bytes + inline_bytes, 8) +
				 (is_large ? body_log_bytes(value_bytes) : 0));
	free(memory);
}

static int read_keys(const struct ctl_call *call, struct demand *d)
{
	uint64_t count = 0, key_bytes = 32, value_bytes = 0;
	int rc = args_number(call, "keys",
			     (struct ctl_range) { 1, STORE_KEYS_MAX / 100ull * FILL_PERCENT },
			     &count);

	rc = rc ? rc
		: args_bytes(call, "key-size", (struct ctl_range) { 1, KEY_BYTES_MAX }, &key_bytes);
	rc = rc ? rc
		: args_bytes(call, "value-size", (struct ctl_range) { 0, BODY_BYTES_MAX },
			     &value_bytes);
	if (rc)
		return rc;
	if ((count != 0) != (args_option(call, "value-size") != NULL) ||
	    (count == 0 && !args_option(call, "hosted")))
		return output_fail(
			CTL_EXIT_USAGE, ERROR_PLAN_INVALID,
			"for example: cairnctl cluster size --keys 1000000 --value-size 200",
			"describe the data with both --keys and --value-size, or with --hosted");
	add_keys(d, count, (uint32_t)key_bytes, (uint32_t)value_bytes);
	return CTL_EXIT_OK;
}

static int read_hosted(const struct ctl_call *call, bool spills, struct demand *d)
{
	for (unsigned i = 0, count = 0; i < call->option_count; i++) {
		struct hosted_definition database = { 0 };
		uint64_t budget;

		if (strcmp(call->option[i]->name, "hosted") != 0)
			continue;
		if (!size_parse(call->value[i], &budget) || budget < HOSTED_MEMORY_MIN ||
		    budget > HOSTED_MEMORY_MAX)
			return output_fail(CTL_EXIT_USAGE, ERROR_PLAN_INVALID,
					   "give the database's --memory, such as 1GiB",
					   "--hosted '%s' is not a size from %llu MiB to %llu GiB",
					   call->value[i], HOSTED_MEMORY_MIN / MIB,
					   HOSTED_MEMORY_MAX / MIB / 1024);
		if (++count > HOSTED_MAX)
			return output_fail(CTL_EXIT_USAGE, ERROR_PLAN_INVALID,
					   "plan a second cluster",
					   "a cluster has at most %u hosted databases", HOSTED_MAX);
		hosted_set_memory(&database, budget);
		d->keys += database.reserved_keys;
		d->store_bytes += database.reserved_bytes;
		if (spills)
			d->store_bytes -= hosted_snapshot_bytes(database.reserved_bytes, budget);
		d->log_bytes += database.reserved_bytes;
		d->server_bytes += hosted_server_bytes(&database);
	}
	return CTL_EXIT_OK;
}

static const char *mib_text(uint64_t bytes)
{
	return pool_text("%" PRIu64 "MiB", round_up(bytes, MIB) >> 20);
}

/* Returns the options for cluster create in *ret_options. */
static int choose(const struct demand *d, json_t *settings, const char **ret_options)
{
	const struct config *c = plan_parsed(settings);
	uint64_t workers = c->cpu_workers, shards = c->cluster_shards;
	uint64_t keys = max_u64(d->keys * 100 / FILL_PERCENT, workers * WORKER_KEYS);
	uint64_t values = max_u64(d->store_bytes * 100 / FILL_PERCENT, workers * WORKER_VALUES);
	uint64_t logs = max_u64(values * PLAN_LOG_FACTOR, 2 * d->log_bytes);
	int rc = CTL_EXIT_OK;

	if (values > VALUES_MAX)
		return output_fail(
			CTL_EXIT_USAGE, ERROR_PLAN_INVALID, "split it among several clusters",
			"the data needs %" PRIu64 " GiB, but a node holds at most %llu GiB",
			values >> 30, VALUES_MAX >> 30);
	if (shards != 0 && shards < workers)
		return output_fail(CTL_EXIT_USAGE, ERROR_PLAN_INVALID,
				   "give each worker at least one shard",
				   "cpu.workers = %" PRIu64 " exceeds cluster.shards = %" PRIu64,
				   workers, shards);
	if (shards == 0)
		shards = c->cluster_engine == CONFIG_ENGINE_RAFT
				 ? workers
				 : max_u64(workers, CONFIG_SHARDS_DEFAULT);
	const char *const chosen[][2] = {
		{ "cluster.shards", pool_text("%" PRIu64, shards) },
		{ "memory.keys_max", pool_text("%" PRIu64, (keys + 999) / 1000 * 1000) },
		{ "memory.value_bytes", mib_text(values) },
		{ "storage.wal_bytes", mib_text(max_u64(logs / shards, SHARD_LOG) *
						((shards + workers - 1) / workers)) },
	};
	const char *name;
	json_t *value;

	for (size_t i = 0; i < ARRAY_LEN(chosen) && !rc; i++) {
		if (i != 0 && json_object_get(settings, chosen[i][0]))
			return output_fail(CTL_EXIT_USAGE, ERROR_PLAN_INVALID, "omit it",
					   "--set cannot change %s, which this command computes",
					   chosen[i][0]);
		rc = plan_assign(pool_text("%s=%s", chosen[i][0], chosen[i][1]), settings);
	}
	*ret_options = "";
	json_object_foreach(settings, name, value)
	{
		*ret_options = pool_text("%s --set %s=%s", *ret_options, name,
					 plan_text(settings, name, ""));
	}
	return rc;
}

static int show(const struct ctl_call *call, const struct demand *d, const struct config *c,
		const char *options)
{
	struct footprint f = footprint_of(c);
	uint64_t gateway =
		config_has_redis(c) ? c->redis_memory_bytes + footprint_gateway_cache_bytes(c) : 0;
	uint64_t ram = f.total + gateway + d->server_bytes, disk = footprint_advised_disk_bytes(c);
	const struct {
		const char *field, *label;
		uint64_t bytes;
	} rows[] = {
		{ "ram_bytes", "RAM", ram },
		{ "store_bytes", "  keys, values and indexes", f.stores },
		{ "table_bytes", "  tables for clients and requests", f.tables },
		{ "program_bytes", "  programs and frame buffers", f.programs },
		{ "gateway_bytes", "  Redis connections and cache", gateway },
		{ "hosted_bytes", "  hosted servers, during snapshots", d->server_bytes },
		{ "disk_bytes", "Disk", disk },
		{ "log_bytes", "  logs and spill files", footprint_disk_bytes(c) },
		{ "spare_log_bytes", "  free, to replace a damaged log",
		  footprint_spare_disk_bytes(c) },
	};

	if (call->format == CTL_JSON) {
		json_t *report = json_pack("{s:{s:I, s:I, s:I, s:I}}", "settings", "cluster.shards",
					   (json_int_t)c->cluster_shards, "memory.keys_max",
					   (json_int_t)c->memory_keys_max, "memory.value_bytes",
					   (json_int_t)c->memory_value_bytes, "storage.wal_bytes",
					   (json_int_t)c->storage_wal_bytes);

		json_object_set_new(json_object_get(report, "settings"), "storage.spill",
				    json_boolean(c->storage_spill));
		for (size_t i = 0; i < ARRAY_LEN(rows); i++)
			json_object_set_new(report, rows[i].field,
					    json_integer((json_int_t)rows[i].bytes));
		return output_json("cairn.size/1", report);
	}
	printf("Options for cluster create:\n %s\nEach data node needs up to:\n", options);
	for (size_t i = 0; i < ARRAY_LEN(rows); i++)
		if (rows[i].bytes != 0)
			printf("  %-34s %8" PRIu64 " MiB\n", rows[i].label,
			       round_up(rows[i].bytes, MIB) >> 20);
	return CTL_EXIT_OK;
}

int provision_size(const struct ctl_call *call)
{
	json_t *settings = pool_keep(json_object());
	const char *engine = args_option(call, "engine"), *options = "";
	struct demand d = { 0 };
	int rc = plan_read_overrides(call, settings);

	if (!rc && engine)
		rc = plan_assign(pool_text("cluster.engine=%s", engine), settings);
	if (!rc && !json_object_get(settings, "storage.spill"))
		rc = plan_assign("storage.spill=true", settings);
	rc = rc ? rc : read_keys(call, &d);
	rc = rc ? rc : read_hosted(call, plan_parsed(settings)->storage_spill, &d);
	rc = rc ? rc : choose(&d, settings, &options);
	if (rc)
		return rc;
	if (args_option(call, "redis")) {
		plan_set_text(settings, "redis.listen", "127.0.0.1:6379");
		options = pool_text(" --redis%s", options);
	}
	return show(call, &d, plan_on_device(settings, NULL), options);
}
