/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/shards/flush_guard.h"

#include "dataplane/shards/shards.h"
#include "replication/core/slot.h"
#include "replication/core/txn/program.h"
#include "replication/core/txn/replica_group.h"
#include "replication/replica.h"
#include "replication/replica_inspect.h"
#include "replication/replica_storage.h"

static struct flush_share *share_of(struct shards *s)
{
	return s->base->config.space ? &s->base->config.space[0].flush : &s->flush.unshared;
}

/* A copy that overlaps a change is repeated, because the period then changes again. */
static __attribute__((noinline)) void copy_rules(struct shards *s)
{
	struct flush_guard *g = &s->flush;

	g->period = share_of(s)->period;
	for (uint32_t i = 0; i < FLUSH_RULES_MAX; i++)
		g->rules[i] = share_of(s)->rules[i];
	for (uint16_t i = 0; i < s->base->shard_count; i++)
		replica_limits(s->base->own[i])->flush_rules = g->rules[0] != 0 ? g->rules : NULL;
}

uint64_t flush_guard_period(struct shards *s)
{
	if (s->flush.period != share_of(s)->period)
		copy_rules(s);
	return s->flush.period;
}

bool flush_guard_is_active(struct shards *s)
{
	return flush_guard_period(s) != 0 && s->flush.rules[0] != 0;
}

static void publish(struct shards *s)
{
	static const uint8_t key[] = FLUSH_MARKER_KEY;
	const uint32_t bytes = sizeof(key) - 1;
	struct replica *r =
		s->base->replica[slot_shard_of_key(key, bytes, s->base->sb.shard_count)];
	struct flush_share *share = share_of(s);
	struct flush_marker marker = { 0 };
	const struct entry *e;

	if (!r)
		return;
	e = store_find(s->store, store_hash(s->store, key, bytes), key, bytes);
	if (e && entry_exists(e) && value_is_timed(e->flags, entry_value(e)) &&
	    replica_left_ms(r, value_of_entry(e), s->base->now_ns) > 0) {
		struct value v = value_plain(value_of_entry(e));

		marker = flush_marker_decode(v.data, v.flags == 0 ? v.bytes : 0);
	}
	if (marker.stage != FLUSH_ENFORCED || marker.owner == 0)
		marker = (struct flush_marker) { 0 };
	if (marker.owner == share->owner)
		return;
	share->owner = 0;
	for (uint32_t i = 0; i < FLUSH_RULES_MAX; i++)
		share->rules[i] = marker.rules[i];
	share->period++;
	share->owner = marker.owner;
}

void flush_guard_housekeep(struct shards *s)
{
	publish(s);
	(void)flush_guard_period(s);
}

/* ---- refusals ---- */

bool flush_guard_refuses(struct shards *s, const struct wire_message *m)
{
	return flush_guard_is_active(s) && flush_rules_refuse(s->flush.rules, m);
}

/* MOVE and COPY could also carry old contents to a key that is not covered. */
static bool is_covered_edit(struct shards *s, const uint8_t *program, uint32_t bytes)
{
	bool is_hidden[PROGRAM_KEYS_MAX] = { false }, has_covered = false;
	struct program_head head;
	const uint8_t *in = program_get_head(program, &head);

	for (uint32_t i = 0; i < head.keys; i++) {
		const uint8_t *key;
		uint16_t key_bytes;

		in = program_get_key(in, &key, &key_bytes);
		is_hidden[i] = hidden_prefix_bytes(key, key_bytes) != 0;
		has_covered |= flush_rules_cover(s->flush.rules, key, key_bytes);
	}
	while (has_covered && in < program + bytes) {
		struct program_statement statement;

		in = program_get_statement(in, &statement);
		if (statement.kind > PROGRAM_GET && statement.kind != PROGRAM_DELETE &&
		    !is_hidden[statement.key])
			return true;
	}
	return false;
}

bool flush_guard_refuses_program(struct shards *s, const uint8_t *program, uint32_t bytes)
{
	return flush_guard_is_active(s) && is_covered_edit(s, program, bytes);
}

/* ---- reports ---- */

/* A leader can still propose an edit that has waited for a lock or for space. */
void flush_guard_on_apply(struct shards *s, uint16_t shard, const struct entry *e, bool is_edit)
{
	if (raft_role(replica_raft(s->base->replica[shard])) != RAFT_LEADER)
		return; /* it may be catching up, and only leaders report */
	s->flush.edits +=
		is_edit || (entry_exists(e) && replica_group_wrote(s->base->replica[shard], e) &&
			    flush_rules_cover(s->flush.rules, e->blob, e->key_bytes));
}

static void report_raft(struct shards *s, uint16_t shard, struct flush_report *report)
{
	const struct replica *r = s->base->replica[shard];
	const struct raft *raft = replica_raft(r);
	struct flush_drain *drain = &s->flush.drain[shard];

	if (drain->period != report->period)
		*drain = (struct flush_drain) { report->period, raft_last(raft) };
	if (raft_last(raft) - replica_status(r).unapplied < min_u64(drain->index, raft_last(raft)))
		report->owner = 0;
	s->observed = true;
	report->period += s->flush.edits;
	report->epoch = raft_term(raft);
	report->writer = writer_make(0, 1);
	report->nodes = raft_leader(raft) < NODES_MAX ? (uint8_t)(1u << raft_leader(raft)) : 0;
}

/* Returns whether a batch from before the period, or from a failed sequencer, may still commit. */
static bool has_earlier_batch(struct shards *s, const struct view *view, uint64_t period)
{
	const uint8_t *key = (const uint8_t *)SEQUENCE_KEY;
	const struct entry *e = store_find(s->store, store_hash(s->store, key, SEQUENCE_KEY_BYTES),
					   key, SEQUENCE_KEY_BYTES);
	uint8_t sequencer = view->members != 0 ? (uint8_t)__builtin_ctz(view->members) : 0;

	return (s->flush.has_batch && s->flush.batch_period != period) ||
	       (e && e->state != HERMES_VALID &&
		e->writer != writer_make(sequencer, view->incarnation[sequencer]));
}

static void report_hermes(struct shards *s, uint16_t shard, struct flush_report *report)
{
	const struct replica *r = s->base->replica[shard];
	const struct view *view = replica_view(r);
	struct wire_message request;

	if (shard == 0 && has_earlier_batch(s, view, report->period))
		report->owner = 0;
	for (uint32_t cursor = 0; report->owner != 0 && replica_next_rmw(r, &cursor, &request);)
		if (flush_guard_refuses(s, &request))
			report->owner = 0;
	report->epoch = view->epoch;
	report->writer = replica_scan_start(r).writer;
	report->nodes = view->members;
}

void flush_guard_report(struct shards *s, uint16_t shard, struct scan_answer *answer)
{
	struct flush_report report = { 0 };
	uint8_t encoded[FLUSH_REPORT_BYTES];

	publish(s);
	report.owner = share_of(s)->owner; /* first, because it is published last */
	report.period = flush_guard_period(s);
	(s->base->sb.engine == ENGINE_RAFT ? report_raft : report_hermes)(s, shard, &report);
	flush_report_encode(&report, encoded);
	scan_end_with_report(answer, encoded, sizeof(encoded));
}
