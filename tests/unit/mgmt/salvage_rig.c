/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/mgmt/salvage_rig.h"

#include <sys/mman.h>
#include <unistd.h>

#include "mgmt/cairnutil/salvage/survivor.h"
#include "replication/core/wire/raft_wire.h"
#include "replication/raft_shard/raft_shard_priv.h"

struct image images[REPLICAS][WORKERS];
char expected[KEYS][TEXT_BYTES];
uint32_t reported_keys[2];

static _Alignas(BLOCK_BYTES) uint8_t scratch[BLOCK_BYTES];
static uint64_t random_state;

uint32_t rnd(uint32_t below)
{
	random_state = random_state * 6364136223846793005ull + 1442695040888963407ull;
	return (uint32_t)(random_state >> 33) % below;
}

const char *key_name(uint32_t k)
{
	static char name[TEXT_BYTES];

	snprintf(name, sizeof(name), "key%u", k);
	return name;
}

/* ---- workload -------------------------------------------------------------------------------- */

uint8_t request(uint8_t node, enum wire_type type, uint32_t k, const char *value)
{
	ask(node, type, key_name(k), value);
	for (uint32_t i = 0; rig.status == NO_ANSWER; i++) {
		assert_true(i < 20000);
		turn(TURN_NS);
	}
	return rig.status;
}

void run_workload(uint32_t operations)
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

void start_cluster(uint8_t engine, uint64_t seed)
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

void make_history(uint8_t engine, uint64_t seed, bool stale)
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

void restore_images(void)
{
	for (uint32_t i = 0; i < REPLICAS * rig.workers; i++)
		assert_int_equal(pwrite(images[i % REPLICAS][i / REPLICAS].fd,
					sim_disk_image(rig.node[i % REPLICAS].disk[i / REPLICAS]),
					LOG_BYTES, 0),
				 LOG_BYTES);
}

void index_images(void)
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

void flip(const struct image *image, uint64_t offset)
{
	uint8_t byte = 0;

	if (pread(image->fd, &byte, 1, (off_t)offset) != 1)
		return;
	byte ^= (uint8_t)(1u << rnd(8));
	assert_int_equal(pwrite(image->fd, &byte, 1, (off_t)offset), 1);
}

void damage(const struct image *image)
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

const char *salvaged(const struct salvage *s, uint32_t k, enum salvage_verdict *ret_verdict)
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

struct salvage *merge_unchecked(uint32_t nodes)
{
	struct salvage *s = salvage_create(&rig.node[0].sb[0], &rig.node[0].config);

	for (uint32_t i = 0; i < REPLICAS * rig.workers; i++)
		if (nodes >> i % REPLICAS & 1)
			assert_int_equal(
				salvage_add(s, images[i % REPLICAS][i / REPLICAS].path, false), 0);
	assert_null(salvage_merge(s, &rig.first)->foreign);
	return s;
}

struct salvage *merge(uint32_t nodes, bool exact)
{
	struct salvage *s = merge_unchecked(nodes);
	enum salvage_verdict verdict;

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
	if (exact && !s->tail_lost[0] && !s->tail_lost[1]) {
		assert_true(s->summary.in_doubt <= s->summary.executed);
		assert_int_equal(s->summary.incomplete_shards, 0);
	}
	return s;
}

static void count_reported(const uint8_t *key, uint32_t key_bytes, bool is_rolled_back)
{
	assert_true(key_bytes > 3 && memcmp(key, "key", 3) == 0);
	reported_keys[is_rolled_back]++;
}

void recover(const struct salvage *s)
{
	static struct survivor survivor;
	uint8_t *memory = aligned_alloc(BLOCK_BYTES, WORKERS * survivor_log_bytes());

	survivor = (struct survivor) { .report_key = count_reported };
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

void serve(const struct salvage *s)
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

void append_batch(uint8_t node, const struct record *records, uint32_t count)
{
	static struct survivor survivor;
	void *memory = aligned_alloc(BLOCK_BYTES, survivor_log_bytes());
	const uint16_t stream = records->shard % rig.workers;
	struct blockdev *disk = rig.node[node].disk[stream];
	struct wal *wal;

	survivor = (struct survivor) { 0 };
	for (uint16_t w = 0; w <= stream; w++)
		assert_int_equal(survivor_read(&survivor, w, rig.node[node].disk[w], memory), 0);
	wal = survivor.stream[stream].wal;
	wal_begin(wal, wal_first(wal));
	for (uint32_t i = 0; i <= count; i++) {
		(void)wal_append(
			wal, i < count ? &records[i]
				       : &(struct record) { .kind = RECORD_NOTE, .shard = stream });
		while (i + 1 >= count && wal_busy(wal)) {
			assert_int_equal(wal_submit(wal, 0), 0);
			blockdev_wait(disk);
			(void)wal_poll(wal);
		}
	}
	free(memory);
}

struct record update_of(const char *key, uint64_t version)
{
	return (struct record) { .key = (const uint8_t *)key,
				 .key_bytes = (uint16_t)strlen(key),
				 .ts = { version, 1 } };
}

void append_put_to(uint8_t node, struct raft_record *entry, uint64_t client, uint8_t flags,
		   const char *value)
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
	append_batch(node, &record, 1);
}

void append_put(struct raft_record *entry, uint64_t client, uint8_t flags, const char *value)
{
	append_put_to(0, entry, client, flags, value);
}

void create_images(void)
{
	for (uint32_t i = 0; i < REPLICAS * WORKERS; i++) {
		struct image *image = &images[i % REPLICAS][i / REPLICAS];

		image->fd = memfd_create("log", MFD_CLOEXEC);
		snprintf(image->path, sizeof(image->path), "/proc/self/fd/%d", image->fd);
	}
}
