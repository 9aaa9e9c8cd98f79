/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/monitoring/top.h"

#include <inttypes.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "mgmt/cairnctl/monitoring/status.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/members.h"
#include "mgmt/cli/user.h"
#include "mgmt/common/terminal_text.h"
#include "mgmt/os/clock.h"
#include "mgmt/telemetry/display.h"

#define EVERY_MS      1000u
#define BACKOFF_MS    30000u
#define CURVE_SAMPLES 60u
#define DEFAULT_LINES 48u /* assumed if the terminal height is unknown */
#define EVENTS_SHOWN  3u

static const char *const legend[] = {
	"P50, P99: write latency. DISK: mean log write time. RTT: round trip. *: leader.",
	"Graphs: last 60 s, from _ (zero) to # (peak). OLDEST: oldest request in flight.",
};

struct top {
	const struct ctl_call *call;
	json_t *sockets, *responsive; /* all sockets; those that responded last time */
	uint64_t all_ms;	      /* when to query all sockets again */
	const struct status_set *statuses;
	json_t *overview; /* from the most up-to-date node, or NULL */
	json_t *samples;  /* recent samples from that overview */
	char source[CTL_SOCKET_PATH_MAX + 1];
	json_t *clients, *keys; /* merged across nodes, busiest first */
	json_t *remarks;	/* notes about missing data */
};

/* ---- queries --------------------------------------------------------------------------------- */

/*
 * Skip a hung daemon for a while. Otherwise its timeouts would delay polling so much that the other
 * daemons would stop counting.
 */
static void query_statuses(struct top *t)
{
	uint64_t began_ms = clock_now_ms();

	status_set_free(t->statuses);
	t->statuses = ask_statuses(began_ms < t->all_ms ? t->responsive : t->sockets);
	if (t->statuses->answered < t->statuses->count && clock_now_ms() - began_ms > EVERY_MS)
		t->all_ms = clock_now_ms() + BACKOFF_MS;
	json_array_clear(t->responsive);
	STATUS_SET_FOREACH (status, t->statuses) {
		if (!status->trouble)
			json_array_append_new(t->responsive, json_string(status->socket));
	}
}

static void query_overview(struct top *t)
{
	const char *best = t->statuses->best ? t->statuses->best->socket : NULL;
	json_t *sockets, *answers;
	uint32_t answered;
	char path[64];

	json_decref(t->overview);
	t->overview = NULL;
	if (!best)
		return;
	if (strcmp(best, t->source) != 0)
		json_array_clear(t->samples);
	snprintf(t->source, sizeof(t->source), "%s", best);
	snprintf(path, sizeof(path), CTL_PATH_OVERVIEW "?after=%" PRIu64,
		 ask_number(json_array_get(t->samples, json_array_size(t->samples) - 1), "number"));
	sockets = json_pack("[s]", best);
	answers = ask_all(sockets, path, &answered);
	t->overview = json_incref(json_array_get(answers, 0));
	json_array_extend(t->samples, json_object_get(t->overview, "samples"));
	while (json_array_size(t->samples) > CURVE_SAMPLES)
		json_array_remove(t->samples, 0);
	json_decref(answers);
	json_decref(sockets);
}

/* Merge a row from another node into the sorted list: add rates and keep maximum times. */
static void merge(json_t *list, const char *name, json_t *row)
{
	uint64_t requests;
	const char *field;
	json_t *other, *value;
	size_t i;

	json_array_foreach(list, i, other)
	{
		if (!json_equal(json_object_get(other, name), json_object_get(row, name)))
			continue;
		json_object_foreach(row, field, value)
		{
			uint64_t a = ask_number(row, field), b = ask_number(other, field);

			if (json_is_integer(value))
				json_integer_set(
					value,
					(json_int_t)(strstr(field, "_us") ? max_u64(a, b) : a + b));
		}
		json_array_remove(list, i);
		break;
	}
	requests = ask_number(row, "requests_s");
	for (i = 0; i < json_array_size(list); i++)
		if (ask_number(json_array_get(list, i), "requests_s") < requests)
			break;
	json_array_insert(list, i, row);
}

static void query_busiest(struct top *t)
{
	uint32_t answered;
	json_t *answers = ask_all(t->responsive, CTL_PATH_TOP, &answered), *answer, *row;
	size_t members = node_status_or_empty(t->statuses->best)->member_count;
	size_t i, k;

	json_array_clear(t->clients);
	json_array_clear(t->keys);
	json_array_clear(t->remarks);
	json_array_foreach(answers, i, answer)
	{
		if (ask_trouble(answer))
			json_array_append_new(t->remarks,
					      json_sprintf("%s: %s", ask_text(answer, "socket", ""),
							   ask_trouble(answer)));
		json_array_foreach(json_object_get(answer, "programs"), k, row)
			merge(t->clients, json_object_get(row, "id") ? "id" : "address", row);
		json_array_foreach(json_object_get(answer, "keys"), k, row)
			merge(t->keys, "hash", row);
	}
	if (json_array_size(answers) < members)
		json_array_append_new(t->remarks,
				      json_sprintf("clients and keys cover %zu of %zu nodes%s",
						   json_array_size(answers), members,
						   json_array_size(t->sockets) < members
							   ? "; use --hosts to include the rest"
							   : ""));
	json_decref(answers);
}

/* ---- the screen ------------------------------------------------------------------------------ */

static void put_line(const char *before, const char *text)
{
	terminal_text_print(stdout, before, strlen(before));
	terminal_text_print(stdout, text, strlen(text));
	putchar('\n');
}

static json_t *count_cell(const json_t *object, const char *name)
{
	char text[DISPLAY_BYTES];

	return json_is_object(object) ? json_string(display_count(ask_number(object, name), text))
				      : NULL;
}

static json_t *text_cell(const json_t *object, const char *name)
{
	return *ask_text(object, name, "") ? json_incref(json_object_get(object, name)) : NULL;
}

static json_t *duration_cell(uint64_t us)
{
	char text[DISPLAY_BYTES];

	return us == 0 || us == STATUS_UNKNOWN ? NULL : json_string(display_time(us, text));
}

static json_t *time_cell(const json_t *object, const char *name)
{
	return duration_cell(ask_number(object, name));
}

static void print_table(const struct top *t, const char *const *columns, json_t *rows)
{
	putchar('\n');
	output_rows(t->call->format, t->call->no_header, columns, rows);
	json_decref(rows);
}

static void print_nodes(const struct top *t)
{
	static const char *const columns[] = { "NODE", "ROLE", "STATE",	  "WRITES/S",
					       "P50",  "P99",  "READS/S", "READ_P99",
					       "DISK", "RTT",  NULL };
	json_t *rows = json_array();

	MEMBER_STATUS_FOREACH (m, t->statuses->best) {
		const json_t *load = m->load;

		json_array_append_new(
			rows,
			json_pack("{s:s, s:s+, s:s, s:o?, s:o?, s:o?, s:o?, s:o?, s:o?, s:o?}",
				  "NODE", m->name, "ROLE", members_display_role(m),
				  m->is_leader ? "*" : "", "STATE", members_display_state(m),
				  "WRITES/S", count_cell(load, "writes_s"), "P50",
				  time_cell(load, "write_p50_us"), "P99",
				  time_cell(load, "write_p99_us"), "READS/S",
				  count_cell(load, "reads_s"), "READ_P99",
				  time_cell(load, "read_p99_us"), "DISK",
				  time_cell(load, "disk_us"), "RTT", duration_cell(m->rtt_us)));
	}
	print_table(t, columns, rows);
}

/* Print one character per second: the sum over all nodes for a rate, the maximum for a time. */
static void print_curve(const struct top *t, const char *title, const char *field)
{
	static const char marks[] = "_.:-=+*#";
	uint64_t value[CURVE_SAMPLES] = { 0 }, most = 0;
	bool time = strstr(field, "_us");
	json_t *sample, *node;
	char text[DISPLAY_BYTES];
	size_t i, n;

	json_array_foreach(t->samples, i, sample)
	{
		json_array_foreach(json_object_get(sample, "nodes"), n, node)
		{
			uint64_t own = ask_number(node, field);

			value[i] = time ? max_u64(value[i], own) : value[i] + own;
		}
		most = max_u64(most, value[i]);
	}
	printf("%-9s %*s", title, (int)(CURVE_SAMPLES - json_array_size(t->samples)), "");
	for (i = 0; i < json_array_size(t->samples); i++)
		putchar(marks[value[i] == 0 ? 0 : 1 + value[i] * (sizeof(marks) - 3) / most]);
	printf(" #=%s\n", time ? display_time(most, text) : display_count(most, text));
}

/* Print the text of the last `max` items. Returns the number printed. */
static size_t print_texts(const json_t *list, const char *before, size_t max)
{
	size_t count = min_u64(json_array_size(list), max);

	for (size_t i = json_array_size(list) - count; i < json_array_size(list); i++) {
		const json_t *item = json_array_get(list, i);
		const char *time = strchr(ask_text(item, "time", ""), 'T');

		if (time)
			printf("%.8sZ ", time + 1);
		put_line(before, json_is_string(item) ? json_string_value(item)
						      : ask_text(item, CTL_FIELD_TEXT, ""));
	}
	return count;
}

/* Always include the client with the oldest request, on the last line if necessary. */
static void print_clients(const struct top *t, size_t lines)
{
	/* Scripts depend on the column name in plain output. */
	const char *client = t->call->format == CTL_TABLE ? "CLIENT" : "PROGRAM";
	const char *const columns[] = { client, "REQUESTS/S", "BYTES/S", "OLDEST",
					"USER", "DATABASE",   "NAME",	 NULL };
	json_t *rows = json_array(), *p;
	uint64_t oldest_us = 0;
	size_t i;

	json_array_foreach(t->clients, i, p)
	{
		bool older = ask_number(p, "oldest_us") > oldest_us;

		oldest_us = max_u64(oldest_us, ask_number(p, "oldest_us"));
		if (i >= lines && !older)
			continue;
		if (i >= lines)
			json_array_remove(rows, lines - 1);
		json_array_append_new(rows, json_pack("{s:s, s:o, s:o, s:o?, s:o?, s:o?, s:o?}",
						      client, ask_text(p, "address", "?"),
						      "REQUESTS/S", count_cell(p, "requests_s"),
						      "BYTES/S", count_cell(p, "bytes_s"), "OLDEST",
						      time_cell(p, "oldest_us"), "USER",
						      text_cell(p, "user"), "DATABASE",
						      text_cell(p, "database"), "NAME",
						      text_cell(p, "name")));
	}
	print_table(t, columns, rows);
}

static void print_keys(const struct top *t, size_t lines)
{
	static const char *const columns[] = { "KEY",  "REQUESTS/S", "WRITES/S",
					       "USER", "DATABASE",   NULL };
	json_t *rows = json_array();

	for (size_t i = 0; i < lines && i < json_array_size(t->keys); i++) {
		const json_t *k = json_array_get(t->keys, i);

		json_array_append_new(rows, json_pack("{s:s, s:o, s:o, s:o?, s:o?}", "KEY",
						      ask_text(k, "key", "?"), "REQUESTS/S",
						      count_cell(k, "requests_s"), "WRITES/S",
						      count_cell(k, "writes_s"), "USER",
						      text_cell(k, "user"), "DATABASE",
						      text_cell(k, "database")));
	}
	print_table(t, columns, rows);
}

static size_t screen_lines(void)
{
	struct winsize size;

	return ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_row != 0 ? size.ws_row
										: DEFAULT_LINES;
}

static void print_screen(const struct top *t)
{
	const struct node_status *best = node_status_or_empty(t->statuses->best);
	size_t used = 12 + best->member_count, lines;

	printf("%s  ", status_word(t->statuses));
	put_line("", best->cluster.name);
	used += print_texts(best->slow, "slow: ", NODES_MAX);
	used += print_texts(best->warnings, "warning: ", NODES_MAX);
	used += print_texts(t->remarks, "note: ", NODES_MAX);
	print_nodes(t);
	print_curve(t, "writes/s", "writes_s");
	print_curve(t, "write p99", "write_p99_us");
	print_curve(t, "reads/s", "reads_s");
	lines = screen_lines() - min_u64(screen_lines(), used + ARRAY_LEN(legend) + EVENTS_SHOWN);
	lines = min_u64(max_u64(lines / 2, 2), 10);
	print_clients(t, lines);
	print_keys(t, lines);
	putchar('\n');
	if (t->call->format == CTL_TABLE && !t->call->no_header)
		for (size_t i = 0; i < ARRAY_LEN(legend); i++)
			puts(legend[i]);
	print_texts(json_object_get(t->overview, "events"), "", EVENTS_SHOWN);
}

static void print_json(const struct top *t)
{
	const struct node_status *best = node_status_or_empty(t->statuses->best);
	json_t *o =
		json_pack("{s:s, s:s, s:O?, s:O?, s:O, s:O, s:O}", CTL_FIELD_SCHEMA, "cairn.top/1",
			  CTL_FIELD_STATE, status_word(t->statuses), CTL_FIELD_MEMBERS,
			  json_object_get(best->json, CTL_FIELD_MEMBERS), CTL_FIELD_SLOW,
			  best->slow, "programs", t->clients, "keys", t->keys, "notes", t->remarks);

	json_dumpf(o, stdout, JSON_COMPACT | JSON_ENSURE_ASCII);
	putchar('\n');
	json_decref(o);
}

/* ---- the command ----------------------------------------------------------------------------- */

static int refresh(struct top *t, bool in_place)
{
	query_statuses(t);
	query_busiest(t);
	if (t->call->format == CTL_JSON) {
		print_json(t);
		return output_flush();
	}
	query_overview(t);
	fputs(in_place ? "\033[H\033[J" : "", stdout);
	print_screen(t);
	return output_flush();
}

int top_show(const struct ctl_call *call)
{
	static char buffer[1 << 16]; /* write each screen in one call to avoid flicker */
	bool in_place = user_is_terminal(STDOUT_FILENO) && call->format == CTL_TABLE;
	uint64_t count = in_place ? UINT64_MAX : 1, due_ms;
	struct top t = { .call = call };
	int rc = args_number(call, "count", (struct ctl_range) { 1, UINT32_MAX }, &count);

	if (!rc)
		rc = ask_sockets(call, &t.sockets);
	if (rc)
		return rc;
	setvbuf(stdout, buffer, _IOFBF, sizeof(buffer));
	t.samples = json_array();
	t.clients = json_array();
	t.keys = json_array();
	t.remarks = json_array();
	t.responsive = json_array();
	query_statuses(&t);
	query_busiest(&t); /* the first request makes the daemons start counting */
	due_ms = clock_now_ms();
	if (json_array_size(t.responsive) == 0)
		rc = ask_fail_silent(call);
	for (uint64_t i = 0; i < count && !rc; i++) {
		due_ms = max_u64(due_ms + EVERY_MS, clock_now_ms());
		clock_sleep_ms(due_ms - min_u64(clock_now_ms(), due_ms));
		rc = refresh(&t, in_place && !args_option(call, "count"));
	}
	status_set_free(t.statuses);
	json_decref(json_pack("[o, o, o?, o, o, o, o]", t.sockets, t.responsive, t.overview,
			      t.samples, t.clients, t.keys, t.remarks));
	return rc;
}
