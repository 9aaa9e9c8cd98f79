/* SPDX-License-Identifier: Apache-2.0 */
/* Raft logs with the features SEALS and PRUNING: their bytes, their flags and their recovery. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "dataplane/worker_priv.h"
#include "replication/raft/raft_priv.h"
#include "replication/raft_shard/raft_shard_priv.h"
#include "replication/replica_inspect.h"
#include "tests/unit/dataplane/worker_rig.h"

#define SHARD	    1u
#define TERM	    0x207u
#define SEALED_TERM 0x105u
#define VOTE	    2u
#define WRITE_NS    5000000u

static const char sealed_record[RECORD_HEAD_BYTES] =
	"\x7a\x94\x6a\xf7"     /* CRC32C */
	"\0\0\0\0"	       /* no key or value */
	"\x05\x01\0\0\0\0\0\0" /* sealed term */
	"\x07\x02\0\0"	       /* term */
	"\x01\0\0\x05"	       /* shard, flags, kind */
	"\0\0\0\0"	       /* epoch */
	"\x02\0\0\0";	       /* vote; then zeros */

static void log_hard_state(uint32_t sealed_term)
{
	struct log *log = &rig.node[0].worker->log;
	struct raft_record record = {
		.kind = RAFT_RECORD_HARD, .term = TERM, .vote = VOTE, .sealed_term = sealed_term
	};
	struct action action = { .record = &record, .persist_seq = wal_seq_next(log->wal) };

	log_raft(log, SHARD, &action);
	rig_turn(WRITE_NS);
	assert_true(log->durable >= action.persist_seq);
}

static uint32_t features_on_disk(void)
{
	struct superblock sb;

	assert_int_equal(superblock_read(rig.node[0].disk, rig_scratch, &sb), 0);
	return sb.features;
}

static void seal_is_announced_and_recovered(void **state)
{
	const struct raft *raft;

	(void)state;
	rig_engine = ENGINE_RAFT;
	rig_make(RIG_NODES, SHARD + 1);
	rig_start(0);
	rig_turn(WRITE_NS);
	log_hard_state(0);
	rig_stop(0);
	assert_int_equal(features_on_disk(), 0);

	rig_start(0);
	rig_turn(WRITE_NS);
	log_hard_state(SEALED_TERM);
	rig_stop(0);
	assert_int_equal(features_on_disk(), FEATURE_SEALS);
	assert_int_equal(FEATURE_SEALS, 0x10);
	assert_non_null(memmem(sim_disk_image(rig.node[0].disk), RIG_DISK_BYTES, sealed_record,
			       sizeof(sealed_record)));

	rig_start(0);
	raft = replica_raft(worker_replica(rig.node[0].worker, SHARD));
	assert_int_equal(raft->term, TERM);
	assert_int_equal(raft->sealed_term, SEALED_TERM);
	assert_int_equal(raft->vote, VOTE);
	rig_end();
}

/* Each line holds an offset and 64-bit little-endian words, in hexadecimal. The rest is zero. */
static void load_fixture(const char *path, uint8_t *image)
{
	FILE *file = fopen(path, "re");
	char line[128], *at;

	assert_non_null(file);
	memset(image, 0, LOG_OFFSET);
	while (fgets(line, sizeof(line), file)) {
		if (line[0] == '#')
			continue;
		for (uint64_t offset = strtoull(line, &at, 16); *at == ' '; offset += 8) {
			assert_true(offset + 8 <= RIG_DISK_BYTES);
			store_u64(image + offset, strtoull(at, &at, 16));
		}
	}
	fclose(file);
}

static void fixture_opens_intact(void **state)
{
	struct store *store;

	(void)state;
	rig_engine = ENGINE_RAFT;
	rig_make(RIG_NODES, 2);
	load_fixture(SOURCE_ROOT "/tests/unit/dataplane/seals_and_pruning.txt",
		     sim_disk_image(rig.node[0].disk));
	assert_int_equal(features_on_disk(), FEATURE_SEALS | FEATURE_PRUNING);
	rig_start(0);
	rig_turn(WRITE_NS);
	for (uint16_t shard = 0; shard < 2; shard++) {
		const struct raft_shard *rs =
			raft_shard_of(worker_replica(rig.node[0].worker, shard));

		assert_int_equal(rs->raft->sealed_term, SEALED_TERM);
		assert_int_equal(raft_last(rs->raft), 2);
		assert_int_equal(rs->applied, 1);
		assert_int_equal(rs->common.floor, 2);
		assert_int_equal(rs->is_void, shard == 0);
	}
	store = worker_store(rig.node[0].worker);
	assert_int_equal(store_usage(store).keys, 2);
	for (uint32_t i = 0; i < store_usage(store).keys_end; i++)
		if (store_entry(store, i))
			assert_memory_equal(entry_value(store_entry(store, i)), "kept", 4);
	rig_stop(0);
	assert_int_equal(features_on_disk(), FEATURE_SEALS | FEATURE_PRUNING);
	rig_end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(fixture_opens_intact),
		cmocka_unit_test(seal_is_announced_and_recovered),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
