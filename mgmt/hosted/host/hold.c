/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/hosted/host/hold.h"

/*
 * The server may write the second answer before it notices that the stream's socket has space, but
 * it has used that space by the time of the third.
 */
#define BUSY_ANSWERS 3u

uint64_t hold_request(struct hold *h)
{
	h->is_wanted = true;
	return h->sent + 1;
}

bool hold_start_round(struct hold *h)
{
	if (!h->is_wanted || h->answered < h->sent)
		return false;
	h->is_wanted = false;
	h->busy_answers = 0;
	h->sent++;
	return true;
}

bool hold_busy(struct hold *h, uint64_t received)
{
	if (received != h->busy_received)
		h->busy_answers = 0;
	h->busy_received = received;
	return ++h->busy_answers >= BUSY_ANSWERS;
}

void hold_answered(struct hold *h, uint64_t position, uint64_t ticket, bool is_busy)
{
	must(h->answered < h->sent);
	h->answered = h->sent;
	h->count += h->count < HOLD_ROUNDS_MAX;
	h->round[(h->first + h->count - 1) % HOLD_ROUNDS_MAX] =
		(struct hold_round) { h->answered, position, ticket, is_busy };
}

bool hold_advance(struct hold *h, uint64_t committed, uint64_t confirmed)
{
	uint64_t before = h->released;

	for (; h->count > 0; h->count--, h->first = (h->first + 1) % HOLD_ROUNDS_MAX) {
		const struct hold_round *r = &h->round[h->first];

		if (r->position > committed || r->ticket > confirmed)
			break;
		h->released = r->number;
		if (!r->is_busy)
			h->released_all = r->number;
	}
	return h->released != before;
}

void hold_add(struct hold *h, struct hold_queue *q, uint64_t bytes, uint64_t early)
{
	if (q->count == 0)
		q->ready += early;
	q->end += bytes;
	if (q->ready == q->end)
		return;
	uint64_t round = hold_request(h);

	if (q->count == 0 || (q->mark[q->count - 1].round != round && q->count < HOLD_MARKS_MAX))
		q->count++;
	q->mark[q->count - 1].round = round;
	q->mark[q->count - 1].end = q->end;
}

void hold_release(const struct hold *h, struct hold_queue *q, bool may_subscribe)
{
	uint64_t released = may_subscribe ? h->released_all : h->released;

	while (q->count > 0 && q->mark[0].round <= released) {
		q->ready = q->mark[0].end;
		memmove(q->mark, q->mark + 1, --q->count * sizeof(q->mark[0]));
	}
}
