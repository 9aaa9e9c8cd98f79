/* SPDX-License-Identifier: Apache-2.0 */
/* Salvages Raft logs that disagree about the entry at an index, or about its result. */
#include "tests/unit/mgmt/salvage_rig.h"

#include "mgmt/cairnutil/salvage/survivor.h"
#include "replication/core/wire/raft_wire.h"
#include "replication/raft_shard/raft_shard_priv.h"

static uint16_t shard_of_key0(void)
{
	return slot_shard_of_key((const uint8_t *)"key0", 4, SHARDS);
}

/* Stops a new cluster. Returns a data entry with the position of the last entry of key0's shard. */
static struct raft_record stop_idle_cluster(void)
{
	struct raft_record end = { .kind = RAFT_RECORD_ENTRY, .entry.kind = RAFT_ENTRY_DATA };
	struct salvage *s;

	start_cluster(ENGINE_RAFT, 0);
	for (uint8_t n = 0; n < REPLICAS; n++)
		stop(n);
	restore_images();
	s = merge(3, true);
	end.entry.index = s->sources->replica[shard_of_key0()].raft.terms.last;
	end.entry.term = s->sources->replica[shard_of_key0()].raft.terms.last_term;
	salvage_destroy(s);
	return end;
}

static void append_raft(uint8_t node, uint8_t kind, struct raft_entry entry)
{
	struct record record;

	record_of_raft(&record, shard_of_key0(),
		       &(struct raft_record) { .kind = kind, .entry = entry });
	append_batch(node, &record, 1);
}

static void expect_committed(void)
{
	snprintf(expected[0], TEXT_BYTES, "committed");
	restore_images();
	salvage_destroy(merge(3, true));
	end_rig();
}

/* Both nodes are to catch up from node 2 after an unsafe recovery. Only one has the last write. */
static void entry_of_recovery_hides_no_write(void **state)
{
	uint8_t conf[RAFT_CONF_BYTES];

	(void)state;
	raft_conf_encode(conf, &(struct raft_conf) { .voters = 4 });
	for (uint8_t ahead = 0; ahead < 2; ahead++) {
		const struct raft_record end = stop_idle_cluster();

		for (uint8_t n = 0; n < 2; n++) {
			struct raft_record last = end;

			if (n == ahead)
				append_put_to(n, &last, 77, 0, "committed");
			append_raft(n, RAFT_RECORD_ENTRY,
				    (struct raft_entry) { .index = last.entry.index + 1,
							  .term = last.entry.term,
							  .kind = RAFT_ENTRY_CONF,
							  .data = conf,
							  .bytes = sizeof(conf) });
		}
		expect_committed();
	}
}

/* Node 1 receives the key that the entry after `end` wrote. */
static void receive_key(const struct raft_entry *end)
{
	struct record update = update_of("key0", end->index + 1);

	update.shard = shard_of_key0();
	update.value = (const uint8_t *)"committed";
	update.value_bytes = 9;
	append_batch(1, &update, 1);
}

/* Node 1 has received all keys of a snapshot of the two entries after `end`. */
static void end_snapshot(const struct raft_entry *end)
{
	static const uint8_t zeros[RAFT_SHARD_END_BYTES_SHORT];

	append_raft(1, RAFT_RECORD_USER,
		    (struct raft_entry) { .index = end->index + 2,
					  .term = RAFT_SHARD_RECORD_END,
					  .data = zeros,
					  .bytes = sizeof(zeros) });
}

static void receive_keys(const struct raft_entry *end)
{
	receive_key(end);
	end_snapshot(end);
}

static void append_snapshot(uint64_t index, uint32_t term)
{
	uint8_t conf[RAFT_CONF_BYTES];

	raft_conf_encode(conf, &(struct raft_conf) { .voters = 7 });
	append_raft(1, RAFT_RECORD_SNAPSHOT,
		    (struct raft_entry) {
			    .index = index, .term = term, .data = conf, .bytes = sizeof(conf) });
}

static void append_empty(uint8_t node, uint64_t index, uint32_t term)
{
	append_raft(node, RAFT_RECORD_ENTRY, (struct raft_entry) { .index = index, .term = term });
}

static void append_uncommitted(uint8_t node, struct raft_record last, uint32_t term, uint32_t count)
{
	last.entry.term = term;
	for (uint32_t i = 0; i < count; i++)
		append_put_to(node, &last, 77 + i, 0, "uncommitted");
}

/* Both nodes have uncommitted writes, of an earlier or a later term than node 1's snapshot. */
static void snapshot_replaces_entries(void **state)
{
	(void)state;
	for (uint32_t later = 0; later < 2; later++) {
		const struct raft_record end = stop_idle_cluster();

		for (uint8_t n = 0; n < 2; n++)
			append_uncommitted(n, end, end.entry.term + 2 * later, 2);
		receive_keys(&end.entry);
		append_snapshot(end.entry.index + 2, end.entry.term + 1);
		append_empty(1, end.entry.index + 3, end.entry.term + 3);
		expect_committed();
	}
}

/* The snapshot lacks the key that the replaced entries would have created. */
static void replaced_entries_create_no_key(void **state)
{
	const struct raft_record end = stop_idle_cluster();

	(void)state;
	for (uint8_t n = 0; n < 2; n++)
		append_uncommitted(n, end, end.entry.term, 2);
	end_snapshot(&end.entry);
	append_snapshot(end.entry.index + 2, end.entry.term + 1);
	restore_images();
	salvage_destroy(merge(3, true));
	end_rig();
}

/* The uncommitted write has a later term than the committed entries, which only node 2 has. */
static void snapshot_replaces_shorter_log(void **state)
{
	const struct raft_record end = stop_idle_cluster();

	(void)state;
	for (uint8_t n = 0; n < 2; n++) {
		append_uncommitted(n, end, end.entry.term + 2, 1);
		append_empty(2, end.entry.index + 1 + n, end.entry.term + 1);
	}
	end_snapshot(&end.entry);
	append_snapshot(end.entry.index + 2, end.entry.term + 1);
	append_empty(1, end.entry.index + 3, end.entry.term + 3);
	restore_images();
	salvage_destroy(merge(7, true));
	end_rig();
}

/* Node 1's uncommitted writes reach beyond its snapshot. A Raft snapshot or an entry refutes them.
 */
static void entries_after_snapshot_are_replaced(void **state)
{
	(void)state;
	for (uint32_t by_entry = 0; by_entry < 2; by_entry++) {
		const struct raft_record end = stop_idle_cluster();

		append_uncommitted(1, end, end.entry.term + (by_entry ? 0 : 2), 4);
		receive_keys(&end.entry);
		for (uint32_t i = 1; by_entry && i <= 3; i++)
			append_empty(1, end.entry.index + i, end.entry.term + 1);
		if (!by_entry)
			append_snapshot(end.entry.index + 2, end.entry.term + 1);
		expect_committed();
	}
}

/* Node 1 stops before it logs the snapshot's term, so nothing refutes the entries of node 0. */
static void snapshot_without_term_overrules_entries(void **state)
{
	const struct raft_record end = stop_idle_cluster();

	(void)state;
	append_uncommitted(0, end, end.entry.term, 2);
	receive_keys(&end.entry);
	expect_committed();
}

/* The keys are newer than the Raft snapshot. The entries that follow show their term. */
static void entry_after_snapshot_is_trusted(void **state)
{
	struct raft_record last = stop_idle_cluster();

	(void)state;
	end_snapshot(&last.entry);
	append_snapshot(++last.entry.index, last.entry.term);
	append_empty(1, ++last.entry.index, last.entry.term);
	append_put_to(1, &last, 77, 0, "committed");
	expect_committed();
}

static void expect_in_doubt(void)
{
	enum salvage_verdict verdict;
	struct salvage *s;

	restore_images();
	s = merge_unchecked(3);
	(void)salvaged(s, 0, &verdict);
	assert_int_equal(verdict, SALVAGE_IN_DOUBT);
	assert_int_equal(s->summary.incomplete_shards, 1);
	salvage_destroy(s);
	end_rig();
}

/* No log shows whether the last write of node 0 follows the snapshot or was replaced. */
static void entry_after_snapshot_without_term_is_reported(void **state)
{
	const struct raft_record end = stop_idle_cluster();

	(void)state;
	append_uncommitted(0, end, end.entry.term, 3);
	receive_keys(&end.entry);
	expect_in_doubt();
}

/* Node 1 stops while it receives a snapshot from the leader of a term that no entry has. */
static void entry_during_snapshot_is_reported(void **state)
{
	const struct raft_record end = stop_idle_cluster();
	struct record record;

	(void)state;
	append_uncommitted(0, end, end.entry.term, 2);
	record_of_raft(&record, shard_of_key0(),
		       &(struct raft_record) { .kind = RAFT_RECORD_HARD,
					       .term = end.entry.term + 1,
					       .vote = RAFT_NODE_NONE });
	append_batch(1, &record, 1);
	receive_key(&end.entry);
	expect_in_doubt();
}

static void expect_key0(uint32_t nodes, const char *value, enum salvage_verdict wanted)
{
	enum salvage_verdict verdict;
	struct salvage *s;

	restore_images();
	s = merge_unchecked(nodes);
	assert_string_equal(salvaged(s, 0, &verdict), value);
	assert_int_equal(verdict, wanted);
	salvage_destroy(s);
}

/* Logs the effects of the entries up to `last`. The last one may have been skipped. */
static void append_effects(uint8_t node, uint64_t first, uint64_t last, bool is_skipped)
{
	enum { EFFECT_FORGOTTEN = 5 }; /* as stored; see effects.c */
	uint8_t data[24] = { 0 };

	store_u64(data, first);
	store_u16(data + 8, (uint16_t)(last - first));
	store_u16(data + 10, EFFECT_FORGOTTEN);
	append_raft(node, RAFT_RECORD_USER,
		    (struct raft_entry) { .index = last,
					  .term = RAFT_SHARD_RECORD_EFFECTS,
					  .data = data,
					  .bytes = is_skipped ? sizeof(data) : 8 });
}

/* Node 1 has one key of a snapshot. Node 0 has, and may have applied, another entry at its index.
 */
static void unverified_entry_deletes_no_key(void **state)
{
	(void)state;
	for (uint32_t is_applied = 0; is_applied < 2; is_applied++) {
		const struct raft_entry end = stop_idle_cluster().entry;

		append_empty(0, end.index + 1, end.term);
		append_empty(1, end.index + 1, end.term);
		if (is_applied)
			append_effects(0, end.index + 1, end.index + 1, false);
		receive_key(&end);
		expect_committed();
	}
}

/* Both nodes have two writes. Only one node has their effects, which may differ from the guess. */
static void entry_is_in_doubt_until_a_log_has_its_effects(void **state)
{
	(void)state;
	for (uint32_t variant = 0; variant < 4; variant++) {
		const struct raft_record end = stop_idle_cluster();
		const bool is_skipped = variant & 2;

		for (uint8_t n = 0; n < 2; n++) {
			struct raft_record last = end;

			append_put_to(n, &last, 77, 0, "first");
			append_put_to(n, &last, 78, 0, "second");
		}
		expect_key0(3, "second", SALVAGE_IN_DOUBT);
		append_effects(variant & 1, end.entry.index + 1, end.entry.index + 2, is_skipped);
		expect_key0(3, is_skipped ? "first" : "second", SALVAGE_CERTAIN);
		end_rig();
	}
}

/* The last entry looks like a retry of the first, so executing it changes nothing. */
static void retry_without_effects_is_in_doubt(void **state)
{
	struct raft_record last = stop_idle_cluster();

	(void)state;
	append_put(&last, 77, 0, "retried");
	append_put(&last, 78, 0, "other");
	append_effects(0, last.entry.index - 1, last.entry.index, false);
	expect_key0(1, "other", SALVAGE_CERTAIN);
	append_put(&last, 77, 0, "retried");
	expect_key0(1, "other", SALVAGE_IN_DOUBT);
	end_rig();
}

static void delete_without_effects_is_reported(void **state)
{
	struct raft_record last = stop_idle_cluster();
	struct command del = { .type = WIRE_DEL,
			       .request_id = { 78, 1 },
			       .key = (const uint8_t *)"key0",
			       .key_bytes = 4 };
	uint8_t data[RAFT_ENTRY_BYTES_MAX];

	(void)state;
	append_put(&last, 77, 0, "deleted");
	del.seen = (uint32_t)last.entry.index++;
	last.entry.bytes = (uint16_t)shard_apply_encode(data, &del);
	last.entry.data = data;
	append_raft(0, RAFT_RECORD_ENTRY, last.entry);
	expect_key0(1, "", SALVAGE_PRESUMED_DELETED);
	append_effects(0, last.entry.index - 1, last.entry.index, false);
	expect_key0(1, "", SALVAGE_ABSENT);
	end_rig();
}

/* Node 1 stops while it receives a snapshot, and no log records the term of its sender. */
static void entry_over_snapshot_key_is_reported(void **state)
{
	const struct raft_record end = stop_idle_cluster();

	(void)state;
	append_uncommitted(0, end, end.entry.term, 2);
	receive_key(&end.entry);
	expect_key0(3, "uncommitted", SALVAGE_IN_DOUBT);
	end_rig();
}

/* As above, but the replaced entry does not name the key, and a gap follows the key. */
static void replaced_entry_hides_no_snapshot_key(void **state)
{
	const struct image *image = &images[1][0];

	(void)state;
	for (uint32_t has_older = 0; has_older < 2; has_older++) {
		struct raft_record last = stop_idle_cluster();
		enum salvage_verdict verdict;
		struct salvage *s;

		if (has_older) {
			append_put(&last, 77, 0, "older");
			append_effects(0, last.entry.index, last.entry.index, false);
		}
		append_empty(0, last.entry.index + 1, last.entry.term);
		receive_key(&last.entry);
		append_empty(1, last.entry.index + 9, 1000);
		index_images();
		for (uint32_t i = image->count - 2; i < image->count; i++)
			flip(image, image->record[i] + 8);
		s = merge_unchecked(3);
		assert_string_equal(salvaged(s, 0, &verdict), "committed");
		assert_int_equal(verdict, SALVAGE_IN_DOUBT);
		salvage_destroy(s);
		end_rig();
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(entry_of_recovery_hides_no_write),
		cmocka_unit_test(snapshot_replaces_entries),
		cmocka_unit_test(replaced_entries_create_no_key),
		cmocka_unit_test(snapshot_replaces_shorter_log),
		cmocka_unit_test(entries_after_snapshot_are_replaced),
		cmocka_unit_test(snapshot_without_term_overrules_entries),
		cmocka_unit_test(entry_after_snapshot_is_trusted),
		cmocka_unit_test(entry_after_snapshot_without_term_is_reported),
		cmocka_unit_test(entry_during_snapshot_is_reported),
		cmocka_unit_test(unverified_entry_deletes_no_key),
		cmocka_unit_test(entry_is_in_doubt_until_a_log_has_its_effects),
		cmocka_unit_test(retry_without_effects_is_in_doubt),
		cmocka_unit_test(delete_without_effects_is_reported),
		cmocka_unit_test(entry_over_snapshot_key_is_reported),
		cmocka_unit_test(replaced_entry_hides_no_snapshot_key),
	};

	create_images();
	return cmocka_run_group_tests(tests, NULL, NULL);
}
