/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_salvage.c [SEEDS [FROM]]: three nodes run a random workload, mostly until the logs wrap.
 * Copies of the logs are then damaged in many ways and salvaged. A key that the salvage does not
 * report must have its last acknowledged value, and a node must serve the result.
 */
#include "tests/unit/dataplane/service_rig.h"

#include <sys/mman.h>
#include <unistd.h>

#include "mgmt/cairnutil/salvage_priv.h"
#include "mgmt/cairnutil/survivor.h"
#include "replication/core/sequence.h"
#include "replication/raft_shard/raft_shard_priv.h"

#define REPLICAS   3u
#define KEYS	   60u
#define COUNTERS   10u /* the first keys */
#define TEXT_BYTES 24u
#define LOG_BYTES  (LOG_OFFSET + 12 * (256u << 10))
#define TRIALS	   24u

static _Alignas(BLOCK_BYTES) uint8_t scratch[BLOCK_BYTES];
static uint32_t seeds = 3, from = 1;
static uint64_t random_state;
static char expected[KEYS][TEXT_BYTES]; /* "" if the key is absent */

static struct image {
	int fd;
	char path[32];
	uint32_t count;
	uint64_t record[8192]; /* offsets of the live records */
} images[REPLICAS][WORKERS];

static uint32_t rnd(uint32_t below)
{
	random_state = random_state * 6364136223846793005ull + 1442695040888963407ull;
	return (uint32_t)(random_state >> 33) % below;
}

static const char *key_name(uint32_t k)
{
	static char name[TEXT_BYTES];

	snprintf(name, sizeof(name), "key%u", k);
	return name;
}

/* ---- workload -------------------------------------------------------------------------------- */

static uint8_t request(uint8_t node, enum wire_type type, uint32_t k, const char *value)
{
	ask(node, type, key_name(k), value);
	for (uint32_t i = 0; rig.status == NO_ANSWER; i++) {
		assert_true(i < 20000);
		turn(TURN_NS);
	}
	return rig.status;
}

/* Low key numbers are hot. The cold keys survive only through compaction. */
static void run_workload(uint32_t operations)
{
	static const char increment[] = "\xff\xff\xff\xff\xff\xff\xff\xff"; /* -1 */

	for (uint32_t i = 0; i < operations; i++) {
		uint32_t k = i < KEYS ? i : rnd(1 + rnd(1 + rnd(KEYS)));
		uint8_t node = (uint8_t)(2 * rnd(2));

		if (rnd(5) == 0) {
			assert_int_equal(request(node, WIRE_DEL, k, ""),
					 expected[k][0] ? STATUS_OK : STATUS_NOT_FOUND);
			expected[k][0] = 0;
		} else if (k < COUNTERS) {
			assert_int_equal(request(node, WIRE_INCR, k, increment), STATUS_OK);
			snprintf(expected[k], TEXT_BYTES, "%ld", strtol(expected[k], NULL, 10) - 1);
		} else if (expected[k][0] && rnd(4) == 0) {
			assert_int_equal(request(node, WIRE_INCR, k, increment),
					 STATUS_NOT_A_NUMBER);
		} else {
			snprintf(expected[k], TEXT_BYTES, "value-%u", rnd(1000000));
			assert_int_equal(request(node, WIRE_PUT, k, expected[k]), STATUS_OK);
		}
	}
}

static void start_cluster(uint8_t engine, uint64_t seed)
{
	struct superblock sb;

	random_state = seed * 77 + engine;
	memset(expected, 0, sizeof(expected));
	make_rig_of(engine, REPLICAS, 0, (uint8_t)(1 + seed % WORKERS), false);
	for (uint32_t i = 0; i < REPLICAS * rig.workers; i++) {
		struct blockdev *disk = rig.node[i % REPLICAS].disk[i / REPLICAS];

		assert_int_equal(superblock_read(disk, scratch, &sb), 0);
		sb.device_bytes = LOG_BYTES;
		sb.segment_bytes = 0;
		sb.fingerprint = superblock_shape(&sb);
		assert_int_equal(superblock_format(disk, scratch, &sb), 0);
	}
	start_all(REPLICAS);
	await(7);
	turn(60 * MS);
}

/*
 * Node 1 is isolated, logs writes that never commit, and misses others. It catches up unless it is
 * to be `stale`.
 */
static void make_history(uint8_t engine, uint64_t seed, bool stale)
{
	start_cluster(engine, seed);
	run_workload(100 + rnd(200));
	rig.node[0].cut = rig.node[2].cut = 2;
	for (uint32_t i = 0; i < 8; i++)
		ask(1, WIRE_PUT, key_name(rnd(KEYS)), "uncommitted");
	turn(2 * MS);
	stop(1);
	rig.node[0].cut = rig.node[2].cut = 0;
	turn(150 * MS);
	run_workload(20);
	while (seed % 3 != 0 && wal_first(worker_wal(rig.node[0].worker[0])) < 4)
		run_workload(300 + rnd(300));
	if (!stale) {
		start(1, 0);
		await(7);
		turn(60 * MS);
		run_workload(rnd(200));
	}
	turn(30 * MS);
	for (uint8_t n = 0; n < REPLICAS; n++)
		if (rig.node[n].worker[0])
			stop(n);
}

/* ---- damage ---------------------------------------------------------------------------------- */

static void note_record(void *context, const struct wal_scan_item *item)
{
	struct image *image = context;

	assert_int_equal(item->kind, WAL_SCAN_RECORD);
	assert_true(image->count < ARRAY_LEN(image->record));
	image->record[image->count++] = item->offset;
}

static void restore_images(void)
{
	for (uint32_t i = 0; i < REPLICAS * rig.workers; i++)
		assert_int_equal(pwrite(images[i % REPLICAS][i / REPLICAS].fd,
					sim_disk_image(rig.node[i % REPLICAS].disk[i / REPLICAS]),
					LOG_BYTES, 0),
				 LOG_BYTES);
}

static void index_images(void)
{
	struct wal_scan scan;

	restore_images();
	for (uint32_t i = 0; i < REPLICAS * rig.workers; i++) {
		struct image *image = &images[i % REPLICAS][i / REPLICAS];

		image->count = 0;
		assert_int_equal(wal_scan_open(&scan, image->path), 0);
		wal_scan_walk(&scan, note_record, image);
		wal_scan_close(&scan);
	}
}

static void flip(const struct image *image, uint64_t offset)
{
	uint8_t byte = 0;

	if (pread(image->fd, &byte, 1, (off_t)offset) != 1)
		return;
	byte ^= (uint8_t)(1u << rnd(8));
	assert_int_equal(pwrite(image->fd, &byte, 1, (off_t)offset), 1);
}

static void damage(const struct image *image)
{
	static const uint8_t zeros[BLOCK_BYTES];
	const uint32_t back = rnd(2) ? rnd(image->count) : rnd(min_u32(image->count, 40));
	const uint64_t record = image->record[rnd(8) ? image->count - 1 - back : 0];
	const uint64_t block = record / BLOCK_BYTES * BLOCK_BYTES;

	switch (rnd(4)) {
	case 0:
		flip(image, block + rnd(BATCH_HEAD_BYTES + RECORD_HEAD_BYTES));
		break;
	case 1:
		assert_int_equal(pwrite(image->fd, zeros, BLOCK_BYTES, (off_t)block), BLOCK_BYTES);
		break;
	default:
		flip(image, record + rnd(RECORD_HEAD_BYTES + 8));
	}
}

/* ---- salvage --------------------------------------------------------------------------------- */

static const char *salvaged(const struct salvage *s, uint32_t k, enum salvage_verdict *ret_verdict)
{
	static char text[TEXT_BYTES];
	const char *name = key_name(k);
	const struct salvage_key *key = salvage_table_find(&s->keys, name, (uint32_t)strlen(name));

	*ret_verdict = key ? key->verdict : SALVAGE_ABSENT;
	if (!key || !key->chosen)
		return "";
	snprintf(text, sizeof(text), "%.*s", key->chosen->value->bytes, key->chosen->value->data);
	return text;
}

/* Merges the logs of the nodes in the bitmap. If `exact`, every key must be right. */
static struct salvage *merge(uint32_t nodes, bool exact)
{
	struct salvage *s = salvage_create(&rig.node[0].sb[0]);
	enum salvage_verdict verdict;

	for (uint32_t i = 0; i < REPLICAS * rig.workers; i++)
		if (nodes >> i % REPLICAS & 1)
			assert_int_equal(
				salvage_add(s, images[i % REPLICAS][i / REPLICAS].path, false), 0);
	assert_null(salvage_merge(s, &rig.first)->foreign);
	for (uint32_t k = 0; k < KEYS; k++) {
		const char *value = salvaged(s, k, &verdict);
		bool reported = verdict == SALVAGE_ABSENT ? s->summary.incomplete_shards != 0
							  : verdict != SALVAGE_CERTAIN;

		if (strcmp(value, expected[k]) != 0 && (exact || !reported)) {
			salvage_report(s, stderr);
			fail_msg("nodes %x: key%u is \"%s\", not \"%s\"", nodes, k, value,
				 expected[k]);
		}
	}
	if (exact && !s->tail_lost[0] && !s->tail_lost[1])
		assert_int_equal(s->summary.in_doubt + s->summary.incomplete_shards, 0);
	return s;
}

/* Runs an unsafe recovery of node 0, on the salvaged logs unless `s` is NULL, and starts it. */
static void recover(const struct salvage *s)
{
	static struct survivor survivor;
	uint8_t *memory = aligned_alloc(BLOCK_BYTES, WORKERS * survivor_log_bytes());

	survivor = (struct survivor) { 0 };
	for (uint16_t w = 0; w < rig.workers; w++) {
		struct blockdev *disk = rig.node[0].disk[w];

		if (s)
			assert_int_equal(salvage_write(s, w, disk, 9000u + w), 0);
		assert_int_equal(
			survivor_read(&survivor, w, disk, memory + w * survivor_log_bytes()), 0);
	}
	assert_int_equal(survivor_recover(&survivor), 0);
	free(memory);
	rig.cluster = survivor.cluster;
	start(0, 0);
	await(1);
	turn(60 * MS);
}

/* Node 0 starts on the salvaged logs, serves every key and issues only new versions. */
static void serve(const struct salvage *s)
{
	enum salvage_verdict verdict;

	recover(s);
	for (uint32_t k = 0; k < KEYS; k++) {
		const char *value = salvaged(s, k, &verdict);
		const uint8_t *name = (const uint8_t *)key_name(k);
		const uint32_t bytes = (uint32_t)strlen(key_name(k));
		const struct store *store = worker_store(
			rig.node[0].worker[slot_shard_of_key(name, bytes, SHARDS) % rig.workers]);

		assert_int_equal(request(0, WIRE_GET, k, ""),
				 value[0] ? STATUS_OK : STATUS_NOT_FOUND);
		assert_string_equal(rig.value, value);
		assert_int_equal(request(0, WIRE_PUT, k, "after"), STATUS_OK);
		if (verdict != SALVAGE_CERTAIN)
			assert_true(store_find(store, store_hash(store, name, bytes), name, bytes)
					    ->version > UINT32_MAX);
	}
}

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
		assert_in_range(s->summary.in_doubt, 1, 5);
		salvage_destroy(s);
		s = merge(7, true);
		assert_int_equal(s->summary.repaired, REPLICAS);
		salvage_destroy(s);
		end_rig();
	}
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

/* Appends the records to a stopped node's log as one batch, and then a later batch. */
static void append_batch(uint8_t node, const struct record *records, uint32_t count)
{
	static struct survivor survivor;
	void *memory = aligned_alloc(BLOCK_BYTES, survivor_log_bytes());
	struct blockdev *disk = rig.node[node].disk[0];
	struct wal *wal;

	survivor = (struct survivor) { 0 };
	assert_int_equal(survivor_read(&survivor, 0, disk, memory), 0);
	wal = survivor.stream[0].wal;
	wal_begin(wal, wal_first(wal));
	for (uint32_t i = 0; i <= count; i++) {
		(void)wal_append(wal, i < count ? &records[i]
						: &(struct record) { .kind = RECORD_NOTE });
		while (i + 1 >= count && wal_busy(wal)) {
			assert_int_equal(wal_submit(wal, 0), 0);
			blockdev_wait(disk);
			(void)wal_poll(wal);
		}
	}
	free(memory);
}

static struct record update_of(const char *key, uint64_t version)
{
	return (struct record) { .key = (const uint8_t *)key,
				 .key_bytes = (uint16_t)strlen(key),
				 .ts = { version, 1 } };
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
		assert_int_equal(verdict, locks ? SALVAGE_IN_DOUBT : SALVAGE_CERTAIN);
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
	entry.entry.index = s->sources->replica[shard].raft.last + 1;
	entry.entry.term = s->sources->replica[shard].raft.last_term;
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

static void append_put(struct raft_record *entry, uint64_t client, uint8_t flags, const char *value)
{
	uint8_t command[RAFT_ENTRY_BYTES_MAX];
	const struct command put = { .type = WIRE_PUT,
				     .flags = flags,
				     .request_id = { client, 1 },
				     .seen = (uint32_t)entry->entry.index,
				     .key = (const uint8_t *)"key0",
				     .key_bytes = 4,
				     .value = (const uint8_t *)value,
				     .value_bytes = (uint16_t)strlen(value) };
	struct raft_record next = *entry;
	struct record record;

	next.entry.index = ++entry->entry.index;
	next.entry.bytes = (uint16_t)shard_apply_encode(command, &put);
	next.entry.data = command;
	record_of_raft(&record, slot_shard_of_key(put.key, put.key_bytes, SHARDS), &next);
	append_batch(0, &record, 1);
}

/* Without effects, either entry of a request may have executed: before another write, or after. */
static void retry_without_effects(void **state)
{
	const uint16_t shard = slot_shard_of_key((const uint8_t *)"key0", 4, SHARDS);

	(void)state;
	for (uint32_t may_be_skipped = 0; may_be_skipped < 2; may_be_skipped++) {
		struct raft_record entry = { .kind = RAFT_RECORD_ENTRY,
					     .entry.kind = RAFT_ENTRY_DATA };
		enum salvage_verdict verdict;
		struct salvage *s;

		start_cluster(ENGINE_RAFT, 0);
		stop(0);
		restore_images();
		s = merge(1, true);
		entry.entry.index = s->sources->replica[shard].raft.last;
		entry.entry.term = s->sources->replica[shard].raft.last_term;
		salvage_destroy(s);

		append_put(&entry, 77, may_be_skipped ? RAFT_SHARD_OLD : 0, "retried");
		append_put(&entry, 78, 0, "other");
		append_put(&entry, 77, 0, "retried");
		restore_images();
		snprintf(expected[0], TEXT_BYTES, "other");
		s = merge(1, false);
		assert_string_equal(salvaged(s, 0, &verdict), "other");
		assert_int_equal(verdict, may_be_skipped ? SALVAGE_IN_DOUBT : SALVAGE_CERTAIN);
		salvage_destroy(s);
		end_rig();
	}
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
		entry.entry.index = s->sources->replica[shard].raft.last;
		entry.entry.term = s->sources->replica[shard].raft.last_term;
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
		cmocka_unit_test(retry_without_effects),
		cmocka_unit_test(group_without_effects),
		cmocka_unit_test(logs_repair_each_other),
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
	for (uint32_t i = 0; i < REPLICAS * WORKERS; i++) {
		struct image *image = &images[i % REPLICAS][i / REPLICAS];

		image->fd = memfd_create("log", MFD_CLOEXEC);
		snprintf(image->path, sizeof(image->path), "/proc/self/fd/%d", image->fd);
	}
	return cmocka_run_group_tests(tests, NULL, NULL);
}
