/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/monitoring/events.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "mgmt/cairnctl/monitoring/period.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/http_client.h"
#include "mgmt/cli/members.h"
#include "mgmt/os/clock.h"
#include "replication/core/base.h"

#define ANSWER_MS     3000u
#define FOLLOW_MS     200u
#define FOLLOW_SSH_MS 1000u

static const char *const columns[] = { "TIME", "AT", "EVENT", "NODE", "VALUE", "TEXT", NULL };

static int by_time(const void *a, const void *b)
{
	uint64_t x = ask_number(*(json_t *const *)a, "unix_ns");
	uint64_t y = ask_number(*(json_t *const *)b, "unix_ns");

	return x < y ? -1 : x > y;
}

/* All events of one node after *after, which moves on; as many as it tells. */
static void collect(const char *socket, const char *name, struct period period, uint64_t *after,
		    json_t *events)
{
	char error[HTTP_CLIENT_ERROR_BYTES], path[128];
	json_t *answer, *event;
	bool more = true;
	long status;
	size_t i;

	while (more) {
		snprintf(path, sizeof(path),
			 CTL_PATH_EVENTS "?after=%" PRIu64 "&since=%" PRIu64 "&until=%" PRIu64,
			 *after, period.since_ns, period.until_ns);
		if (http_client_request(socket, path, false, ANSWER_MS, &status, &answer, error) <
		    0) {
			output_note("warning: the events of %s are incomplete: %s", name, error);
			return;
		}
		json_array_foreach(json_object_get(answer, "events"), i, event)
		{
			json_object_set_new(event, "at", json_string(name));
			json_array_append(events, event);
		}
		*after = ask_number(answer, "last");
		more = json_is_true(json_object_get(answer, "more"));
		json_decref(answer);
	}
}

/* A node of the previous release returns the events of all times. */
static bool overlaps(const json_t *event, struct period period)
{
	uint64_t start_ns = ask_number(event, "unix_ns");

	return start_ns <= period.until_ns &&
	       max_u64(start_ns, ask_number(event, "end_unix_ns")) >= period.since_ns;
}

static json_t *sorted(json_t *events, struct period period)
{
	size_t count = json_array_size(events);
	json_t **list = calloc(count + 1, sizeof(json_t *));
	json_t *out = json_array();

	for (size_t i = 0; list && i < count; i++)
		list[i] = json_array_get(events, i);
	if (list)
		qsort(list, count, sizeof(json_t *), by_time);
	for (size_t i = 0; list && i < count; i++)
		if (overlaps(list[i], period))
			json_array_append(out, list[i]);
	free(list);
	json_decref(events);
	return out;
}

static json_t *event_row(const json_t *event)
{
	json_t *row = json_object();

	json_object_set(row, "TIME", json_object_get(event, "time"));
	json_object_set(row, "AT", json_object_get(event, "at"));
	json_object_set(row, "EVENT", json_object_get(event, "event"));
	json_object_set(row, "NODE", json_object_get(event, "node"));
	json_object_set(row, "VALUE", json_object_get(event, "value"));
	json_object_set(row, "TEXT", json_object_get(event, "text"));
	return row;
}

static int print_events(const struct ctl_call *call, const json_t *events, bool first, bool follow)
{
	json_t *rows = json_array();
	const json_t *event;
	size_t i;

	if (call->format == CTL_JSON && !follow) {
		json_decref(rows);
		return output_json("cairn.events/1", json_pack("{s:O}", "events", events));
	}
	json_array_foreach((json_t *)events, i, event)
	{
		if (call->format == CTL_JSON) {
			json_dumpf(event, stdout, JSON_COMPACT | JSON_ENSURE_ASCII);
			putchar('\n');
		}
		json_array_append_new(rows, event_row(event));
	}
	if (call->format != CTL_JSON && (first || json_array_size(rows) > 0))
		output_rows(follow ? CTL_PLAIN : call->format, call->no_header || !first, columns,
			    rows);
	json_decref(rows);
	return output_flush();
}

struct sources {
	json_t *sockets;
	uint64_t after[16];
	size_t count;
	size_t answered;
};

/* Some events, such as a bulk deletion, are recorded by only one node. */
static void note_missing(const struct sources *s, const struct status_set *answers)
{
	MEMBER_STATUS_FOREACH (member, answers->best) {
		if (!members_own_status(answers, member->node))
			output_note("warning: the events of %s are missing%s", member->name,
				    s->answered < s->count ? "" : "; use a context or --hosts");
	}
}

static json_t *gather(struct sources *s, struct period period, bool first)
{
	json_t *events = json_array();
	const struct status_set *answers = ask_statuses(s->sockets);

	s->answered = answers->answered;
	if (first)
		note_missing(s, answers);
	/* Who does not even say its name is not waited for again. */
	for (size_t i = 0; i < s->count; i++) {
		const struct node_status *answer = answers->node[i];

		if (answer->node.exists)
			collect(answer->socket, answer->node.name, period, &s->after[i], events);
	}
	status_set_free(answers);
	return sorted(events, period);
}

int events_show(const struct ctl_call *call)
{
	bool follow = args_option(call, "follow") != NULL;
	struct sources s = { 0 };
	struct period period;
	json_t *events;
	bool first = true;
	int rc = period_parse(args_option(call, "since"), args_option(call, "until"),
			      clock_unix_ms(), &period);

	if (!rc)
		rc = ask_sockets(call, &s.sockets);
	if (rc)
		return rc;
	s.count = json_array_size(s.sockets);
	s.count = s.count < ARRAY_LEN(s.after) ? s.count : ARRAY_LEN(s.after);
	do {
		if (!first)
			clock_sleep_ms(args_option(call, "hosts") ? FOLLOW_SSH_MS : FOLLOW_MS);
		events = gather(&s, period, first);
		if (first && s.answered == 0)
			rc = ask_fail_silent(call);
		else
			rc = print_events(call, events, first, follow);
		json_decref(events);
		first = false;
	} while (follow && !rc && clock_unix_ns() <= period.until_ns);
	json_decref(s.sockets);
	return rc;
}
