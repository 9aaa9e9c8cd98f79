/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/service/notices.h"

#include "dataplane/service/service.h"

/* A notice for a future incarnation would keep that incarnation out of the cluster. */
static bool names_known_process(const struct view_service *s, const struct down_notice *notice)
{
	const struct membership_node *node = &membership_state(s->membership)->node[notice->node];
	const uint32_t heard = membership_peer(s->membership, notice->node)->incarnation;

	if (notice->cluster != s->base->sb.cluster || notice->node == s->base->sb.node)
		return false;
	if (node->want == WANT_NONE || node->disk_id != notice->disk_id)
		return false;
	return notice->incarnation == node->incarnation || notice->incarnation == heard;
}

/* A clone of the cluster has the same keys and disk IDs, and may reach the same incarnations. */
static bool is_from_its_node(const struct view_service *s, const struct down_notice *notice,
			     uint32_t source_ip)
{
	return membership_state(s->membership)->node[notice->node].ip == source_ip;
}

bool notices_receive(struct view_service *s, const struct keyring *keys, uint32_t source_ip,
		     const uint8_t *data)
{
	struct down_notice notice;

	if (!s->membership || !down_notice_decode(data, DOWN_NOTICE_BYTES, &notice))
		return true;
	if (!names_known_process(s, &notice) || !is_from_its_node(s, &notice, source_ip) ||
	    notice.incarnation <= s->noticed[notice.node])
		return true;
	if (!down_notice_is_authentic(data, DOWN_NOTICE_SIGNED_BYTES, keys))
		return false;
	s->noticed[notice.node] = notice.incarnation;
	s->notices_due |= (uint8_t)(1u << notice.node);
	return true;
}
