/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/txn/sequencer_jobs.h"

#include "dataplane/sequencer/sequencer_priv.h"
#include "dataplane/worker_priv.h"
#include "replication/core/number.h"

char counter_keys[3][2];
struct cairn_txn_result results[JOBS];
uint32_t running;

static void on_done(void *context, struct txn *t, uint64_t tag)
{
	(void)context;
	(void)tag;
	running--;
	if (txn_is_program(t))
		txn_program_finish(t);
}

void run_for(uint64_t ns)
{
	for (uint64_t end_ns = rig.now_ns + ns; rig.now_ns < end_ns;)
		sequencer_rig_turn();
}

void finish(void)
{
	while (running != 0)
		sequencer_rig_turn();
}

struct cairn_txn_op add(const char *key)
{
	return (struct cairn_txn_op) { .kind = CAIRN_TXN_INCR, .key = { key, 1 }, .delta = 1 };
}

void begin(uint32_t job, struct cairn_txn_op first, struct cairn_txn_op second, uint64_t timeout_ns)
{
	const struct cairn_txn_op ops[] = { first, second };
	const struct cairn_txn_request request = { .then_ops = ops,
						   .then_count = ARRAY_LEN(ops),
						   .timeout_ns = timeout_ns };

	cairn_txn_result_free(&results[job]);
	running++;
	assert_int_equal(txn_start(client.txns, txn_program_create(&request, &results[job]), job, 0,
				   rig.now_ns),
			 STATUS_OK);
}

void submit(uint8_t node, enum wire_type type, const char *key)
{
	const struct client_op op = { .type = type,
				      .server = node,
				      .key = (const uint8_t *)key,
				      .key_bytes = 1,
				      .delta = 1 };

	assert_int_equal(client_core_submit(client.core, &op, rig.now_ns), STATUS_OK);
}

int64_t complete(void)
{
	struct client_completion done;
	int64_t number = 0;

	while (!client_core_complete(client.core, &done))
		sequencer_rig_turn();
	assert_int_equal(done.status, STATUS_OK);
	(void)number_parse(done.value, (uint16_t)done.value_bytes, &number);
	return number;
}

int64_t get(uint8_t node, const char *key)
{
	submit(node, WIRE_GET, key);
	return complete();
}

bool is_pending(uint8_t node, const char *key)
{
	return entry_is_pending(sequencer_rig_entry(node, key, 1));
}

void await_pending(uint8_t node, const char *key)
{
	for (uint32_t i = 0; !is_pending(node, key); i++) {
		assert_true(i < 1000);
		sequencer_rig_turn();
	}
}

int set_up(void **state)
{
	(void)state;
	for (uint32_t i = 0, name = 'a'; i < ARRAY_LEN(counter_keys); name++) {
		counter_keys[i][0] = (char)name;
		i += slot_shard_of_key((const uint8_t *)counter_keys[i], 1, SHARDS) == i % SHARDS;
	}
	running = 0;
	sequencer_rig_begin(on_done);
	begin(0, add(A), add(B), 0);
	finish();
	for (uint8_t n = 0; n < rig.count; n++)
		assert_int_equal(get(n, A) + get(n, B), 2);
	return 0;
}

int tear_down(void **state)
{
	(void)state;
	sequencer_rig_end();
	for (uint32_t i = 0; i < JOBS; i++)
		cairn_txn_result_free(&results[i]);
	return 0;
}

void expect_both(int64_t number)
{
	for (uint8_t n = 0; n < rig.count; n++) {
		assert_int_equal(get(n, A), number);
		assert_int_equal(get(n, B), number);
	}
}

void leave_a_record(void)
{
	begin(0, add(A), add(B), 0);
	finish();
	rig.node[0].worker[0]->sequencer->leader.began_ns = UINT64_MAX / 2;
}
