/* SPDX-License-Identifier: Apache-2.0 */
/*
 * events.h: what cairnd has seen happen, the newest EVENTS_MAX of it: notes of the view service,
 * outages and what became of the dataplane's process. event_file.h stores them.
 */
#ifndef CAIRN_MGMT_CAIRND_EVENTS_H
#define CAIRN_MGMT_CAIRND_EVENTS_H

#include <jansson.h>

#include "mgmt/cairnd/cluster/cluster.h"
#include "mgmt/common/deletion_event.h"

#define EVENTS_MAX	  8192u
#define EVENTS_ANSWER_MAX 128u /* in one answer; more is asked for with the last one's number */
#define EVENTS_TEXT_BYTES 188u
#define EVENTS_ONGOING	  UINT64_MAX

/* This structure is also a stored format. */
struct events_entry {
	uint64_t sequence; /* 1, 2, ... */
	uint64_t unix_ns;
	uint64_t end_ns; /* if the event starts a period: its end or EVENTS_ONGOING; otherwise 0 */
	uint64_t value;
	int32_t node; /* -1: none */
	char name[24];
	char text[EVENTS_TEXT_BYTES];
};

struct events {
	uint64_t count; /* ever; the newest one's number */
	struct event_file *file; /* NULL if the events are not stored */
	struct events_entry ring[EVENTS_MAX];
};

/* events_add: text is cut to its room and made one line. */
void events_add(struct events *events, uint64_t unix_ns, const char *name, int node,
		const char *text);

/* Adds and logs a deletion, dated by the clock that dates backups. */
void events_add_deletion(struct events *events, int node, const struct deletion_event *deletion);

/* events_add_note: a note of the service at unix_ns. */
void events_add_note(struct events *events, uint64_t unix_ns, const struct membership_state *state,
		     const struct control_event *note);

/* events_log: the newest one, to the log. */
void events_log(const struct events *events);

/* Likewise, as an audit record (log_record). Returns false if the log cannot take it. */
bool events_record(const struct events *events, uint32_t *ret_record);

/* Sets the end of the period that an event starts, unless the event has been overwritten. */
void events_set_end(struct events *events, uint64_t sequence, uint64_t end_ns);

/* Puts a stored event back in its slot. */
void events_restore(struct events *events, const struct events_entry *entry);

const struct events_entry *events_find_newest(const struct events *events, const char *name);

/* events_json: those after that number, oldest first, as many as one answer takes. */
json_t *events_json(const struct events *events, uint64_t after);

/* Likewise, but only those whose time or period overlaps the given one. */
json_t *events_json_between(const struct events *events, uint64_t after, uint64_t since_ns,
			    uint64_t until_ns);

#endif
