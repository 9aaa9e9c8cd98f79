/* SPDX-License-Identifier: Apache-2.0 */
/* The overview behind the status page and `top`, and the monitoring fields of the status. */
#include "mgmt/cairnd/api/api_priv.h"

#include "mgmt/cairnd/cluster/events.h"
#include "mgmt/cairnd/monitoring/applications.h"
#include "mgmt/cairnd/node/monitor.h"
#include "mgmt/common/backup_schedule.h"
#include "mgmt/shared/shared_config.h"
#include "mgmt/telemetry/display.h"
#include "mgmt/telemetry/node_report.h"

#define EVENTS_SHOWN 40u

static uint8_t node_of(const json_t *member)
{
	return (uint8_t)json_integer_value(json_object_get(member, "node"));
}

static json_t *slow_json(const struct api_view *view, uint8_t node)
{
	const struct slow_finding *f = &view->monitor->slow.node[node];
	const struct membership_state *s = &view->service->state;
	bool pair = f->other != SLOW_NO_PEER;
	char text[128];

	slow_text(f, s->node[node].name, pair ? s->node[f->other].name : "", text);
	return json_pack("{s:i, s:s, s:o, s:I, s:o}", "node", node, "cause",
			 slow_cause_name(f->cause), "other",
			 pair ? json_integer(f->other) : json_null(), "us", (json_int_t)f->us,
			 "text", api_text(text));
}

void api_add_monitored(const struct api_view *view, json_t *status)
{
	const struct monitor *m = view->monitor;
	json_t *slow = json_array(), *member;
	size_t i;

	json_array_foreach(json_object_get(status, CTL_FIELD_MEMBERS), i, member)
	{
		uint8_t n = node_of(member);
		const char *version = monitor_version(m, view, n);

		api_set(member, "version", version ? api_text(version) : json_null());
		api_set(member, "load",
			m && m->node[n].incarnation != 0 ? summary_json(&m->node[n]) : json_null());
		api_set(member, "catch_up", m ? catch_up_json(m->node[n].catch_up) : json_null());
		if (m && m->slow.node[n].cause != SLOW_NONE)
			json_array_append_new(slow, slow_json(view, n));
	}
	api_set(status, CTL_FIELD_SLOW, slow);
}

/* Whether node a receives from node b, as far as this node knows. */
static bool receives_from(const struct api_view *view, uint8_t a, uint8_t b)
{
	struct cluster_look look = api_look(view);
	bool has_summary = view->monitor->node[a].incarnation != 0;

	if (a == view->service->node)
		return cluster_heard(&look, b);
	if (has_summary) /* a reports no RTT for unreachable nodes, nor for non-voters */
		return view->monitor->node[a].rtt_us[b] != 0 ||
		       (cluster_heard(&look, b) && !(view->service->conf.voters >> b & 1));
	return cluster_heard(&look, a) && cluster_heard(&look, b);
}

/* A node knows nothing about the link between two nodes from which it hears nothing. */
static json_t *link_state_json(const struct api_view *view, uint8_t a, uint8_t b)
{
	struct cluster_look look = api_look(view);

	if (!cluster_heard(&look, a) && !cluster_heard(&look, b))
		return json_null();
	return json_boolean(receives_from(view, a, b) && receives_from(view, b, a));
}

static json_t *link_json(const struct api_view *view, uint8_t a, uint8_t b)
{
	uint32_t there = view->monitor->node[a].rtt_us[b], back = view->monitor->node[b].rtt_us[a];
	uint32_t us = there != 0 && back != 0 ? min_u32(there, back) : there + back;

	return json_pack("{s:i, s:i, s:o, s:o}", "a", a, "b", b, "up", link_state_json(view, a, b),
			 "rtt_us", us != 0 ? json_integer(us) : json_null());
}

static json_t *links_json(const struct api_view *view, const json_t *members)
{
	json_t *links = json_array();

	for (size_t i = 0; i < json_array_size(members); i++)
		for (size_t k = 0; k < i; k++)
			json_array_append_new(links,
					      link_json(view, node_of(json_array_get(members, k)),
							node_of(json_array_get(members, i))));
	return links;
}

/* Assumes that a peer has set [metrics] listen like this node, on an address of its own. */
static json_t *page_json(const struct config *c, uint8_t node, const char *name, uint32_t ip)
{
	bool is_on_data_network = c->metrics_listen.ip == c->net_address.ip;
	struct config_endpoint at = { .ip = ip };
	char text[CONFIG_ENDPOINT_BYTES];

	for (uint32_t i = 0; i < c->peer_count && !is_on_data_network; i++)
		if (c->peer[i].id == node && c->peer[i].control.port != 0)
			at = c->peer[i].control;
	at.port = c->metrics_listen.port;
	return json_pack("{s:o, s:o}", "name",
			 name[0] ? api_text(name) : json_sprintf("node%u", node), "url",
			 json_sprintf("http://%s/", config_endpoint_text(&at, text)));
}

/* Returns the status pages of the other nodes. A stopped node knows only its configuration. */
static json_t *pages_json(const struct api_view *view)
{
	const struct config *c = view->config;
	struct cluster_look look = api_look(view);
	json_t *pages = json_array();

	if (c->metrics_listen.port == 0)
		return pages;
	for (uint32_t i = 0; !cluster_known(&look) && i < c->peer_count; i++)
		if (c->peer[i].id != c->node_id)
			json_array_append_new(pages, page_json(c, (uint8_t)c->peer[i].id,
							       c->peer[i].name, c->peer[i].ip));
	for (uint8_t n = 0; cluster_known(&look) && n < NODES_MAX; n++) {
		const struct membership_node *peer = &view->service->state.node[n];

		if (n != c->node_id && peer->want != WANT_NONE)
			json_array_append_new(pages, page_json(c, n, peer->name, peer->ip));
	}
	return pages;
}

static json_t *newest_events(const struct events *events, bool redacted)
{
	json_t *all = events_json(events, events->count - min_u64(events->count, EVENTS_SHOWN));
	json_t *list = json_incref(json_object_get(all, "events")), *event;
	char text[DISPLAY_REDACTED_BYTES];
	size_t i;

	json_decref(all);
	json_array_foreach(list, i, event)
	{
		const char *whole = json_string_value(json_object_get(event, "text"));
		const char *name = json_string_value(json_object_get(event, "event"));
		const char *shown = redacted ? display_public(name, whole, text) : whole;

		if (shown == whole)
			continue;
		api_set(event, "text", json_string(shown));
		api_set(event, "value", json_string("0"));
	}
	return list;
}

/* Returns what `cairnctl status` would show if it queried only this node. */
static json_t *summarize(const struct api_view *view, json_t *status)
{
	struct cluster_look look = api_look(view);

	if (!cluster_known(&look))
		return json_string(api_state(view));
	const struct node_status *own = node_status_parse(status);
	struct status_set *statuses = status_set_of(own);

	statuses->best = own;
	json_t *word = json_string(node_report_cluster_status(statuses));

	status_set_free(statuses);
	node_status_unref(own);
	return word;
}

json_t *api_overview(const struct api_view *view, const struct events *events, uint64_t after,
		     bool redacted)
{
	struct api_view shown = *view;

	if (redacted) /* its notice has the client's address */
		shown.outdated_client.at_ns = 0;
	json_t *object = api_answer(CTL_SCHEMA_OVERVIEW), *status = api_status(&shown);

	if (redacted) /* the revision lists the addresses of clients that use an old secret */
		json_object_del(json_object_get(status, "authentication"), "revision");
	if (redacted)
		json_object_del(status, BACKUP_SCHEDULE_FIELD);
	json_object_del(status, SHARED_FIELD);
	api_set(object, CTL_FIELD_STATE, summarize(view, status));
	api_set(object, "status", status);
	api_set(object, "links", links_json(view, json_object_get(status, CTL_FIELD_MEMBERS)));
	api_set(object, "pages", pages_json(view));
	api_set(object, "users",
		view->applications ? applications_json(view->applications) : json_array());
	api_set(object, "samples", history_json(&view->monitor->history, after));
	api_set(object, "events", newest_events(events, redacted));
	return object;
}
