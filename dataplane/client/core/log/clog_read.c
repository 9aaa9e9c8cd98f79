/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Reads entries in rounds and delivers their records. Entries below head.committed are delivered
 * immediately. Later ones may come from a fenced writer, so they wait for a barrier.
 */
#include <stdlib.h>

#include "dataplane/client/core/log/clog_priv.h"

#define AHEAD_MIN	2u
#define IDLE_SPANS	12u /* between rounds, in case a hint is lost */
#define DEAD_SPANS	100u
#define GROUP_BYTES_MAX ((size_t)CAIRN_LOG_RECORD_BYTES_MAX + (size_t)2 * CLOG_ENTRY_BYTES_MAX)

static void drop_unverified(struct clog_reader *r)
{
	struct clog_group *g;

	while ((g = STAILQ_FIRST(&r->unverified))) {
		STAILQ_REMOVE_HEAD(&r->unverified, link);
		free(g);
	}
	free(r->partial);
	r->partial = NULL;
	r->fetched = r->verified;
	r->next = r->verified.entry;
	r->at_end = r->waiting = false;
	r->round.barrier = 0;
}

void clog_read_from(struct clog *log, struct clog_place place)
{
	struct clog_reader *r = &log->reader;

	r->verified = place;
	r->stage = STAGE_RECORDS;
	r->ahead = AHEAD_MIN;
	drop_unverified(r);
}

void clog_read_free(struct clog *log)
{
	struct clog_reader *r = &log->reader;

	STAILQ_CONCAT(&r->unverified, &r->groups);
	drop_unverified(r);
	free(r->lent);
}

/* A backup reads past a claimant that has died. Its successor will find the same entries. */
static bool may_pass_claim(const struct clog *log)
{
	return log->purpose == CLOG_FOR_BACKUP &&
	       (log->view.head.token == 0 ||
		log->view.seen_ns > log->view.heard_ns + clog_span_ns(log, DEAD_SPANS));
}

/* Returns whether entries after head.committed may exist and may be read. */
static bool is_open_ended(const struct clog *log)
{
	if (log->view.head.phase == CLOG_OPEN)
		return !clog_is_mine(log);
	/* L4: while the log is claimed, only the claimant knows which entries will survive. */
	return log->view.head.phase == CLOG_CLAIMED && (clog_is_mine(log) || may_pass_claim(log));
}

bool clog_read_is_at_end(const struct clog *log)
{
	const struct clog_reader *r = &log->reader;

	return r->stage == STAGE_RECORDS && r->tenure == log->view.tenure && r->at_end &&
	       r->verified.entry >= log->view.head.committed.entry;
}

bool clog_read_is_caught_up(const struct clog *log)
{
	return clog_read_is_at_end(log) && log->reader.announced &&
	       STAILQ_EMPTY(&log->reader.groups);
}

void clog_sync(struct clog *log)
{
	struct clog_reader *r = &log->reader;

	r->sync++;
	r->sync_barrier = clog_barrier(log);
	r->sync_wanted = r->hinted = true;
	r->sync_reached = false;
	r->earliest_ns = 0;
	clog_wake(log);
}

static void reach_end(struct clog *log, bool is_synced)
{
	struct clog_reader *r = &log->reader;

	r->at_end = true;
	if (!is_synced || !r->sync_wanted || r->sync_reached)
		return;
	/* The position at which the caller started is from another log. */
	if (r->position > r->verified.position && log->purpose == CLOG_FOR_APPLICATION)
		clog_stop(log, CAIRN_LOG_REPLACED);
	r->sync_reached = true;
	r->sync_position = r->verified.position;
}

/* ---- entries --------------------------------------------------------------------------------- */

static bool extend_partial(struct clog *log, const uint8_t *data, size_t bytes)
{
	struct clog_group *g = log->reader.partial;
	size_t used = g ? g->bytes : 0;

	if (!g || used + bytes > g->capacity) {
		size_t capacity = used + used / 2 + bytes;

		g = realloc(g, sizeof(*g) + capacity);
		if (!g) {
			clog_stop(log, CAIRN_LOG_NO_MEMORY);
			return false;
		}
		g->capacity = capacity;
		log->reader.partial = g;
	}
	memcpy(g->data + used, data, bytes);
	g->bytes = used + bytes;
	return true;
}

static bool finish_group(struct clog_reader *r)
{
	struct clog_group *g = r->partial;
	uint64_t position = r->fetched.position;

	for (size_t at = 0; at < g->bytes;) {
		uint32_t length = g->bytes - at > CLOG_LENGTH_BYTES ? load_u32(g->data + at) : 0;

		if (length == 0 || length > g->bytes - at - CLOG_LENGTH_BYTES)
			return false;
		at += CLOG_LENGTH_BYTES + length;
		position += length;
	}
	g->offset = 0;
	g->position = r->fetched.position;
	g->end = r->fetched = (struct clog_place) { r->next + 1, position };
	STAILQ_INSERT_TAIL(&r->unverified, g, link);
	r->partial = NULL;
	return true;
}

/* Adds the next entry to the current group. Returns false if it is invalid. */
static bool take_entry(struct clog *log, const uint8_t *data, uint32_t bytes, bool has_link)
{
	size_t skip = sizeof(struct clog_part) + (has_link ? sizeof(struct clog_segment) : 0);
	struct clog_reader *r = &log->reader;
	struct clog_part part;

	if (bytes <= skip)
		return false;
	memcpy(&part, data, sizeof(part));
	if (part.position != r->fetched.position || part.number != r->next - r->fetched.entry ||
	    (r->partial && r->partial->bytes > GROUP_BYTES_MAX))
		return false;
	if (!extend_partial(log, data + skip, bytes - skip) || (!part.more && !finish_group(r)))
		return false;
	r->next++;
	return true;
}

static void verify_up_to(struct clog_reader *r, uint64_t entry)
{
	struct clog_group *g;

	while ((g = STAILQ_FIRST(&r->unverified)) && g->end.entry <= entry) {
		STAILQ_REMOVE_HEAD(&r->unverified, link);
		r->verified = g->end;
		if (g->end.position <= r->position) {
			free(g);
			continue;
		}
		STAILQ_INSERT_TAIL(&r->groups, g, link);
		r->buffered_bytes += g->bytes;
	}
}

/* ---- rounds ---------------------------------------------------------------------------------- */

static uint8_t *buffer_of(struct clog_reader *r, uint64_t index)
{
	return r->buffer + index * CLOG_ENTRY_BYTES_MAX;
}

static void on_entry(const struct clog_request *q, const struct client_completion *done)
{
	struct clog_reader *r = &q->log->reader;
	struct clog_round *round = &r->round;

	round->pending--;
	round->bytes[q->number] = done->value_bytes;
	r->error = STATUS_OK;
	if (done->status == STATUS_OK) {
		clog_take_value(done, buffer_of(r, q->number));
		round->slot[q->number] = SLOT_DONE;
	} else if (done->status == STATUS_NOT_FOUND) {
		round->slot[q->number] = SLOT_ABSENT;
	} else {
		round->slot[q->number] = SLOT_EMPTY;
		r->error = done->status;
		clog_on_failure(q->log, done->status, &r->retry_ns);
	}
}

static void on_hole(struct clog *log)
{
	const struct clog_snapshot *s = &log->view.head.snapshot;
	struct clog_reader *r = &log->reader;

	if (r->next < s->place.entry)
		clog_stop(log, CAIRN_LOG_TRIMMED);
	else if (log->purpose == CLOG_FOR_REPAIR)
		r->found_hole = true;
	else
		clog_stop(log, CAIRN_LOG_DAMAGED);
}

static void begin_round(struct clog *log)
{
	struct clog_reader *r = &log->reader;
	struct clog_round *round = &r->round;
	uint64_t committed = log->view.head.committed.entry;
	uint64_t known = committed - min_u64(r->next, committed);
	uint64_t count = min_u64(known + (is_open_ended(log) ? r->ahead : 0), CLOG_WINDOW);

	*round = (struct clog_round) { .committed = committed, .sync = r->sync };
	for (uint32_t i = 0; i < count && clog_has_slot(log, i == 0); i++) {
		const struct clog_segment *segment = clog_segment_of(log, r->next + i);

		if (!segment)
			break;
		round->links |= (uint32_t)(segment->first == r->next + i) << i;
		round->count = ++round->pending;
		r->hinted = false;
		clog_submit((struct clog_request) { log, on_entry, .number = i },
			    (struct clog_key) { CLOG_KEY_ENTRY, .token = segment->id,
						.number = r->next + i },
			    (struct client_op) { .type = WIRE_GET,
						 .body = buffer_of(r, i),
						 .body_bytes = CLOG_ENTRY_BYTES_MAX });
	}
	if (round->count == 0)
		clog_chain_require(log, r->next);
}

static void take_round(struct clog *log)
{
	struct clog_reader *r = &log->reader;
	struct clog_round *round = &r->round;
	uint32_t found = 0;

	while (found < round->count && round->slot[found] == SLOT_DONE &&
	       take_entry(log, buffer_of(r, found), round->bytes[found], round->links >> found & 1))
		found++;
	if (found < round->count && round->slot[found] == SLOT_DONE) {
		/* No writer produces an invalid entry. */
		verify_up_to(r, round->committed);
		on_hole(log);
	}
	round->absent = found < round->count && round->slot[found] == SLOT_ABSENT;
	r->ahead = found == round->count ? min_u32(2 * found, CLOG_WINDOW)
					 : max_u32(found + 1, AHEAD_MIN);
	r->waiting = round->absent && found == 0;
	r->at_end &= found == 0;
	round->count = 0;
	verify_up_to(r, round->committed);
	if (round->absent || !STAILQ_EMPTY(&r->unverified))
		round->barrier = clog_barrier(log);
}

/* L5: an absent entry is the end of the log only if the head shows that it never existed. */
static bool is_end(const struct clog *log)
{
	return log->reader.next >= log->view.head.committed.entry;
}

/* L4: the head was read after the entries, and has the same writer and phase as before them. */
static void finish_round(struct clog *log)
{
	struct clog_reader *r = &log->reader;

	r->round.barrier = 0;
	verify_up_to(r, UINT64_MAX);
	if (!r->round.absent)
		return;
	if (is_end(log)) {
		reach_end(log, r->round.sync == r->sync);
		r->earliest_ns = clog_after_ns(log, log->options.batch_ns);
		r->latest_ns = clog_after_ns(log, clog_span_ns(log, IDLE_SPANS));
	} else if (r->next < r->round.committed || r->next < log->view.head.trimmed.entry) {
		on_hole(log);
	}
}

static bool wants_round(struct clog *log)
{
	struct clog_reader *r = &log->reader;

	if (r->buffered_bytes >= log->options.buffer_bytes || !clog_is_due(log, r->retry_ns))
		return false;
	if (r->next < log->view.head.committed.entry)
		return true;
	if (!is_open_ended(log)) {
		if (r->partial)
			clog_stop(log, CAIRN_LOG_DAMAGED);
		r->waiting = true;
		reach_end(log, (log->view.head.phase != CLOG_CLAIMED ||
				log->purpose == CLOG_FOR_REPAIR) &&
				       clog_has_passed(log, r->sync_barrier));
		if (r->hinted && !clog_is_mine(log))
			clog_barrier(log);
		r->hinted = false;
		return false;
	}
	if (!r->at_end)
		return true;
	if (clog_is_mine(log)) /* the end is decided, and later entries must not be read */
		return false;
	return clog_is_due(log, r->hinted || !r->waiting ? r->earliest_ns : r->latest_ns);
}

/* A backup may have read entries that the new writer discards. */
static void on_tenure(struct clog *log)
{
	struct clog_reader *r = &log->reader;

	r->tenure = log->view.tenure;
	r->found_hole = false;
	if (log->purpose == CLOG_FOR_BACKUP) {
		r->verified = log->view.head.committed;
		r->sync_reached = false;
	}
	drop_unverified(r);
}

void clog_read_run(struct clog *log)
{
	struct clog_reader *r = &log->reader;

	if (r->stage != STAGE_RECORDS || log->writer.active || r->round.pending != 0)
		return;
	if (r->tenure != log->view.tenure) {
		r->round.count = 0;
		on_tenure(log);
	}
	if (log->purpose != CLOG_FOR_APPLICATION) /* needs no records */
		r->position = UINT64_MAX;
	if (r->round.count != 0)
		take_round(log);
	if (r->round.barrier != 0 && clog_has_passed(log, r->round.barrier))
		finish_round(log);
	if (r->round.barrier != 0 || r->found_hole || log->stop != CAIRN_LOG_RUNNING)
		return;
	if (!(log->purpose == CLOG_FOR_BACKUP && r->sync_reached) && wants_round(log))
		begin_round(log);
	if (log->purpose == CLOG_FOR_BACKUP && r->sync_reached)
		clog_range_freeze(log);
}

/* ---- events ---------------------------------------------------------------------------------- */

static void next_record(struct clog_reader *r)
{
	struct clog_group *g = STAILQ_FIRST(&r->groups);
	uint32_t length;

	do {
		length = load_u32(g->data + g->offset);
		g->offset += CLOG_LENGTH_BYTES + length;
		g->position += length;
	} while (g->position <= r->position);
	length = (uint32_t)(g->position - r->position);
	r->event = (struct cairn_log_event) { .kind = CAIRN_LOG_EVENT_RECORD,
					      .data = { g->data + g->offset - length, length },
					      .position = r->position };
	r->position = g->position;
	if (g->offset < g->bytes)
		return;
	STAILQ_REMOVE_HEAD(&r->groups, link);
	r->buffered_bytes -= g->bytes;
	r->lent = g;
}

static bool is_synced(const struct clog *log)
{
	const struct clog_reader *r = &log->reader;

	return r->sync_wanted && r->sync_reached && r->position >= r->sync_position &&
	       (log->purpose != CLOG_FOR_BACKUP || r->stage == STAGE_IDLE);
}

static bool may_write(const struct clog *log)
{
	return log->claim.wanted && log->claim.probed && clog_is_mine(log) &&
	       log->view.head.phase == CLOG_OPEN && clog_read_is_caught_up(log) &&
	       log->reader.position == log->reader.verified.position;
}

static bool next_event(struct clog *log)
{
	struct clog_reader *r = &log->reader;

	if (clog_start_event(log))
		return true;
	if (r->stage < STAGE_RECORDS)
		return false;
	if (is_synced(log)) {
		r->sync_wanted = false;
		r->event = (struct cairn_log_event) { .kind = CAIRN_LOG_EVENT_SYNCED };
	} else if (!STAILQ_EMPTY(&r->groups)) {
		next_record(r);
		return true;
	} else if (may_write(log)) {
		clog_append_begin(log);
		r->event = (struct cairn_log_event) { .kind = CAIRN_LOG_EVENT_WRITER };
	} else {
		return false;
	}
	r->event.position = min_u64(r->position, r->verified.position);
	return true;
}

enum cairn_status clog_read(struct clog *log, const struct cairn_log_event **ret_event)
{
	free(log->reader.lent);
	log->reader.lent = NULL;
	if (clog_failure(log))
		return clog_failure(log);
	if (log->options.from == CAIRN_LOG_FROM_NOWHERE || log->writer.active || !next_event(log))
		return CAIRN_NOT_FOUND;
	clog_wake(log);
	*ret_event = &log->reader.event;
	return CAIRN_OK;
}
