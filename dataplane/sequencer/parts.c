/* SPDX-License-Identifier: Apache-2.0 */
/* Installs this worker's parts of the sequence record, and validates them when it is committed. */
#include "dataplane/sequencer/sequencer_priv.h"

#include "replication/core/slot.h"
#include "replication/replica.h"

/* Overlaps the cache misses of all parts. Each pass reads what the previous one has fetched. */
static void prefetch(const struct sequencer *q)
{
	for (uint32_t i = 0; i < q->parts.count; i++)
		store_prefetch(q->store, q->own_parts[i].hash);
	for (uint32_t i = 0; i < q->parts.count; i++)
		(void)store_prefetch_entry(q->store, q->own_parts[i].hash);
	for (uint32_t i = 0; i < q->parts.count; i++)
		store_prefetch_blob(q->store, q->own_parts[i].hash);
}

static void load(struct sequencer *q, uint64_t serial)
{
	const uint8_t *record = q->board->record;
	struct parts *p = &q->parts;
	struct sequence_head head;
	const uint8_t *in = sequence_get_head(record, &head);

	*p = (struct parts) { serial, head.writer, .awaits_record = p->awaits_record };
	for (uint32_t i = 0; i < head.parts; i++) {
		struct own_part *own = &q->own_parts[p->count];
		struct sequence_part part;

		own->offset = (uint32_t)(in - record);
		in = sequence_get_part(in, &part);
		own->shard = slot_shard_of_key(part.key, part.key_bytes, q->base->sb.shard_count);
		if (!q->base->replica[own->shard])
			continue;
		own->hash = store_hash(q->store, part.key, part.key_bytes);
		p->count++;
	}
	prefetch(q);
	p->lacks = p->count != 0;
}

/* Decodes a part, and returns the entry of its key or NULL. */
static struct entry *look_up(struct sequencer *q, const struct own_part *own,
			     struct sequence_part *ret_part, struct op_ts *ret_ts)
{
	(void)sequence_get_part(q->board->record + own->offset, ret_part);
	*ret_ts = (struct op_ts) { ret_part->version, q->parts.writer };
	return store_find(q->store, own->hash, ret_part->key, ret_part->key_bytes);
}

/* The log does not show whether the record was committed, so its parts are pending again. */
static void mark(struct sequencer *q)
{
	struct parts *p = &q->parts;

	p->marked = true;
	p->lacks = false;
	for (const struct own_part *own = q->own_parts; own < q->own_parts + p->count; own++) {
		struct sequence_part part;
		struct op_ts ts;
		struct entry *e = look_up(q, own, &part, &ts);

		p->lacks |= !replica_sequence_mark(q->base->replica[own->shard], e, ts);
	}
	for (uint16_t i = 0; i < q->base->shard_count; i++)
		replica_sequence_note_record(q->base->own[i], q->board->record_version, false);
}

/*
 * A shadow keeps no tombstones for a record that it has not received yet (Q-PIN). If it may have
 * collected one that superseded this part, it joins again.
 */
static bool may_resurrect(struct sequencer *q, struct replica *r, const struct entry *e,
			  const struct sequence_part *part)
{
	return q->shards->fence.collected >= part->version && replica_sequence_role(r).shadow &&
	       !(e && replica_sequence_trusts(r, e));
}

static struct entry *adopt(struct sequencer *q, const struct own_part *own,
			   const struct sequence_part *part, struct op_ts ts)
{
	const struct sequence_step step = { SEQUENCE_INSTALL, .part = part, .ts = ts,
					    .index = q->board->record_version };
	struct reference r;
	struct entry *e;

	/* Q-RECORD-FIRST: the record precedes the part in this log, or is durable in worker 0's. */
	must_dbg(q->buffers || (q->board->record_order & STAGE_MASK) >= RECORD_INSTALL);
	if (part->body && reference_decode(part->value.data, &r) &&
	    !large_store(q->large, own->shard, &r, part->body))
		return NULL;
	e = sequencer_reserve(q, own->hash, part->key, part->key_bytes, part->value.bytes);
	if (e && sequencer_step(q, own->shard, e, &step))
		return e;
	shards_drop_unused(q->shards, e);
	return NULL;
}

static bool install_next(struct sequencer *q, bool may_log)
{
	const struct own_part *own = &q->own_parts[q->parts.installed];
	struct replica *r = q->base->replica[own->shard];
	struct sequence_part part;
	struct op_ts ts;
	struct entry *e = look_up(q, own, &part, &ts);

	if (!q->board->is_live && replica_sequence_predates(r, e, ts))
		return true; /* Q-KEEP */
	if (!replica_sequence_mark(r, e, ts)) {
		if (!may_log)
			return false;
		if (may_resurrect(q, r, e, &part)) {
			replica_retire(r);
			return false;
		}
		e = adopt(q, own, &part, ts);
		if (!e)
			return false;
	}
	q->parts.persist_seq = max_u64(q->parts.persist_seq, e->persist_seq);
	return true;
}

/* Returns what holds for all shards of this worker. */
static struct sequence_role role_of(const struct sequencer *q)
{
	struct sequence_role all = { .takes_part = true, .unverified = true };

	for (uint16_t i = 0; i < q->base->shard_count; i++) {
		struct sequence_role role = replica_sequence_role(q->base->own[i]);

		all.takes_part &= role.takes_part;
		all.unverified &= role.unverified;
	}
	return all;
}

/* Returns true when all parts are durable. */
static bool install(struct sequencer *q, enum record_stage stage)
{
	bool may_log = stage == RECORD_INSTALL || q->buffers; /* Q-RECORD-FIRST */
	struct sequence_role role = role_of(q);
	struct parts *p = &q->parts;

	if (stage == RECORD_MARK || !role.takes_part) {
		if (!p->marked)
			mark(q);
		return false;
	}
	while (p->installed < p->count && install_next(q, may_log))
		p->installed++;
	p->lacks = p->installed < p->count;
	q->shards->fence.blocks_views = p->lacks && !role.unverified;
	return !p->lacks && shards_is_durable(q->shards, p->persist_seq);
}

static bool release(struct sequencer *q)
{
	struct parts *p = &q->parts;

	p->lacks = false;
	if (p->released == 0)
		prefetch(q);
	for (; p->released < p->count; p->released++) {
		const struct own_part *own = &q->own_parts[p->released];
		struct sequence_step step = { SEQUENCE_VALIDATE, .is_live = q->board->is_live };
		struct sequence_part part;
		struct entry *e = look_up(q, own, &part, &step.ts);

		if (!e || !entry_is_pending(e))
			continue;
		if (e->persist_seq > q->shards->log->durable &&
		    replica_sequence_is_fetching(q->base->replica[own->shard]))
			return false;
		if (!sequencer_step(q, own->shard, e, &step))
			return false;
	}
	return true;
}

/* A disk that has lost the record may serve old values of its keys until shard 0 has it again. */
static void pass_on_verification(struct sequencer *q)
{
	const struct sequence_step verify = { .verb = SEQUENCE_VERIFY };
	bool awaits = q->board->awaits_record;

	if (awaits == q->parts.awaits_record)
		return;
	for (uint16_t i = 0; i < q->base->shard_count; i++) {
		struct replica *r = q->base->own[i];

		replica_limits(r)->awaits_record = awaits && q->base->shard[i] != 0;
		if (!awaits)
			replica_sequence_note_record(r, q->board->record_version, true);
		if (!awaits && replica_sequence_role(r).unverified &&
		    !sequencer_step(q, q->base->shard[i], NULL, &verify))
			return;
	}
	q->parts.awaits_record = awaits;
}

/* Such a shard takes no INVs, because it could reject one by sending the part (Q-ORPHAN). */
static bool lacks_record(const struct sequencer *q)
{
	for (uint16_t i = 0; i < q->base->shard_count; i++)
		if (replica_sequence_lacks_record(q->base->own[i]))
			return true;
	return false;
}

void parts_poll(struct sequencer *q)
{
	_Atomic uint64_t *report = &q->board->reports[q->base->config.worker_index].record;
	uint64_t order = q->board->record_order, serial = order >> STAGE_BITS;
	enum record_stage stage = (enum record_stage)(order & STAGE_MASK);
	uint64_t done = sequencer_word(serial, stage == RECORD_RELEASE ? stage : RECORD_INSTALL);
	struct fence *f = &q->shards->fence;

	pass_on_verification(q);
	f->blocks_views = false;
	if (serial != q->parts.serial)
		load(q, serial);
	if (serial != 0 && *report != done) {
		if (stage == RECORD_RELEASE ? release(q) : install(q, stage))
			sequencer_post(q, report, done);
		else
			sequencer_retry(q);
	}
	f->lacks_parts = q->parts.lacks || lacks_record(q);
	f->record_order = order;
}
