/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_salvage.c [SEEDS [FROM]]: three nodes run a random workload, mostly until the logs wrap.
 * Copies of the logs are then damaged in many ways and salvaged. A key that the salvage does not
 * report must have its last acknowledged value, and a node must serve the result.
 */
#include "tests/unit/mgmt/salvage_rig.h"

#include <unistd.h>

#include "mgmt/cairnutil/salvage/survivor.h"
#include "replication/core/txn/part_tag.h"
#include "replication/core/txn/sequence.h"
#include "replication/core/wire/raft_wire.h"
#include "replication/raft_shard/raft_shard_priv.h"

static _Alignas(BLOCK_BYTES) uint8_t scratch[BLOCK_BYTES];
static uint32_t seeds = 3, from = 1;

static void random_damage(uint8_t engine, uint64_t seed)
{
	const bool stale = seed / 2 % 2 != 0;
	struct salvage *s;

	make_history(engine, seed, stale);
	index_images();
	salvage_destroy(merge(1, true));
	salvage_destroy(merge(stale ? 3 : 2, true));
	for (uint32_t trial = 0; trial < TRIALS; trial++) {
		const bool one_intact = trial % 3 == 0;

		restore_images();
		for (uint32_t n = one_intact; n < REPLICAS; n++)
			for (uint32_t i = rnd(3); i < 3; i++)
				damage(&images[n][rnd(rig.workers)]);
		/* Without any record of the later writes, a stale log would look current. */
		if (rnd(8) == 0 && (one_intact || !stale))
			assert_int_equal(
				ftruncate(images[2][0].fd, LOG_OFFSET + rnd(LOG_BYTES / 2)), 0);
		salvage_destroy(merge((one_intact || rnd(2) ? 1 : 4) | rnd(8), one_intact));
	}
	s = merge(7, false);
	serve(s);
	salvage_destroy(s);
	end_rig();
}

static void random_damage_hermes(void **state)
{
	(void)state;
	for (uint32_t seed = from; seed < from + seeds; seed++)
		random_damage(ENGINE_HERMES, seed);
}

static void random_damage_raft(void **state)
{
	(void)state;
	for (uint32_t seed = from; seed < from + seeds; seed++)
		random_damage(ENGINE_RAFT, seed);
}

/* Each node loses the current value of another key. Only the merge has them all. */
static void logs_repair_each_other(void **state)
{
	(void)state;
	for (uint8_t engine = ENGINE_HERMES; engine <= ENGINE_RAFT; engine++) {
		struct salvage *s;

		start_cluster(engine, 0);
		for (uint32_t k = 0; k < KEYS; k++) {
			snprintf(expected[k], TEXT_BYTES, "current-%02u", k);
			assert_int_equal(request(0, WIRE_PUT, k, expected[k]), STATUS_OK);
		}
		turn(30 * MS);
		restore_images();
		for (uint8_t n = 0; n < REPLICAS; n++) {
			const uint8_t *log = sim_disk_image(rig.node[n].disk[0]);
			const uint8_t *at =
				memmem(log, LOG_BYTES, expected[5 + n], strlen(expected[5 + n]));

			assert_non_null(at);
			flip(&images[n][0], (uint64_t)(at - log));
		}
		s = merge(1, false);
		assert_int_equal(s->summary.keys, KEYS - 1);
		assert_in_range(s->summary.in_doubt - s->summary.executed, 1, 5);
		salvage_destroy(s);
		s = merge(7, true);
		assert_int_equal(s->summary.repaired, REPLICAS);
		salvage_destroy(s);
		end_rig();
	}
}

/* An unresolved `since` would turn a shadow into a standby in the next view. */
static void logged_view_resolves_its_index(void **state)
{
	struct membership_state proposed = { .epoch = UINT32_MAX, .members = 1, .shadows = 2 };
	uint8_t data[MEMBERSHIP_STATE_BYTES];
	struct raft_record entry = {
		.kind = RAFT_RECORD_ENTRY,
		.entry = { .index = 9, .term = 2, .kind = RAFT_ENTRY_DATA, .data = data },
	};
	struct logged_view view = { 0 };
	struct record record;

	(void)state;
	proposed.copies_min = 1;
	for (uint8_t n = 0; n < 2; n++)
		proposed.node[n] = (struct membership_node) { .want = WANT_DATA, .incarnation = 1 };
	proposed.node[0].since = 4;
	proposed.node[1].since = UINT32_MAX;
	entry.entry.bytes = membership_state_encode(data, &proposed);
	record_of_raft(&record, RECORD_SHARD_VIEW, &entry);
	assert_true(logged_view_add(&view, &record));
	assert_int_equal(view.state.epoch, 9);
	assert_int_equal(view.state.node[0].since, 4);
	assert_int_equal(view.state.node[1].since, 9);
}

static void corrupt_new_views(void *context, const struct wal_scan_item *item)
{
	struct logged_view view = { 0 };

	if (logged_view_add(&view, &item->record) && view.state.members == 5)
		flip(context, item->offset + RECORD_HEAD_BYTES);
}

/* The stale node's log is intact, and the only record of its exclusion is corrupt. */
static void gap_hides_exclusion(void **state)
{
	struct wal_scan scan;
	struct salvage *s;

	(void)state;
	make_history(ENGINE_HERMES, 6, true);
	restore_images();
	assert_int_equal(wal_scan_open(&scan, images[0][0].path), 0);
	wal_scan_walk(&scan, corrupt_new_views, &images[0][0]);
	wal_scan_close(&scan);
	s = merge(3, false);
	assert_int_equal(s->view.state.members, 7);
	assert_false(s->sources->next->member);
	salvage_destroy(s);
	end_rig();
}

/* A follower's intact log must not hide that another member lost its last entries. */
static void gap_hides_raft_tail(void **state)
{
	struct image *image = &images[0][0];
	struct salvage *s;
	uint32_t before;

	(void)state;
	start_cluster(ENGINE_RAFT, 0);
	run_workload(KEYS);
	turn(30 * MS);
	index_images();
	before = image->count;
	sim_disk_keep(rig.node[1].disk[0]);
	run_workload(KEYS);
	turn(30 * MS);
	stop(1);
	sim_disk_put_back(rig.node[1].disk[0]);
	index_images();
	for (uint32_t i = before; i < image->count; i++)
		flip(image, image->record[i] + 8);
	s = merge(3, false);
	assert_int_equal(s->summary.in_doubt, s->summary.keys);
	salvage_destroy(s);
	end_rig();
}

/* A key from an unfinished snapshot proves that the node's other keys may be stale. */
static void unfinished_snapshot(void **state)
{
	const struct record update = update_of("from-donor", 9000);
	struct salvage *s;

	(void)state;
	make_history(ENGINE_RAFT, 6, true);
	append_batch(0, &update, 1);
	restore_images();
	s = merge(1, false);
	assert_int_equal(s->summary.incomplete_shards, 1);
	salvage_destroy(s);
	end_rig();
}

/* The record's first part was never logged, and its second was deleted later. */
static void sequence_record_is_dissolved(void **state)
{
	uint8_t value[VALUE_BYTES_MAX], *end;
	struct record records[] = { update_of(key_name(1), 9001),
				    { .key = (const uint8_t *)SEQUENCE_KEY,
				      .key_bytes = SEQUENCE_KEY_BYTES,
				      .value = value,
				      .ts = { 64, 1 } } };
	struct salvage *s;

	(void)state;
	end = sequence_put_head(value, &(struct sequence_head) { .parts = 2, .writer = 1 });
	for (uint32_t k = 0; k < 2; k++)
		end = sequence_put_part(end,
					&(struct sequence_part) { (const uint8_t *)key_name(k),
								  4,
								  { (const uint8_t *)"part", 4, 0 },
								  .version = 9000 });
	records[0].flags = ENTRY_TOMBSTONE;
	records[0].shard = slot_shard_of_key(records[0].key, 4, SHARDS);
	records[1].value_bytes = (uint16_t)(end - value);
	start_cluster(ENGINE_HERMES, 0);
	for (uint8_t n = 0; n < REPLICAS; n++)
		stop(n);
	append_batch(0, records, ARRAY_LEN(records));
	restore_images();
	snprintf(expected[0], TEXT_BYTES, "part");
	s = merge(1, true);
	assert_int_equal(s->summary.keys, 1);
	serve(s);
	salvage_destroy(s);
	end_rig();
}

/* A repaired record does not vouch for the valid but obsolete record after it. */
static void stale_sector(void **state)
{
	const struct record obsolete = update_of("deleted", 2);
	const struct image *image = &images[0][0];
	struct record updates[20];
	uint8_t bytes[RECORD_BYTES_MAX];
	const uint32_t length = record_encode(bytes, &obsolete);
	const struct salvage_key *key;
	struct salvage *s;

	(void)state;
	make_history(ENGINE_HERMES, 6, true);
	for (uint32_t i = 0; i < ARRAY_LEN(updates); i++)
		updates[i] = update_of("current", 2);
	append_batch(0, updates, ARRAY_LEN(updates));
	index_images();
	flip(image, image->record[image->count - 3] + RECORD_HEAD_BYTES);
	assert_int_equal(pwrite(image->fd, bytes, length, (off_t)image->record[image->count - 2]),
			 length);
	s = merge(1, false);
	key = salvage_table_find(&s->keys, obsolete.key, obsolete.key_bytes);
	assert_int_equal(s->summary.repaired, 1);
	assert_int_equal(key->verdict, SALVAGE_IN_DOUBT);
	salvage_destroy(s);
	end_rig();
}

/* A gap may hide a lock, so a later PUT without an effects record may have been refused. */
static void gap_hides_lock(void **state)
{
	const struct image *image = &images[0][0];
	enum salvage_verdict verdict;
	struct superblock sb;
	struct salvage *s;
	uint32_t before;

	(void)state;
	start_cluster(ENGINE_RAFT, 0);
	index_images();
	before = image->count;
	assert_int_equal(request(0, WIRE_PUT, 0, "lost"), STATUS_OK);
	turn(30 * MS);
	snprintf(expected[0], TEXT_BYTES, "last");
	assert_int_equal(request(0, WIRE_PUT, 0, expected[0]), STATUS_OK);
	stop(0);
	for (uint32_t locks = 0; locks < 2; locks++) {
		assert_int_equal(superblock_read(rig.node[0].disk[0], scratch, &sb), 0);
		sb.features |= locks ? FEATURE_LOCKS : 0;
		index_images();
		sb.generation += SUPERBLOCK_COPIES;
		superblock_encode(scratch, &sb);
		assert_int_equal(pwrite(image->fd, scratch, BLOCK_BYTES,
					(off_t)(sb.generation % SUPERBLOCK_COPIES * BLOCK_BYTES)),
				 BLOCK_BYTES);
		flip(image, image->record[before] + 8);
		s = merge(1, false);
		assert_string_equal(salvaged(s, 0, &verdict), "last");
		assert_int_equal(verdict, SALVAGE_IN_DOUBT);
		assert_int_equal(s->summary.executed, !locks);
		salvage_destroy(s);
	}
	end_rig();
}

/* The shard skipped an entry as a possible duplicate. Its retry is the last entry of the log. */
static void retry_of_skipped_entry(void **state)
{
	enum { EFFECT_FORGOTTEN = 5 }; /* as stored; see effects.c */
	struct command put = { .type = WIRE_PUT,
			       .request_id = { 77, 1 },
			       .key = (const uint8_t *)"key0",
			       .key_bytes = 4,
			       .value = (const uint8_t *)"retried",
			       .value_bytes = 7 };
	const uint16_t shard = slot_shard_of_key(put.key, put.key_bytes, SHARDS);
	struct raft_record entry = { .kind = RAFT_RECORD_ENTRY, .entry.kind = RAFT_ENTRY_DATA };
	struct raft_record effects = { .kind = RAFT_RECORD_USER };
	uint8_t command[RAFT_ENTRY_BYTES_MAX], exceptions[24] = { 0 };
	struct record records[2];
	struct salvage *s;

	(void)state;
	start_cluster(ENGINE_RAFT, 0);
	stop(0);
	restore_images();
	s = merge(1, true);
	entry.entry.index = s->sources->replica[shard].raft.terms.last + 1;
	entry.entry.term = s->sources->replica[shard].raft.terms.last_term;
	salvage_destroy(s);

	put.seen = (uint32_t)entry.entry.index - 1;
	entry.entry.bytes = (uint16_t)shard_apply_encode(command, &put);
	entry.entry.data = command;
	record_of_raft(&records[0], shard, &entry);
	store_u64(exceptions, entry.entry.index);
	store_u16(exceptions + 10, EFFECT_FORGOTTEN);
	effects.entry = (struct raft_entry) { .index = entry.entry.index,
					      .term = RAFT_SHARD_RECORD_EFFECTS,
					      .bytes = sizeof(exceptions),
					      .data = exceptions };
	record_of_raft(&records[1], shard, &effects);
	append_batch(0, records, 2);
	restore_images();
	salvage_destroy(merge(1, true));

	entry.entry.index++;
	record_of_raft(&records[0], shard, &entry);
	append_batch(0, records, 1);
	restore_images();
	snprintf(expected[0], TEXT_BYTES, "retried");
	salvage_destroy(merge(1, true));
	end_rig();
}

/* The write of a transaction counts only if the log also has its result. */
static void group_without_effects(void **state)
{
	const uint16_t shard = slot_shard_of_key((const uint8_t *)"key0", 4, SHARDS);

	(void)state;
	for (uint32_t is_complete = 0; is_complete < 2; is_complete++) {
		struct raft_record entry = { .kind = RAFT_RECORD_ENTRY,
					     .entry.kind = RAFT_ENTRY_DATA };
		struct command result = { .type = WIRE_CAS,
					  .flags = RAFT_SHARD_GROUPED,
					  .expected = RAFT_SHARD_EXPECTED_MAX,
					  .request_id = { 78, 1 },
					  .key = (const uint8_t *)SEQUENCE_KEY,
					  .key_bytes = SEQUENCE_KEY_BYTES,
					  .value = (const uint8_t *)"\3\0\0\0\0\0\0",
					  .value_bytes = 8 };
		uint8_t command[RAFT_ENTRY_BYTES_MAX];
		enum salvage_verdict verdict;
		struct record record;
		struct salvage *s;

		start_cluster(ENGINE_RAFT, 0);
		stop(0);
		restore_images();
		s = merge(1, true);
		entry.entry.index = s->sources->replica[shard].raft.terms.last;
		entry.entry.term = s->sources->replica[shard].raft.terms.last_term;
		salvage_destroy(s);

		append_put(&entry, 77, 0, "before");
		result.seen = (uint32_t)entry.entry.index;
		append_put(&entry, 0, RAFT_SHARD_GROUPED, "after");
		entry.entry.index++;
		entry.entry.bytes = (uint16_t)shard_apply_encode(command, &result);
		entry.entry.data = command;
		record_of_raft(&record, shard, &entry);
		if (is_complete)
			append_batch(0, &record, 1);
		restore_images();
		snprintf(expected[0], TEXT_BYTES, "%s", is_complete ? "after" : "before");
		s = merge(1, true);
		assert_string_equal(salvaged(s, 0, &verdict), expected[0]);
		salvage_destroy(s);
		end_rig();
	}
}

/* ---- incomplete transactions ----------------------------------------------------------------- */

#define TXN_SHARD 1u

static uint32_t txn_keys[3]; /* all of TXN_SHARD */

/* The first two keys are "old", and the third is absent. All nodes are then stopped. */
static void prepare_txn(uint8_t engine, uint64_t seed)
{
	start_cluster(engine, seed);
	for (uint32_t i = 0, k = 0; i < ARRAY_LEN(txn_keys); k++) {
		txn_keys[i] = k;
		i += slot_shard_of_key((const uint8_t *)key_name(k), 4, SHARDS) == TXN_SHARD;
	}
	for (uint32_t i = 0; i < 2; i++) {
		snprintf(expected[txn_keys[i]], TEXT_BYTES, "old");
		assert_int_equal(request(0, WIRE_PUT, txn_keys[i], "old"), STATUS_OK);
	}
	turn(30 * MS);
	for (uint8_t n = 0; n < REPLICAS; n++)
		stop(n);
}

/* Damages the text in the node's log beyond repair from another log. */
static void destroy(uint8_t node, uint16_t stream, const char *text)
{
	const uint8_t *log = sim_disk_image(rig.node[node].disk[stream]);
	const uint8_t *at = memmem(log, LOG_BYTES, text, strlen(text));
	const struct image *image = &images[node][stream];
	uint32_t i = 0;

	assert_non_null(at);
	while (i + 1 < image->count && image->record[i + 1] <= (uint64_t)(at - log))
		i++;
	flip(image, image->record[i]);
	flip(image, (uint64_t)(at - log));
}

static void expect_key(const struct salvage *s, uint32_t i, const char *value,
		       enum salvage_damage damage)
{
	const struct salvage_key *key = salvage_table_find(&s->keys, key_name(txn_keys[i]), 4);
	enum salvage_verdict verdict;

	assert_string_equal(salvaged(s, txn_keys[i], &verdict), value);
	assert_int_equal(key ? key->damage : SALVAGE_UNDAMAGED, damage);
}

/* Appends a group that writes all three keys, and optionally a later PUT of the second. */
static void append_group(uint8_t node, struct raft_record entry, bool has_effects, bool is_followed)
{
	static const char *const values[] = { "first", "second", "third", "\3\0\0\0\0\0\0",
					      "later" };
	const uint64_t before = entry.entry.index;
	uint8_t data[ARRAY_LEN(values)][RAFT_ENTRY_BYTES_MAX], first[8];
	struct record records[ARRAY_LEN(values) + 1];
	uint32_t count = 0;

	for (; count < 4u + is_followed; count++) {
		struct command c = { .type = WIRE_PUT,
				     .flags = count < 4 ? RAFT_SHARD_GROUPED : 0,
				     .request_id = { count < 3 ? 0 : 70 + count, 1 },
				     .seen = (uint32_t)before,
				     .key = (const uint8_t *)key_name(txn_keys[count % 3]),
				     .key_bytes = 4,
				     .value = (const uint8_t *)values[count],
				     .value_bytes = (uint16_t)strlen(values[count]) };

		if (count == 3) {
			c.type = WIRE_CAS;
			c.expected = RAFT_SHARD_EXPECTED_MAX;
			c.key = (const uint8_t *)SEQUENCE_KEY;
			c.key_bytes = SEQUENCE_KEY_BYTES;
			c.value_bytes = 8;
		}
		entry.entry.index++;
		entry.entry.bytes = (uint16_t)shard_apply_encode(data[count], &c);
		entry.entry.data = data[count];
		record_of_raft(&records[count], TXN_SHARD, &entry);
	}
	store_u64(first, before + 1);
	entry.kind = RAFT_RECORD_USER;
	entry.entry = (struct raft_entry) { .index = entry.entry.index,
					    .term = RAFT_SHARD_RECORD_EFFECTS,
					    .bytes = sizeof(first),
					    .data = first };
	record_of_raft(&records[count], TXN_SHARD, &entry);
	append_batch(node, records, count + has_effects);
}

/* Node 0 loses the group's first write, and node 1 its last. */
static void group_is_kept_whole(void **state)
{
	(void)state;
	for (uint32_t variant = 0; variant < 4; variant++) {
		struct raft_record entry = { .kind = RAFT_RECORD_ENTRY,
					     .entry.kind = RAFT_ENTRY_DATA };
		const bool is_followed = variant & 2;
		struct salvage *s;

		prepare_txn(ENGINE_RAFT, 0);
		restore_images();
		s = merge(1, true);
		entry.entry.index = s->sources->replica[TXN_SHARD].raft.terms.last;
		entry.entry.term = s->sources->replica[TXN_SHARD].raft.terms.last_term;
		salvage_destroy(s);
		for (uint8_t n = 0; n < 2; n++)
			append_group(n, entry, variant & 1, is_followed);
		index_images();
		destroy(0, 0, "first");
		destroy(1, 0, "third");

		s = merge_unchecked(1);
		expect_key(s, 0, "old", SALVAGE_UNDAMAGED);
		expect_key(s, 1, is_followed ? "later" : "old",
			   is_followed ? SALVAGE_PARTIAL : SALVAGE_ROLLED_BACK);
		expect_key(s, 2, is_followed ? "third" : "",
			   is_followed ? SALVAGE_PARTIAL : SALVAGE_ROLLED_BACK);
		salvage_destroy(s);

		s = merge_unchecked(3);
		expect_key(s, 0, "first", SALVAGE_UNDAMAGED);
		expect_key(s, 1, is_followed ? "later" : "second", SALVAGE_UNDAMAGED);
		expect_key(s, 2, "third", SALVAGE_UNDAMAGED);
		salvage_destroy(s);
		end_rig();
	}
}

/* Appends an update of a key, which is a part if `record_version` is not 0. */
static void append_update(uint32_t i, const char *value, uint64_t version, uint64_t record_version)
{
	struct record update = update_of(key_name(txn_keys[i]), version);

	update.shard = TXN_SHARD;
	update.value = (const uint8_t *)value;
	update.value_bytes = (uint16_t)strlen(value);
	if (record_version != 0)
		update.request_id.request = part_tag(rig.cluster, record_version);
	append_batch(0, &update, 1);
}

/* Appends a sequence record that sets the first `parts` keys to "part". */
static void append_sequence(uint64_t version, uint16_t parts)
{
	uint8_t value[VALUE_BYTES_MAX], *end;
	struct record record = { .key = (const uint8_t *)SEQUENCE_KEY,
				 .key_bytes = SEQUENCE_KEY_BYTES,
				 .value = value,
				 .epoch = UINT16_MAX,
				 .ts = { version, 1 } };

	end = sequence_put_head(value, &(struct sequence_head) { .parts = parts, .writer = 1 });
	for (uint32_t i = 0; i < parts; i++)
		end = sequence_put_part(
			end, &(struct sequence_part) { (const uint8_t *)key_name(txn_keys[i]),
						       4,
						       { (const uint8_t *)"part", 4, 0 },
						       .version = 9000 });
	record.value_bytes = (uint16_t)(end - value);
	append_batch(0, &record, 1);
}

/* Q-ORPHAN: the first log has lost the record of the parts in the second. */
static void orphans_are_rolled_back(void **state)
{
	(void)state;
	for (uint32_t is_followed = 0; is_followed < 2; is_followed++) {
		const char *const values[] = { "earlier", is_followed ? "later" : "old",
					       is_followed ? "part" : "" };
		struct salvage *s;

		prepare_txn(ENGINE_HERMES, 1);
		append_sequence(64, 0);
		append_update(0, "earlier", 8000, 64);
		append_update(1, "part", 9000, 128);
		append_update(2, "part", 9000, 128);
		append_update(2, "part", 9100, 192);
		if (is_followed)
			append_update(1, "later", 9500, 0);
		restore_images();
		s = merge_unchecked(1);
		expect_key(s, 0, values[0], SALVAGE_UNDAMAGED);
		for (uint32_t i = 1; i < 3; i++)
			expect_key(s, i, values[i],
				   is_followed ? SALVAGE_PARTIAL : SALVAGE_ROLLED_BACK);
		salvage_destroy(s);

		memset(reported_keys, 0, sizeof(reported_keys));
		recover(NULL);
		assert_int_equal(reported_keys[!is_followed], 2);
		for (uint32_t i = 0; i < 3; i++) {
			assert_int_equal(request(0, WIRE_GET, txn_keys[i], ""),
					 values[i][0] ? STATUS_OK : STATUS_NOT_FOUND);
			assert_string_equal(rig.value, values[i]);
		}
		end_rig();
	}
}

static void earlier_record_supplies_a_lost_part(void **state)
{
	struct salvage *s;

	(void)state;
	prepare_txn(ENGINE_HERMES, 1);
	append_sequence(64, 2);
	append_update(0, "part", 9000, 64);
	append_update(1, "part", 9000, 64);
	append_sequence(128, 0);
	index_images();
	destroy(0, 1, "part");
	s = merge_unchecked(1);
	expect_key(s, 0, "part", SALVAGE_UNDAMAGED);
	expect_key(s, 1, "part", SALVAGE_UNDAMAGED);
	salvage_destroy(s);
	end_rig();
}

/* The log has a lock, the committed record, the unlock and the record's deletion. */
static void lost_unlock_restores(enum lock_record number)
{
	uint8_t name[LOCK_RECORD_KEY_BYTES], room[2][FIELD_BYTES_MAX];
	struct record records[4];

	prepare_txn(ENGINE_HERMES, 0);
	lock_record_key(name, 8, number);
	for (uint32_t i = 0; i < ARRAY_LEN(records); i++) {
		const struct lock lock = { 8, { i == 0, i == 0 }, .writable = true };
		struct value value = { (const uint8_t *)(i == 2 ? "unlock" : "locked"), 6, 0 };
		struct record *r = &records[i];

		*r = update_of(key_name(txn_keys[0]), 9000 + i);
		if (i % 2 != 0) {
			r->key = name;
			r->key_bytes = sizeof(name);
		}
		if (i < 2)
			value = value_with_lock(value, &lock, room[i]);
		r->shard = slot_shard_of_key(r->key, r->key_bytes, SHARDS);
		r->value = value.data;
		r->value_bytes = i < 3 ? value.bytes : 0;
		r->flags = i < 3 ? value.flags : ENTRY_TOMBSTONE;
	}
	append_batch(0, records, ARRAY_LEN(records));
	index_images();
	for (uint32_t is_lost = 0; is_lost < 2; is_lost++) {
		struct salvage *s = merge_unchecked(1);
		const struct salvage_key *record = salvage_table_find(&s->keys, name, sizeof(name));

		assert_int_equal(record->chosen != NULL, is_lost);
		salvage_destroy(s);
		destroy(0, 0, "unlock");
	}
	end_rig();
}

static void lost_unlock_restores_the_record(void **state)
{
	(void)state;
	lost_unlock_restores(LOCK_RECORD_MAIN);
	lost_unlock_restores(LOCK_RECORD_LISTS);
}

/* ---- repeated recovery ----------------------------------------------------------------------- */

#define COLD_KEYS 12u

static const struct wal *first_log(void)
{
	return worker_wal(rig.node[0].worker[0]);
}

static void write_filler(void)
{
	snprintf(expected[KEYS - 1], TEXT_BYTES, "value-%u", rnd(1000000));
	assert_int_equal(request(0, WIRE_PUT, KEYS - 1, expected[KEYS - 1]), STATUS_OK);
}

/*
 * The cold keys are in the segments before the first checkpoint, and the last entries increment
 * them. That is refused for the odd keys, which hold text. Both outcomes depend on the old value.
 */
static void end_with_increments(void)
{
	for (uint32_t k = 0; k < COLD_KEYS; k++) {
		uint32_t segment = wal_segment(first_log());

		assert_int_equal(request(0, WIRE_PUT, k, k % 2 ? "text" : "8"), STATUS_OK);
		snprintf(expected[k], TEXT_BYTES, "%s", k % 2 ? "text" : "7");
		while (k % 2 != 0 && wal_segment(first_log()) == segment)
			write_filler();
	}
	while (wal_first(first_log()) < 2)
		write_filler();
	for (uint32_t k = 0; k < COLD_KEYS; k++)
		ask(0, WIRE_INCR, key_name(k), "\xff\xff\xff\xff\xff\xff\xff\xff");
	turn(2 * MS);
	assert_int_equal(rig.status, STATUS_NOT_A_NUMBER);
	for (uint8_t n = 0; n < REPLICAS; n++)
		stop(n);
}

static void expect_cold_keys(void)
{
	for (uint32_t k = 0; k < COLD_KEYS; k++) {
		assert_int_equal(request(0, WIRE_GET, k, ""), STATUS_OK);
		assert_string_equal(rig.value, expected[k]);
	}
}

/* Restarts and salvages the node after each freed segment, until the recovery has left the log. */
static void recover_and_lap(uint8_t engine, bool salvage)
{
	struct salvage *s;
	uint32_t end;

	start_cluster(engine, 0);
	end_with_increments();
	restore_images();
	s = merge(1, true);
	recover(salvage ? s : NULL);
	salvage_destroy(s);
	for (end = wal_segment(first_log()); wal_first(first_log()) <= end;) {
		uint32_t first = wal_first(first_log());

		expect_cold_keys();
		while (wal_first(first_log()) == first)
			write_filler();
		turn(2 * MS);
		stop(0);
		if (!salvage) { /* a salvaged log is larger than the images */
			restore_images();
			salvage_destroy(merge(1, true));
		}
		start(0, 0);
		await(1);
		turn(60 * MS);
	}
	expect_cold_keys();
	end_rig();
}

static void every_recovery_finds_the_same_keys(void **state)
{
	(void)state;
	for (uint32_t variant = 0; variant < 4; variant++)
		recover_and_lap(variant & 1 ? ENGINE_HERMES : ENGINE_RAFT, variant & 2);
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_recovery_finds_the_same_keys),
		cmocka_unit_test(retry_of_skipped_entry),
		cmocka_unit_test(group_without_effects),
		cmocka_unit_test(group_is_kept_whole),
		cmocka_unit_test(orphans_are_rolled_back),
		cmocka_unit_test(earlier_record_supplies_a_lost_part),
		cmocka_unit_test(lost_unlock_restores_the_record),
		cmocka_unit_test(logs_repair_each_other),
		cmocka_unit_test(logged_view_resolves_its_index),
		cmocka_unit_test(gap_hides_exclusion),
		cmocka_unit_test(gap_hides_raft_tail),
		cmocka_unit_test(unfinished_snapshot),
		cmocka_unit_test(sequence_record_is_dissolved),
		cmocka_unit_test(stale_sector),
		cmocka_unit_test(random_damage_hermes),
		cmocka_unit_test(random_damage_raft),
		cmocka_unit_test(gap_hides_lock),
	};

	seeds = argc > 1 ? (uint32_t)strtoul(argv[1], NULL, 10) : seeds;
	from = argc > 2 ? (uint32_t)strtoul(argv[2], NULL, 10) : from;
	create_images();
	return cmocka_run_group_tests(tests, NULL, NULL);
}
