/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Worker 0 of every node follows the sequence record in its store. It has all workers install the
 * parts, lets the engine acknowledge the record when they are durable, and has them validated when
 * the record is committed. A record that has a successor is committed too.
 */
#include "dataplane/sequencer/sequencer_priv.h"

#include "dataplane/log/integrity.h"
#include "replication/replica.h"
#include "replication/replica_inspect.h"

#define RECORD_UNREADABLE UINT32_MAX

static bool all_report(const struct sequencer *q, enum record_stage stage)
{
	for (uint16_t w = 0; w < q->base->config.worker_count; w++)
		if (q->board->reports[w].record != sequencer_word(q->record.serial, stage))
			return false;
	return true;
}

static void order(struct sequencer *q, enum record_stage stage)
{
	q->record.stage = stage;
	sequencer_post(q, &q->board->record_order, sequencer_word(q->record.serial, stage));
}

/* ---- reading a new record -------------------------------------------------------------------- */

/* No client reads a record, so its body need not linger once it is superseded. */
static void drop_old_body(struct sequencer *q)
{
	struct log *log = q->shards->log;
	uint32_t body = body_find(log->bodies, q->record.body_name);

	if (body != BODY_NONE && body_at(log->bodies, body)->owner == BODY_NO_OWNER &&
	    !body_at(log->bodies, body)->coming && !q->base->failed &&
	    space_fits(log, 1, APPEND_NEW))
		log_body_drop(log, body);
	q->record.body_name = (struct op_ts) { 0, 0 };
}

/* Copies a record to the board. Returns its length, 0 if it is none, or RECORD_UNREADABLE. */
static uint32_t record_copy(struct sequencer *q, struct value value)
{
	uint8_t *out = q->board->record;
	const struct bodies *bodies = q->shards->log->bodies;
	struct reference r;
	uint32_t body;

	if (!(value.flags & ENTRY_META)) {
		memcpy(out, value.data, value.bytes);
		return value.bytes;
	}
	if (!reference_decode(value.data, &r) || r.bytes > SEQUENCE_BYTES_MAX)
		return 0;
	body = body_find(bodies, r.name);
	if (body == BODY_NONE || !body_is_whole(bodies, body) ||
	    body_at(bodies, body)->is_corrupt || body_at(bodies, body)->is_spilled)
		return RECORD_UNREADABLE;
	for (uint32_t piece = 0; piece < pieces_of(r.bytes); piece++) {
		integrity_check_piece(q->shards->log, body, piece);
		memcpy(out + (size_t)piece * PIECE_BYTES, body_piece(bodies, body, piece),
		       piece_length(r.bytes, piece));
	}
	q->record.body_name = r.name;
	return r.bytes;
}

static void keep_results(struct sequencer *q, const uint8_t *in, const struct sequence_head *head)
{
	struct sequence_result result;
	struct sequence_part part;

	for (uint32_t i = 0; i < head->parts && head->results != 0; i++)
		in = sequence_get_part(in, &part);
	for (uint32_t i = 0; i < head->results; i++) {
		in = sequence_get_result(in, &result);
		results_add(&q->shards->results, &result);
	}
}

/*
 * A malformed record has no parts, on every node alike. A node whose own copy is corrupt may lack
 * parts that the others have, so it joins again unless it is the only member.
 */
static void publish(struct sequencer *q, const struct entry *e, bool trusted)
{
	struct replica *shard = q->base->replica[0];
	struct record_follower *c = &q->record;
	struct sequence_head head = { 0 };
	uint32_t bytes;

	if (c->body_name.version != 0)
		drop_old_body(q);
	integrity_check(q->shards->log, e);
	bytes = record_copy(q, value_of_entry(e));
	if (bytes == RECORD_UNREADABLE && replica_view(shard)->members != 1u << q->base->sb.node) {
		if (trusted)
			replica_retire(shard);
		sequence_put_head(q->board->record, &head);
		return;
	}
	if (!sequence_is_valid(q->board->record, bytes))
		sequence_put_head(q->board->record, &head);
	q->board->is_live = replica_sequence_is_live(shard, entry_ts(e));
	keep_results(q, sequence_get_head(q->board->record, &head), &head);
	q->board->record_version = e->version;
	c->ts = entry_ts(e);
	c->serial++;
	c->applied = false;
	c->parts = head.parts;
	c->lowest = head.parts != 0 ? head.lowest : UINT64_MAX;
	c->stage = RECORD_MARK;
}

/* ---- following it ---------------------------------------------------------------------------- */

/*
 * Another worker's log must never hold a part without the record (Q-RECORD-FIRST). A record from
 * before a restart may also be older than the keys, if this log has lost its tail. Those workers
 * therefore apply it only after reconciliation has shown that it is the latest.
 */
static bool may_install_elsewhere(const struct sequencer *q, const struct entry *e, bool unverified)
{
	const struct view *v = replica_view(q->base->replica[0]);
	bool is_recent = e->persist_seq != 0 && writer_node(e->writer) < NODES_MAX &&
			 v->incarnation[writer_node(e->writer)] == writer_incarnation(e->writer);

	return e->persist_seq <= q->shards->log->durable && (!unverified || is_recent);
}

static void apply(struct sequencer *q, struct entry *e, bool unverified)
{
	const struct sequence_step applied = { SEQUENCE_APPLIED, .ts = q->record.ts };
	struct record_follower *c = &q->record;

	if (c->stage == RECORD_MARK) {
		q->board->pinned = min_u64(c->lowest, c->previous_lowest); /* Q-PIN */
		if (e->base & BASE_COMBINED) /* a barrier may still lose to another record */
			c->previous_lowest = c->lowest;
	}
	if (c->stage != RECORD_INSTALL)
		order(q, may_install_elsewhere(q, e, unverified) ? RECORD_INSTALL : RECORD_LOCAL);
	parts_poll(q);
	c->applied = all_report(q, RECORD_INSTALL) && sequencer_step(q, 0, e, &applied);
}

static void follow(struct sequencer *q, struct entry *e, bool unverified)
{
	const struct sequence_step replay = { .verb = SEQUENCE_REPLAY };

	if (!q->record.applied)
		apply(q, e, unverified);
	if (!q->record.applied)
		return;
	if (e->state == HERMES_VALID) {
		q->board->pinned = q->record.previous_lowest = q->record.lowest;
		order(q, RECORD_RELEASE);
	} else if (e->state == HERMES_INVALID && e->op == OP_NONE && !unverified) {
		(void)sequencer_step(q, 0, e, &replay);
	}
}

static void finish_release(struct sequencer *q)
{
	if (q->record.stage != RECORD_RELEASE)
		return;
	parts_poll(q);
	if (all_report(q, RECORD_RELEASE))
		q->record.stage = RECORD_IDLE;
}

void record_poll(struct sequencer *q)
{
	struct sequence_role role = replica_sequence_role(q->base->replica[0]);
	struct record_follower *c = &q->record;
	struct entry *e = sequencer_record(q);
	bool trusted, awaits;

	q->shards->fence.record_changed = false;
	c->exists = e && entry_exists(e);
	trusted = c->exists && role.takes_part && replica_sequence_trusts(q->base->replica[0], e);
	if (c->ts.version != 0 && !(c->exists && op_ts_same(c->ts, entry_ts(e)))) {
		if (!trusted || op_ts_compare(entry_ts(e), c->ts) < 0)
			q->board->is_live = false; /* it is gone, and need not be committed */
		c->ts = (struct op_ts) { 0, 0 };
		if (c->stage != RECORD_IDLE)
			order(q, RECORD_RELEASE);
	}
	finish_release(q);
	if (c->stage == RECORD_IDLE && c->exists && c->ts.version == 0)
		publish(q, e, trusted);
	if (c->stage == RECORD_MARK && !trusted)
		order(q, RECORD_MARK);
	else if (trusted && c->stage != RECORD_IDLE && c->stage != RECORD_RELEASE)
		follow(q, e, role.unverified);
	finish_release(q);
	/* A disk that has no record may have lost the first ones. */
	c->verified |= role.takes_part && !role.unverified &&
		       (!c->exists || (trusted && c->applied && c->ts.version != 0));
	awaits = !c->verified;
	if (q->board->awaits_record != awaits) {
		q->board->awaits_record = awaits;
		q->board->changes++;
		q->base->news = true;
	}
	parts_poll(q);
	q->shards->fence.blocks_views |= trusted && c->ts.version == 0;
	/* The end of reconciliation wakes no one. */
	if (c->stage != RECORD_IDLE || (awaits && role.takes_part))
		sequencer_retry(q);
}
