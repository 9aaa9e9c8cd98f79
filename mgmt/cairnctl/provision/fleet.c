/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/provision/fleet.h"

#include <inttypes.h>
#include <string.h>

#include "mgmt/cairnctl/provision/step.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/hosts.h"
#include "mgmt/cli/pool.h"
#include "mgmt/cli/ssh.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/waiter.h"

#define POLL_MS	    500u
#define STATUS_MS   10000u
#define HINT_MS	    30000u
#define WARNINGS_MS 10000u

const char *fleet_name(const struct fleet_host *host)
{
	return host->name ? host->name : "this machine";
}

const char *fleet_machine(const struct fleet_host *host)
{
	if (!host->name)
		return ask_text(host->facts, "hostname", "");
	return strrchr(host->name, '@') ? strrchr(host->name, '@') + 1 : host->name;
}

int fleet_of_option(const struct ctl_call *call, struct fleet_host hosts[NODES_MAX],
		    size_t *ret_count)
{
	json_t *sockets = NULL;

	*ret_count = 0;
	if (!args_option(call, "hosts"))
		return output_fail(CTL_EXIT_USAGE, ERROR_CONTEXT_INVALID,
				   "pass --context NAME, or --hosts root@a,root@b,root@c",
				   "'%s' needs the hosts of all nodes", call->command->path);
	int rc = hosts_sockets(args_option(call, "hosts"), &sockets);

	*ret_count = json_array_size(pool_keep(sockets));
	for (size_t i = 0; i < *ret_count; i++)
		hosts[i] = (struct fleet_host) { .name = hosts_name(json_string_value(
							 json_array_get(sockets, i))) };
	return rc;
}

/* ---- steps ----------------------------------------------------------------------------------- */

/* The files of a lab belong to its user, so the step needs neither SSH nor root. */
static json_t *step_in_lab(const struct fleet_host *host, const char *step)
{
	static struct step_machine m;

	must(strcmp(step, "schedule") == 0);
	m = (struct step_machine) { .config_path = host->lab_config,
				    .staged_path = "",
				    .keys_path = "" };
	return step_schedule(&m, pool_keep(json_deep_copy(host->request)));
}

int fleet_step(struct fleet_host *hosts, size_t count, const char *step)
{
	struct hosts_step calls[NODES_MAX];

	must(count <= NODES_MAX);
	for (size_t i = 0; i < count; i++)
		calls[i] = (struct hosts_step) { .host = hosts[i].name,
						 .request = hosts[i].request,
						 .response = hosts[i].lab_config
								     ? step_in_lab(&hosts[i], step)
								     : NULL };
	int rc = hosts_step(calls, count, step);

	for (size_t i = 0; i < count; i++)
		hosts[i].response = calls[i].response;
	return rc;
}

int fleet_inspect(struct fleet_host *host, const char *data)
{
	int rc;

	output_note("%s: inspecting", fleet_name(host));
	host->request = pool_keep(json_pack("{s:s}", "data", data));
	rc = fleet_step(host, 1, "inspect");
	host->facts = host->response;
	return rc;
}

bool fleet_state_is(const struct fleet_host *host, const char *state)
{
	return strcmp(ask_text(host->facts, "state", ""), state) == 0;
}

bool fleet_is_appliance(const struct fleet_host *host)
{
	return json_is_true(json_object_get(host->facts, "appliance"));
}

bool fleet_is_older(const struct fleet_host *host, const char *release)
{
	return strverscmp(ask_text(host->facts, "version", ""), release) < 0;
}

bool fleet_is_committed(const struct fleet_host *host)
{
	return fleet_state_is(host, STEP_BEGUN) || fleet_state_is(host, STEP_CONFIGURED);
}

int fleet_stage(struct fleet_host *host, const char *config, const char *keys, bool join)
{
	output_note("%s: writing the configuration%s", fleet_name(host),
		    keys ? " and the key file" : "");
	host->request =
		pool_keep(json_pack("{s:s, s:s*, s:b, s:s}", "config", config, "keys", keys, "join",
				    join, "previous", ask_text(host->facts, "cluster", "")));
	if (host->versions_above != 0)
		json_object_set_new(host->request, "versions_above",
				    json_sprintf("%" PRIu64, host->versions_above));
	if (host->load_as_of_ms != 0)
		json_object_set_new(host->request, "load_as_of_ms",
				    json_sprintf("%" PRIu64, host->load_as_of_ms));
	return fleet_step(host, 1, "stage");
}

int fleet_rehearse(struct fleet_host *hosts, size_t count, const char *cluster)
{
	for (size_t i = 0; i < count; i++)
		hosts[i].request =
			pool_keep(json_pack("{s:s, s:b}", "cluster", cluster, "rehearse", true));
	return fleet_step(hosts, count, "apply");
}

/* The user may have been added to the group cairn, which takes a new login. */
static void log_in_again(const struct hosts_step *calls, size_t count)
{
	for (size_t i = 0; i < count; i++)
		if (json_is_true(json_object_get(calls[i].response, "new_group")))
			ssh_disconnect();
}

int fleet_apply(struct fleet_host *hosts, size_t count, const char *cluster)
{
	const json_t *request = pool_keep(json_pack("{s:s}", "cluster", cluster));
	struct hosts_step calls[NODES_MAX];
	size_t call_count = 0;

	for (const struct fleet_host *h = hosts; h < hosts + count; h++) {
		if (h->is_applied)
			continue;
		output_note("%s: %s", fleet_name(h),
			    fleet_state_is(h, STEP_CONFIGURED)
				    ? "already formatted; starting the node if it is stopped"
				    : "formatting the log and starting the node");
		calls[call_count++] = (struct hosts_step) { h->name, request, NULL };
	}
	int rc = hosts_step(calls, call_count, "apply");

	log_in_again(calls, call_count);
	return rc;
}

int fleet_load(struct fleet_host *hosts, size_t count, const char *cluster,
	       int (*send)(void *context, FILE *out), void *context)
{
	const json_t *request = pool_keep(json_pack("{s:s}", "cluster", cluster));
	struct fleet_host *loaded[NODES_MAX];
	struct hosts_step calls[NODES_MAX];
	size_t call_count = 0;

	for (struct fleet_host *h = hosts; h < hosts + count; h++) {
		if (h->load_as_of_ms == 0)
			continue;
		output_note("%s: writing the backup to the log and starting the node",
			    fleet_name(h));
		loaded[call_count] = h;
		calls[call_count++] = (struct hosts_step) { h->name, request, NULL };
	}
	if (call_count == 0)
		return CTL_EXIT_OK;
	int rc = hosts_step_with_backup(calls, call_count, STEP_LOAD, send, context);

	for (size_t i = 0; i < call_count; i++)
		loaded[i]->is_applied = json_is_object(calls[i].response) &&
					!json_object_get(calls[i].response, CTL_FIELD_ERROR);
	log_in_again(calls, call_count);
	return rc;
}

int fleet_withdraw(struct fleet_host *host)
{
	host->request =
		pool_keep(json_pack("{s:s, s:i}", "cluster", ask_text(host->facts, "cluster", ""),
				    "node", (int)host->node));
	return fleet_step(host, 1, "withdraw");
}

int fleet_keys(struct fleet_host *host, const char **ret_keys)
{
	int rc;

	host->request = pool_keep(json_object());
	rc = fleet_step(host, 1, "keys");
	*ret_keys = ask_text(host->response, "keys", NULL);
	return rc;
}

int fleet_files(struct fleet_host *host, json_t **ret_files)
{
	host->request = pool_keep(json_pack("{s:b}", "files", true));
	int rc = fleet_step(host, 1, "keys");

	*ret_files = pool_keep(json_object());
	json_object_update(*ret_files, json_object_get(host->response, "files"));
	return rc;
}

int fleet_put_files(struct fleet_host *hosts, size_t count, const char *cluster, json_t *files)
{
	for (size_t i = 0; i < count; i++)
		hosts[i].request =
			pool_keep(json_pack("{s:s, s:O}", "cluster", cluster, "files", files));
	return json_object_size(files) > 0 ? fleet_step(hosts, count, "files") : CTL_EXIT_OK;
}

int fleet_refuse(const struct fleet_host *host)
{
	const char *cure = fleet_is_appliance(host) ? STEP_CURE_APPLIANCE : STEP_CURE_SERVER;

	if (fleet_state_is(host, STEP_OCCUPIED))
		return output_fail(CTL_EXIT_CONFLICT, ERROR_HOST_IN_USE, cure,
				   "%s already has %s; nothing was changed", fleet_name(host),
				   ask_text(host->facts, "obstacle", "data"));
	return output_fail(CTL_EXIT_CONFLICT, ERROR_HOST_IN_USE, cure,
			   "%s is configured as node %" PRIu64
			   " of cluster %s%s; nothing was changed",
			   fleet_name(host), ask_number(host->facts, "node"),
			   ask_text(host->facts, "cluster", "?"),
			   fleet_state_is(host, STEP_NO_LOGS) ? ", but has no log" : "");
}

/* ---- health ---------------------------------------------------------------------------------- */

bool fleet_reports(const struct fleet_host *host, enum problem_id problem)
{
	char error[ACCESS_ERROR_BYTES];
	json_t *status = NULL;
	long code;

	return hosts_get(host->name, CTL_PATH_STATUS, STATUS_MS, &code, &status, error) == 0 &&
	       node_status_has_warning(pool_status(pool_keep(status)), problem);
}

int fleet_health(const struct fleet_host *host, const char *option, struct process *c)
{
	int code = hosts_run(host->name, (const char *[]) { "health", option, NULL }, c);

	if (!host->may_be_full || strcmp(c->output, CTL_CLUSTER_READ_ONLY) != 0 ||
	    fleet_reports(host, PROBLEM_READ_ONLY))
		return code;
	c->output = CTL_CLUSTER_WARNINGS;
	return CTL_EXIT_WARNINGS;
}

/* Returns the least healthy state that a host reports. `c` then holds that host's reasons. */
static const char *poll_health(const struct fleet_host *hosts, size_t count, struct process *c)
{
	struct process worst = { .output = CTL_CLUSTER_HEALTHY, .errors = "" };

	for (size_t i = 0; i < count; i++) {
		int code = fleet_health(&hosts[i], "--full", c);

		if (code == CTL_EXIT_WARNINGS)
			worst = *c;
		else if (code != CTL_EXIT_OK)
			return c->output[0] ? c->output : ASK_UNREACHABLE;
	}
	*c = worst;
	return worst.output;
}

int fleet_await(const struct fleet_host *hosts, size_t count, uint64_t end_ms, bool patient,
		const char **ret_state)
{
	struct waiter waiter = waiter_until(end_ms, POLL_MS);
	uint64_t since_ms = waiter.started_ms;
	const char *last = "";
	bool hinted = false;

	for (;;) {
		struct process c = { 0 };
		const char *state = poll_health(hosts, count, &c);
		bool warns = strcmp(state, CTL_CLUSTER_WARNINGS) == 0;
		uint64_t now_ms = clock_now_ms();

		if (strcmp(state, last) != 0) {
			since_ms = now_ms;
			if (!warns && strcmp(state, CTL_CLUSTER_HEALTHY) != 0)
				output_note("waiting for the cluster: %s", state);
		}
		last = *ret_state = state;
		if (strcmp(state, CTL_CLUSTER_HEALTHY) == 0 || (warns && !patient))
			return CTL_EXIT_OK;
		if (warns && (now_ms - since_ms >= WARNINGS_MS || now_ms >= end_ms)) {
			output_note("%s", c.errors);
			return CTL_EXIT_OK;
		}
		if (now_ms >= end_ms)
			return output_fail(CTL_EXIT_FAILED, ERROR_NODES_NOT_IN_SERVICE,
					   "check that the nodes can exchange UDP datagrams on one "
					   "port per shard from 7400, then run the command again",
					   "the cluster is still %s:\n%s", state, c.errors);
		if (!hinted && now_ms - since_ms >= HINT_MS) {
			output_note("%s", c.errors);
			hinted = true;
		}
		(void)waiter_pause(&waiter);
	}
}
