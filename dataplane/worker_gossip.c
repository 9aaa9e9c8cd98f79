/* SPDX-License-Identifier: Apache-2.0 */
/* Worker 0 carries what the daemons tell each other (gossip.h). */
#include "dataplane/worker_priv.h"

void worker_gossip_send(struct worker *w)
{
	uint8_t data[GOSSIP_BYTES];
	const struct raft_message m = { .type = GOSSIP_TYPE,
					.payload = data,
					.payload_bytes = sizeof(data) };
	const struct membership_state *state = membership_state(w->service.membership);
	const struct gossip_slot *own;

	if (!w->config.gossip || w->apart)
		return;
	own = &w->config.gossip->node[w->sb.node];
	if (seqlock_version(&own->seq) == w->gossip_sent ||
	    !seqlock_read(&own->seq, own->word, data, sizeof(data), &w->gossip_sent))
		return;
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (n != w->sb.node && w->peer_known[n] && state->node[n].want != WANT_NONE)
			worker_tx_raft(w, WIRE_SHARD_VIEW, n, &m);
}

void worker_gossip_receive(struct worker *w, const struct wire_header *h,
			   const struct raft_message *m)
{
	uint8_t data[GOSSIP_BYTES] = { 0 };
	struct gossip_slot *slot;

	if (!w->config.gossip || m->payload_bytes == 0 ||
	    !worker_service_owns(w, h->from, h->disk_id))
		return;
	slot = &w->config.gossip->node[h->from];
	memcpy(data, m->payload, min_u32(m->payload_bytes, sizeof(data)));
	seqlock_write(&slot->seq, slot->word, data, sizeof(data));
}
