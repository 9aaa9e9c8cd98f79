/* SPDX-License-Identifier: Apache-2.0 */
/*
 * salvage_sequence.c: dissolves the sequence record (docs/design/transactions.md) into its parts.
 * A salvaged log has no tombstones, so a node that applied the record could undo later deletes.
 */
#include <stdlib.h>

#include "mgmt/cairnutil/salvage/salvage_priv.h"
#include "replication/core/slot.h"
#include "replication/core/transfer/pieces.h"
#include "replication/core/txn/part_tag.h"
#include "replication/core/txn/sequence.h"

/* ---- parts without a record ------------------------------------------------------------------ */

void salvage_sequence_index(struct salvage_source *source, const struct record *record)
{
	struct salvage *s = source->salvage;
	const uint64_t version = record->ts.version, tag = part_tag(s->own.cluster, version);

	if (record->kind != RECORD_UPDATE || !sequence_is_key(record->key, record->key_bytes))
		return;
	(void)salvage_table_get(&s->sequences, &tag, sizeof(tag), 1);
	s->sequence_last = max_u64(s->sequence_last, version);
	if (source->sequence_first == 0 || version < source->sequence_first)
		source->sequence_first = version;
}

/* Returns whether compaction may have dropped the record from the first log of the node. */
static bool predates_log(const struct salvage *s, uint8_t node, uint64_t tag)
{
	bool has_log = false;

	for (const struct salvage_source *source = s->sources; source; source = source->next) {
		if (source->scan.sb.node != node || source->scan.sb.stream != 0)
			continue;
		if (!part_tag_is_after(tag, source->sequence_first))
			return true;
		has_log = true;
	}
	return !has_log;
}

/*
 * All parts were durable before the next record was written. If the logs have lost only one record
 * since, it was the sequence record itself.
 */
void salvage_sequence_check(const struct salvage_replica *r, const struct record *update)
{
	struct salvage *s = r->source->salvage;
	const uint64_t tag = part_tag_of(s->own.cluster, update->request_id, update->base);
	const bool has_successor = !part_tag_is_after(tag, s->sequence_last);
	struct salvage_txn *txn;

	if (tag == 0 || update->moved || s->own.engine != ENGINE_HERMES ||
	    salvage_table_find(&s->sequences, &tag, sizeof(tag)) ||
	    (has_successor && (s->lost <= 1 || predates_log(s, r->source->scan.sb.node, tag))))
		return;
	txn = salvage_txn_get(s, 0, tag);
	txn->has_successor = has_successor;
	salvage_txn_note(txn, r, update);
}

/* ---- records without their parts ------------------------------------------------------------- */

/* Returns the length of the record, or 0 if some of it is lost. */
static uint32_t read_record(const struct salvage *s, const struct salvage_value *value,
			    uint8_t *out)
{
	struct reference r;

	if (!(value->flags & ENTRY_META)) {
		memcpy(out, value->data, value->bytes);
		return value->bytes;
	}
	if (!reference_decode(value->data, &r) || r.bytes > SEQUENCE_BYTES_MAX)
		return 0;
	return salvage_values_read(s, &r, out) ? r.bytes : 0;
}

/* Prefers a log of the node that supplied the record. Returns NULL if no log has the shard. */
static const struct salvage_replica *replica_for(const struct salvage *s, uint8_t node,
						 uint16_t shard)
{
	const struct salvage_replica *best = NULL;
	int best_rank = -1;

	for (const struct salvage_source *source = s->sources; source; source = source->next) {
		int rank = 2 * source->replica[shard].current + (source->scan.sb.node == node);

		if (salvage_has_shard(source, shard) && rank > best_rank) {
			best = &source->replica[shard];
			best_rank = rank;
		}
	}
	return best;
}

/* A gap may hide the part, and also a later update of its key, so the result is then a guess. */
static void add_part(struct salvage *s, const struct salvage_version *record, bool is_latest,
		     const struct sequence_part *part, uint32_t writer)
{
	const struct salvage_replica *r =
		replica_for(s, record->replica->source->scan.sb.node,
			    slot_shard_of_key(part->key, part->key_bytes, s->own.shard_count));
	const struct salvage_key *key = salvage_table_find(&s->keys, part->key, part->key_bytes);
	const struct record update = { .key = part->key,
				       .key_bytes = part->key_bytes,
				       .value = part->value.data,
				       .value_bytes = part->value.bytes,
				       .flags = part->value.flags,
				       .ts = { part->version, writer },
				       .epoch = record->epoch };

	for (const struct salvage_version *v = key ? key->versions : NULL; v; v = v->next)
		if ((v->replica == r || v->replica->current) &&
		    op_ts_compare(v->ts, update.ts) >= 0)
			return;
	/* Only the latest record keeps the tombstones of its keys from being collected (Q-PIN). */
	if (!r || (!is_latest && part->version <= r->floor &&
		   !salvage_keys_find(r, part->key, part->key_bytes)))
		return;
	salvage_keys_set(r, &update)->guessed = !is_latest || r->gap_at != 0;
}

void salvage_sequence_dissolve(struct salvage *s, const struct salvage_version *record,
			       bool is_latest)
{
	uint8_t *data = salvage_alloc(SEQUENCE_BYTES_MAX);
	struct sequence_head head = { 0 };
	struct sequence_part part;
	const uint8_t *in = data;

	if (sequence_is_valid(data, read_record(s, record->value, data)))
		in = sequence_get_head(data, &head);
	for (uint32_t i = 0; i < head.parts; i++) {
		in = sequence_get_part(in, &part);
		add_part(s, record, is_latest, &part, head.writer);
	}
	free(data);
}
