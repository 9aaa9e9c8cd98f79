/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/large/transfer_queue.h"

#define NS_PER_MS 1000000ull

void transfer_queue_init(struct transfer_queue *q, struct queue_message *messages)
{
	q->messages = messages;
}

static struct queue_message *message_at(const struct transfer_queue *q, uint32_t place)
{
	return &q->messages[place - 1];
}

/* Hashes the session ID, because the IDs of one node differ in only a few bits. */
static uint32_t line_of(uint64_t session)
{
	return (uint32_t)(session * 0x9e3779b97f4a7c15ull >> 58);
}

_Static_assert(QUEUE_LINES == 1u << (64 - 58), "line_of");

static uint64_t until_ns(const struct wire_message *m, uint64_t now_ns)
{
	return m->patience_ms == 0 ? UINT64_MAX : now_ns + m->patience_ms * NS_PER_MS;
}

/* Returns 0 if all slots are in use. */
static uint16_t place_make(struct transfer_queue *q)
{
	uint16_t place = q->free;

	if (place != 0)
		q->free = q->place[place].next;
	else if (q->made < QUEUE_MAX)
		place = ++q->made;
	return place;
}

bool transfer_queue_add(struct transfer_queue *q, const struct frame_info *info,
			const struct wire_header *h, const struct wire_message *m, uint64_t now_ns)
{
	uint32_t line = line_of(h->session);
	struct queue_message *message;
	uint16_t place;

	for (place = q->line[line].first; place != 0; place = q->place[place].next) {
		const struct queue_place *p = &q->place[place];

		if (p->request == m->id && p->session == h->session && p->shard == h->shard) {
			message_at(q, place)->until_ns = until_ns(m, now_ns);
			return true;
		}
	}
	place = place_make(q);
	if (place == 0)
		return false;
	q->place[place] = (struct queue_place) { h->session, m->id, h->shard, 0 };
	message = message_at(q, place);
	message->until_ns = until_ns(m, now_ns);
	message->header = *h;
	message->source = info->source;
	message->bytes = (uint16_t)wire_message_bytes(m);
	must(message->bytes <= sizeof(message->message));
	wire_message_encode(message->message, m);
	if (q->line[line].first == 0)
		q->line[line].first = place;
	else
		q->place[q->line[line].last].next = place;
	q->line[line].last = place;
	q->busy |= 1ull << line;
	q->count++;
	return true;
}

/* Frees the slot after `before` in the lane, or the first slot if `before` is 0. */
static void leave(struct transfer_queue *q, uint32_t line, uint16_t before)
{
	uint16_t *link = before == 0 ? &q->line[line].first : &q->place[before].next;
	uint16_t place = *link;

	*link = q->place[place].next;
	if (q->line[line].last == place)
		q->line[line].last = before;
	if (q->line[line].first == 0)
		q->busy &= ~(1ull << line);
	q->place[place].next = q->free;
	q->free = place;
	q->count--;
}

struct queue_message *transfer_queue_next(struct transfer_queue *q, uint64_t lines, uint64_t now_ns,
					  uint32_t *ret_line)
{
	while ((q->busy & lines) != 0) {
		uint64_t behind = q->busy & lines & ~0ull << q->turn;
		uint32_t line = (uint32_t)__builtin_ctzll(behind != 0 ? behind : q->busy & lines);
		struct queue_message *message = message_at(q, q->line[line].first);

		if (now_ns < message->until_ns) {
			*ret_line = line;
			return message;
		}
		leave(q, line, 0);
	}
	return NULL;
}

void transfer_queue_take(struct transfer_queue *q, uint32_t line)
{
	leave(q, line, 0);
	q->turn = (line + 1) % QUEUE_LINES;
}

void transfer_queue_drop(struct transfer_queue *q, uint64_t session)
{
	uint32_t line = line_of(session);
	uint16_t before = 0, place = q->line[line].first, next;

	for (; place != 0; place = next) {
		next = q->place[place].next;
		if (q->place[place].session == session)
			leave(q, line, before);
		else
			before = place;
	}
}
