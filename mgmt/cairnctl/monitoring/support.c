/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/monitoring/support.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/utsname.h>
#include <time.h>
#include <unistd.h>

#include "mgmt/backup/file/output.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/hosts.h"
#include "mgmt/cli/http_client.h"
#include "mgmt/common/deletion_event.h"
#include "mgmt/common/error_id.h"
#include "mgmt/common/terminal_text.h"
#include "mgmt/common/version.h"
#include "mgmt/telemetry/display.h"
#include "replication/core/time_units.h"

#define ANSWER_MS     3000u
#define JOURNAL_MS    20000u
#define LOG_BYTES_MAX (32l << 20) /* read at most this much from the end of a log */

struct support {
	FILE *out;
	bool may_use_sudo;
	bool journal;	  /* the journal has already been written */
	uint32_t missing; /* number of sections that could not be collected */
};

static void heading(struct support *s, const char *node, const char *what)
{
	fputs("\n======== ", s->out);
	terminal_text_print(s->out, node, strlen(node));
	fprintf(s->out, ": %s\n", what);
}

static void report_missing(struct support *s, const char *node, const char *what, const char *why)
{
	fprintf(s->out, "(unavailable: %s)\n", why);
	output_note("%s: could not collect %s: %s", node, what, why);
	s->missing++;
}

/* Format a time like the prefix of a log line. */
static const char *time_text(time_t when, char out[32])
{
	struct tm utc;

	strftime(out, 32, "%Y-%m-%dT%H:%M:%S", gmtime_r(&when, &utc));
	return out;
}

/* ---- logs ------------------------------------------------------------------------------------ */

/* Copy and redact a log, omitting entries before `since` and their continuation lines. */
static void copy_log(struct support *s, FILE *log, const char *since)
{
	char *line = NULL, redacted[DISPLAY_REDACTED_BYTES];
	bool wanted = *since == '\0';
	size_t capacity = 0;

	while (getline(&line, &capacity, log) > 0) {
		const char *event = strstr(line, " name=");
		char name[32] = "";
		int at = 0;

		if (event)
			sscanf(event, " name=%31[a-z_] text=\"%n", name, &at);
		const char *text = at != 0 ? event + at : NULL;
		const char *shown = text ? display_public(name, text, redacted) : NULL;

		if (isdigit((unsigned char)line[0]) && strlen(line) > 10 && line[10] == 'T')
			wanted = strcmp(line, since) >= 0;
		if (wanted && shown != text)
			fprintf(s->out, "%.*s%s\"\n", (int)(text - line), line, shown);
		else if (wanted)
			fputs(line, s->out);
	}
	free(line);
	fclose(log);
}

static void copy_output(struct support *s, const struct process *p)
{
	FILE *text = p->output[0] ? fmemopen((char *)p->output, strlen(p->output), "r") : NULL;

	if (!text)
		return;
	copy_log(s, text, "");
	fputc('\n', s->out);
}

/* Returns false, and sets `error`, if this user gets no entries. */
static bool copy_journal(struct support *s, bool with_sudo, char error[ACCESS_ERROR_BYTES])
{
	static const char *const argv[] = { "sudo",
					    "-n",
					    "journalctl",
					    "-q",
					    "--no-pager",
					    "-o",
					    "short-iso-precise",
					    "--since=-1h",
					    "SYSLOG_IDENTIFIER=cairnd",
					    "+",
					    "UNIT=cairn.service",
					    NULL };
	struct process journal = { .timeout_ms = JOURNAL_MS };
	int code = pool_run(&journal, with_sudo ? argv : argv + 2);

	copy_output(s, &journal);
	access_error_line(&journal, error);
	if (code == 0 && !journal.output[0])
		snprintf(error, ACCESS_ERROR_BYTES,
			 "the journal has no entries, or this user is not in the group "
			 "systemd-journal");
	return code == 0 && journal.output[0];
}

static void add_journal(struct support *s, const char *node)
{
	char error[ACCESS_ERROR_BYTES], unused[ACCESS_ERROR_BYTES];

	if (s->journal)
		return;
	s->journal = true;
	heading(s, node, "journal of the last hour");
	if (!copy_journal(s, false, error) && !(s->may_use_sudo && copy_journal(s, true, unused)))
		report_missing(s, node, "log from journalctl", error);
}

static void add_log(struct support *s, const char *node, const char *socket)
{
	char link[PATH_MAX], since[32];
	FILE *log;

	snprintf(link, sizeof(link), "%s" CTL_LOG_LINK, socket);
	log = fopen(link, "re");
	if (!log && errno == ENOENT) {
		add_journal(s, node);
		return;
	}
	heading(s, node, "log of the last hour");
	if (!log) {
		report_missing(s, node, "log", strerror(errno));
		return;
	}
	if (fseek(log, -LOG_BYTES_MAX, SEEK_END) == 0)
		fprintf(s->out, "(only the last %ld MiB were read)\n", LOG_BYTES_MAX >> 20);
	copy_log(s, log, time_text(time(NULL) - SEC_PER_HOUR, since));
}

/* ---- daemon responses ------------------------------------------------------------------------ */

static void add_events(struct support *s, const char *node, const char *socket)
{
	char error[HTTP_CLIENT_ERROR_BYTES], path[64], redacted[DISPLAY_REDACTED_BYTES];
	uint64_t after = 0;
	bool more = true;

	heading(s, node, "events");
	while (more) {
		json_t *answer, *e;
		long status;
		size_t i;

		snprintf(path, sizeof(path), CTL_PATH_EVENTS "?after=%" PRIu64, after);
		if (http_client_request(socket, path, false, ANSWER_MS, &status, &answer, error) <
		    0) {
			report_missing(s, node, "events", error);
			return;
		}
		json_array_foreach(json_object_get(answer, "events"), i, e)
		{
			const char *name = ask_text(e, "event", ""),
				   *text = ask_text(e, "text", "");

			fprintf(s->out, "%s %s %s\n", ask_text(e, "time", ""), name,
				display_public(name, text, redacted));
		}
		more = json_is_true(json_object_get(answer, "more")) &&
		       ask_number(answer, "last") > after;
		after = ask_number(answer, "last");
		json_decref(answer);
	}
}

static void add_node(struct support *s, const struct node_status *status)
{
	/* No setting is secret. If one is added, it must be redacted here. */
	static const char *const parts[][2] = { { "settings", CTL_PATH_CONFIG },
						{ "counters", CTL_PATH_COUNTERS },
						{ "latencies", CTL_PATH_LATENCY },
						{ "metrics", CTL_PATH_METRICS } };
	const char *socket = status->socket;
	const char *node = node_status_text_or(status->node.name, socket);
	char error[HTTP_CLIENT_ERROR_BYTES], *text;
	long code;

	heading(s, node, "status");
	if (status->trouble) {
		report_missing(s, node, "status", status->trouble);
		add_log(s, node, socket);
		return;
	}
	json_dumpf(status->json, s->out, JSON_INDENT(2));
	fputc('\n', s->out);
	add_events(s, node, socket);
	for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
		heading(s, node, parts[i][0]);
		if (http_client_text(socket, parts[i][1], false, ANSWER_MS, &code, &text, error) <
		    0) {
			report_missing(s, node, parts[i][0], error);
			continue;
		}
		fprintf(s->out, "%s\n", text);
		if (code >= 400)
			report_missing(s, node, parts[i][0],
				       "not supported by this release of cairnd");
		free(text);
	}
	add_log(s, node, socket);
}

/* Describes the NICs, and adds the kernel's messages about them if this user may read those. */
static void add_hardware(struct support *s, const char *machine)
{
	static const char *const commands[][5] = {
		{ "/proc/self/exe", "nic", "list", "--output=json" },
		{ "/bin/sh", "-c",
		  "grep -m 1 'model name' /proc/cpuinfo; "
		  "grep HugePages_ /sys/devices/system/node/node*/meminfo; "
		  "dmesg | grep -iE 'vfio|iommu|dmar|amd-vi|smmu|mlx|aer:' | tail -n 100" },
	};
	struct process p = { .timeout_ms = JOURNAL_MS };

	heading(s, machine, "hardware");
	for (size_t i = 0; i < ARRAY_LEN(commands); i++) {
		(void)pool_run(&p, commands[i]);
		copy_output(s, &p);
	}
}

/* Run `support` on a remote host and include its output, even if incomplete. */
static void add_host(struct support *s, const char *host)
{
	char error[ACCESS_ERROR_BYTES];
	struct process p = { .timeout_ms = 2 * JOURNAL_MS };
	int code = hosts_run(host, (const char *[]) { "support", "-", NULL }, &p);

	heading(s, host, "machine");
	copy_output(s, &p);
	if (code != 0)
		report_missing(s, host, "a complete report", access_error_line(&p, error));
}

/* ---- the command ----------------------------------------------------------------------------- */

/* Report nodes that were not queried. Unresponsive nodes have already been reported. */
static void report_unqueried(struct support *s, const struct status_set *statuses)
{
	size_t asked = statuses->count, all = node_status_or_empty(statuses->best)->member_count;

	if (asked >= all)
		return;
	fprintf(s->out, "\n(%zu of %zu nodes were queried from this machine)\n", asked, all);
	output_note("the file covers %zu of %zu nodes; use --hosts to include other machines",
		    asked, all);
}

static void add_all(struct support *s, const json_t *sockets)
{
	const struct status_set *statuses = ask_statuses(sockets);
	struct utsname machine = { 0 };
	char now[32];

	(void)uname(&machine);
	fprintf(s->out, "Generated by cairnctl support %s at %sZ on %s, %s %s %s\n", version_text,
		time_text(time(NULL), now), machine.nodename, machine.sysname, machine.release,
		machine.machine);
	STATUS_SET_FOREACH (status, statuses) {
		const char *host = hosts_name(status->socket);

		if (host)
			add_host(s, host);
		else
			add_node(s, status);
	}
	if (statuses->count == 0) {
		report_missing(s, machine.nodename, "status", "cairnd is not running");
		add_journal(s, machine.nodename);
	}
	if (!hosts_name(node_status_or_empty(statuses->node[0])->socket))
		add_hardware(s, machine.nodename);
	report_unqueried(s, statuses);
	status_set_free(statuses);
}

static int fail_file(const char *path, int rc)
{
	if (rc == -EEXIST || rc == -EBUSY)
		return output_fail(CTL_EXIT_CONFLICT, ERROR_OUTPUT_EXISTS,
				   "choose a different file name",
				   "'%s' already exists and was not overwritten", path);
	return output_fail(rc == -EACCES ? CTL_EXIT_DENIED : CTL_EXIT_FAILED,
			   ERROR_OUTPUT_UNWRITABLE,
			   "choose a writable directory with enough free space", "'%s': %s", path,
			   strerror(-rc));
}

int support_write(const struct ctl_call *call)
{
	static struct backup_output file;
	const char *path = call->argument[0];
	bool piped = strcmp(path, "-") == 0;
	json_t *sockets = NULL;
	struct support s = { .out = stdout, .may_use_sudo = geteuid() != 0 && !call->by };
	int rc = ask_sockets(call, &sockets);

	if (rc && rc != CTL_EXIT_UNREACHABLE) /* the journal is useful even without a daemon */
		return rc;
	rc = piped ? 0 : backup_output_open(&file, path);
	if (rc == 0) {
		s.out = piped ? stdout : file.file;
		add_all(&s, sockets);
		rc = piped		  ? 0
		     : fflush(s.out) != 0 ? -errno
		     : ferror(s.out)	  ? -EIO
					  : backup_output_keep(&file);
	}
	backup_output_close(&file);
	json_decref(sockets);
	rc = rc ? fail_file(path, rc) : output_flush();
	if (rc || s.missing == 0)
		return rc;
	return output_fail(CTL_EXIT_FAILED, ERROR_SUPPORT_INCOMPLETE,
			   "send the file anyway; it is still useful",
			   "'%s' was written without the items listed above", path);
}
