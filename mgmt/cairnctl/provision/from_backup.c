/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/provision/from_backup.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/backup/destination/moment.h"
#include "mgmt/cairnctl/context/context.h"
#include "mgmt/cairnctl/provision/inherit.h"
#include "mgmt/cairnctl/provision/plan.h"
#include "mgmt/cairnctl/provision/step.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/backup_argument.h"
#include "mgmt/cli/ssh.h"
#include "mgmt/common/error_id.h"
#include "mgmt/common/footprint.h"
#include "mgmt/kv/redis_users.h"
#include "mgmt/os/process.h"
#include "mgmt/os/waiter.h"

#define POLL_MS 500u
#define PURPOSE "restore the state as of "

/* ---- reading --------------------------------------------------------------------------------- */

static void visit(void *context, const struct backup_record *r)
{
	struct from_backup *b = context;

	b->has_redis_users |= redis_users_is_key((struct cairn_bytes) { r->key, r->key_bytes });
}

int from_backup_open(const struct ctl_call *call, struct from_backup *b)
{
	b->load = (struct backup_load) { args_option(call, "from-backup"), visit, .context = b };
	if (!b->load.source)
		return CTL_EXIT_OK;
	int rc = backup_load_open(&b->load);

	if (!rc && json_object_get(b->load.description, "keys") && args_option(call, "encrypt"))
		return output_fail(CTL_EXIT_USAGE, ERROR_FROM_BACKUP_INCOMPLETE,
				   "omit it, and run cairnctl keys set --encrypt afterwards",
				   "--encrypt does not apply, because the backup has a key file");
	return rc;
}

/* ---- planning -------------------------------------------------------------------------------- */

/* Returns true for a setting that depends on the machine or identifies the cluster. */
static bool is_chosen(const char *name)
{
	return string_starts_with(name, "node.") || string_starts_with(name, "control.socket") ||
	       (string_starts_with(name, "net.") && strcmp(name, "net.port") != 0 &&
		strcmp(name, "net.join_mib_s") != 0) ||
	       inherit_names_machine(name) || string_starts_with(name, "redis.tls_") ||
	       strcmp(name, "redis.endpoints") == 0 || strcmp(name, "cpu.cores") == 0 ||
	       strcmp(name, "cpu.io_core") == 0 || strcmp(name, "cluster.id") == 0 ||
	       strcmp(name, "cluster.keys") == 0;
}

/* A rehearsal must not take the clients of the original cluster. */
static bool is_service_address(const char *name)
{
	return strcmp(name, "redis.address") == 0 || strcmp(name, "hosted.addresses") == 0;
}

static bool is_size(const char *name)
{
	return strcmp(name, "memory.value_bytes") == 0 || strcmp(name, "memory.keys_max") == 0 ||
	       strcmp(name, "storage.wal_bytes") == 0;
}

/* Returns the user's settings, completed with those of the original cluster. */
static json_t *inherit(const struct from_backup *b, const json_t *settings, bool with_sizes)
{
	json_t *all = pool_keep(json_deep_copy(settings)), *value;
	const char *name;

	json_object_foreach(json_object_get(b->load.description, "settings"), name, value)
	{
		if (!is_chosen(name) && !is_service_address(name) &&
		    (with_sizes || !is_size(name)) && !json_object_get(all, name))
			json_object_set(all, name, value);
	}
	return all;
}

static void note_service_addresses(const struct from_backup *b, const json_t *settings)
{
	const char *name;
	json_t *value;

	json_object_foreach(json_object_get(b->load.description, "settings"), name, value)
	{
		if (is_service_address(name) && !json_object_get(settings, name))
			output_note(
				"the service address is not restored; once the original cluster "
				"is gone, run: cairnctl config set %s=%s",
				name, json_string_value(value));
	}
}

/* Returns the settings with the usual sizes for these hosts, enlarged as far as necessary. */
static json_t *resize(const struct from_backup *b, const json_t *given, uint64_t values,
		      const struct fleet_host *hosts, size_t count)
{
	json_t *settings = inherit(b, given, false), *usual = inherit(b, given, false);
	uint64_t keys = backup_needs_keys_max(&b->load.needs);

	plan_choose_sizes(usual, hosts, count);
	if (plan_parsed(usual)->memory_value_bytes < values &&
	    !json_object_get(settings, "memory.value_bytes"))
		plan_set_text(settings, "memory.value_bytes",
			      pool_text("%" PRIu64 "MiB", values >> 20));
	if (plan_parsed(usual)->memory_keys_max < keys &&
	    !json_object_get(settings, "memory.keys_max"))
		json_object_set_new(settings, "memory.keys_max", json_sprintf("%" PRIu64, keys));
	plan_choose_sizes(settings, hosts, count);
	return settings;
}

/* The log is sized from the result, and must still hold the snapshots. */
static uint64_t values_with_spilling(struct backup_needs needs)
{
	needs.bytes = max_u64(needs.bytes - needs.snapshot_bytes, needs.bytes / 3);
	return backup_needs_value_bytes(&needs);
}

static int check_sizes(const struct from_backup *b, const json_t *settings)
{
	const struct config *c = plan_parsed(settings);
	uint64_t logs = c->storage_wal_bytes * c->cpu_workers;
	uint64_t spilled = min_u64(b->load.needs.snapshot_bytes, footprint_spill_bytes(c, logs));
	uint64_t bytes = min_u64(c->memory_value_bytes + spilled, logs);

	if (bytes >= b->load.needs.bytes && c->memory_keys_max >= b->load.needs.keys)
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_CONFLICT, ERROR_HOST_TOO_SMALL,
			   "omit or raise --set memory.value_bytes, memory.keys_max and "
			   "storage.wal_bytes",
			   "the backup needs more than %" PRIu64 " MiB and %" PRIu64
			   " keys, but the nodes would hold %" PRIu64 " MiB and %" PRIu64
			   " keys; nothing was changed",
			   b->load.needs.bytes >> 20, b->load.needs.keys, bytes >> 20,
			   c->memory_keys_max);
}

int from_backup_plan(const struct from_backup *b, json_t *settings, struct fleet_host *hosts,
		     size_t count)
{
	if (!b->load.source)
		return CTL_EXIT_OK;
	json_t *planned = inherit(b, settings, true);

	/* The original sizes held the data, and the machines may have no space for larger ones. */
	if (!b->load.description || !plan_fits(planned, hosts, count)) {
		planned = resize(b, settings, values_with_spilling(b->load.needs), hosts, count);
		if (!plan_parsed(planned)->storage_spill)
			planned = resize(b, settings, backup_needs_value_bytes(&b->load.needs),
					 hosts, count);
	}
	plan_choose_sizes(planned, hosts, count);
	json_object_update(settings, planned);
	note_service_addresses(b, settings);
	for (size_t i = 0; i < count; i++)
		hosts[i].versions_above = b->load.versions_above;
	if (!json_object_get(b->load.description, "keys"))
		output_note("the backup has no credentials, so applications need new ones");
	if (b->has_redis_users && !b->load.description && !config_has_redis(plan_parsed(settings)))
		output_note("warning: the backup has Redis users, but there is no --redis");
	return check_sizes(b, settings);
}

static void name_file(const struct from_backup *b, const struct fleet_host *host, json_t *settings,
		      const char *setting, const char *file)
{
	if (json_object_get(json_object_get(b->load.description, "files"), file) &&
	    !json_object_get(settings, setting))
		plan_set_text(settings, setting, step_file_path(fleet_is_appliance(host), file));
}

/* Unlike node add, this accepts a certificate for other hosts, which must not delay a restore.
 */
int from_backup_adapt(const struct from_backup *b, const struct fleet_host *host, json_t **settings)
{
	struct fleet_host model = { .facts = b->load.description };
	json_t *addresses = pool_keep(json_object()), *value;
	const char *name;

	if (!b->load.description)
		return CTL_EXIT_OK;
	plan_recall(&model);
	model.name = plan_text(model.settings, "node.name", ask_text(model.facts, "hostname", ""));
	json_object_foreach(model.settings, name, value)
	{
		if (inherit_names_machine(name))
			json_object_set(addresses, name, value);
	}
	model.settings = addresses;
	int rc = inherit_settings(&model, host, *settings, pool_keep(json_object()), settings);

	if (rc)
		return rc;
	name_file(b, host, *settings, "redis.tls_cert", SHARED_CERTIFICATE);
	name_file(b, host, *settings, "redis.tls_ca", SHARED_CLIENT_CA);
	return CTL_EXIT_OK;
}

int from_backup_put_files(const struct from_backup *b, struct fleet_host *hosts, size_t count,
			  const char *cluster)
{
	json_t *files = json_object_get(b->load.description, "files");

	return json_object_size(files) != 0 ? fleet_put_files(hosts, count, cluster, files)
					    : CTL_EXIT_OK;
}

/* Backup IDs are odd, so the cluster ID is never 0. */
uint64_t from_backup_cluster_id(const struct from_backup *b, uint64_t random)
{
	return b->load.source
		       ? random << 32 | (uint32_t)backup_chain_newest(&b->load.chain)->head.id
		       : random;
}

const char *from_backup_purpose(const struct from_backup *b)
{
	uint64_t time_ms = backup_argument_fetched()->time_ms;
	char text[BACKUP_MOMENT_BYTES];

	return b->load.source && time_ms != 0
		       ? pool_text(PURPOSE "%s", backup_moment_text(time_ms, text))
		       : NULL;
}

static bool is_planned_for(const struct from_backup *b, const char *cluster)
{
	uint64_t id = strtoull(cluster, NULL, 16);

	return !b->load.source || from_backup_cluster_id(b, id >> 32) == id;
}

/*
 * The command creates its context before it restores, and completes the context last. If the
 * cluster is open and this machine has no context, the command has therefore run elsewhere.
 */
static bool has_finished(const struct fleet_host *host)
{
	const json_t *context = context_of_cluster(ask_text(host->facts, "cluster", ""));
	struct process health = { 0 };

	if (context)
		return json_object_get(context, "direct") != NULL;
	int code = fleet_health(host, NULL, &health);

	return code == CTL_EXIT_OK || code == CTL_EXIT_WARNINGS;
}

/*
 * The latest state and a relative time move on between two runs. An unfinished command therefore
 * returns to the instant that it first chose. One that has finished must not pass that state off
 * as the latest.
 */
static int return_to_instant(const struct ctl_call *call, struct from_backup *b,
			     const struct fleet_host *host)
{
	const char *purpose = ask_text(host->facts, "purpose", "");
	const struct backup_request *request = backup_argument_request();
	bool has_moved = request->until_ms == BACKUP_LATEST || backup_argument_is_relative(call);
	uint64_t until_ms;

	if (!has_moved || backup_argument_fetched()->time_ms == 0)
		return CTL_EXIT_OK;
	if (!string_starts_with(purpose, PURPOSE) ||
	    !backup_moment_parse(purpose + strlen(PURPOSE), request->now_ms, &until_ms) ||
	    has_finished(host))
		return CTL_EXIT_OK;
	output_note(
		"warning: the earlier command began to %s, so this one continues with that "
		"state, although a later one exists",
		purpose);
	backup_load_close(&b->load);
	*b = (struct from_backup) { 0 };
	backup_argument_rewind(until_ms);
	return from_backup_open(call, b);
}

int from_backup_check(const struct ctl_call *call, struct from_backup *b,
		      const struct fleet_host *host)
{
	const char *cluster = ask_text(host->facts, "cluster", "");
	int rc = is_planned_for(b, cluster) ? CTL_EXIT_OK : return_to_instant(call, b, host);

	if (rc || is_planned_for(b, cluster))
		return rc;
	return output_fail(
		CTL_EXIT_CONFLICT, ERROR_FROM_BACKUP_INCOMPLETE,
		"specify the file or --until with which the cluster was begun, or use "
		"other machines; cairnctl backups restore restores into a running cluster",
		"%s belongs to cluster %s, which was not created from this backup; "
		"nothing was changed",
		fleet_name(host), cluster);
}

/* ---- restoring ------------------------------------------------------------------------------- */

void from_backup_plan_load(const struct from_backup *b, struct fleet_host *hosts, size_t count)
{
	if (!b->load.source)
		return;
	for (const struct fleet_host *h = hosts; h < hosts + count; h++) {
		const bool can_load = json_is_true(json_object_get(h->facts, "can_load"));

		if (!h->witness &&
		    !(can_load && load_space_fits(b->load.space, plan_parsed(h->settings))))
			return;
	}
	const uint64_t as_of_ms = backup_load_as_of_ms(&b->load);

	for (struct fleet_host *h = hosts; h < hosts + count; h++)
		h->load_as_of_ms = h->witness ? 0 : as_of_ms;
}

static int send_keys(void *load, FILE *out)
{
	return backup_load_split(load, out);
}

int from_backup_load(struct from_backup *b, struct fleet_host *hosts, size_t count,
		     const char *cluster)
{
	return b->load.source ? fleet_load(hosts, count, cluster, send_keys, &b->load)
			      : CTL_EXIT_OK;
}

/* Large values fit into a nearly full store only in the order that a restore from a file keeps. */
static bool needs_spool(const struct from_backup *b, const struct fleet_host *host)
{
	const struct config *c = plan_parsed(host->settings);
	uint64_t bytes = min_u64(c->memory_value_bytes, c->storage_wal_bytes * c->cpu_workers);

	return b->load.chain.large_count != 0 && bytes < backup_needs_value_bytes(&b->load.needs) &&
	       !fleet_is_appliance(host); /* its temporary files are in memory */
}

static int send_backup(struct from_backup *b, const struct fleet_host *host)
{
	const char *spool = needs_spool(b, host) ? "--spool" : NULL, *argv[SSH_ARGV_MAX];

	output_note("%s: restoring the %s", fleet_name(host),
		    host->is_applied ? "leases and logs" : "backup");
	ssh_command(step_program("cairnctl"), host->name,
		    (const char *[]) { "backups", "restore", "-", "--missing", spool, NULL }, argv);
	return backup_load_finish(&b->load, argv,
				  "correct the cause shown above, then run this command again");
}

int from_backup_restore(struct from_backup *b, const struct fleet_host *host, uint64_t wait_ms)
{
	const struct waiter waiter = waiter_start(wait_ms, POLL_MS);

	while (b->load.source) {
		struct process c = { 0 };

		if (fleet_reports(host, PROBLEM_UNRESTORED))
			return send_backup(b, host);
		int code = fleet_health(host, NULL, &c);

		/* Clients may have deleted keys since then, which must not come back. */
		if (code == CTL_EXIT_OK || code == CTL_EXIT_WARNINGS) {
			output_note("the backup has already been restored");
			break;
		}
		if (!waiter_pause(&waiter))
			return output_fail(CTL_EXIT_FAILED, ERROR_NODES_NOT_IN_SERVICE,
					   "correct the cause, then run the command again",
					   "the cluster is not ready for the restore:\n%s",
					   c.errors);
	}
	return CTL_EXIT_OK;
}
