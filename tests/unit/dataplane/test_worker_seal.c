/* SPDX-License-Identifier: Apache-2.0 */
/* A sealed Raft hard state on disk: its bytes, its feature flag and its recovery. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "dataplane/worker_priv.h"
#include "replication/raft/raft_priv.h"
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

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(seal_is_announced_and_recovered),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
