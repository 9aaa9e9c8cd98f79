/* SPDX-License-Identifier: Apache-2.0 */
/*
 * `cairnctl cluster create`. Every host holds the plan before the first host applies it. From then
 * on the plan is final, and a host without it has lost its disk and must not be formatted again.
 */
#include <inttypes.h>
#include <string.h>
#include <sys/random.h>

#include "mgmt/cairnctl/context/context.h"
#include "mgmt/cairnctl/context/target.h"
#include "mgmt/cairnctl/provision/access.h"
#include "mgmt/cairnctl/provision/from_backup.h"
#include "mgmt/cairnctl/provision/installer.h"
#include "mgmt/cairnctl/provision/network.h"
#include "mgmt/cairnctl/provision/plan.h"
#include "mgmt/cairnctl/provision/provision.h"
#include "mgmt/cairnctl/provision/publish.h"
#include "mgmt/cairnctl/provision/step.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/backup_promise.h"
#include "mgmt/cli/pool.h"
#include "mgmt/cli/ssh.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/clock.h"

#define NAME_DEFAULT "cairn"

struct create {
	const struct ctl_call *call;
	struct fleet_host hosts[NODES_MAX];
	size_t count;
	json_t *shared; /* the settings of all nodes */
	uint64_t witnesses;
	bool encrypt;
	uint64_t wait_ms;
	struct from_backup backup;
	json_t *context;		/* NULL until the plan is final, or if it cannot be saved */
	const char *configs[NODES_MAX]; /* NULL when continuing an earlier command */
};

static const char *setting(const struct create *c, const char *name, const char *other)
{
	return plan_text(c->hosts[0].settings, name, other);
}

static int check_choice(const struct ctl_call *call, const char *name, const char *first,
			const char *second)
{
	const char *text = args_option(call, name);

	if (!text || strcmp(text, first) == 0 || strcmp(text, second) == 0)
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_USAGE, ERROR_VALUE_INVALID, NULL,
			   "--%s '%s': expected %s or %s", name, text, first, second);
}

static int read_options(struct create *c)
{
	const struct ctl_call *call = c->call;
	const char *encrypt = args_option(call, "encrypt"), *engine = args_option(call, "engine");
	int rc = args_number(call, "witnesses", (struct ctl_range) { 0, (c->count - 1) / 2 },
			     &c->witnesses);

	if (!rc)
		rc = check_choice(call, "engine", "hermes", "raft");
	if (!rc)
		rc = check_choice(call, "encrypt", "yes", "no");
	if (!rc)
		rc = plan_read_wait(call, &c->wait_ms);
	if (rc)
		return rc;
	c->encrypt = !encrypt || strcmp(encrypt, "yes") == 0;
	for (uint32_t i = 0; i < c->count; i++)
		c->hosts[i] =
			(struct fleet_host) { .name = call->argument[i],
					      .node = i,
					      .may_be_full =
						      args_option(call, "from-backup") != NULL,
					      .witness = i >= c->count - c->witnesses };
	if (engine)
		plan_set_text(c->shared, "cluster.engine", engine);
	if (args_option(call, "redis"))
		plan_set_text(c->shared, "redis.listen", "0.0.0.0:6379");
	rc = plan_read_overrides(call, c->shared);
	if (!rc && c->count > 1 && json_object_get(c->shared, "node.name"))
		return output_fail(CTL_EXIT_USAGE, ERROR_PLAN_INVALID, "omit it",
				   "--set node.name would give all nodes the same name");
	return rc;
}

/* Unless the hosts give all nodes distinct names, the nodes are named after their IDs. */
static void name_nodes(struct create *c)
{
	json_t *names = pool_keep(json_object());

	for (struct fleet_host *h = c->hosts; h < c->hosts + c->count; h++) {
		h->node_name = plan_text(c->shared, "node.name", plan_name_after(h));
		if (h->node_name && h->node_name[0])
			json_object_set_new(names, h->node_name, json_true());
	}
	for (size_t i = 0; i < c->count && json_object_size(names) < c->count; i++)
		c->hosts[i].node_name = NULL;
}

static int make_plan(struct create *c)
{
	uint64_t id = 0;
	int rc = from_backup_plan(&c->backup, c->shared, c->hosts, c->count);

	if (!rc && !c->backup.load.source)
		rc = access_check_free(plan_text(c->shared, "cluster.name", NAME_DEFAULT));
	if (!rc)
		rc = network_choose(c->call, c->hosts, c->count);
	while (id == 0)
		must(getrandom(&id, sizeof(id), 0) == sizeof(id));
	id = from_backup_cluster_id(&c->backup, id);
	plan_set_text(c->shared, "cluster.id", pool_text("%016" PRIx64, id));
	plan_set_text(c->shared, "cluster.keys", "");
	plan_set_text(c->shared, "cluster.engine",
		      plan_text(c->shared, "cluster.engine", "hermes"));
	if (!rc && !c->backup.load.source)
		plan_choose_workers(c->shared, c->hosts, c->count);
	plan_choose_sizes(c->shared, c->hosts, c->count);
	name_nodes(c);
	for (size_t i = 0; i < c->count && !rc; i++) {
		json_t *settings = c->shared;

		c->hosts[i].purpose = from_backup_purpose(&c->backup);
		rc = from_backup_adapt(&c->backup, &c->hosts[i], &settings);
		if (!rc)
			rc = plan_configure(&c->hosts[i], settings, c->hosts, c->count,
					    &c->configs[i]);
	}
	if (!rc)
		from_backup_plan_load(&c->backup, c->hosts, c->count);
	return rc ? rc : network_check_firewall(c->hosts, c->count, NULL);
}

static bool is_initial_member(const struct create *c, const struct fleet_host *host)
{
	return ask_number(host->facts, "node") == host->node &&
	       json_array_size(json_object_get(host->facts, "peers")) == c->count &&
	       !json_is_true(json_object_get(host->facts, "join"));
}

/* Returns the host's entry in --addresses, or NULL without that option. */
static const char *given_address(const struct create *c, const struct fleet_host *host)
{
	const char *list = args_option(c->call, "addresses");

	for (uint32_t i = 0; list && i < host->node; i++)
		list = strchr(list, ',') ? strchr(list, ',') + 1 : "none";
	if (!list || host->node + 1 == c->count)
		return list;
	return pool_text("%.*s", (int)strcspn(list, ","), list);
}

/* Returns how an option contradicts the host's recalled plan, or NULL. */
static const char *find_difference(const struct create *c, const struct fleet_host *host)
{
	const char *encrypt = args_option(c->call, "encrypt");
	const char *encrypts = ask_text(host->facts, "encrypt", "no");

	if (args_option(c->call, "witnesses") &&
	    host->witness != (host->node >= c->count - c->witnesses))
		return pool_text("a role that contradicts --witnesses %" PRIu64, c->witnesses);
	if (encrypt && strcmp(encrypt, encrypts) != 0)
		return pool_text("--encrypt %s, not %s", encrypts, encrypt);
	return plan_difference(c->call, host, given_address(c, host), c->shared);
}

/* Continues with the plan that `committed` has begun to apply. */
static int recall_plan(struct create *c, const struct fleet_host *committed)
{
	const char *cluster = ask_text(committed->facts, "cluster", "");

	if (!is_initial_member(c, committed))
		return fleet_refuse(committed);
	for (struct fleet_host *h = c->hosts; h < c->hosts + c->count; h++) {
		if (strcmp(ask_text(h->facts, "cluster", ""), cluster) == 0 &&
		    is_initial_member(c, h)) {
			plan_recall(h);
			h->load_as_of_ms = ask_number(h->facts, "load_as_of_ms");
			continue;
		}
		if (fleet_is_committed(h))
			return fleet_refuse(h);
		return output_fail(
			CTL_EXIT_CONFLICT, ERROR_HOST_IN_USE,
			pool_text("if it replaces that node, run: cairnctl node replace "
				  "%u %s --hosts %s",
				  h->node, h->name, committed->name),
			"%s belongs to cluster %s, but %s is not node %u of that cluster; "
			"nothing was changed",
			committed->name, cluster, h->name, h->node);
	}
	for (size_t i = 0; i < c->count; i++) {
		const char *difference = find_difference(c, &c->hosts[i]);

		if (difference)
			return plan_refuse(&c->hosts[i], difference);
	}
	output_note("continuing with cluster %s; the hosts keep the settings that they have",
		    cluster);
	return CTL_EXIT_OK;
}

static int inspect_and_plan(struct create *c)
{
	const char *data = plan_text(c->shared, "node.data", STEP_DATA_DEFAULT);
	const struct fleet_host *committed = NULL;

	for (struct fleet_host *h = c->hosts; h < c->hosts + c->count; h++) {
		int rc = fleet_inspect(h, data);

		if (rc)
			return rc;
		if (fleet_state_is(h, STEP_OCCUPIED) || fleet_state_is(h, STEP_NO_LOGS))
			return fleet_refuse(h);
		if (!committed && fleet_is_committed(h))
			committed = h;
	}
	if (!committed)
		return make_plan(c);
	int rc = from_backup_check(c->call, &c->backup, committed);

	return rc ? rc : recall_plan(c, committed);
}

/*
 * Once the plan is final, cluster destroy needs a context even if this command never completes.
 * The context of another cluster keeps its name.
 */
static void open_context(struct create *c, const char *cluster)
{
	const char *name = setting(c, "cluster.name", NAME_DEFAULT), *unused = name;

	c->context = context_of_cluster(cluster);
	if (c->context)
		return;
	for (unsigned i = 2; context_exists(unused); i++)
		unused = pool_text("%s-%u", name, i);
	c->context = context_new(unused, cluster);
	for (size_t i = c->count; i-- > 0;)
		context_add(c->context, i, plan_node_name(&c->hosts[i]), c->hosts[i].name);
	if (context_save(c->context) != CTL_EXIT_OK)
		c->context = NULL;
}

/*
 * Staging and applying both start with the first host, so that only one of two concurrent commands
 * gets past it. If that host fails to apply the plan, the next command can still choose another.
 */
static int start_nodes(struct create *c)
{
	const char *cluster = setting(c, "cluster.id", "");
	const char *keys = ask_text(c->backup.load.description, "keys", NULL);
	int rc = c->configs[0] && !keys ? access_make_keys(c->encrypt, &keys) : CTL_EXIT_OK;

	for (size_t i = 0; i < c->count && c->configs[i] && !rc; i++)
		rc = fleet_stage(&c->hosts[i], c->configs[i], keys, false);
	if (!rc && c->configs[0])
		rc = from_backup_put_files(&c->backup, c->hosts, c->count, cluster);
	if (!rc && !fleet_state_is(c->hosts, STEP_CONFIGURED))
		rc = fleet_rehearse(c->hosts + 1, c->count - 1, cluster);
	if (!rc)
		rc = from_backup_load(&c->backup, c->hosts, c->count, cluster);
	if (!rc)
		rc = fleet_apply(c->hosts, 1, cluster);
	if (!rc || c->hosts[0].is_applied)
		open_context(c, cluster);
	return rc ? rc : fleet_apply(c->hosts + 1, c->count - 1, cluster);
}

/* The cluster works without a context, so a failure is only reported. */
static void complete_context(const struct create *c, json_t *report)
{
	json_t *context = c->context;
	const char *name = ask_text(context, "name", "");
	const char *credential = pool_read_file(ask_text(report, "credential", ""));

	for (size_t i = c->count; i-- > 0;) {
		struct process status = { 0 };

		if (hosts_run(c->hosts[i].name, (const char *[]) { "api", CTL_PATH_STATUS, NULL },
			      &status) == CTL_EXIT_OK)
			context_learn(context, c->hosts[i].name, pool_status(pool_json(&status)));
	}
	if (!context_is_valid(context) ||
	    (credential && context_save_credential(context, credential) != CTL_EXIT_OK))
		return;
	context_try_endpoints(context);
	if (context_save(context) != CTL_EXIT_OK ||
	    target_adopt(name, c->backup.load.source != NULL) != CTL_EXIT_OK)
		return;
	json_object_set_new(report, "context", json_string(name));
}

static bool has_listener(const json_t *settings)
{
	return plan_text(settings, "redis.listen", "")[0] ||
	       plan_text(settings, "redis.tls_listen", "")[0];
}

/* A restored gateway keeps its users as they were, because applications depend on them. */
static bool has_new_gateway(const struct create *c)
{
	const json_t *original = json_object_get(c->backup.load.description, "settings");

	return has_listener(c->hosts[0].settings) &&
	       (!has_listener(original) || args_option(c->call, "redis"));
}

/* A witness does not let two data nodes continue with one, unless the operator chooses that. */
static void note_witness_trade(const struct create *c)
{
	if (c->count - c->witnesses != 2 || c->witnesses == 0)
		return;
	if (ask_number(c->hosts[0].settings, "cluster.copies_min") == 1)
		output_note(
			"copies_min is 1: writes continue while one data node is down, but are "
			"then on one disk only. To require both disks, run: cairnctl cluster "
			"copies 2");
	else
		output_note(
			"each write needs both data nodes, so writes pause while one is down "
			"or restarts. To continue on one disk, and lose those writes if it "
			"fails, run: cairnctl cluster copies 1");
}

static int finish(struct create *c, json_t *report)
{
	const char *name = setting(c, "cluster.name", NAME_DEFAULT), *state = "";
	/* The files of the cluster that was lost may still be in this directory. */
	const char *files = c->backup.load.source
				    ? pool_text("%s-%.8s", name, setting(c, "cluster.id", ""))
				    : name;
	uint64_t end_ms = clock_now_ms() + c->wait_ms;
	int rc = CTL_EXIT_OK;

	if (has_new_gateway(c)) {
		rc = fleet_await(c->hosts, c->count, end_ms, false, &state);
		if (!rc && strcmp(setting(c, "redis.open", ""), "true") != 0)
			rc = access_secure_redis(c->hosts, files);
	}
	if (!rc)
		rc = fleet_await(c->hosts, c->count, end_ms, true, &state);
	if (!rc)
		rc = access_write(c->hosts, c->count, files, report);
	if (rc)
		return rc;
	publish_hosts(c->hosts, c->count);
	if (c->context)
		complete_context(c, report);
	json_object_set_new(report, CTL_FIELD_CLUSTER, json_string(setting(c, "cluster.id", "")));
	json_object_set_new(report, CTL_FIELD_STATE, json_string(state));
	if (c->call->format != CTL_JSON)
		access_explain(c->hosts, files, report);
	if (c->backup.load.source)
		backup_promise_resume(c->backup.load.description,
				      ask_text(report, "context", NULL));
	return CTL_EXIT_OK;
}

int provision_create(const struct ctl_call *call)
{
	struct create c = { .call = call,
			    .count = call->argument_count,
			    .shared = pool_keep(json_object()) };
	json_t *report;
	int rc = read_options(&c);

	if (rc)
		return rc;
	ssh_share();
	rc = from_backup_open(call, &c.backup);
	if (!rc)
		rc = installer_supply(call, c.hosts, c.count);
	if (!rc)
		rc = inspect_and_plan(&c);
	if (rc)
		return rc;
	report = plan_show(call, c.hosts, c.count);
	note_witness_trade(&c);
	if (args_option(call, "dry-run")) {
		output_note("dry run: nothing was changed");
	} else {
		rc = start_nodes(&c);
		rc = rc ? rc : from_backup_restore(&c.backup, c.hosts, c.wait_ms);
		rc = rc ? rc : finish(&c, report);
	}
	backup_load_close(&c.backup.load);
	if (rc)
		return rc;
	return call->format == CTL_JSON ? output_json("cairn.plan/1", json_incref(report))
					: output_flush();
}
