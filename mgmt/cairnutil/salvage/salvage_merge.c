/* SPDX-License-Identifier: Apache-2.0 */
/* salvage_merge.c: chooses one version of each key, and reports what remains in doubt. */
#include <inttypes.h>

#include "mgmt/cairnutil/salvage/salvage_priv.h"
#include "replication/core/transfer/pieces.h"
#include "replication/core/txn/sequence.h"
#include "storage/body.h"

static bool is_raft(const struct salvage *s)
{
	return s->own.engine == ENGINE_RAFT;
}

/* ---- sources --------------------------------------------------------------------------------- */

/* Quarantining one log sets `forgot` in all logs of the node, although the others lack nothing. */
static bool lacks_writes(const struct salvage *s, const struct superblock *sb)
{
	bool explained = false;

	for (const struct salvage_source *other = s->sources; other; other = other->next) {
		if (!other->quarantined || other->scan.sb.node != sb->node)
			continue;
		if (other->scan.sb.stream == sb->stream)
			return sb->forgot;
		/* A leftover from before the node last became a member explains nothing. */
		explained |= !other->scan.sb.forgot &&
			     other->scan.sb.incarnation >= s->view.state.node[sb->node].incarnation;
	}
	return sb->forgot && (!explained || (sb->flags & SUPERBLOCK_JOINING));
}

/* The view identifies a node's disk by its first log. All logs of a node share an incarnation. */
static bool is_other_disk(const struct salvage *s, const struct superblock *sb)
{
	const uint32_t disk = s->view.state.node[sb->node].disk_id;

	for (const struct salvage_source *other = s->sources; other; other = other->next) {
		const struct superblock *first = &other->scan.sb;

		if (first->node == sb->node && first->stream == 0 &&
		    first->incarnation == sb->incarnation && disk != 0 &&
		    superblock_disk(first->disk_id) != disk)
			return true;
	}
	return false;
}

/* A gap may hide the view that excluded a node. The updates written in that view reveal it. */
static bool missed_view(const struct salvage *s, uint8_t node)
{
	for (uint8_t n = 0; n < NODES_MAX && !is_raft(s); n++)
		if (s->epoch[n] > max_u32(s->view.state.epoch, s->epoch[node]))
			return true;
	return false;
}

static bool is_member(const struct salvage *s, const struct superblock *sb)
{
	const struct membership_state *state = &s->view.state;

	return ((state->members | membership_standbys(state)) >> sb->node & 1) &&
	       sb->incarnation >= state->node[sb->node].incarnation && !lacks_writes(s, sb) &&
	       !is_other_disk(s, sb) && !missed_view(s, sb->node);
}

static void classify_sources(struct salvage *s)
{
	for (struct salvage_source *source = s->sources; source; source = source->next) {
		const struct membership_state *state = &source->view.state;

		source->member = is_member(s, &source->scan.sb);
		if (source->view.index != 0 && !membership_follows(state, &s->view.state) &&
		    !membership_follows(&s->view.state, state))
			s->summary.foreign = source->path;
	}
}

/* True if a current replica of the shard has no gap, so that no key can be missing. */
static bool is_complete(const struct salvage *s, uint16_t shard)
{
	for (const struct salvage_source *source = s->sources; source; source = source->next)
		if (source->replica[shard].current && source->replica[shard].gap_at == 0)
			return !s->tail_lost[shard];
	return false;
}

static void classify_replicas(struct salvage *s, uint16_t shard)
{
	bool member = false;

	for (struct salvage_source *source = s->sources; source; source = source->next) {
		struct salvage_replica *r = &source->replica[shard];

		r->current = source->member && salvage_has_shard(source, shard);
		member |= r->current;
		s->version_max[shard] = max_u64(s->version_max[shard], r->floor);
	}
	if (is_raft(s))
		salvage_raft_finish(s, shard);
	s->version_max[shard] = max_u64(s->version_max[shard], s->view.state.versions_above);
	s->summary.outdated_shards += !member;
	s->summary.incomplete_shards += !is_complete(s, shard);
}

/* ---- keys ------------------------------------------------------------------------------------ */

/* True if no lost record can have superseded this version. */
static bool is_confirmed(const struct salvage_version *v)
{
	return v->replica->current && !v->guessed &&
	       v->position > max_u64(v->replica->gap_at, v->replica->reset_at);
}

/*
 * An excluded Hermes node may hold a write that never committed. A rejoin invalidates that write,
 * but a gap may hide the invalidation.
 */
static bool may_be_uncommitted(const struct salvage *s, const struct salvage_version *v)
{
	const struct salvage_replica *r = v->replica;

	return !r->current ||
	       (!is_confirmed(v) && v->epoch < s->view.state.node[r->source->scan.sb.node].since);
}

/*
 * Returns the index up to which a Raft log without gaps overrules `v`. The entries at the end of
 * the log may have been replaced, so they overrule only what was computed from damaged logs.
 */
static uint64_t overruled_to(const struct salvage_raft *raft, const struct salvage_version *v)
{
	return v->executed && !is_confirmed(v) ? raft->applied : raft->committed_to;
}

/* `confirmed` is the best confirmed version of the same key, or NULL. */
static bool is_eligible(const struct salvage *s, const struct salvage_version *v,
			const struct salvage_version *confirmed)
{
	const struct salvage_replica *r = v->replica;

	/* Keys from before a reset are of use only if the catch-up after it did not finish. */
	if (v->position < r->reset_at && (is_raft(s) ? !r->raft.erased : r->current))
		return false;
	if (!confirmed || (is_confirmed(v) && !v->executed))
		return true;
	if (is_raft(s))
		return v->ts.version > overruled_to(&confirmed->replica->raft, v);
	return !may_be_uncommitted(s, v);
}

/* Returns whether the Raft log of `a` reaches further, or has more results, than that of `b`. */
static bool is_ahead(const struct salvage_version *a, const struct salvage_version *b)
{
	const struct salvage_raft *x = &a->replica->raft, *y = &b->replica->raft;

	return x->applied != y->applied ? x->applied > y->applied
					: x->committed_to > y->committed_to;
}

static const struct salvage_version *choose(const struct salvage *s, const struct salvage_key *key)
{
	const struct salvage_version *v, *confirmed = NULL, *best;

	for (v = key->versions; v; v = v->next)
		if (is_confirmed(v) && (!confirmed || is_ahead(v, confirmed)))
			confirmed = v;
	best = confirmed;
	for (v = key->versions; v; v = v->next) {
		int order = best ? op_ts_compare(v->ts, best->ts) : 1;
		bool is_certain = is_confirmed(v) && !v->executed &&
				  v->replica->raft.applied == confirmed->replica->raft.applied;

		if (is_eligible(s, v, confirmed) &&
		    (order > 0 || (order == 0 && (best->guessed || is_certain))))
			best = v;
	}
	return best;
}

/* True if a replica without gaps lacks the key, and may have collected its tombstone. */
static bool is_deleted_elsewhere(const struct salvage *s, const struct salvage_row *row,
				 const struct salvage_version *v)
{
	for (const struct salvage_source *source = s->sources; source; source = source->next) {
		const struct salvage_replica *r = &source->replica[v->replica->shard];
		uint64_t covered = is_raft(s)	? overruled_to(&r->raft, v)
				   : r->current ? r->floor
						: 0;

		if (!is_raft(s) && r->current && may_be_uncommitted(s, v))
			covered = UINT64_MAX;
		/* The version's own log would have any delete up to its applied index. */
		if (is_raft(s) && is_confirmed(v) && covered <= v->replica->raft.applied)
			continue;
		if (r->gap_at == 0 && v->ts.version <= covered &&
		    !salvage_keys_find(r, row->key, (uint16_t)row->key_bytes))
			return true;
	}
	return false;
}

static bool lacks_fragment(const struct salvage *s, const struct salvage_value *value)
{
	struct reference reference;

	return salvage_value_is_large(value, &reference) && !salvage_values_recover(s, &reference);
}

static enum salvage_verdict judge(const struct salvage *s, const struct salvage_row *row,
				  const struct salvage_version *v)
{
	bool deleted;

	if (v->value->flags & ENTRY_TOMBSTONE)
		return v->guessed ? SALVAGE_PRESUMED_DELETED : SALVAGE_ABSENT;
	deleted = is_deleted_elsewhere(s, row, v);
	if (deleted && is_raft(s))
		return SALVAGE_ABSENT;
	if (deleted && !is_confirmed(v))
		return SALVAGE_PRESUMED_DELETED;
	if (lacks_fragment(s, v->value))
		return SALVAGE_VALUE_LOST;
	return is_confirmed(v) && !deleted && !s->tail_lost[v->replica->shard] ? SALVAGE_CERTAIN
									       : SALVAGE_IN_DOUBT;
}

static void keep(struct salvage *s, struct salvage_key *key, uint32_t key_bytes,
		 const struct salvage_version *v)
{
	struct reference reference;

	key->chosen = v;
	s->bytes[v->replica->shard] +=
		round_up(RECORD_HEAD_BYTES + key_bytes + v->value->bytes, 8) +
		(salvage_value_is_large(v->value, &reference) ? body_log_bytes(reference.bytes)
							      : 0);
}

static void merge_key(struct salvage *s, const struct salvage_row *row)
{
	struct salvage_key *key = row->item;
	const struct salvage_version *v = choose(s, key);

	s->summary.rolled_back += key->damage == SALVAGE_ROLLED_BACK;
	s->summary.partial += key->damage == SALVAGE_PARTIAL;
	if (!v)
		return;
	key->verdict = judge(s, row, v);
	/* No client can check the record of a transaction. */
	if (v->executed && !lock_is_record(row->key, row->key_bytes) &&
	    (key->verdict == SALVAGE_CERTAIN || key->verdict == SALVAGE_ABSENT)) {
		key->verdict = key->verdict == SALVAGE_CERTAIN ? SALVAGE_IN_DOUBT
							       : SALVAGE_PRESUMED_DELETED;
		s->summary.executed++;
	}
	if (key->verdict != SALVAGE_CERTAIN && key->verdict != SALVAGE_IN_DOUBT) {
		s->summary.omitted += key->verdict != SALVAGE_ABSENT;
		return;
	}
	keep(s, key, row->key_bytes, v);
	s->summary.keys++;
	s->summary.in_doubt += key->verdict == SALVAGE_IN_DOUBT;
}

/*
 * A committed transaction's records are deleted only after its last unlock. If a key still has the
 * lock, a gap hides its unlock, and the resolver of the new cluster needs the records to repeat it.
 */
static void restore_records(struct salvage *s, const struct salvage_row *row)
{
	const struct salvage_version *v = ((const struct salvage_key *)row->item)->chosen;
	uint8_t name[LOCK_RECORD_KEY_BYTES];
	struct salvage_key *record;
	uint64_t holder;

	if (!v || lock_is_record(row->key, row->key_bytes))
		return;
	holder = value_lock((struct value) { v->value->data, v->value->bytes, v->value->flags })
			 .holder;
	for (uint8_t n = LOCK_RECORD_MAIN; holder != 0 && n < UINT8_MAX; n++) {
		lock_record_key(name, holder, (enum lock_record)n);
		record = salvage_table_find(&s->keys, name, sizeof(name));
		if (!record && n >= LOCK_RECORD_LISTS)
			return;
		if (!record) /* the lists do not follow the values directly */
			n = LOCK_RECORD_LISTS - 1;
		else if (!record->chosen && record->replaced &&
			 !lacks_fragment(s, record->replaced->value)) {
			record->verdict = SALVAGE_CERTAIN;
			keep(s, record, sizeof(name), record->replaced);
		}
	}
}

static void dissolve_record(struct salvage *s)
{
	const struct salvage_key *key =
		salvage_table_find(&s->keys, SEQUENCE_KEY, SEQUENCE_KEY_BYTES);
	const struct salvage_version *v = key && !is_raft(s) ? choose(s, key) : NULL;

	if (!v)
		return;
	salvage_sequence_dissolve(s, v, is_confirmed(v));
	for (v = key->replaced; v && s->summary.incomplete_shards != 0; v = v->next)
		if (!may_be_uncommitted(s, v) && v->position > v->replica->reset_at)
			salvage_sequence_dissolve(s, v, false);
}

const struct salvage_summary *salvage_merge(struct salvage *s,
					    const struct membership_state *initial)
{
	struct membership_node *self = &s->view.state.node[s->own.node];

	must(s->sources != NULL);
	s->view.state = *initial;
	salvage_read(s);
	classify_sources(s);
	if (s->summary.foreign)
		return &s->summary;
	for (uint16_t shard = 0; shard < s->own.shard_count; shard++)
		classify_replicas(s, shard);
	dissolve_record(s);
	salvage_txn_settle(s);
	for (const struct salvage_row *row = s->keys.first; row; row = row->next)
		if (!sequence_is_key(row->key, row->key_bytes))
			merge_key(s, row);
	for (const struct salvage_row *row = s->keys.first; row; row = row->next)
		restore_records(s, row);
	s->own.incarnation = max_u32(s->own.incarnation, max_u32(self->incarnation, self->floor));
	if (self->want == WANT_NONE)
		*self = initial->node[s->own.node];
	return &s->summary;
}

/* ---- report ---------------------------------------------------------------------------------- */

void salvage_print_key(FILE *out, const uint8_t *key, uint32_t bytes)
{
	for (uint32_t i = 0; i < bytes; i++)
		fprintf(out, key[i] >= ' ' && key[i] < 0x7f && key[i] != '\\' ? "%c" : "\\x%02x",
			key[i]);
	fputc('\n', out);
}

static void report_key(FILE *out, const char *label, const struct salvage_row *row)
{
	if (!label)
		return;
	fprintf(out, "%s\t", label);
	salvage_print_key(out, row->key, row->key_bytes);
}

void salvage_report(const struct salvage *s, FILE *out)
{
	static const char *const labels[] = { [SALVAGE_IN_DOUBT] = "in-doubt",
					      [SALVAGE_PRESUMED_DELETED] = "presumed-deleted",
					      [SALVAGE_VALUE_LOST] = "value-lost" };
	static const char *const damages[] = {
		[SALVAGE_ROLLED_BACK] = "rolled-back", [SALVAGE_PARTIAL] = "partial-transaction"
	};
	const struct salvage_row *row;

	for (const struct salvage_source *source = s->sources; source; source = source->next) {
		fprintf(out, "log\t%s\tnode %u, %s\n", source->path, source->scan.sb.node,
			source->member ? "member" : "outdated");
		for (row = source->gaps.first; row; row = row->next) {
			const struct salvage_gap *gap = row->item;

			if (!gap->skipped && !gap->repaired)
				continue;
			fprintf(out, "%s\t%s\t%" PRIu64 "\t%" PRIu64 "\n",
				gap->skipped ? "gap" : "repaired", source->path, gap->offset,
				gap->bytes);
		}
	}
	for (uint16_t shard = 0; shard < s->own.shard_count; shard++)
		if (!is_complete(s, shard))
			fprintf(out, "incomplete-shard\t%u\n", shard);
	for (row = s->keys.first; row; row = row->next) {
		const struct salvage_key *key = row->item;

		report_key(out, labels[key->verdict], row);
		report_key(out, damages[key->damage], row);
	}
}
