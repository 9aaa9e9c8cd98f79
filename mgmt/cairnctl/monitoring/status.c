/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/monitoring/status.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/cairnctl/hosted/hosted.h"
#include "mgmt/cairnctl/monitoring/drift.h"
#include "mgmt/cairnctl/monitoring/findings.h"
#include "mgmt/cairnctl/monitoring/read_modes.h"
#include "mgmt/cli/access_error.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/chosen.h"
#include "mgmt/cli/lab_file.h"
#include "mgmt/cli/members.h"
#include "mgmt/common/backup_schedule.h"
#include "mgmt/common/problem.h"
#include "mgmt/os/waiter.h"
#include "mgmt/telemetry/catch_up.h"
#include "mgmt/telemetry/node_report.h"
#include "replication/core/types.h"

#define SCREEN_COLUMNS 80u
#define SETTLE_MS      3000u /* how long health --wait lets warnings clear */

static const char *const brief_columns[] = { "NODE", "ID",  "ROLE", "STATE",  "RTT",
					     "KEYS", "MEM", "LOG",  "BYPASS", NULL };
static const char *const wide_columns[] = { "NODE", "ID",      "ROLE",	  "STATE", "HEARD",
					    "RTT",  "DISK",    "LAG",	  "EPOCH", "INCARNATION",
					    "KEYS", "SPACE",   "MEM",	  "LOG",   "UP",
					    "PID",  "ADDRESS", "VERSION", "PATH",  NULL };
/*
 * Without a heading line above the table the cluster status is in every row. New columns come last.
 */
static const char *const plain_columns[] = { "NODE",	"ID",	 "ROLE", "STATE", "HEARD",
					     "RTT",	"DISK",	 "LAG",	 "EPOCH", "INCARNATION",
					     "KEYS",	"SPACE", "UP",	 "PID",	  "ADDRESS",
					     "CLUSTER", NULL };

static void set_text(json_t *row, const char *column, const char *format, uint64_t n)
{
	char text[32];

	snprintf(text, sizeof(text), format, n);
	json_object_set_new(row, column, json_string(text));
}

/* Leaves the cell as it is if the number is unknown. */
static void set_number(json_t *row, const char *column, uint64_t n)
{
	if (n != STATUS_UNKNOWN)
		json_object_set_new(row, column, json_integer((json_int_t)n));
}

/* Leaves the cell as it is if the text is missing. */
static void set_string(json_t *row, const char *column, const char *text)
{
	if (text[0])
		json_object_set_new(row, column, json_string(text));
}

static void set_us(json_t *row, const char *column, uint64_t us)
{
	if (us != STATUS_UNKNOWN)
		set_text(row, column, us < 10000 ? "%" PRIu64 "us" : "%" PRIu64 "ms",
			 us < 10000 ? us : us / 1000);
}

static const char *duration_text(uint64_t s, char text[32])
{
	if (s >= 86400)
		snprintf(text, 32, "%" PRIu64 "d%02" PRIu64 "h", s / 86400, s / 3600 % 24);
	else if (s >= 3600)
		snprintf(text, 32, "%" PRIu64 "h%02" PRIu64 "m", s / 3600, s / 60 % 60);
	else
		snprintf(text, 32, "%" PRIu64 "m%02" PRIu64 "s", s / 60, s % 60);
	return text;
}

static void set_uptime(json_t *row, uint64_t ms)
{
	char text[32];

	duration_text(ms / 1000, text);
	json_object_set_new(row, "UP", json_string(text));
}

static bool works(const char *state)
{
	return strcmp(state, CTL_STATE_SERVING) == 0 || strcmp(state, CTL_NODE_VOTING) == 0;
}

static const char *bypass_of(const char *path)
{
	if (strcmp(path, "partial-bypass") == 0)
		return "partial";
	return strcmp(path, "bypass") == 0 ? "yes" : "no";
}

/* What only the node itself knows. */
static void add_own(json_t *row, const struct node_status *answer)
{
	const char *state = answer->state;

	/*
	 * A process that does not run is more than a silence; that it serves, or votes, is for the
	 * others to say: they know when nobody hears it.
	 */
	if (state[0] && (!works(state) || !json_object_get(row, "STATE")))
		json_object_set_new(row, "STATE", json_string(state));
	set_number(row, "KEYS", answer->store.keys);
	set_string(row, "SPACE", answer->store.space);
	if (answer->store.percent != STATUS_UNKNOWN)
		set_text(row, "MEM", "%" PRIu64 "%%", answer->store.percent);
	if (answer->log.percent != STATUS_UNKNOWN)
		set_text(row, "LOG", "%" PRIu64 "%%", answer->log.percent);
	set_number(row, "PID", answer->dataplane.pid);
	set_string(row, "PATH", answer->dataplane.path);
	if (answer->dataplane.path[0])
		set_string(row, "BYPASS", bypass_of(answer->dataplane.path));
	set_uptime(row, answer->dataplane.uptime_ms);
	set_string(row, "VERSION", answer->dataplane.version);
}

static const struct node_status *answer_of(const struct status_set *answers, uint64_t id)
{
	STATUS_SET_FOREACH (answer, answers)
		if (answer->node.exists && answer->node.id == id)
			return answer;
	return NULL;
}

/*
 * lag_of: updates that a node lacks, or STATUS_UNKNOWN. Engine hermes: members lack none. Engine
 * raft: the most that the leader of any shard says.
 */
static uint64_t lag_of(const struct status_set *answers, const struct member_status *member)
{
	const struct node_status *best = answers->best;
	uint64_t most = 0;

	if (!best->cluster.is_raft)
		return member->is_data_member ? 0 : STATUS_UNKNOWN;
	for (size_t shard = 0; shard < best->leader_count; shard++) {
		const struct node_status *leader = answer_of(answers, best->leader[shard]);

		if (!leader || leader->lag[member->node % NODES_MAX] == STATUS_UNKNOWN)
			return STATUS_UNKNOWN;
		most = max_u64(most, leader->lag[member->node % NODES_MAX]);
	}
	return most;
}

static json_t *member_row(const struct member_status *member, const struct node_status *own,
			  const struct status_set *answers)
{
	json_t *row = json_object();
	const json_t *load = member->load;

	set_string(row, "NODE", member->name);
	set_number(row, "ID", member->node);
	set_string(row, "ADDRESS", member->address);
	json_object_set_new(
		row, "ROLE",
		json_sprintf("%s%s", members_display_role(member), member->is_leader ? "*" : ""));
	set_string(row, "STATE", members_display_state(member));
	if (member->heard_ms != STATUS_UNKNOWN)
		set_text(row, "HEARD", "%" PRIu64 "ms", member->heard_ms);
	set_us(row, "RTT", member->rtt_us);
	set_us(row, "DISK", member->disk_us);
	set_number(row, "LAG", lag_of(answers, member));
	set_string(row, "VERSION", member->version);
	set_number(row, "EPOCH", member->epoch);
	set_text(row, "INCARNATION", "%" PRIu64, member->incarnation);
	/* What it tells the others; its own cairnd, where that is asked, knows it better. */
	set_number(row, "KEYS", member->keys);
	set_string(row, "SPACE", member->space);
	if (ask_number(load, "memory_permille") != 0)
		set_text(row, "MEM", "%" PRIu64 "%%", ask_number(load, "memory_permille") / 10);
	if (json_is_object(load))
		set_text(row, "LOG", "%" PRIu64 "%%", ask_number(load, "log_percent"));
	if (member->uptime_ms != STATUS_UNKNOWN)
		set_uptime(row, member->uptime_ms);
	if (own)
		add_own(row, own);
	return row;
}

/* A node that no cluster knows, or whose cluster nobody knows. */
static json_t *stranger_row(const struct node_status *answer)
{
	json_t *row = json_object();

	if (!answer->node.exists) {
		set_string(row, "NODE", answer->socket);
		set_string(row, "STATE", answer->state);
		return row;
	}
	set_string(row, "NODE", answer->node.name);
	set_number(row, "ID", answer->node.id);
	set_string(row, "ADDRESS", answer->node.address);
	set_text(row, "INCARNATION", "%" PRIu64, answer->node.incarnation);
	add_own(row, answer);
	return row;
}

json_t *status_rows(const struct status_set *answers)
{
	json_t *rows = json_array();

	MEMBER_STATUS_FOREACH (member, answers->best)
		json_array_append_new(
			rows, member_row(member, answer_of(answers, member->node), answers));
	STATUS_SET_FOREACH (answer, answers) {
		if (answers->best &&
		    (!answer->node.exists || members_at(answers->best, answer->node.id)))
			continue;
		json_array_append_new(rows, stranger_row(answer));
	}
	return rows;
}

/*
 * ---- the cluster status
 * ---------------------------------------------------------------------------------
 */

/* If every node of the cluster responded, any silent socket belongs to a removed node. */
static bool all_responded(const struct status_set *answers)
{
	MEMBER_STATUS_FOREACH (member, answers->best)
		if (!answer_of(answers, member->node))
			return false;
	return answers->best && answers->best->member_count > 0;
}

/* other_cluster: an answer of another cluster than the best informed one's; NULL: none. */
static const struct node_status *other_cluster(const struct status_set *answers)
{
	const char *own = node_status_or_empty(answers->best)->cluster.id;

	STATUS_SET_FOREACH (answer, answers)
		if (own[0] && answer->cluster.id[0] && strcmp(answer->cluster.id, own) != 0)
			return answer;
	return NULL;
}

const char *status_word(const struct status_set *answers)
{
	return node_report_cluster_status(answers);
}

static void print_finding(const json_t *finding)
{
	const json_t *nodes = json_object_get(finding, "nodes");
	char names[NODES_MAX * 20] = "";
	size_t used = 0;

	for (size_t i = 0; i < json_array_size(nodes) && used < sizeof(names); i++)
		used += (size_t)snprintf(names + used, sizeof(names) - used, "%s%s", i ? ", " : "",
					 json_string_value(json_array_get(nodes, i)));
	output_note("%s: %s %s\n  fix: %s", names, ask_text(finding, CTL_FIELD_ID, ""),
		    ask_text(finding, CTL_FIELD_TEXT, ""), ask_text(finding, CTL_FIELD_CURE, ""));
}

/* Once the quota is reached, larger members refuse growth too, although they are not full. */
static bool may_limit(const struct node_status *answer, const struct member_status *member)
{
	const json_t *nodes = json_object_get(answer->capacity, "limited_by");

	for (size_t i = 0; i < json_array_size(nodes); i++)
		if ((uint64_t)json_integer_value(json_array_get(nodes, i)) == member->node)
			return true;
	return !nodes || strcmp(answer->store.space, "OK") == 0;
}

/* Names the members that refuse growth and whose own warnings are not among `answers`. */
static void print_full_members(const struct status_set *answers)
{

	MEMBER_STATUS_FOREACH (member, answers->best) {
		if (answer_of(answers, member->node) || !may_limit(answers->best, member) ||
		    strcmp(node_status_text_or(member->space, "OK"), "OK") == 0 ||
		    !member->is_data_member)
			continue;
		output_note(
			"%s: CAIRN-0637 the node's store or log is full, so writes that need "
			"space are rejected and transactions may keep their keys locked\n"
			"  fix: delete keys, or run cairnctl health on that node to see which "
			"setting to raise",
			member->name);
	}
}

static void print_catch_up(const struct status_set *answers)
{
	char text[CATCH_UP_TEXT_BYTES];

	MEMBER_STATUS_FOREACH (member, answers->best) {
		if (catch_up_text(member->catch_up, text))
			output_note("%s: catching up, %s", member->name, text);
	}
}

static void print_unreachable(const struct ctl_call *call, const char *socket, const char *reason)
{
	char lab[LAB_DIR_BYTES];
	bool is_lab = !args_option(call, "hosts") && !args_option(call, "socket") &&
		      !chosen_cluster()->socket && lab_file_dir(call, lab) == CTL_EXIT_OK &&
		      lab_file_exists(lab);

	if (access_error_cure(reason))
		output_note("%s: cannot query the node: %s\n  fix: %s", socket, reason,
			    access_error_cure(reason));
	else
		output_note("%s: cairnd is not responding: %s\n  fix: %s", socket, reason,
			    is_lab ? "cairnctl lab start"
				   : "check the machine, and run on it: systemctl start cairn");
}

/* Scripts run `health` regularly, so only `status` prints the notice about authentication. */
static void print_reasons(const struct ctl_call *call, const struct status_set *answers, bool all)
{
	const json_t *finding;
	const struct node_status *other = other_cluster(answers);
	json_t *findings = findings_merge(answers);
	size_t i;

	if (other)
		output_note(
			"%s: CAIRN-0611 nodes of two clusters responded, with IDs %s and %s\n"
			"  fix: stop the nodes of the unwanted cluster, and keep clients away from "
			"it",
			other->node.name, answers->best->cluster.id, other->cluster.id);
	STATUS_SET_FOREACH (answer, answers) {
		const char *text = answer->unreachable_reason;

		if (text && !all_responded(answers))
			print_unreachable(call, answer->socket, text);
	}
	json_array_foreach(findings, i, finding)
	{
		if (all || strcmp(ask_text(finding, CTL_FIELD_ID, ""), "CAIRN-0160") != 0)
			print_finding(finding);
	}
	print_full_members(answers);
	print_catch_up(answers);
	json_decref(findings);
}

void status_say_slow(const struct node_status *answer)
{
	const json_t *slow;
	size_t i;

	json_array_foreach(node_status_or_empty(answer)->slow, i, slow)
	{
		output_note("%s", ask_text(slow, CTL_FIELD_TEXT, ""));
	}
}

/* Returns the capacity as the fullest of the serving nodes reports it, or NULL. */
static json_t *find_capacity(const struct status_set *answers)
{
	json_t *fullest = NULL;

	STATUS_SET_FOREACH (answer, answers) {
		json_t *capacity = answer->capacity;

		if (json_is_object(capacity) &&
		    (!fullest || ask_number(capacity, "percent") > ask_number(fullest, "percent")))
			fullest = capacity;
	}
	return fullest;
}

/* A node that has not seen the latest upload overestimates both ages. */
static void find_backup_ages(const struct status_set *answers, uint64_t *ret_loss_s,
			     uint64_t *ret_age_s)
{
	*ret_loss_s = *ret_age_s = STATUS_UNKNOWN;
	STATUS_SET_FOREACH (answer, answers) {
		*ret_loss_s = min_u64(*ret_loss_s, answer->backup_loss_s);
		*ret_age_s = min_u64(*ret_age_s, answer->backup_age_s);
	}
}

static uint64_t count_serving(const struct status_set *answers)
{
	uint64_t count = 0;

	if (strcmp(status_word(answers), CTL_CLUSTER_NO_QUORUM) == 0)
		return 0;
	for (uint64_t node = 0; node < NODES_MAX; node++) {
		const struct node_status *own = members_own_status(answers, node);

		count += members_state_is(members_at(answers->best, node), CTL_STATE_SERVING) &&
			 (!own || node_status_is(own, CTL_STATE_SERVING));
	}
	return count;
}

static void print_heading(const struct status_set *answers, bool wide)
{
	const struct cluster_status *cluster = &node_status_or_empty(answers->best)->cluster;
	uint64_t loss_s, age_s;
	char text[32];

	printf(" %s  %s", node_status_text_or(cluster->name, "-"), status_word(answers));
	if (answers->best)
		printf("   %s   epoch %" PRIu64 "%s%s, %" PRIu64 " of %" PRIu64
		       " voters up   %" PRIu64 " of %" PRIu64 " members serving   leader %s",
		       node_status_text_or(cluster->engine, "-"), cluster->epoch,
		       wide ? "   " : "\n ", cluster->has_quorum ? "quorum" : "NO QUORUM",
		       cluster->voters_heard, cluster->voters, count_serving(answers),
		       cluster->members_wanted, node_status_text_or(cluster->leader_name, "none"));
	if (answers->best && wide)
		printf(", term %" PRIu64, cluster->term);
	putchar('\n');
	if (find_capacity(answers))
		output_line(" capacity %s", ask_text(find_capacity(answers), CTL_FIELD_TEXT, "-"));
	find_backup_ages(answers, &loss_s, &age_s);
	if (loss_s != STATUS_UNKNOWN)
		output_line(" backup lacks the last %" PRIu64 " s of writes", loss_s);
	else if (age_s != STATUS_UNKNOWN)
		output_line(" the newest known backup is %s old", duration_text(age_s, text));
}

static void print_xdp_modes(const struct status_set *answers)
{
	STATUS_SET_FOREACH (answer, answers) {
		const json_t *port = json_array_get(answer->ports, 0);

		if (ask_text(port, "xdp", NULL))
			output_line(" %s uses %s in %s mode", answer->node.name,
				    ask_text(port, "device", "-"), ask_text(port, "xdp", ""));
	}
}

/* Returns a new array of the service addresses. A holder's own report takes precedence. */
static json_t *merge_addresses(const struct status_set *answers)
{
	json_t *merged = json_object(), *list = json_array(), *a;
	const char *ip;

	STATUS_SET_FOREACH (answer, answers) {
		for (size_t i = 0; i < answer->address_count; i++) {
			const struct address_status *own = &answer->address[i];
			const json_t *known = json_object_get(merged, own->address);

			if (!json_is_integer(json_object_get(known, "holder")) ||
			    own->holder == answer->node.id)
				json_object_set(merged, own->address, own->json);
		}
	}
	json_object_foreach(merged, ip, a)
	{
		json_array_append(list, a);
	}
	json_decref(merged);
	return list;
}

static void print_addresses(const struct status_set *answers)
{
	json_t *list = merge_addresses(answers), *a;
	size_t i;

	json_array_foreach(list, i, a)
	{
		output_line(" address %s of %s is on %s", ask_text(a, "address", ""),
			    ask_text(a, "database", "the gateway"),
			    json_is_integer(json_object_get(a, "holder"))
				    ? members_name(answers->best, ask_number(a, "holder"))
				    : "no node");
	}
	json_decref(list);
}

static json_t *optional_json(uint64_t n)
{
	return n != STATUS_UNKNOWN ? json_integer((json_int_t)n) : NULL;
}

static json_t *whole_json(const struct status_set *answers)
{
	const struct node_status *best = node_status_or_empty(answers->best);
	uint64_t loss_s, age_s;

	find_backup_ages(answers, &loss_s, &age_s);
	return json_pack("{s:s, s:O?, s:O?, s:O?, s:o*, s:o*, s:o, s:o, s:o, s:o}", CTL_FIELD_STATE,
			 status_word(answers), CTL_FIELD_CLUSTER, best->cluster.json,
			 CTL_FIELD_MEMBERS, json_object_get(best->json, CTL_FIELD_MEMBERS),
			 "capacity", find_capacity(answers), BACKUP_LOSS_FIELD,
			 optional_json(loss_s), CTL_FIELD_BACKUP_AGE, optional_json(age_s),
			 "findings", findings_merge(answers), "addresses", merge_addresses(answers),
			 "read_modes", read_modes_merge(answers), "nodes",
			 status_set_json(answers));
}

static void print_rows(const struct ctl_call *call, const struct status_set *answers)
{
	bool wide = args_option(call, "wide") != NULL;
	const char *const *columns = wide ? wide_columns : brief_columns;
	json_t *rows = status_rows(answers);
	json_t *row;
	size_t i;

	if (call->format == CTL_TABLE && !wide)
		output_wrap(SCREEN_COLUMNS);
	if (call->format == CTL_TABLE && !call->no_header) {
		print_heading(answers, wide);
		print_addresses(answers);
		print_xdp_modes(answers);
	}
	json_array_foreach(rows, i, row)
	{
		json_object_set_new(row, "CLUSTER", json_string(status_word(answers)));
	}
	output_rows(call->format, call->no_header,
		    call->format == CTL_TABLE ? columns : plain_columns, rows);
	json_decref(rows);
}

int status_show(const struct ctl_call *call)
{
	const struct status_set *answers;
	json_t *sockets;
	int rc = ask_sockets(call, &sockets);

	if (rc)
		return rc;
	answers = ask_statuses(sockets);
	json_decref(sockets);
	drift_report(answers);
	if (call->format == CTL_JSON) {
		rc = output_json("cairn.cluster-status/1", whole_json(answers));
	} else {
		print_rows(call, answers);
		hosted_print_summary(call, answers);
		rc = output_flush();
		print_reasons(call, answers, true);
	}
	if (answers->answered == 0)
		rc = ask_fail_silent(call);
	status_set_free(answers);
	return rc;
}

static int health_exit(const char *status, bool full)
{
	if (strcmp(status, CTL_CLUSTER_HEALTHY) == 0)
		return CTL_EXIT_OK;
	/* A dataplane of another release serves, and its cairnd knows no more. */
	if (strcmp(status, CTL_CLUSTER_WARNINGS) == 0 || strcmp(status, CTL_STATE_SERVING) == 0)
		return CTL_EXIT_WARNINGS;
	if (strcmp(status, CTL_CLUSTER_DEGRADED) == 0)
		return full ? CTL_EXIT_FAILED : CTL_EXIT_WARNINGS;
	return strcmp(status, ASK_UNREACHABLE) == 0 ? CTL_EXIT_UNREACHABLE : CTL_EXIT_FAILED;
}

/* Returns whether a node is unresponsive or not yet a member. */
static bool is_missing(const struct status_set *answers)
{
	const struct cluster_status *cluster = &node_status_or_empty(answers->best)->cluster;

	return strcmp(status_word(answers), CTL_CLUSTER_DEGRADED) == 0 ||
	       (answers->answered < answers->count && !all_responded(answers)) ||
	       cluster->members < cluster->members_wanted;
}

static void print_read_modes(const struct status_set *answers)
{
	json_t *modes = read_modes_merge(answers), *mode;
	size_t i;

	json_array_foreach(modes, i, mode)
	{
		json_t *text = read_modes_text(mode);

		output_note("reads: %s", json_string_value(text));
		json_decref(text);
	}
	json_decref(modes);
}

int status_health(const struct ctl_call *call)
{
	bool full = args_option(call, "full") != NULL;
	const struct status_set *answers = NULL;
	json_t *sockets;
	uint64_t wait_ns = 0, unsettled_ms = clock_now_ms();
	const char *status;
	int rc = args_duration(call, "wait", (struct ctl_range) { 0, 3600000000000ull }, &wait_ns);

	if (!rc)
		rc = ask_sockets(call, &sockets);
	if (rc)
		return rc;
	for (struct waiter waiter = waiter_start(wait_ns / 1000000, WAITER_BACKOFF);;) {
		status_set_free(answers);
		answers = ask_statuses(sockets);
		status = status_word(answers);
		rc = health_exit(status, full);
		/* Warnings about a node briefly outlast its return. Others need an operator. */
		if (rc != CTL_EXIT_WARNINGS || is_missing(answers))
			unsettled_ms = clock_now_ms();
		if (rc == CTL_EXIT_OK || clock_now_ms() >= unsettled_ms + SETTLE_MS ||
		    !waiter_pause(&waiter))
			break;
	}
	json_decref(sockets);
	drift_report(answers);
	status = status_word(answers);
	rc = health_exit(status, full);
	print_reasons(call, answers, false);
	if (call->format == CTL_JSON) {
		output_json("cairn.cluster-health/1", whole_json(answers));
	} else {
		print_read_modes(answers);
		printf("%s\n", status);
		output_flush();
	}
	status_set_free(answers);
	return rc;
}
