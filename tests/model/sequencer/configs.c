/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The workloads and bounds. Initially A is 1, B is 2, and the other keys are absent. A, C and E
 * belong to shard 0, and B and D to shard 1. With Hermes, node 0 is the sequencer and node 1 its
 * successor. The numbers are distinct powers of two, so a value shows which writes it includes.
 */
#include "tests/model/sequencer/model.h"

/* clang-format off */
#define GET(key)	  { CAIRN_TXN_GET, key, 0 }
#define PUT(key, number)  { CAIRN_TXN_PUT, key, number }
#define DEL(key)	  { CAIRN_TXN_DEL, key, 0 }
#define INCR(key, number) { CAIRN_TXN_INCR, key, number }

/* A transaction on both shards, writes at the sequencer and elsewhere, and a read, all at once. */
static const struct operation race[] = {
	{ AS_CODE, { INCR(A, 4), INCR(B, 8) }, .node = 0 },
	{ AS_SINGLE, { INCR(B, 16) }, .node = 1, .overlaps = true },
	{ AS_SINGLE, { INCR(A, 32) }, .node = 0, .overlaps = true },
	{ AS_SINGLE, { GET(A) }, .node = 2, .overlaps = true },
	{ 0 },
};

static const struct operation transfer[] = {
	{ AS_CODE, { INCR(A, 4), INCR(B, 8) }, .node = 0 },
	{ 0 },
};

/* The transaction only reads B, and a write of B meets its fence. */
static const struct operation read_and_write[] = {
	{ AS_CODE, { INCR(A, 4), GET(B) }, .node = 0 },
	{ AS_SINGLE, { INCR(B, 16) }, .node = 1, .overlaps = true },
	{ 0 },
};

static const struct operation absent[] = {
	{ AS_CODE, { PUT(D, 4), DEL(A) }, { INCR(D, 8) }, .has_guard = true, .absent = D },
	{ AS_SINGLE, { INCR(D, 16) }, .node = 1, .overlaps = true },
	{ AS_SINGLE, { INCR(A, 32) }, .node = 2 },
	{ 0 },
};

static const struct operation two_batches[] = {
	{ AS_CODE, { INCR(A, 4), INCR(B, 8) }, .node = 0 },
	{ AS_CODE, { INCR(B, 16), INCR(C, 32) }, .node = 0 },
	{ 0 },
};

static const struct operation routes[] = {
	{ AS_GUARDED, { INCR(A, 4), INCR(B, 8) }, .node = 1 },
	{ AS_CODE, { INCR(A, 16), INCR(B, 32) }, .overlaps = true },
	{ AS_GUARDED, { GET(A), GET(B) }, .node = 2, .overlaps = true },
	{ 0 },
};

static const struct operation locks[] = {
	{ AS_LOCKS, { INCR(A, 4), INCR(B, 8) }, .node = 1 },
	{ AS_CODE, { INCR(A, 16), INCR(C, 32) }, .overlaps = true },
	{ 0 },
};

static const struct operation lock_read[] = {
	{ AS_LOCKS, { INCR(A, 4), INCR(B, 8) }, .node = 0 },
	{ AS_SINGLE, { GET(B) }, .node = 1 },
	{ 0 },
};

static const struct operation three_keys[] = {
	{ AS_CODE, { INCR(A, 4), INCR(B, 8), INCR(C, 16) }, .node = 0 },
	{ 0 },
};

static const struct operation group_race[] = {
	{ AS_SINGLE, { INCR(A, 32) }, .node = 0 },
	{ AS_CODE, { INCR(A, 4), PUT(C, 8) }, { INCR(C, 64) }, .has_guard = true, .absent = C,
	  .overlaps = true },
	{ AS_SINGLE, { INCR(C, 16) }, .node = 1, .overlaps = true },
	{ AS_SINGLE, { GET(A) }, .node = 2, .overlaps = true },
	{ 0 },
};

static const struct operation group[] = {
	{ AS_CODE, { INCR(A, 4), INCR(C, 8), INCR(E, 16) }, .node = 0 },
	{ 0 },
};

static const struct operation carrier[] = {
	{ AS_CODE, { INCR(A, 4), INCR(B, 8) }, .node = 0 },
	{ AS_CODE, { INCR(A, 16), INCR(B, 32) }, .overlaps = true },
	{ AS_CODE, { INCR(A, 64), GET(B) }, .overlaps = true },
	{ 0 },
};

#define M(deviation) (1u << (deviation))
#define ORDER	     (M(START) | M(REORDER))
#define RESTARTS     (M(RESTART) | M(POWER))
#define CACHED	     M(POWER_CACHED)
#define ANY	     (M(DEVIATION_COUNT) - 1 - CACHED)

#define NODE(id) (1u << (id))

const struct config configs[] = {
	{ "seq_race", "a transaction, two writes and a read; any deviation", race,
	  .allowances = { { ANY | CACHED, 0 } } },
	{ "seq_race_crash", "as seq_race; the sequencer crashes, and any other deviation", race,
	  .allowances = { { M(CRASH), NODE(0) }, { ANY, 0 } } },
	{ "seq_absent", "a transaction creates one key and deletes another; any deviation", absent,
	  .allowances = { { ANY | CACHED, 0 } } },
	{ "seq_large", "the program and the record exceed a frame; any deviation", three_keys,
	  .allowances = { { ANY | CACHED, 0 } }, .has_long_keys = true },
	{ "seq_routes", "code, a guarded commit and a snapshot read; any deviation", routes,
	  .allowances = { { ANY | CACHED, 0 } } },
	{ "seq_locks", "a program meets a transaction with locks; any deviation", locks,
	  .allowances = { { ANY, 0 } } },
	{ "seq_lock_read", "a read at any moment of a transaction with locks; one delay", lock_read,
	  .allowances = { { M(START), NODE(1) }, { M(DELAY), NODE(0) } } },
	{ "seq_orders", "as seq_race; two reorderings, losses or stalls", race,
	  .allowances = { { M(REORDER) | M(LOSE), 0 }, { M(REORDER) | M(LOSE) | M(STALL), 0 } } },
	{ "seq_absent_orders", "as seq_absent; two reorderings or early starts", absent,
	  .allowances = { { ORDER, 0 }, { ORDER, 0 } } },
	{ "seq_retry", "one transaction; the sequencer crashes, and any other deviation", transfer,
	  .allowances = { { M(CRASH), NODE(0) }, { ANY, 0 } } },
	{ "seq_undecided", "the sequencer crashes, and its successor is cut off", transfer,
	  .allowances = { { M(CRASH), NODE(0) }, { M(CUT_LONG), NODE(1) } } },
	{ "seq_handover", "two transactions; the sequencer crashes, and one loss", two_batches,
	  .allowances = { { M(CRASH), NODE(0) }, { M(LOSE), 0 } } },
	{ "seq_crashes", "one transaction; two restarts or power failures", transfer,
	  .allowances = { { RESTARTS, 0 }, { RESTARTS | CACHED, 0 } } },
	{ "seq_orphan", "one transaction; both peers miss it, and a power failure loses a write",
	  transfer, .allowances = { { M(CUT), NODE(1) }, { M(CUT), NODE(2) }, { CACHED, 0 } } },
	{ "seq_rewrite", "a write of a key that a transaction reads; the sequencer crashes",
	  read_and_write,
	  .allowances = { { M(CRASH), NODE(0) }, { M(STALL_LONG) | M(CUT_LONG), NODE(1) } } },
	{ "group_race", "Raft: a transaction, two writes and a read; any deviation", group_race,
	  .allowances = { { ANY, 0 } }, .is_raft = true },
	{ "group_orders", "Raft: as group_race; two reorderings or losses", group_race,
	  .allowances = { { M(REORDER) | M(LOSE), 0 }, { M(REORDER) | M(LOSE), 0 } },
	  .is_raft = true },
	{ "group_shards", "Raft: three transactions on both shards; any deviation", carrier,
	  .allowances = { { ANY, 0 } }, .is_raft = true },
	{ "group_retry", "Raft: a group of two frames; the leader crashes, and any other deviation",
	  group, .allowances = { { M(CRASH), NODE(0) }, { ANY, 0 } },
	  .is_raft = true, .has_long_keys = true },
	{ "group_prefix", "Raft: a group of two frames; two cut links, and the leader crashes",
	  group, .allowances = { { M(CUT), NODE(1) }, { M(CUT), NODE(2) }, { M(CRASH), NODE(0) } },
	  .is_raft = true, .has_long_keys = true },

	{ "seq_pairs", "one transaction; any two deviations", transfer,
	  .allowances = { { ANY, 0 }, { ANY | CACHED, 0 } }, .is_long = true },
	{ "group_pairs", "Raft: as group_race; any two deviations", group_race,
	  .allowances = { { ANY, 0 }, { ANY, 0 } }, .is_raft = true, .is_long = true },
};
/* clang-format on */

const uint32_t config_count = ARRAY_LEN(configs);
