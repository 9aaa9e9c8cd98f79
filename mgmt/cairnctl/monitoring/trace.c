/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/monitoring/trace.h"

#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "dataplane/telemetry/activity.h"
#include "mgmt/cairnctl/monitoring/status.h"
#include "mgmt/cairnctl/redis.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/http_client.h"
#include "mgmt/cli/members.h"
#include "mgmt/common/error_id.h"
#include "mgmt/common/terminal_text.h"
#include "mgmt/os/clock.h"
#include "mgmt/redis/store/layout.h"
#include "mgmt/telemetry/display.h"
#include "mgmt/telemetry/spans.h"
#include "mgmt/telemetry/timeline.h"
#include "replication/core/time_units.h"

#define FOR_NS		(10 * NSEC_PER_SEC)
#define DURATION_MAX_NS (SEC_PER_HOUR * NSEC_PER_SEC)
#define SHOWN		3u
#define ANSWER_MS	5000u
#define MARGIN_MS	90000u /* a daemon discards an uncollected trace after this extra time */
#define PATH_BYTES	(2 * KEY_BYTES_MAX + 128)

struct trace {
	const json_t *response[NODES_MAX]; /* each node's response, or NULL */
	const struct node_status *best;	   /* cluster status at the end, or NULL */
	enum slow_cause slow[NODES_MAX];
	size_t next[NODES_MAX]; /* index of each node's next unprocessed request */
};

/* ---- capture --------------------------------------------------------------------------------- */

/* Finds the name in the cluster of --key, which is empty without that option. */
static int read_key(const struct ctl_call *call, uint8_t buf[LAYOUT_NAME_BYTES],
		    struct text *ret_name)
{
	const char *text = args_option(call, "key");
	struct key key = { .text = text_of(text ? text : "") };
	int rc = redis_read_db(call, 0, &key.db);

	*ret_name = key.text;
	if (rc)
		return rc;
	if (args_option(call, "db") && !text)
		return output_fail(CTL_EXIT_USAGE, ERROR_REDIS_USAGE, "pass both, or omit --db",
				   "--db needs --key");
	if (args_option(call, "db"))
		*ret_name = layout_name(key, buf);
	else if (text && (key.text.bytes == 0 || key.text.bytes > KEY_BYTES_MAX))
		return output_fail(CTL_EXIT_USAGE, ERROR_TOO_LARGE, NULL,
				   "--key is %zu bytes long; keys must be 1 to %u bytes",
				   key.text.bytes, KEY_BYTES_MAX);
	return CTL_EXIT_OK;
}

static int read_options(const struct ctl_call *call, uint64_t *for_ns, char path[PATH_BYTES])
{
	uint8_t buf[LAYOUT_NAME_BYTES];
	struct text key = { 0 };
	uint64_t slower_ns = 0;
	int n, rc = args_duration(call, "for",
				  (struct ctl_range) { NSEC_PER_MSEC, DURATION_MAX_NS }, for_ns);

	if (!rc)
		rc = args_duration(call, "slower-than", (struct ctl_range) { 0, DURATION_MAX_NS },
				   &slower_ns);
	if (!rc)
		rc = read_key(call, buf, &key);
	if (rc)
		return rc;
	n = snprintf(path, PATH_BYTES, CTL_PATH_TRACE "?for_ms=%" PRIu64 "&slower_us=%" PRIu64 "%s",
		     *for_ns / NSEC_PER_MSEC + MARGIN_MS, slower_ns / NSEC_PER_USEC,
		     key.bytes > 0 ? "&key=" : "");
	for (size_t i = 0; i < key.bytes; i++)
		n += snprintf(path + n, PATH_BYTES - (size_t)n, "%02x", key.data[i]);
	return CTL_EXIT_OK;
}

/* Sleep, but return early on Ctrl-C so that the partial trace is still shown. */
static void pause_for(uint64_t ns)
{
	uint64_t end_ms = clock_now_ms() + ns / NSEC_PER_MSEC, now_ms;
	sigset_t ending, before;

	sigemptyset(&ending);
	sigaddset(&ending, SIGINT);
	sigaddset(&ending, SIGTERM);
	sigprocmask(SIG_BLOCK, &ending, &before);
	while ((now_ms = clock_now_ms()) < end_ms) {
		struct timespec left = { (time_t)((end_ms - now_ms) / MSEC_PER_SEC),
					 (long)((end_ms - now_ms) % MSEC_PER_SEC * NSEC_PER_MSEC) };

		if (sigtimedwait(&ending, NULL, &left) > 0)
			break;
	}
	sigprocmask(SIG_SETMASK, &before, NULL);
}

/* End all started traces. Returns a new array of the responses. */
static json_t *end_all(const json_t *begun)
{
	struct http_client_question q[HTTP_CLIENT_AT_ONCE] = { 0 };
	char path[HTTP_CLIENT_AT_ONCE][64];
	size_t count = min_u64(json_array_size(begun), ARRAY_LEN(q));
	json_t *answers = json_array();

	for (size_t i = 0; i < count; i++) {
		const json_t *b = json_array_get(begun, i);

		snprintf(path[i], sizeof(path[i]), CTL_PATH_TRACE "?end=%" PRIu64,
			 ask_number(b, "trace"));
		q[i].socket_path = ask_text(b, "socket", "");
		q[i].path = path[i];
		q[i].timeout_ms = ANSWER_MS;
	}
	http_client_at_once(q, count);
	for (size_t i = 0; i < count; i++) {
		const char *trouble = q[i].body ? ask_trouble(q[i].body) : q[i].error;

		if (trouble)
			output_note("%s: not traced: %s", q[i].socket_path, trouble);
		else
			json_array_append(answers, q[i].body);
		json_decref(q[i].body);
	}
	return answers;
}

static json_t *capture(const json_t *sockets, const char *path, uint64_t for_ns)
{
	uint32_t answered;
	json_t *begun = ask_all(sockets, path, &answered), *answers;
	char time[DISPLAY_BYTES];

	for (size_t i = json_array_size(begun); i-- > 0;) {
		const json_t *b = json_array_get(begun, i);

		if (!ask_trouble(b))
			continue;
		output_note("%s: not traced: %s", ask_text(b, "socket", ""), ask_trouble(b));
		json_array_remove(begun, i);
	}
	if (json_array_size(begun) > 0) {
		output_note("tracing for %s; press Ctrl-C to stop early",
			    display_time(for_ns / NSEC_PER_USEC, time));
		pause_for(for_ns);
	}
	answers = end_all(begun);
	json_decref(begun);
	return answers;
}

/* ---- one request ----------------------------------------------------------------------------- */

/* Take the slowest remaining request, or return NULL. */
static const json_t *take_slowest(struct trace *t, uint8_t *ret_node)
{
	const json_t *slowest = NULL;

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		const json_t *r =
			json_array_get(json_object_get(t->response[n], "requests"), t->next[n]);

		if (r && (!slowest || ask_number(r, "us") > ask_number(slowest, "us"))) {
			slowest = r;
			*ret_node = n;
		}
	}
	if (slowest)
		t->next[*ret_node]++;
	return slowest;
}

/* Find a node's span for the request, or NULL. The client may also have retried at that node. */
static const json_t *part_of(const json_t *response, const json_t *request)
{
	static const char *const lists[] = { "parts", "requests" };
	const json_t *part;
	size_t i;

	for (size_t k = 0; k < ARRAY_LEN(lists) && ask_number(request, "client") != 0; k++)
		json_array_foreach(json_object_get(response, lists[k]), i, part)
		{
			if (ask_number(part, "request") == ask_number(request, "request") &&
			    ask_number(part, "client") == ask_number(request, "client"))
				return part;
		}
	return NULL;
}

static json_t *cause_text(const struct trace *t, const struct timeline *line)
{
	const char *node = members_name(t->best, line->node);

	switch (line->cause) {
	case TIMELINE_QUEUE:
		return json_sprintf(
			"the queue on %s (earlier requests for the key, free space or a leader)",
			node);
	case TIMELINE_DISK:
		return json_sprintf("the disk of %s", node);
	case TIMELINE_LINK:
		return json_sprintf("the link between %s and %s (or one of them was paused)",
				    members_name(t->best, line->other), node);
	case TIMELINE_PROCESSOR:
		return json_sprintf("%s, which was waiting for a CPU", node);
	case TIMELINE_PEER:
		return json_sprintf("%s, or the link to it", node);
	case TIMELINE_SILENT:
		break;
	}
	return json_sprintf("%s, which did not respond", node);
}

static json_t *node_json(uint8_t node)
{
	return node == SPAN_NO_PEER ? json_null() : json_integer(node);
}

static json_t *steps_json(const struct trace *t, const struct timeline *line)
{
	json_t *steps = json_array();

	for (const struct timeline_step *s = line->step; s < line->step + line->step_count; s++) {
		bool peer = s->peer != SPAN_NO_PEER;

		json_array_append_new(steps,
				      json_pack("{s:I, s:i, s:s, s:o, s:s++}", "us",
						(json_int_t)s->us, "node", s->node, "step",
						span_what_name(s->what), "peer", node_json(s->peer),
						"text", span_what_text(s->what), peer ? " " : "",
						peer ? members_name(t->best, s->peer) : ""));
	}
	return steps;
}

static json_t *request_json(const struct trace *t, const json_t *request, uint8_t origin)
{
	static struct timeline line;
	const struct span *at[NODES_MAX] = { NULL };
	struct span span[NODES_MAX];

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		const json_t *part = n == origin ? request : part_of(t->response[n], request);

		span_read(part, &span[n]);
		at[n] = part ? &span[n] : NULL;
	}
	timeline_make(at, origin, t->slow, &line);
	return json_pack(
		"{s:s, s:s, s:s, s:s?, s:s?, s:s?, s:i, s:I, s:I, s:s?, s:{s:s, s:i, s:o, s:I, "
		"s:o}, s:o}",
		"op", ask_text(request, "op", "?"), "key", ask_text(request, "key", "?"), "program",
		ask_text(request, "program", "?"), "user", ask_text(request, "user", NULL),
		"interface", ask_text(request, "interface", NULL), "database",
		ask_text(request, "database", NULL), "node", origin, "unix_us",
		(json_int_t)ask_number(request, "unix_us"), "us", (json_int_t)span[origin].us,
		"status", ask_text(request, "status", NULL), "longest", "cause",
		timeline_cause_name(line.cause), "node", line.node, "other",
		node_json(line.cause == TIMELINE_LINK ? line.other : SPAN_NO_PEER), "us",
		(json_int_t)line.us, "text", cause_text(t, &line), "steps", steps_json(t, &line));
}

/* ---- output ---------------------------------------------------------------------------------- */

/* Steals the reference. */
static void put_line(json_t *text)
{
	terminal_text_print(stdout, json_string_value(text), json_string_length(text));
	putchar('\n');
	json_decref(text);
}

/* Returns a new string such as "from shop at 10.0.0.9:4312". An older node reports no user. */
static json_t *client_text(const json_t *r)
{
	const char *interface = ask_text(r, "interface", ""), *user = ask_text(r, "user", "");
	const char *database = ask_text(r, "database", ""), *address = ask_text(r, "program", "");

	if (strcmp(interface, "gateway") == 0)
		return json_sprintf("%s%s%sfrom the gateway at %s", *database ? "in database " : "",
				    database, *database ? " " : "", address);
	if (strcmp(interface, "hosted") == 0)
		return json_sprintf("from a hosted database at %s", address);
	if (!*user || strcmp(user, ACTIVITY_ANONYMOUS) == 0)
		return json_sprintf("from %s", address);
	return json_sprintf("from %s at %s", user, address);
}

static void print_request(const struct trace *t, const json_t *r)
{
	const json_t *longest = json_object_get(r, "longest"), *step;
	time_t seconds = (time_t)(ask_number(r, "unix_us") / USEC_PER_SEC);
	char time[DISPLAY_BYTES], clock[16] = "";
	json_t *client = client_text(r);
	struct tm utc;
	size_t i;

	if (gmtime_r(&seconds, &utc))
		strftime(clock, sizeof(clock), "%H:%M:%S", &utc);
	put_line(json_sprintf("%s.%03uZ %s '%s' %s: %s after %s", clock,
			      (unsigned)(ask_number(r, "unix_us") / USEC_PER_MSEC % MSEC_PER_SEC),
			      ask_text(r, "op", ""), ask_text(r, "key", ""),
			      json_string_value(client), ask_text(r, "status", "no response"),
			      display_time(ask_number(r, "us"), time)));
	json_decref(client);
	json_array_foreach(json_object_get(r, "steps"), i, step)
	{
		put_line(
			json_sprintf("%11.3f ms  %-8s %s",
				     json_number_value(json_object_get(step, "us")) / USEC_PER_MSEC,
				     members_name(t->best, ask_number(step, "node")),
				     ask_text(step, "text", "")));
	}
	put_line(json_sprintf("  longest wait: %s for %s\n",
			      display_time(ask_number(longest, "us"), time),
			      ask_text(longest, "text", "")));
}

/* Return a new object for the most common bottleneck, with its count in "requests". */
static json_t *commonest(const json_t *requests)
{
	json_t *counts = json_object(), *best = NULL, *r;
	uint64_t most = 0;
	size_t i;

	json_array_foreach((json_t *)requests, i, r)
	{
		const char *text = ask_text(json_object_get(r, "longest"), "text", "");
		uint64_t count = ask_number(counts, text) + 1;

		json_object_set_new(counts, text, json_integer((json_int_t)count));
		best = count > most ? json_object_get(r, "longest") : best;
		most = max_u64(most, count);
	}
	json_decref(counts);
	if (!best)
		return json_null();
	best = json_copy(best);
	json_object_del(best, "us");
	json_object_set_new(best, "requests", json_integer((json_int_t)most));
	return best;
}

static void report_gaps(const struct trace *t)
{
	MEMBER_STATUS_FOREACH (member, t->best) {
		const json_t *response = t->response[member->node % NODES_MAX];

		if (!response)
			output_note("%s was not traced; use --hosts to include other machines",
				    member->name);
		else if (json_is_true(json_object_get(response, "restarted")))
			output_note(
				"the dataplane of %s exited during the trace; its in-flight "
				"requests are missing",
				member->name);
		else if (ask_number(response, "seen_permille") < 990)
			output_note(
				"%s was too busy for a full trace: %u%% of request frames were "
				"captured",
				member->name,
				(unsigned)(ask_number(response, "seen_permille") / 10));
	}
}

static int report(const struct ctl_call *call, struct trace *t, uint64_t shown)
{
	json_t *requests = json_array(), *most, *r;
	uint64_t matched = 0;
	const json_t *request;
	size_t i, judged;
	uint8_t origin;

	while (json_array_size(requests) < SPANS_REQUESTS && (request = take_slowest(t, &origin)))
		json_array_append_new(requests, request_json(t, request, origin));
	for (uint8_t n = 0; n < NODES_MAX; n++)
		matched += ask_number(t->response[n], "matched");
	judged = json_array_size(requests);
	most = commonest(requests);
	while (json_array_size(requests) > shown)
		json_array_remove(requests, shown);
	report_gaps(t);
	if (call->format == CTL_JSON)
		return output_json("cairn.trace/1",
				   json_pack("{s:I, s:o, s:o}", "matched", (json_int_t)matched,
					     "commonest", most, "requests", requests));
	json_array_foreach(requests, i, r) print_request(t, r);
	if (judged == 0)
		puts("no matching requests");
	else
		put_line(json_sprintf("%" PRIu64 " matching requests; of the slowest %zu, %" PRIu64
				      " waited longest for %s",
				      matched, judged, ask_number(most, "requests"),
				      ask_text(most, "text", "")));
	json_decref(most);
	json_decref(requests);
	fflush(stdout);
	status_say_slow(t->best);
	return output_flush();
}

static void index_responses(struct trace *t, const json_t *answers)
{
	const json_t *one;
	size_t i;

	json_array_foreach((json_t *)answers, i, one)
		t->response[ask_number(one, CTL_FIELD_NODE) % NODES_MAX] = one;
	json_array_foreach(node_status_or_empty(t->best)->slow, i, one)
	{
		for (enum slow_cause cause = SLOW_DISK; cause < SLOW_CAUSES; cause++)
			if (strcmp(ask_text(one, "cause", ""), slow_cause_name(cause)) == 0)
				t->slow[ask_number(one, CTL_FIELD_NODE) % NODES_MAX] = cause;
	}
}

int trace_show(const struct ctl_call *call)
{
	uint64_t for_ns = FOR_NS, shown = SHOWN;
	json_t *sockets, *answers;
	struct trace t = { 0 };
	char path[PATH_BYTES];
	int rc = read_options(call, &for_ns, path);

	if (!rc)
		rc = args_number(call, "count", (struct ctl_range) { 1, SPANS_REQUESTS }, &shown);
	if (!rc)
		rc = ask_sockets(call, &sockets);
	if (rc)
		return rc;
	answers = capture(sockets, path, for_ns);
	const struct status_set *statuses = ask_statuses(sockets);

	t.best = statuses->best;
	index_responses(&t, answers);
	if (json_array_size(answers) > 0)
		rc = report(call, &t, shown);
	else if (statuses->answered == 0)
		rc = ask_fail_silent(call);
	else
		rc = output_fail(CTL_EXIT_FAILED, ERROR_TRACE_FAILED, "see the lines above",
				 "no node was traced");
	status_set_free(statuses);
	json_decref(answers);
	json_decref(sockets);
	return rc;
}
