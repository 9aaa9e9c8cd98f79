/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/cluster/events.h"

#include <stdio.h>
#include <time.h>

#include "mgmt/cairnd/cluster/event_file.h"
#include "mgmt/common/backup_clock.h"
#include "mgmt/common/ctl_proto.h"
#include "mgmt/common/log.h"
#include "mgmt/os/clock.h"

#define TIME_BYTES 48u

static void format_time(uint64_t unix_ns, char out[TIME_BYTES])
{
	time_t seconds = (time_t)(unix_ns / 1000000000u);
	char day[32];
	struct tm utc;

	gmtime_r(&seconds, &utc);
	strftime(day, sizeof(day), "%Y-%m-%dT%H:%M:%S", &utc);
	snprintf(out, TIME_BYTES, "%s.%03uZ", day, (unsigned)(unix_ns / 1000000u % 1000u));
}

static void copy_printable(char *to, size_t bytes, const char *from)
{
	for (size_t i = 0; i + 1 < bytes && from[i]; i++)
		to[i] = from[i] >= ' ' && from[i] <= '~' ? from[i] : '?';
}

void events_restore(struct events *events, const struct events_entry *entry)
{
	struct events_entry *e = &events->ring[(entry->sequence - 1) % EVENTS_MAX];

	*e = *entry;
	memset(e->name, 0, sizeof(e->name));
	memset(e->text, 0, sizeof(e->text));
	copy_printable(e->name, sizeof(e->name), entry->name);
	copy_printable(e->text, sizeof(e->text), entry->text);
	events->count = max_u64(events->count, entry->sequence);
}

static void add(struct events *events, struct events_entry head, const char *name, const char *text)
{
	struct events_entry *e = &events->ring[events->count % EVENTS_MAX];

	must(strlen(name) < sizeof(e->name));
	*e = head;
	e->sequence = ++events->count;
	copy_printable(e->name, sizeof(e->name), name);
	copy_printable(e->text, sizeof(e->text), text);
	event_file_store(events->file, e);
}

void events_add(struct events *events, uint64_t unix_ns, const char *name, int node,
		const char *text)
{
	add(events, (struct events_entry) { .unix_ns = unix_ns, .node = node }, name, text);
}

void events_set_end(struct events *events, uint64_t sequence, uint64_t end_ns)
{
	struct events_entry *e = &events->ring[(sequence - 1) % EVENTS_MAX];

	if (e->sequence != sequence)
		return;
	e->end_ns = end_ns;
	event_file_store(events->file, e);
}

const struct events_entry *events_find_newest(const struct events *events, const char *name)
{
	for (uint64_t at = events->count; at > 0 && events->count - at < EVENTS_MAX; at--) {
		const struct events_entry *e = &events->ring[(at - 1) % EVENTS_MAX];

		if (e->sequence == at && strcmp(e->name, name) == 0)
			return e;
	}
	return NULL;
}

void events_log(const struct events *events)
{
	const struct events_entry *e = &events->ring[(events->count - 1) % EVENTS_MAX];

	must(events->count > 0);
	log_event(LOG_LEVEL_INFO, "event", "name=%s text=\"%s\"", e->name, e->text);
}

bool events_record(const struct events *events, uint32_t *ret_record)
{
	const struct events_entry *e = &events->ring[(events->count - 1) % EVENTS_MAX];

	must(events->count > 0);
	return log_record(ret_record, "event", "name=%s text=\"%s\"", e->name, e->text);
}

void events_add_deletion(struct events *events, int node, const struct deletion_event *deletion)
{
	/* A cut from the millisecond in which the deletion started may already lack its keys. */
	uint64_t unix_ns = deletion->unix_ns + (backup_clock_ms() - 1) * 1000000u;
	char time_text[TIME_BYTES];

	unix_ns -= clock_unix_ms() * 1000000u;
	events_add(events, unix_ns, DELETION_EVENT_NAME, node, deletion->text);
	format_time(unix_ns, time_text);
	log_event(LOG_LEVEL_INFO, "event", "started=%s name=" DELETION_EVENT_NAME " text=\"%s\"",
		  time_text, events->ring[(events->count - 1) % EVENTS_MAX].text);
}

void events_add_note(struct events *events, uint64_t unix_ns, const struct membership_state *state,
		     const struct control_event *note)
{
	char text[EVENTS_TEXT_BYTES];

	cluster_note_text(state, note, text, sizeof(text));
	add(events,
	    (struct events_entry) { .unix_ns = unix_ns,
				    .node = note->node < NODES_MAX ? note->node : -1,
				    .value = note->value },
	    cluster_note_name(note->note), text);
}

static json_t *number_text(uint64_t number)
{
	return json_sprintf("%llu", (unsigned long long)number);
}

static json_t *event_json(const struct events_entry *e)
{
	char time_text[TIME_BYTES];

	format_time(e->unix_ns, time_text);
	return json_pack(
		"{s:o, s:s, s:o, s:s, s:o, s:o, s:s, s:o*}", "sequence", number_text(e->sequence),
		"time", time_text, "unix_ns", number_text(e->unix_ns), "event", e->name, "node",
		e->node < 0 ? json_null() : json_integer(e->node), "value", number_text(e->value),
		"text", e->text, "end_unix_ns", e->end_ns != 0 ? number_text(e->end_ns) : NULL);
}

json_t *events_json(const struct events *events, uint64_t after)
{
	return events_json_between(events, after, 0, UINT64_MAX);
}

json_t *events_json_between(const struct events *events, uint64_t after, uint64_t since_ns,
			    uint64_t until_ns)
{
	uint64_t oldest = events->count > EVENTS_MAX ? events->count - EVENTS_MAX : 0;
	uint64_t at = after > events->count ? oldest : max_u64(after, oldest);
	json_t *list = json_array(), *answer;

	must(list != NULL);
	for (; json_array_size(list) < EVENTS_ANSWER_MAX && at < events->count; at++) {
		const struct events_entry *e = &events->ring[at % EVENTS_MAX];
		bool overlaps =
			e->unix_ns <= until_ns && max_u64(e->unix_ns, e->end_ns) >= since_ns;

		if (e->sequence == at + 1 && overlaps) /* the file may have lacked some */
			json_array_append_new(list, event_json(e));
	}
	answer = json_pack("{s:s, s:o, s:o, s:b}", CTL_FIELD_SCHEMA, CTL_SCHEMA_EVENTS, "events",
			   list, "last", number_text(at), "more", at < events->count);
	must(answer != NULL);
	return answer;
}
