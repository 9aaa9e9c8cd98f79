/* SPDX-License-Identifier: Apache-2.0 */
/* The invariants of a client's replicated logs. The labels are those of docs/design/logs.md. */
#include "dataplane/client/core/log/clog_priv.h"

static bool is_ordered(struct clog_place a, struct clog_place b)
{
	return a.entry <= b.entry && a.position <= b.position;
}

static bool is_same(struct clog_place a, struct clog_place b)
{
	return a.entry == b.entry && a.position == b.position;
}

static uint32_t count_busy(const uint8_t slot[CLOG_CHUNK_WINDOW])
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < CLOG_CHUNK_WINDOW; i++)
		count += slot[i] == SLOT_BUSY;
	return count;
}

static void check_head(const struct clog *log)
{
	const struct clog_view *v = &log->view;
	const struct clog_head *h = &v->head;
	const struct clog_chain *c = &log->chain;
	uint64_t first = h->last.first;

	/* A barrier names the next request at most, and only a finished request passes one. */
	must(v->wanted <= v->started + 1);
	must(v->seen + v->busy <= v->started);
	/* The head is read again: it has a request, or the log awaits a slot or a timer. */
	must(v->busy || !clog_has_slot(log, true) ||
	     log->client->core->owner_due_ns[CLIENT_OWNER_LOG] != 0);
	/* Trimming stays at or below the snapshot, whose position is committed (L6). */
	must(is_ordered(h->trimmed, h->snapshot.place));
	must(is_ordered(h->snapshot.place, h->committed));
	must(h->snapshot.position <= h->committed.position);
	/* The chain starts with the head's previous segment, and has no empty one. */
	must(c->count <= c->capacity);
	must((c->count != 0 ? c->segments[0].id : 0) == h->previous.id);
	for (uint32_t i = 0; i < c->count; first = c->segments[i++].first)
		must(c->segments[i].first < first);
}

static void check_reader(const struct clog_reader *r)
{
	struct clog_place end = r->verified;
	const struct clog_group *g;
	uint64_t bytes = 0;

	/* A round has at most one request for each of its slots. */
	must(r->round.pending <= r->round.count);
	must(r->round.count <= CLOG_WINDOW);
	for (g = STAILQ_FIRST(&r->groups); g; g = STAILQ_NEXT(g, link)) {
		/* Only verified groups are delivered (L4), and no record is delivered twice. */
		must(is_ordered(g->end, r->verified));
		must(g->end.position > r->position);
		bytes += g->bytes;
	}
	/* The count of buffered bytes, which stops the reading, is exact. */
	must(bytes == r->buffered_bytes);
	/* The unverified groups lead without a gap from `verified` to `fetched`. */
	for (g = STAILQ_FIRST(&r->unverified); g; g = STAILQ_NEXT(g, link)) {
		must(g->position == end.position);
		must(g->end.entry > end.entry);
		end = g->end;
	}
	must(is_same(end, r->fetched));
	/* The entries after those are in the partial group. */
	must(r->next == end.entry || (r->next > end.entry && r->partial));
}

static void check_entries(const struct clog *log)
{
	const struct clog_writer *w = &log->writer;
	const struct clog_entry *first = STAILQ_FIRST(&w->entries), *last = NULL, *e;
	uint64_t count = 0, busy = 0;

	for (e = STAILQ_FIRST(&w->entries); e; e = STAILQ_NEXT(e, link)) {
		/* The entries are consecutive. */
		must(e->number == first->number + count);
		/* Only the newest entry may grow, and only until it is sent (L2). */
		must(e->sealed || (e == w->newest && e->slot == SLOT_EMPTY));
		busy += e->slot == SLOT_BUSY;
		count++;
		last = e;
	}
	/* The counts of entries in flight and of buffered bytes are exact. */
	must(busy == w->in_flight);
	must(last == w->newest);
	must(w->buffered_bytes == count * min_u32(log->claim.value_bytes, CLOG_ENTRY_BYTES_MAX));
	/* The entries cover everything that is appended but not stored. */
	if (last && w->packed_entries != 0)
		must(last->number + 1 == w->appended.entry + w->packed_entries);
	else
		must(is_same(last ? last->end : w->stored, w->appended));
	/* The oldest entry is in flight, or awaits a timer or a slot. */
	must(!first || first->slot == SLOT_BUSY || log->client->now_ns < w->retry_ns ||
	     !clog_has_slot(log, true));
}

static void check_writer(const struct clog *log)
{
	const struct clog_writer *w = &log->writer;
	const struct clog_view *v = &log->view;

	/* Only a writer has entries or an unfinished snapshot. */
	must(w->active || (STAILQ_EMPTY(&w->entries) && !log->snapshots.current));
	if (!w->active)
		return;
	/* The latest known head is open, and its last segment is the writer's (L1, L3). */
	must(clog_is_mine(log));
	must(v->head.phase == CLOG_OPEN);
	must(v->head.last.id == log->claim.token);
	/* A record is appended, stored, checked against the head, committed and announced (L1). */
	must(is_ordered(w->stored, w->appended));
	must(is_ordered(w->checking, w->stored));
	must(is_ordered(w->committed, w->checking));
	must(is_ordered(v->head.committed, w->committed));
	/* A request for the head follows the stored records, and will commit them. */
	must(w->stored.entry == w->committed.entry || v->busy || v->wanted > v->seen);
	check_entries(log);
}

static void check_upload(const struct clog *log, const struct clog_upload *u)
{
	uint64_t chunks = clog_chunk_count(&u->snapshot);

	/* The count of chunks in flight, which keeps the buffer allocated, is exact. */
	must(u->in_flight == count_busy(u->slot));
	must(u->stored + u->in_flight <= chunks);
	/* A snapshot is published only when it is complete and its position is committed (L6). */
	must(!u->offered || (u->ended && u->placed && u->stored == chunks));
	must(!u->offered || u->snapshot.position <= log->writer.committed.position);
}

static void check_trim(const struct clog *log)
{
	const struct clog_trim *t = &log->trim;

	/* The head advances only after all pins are read (L7). */
	must(t->pins_pending == 0 || t->step == STEP_PINS);
	/* A sweep is a trim's last step, and owns its buffer only during that step. */
	must(!t->sweep || t->step == STEP_SWEEP);
	/* Only a stopped writer cleans up after a deletion. */
	must(!t->cleaning || log->stop != CAIRN_LOG_RUNNING);
}

static void check_requests(const struct clog *log)
{
	const struct clog_reader *r = &log->reader;
	const struct clog_upload *u = log->snapshots.current;
	uint32_t awaited = u ? u->in_flight : 0;

	for (u = SLIST_FIRST(&log->snapshots.finished); u; u = SLIST_NEXT(u, link))
		awaited += u->in_flight;
	for (uint32_t i = 0; i < log->client->core->shard_count; i++)
		awaited += log->lanes[i].busy;
	awaited += (uint32_t)(log->view.busy + log->claim.probing + log->chain.busy +
			      log->search.busy + log->pin.busy);
	awaited += r->round.pending + count_busy(r->round.slot) + log->writer.in_flight +
		   log->trim.pins_pending;
	/* Every part that awaits a result has a request. Only a sweep has further ones. */
	must(log->trim.sweep ? awaited <= log->requests : awaited == log->requests);
}

static void check_log(const struct clog *log)
{
	check_requests(log);
	check_trim(log);
	if (log->stop != CAIRN_LOG_RUNNING || log->closed)
		return;
	check_head(log);
	check_reader(&log->reader);
	check_writer(log);
	if (log->snapshots.current)
		check_upload(log, log->snapshots.current);
}

void clog_check(const struct clog_client *c)
{
	const struct clog *log;
	uint32_t requests = 0;

	for (log = TAILQ_FIRST(&c->logs); log; log = TAILQ_NEXT(log, link)) {
		requests += log->requests;
		/* A closed log remains only for its requests or its last sweep. */
		must(!log->closed || log->requests != 0 || log->trim.cleaning);
		/* A log of an earlier cluster or process is stopped (L8), and drops results. */
		if (log->identity != c->core->identity)
			must(log->stop != CAIRN_LOG_RUNNING);
		else
			check_log(log);
	}
	/* Each slot in use belongs to one log, and polls take at most half of all slots. */
	must(requests == c->used);
	must(c->polls <= min_u32(c->used, c->slots / 2));
	/* The free list is empty exactly when all slots are in use. */
	must((c->first_free == c->slots) == (c->used == c->slots));
}
