/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/cluster/down_notice.h"

bool down_notice_make(const struct config *c, const struct control_status *status,
		      struct down_notice *ret_notice)
{
	/* Nobody promised anything to one that only asked; another process may have its name. */
	if (status->self != LIFE_KNOWN)
		return false;
	if (status->node != c->node_id || status->state.revision == 0 || status->disk_id == 0 ||
	    status->incarnation == 0 || status->state.node[status->node].disk_id != status->disk_id)
		return false;
	*ret_notice = (struct down_notice) {
		.cluster = c->cluster_id,
		.disk_id = status->disk_id,
		.incarnation = status->incarnation,
		.node = status->node,
	};
	return true;
}

/* speaks_for: only a node's own cairnd can have seen its dataplane end. */
static bool speaks_for(const struct config *c, const struct config_endpoint *source, uint8_t node)
{
	for (uint32_t i = 0; i < c->peer_count; i++) {
		const struct config_peer *peer = &c->peer[i];

		if (peer->id == node && peer->control.port != 0)
			return config_endpoint_equal(&peer->control, source);
	}
	return false;
}

enum down_notice_verdict down_notice_judge(const struct config *c,
					   const struct control_status *status,
					   const struct config_endpoint *source,
					   const struct down_notice *o)
{
	if (o->node >= NODES_MAX || o->cluster != c->cluster_id || o->node == c->node_id ||
	    !speaks_for(c, source, o->node))
		return DOWN_NOTICE_FOREIGN;
	const struct membership_node *node = &status->state.node[o->node];
	if (status->state.revision == 0 || node->want == WANT_NONE || node->disk_id != o->disk_id)
		return DOWN_NOTICE_STRANGER;
	/* A life nobody has heard of is not known to have begun: believed, it could not begin. */
	if (o->incarnation != node->incarnation &&
	    o->incarnation != status->peer[o->node].incarnation)
		return DOWN_NOTICE_STALE;
	return DOWN_NOTICE_TAKEN;
}
