/* SPDX-License-Identifier: Apache-2.0 */
/* The sequencer's safety rules, each in a schedule that depends on it. */
#include "dataplane/client/core/txn/txn_program.h"
#include "dataplane/sequencer/sequencer_priv.h"
#include "dataplane/shards/sequence_board.h"
#include "dataplane/worker_priv.h"
#include "replication/core/absent.h"
#include "replication/core/number.h"
#include "replication/core/replica_common.h"
#include "replication/core/space/prune.h"
#include "replication/hermes/hermes_priv.h"
#include "replication/replica_inspect.h"
#include "tests/unit/txn/rivals.h"
#include "tests/unit/txn/sequencer_jobs.h"

/* ---- isolation ------------------------------------------------------------------------------- */

/* Q-FENCE, Q-RANK: worker 0 has copied its key, and waits for worker 1. */
static void an_update_during_a_batch_is_not_lost(void **state)
{
	(void)state;
	for (uint8_t round = 0; round < 6; round++) {
		run_for(20 * MS); /* the batch must not yield to the last round's update */
		rig.node[0].frozen[1] = true;
		begin(0, add(A), add(B), 0);
		run_for(MS / 5);
		submit(round % 3u, WIRE_INCR, A);
		run_for(MS);
		rig.node[0].frozen[1] = false;
		finish();
		(void)complete();
		for (uint8_t reader = 0; reader < rig.count; reader++)
			assert_int_equal(get(reader, A), 3 + 2 * round);
	}
}

/* Q-RANK: node 1 may collect the tombstone first, and then creates keys above its version. */
static void a_new_key_outranks_every_tombstone(void **state)
{
	uint64_t deleted;

	(void)state;
	submit(1, WIRE_DEL, A);
	(void)complete();
	deleted = sequencer_rig_entry(1, A, 1)->version;
	begin(0, add(C), add(C), 0);
	finish();
	assert_true(results[0].items[0].version.number > deleted + STEP_EXCLUSIVE);
}

/* Q-RANK: a sequencer that joins or compacts its log sees only the value after the tombstone. */
static void a_new_key_outranks_a_replaced_tombstone(void **state)
{
	uint64_t replaced;

	(void)state;
	submit(1, WIRE_INCR, A);
	(void)complete();
	replaced = sequencer_rig_entry(1, A, 1)->version;
	begin(0, add(C), add(C), 0);
	finish();
	assert_true(results[0].items[0].version.number > replaced + STEP_EXCLUSIVE);
}

static void a_key_that_is_read_is_rewritten(void **state)
{
	struct op_ts before = entry_ts(sequencer_rig_entry(2, A, 1));

	(void)state;
	begin(0, (struct cairn_txn_op) { .kind = CAIRN_TXN_GET, .key = { A, 1 } }, add(B), 0);
	finish();
	assert_true(sequencer_rig_entry(2, A, 1)->version > before.version);
	assert_true(op_ts_same(entry_visible_ts(sequencer_rig_entry(2, A, 1)), before));
	assert_int_equal(results[0].items[0].version.number, before.version);
}

static enum status increment(struct txn *t)
{
	static uint8_t text[NUMBER_BYTES_MAX];
	int64_t number = 0;

	assert_true(number_parse(t->keys->value, (uint16_t)t->keys->value_bytes, &number));
	t->keys->write = (struct txn_write) { TXN_PUT, .value = text,
					      .value_bytes = number_print(text, number + 1) };
	return STATUS_OK;
}

/* Q-GUARD */
static void holds_serialize_contending_clients(void **state)
{
	struct txn_key key[JOBS];
	struct txn txn[JOBS];

	(void)state;
	for (uint32_t i = 0; i < JOBS; i++, running++) {
		key[i] = (struct txn_key) { (const uint8_t *)B, 1, .access = TXN_READ | TXN_WRITE };
		txn[i] = (struct txn) { &key[i], 1, .decide = increment };
		assert_int_equal(txn_start(client.txns, &txn[i], i, 0, rig.now_ns), STATUS_OK);
	}
	make_rivals(client.txns);
	finish();
	assert_int_equal(get(1, B), 1 + JOBS);
	for (uint32_t i = 0; i < JOBS; i++)
		assert_in_range(txn[i].conflicts, 0, 2);
}

static void submit_large_put(const char *key)
{
	static uint8_t value[5000];
	const struct client_op op = { .type = WIRE_PUT,
				      .server = 0,
				      .key = (const uint8_t *)key,
				      .key_bytes = 1,
				      .body = value,
				      .body_bytes = sizeof(value) };

	assert_int_equal(client_core_submit(client.core, &op, rig.now_ns), STATUS_OK);
}

static enum status overwrite(struct txn *t)
{
	t->keys->write =
		(struct txn_write) { TXN_PUT, .value = (const uint8_t *)"1", .value_bytes = 1 };
	return STATUS_OK;
}

/* Each transaction restarts when it ends, so one hold follows another. */
static void holds_do_not_starve_a_large_update(void **state)
{
	const uint64_t start_ns = rig.now_ns + 5 * MS;
	struct txn_key key[JOBS];
	struct txn txn[JOBS] = { 0 };
	struct client_completion done;
	bool is_submitted = false;

	(void)state;
	while (!client_core_complete(client.core, &done)) {
		for (uint32_t i = 0; i < JOBS; i++) {
			if (txn[i].status == STATUS_WAIT)
				continue;
			key[i] = (struct txn_key) { (const uint8_t *)A, 1,
						    .access = TXN_STAT | TXN_WRITE };
			txn[i] = (struct txn) { &key[i], 1, .decide = overwrite, .wants_hold = true,
						.status = STATUS_WAIT };
			running++;
			assert_int_equal(txn_start(client.txns, &txn[i], i, 0, rig.now_ns),
					 STATUS_OK);
			make_rivals(client.txns);
		}
		if (!is_submitted && rig.now_ns >= start_ns) {
			submit_large_put(A);
			is_submitted = true;
		}
		sequencer_rig_turn();
	}
	const uint64_t took_ns = rig.now_ns - start_ns;

	finish();
	assert_int_equal(done.status, STATUS_OK);
	assert_int_equal(done.server, 0);
	assert_in_range(took_ns, 0, 4 * MS);
}

/* Q-FENCE: such an update passes a hold, but not the fence of a batch. */
static void a_large_update_during_a_batch_is_not_lost(void **state)
{
	(void)state;
	rig.node[0].frozen[1] = true;
	begin(0, add(A), add(B), 0);
	run_for(MS / 5);
	submit_large_put(A);
	run_for(MS);
	rig.node[0].frozen[1] = false;
	finish();
	(void)complete();
	assert_int_equal(results[0].status, CAIRN_OK);
	assert_true(sequencer_rig_entry(0, A, 1)->flags & ENTRY_META);
}

static void submit_lock_step(enum edit_guard guard, enum edit_change change, int64_t holder)
{
	const struct client_op op = { .type = WIRE_EDIT,
				      .server = 1,
				      .key = (const uint8_t *)B,
				      .key_bytes = 1,
				      .edit = { .guard = (uint8_t)guard,
						.change = (uint8_t)change,
						.timing = EDIT_CLEAR,
						.number = holder } };

	assert_int_equal(client_core_submit(client.core, &op, rig.now_ns), STATUS_OK);
}

/* The next lock request is already waiting at another node when the key is released. */
static void a_program_runs_between_two_locks(void **state)
{
	(void)state;
	for (uint8_t n = 0; n < rig.count; n++) /* so that the sequencer pauses between attempts */
		for (uint32_t w = 0; w < WORKERS; w++)
			rig.node[n].worker[w]->base.config.retransmit_ns = 32 * MS;
	submit_lock_step(EDIT_IF_ANY, EDIT_LOCK_READ, 8);
	complete();
	for (int64_t round = 1; round <= 8; round++) {
		begin(0, add(A), add(B), 0);
		run_for(2 * MS + (uint64_t)round * MS / 8);
		submit_lock_step(EDIT_IF_HOLDER, EDIT_RELEASE, 8 * round);
		submit_lock_step(EDIT_IF_ANY, EDIT_LOCK_READ, 8 * (round + 1));
		complete();
		complete();
		assert_int_equal(get(1, B), 1 + round);
		finish();
	}
}

/* Returns node 1's proof that the key is absent. */
static struct absence absence_of(const char *key)
{
	const struct entry absent = entry_absent((const uint8_t *)key, 1), *e;

	run_for(MS);
	e = sequencer_rig_entry(1, key, 1);
	return replica_absence(worker_replica(rig.node[1].worker[0], 0), e ? e : &absent);
}

static bool has_lasted(const struct absence *first, const char *key)
{
	const struct absence second = absence_of(key);

	return absence_lasted(first, &second);
}

/* Locks the absent key C at the node, and ends the lock with that change. */
static void lock_absent(uint8_t node, enum edit_change change)
{
	struct client_op op = {
		WIRE_EDIT, node, .key = (const uint8_t *)C, .key_bytes = 1,
		.edit = { .change = EDIT_LOCK_READ, .timing = EDIT_CLEAR, .number = 8 }
	};

	if (change != EDIT_RELEASE)
		op.edit.change = EDIT_LOCK_WRITE;
	for (uint32_t step = 0; step < 2; step++) {
		assert_int_equal(client_core_submit(client.core, &op, rig.now_ns), STATUS_OK);
		(void)complete();
		op.edit.guard = EDIT_IF_HOLDER;
		op.edit.change = (uint8_t)change;
	}
}

/* T-ABSENT */
static void only_a_delete_of_the_key_ends_its_absence(void **state)
{
	const struct cairn_txn_op read = { .kind = CAIRN_TXN_GET, .key = { C, 1 } };
	const struct cairn_txn_op delete = { .kind = CAIRN_TXN_DEL, .key = { C, 1 } };
	struct absence first = absence_of(C);

	(void)state;
	submit(0, WIRE_DEL, A);
	(void)complete();
	for (uint32_t i = 0; sequencer_rig_entry(1, A, 1); i++) {
		assert_true(i < 10000);
		run_for(MS);
	}
	assert_true(has_lasted(&first, C));
	for (uint8_t node = 0; node < 2; node++)
		lock_absent(node, EDIT_RELEASE);
	begin(0, read, add(B), 0);
	finish();
	assert_true(has_lasted(&first, C));
	begin(0, read, delete, 0); /* how the gateway commits a creation and a delete */
	finish();
	assert_false(has_lasted(&first, C));
	for (uint8_t node = 0; node < 2; node++) {
		first = absence_of(C);
		submit(node, WIRE_INCR, C);
		(void)complete();
		submit(node, WIRE_DEL, C);
		(void)complete();
		lock_absent(node, EDIT_RELEASE);
		assert_false(has_lasted(&first, C));
		first = absence_of(C);
		lock_absent(node, EDIT_DELETE);
		assert_false(has_lasted(&first, C));
	}
}

/* ---- atomicity ------------------------------------------------------------------------------- */

/* Q-APPLIED, Q-HANDOVER */
static void a_worker_without_its_parts_blocks_commits_and_views(void **state)
{
	struct worker *w = rig.node[1].worker[1];

	(void)state;
	rig.node[1].frozen[1] = true;
	begin(0, add(A), add(B), 0);
	run_for(4 * MS);
	assert_int_equal(running, 1);
	assert_false(fence_admits_view(&w->shards, replica_view(worker_replica(w, 1))));
	rig.node[1].frozen[1] = false;
	finish();
	assert_int_equal(get(1, B), 2);
}

/* Q-WHOLE */
static void a_reader_does_not_replay_a_part(void **state)
{
	uint64_t before = sequencer_rig_entry(2, B, 1)->version;

	(void)state;
	rig.node[2].frozen[0] = true;
	begin(0, add(A), add(B), 0);
	await_pending(1, B);
	submit(1, WIRE_GET, B);
	run_for(5 * MS);
	assert_int_equal(sequencer_rig_entry(2, B, 1)->version, before);
	rig.node[2].frozen[0] = false;
	assert_int_equal(complete(), 2);
	finish();
}

/* Q-RECORD-FIRST */
static void the_record_is_durable_before_another_log_has_a_part(void **state)
{
	(void)state;
	begin(0, add(A), add(B), 0);
	await_pending(1, B);
	assert_true(sequencer_rig_entry(1, SEQUENCE_KEY, SEQUENCE_KEY_BYTES)->persist_seq <=
		    rig.node[1].worker[0]->log.durable);
	finish();
}

/* Node 0 logs a batch, and then the log of its worker 0 loses the record in a power failure. */
static void lose_the_record(uint8_t deaf)
{
	run_for(10 * MS);
	sim_disk_keep(rig.node[0].disk[0]);
	for (uint8_t n = 1; n < rig.count; n++)
		rig.node[n].cut = deaf >> n & 1;
	begin(0, add(A), add(B), 2 * MS);
	await_pending(0, B);
	finish();
	for (uint8_t n = 0; n < rig.count; n++)
		stop(n);
	sim_disk_put_back(rig.node[0].disk[0]);
	/* Only a node with an instance ID restarts when it finds its disk stale. */
	for (uint8_t n = 0; n < rig.count; n++) {
		rig.node[n].cut = 0;
		rig.node[n].config.membership.life = membership_life(0x1234u << n);
		start(n, 0);
	}
	run_for(100 * MS);
	(void)await(ALL_NODES);
}

/* Q-ORPHAN */
static void a_part_whose_record_is_lost_everywhere_is_discarded(void **state)
{
	(void)state;
	lose_the_record(0x06);
	expect_both(1);
	begin(0, add(A), add(B), 0);
	finish();
	expect_both(2);
}

static void a_part_waits_for_its_record_from_another_node(void **state)
{
	(void)state;
	lose_the_record(0x02);
	expect_both(2);
	assert_int_equal(rig.node[0].restarts, 0);
}

/* Q-PIN */
static void a_tombstone_stays_until_the_record_is_replaced(void **state)
{
	struct shards *s = &rig.node[1].worker[1]->shards;
	struct entry tombstone;

	(void)state;
	begin(0, add(A), add(B), 0);
	finish();
	submit(1, WIRE_DEL, B);
	(void)complete();
	tombstone = *sequencer_rig_entry(1, B, 1);
	assert_false(fence_admits_collection(s, &tombstone));
	run_for(10 * MS);
	assert_true(fence_admits_collection(s, &tombstone));
}

static void a_backup_pauses_the_sequencer_from_any_worker(void **state)
{
	const struct wire_header header = { .kind = WIRE_PEER, .shard = 1 };

	(void)state;
	assert_true(watchers_receive(&rig.node[0].worker[1]->shards, &(struct frame_info) { 0 },
				     &header, &(struct wire_message) { .type = WIRE_PAUSE }));
	begin(0, add(B), add(B), 0);
	run_for(20 * MS);
	assert_int_equal(running, 1);
	finish();
	assert_int_equal(results[0].status, CAIRN_OK);
}

static void large_values_need_no_locks(void **state)
{
	static const char value[20000];
	struct cairn_txn_op a = { CAIRN_TXN_PUT, { A, 1 }, .value = { value, sizeof(value) } },
			    b = a;

	(void)state;
	b.key.data = B;
	begin(0, a, b, 0);
	await_pending(2, B);
	finish();
	assert_int_equal(results[0].status, CAIRN_OK);
	assert_int_equal(sequencer_rig_entry(2, A, 1)->version, results[0].items[1].version.number);
}

static void a_stalled_worker_does_not_keep_other_keys_fenced(void **state)
{
	const uint64_t start_ns = rig.now_ns;

	(void)state;
	rig.node[0].frozen[1] = true;
	begin(0, add(A), add(B), 0);
	run_for(MS / 5);
	submit(1, WIRE_INCR, A);
	(void)complete();
	assert_in_range(rig.now_ns - start_ns, MS, 5 * MS);
	assert_int_equal(running, 1);
	rig.node[0].frozen[1] = false;
	finish();
}

/* Otherwise the node would have to replay each of those keys when it becomes the sequencer. */
static void a_shadow_validates_the_parts_of_a_new_record(void **state)
{
	(void)state;
	stop(2);
	(void)await(0x03);
	rig.loses = WIRE_COPIED;
	start(2, 0);
	for (uint32_t i = 0; replica_view(worker_replica(rig.node[0].worker[0], 0))->shadows == 0;
	     i++) {
		assert_true(i < 1000);
		run_for(MS);
	}
	run_for(5 * MS);
	begin(0, add(A), add(B), 0);
	finish();
	run_for(MS);
	assert_true(replica_sequence_role(worker_replica(rig.node[2].worker[1], 1)).shadow);
	assert_int_equal(sequencer_rig_entry(2, B, 1)->version, results[0].items[1].version.number);
	assert_int_equal(sequencer_rig_entry(2, B, 1)->state, HERMES_VALID);
}

static bool drops_fetch_of_shard_1(uint8_t to, const struct netdev_buf *buf)
{
	(void)to;
	return sequencer_rig_has_message(buf, 1, WIRE_FETCH);
}

/* Node 2 returns and applies the record, but cannot fetch B yet. */
static void copy_the_record(bool join_delta, uint32_t parts)
{
	rig.drops = drops_fetch_of_shard_1;
	rig.node[2].config.join_delta = join_delta;
	start(2, 0);
	for (uint32_t i = 0; !rig.node[2].worker[0]->sequencer->record.applied; i++) {
		assert_true(i < 1000);
		run_for(MS);
	}
	assert_int_equal(rig.node[2].worker[0]->sequencer->record.parts, parts);
}

static void a_copied_record_restarts_the_walk_once(void **state)
{
	struct cairn_txn_op ops[12];
	const struct cairn_txn_request request = { .then_ops = ops, .then_count = ARRAY_LEN(ops) };
	char names[ARRAY_LEN(ops)];
	const struct replica *r;

	(void)state;
	stop(2);
	(void)await(0x03);
	for (uint32_t i = 0, name = '0'; i < ARRAY_LEN(ops); name++) {
		names[i] = (char)name;
		ops[i] = add(&names[i]);
		i += slot_shard_of_key((const uint8_t *)&names[i], 1, SHARDS) == 1;
	}
	cairn_txn_result_free(&results[0]);
	running++;
	assert_int_equal(
		txn_start(client.txns, txn_program_create(&request, &results[0]), 0, 0, rig.now_ns),
		STATUS_OK);
	finish();
	rig.node[0].worker[0]->sequencer->leader.began_ns = UINT64_MAX / 2;
	copy_the_record(true, ARRAY_LEN(ops));
	run_for(MS);
	r = rig.node[2].worker[1]->base.replica[1];
	for (uint32_t i = 0; i < ARRAY_LEN(ops); i++)
		assert_true(join_unproven(r, sequencer_rig_entry(2, &names[i], 1)));
	/* The record on the node's own disk may cause one more restart. */
	assert_in_range(hermes_of(r)->join.walk, 2, 3);
	assert_false(prune_is_stalled(r));
	rig.drops = NULL;
	(void)await(ALL_NODES);
	assert_int_equal(get(2, &names[ARRAY_LEN(ops) - 1]), 1);
}

/* Q-JOIN: the members collect the tombstone of B before the shadow's walk reaches it. */
static void delete_before_a_join(bool join_delta, enum hermes_state record_state)
{
	struct client_completion done;

	stop(2);
	(void)await(0x03);
	leave_a_record();
	submit(0, WIRE_DEL, B);
	(void)complete();
	for (uint8_t n = 0; n < 2; n++) /* a lost VAL or a restart leaves it Invalid */
		sequencer_record(rig.node[n].worker[0]->sequencer)->state = (uint8_t)record_state;
	copy_the_record(join_delta, 2);
	run_for(10 * MS);
	rig.node[0].worker[0]->sequencer->leader.began_ns = 0;
	for (uint32_t i = 0; sequencer_rig_entry(0, B, 1) || sequencer_rig_entry(1, B, 1); i++) {
		assert_true(i < 10000);
		run_for(MS);
	}
	rig.drops = NULL;
	(void)await(ALL_NODES);
	submit(2, WIRE_GET, B);
	while (!client_core_complete(client.core, &done))
		sequencer_rig_turn();
	assert_int_equal(done.status, STATUS_NOT_FOUND);
	assert_int_equal(done.server, 2);
	assert_int_equal(get(2, A), 2);
	assert_int_equal(rig.node[2].restarts, 0);
}

static void a_copied_record_does_not_undo_a_delete(void **state)
{
	(void)state;
	delete_before_a_join(true, HERMES_VALID);
}

static void a_replayed_record_does_not_undo_a_delete(void **state)
{
	(void)state;
	delete_before_a_join(true, HERMES_INVALID);
}

static void a_replayed_record_does_not_undo_a_delete_in_an_empty_store(void **state)
{
	(void)state;
	delete_before_a_join(false, HERMES_INVALID);
}

/* Q-KEEP */
static void a_copied_record_does_not_replace_a_later_write(void **state)
{
	uint64_t written;

	(void)state;
	leave_a_record();
	submit(0, WIRE_INCR, B);
	(void)complete();
	written = sequencer_rig_entry(2, B, 1)->version;
	stop(2);
	(void)await(0x03);
	copy_the_record(true, 2);
	assert_int_equal(sequencer_rig_entry(2, B, 1)->version, written);
	rig.drops = NULL;
	(void)await(ALL_NODES);
	assert_int_equal(get(2, B), 3);
}

/* Q-KEEP: after a restart in a read-only view, the donor's part stays pending like this. */
static void a_pending_part_replaces_a_later_write_that_never_committed(void **state)
{
	struct entry *part;
	const struct client_op op = { WIRE_INCR,      2,	  .key = (const uint8_t *)B,
				      .key_bytes = 1, .delta = 1, .timeout_ns = MS };
	struct client_completion done;

	(void)state;
	leave_a_record();
	run_for(MS);
	rig.loses = WIRE_INV;
	assert_int_equal(client_core_submit(client.core, &op, rig.now_ns), STATUS_OK);
	while (!client_core_complete(client.core, &done))
		sequencer_rig_turn();
	run_for(5 * MS); /* until it is durable */
	stop(2);
	rig.loses = 0;
	(void)await(0x03);
	for (uint8_t n = 0; n < 2; n++) {
		part = (struct entry *)sequencer_rig_entry(n, B, 1);
		part->state = HERMES_INVALID;
		part->outcome = ENTRY_PENDING;
	}
	copy_the_record(true, 2);
	assert_true(entry_is_pending(part));
	assert_true(sequencer_rig_entry(2, B, 1)->version > part->version);
	rig.drops = NULL;
	(void)await(ALL_NODES);
	assert_int_equal(get(2, B), 2);
}

/* The node reads its record again, as it does after a restart. */
static void a_node_with_a_corrupt_record_leaves_the_view(void **state)
{
	static const char value[5000];
	struct worker *w = rig.node[1].worker[0];
	struct reference record;

	(void)state;
	begin(0,
	      (struct cairn_txn_op) { CAIRN_TXN_PUT, { A, 1 }, .value = { value, sizeof(value) } },
	      add(B), 0);
	finish();
	run_for(MS / 2);
	assert_true(reference_decode(
		entry_value(sequencer_rig_entry(1, SEQUENCE_KEY, SEQUENCE_KEY_BYTES)), &record));
	body_at(w->log.bodies, body_find(w->log.bodies, record.name))->is_corrupt = true;
	w->sequencer->record.ts = (struct op_ts) { 0, 0 };
	w->shards.fence.record_changed = true;
	run_for(MS / 2);
	assert_true(replica_status(worker_replica(w, 0)).retired);
}

/* ---- metrics --------------------------------------------------------------------------------- */

static void a_failed_transaction_is_not_a_commit(void **state)
{
	const struct cairn_txn_op text = { .kind = CAIRN_TXN_PUT,
					   .key = { C, 1 },
					   .value = { "x", 1 } };
	const uint64_t before = sequencer_rig_commits();

	(void)state;
	begin(0, add(A), text, 0);
	finish();
	assert_int_equal(sequencer_rig_commits() - before, 1);
	begin(0, add(A), add(C), 0);
	finish();
	assert_int_equal(results[0].status, CAIRN_NOT_A_NUMBER);
	assert_int_equal(sequencer_rig_commits() - before, 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(an_update_during_a_batch_is_not_lost),
		TEST(a_new_key_outranks_every_tombstone),
		TEST(a_new_key_outranks_a_replaced_tombstone),
		TEST(a_key_that_is_read_is_rewritten),
		TEST(holds_serialize_contending_clients),
		TEST(holds_do_not_starve_a_large_update),
		TEST(a_large_update_during_a_batch_is_not_lost),
		TEST(a_program_runs_between_two_locks),
		TEST(only_a_delete_of_the_key_ends_its_absence),
		TEST(a_worker_without_its_parts_blocks_commits_and_views),
		TEST(a_reader_does_not_replay_a_part),
		TEST(the_record_is_durable_before_another_log_has_a_part),
		TEST(a_part_whose_record_is_lost_everywhere_is_discarded),
		TEST(a_part_waits_for_its_record_from_another_node),
		TEST(a_tombstone_stays_until_the_record_is_replaced),
		TEST(a_backup_pauses_the_sequencer_from_any_worker),
		TEST(large_values_need_no_locks),
		TEST(a_failed_transaction_is_not_a_commit),
		TEST(a_stalled_worker_does_not_keep_other_keys_fenced),
		TEST(a_shadow_validates_the_parts_of_a_new_record),
		TEST(a_copied_record_restarts_the_walk_once),
		TEST(a_copied_record_does_not_undo_a_delete),
		TEST(a_replayed_record_does_not_undo_a_delete),
		TEST(a_replayed_record_does_not_undo_a_delete_in_an_empty_store),
		TEST(a_copied_record_does_not_replace_a_later_write),
		TEST(a_pending_part_replaces_a_later_write_that_never_committed),
		TEST(a_node_with_a_corrupt_record_leaves_the_view),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
