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

static json_t *group(const json_t *answer, const char *name, const char *field)
{
	return json_object_get(json_object_get(answer, name), field);
}

static void set_text(json_t *row, const char *column, const char *format, uint64_t n)
{
	char text[32];

	snprintf(text, sizeof(text), format, n);
	json_object_set_new(row, column, json_string(text));
}

static void set_us(json_t *row, const char *column, const json_t *us)
{
	uint64_t n = (uint64_t)json_integer_value(us);

	if (json_is_integer(us))
		set_text(row, column, n < 10000 ? "%" PRIu64 "us" : "%" PRIu64 "ms",
			 n < 10000 ? n : n / 1000);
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

static void set_uptime(json_t *row, const json_t *ms)
{
	char text[32];

	duration_text((uint64_t)json_integer_value(ms) / 1000, text);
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
static void add_own(json_t *row, const json_t *answer)
{
	const char *state = ask_text(answer, CTL_FIELD_STATE, NULL);

	/*
	 * A process that does not run is more than a silence; that it serves, or votes, is for the
	 * others to say: they know when nobody hears it.
	 */
	if (state && (!works(state) || !json_object_get(row, "STATE")))
		json_object_set_new(row, "STATE", json_string(state));
	json_object_set(row, "KEYS", group(answer, CTL_FIELD_STORE, "keys"));
	json_object_set(row, "SPACE", group(answer, CTL_FIELD_STORE, "space"));
	if (json_is_integer(group(answer, CTL_FIELD_STORE, "percent")))
		set_text(row, "MEM", "%" PRIu64 "%%",
			 (uint64_t)json_integer_value(group(answer, CTL_FIELD_STORE, "percent")));
	if (json_is_integer(group(answer, CTL_FIELD_LOG, "percent")))
		set_text(row, "LOG", "%" PRIu64 "%%",
			 (uint64_t)json_integer_value(group(answer, CTL_FIELD_LOG, "percent")));
	json_object_set(row, "PID", group(answer, CTL_FIELD_DATAPLANE, "pid"));
	json_object_set(row, "PATH", group(answer, CTL_FIELD_DATAPLANE, "path"));
	if (ask_text(row, "PATH", NULL))
		json_object_set_new(row, "BYPASS",
				    json_string(bypass_of(ask_text(row, "PATH", ""))));
	set_uptime(row, group(answer, CTL_FIELD_DATAPLANE, "uptime_ms"));
	if (json_is_string(group(answer, CTL_FIELD_DATAPLANE, "version")))
		json_object_set(row, "VERSION", group(answer, CTL_FIELD_DATAPLANE, "version"));
}

static const json_t *answer_of(const json_t *answers, const json_t *id)
{
	const json_t *answer;
	size_t i;

	json_array_foreach((json_t *)answers, i, answer)
	{
		if (json_equal(group(answer, CTL_FIELD_NODE, "id"), (json_t *)id))
			return answer;
	}
	return NULL;
}

/*
 * lag_of: updates that a node lacks; NULL: not known. Engine hermes: members lack none. Engine
 * raft: the most that the leader of any shard says.
 */
static json_t *lag_of(const json_t *answers, const json_t *member)
{
	const json_t *cluster = json_object_get(ask_best(answers), CTL_FIELD_CLUSTER);
	json_int_t node = json_integer_value(json_object_get(member, "node")), most = 0;
	const json_t *leader;
	size_t i;

	if (strcmp(ask_text(cluster, "engine", ""), "raft") != 0)
		return strcmp(ask_text(member, "role", ""), "member") == 0 ? json_integer(0) : NULL;
	json_array_foreach(json_object_get(ask_best(answers), "leaders"), i, leader)
	{
		const json_t *says = json_object_get(answer_of(answers, leader), "lag");
		const json_t *lag = json_array_get(says, (size_t)node);

		if (!json_is_integer(lag))
			return NULL;
		most = json_integer_value(lag) > most ? json_integer_value(lag) : most;
	}
	return json_integer(most);
}

static json_t *member_row(const json_t *member, const json_t *own, const json_t *answers)
{
	json_t *row = json_object();
	const json_t *heard = json_object_get(member, "heard_ms");
	const json_t *load = json_object_get(member, "load");

	json_object_set(row, "NODE", json_object_get(member, "name"));
	json_object_set(row, "ID", json_object_get(member, "node"));
	json_object_set(row, "ADDRESS", json_object_get(member, "address"));
	json_object_set_new(
		row, "ROLE",
		json_sprintf("%s%s", members_display_role(member),
			     json_is_true(json_object_get(member, "leader")) ? "*" : ""));
	json_object_set_new(row, "STATE", json_string(members_display_state(member)));
	if (json_is_integer(heard))
		set_text(row, "HEARD", "%" PRIu64 "ms", (uint64_t)json_integer_value(heard));
	set_us(row, "RTT", json_object_get(member, "rtt_us"));
	set_us(row, "DISK", json_object_get(member, "disk_us"));
	json_object_set_new(row, "LAG", lag_of(answers, member));
	json_object_set(row, "VERSION", json_object_get(member, "version"));
	json_object_set(row, "EPOCH", json_object_get(member, "epoch"));
	json_object_set(row, "INCARNATION", json_object_get(member, "incarnation"));
	/* What it tells the others; its own cairnd, where that is asked, knows it better. */
	json_object_set(row, "KEYS", json_object_get(member, "keys"));
	json_object_set(row, "SPACE", json_object_get(member, "space"));
	if (ask_number(load, "memory_permille") != 0)
		set_text(row, "MEM", "%" PRIu64 "%%", ask_number(load, "memory_permille") / 10);
	if (json_is_object(load))
		set_text(row, "LOG", "%" PRIu64 "%%", ask_number(load, "log_percent"));
	if (json_is_integer(json_object_get(member, "uptime_ms")))
		set_uptime(row, json_object_get(member, "uptime_ms"));
	if (own)
		add_own(row, own);
	return row;
}

/* A node that no cluster knows, or whose cluster nobody knows. */
static json_t *stranger_row(const json_t *answer)
{
	json_t *row = json_object();
	json_t *name = group(answer, CTL_FIELD_NODE, "name");

	json_object_set(row, "NODE", name ? name : json_object_get(answer, "socket"));
	json_object_set(row, "ID", group(answer, CTL_FIELD_NODE, "id"));
	json_object_set(row, "ADDRESS", group(answer, CTL_FIELD_NODE, "address"));
	json_object_set(row, "INCARNATION", group(answer, CTL_FIELD_NODE, "incarnation"));
	if (name)
		add_own(row, answer);
	else
		json_object_set(row, "STATE", json_object_get(answer, CTL_FIELD_STATE));
	return row;
}

static bool is_member(const json_t *members, const json_t *id)
{
	const json_t *member;
	size_t i;

	json_array_foreach((json_t *)members, i, member)
	{
		if (json_equal(json_object_get(member, "node"), (json_t *)id))
			return true;
	}
	return false;
}

json_t *status_rows(const json_t *answers)
{
	json_t *members = json_object_get(ask_best(answers), CTL_FIELD_MEMBERS);
	const json_t *member, *answer;
	json_t *rows = json_array();
	size_t i;

	json_array_foreach(members, i, member)
	{
		const json_t *own = answer_of(answers, json_object_get(member, "node"));

		json_array_append_new(rows, member_row(member, own, answers));
	}
	json_array_foreach((json_t *)answers, i, answer)
	{
		const json_t *id = group(answer, CTL_FIELD_NODE, "id");

		if (members && (!id || is_member(members, id)))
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
static bool all_responded(const json_t *answers)
{
	json_t *members = json_object_get(ask_best(answers), CTL_FIELD_MEMBERS);
	const json_t *member;
	size_t i;

	json_array_foreach(members, i, member)
	{
		if (!answer_of(answers, json_object_get(member, "node")))
			return false;
	}
	return json_array_size(members) > 0;
}

/* other_cluster: an answer of another cluster than the best informed one's; NULL: none. */
static const json_t *other_cluster(const json_t *answers)
{
	const char *own = json_string_value(group(ask_best(answers), CTL_FIELD_CLUSTER, "id"));
	const json_t *answer;
	size_t i;

	json_array_foreach((json_t *)answers, i, answer)
	{
		const char *id = json_string_value(group(answer, CTL_FIELD_CLUSTER, "id"));

		if (own && id && strcmp(id, own) != 0)
			return answer;
	}
	return NULL;
}

const char *status_word(const json_t *answers)
{
	return node_report_cluster_status(answers, ask_best(answers));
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
static bool may_limit(const json_t *answer, const json_t *member)
{
	const json_t *nodes = group(answer, "capacity", "limited_by");

	for (size_t i = 0; i < json_array_size(nodes); i++)
		if (json_equal(json_array_get(nodes, i), json_object_get(member, "node")))
			return true;
	return !nodes ||
	       strcmp(ask_text(json_object_get(answer, CTL_FIELD_STORE), "space", ""), "OK") == 0;
}

/* Names the members that refuse growth and whose own warnings are not among `answers`. */
static void print_full_members(const json_t *answers)
{
	const json_t *member;
	size_t i;

	json_array_foreach(json_object_get(ask_best(answers), CTL_FIELD_MEMBERS), i, member)
	{
		if (answer_of(answers, json_object_get(member, "node")) ||
		    !may_limit(ask_best(answers), member) ||
		    strcmp(ask_text(member, "space", "OK"), "OK") == 0 ||
		    strcmp(ask_text(member, "role", ""), "member") != 0)
			continue;
		output_note(
			"%s: CAIRN-0637 the node's store or log is full, so writes that need "
			"space are rejected and transactions may keep their keys locked\n"
			"  fix: delete keys, or run cairnctl health on that node to see which "
			"setting to raise",
			ask_text(member, "name", "-"));
	}
}

static void print_catch_up(const json_t *answers)
{
	char text[CATCH_UP_TEXT_BYTES];
	const json_t *member;
	size_t i;

	json_array_foreach(json_object_get(ask_best(answers), CTL_FIELD_MEMBERS), i, member)
	{
		if (catch_up_text(json_object_get(member, "catch_up"), text))
			output_note("%s: catching up, %s", ask_text(member, "name", "-"), text);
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
static void print_reasons(const struct ctl_call *call, const json_t *answers, bool all)
{
	const json_t *answer, *finding, *best = ask_best(answers);
	const json_t *other = other_cluster(answers);
	json_t *findings = findings_merge(answers);
	size_t i;

	if (other)
		output_note(
			"%s: CAIRN-0611 nodes of two clusters responded, with IDs %s and %s\n"
			"  fix: stop the nodes of the unwanted cluster, and keep clients away from "
			"it",
			ask_text(json_object_get(other, CTL_FIELD_NODE), "name", "-"),
			json_string_value(group(best, CTL_FIELD_CLUSTER, "id")),
			json_string_value(group(other, CTL_FIELD_CLUSTER, "id")));
	json_array_foreach((json_t *)answers, i, answer)
	{
		const char *text = ask_text(answer, "reason", NULL);

		if (text && !all_responded(answers))
			print_unreachable(call, ask_text(answer, "socket", "?"), text);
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

void status_say_slow(const json_t *answer)
{
	const json_t *slow;
	size_t i;

	json_array_foreach(json_object_get(answer, CTL_FIELD_SLOW), i, slow)
	{
		output_note("%s", ask_text(slow, CTL_FIELD_TEXT, ""));
	}
}

/* Returns the capacity as the fullest of the serving nodes reports it, or NULL. */
static json_t *find_capacity(const json_t *answers)
{
	json_t *fullest = NULL, *answer;
	size_t i;

	json_array_foreach((json_t *)answers, i, answer)
	{
		json_t *capacity = json_object_get(answer, "capacity");

		if (json_is_object(capacity) &&
		    (!fullest || ask_number(capacity, "percent") > ask_number(fullest, "percent")))
			fullest = capacity;
	}
	return fullest;
}

/* A node that has not seen the latest upload overestimates an age. Returns NULL if none knows. */
static json_t *find_least(const json_t *answers, const char *field)
{
	json_t *least = NULL;

	for (size_t i = 0; i < json_array_size(answers); i++) {
		json_t *age = json_object_get(json_array_get(answers, i), field);

		if (age && (!least || json_integer_value(age) < json_integer_value(least)))
			least = age;
	}
	return least;
}

static uint64_t count_serving(const json_t *answers)
{
	uint64_t count = 0;

	if (strcmp(status_word(answers), CTL_CLUSTER_NO_QUORUM) == 0)
		return 0;
	for (uint64_t node = 0; node < NODES_MAX; node++) {
		const json_t *own = members_own_status(answers, node);

		count += members_state_is(members_at(ask_best(answers), node), CTL_STATE_SERVING) &&
			 (!own || members_state_is(own, CTL_STATE_SERVING));
	}
	return count;
}

static void print_heading(const json_t *answers, bool wide)
{
	const json_t *cluster = json_object_get(ask_best(answers), CTL_FIELD_CLUSTER);
	const json_t *loss = find_least(answers, BACKUP_LOSS_FIELD);
	const json_t *age = find_least(answers, CTL_FIELD_BACKUP_AGE);
	char text[32];

	printf(" %s  %s", ask_text(cluster, "name", "-"), status_word(answers));
	if (cluster)
		printf("   %s   epoch %" PRIu64 "%s%s, %" PRIu64 " of %" PRIu64
		       " voters up   %" PRIu64 " of %" PRIu64 " members serving   leader %s",
		       ask_text(cluster, "engine", "-"), ask_number(cluster, "epoch"),
		       wide ? "   " : "\n ",
		       json_is_true(json_object_get(cluster, "quorum")) ? "quorum" : "NO QUORUM",
		       ask_number(cluster, "voters_heard"), ask_number(cluster, "voters"),
		       count_serving(answers), ask_number(cluster, "members_wanted"),
		       ask_text(cluster, "leader_name", "none"));
	if (cluster && wide)
		printf(", term %" PRIu64, ask_number(cluster, "term"));
	putchar('\n');
	if (find_capacity(answers))
		output_line(" capacity %s", ask_text(find_capacity(answers), CTL_FIELD_TEXT, "-"));
	if (loss)
		output_line(" backup lacks the last %" JSON_INTEGER_FORMAT " s of writes",
			    json_integer_value(loss));
	else if (age)
		output_line(" the newest known backup is %s old",
			    duration_text((uint64_t)json_integer_value(age), text));
}

static void print_xdp_modes(const json_t *answers)
{
	const json_t *answer;
	size_t i;

	json_array_foreach((json_t *)answers, i, answer)
	{
		const json_t *port = json_array_get(json_object_get(answer, "ports"), 0);

		if (ask_text(port, "xdp", NULL))
			output_line(" %s uses %s in %s mode",
				    ask_text(json_object_get(answer, CTL_FIELD_NODE), "name", "-"),
				    ask_text(port, "device", "-"), ask_text(port, "xdp", ""));
	}
}

/* Returns a new array of the service addresses. A holder's own report takes precedence. */
static json_t *merge_addresses(const json_t *answers)
{
	json_t *merged = json_object(), *list = json_array(), *answer, *a;
	const char *ip;
	size_t i, k;

	json_array_foreach((json_t *)answers, i, answer)
	{
		json_array_foreach(json_object_get(answer, "addresses"), k, a)
		{
			ip = ask_text(a, "address", "");
			if (!json_is_integer(group(merged, ip, "holder")) ||
			    json_equal(json_object_get(a, "holder"),
				       group(answer, CTL_FIELD_NODE, "id")))
				json_object_set(merged, ip, a);
		}
	}
	json_object_foreach(merged, ip, a)
	{
		json_array_append(list, a);
	}
	json_decref(merged);
	return list;
}

static void print_addresses(const json_t *answers)
{
	json_t *list = merge_addresses(answers), *a;
	size_t i;

	json_array_foreach(list, i, a)
	{
		output_line(" address %s of %s is on %s", ask_text(a, "address", ""),
			    ask_text(a, "database", "the gateway"),
			    json_is_integer(json_object_get(a, "holder"))
				    ? members_name(ask_best(answers), ask_number(a, "holder"))
				    : "no node");
	}
	json_decref(list);
}

static json_t *whole_json(const json_t *answers)
{
	json_t *best = ask_best(answers);

	return json_pack(
		"{s:s, s:O?, s:O?, s:O?, s:O*, s:O*, s:o, s:o, s:o, s:O}", CTL_FIELD_STATE,
		status_word(answers), CTL_FIELD_CLUSTER, json_object_get(best, CTL_FIELD_CLUSTER),
		CTL_FIELD_MEMBERS, json_object_get(best, CTL_FIELD_MEMBERS), "capacity",
		find_capacity(answers), BACKUP_LOSS_FIELD, find_least(answers, BACKUP_LOSS_FIELD),
		CTL_FIELD_BACKUP_AGE, find_least(answers, CTL_FIELD_BACKUP_AGE), "findings",
		findings_merge(answers), "addresses", merge_addresses(answers), "read_modes",
		read_modes_merge(answers), "nodes", answers);
}

static void print_rows(const struct ctl_call *call, const json_t *answers)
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
	json_t *sockets, *answers;
	uint32_t answered;
	int rc = ask_sockets(call, &sockets);

	if (rc)
		return rc;
	answers = ask_all(sockets, CTL_PATH_STATUS, &answered);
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
	json_decref(answers);
	if (answered > 0)
		return rc;
	return ask_fail_silent(call);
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
static bool is_missing(const json_t *answers, uint32_t answered)
{
	const json_t *cluster = json_object_get(ask_best(answers), CTL_FIELD_CLUSTER);

	return strcmp(status_word(answers), CTL_CLUSTER_DEGRADED) == 0 ||
	       (answered < json_array_size(answers) && !all_responded(answers)) ||
	       json_integer_value(json_object_get(cluster, "members")) <
		       json_integer_value(json_object_get(cluster, "members_wanted"));
}

static void print_read_modes(const json_t *answers)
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
	json_t *sockets, *answers = NULL;
	uint64_t wait_ns = 0, unsettled_ms = clock_now_ms();
	uint32_t answered;
	const char *status;
	int rc = args_duration(call, "wait", (struct ctl_range) { 0, 3600000000000ull }, &wait_ns);

	if (!rc)
		rc = ask_sockets(call, &sockets);
	if (rc)
		return rc;
	for (struct waiter waiter = waiter_start(wait_ns / 1000000, WAITER_BACKOFF);;) {
		json_decref(answers);
		answers = ask_all(sockets, CTL_PATH_STATUS, &answered);
		status = status_word(answers);
		rc = health_exit(status, full);
		/* Warnings about a node briefly outlast its return. Others need an operator. */
		if (rc != CTL_EXIT_WARNINGS || is_missing(answers, answered))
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
	json_decref(answers);
	return rc;
}
