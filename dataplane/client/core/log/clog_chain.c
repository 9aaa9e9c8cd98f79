/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Finds entries. The head names the last two segments, and the first entry of each segment links to
 * the one before it. A log can therefore have any number of writers between two snapshots.
 */
#include <stdlib.h>

#include "dataplane/client/core/log/clog_priv.h"

static void insert(struct clog *log, uint32_t index, struct clog_segment segment)
{
	struct clog_chain *c = &log->chain;

	if (c->count == c->capacity) {
		uint32_t capacity = 2 * c->capacity + 4;
		struct clog_segment *more = realloc(c->segments, capacity * sizeof(*more));

		if (!more) {
			clog_stop(log, CAIRN_LOG_NO_MEMORY);
			return;
		}
		c->segments = more;
		c->capacity = capacity;
	}
	memmove(c->segments + index + 1, c->segments + index, (c->count - index) * sizeof(segment));
	c->segments[index] = segment;
	c->count++;
}

void clog_chain_on_head(struct clog *log, struct clog_segment old_last)
{
	const struct clog_head *h = &log->view.head;
	struct clog_chain *c = &log->chain;

	while (c->count > 1 && c->segments[c->count - 2].first <= h->trimmed.entry)
		c->count--;
	if ((c->count != 0 ? c->segments[0].id : 0) == h->previous.id)
		return;
	if (h->previous.id == 0 || h->previous.id != old_last.id)
		c->count = 0;
	c->broken = false;
	c->barrier = 0;
	if (h->previous.id != 0)
		insert(log, 0, h->previous);
}

const struct clog_segment *clog_segment_of(struct clog *log, uint64_t entry)
{
	struct clog_chain *c = &log->chain;
	uint32_t low = 0, high = c->count;

	if (entry >= log->view.head.last.first)
		return &log->view.head.last;
	while (low < high) {
		uint32_t middle = (low + high) / 2;

		if (c->segments[middle].first <= entry)
			high = middle;
		else
			low = middle + 1;
	}
	if (low < c->count)
		return &c->segments[low];
	c->wanted = true;
	return NULL;
}

void clog_chain_require(struct clog *log, uint64_t entry)
{
	const struct clog_head *h = &log->view.head;

	if (clog_segment_of(log, entry) || (!log->chain.broken && entry >= h->trimmed.entry))
		return;
	clog_stop(log, entry < h->snapshot.place.entry ? CAIRN_LOG_TRIMMED : CAIRN_LOG_DAMAGED);
}

static bool needs_link(const struct clog *log)
{
	const struct clog_chain *c = &log->chain;

	return (c->count ? c->segments[c->count - 1] : log->view.head.last).first >
	       log->view.head.trimmed.entry;
}

static void on_link(const struct clog_request *q, const struct client_completion *done)
{
	struct clog *log = q->log;
	struct clog_chain *c = &log->chain;
	struct clog_segment link = { 0 };

	c->busy = false;
	if (c->count == 0 || c->segments[c->count - 1].id != q->number)
		return;
	if (done->status != STATUS_OK && done->status != STATUS_NOT_FOUND) {
		clog_on_failure(log, done->status, &c->retry_ns);
		return;
	}
	if (done->status == STATUS_OK &&
	    done->value_bytes >= sizeof(struct clog_part) + sizeof(link)) {
		clog_take_value(done, c->buffer);
		memcpy(&link, c->buffer + sizeof(struct clog_part), sizeof(link));
	}
	if (link.id != 0 && link.first < c->segments[c->count - 1].first)
		insert(log, c->count, link);
	else
		c->barrier = clog_barrier(log); /* the head shows whether it was trimmed */
}

void clog_assume_segments(struct clog *log, const struct clog_segment *segments, uint32_t count)
{
	must(log->purpose == CLOG_FOR_REPAIR);
	log->chain.assumed = segments;
	log->chain.assumed_count = count;
}

/* Lets a repair reach the entries before a missing link. */
static bool assume_link(struct clog *log)
{
	struct clog_chain *c = &log->chain;

	for (uint32_t i = c->assumed_count; i > 0 && c->count != 0; i--) {
		if (c->assumed[i - 1].first >= c->segments[c->count - 1].first)
			continue;
		insert(log, c->count, c->assumed[i - 1]);
		c->barrier = 0;
		return true;
	}
	return false;
}

void clog_chain_run(struct clog *log)
{
	struct clog_chain *c = &log->chain;

	if (!c->wanted || c->busy || c->broken || !clog_has_passed(log, c->barrier))
		return;
	if (!needs_link(log)) {
		c->wanted = false;
		c->barrier = 0;
	} else if (c->barrier != 0 || c->count == 0) {
		c->broken = !assume_link(log);
		clog_barrier(log); /* makes the waiting parts run again */
	} else if (clog_is_due(log, c->retry_ns) && clog_has_slot(log, false)) {
		struct clog_segment oldest = c->segments[c->count - 1];

		c->busy = true;
		clog_submit((struct clog_request) { log, on_link, .number = oldest.id },
			    (struct clog_key) { CLOG_KEY_ENTRY, .token = oldest.id,
						.number = oldest.first },
			    (struct client_op) { .type = WIRE_GET,
						 .body = c->buffer,
						 .body_bytes = sizeof(c->buffer) });
	}
}

/* ---- the group that holds a position --------------------------------------------------------- */

void clog_search_begin(struct clog *log, struct clog_place low, struct clog_place high,
		       uint64_t position)
{
	struct clog_search *s = &log->search;

	s->low = position >= high.position ? high : low;
	s->position = position;
	s->first = s->low.entry;
	s->end = position == s->low.position ? s->first : high.entry;
	s->serial++;
}

static void on_sample(const struct clog_request *q, const struct client_completion *done)
{
	struct clog_search *s = &q->log->search;
	uint64_t middle = s->first + (s->end - s->first) / 2;
	struct clog_part part;

	s->busy = false;
	if (q->number != s->serial)
		return;
	if (done->status != STATUS_OK && done->status != STATUS_NOT_FOUND) {
		clog_on_failure(q->log, done->status, &s->retry_ns);
		return;
	}
	if (done->status != STATUS_OK || done->value_bytes < sizeof(part)) {
		s->first = middle + 1; /* a reader that needs this entry will report it */
		return;
	}
	clog_take_value(done, s->buffer);
	memcpy(&part, s->buffer, sizeof(part));
	if (part.position > s->position || part.number > middle - s->low.entry) {
		s->end = middle;
		return;
	}
	s->low = (struct clog_place) { middle - part.number, part.position };
	s->first = middle + 1;
}

bool clog_search_run(struct clog *log)
{
	struct clog_search *s = &log->search;
	uint64_t middle = s->first + (s->end - s->first) / 2;
	const struct clog_segment *segment;

	if (s->first >= s->end)
		return true;
	if (s->busy || !clog_is_due(log, s->retry_ns) || !clog_has_slot(log, false))
		return false;
	segment = clog_segment_of(log, middle);
	if (!segment)
		return log->chain.broken || middle < log->view.head.trimmed.entry;
	s->busy = true;
	clog_submit((struct clog_request) { log, on_sample, .number = s->serial },
		    (struct clog_key) { CLOG_KEY_ENTRY, .token = segment->id, .number = middle },
		    (struct client_op) {
			    .type = WIRE_GET, .body = s->buffer, .body_bytes = sizeof(s->buffer) });
	return false;
}
