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
	return notice->incarnation == heard &&
	       membership_instance_id(s->membership, notice->node) != 0;
}

bool notices_receive(struct view_service *s, const struct keyring *keys, const uint8_t *data)
{
	struct down_notice notice;

	if (!s->membership || !down_notice_decode(data, DOWN_NOTICE_BYTES, &notice))
		return true;
	if (!names_known_process(s, &notice) || notice.incarnation <= s->noticed[notice.node])
		return true;

	const uint32_t instance_id = membership_instance_id(s->membership, notice.node);

	if (!down_notice_is_authentic_direct(data, instance_id, keys))
		return false;
	s->noticed[notice.node] = notice.incarnation;
	s->notices_due |= (uint8_t)(1u << notice.node);
	return true;
}
