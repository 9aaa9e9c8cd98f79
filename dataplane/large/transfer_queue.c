/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/large/transfer_queue.h"

#include "replication/core/time_units.h"

void transfer_queue_init(struct transfer_queue *q, struct queue_message *messages)
{
	q->messages = messages;
}

static struct queue_message *message_at(const struct transfer_queue *q, uint32_t slot)
{
	return &q->messages[slot - 1];
}

/* Hashes the session ID, because the IDs of one node differ in only a few bits. */
static uint32_t lane_of(uint64_t session)
{
	return (uint32_t)(session * 0x9e3779b97f4a7c15ull >> 58);
}

_Static_assert(QUEUE_LANES == 1u << (64 - 58), "lane_of");

static uint64_t until_ns(const struct wire_message *m, uint64_t now_ns)
{
	return m->patience_ms == 0 ? UINT64_MAX : now_ns + m->patience_ms * NSEC_PER_MSEC;
}

/* Returns 0 if all slots are in use. */
static uint16_t slot_alloc(struct transfer_queue *q)
{
	uint16_t slot = q->free;

	if (slot != 0)
		q->free = q->slot[slot].next;
	else if (q->made < QUEUE_MAX)
		slot = ++q->made;
	return slot;
}

bool transfer_queue_add(struct transfer_queue *q, const struct frame_info *info,
			const struct wire_header *h, const struct wire_message *m, uint64_t now_ns)
{
	uint32_t lane = lane_of(h->session);
	struct queue_message *message;
	uint16_t slot;

	for (slot = q->lane[lane].first; slot != 0; slot = q->slot[slot].next) {
		const struct queue_slot *p = &q->slot[slot];

		if (p->request == m->id && p->session == h->session && p->shard == h->shard) {
			message_at(q, slot)->until_ns = until_ns(m, now_ns);
			return true;
		}
	}
	slot = slot_alloc(q);
	if (slot == 0)
		return false;
	q->slot[slot] = (struct queue_slot) { h->session, m->id, h->shard, 0 };
	message = message_at(q, slot);
	message->until_ns = until_ns(m, now_ns);
	message->header = *h;
	message->source = info->source;
	message->bytes = (uint16_t)wire_message_bytes(m);
	must(message->bytes <= sizeof(message->message));
	wire_message_encode(message->message, m);
	if (q->lane[lane].first == 0)
		q->lane[lane].first = slot;
	else
		q->slot[q->lane[lane].last].next = slot;
	q->lane[lane].last = slot;
	q->busy |= 1ull << lane;
	q->count++;
	return true;
}

/* Frees the slot after `before` in the lane, or the first slot if `before` is 0. */
static void remove_after(struct transfer_queue *q, uint32_t lane, uint16_t before)
{
	uint16_t *link = before == 0 ? &q->lane[lane].first : &q->slot[before].next;
	uint16_t slot = *link;

	*link = q->slot[slot].next;
	if (q->lane[lane].last == slot)
		q->lane[lane].last = before;
	if (q->lane[lane].first == 0)
		q->busy &= ~(1ull << lane);
	q->slot[slot].next = q->free;
	q->free = slot;
	q->count--;
}

struct queue_message *transfer_queue_next(struct transfer_queue *q, uint64_t lanes, uint64_t now_ns,
					  uint32_t *ret_lane)
{
	while ((q->busy & lanes) != 0) {
		uint64_t behind = q->busy & lanes & ~0ull << q->turn;
		uint32_t lane = (uint32_t)__builtin_ctzll(behind != 0 ? behind : q->busy & lanes);
		struct queue_message *message = message_at(q, q->lane[lane].first);

		if (now_ns < message->until_ns) {
			*ret_lane = lane;
			return message;
		}
		remove_after(q, lane, 0);
	}
	return NULL;
}

void transfer_queue_take(struct transfer_queue *q, uint32_t lane)
{
	remove_after(q, lane, 0);
	q->turn = (lane + 1) % QUEUE_LANES;
}

void transfer_queue_drop(struct transfer_queue *q, uint64_t session)
{
	uint32_t lane = lane_of(session);
	uint16_t before = 0, slot = q->lane[lane].first, next;

	for (; slot != 0; slot = next) {
		next = q->slot[slot].next;
		if (q->slot[slot].session == session)
			remove_after(q, lane, before);
		else
			before = slot;
	}
}
