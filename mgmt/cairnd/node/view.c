/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/node/view.h"

#define MAIN_BLOCKED_NS 5000000000ull
#define KEYS_LAPSED_NS	2000000000ull /* a majority renews the lease in much less time */

static const char *const state_names[] = { CTL_STATE_STARTING,	  CTL_STATE_RECOVERING,
					   CTL_STATE_WAITING,	  CTL_STATE_SERVING,
					   CTL_STATE_DISK_FAILED, CTL_STATE_STOPPED };

bool api_stalled(const struct api_view *view, const struct totals *t)
{
	return totals_polling(view->region) && view->now_ns > t->updated_ns &&
	       view->now_ns - t->updated_ns > cluster_patience_ns(view->config);
}

static uint64_t age_ns(const struct api_view *view, uint64_t at_ns)
{
	return at_ns == 0 ? 0 : view->now_ns - min_u64(at_ns, view->now_ns);
}

uint64_t api_main_blocked_ns(const struct api_view *view)
{
	bool runs = view->supervisor->state == SUPERVISOR_RUNNING && view->region &&
		    totals_polling(view->region);
	uint64_t blocked_ns = runs ? age_ns(view, view->region->main_ns) : 0;

	return blocked_ns >= MAIN_BLOCKED_NS ? blocked_ns : 0;
}

bool api_refuses_credentials(const struct api_view *view)
{
	for (uint16_t i = 0; view->region && i < totals_workers(view->region); i++)
		if (min_u64(age_ns(view, view->region->extra[i].stats.keys_lapsed_ns),
			    age_ns(view, view->quorum_since_ns)) >= KEYS_LAPSED_NS)
			return true;
	return false;
}

const struct membership_node *api_agreed_self(const struct control_status *s)
{
	const struct membership_node *n = s ? &s->state.node[s->node] : NULL;

	/* Revision 1 is only the initial member's own configuration. */
	return n && s->state.revision > 1 && n->want != WANT_NONE && n->disk_id == s->disk_id
		       ? n
		       : NULL;
}

uint32_t api_former_ip(const struct api_view *view)
{
	const struct membership_node *self = api_agreed_self(view->service);
	uint32_t known = self ? self->ip : view->former_ip;

	return known != view->config->net_address.ip ? known : 0;
}

/* With the Raft engine, a stalled log stops only the shards that the node leads. */
static bool log_stops_writes(const struct api_view *view)
{
	bool is_raft = view->service && view->service->engine == ENGINE_RAFT;

	for (uint16_t i = 0; view->region && i < totals_workers(view->region); i++)
		if (view->region->worker[i].log_wait != STATS_WAIT_NONE &&
		    (!is_raft || view->region->worker[i].led != 0))
			return true;
	return false;
}

struct cluster_look api_look(const struct api_view *view)
{
	return (struct cluster_look) {
		.config = view->config,
		.service = view->supervisor->state == SUPERVISOR_RUNNING ? view->service : NULL,
		.disconnected = view->disconnected,
		.now_ns = view->now_ns,
		.moved = api_former_ip(view) != 0,
		.log_failed = view->region && view->region->state == DATAPLANE_DISK_FAILED,
		.leaderless = view->leaderless,
		.view_is_stuck = view->view_is_stuck,
		.log_stalled = log_stops_writes(view),
		.refuses_credentials = api_refuses_credentials(view),
		.offline = view->region && !view->foreign && port_stats_offline(view->region->port),
	};
}

static const char *state_of(const struct api_view *view)
{
	struct cluster_look look = api_look(view);
	struct totals totals;

	if (view->supervisor->state != SUPERVISOR_RUNNING || !view->region ||
	    view->region->state >= ARRAY_LEN(state_names))
		return supervise_state_name(view->supervisor->state);
	totals_sum(view->region, &totals);
	if (api_stalled(view, &totals))
		return CTL_STATE_STALLED;
	/* Once the dataplane polls, the view service determines its state. */
	if (look.service &&
	    (view->region->state == DATAPLANE_WAITING || view->region->state == DATAPLANE_SERVING))
		return look.service->state.revision == 0
			       ? CTL_STATE_WAITING
			       : cluster_node_state(&look, look.service->node);
	return state_names[view->region->state];
}

bool api_is_copying(const struct api_view *view)
{
	return strcmp(state_of(view), CTL_STATE_SERVING) == 0 && totals_copying(view->region) != 0;
}

const char *api_state(const struct api_view *view)
{
	return api_is_copying(view) ? CTL_NODE_JOINING : state_of(view);
}

const char *api_name(const struct api_view *view)
{
	const struct control_status *s = view->service;
	const struct membership_node *n = s ? &s->state.node[s->node] : NULL;
	bool given = n && n->disk_id == s->disk_id && n->name[0] != 0;

	return given && !view->config->node_named ? n->name : view->config->node_name;
}
