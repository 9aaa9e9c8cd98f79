/* SPDX-License-Identifier: Apache-2.0 */
/* Describes a part of a log as a complete log, for backups and repairs. */
#include <stdlib.h>

#include "dataplane/client/core/log/clog_priv.h"

/* Returns false unless the segments from the snapshot to `end` are known. */
static bool make_head(struct clog *log, const struct clog_snapshot *snapshot, struct clog_place end,
		      struct clog_head *ret)
{
	const struct clog_segment none = { 0 }, *previous = &none;

	if (end.entry > snapshot->place.entry) {
		previous = clog_segment_of(log, end.entry - 1);
		if (!previous || !clog_segment_of(log, snapshot->place.entry))
			return false;
	}
	*ret = (struct clog_head) {
		.magic = CLOG_MAGIC,
		.phase = CLOG_CLOSED,
		.history = clog_random(log),
		.term = log->view.head.term,
		.last = { 0, end.entry },
		.previous = *previous,
		.committed = end,
		.trimmed = snapshot->place,
		.snapshot = *snapshot,
		.note_bytes = log->view.head.note_bytes,
	};
	memcpy(ret->note, log->view.head.note, sizeof(ret->note));
	memcpy(ret->application, log->view.head.application, sizeof(ret->application));
	return true;
}

/* Ends the reading of a backup, unless a segment is still unknown. */
void clog_range_freeze(struct clog *log)
{
	struct clog_range *range = &log->range;
	const struct clog_chain *c = &log->chain;

	if (!log->view.exists) {
		log->reader.stage = STAGE_IDLE;
		return;
	}
	if (!make_head(log, &log->reader.snapshot, log->reader.verified, &range->head)) {
		clog_chain_require(log, log->reader.snapshot.place.entry);
		return;
	}
	range->segments = calloc(c->count + 1u, sizeof(*range->segments));
	if (!range->segments) {
		clog_stop(log, CAIRN_LOG_NO_MEMORY);
		return;
	}
	range->segments[0] = log->view.head.last;
	if (c->count != 0)
		memcpy(range->segments + 1, c->segments, c->count * sizeof(*range->segments));
	range->segment_count = c->count + 1;
	log->reader.stage = STAGE_IDLE;
}

bool clog_range_cut(struct clog *log, struct clog_head *ret)
{
	struct clog_snapshot snapshot = log->view.head.snapshot;
	struct clog_place end = log->reader.verified;

	if (end.entry < snapshot.place.entry) { /* a new snapshot has replaced the hole */
		clog_stop(log, CAIRN_LOG_TRIMMED);
		return false;
	}
	if (end.position < snapshot.position) { /* the snapshot covers a part of the lost group */
		end.position = snapshot.position;
		snapshot.place = end;
	}
	if (!make_head(log, &snapshot, end, ret))
		return false;
	clog_set_lease_ms(ret,
			  clog_lease_ms(&log->view.head)); /* L11: the next claim waits for it */
	return true;
}

bool clog_is_repaired(const struct clog *log)
{
	return log->stop == CAIRN_LOG_REPLACED && log->reader.found_hole &&
	       log->view.head.history == log->view.sent.history;
}

const struct clog_range *clog_range(const struct clog *log)
{
	return log->range.segments ? &log->range : NULL;
}

uint64_t clog_range_keys(const struct clog_range *range)
{
	const struct clog_head *h = &range->head;

	return clog_chunk_count(&h->snapshot) + h->committed.entry - h->trimmed.entry;
}

uint64_t clog_range_index(const struct clog_range *range, struct clog_key key)
{
	const struct clog_head *h = &range->head;
	uint64_t chunks = clog_chunk_count(&h->snapshot);
	uint32_t i = 0;

	if (key.kind == CLOG_KEY_CHUNK && clog_is_chunk_of(key, &h->snapshot) &&
	    key.number < chunks)
		return key.number;
	if (key.kind != CLOG_KEY_ENTRY || key.number < h->trimmed.entry ||
	    key.number >= h->committed.entry)
		return UINT64_MAX;
	while (i + 1 < range->segment_count && range->segments[i].first > key.number)
		i++;
	return range->segments[i].id == key.token ? chunks + key.number - h->trimmed.entry
						  : UINT64_MAX;
}
