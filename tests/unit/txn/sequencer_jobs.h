/* SPDX-License-Identifier: Apache-2.0 */
/* A cmocka fixture on sequencer_rig.h: three counters, and transactions that update them. */
#ifndef CAIRN_TESTS_UNIT_TXN_SEQUENCER_JOBS_H
#define CAIRN_TESTS_UNIT_TXN_SEQUENCER_JOBS_H

#include "dataplane/client/core/txn/txn_program.h"
#include "tests/unit/txn/sequencer_rig.h"

#define JOBS 8u

extern char counter_keys[3][2]; /* of shards 0, 1 and 0 */
#define A counter_keys[0]
#define B counter_keys[1]
#define C counter_keys[2]

extern struct cairn_txn_result results[JOBS];
extern uint32_t running; /* transactions that have started and not finished */

/* A and B start as 1, and all sessions are open. */
int set_up(void **state);
int tear_down(void **state);
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

void run_for(uint64_t ns);

/* Returns an operation that increments the key. */
struct cairn_txn_op add(const char *key);

/* Starts a transaction of two operations, whose outcome goes to results[job]. */
void begin(uint32_t job, struct cairn_txn_op first, struct cairn_txn_op second,
	   uint64_t timeout_ns);

/* Runs the cluster until every transaction has finished. */
void finish(void);

/* Sends a single request to a node. complete() waits for it, and returns its number or 0. */
void submit(uint8_t node, enum wire_type type, const char *key);
int64_t complete(void);

int64_t get(uint8_t node, const char *key);

/* Checks that every node reads this number for both A and B. */
void expect_both(int64_t number);

bool is_pending(uint8_t node, const char *key);
void await_pending(uint8_t node, const char *key);

/* Runs a batch on A and B, whose record then stays until the test resets leader.began_ns. */
void leave_a_record(void);

#endif
