/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/node/outage.h"

#include <stdio.h>

#include "mgmt/cairnd/cluster/event_file.h"
#include "mgmt/telemetry/display.h"
#include "replication/core/time_units.h"

#define SETTLE_NS	 NSEC_PER_SEC /* a briefer change is part of the same outage */
#define SERVICE_EVERY_NS (10 * NSEC_PER_SEC)

void outage_init(struct outage *o, const struct events *events, uint64_t service_ns)
{
	const struct events_entry *last = events_find_newest(events, "outage_started");

	*o = (struct outage) { .service_ns = service_ns };
	if (!last || last->end_ns != EVENTS_ONGOING)
		return;
	o->event = last->sequence;
	o->started_ns = last->unix_ns;
	o->recorded = o->observed = OUTAGE_NODE;
}

/* ---- observation ----------------------------------------------------------------------------- */

static void describe(const struct cluster_look *look, const char *state, char *out)
{
	size_t at = (size_t)snprintf(out, OUTAGE_CAUSE_BYTES, "it reports %s", state);
	const char *separator = "; no response from ";

	for (uint8_t n = 0; n < NODES_MAX && at < OUTAGE_CAUSE_BYTES; n++) {
		const struct membership_node *peer = &look->service->state.node[n];

		if (peer->want == WANT_NONE || cluster_heard(look, n))
			continue;
		at += (size_t)snprintf(out + at, OUTAGE_CAUSE_BYTES - at, "%s%.15s", separator,
				       peer->name);
		separator = ", ";
	}
}

struct outage_observation outage_observe(const struct api_view *view, uint64_t unix_ns)
{
	struct cluster_look look = api_look(view);
	const char *cluster = cluster_client_status(&look), *own = api_state(view);
	struct outage_observation now = { .unix_ns = unix_ns,
					  .node = (int)view->config->node_id,
					  .name = api_name(view) };

	if (strcmp(cluster, CTL_CLUSTER_NO_QUORUM) == 0)
		now.kind = OUTAGE_NO_QUORUM;
	else if (strcmp(cluster, CTL_CLUSTER_RECOVERING) == 0)
		now.kind = OUTAGE_RECOVERING;
	else if (strcmp(cluster, CTL_CLUSTER_READ_ONLY) == 0)
		now.kind = OUTAGE_READ_ONLY;
	else if (strcmp(own, CTL_STATE_SERVING) != 0 && strcmp(own, CTL_NODE_VOTING) != 0)
		now.kind = OUTAGE_NODE;
	if (now.kind == OUTAGE_NODE)
		snprintf(now.cause, sizeof(now.cause), "the node is %s", own);
	else if (now.kind != OUTAGE_NONE)
		describe(&look, cluster, now.cause);
	return now;
}

/* ---- events ---------------------------------------------------------------------------------- */

static void record(struct events *events, const struct outage_observation *now, uint64_t unix_ns,
		   const char *name, const char *verb, const char *detail)
{
	char text[EVENTS_TEXT_BYTES];

	snprintf(text, sizeof(text), "outage on %.15s %s %.127s", now->name, verb, detail);
	events_add(events, unix_ns, name, now->node, text);
	events_log(events);
}

static void start(struct outage *o, const struct outage_observation *now, struct events *events)
{
	const char *missed =
		"it stopped abruptly within 10 s after this time, as in a power failure";

	o->started_ns = o->has_observed ? now->unix_ns : o->service_ns;
	o->recorded = o->has_observed ? now->kind : OUTAGE_NODE;
	record(events, now, o->started_ns, "outage_started",
	       "started:", o->has_observed ? now->cause : missed);
	o->event = events->count;
	events_set_end(events, o->event, EVENTS_ONGOING);
}

static void end(struct outage *o, const struct outage_observation *now, struct events *events)
{
	uint64_t lasted_ns = o->observed_ns - min_u64(o->started_ns, o->observed_ns);
	char duration[DISPLAY_BYTES];

	record(events, now, o->observed_ns, "outage_ended", "ended after",
	       display_duration(lasted_ns / NSEC_PER_MSEC, duration));
	events_set_end(events, o->event, o->observed_ns);
	o->event = 0;
}

void outage_update(struct outage *o, const struct outage_observation *now, struct events *events)
{
	if (now->kind != o->observed || !o->has_observed)
		o->observed_ns = now->unix_ns;
	o->observed = now->kind;
	bool has_settled = now->unix_ns - o->observed_ns >= SETTLE_NS;

	if (o->event == 0 && now->kind != OUTAGE_NONE && o->service_ns != 0) {
		start(o, now, events);
	} else if (o->event != 0 && now->kind != o->recorded && has_settled) {
		o->recorded = now->kind;
		if (now->kind == OUTAGE_NONE)
			end(o, now, events);
		else
			record(events, now, o->observed_ns, "outage_changed",
			       "continues:", now->cause);
	}
	o->has_observed = true;
	if (now->kind == OUTAGE_NONE && now->unix_ns - o->service_ns >= SERVICE_EVERY_NS) {
		o->service_ns = now->unix_ns;
		event_file_note_service(events->file, now->unix_ns);
	}
}
