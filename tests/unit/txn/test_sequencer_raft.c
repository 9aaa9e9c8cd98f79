/* SPDX-License-Identifier: Apache-2.0 */
/* Transactions with the Raft engine: groups within a shard, and carriers across shards. */
#include "dataplane/client/core/core_priv.h"
#include "dataplane/client/core/txn/txn_program.h"
#include "dataplane/worker_priv.h"
#include "replication/core/number.h"
#include "replication/core/txn/replica_group.h"
#include "replication/core/wire/changes.h"
#include "replication/raft_shard/raft_shard_priv.h"
#include "tests/unit/txn/sequencer_rig.h"

#define JOBS	    8u
#define FILLERS	    6u
#define SMALL_FRAME 600u /* holds a heartbeat, but no filler */

static char keys[3][2]; /* of shards 0, 1 and 0 */
#define A keys[0]
#define B keys[1]
#define C keys[2]

static struct cairn_txn_result results[JOBS];
static uint32_t running, fillers_sent;
static uint8_t first, second, third; /* the leader of shard 0, and its followers */

static void on_done(void *context, struct txn *t, uint64_t tag)
{
	(void)context;
	(void)tag;
	running--;
	if (txn_is_program(t))
		txn_program_finish(t);
}

static void run_for(uint64_t ns)
{
	for (uint64_t end_ns = rig.now_ns + ns; rig.now_ns < end_ns;)
		sequencer_rig_turn();
}

static void finish(void)
{
	while (running != 0)
		sequencer_rig_turn();
}

static struct raft_shard *shard_at(uint8_t node)
{
	return raft_shard_of(rig.node[node].worker[0]->base.replica[0]);
}

static uint64_t last_index(void)
{
	return raft_last(shard_at(first)->raft);
}

static struct cairn_txn_op add(const char *key)
{
	return (struct cairn_txn_op) { .kind = CAIRN_TXN_INCR, .key = { key, 1 }, .delta = 1 };
}

static void begin_list(uint32_t job, const struct cairn_txn_op *ops, size_t count)
{
	const struct cairn_txn_request request = { .then_ops = ops, .then_count = count };

	cairn_txn_result_free(&results[job]);
	running++;
	assert_int_equal(txn_start(client.txns, txn_program_create(&request, &results[job]), job, 0,
				   rig.now_ns),
			 STATUS_OK);
}

static void begin(uint32_t job, struct cairn_txn_op one, struct cairn_txn_op other)
{
	begin_list(job, (struct cairn_txn_op[]) { one, other }, 2);
}

static int64_t number_of(uint32_t job, uint32_t item)
{
	assert_int_equal(results[job].status, CAIRN_OK);
	return results[job].items[item].number;
}

static void submit(uint8_t node, enum wire_type type, const char *key)
{
	const struct client_op op = { .type = type,
				      .server = node,
				      .key = (const uint8_t *)key,
				      .key_bytes = 1,
				      .delta = 1 };

	assert_int_equal(client_core_submit(client.core, &op, rig.now_ns), STATUS_OK);
}

static int64_t stored(uint8_t node, const char *key)
{
	struct value v = value_plain(value_of_entry(sequencer_rig_entry(node, key, 1)));
	int64_t number = 0;

	(void)number_parse(v.data, v.bytes, &number);
	return number;
}

/* All keys start as 1, and the client knows the leader. */
static int set_up(void **state)
{
	(void)state;
	for (uint32_t i = 0, name = 'a'; i < ARRAY_LEN(keys); name++) {
		keys[i][0] = (char)name;
		i += slot_shard_of_key((const uint8_t *)keys[i], 1, SHARDS) == i % SHARDS;
	}
	running = 0;
	sequencer_rig_begin_with(ENGINE_RAFT, on_done);
	run_for(200 * MS); /* until the preferred leaders have taken over */
	begin(0, add(A), add(C));
	begin(1, add(B), (struct cairn_txn_op) { .kind = CAIRN_TXN_GET, .key = { B, 1 } });
	finish();
	run_for(5 * MS);
	for (first = 0; !raft_shard_leads(shard_at(first));)
		first++;
	second = (uint8_t)((first + 1) % 3);
	third = (uint8_t)((first + 2) % 3);
	assert_int_equal(stored(first, A) + stored(first, B) + stored(first, C), 3);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	sequencer_rig_end();
	for (uint32_t i = 0; i < JOBS; i++)
		cairn_txn_result_free(&results[i]);
	return 0;
}

/* ---- within a shard -------------------------------------------------------------------------- */

static void waiting_transactions_share_a_round(void **state)
{
	const uint64_t before = last_index();

	(void)state;
	for (uint32_t job = 0; job < JOBS; job++)
		begin(job, add(A), add(C));
	while (last_index() == before)
		sequencer_rig_turn();
	assert_int_equal(last_index(), before + 3ull * JOBS);
	finish();
	for (uint32_t job = 0; job < JOBS; job++) {
		assert_int_equal(number_of(job, 1), 2 + job);
		assert_int_equal(results[job].items[0].version.number, before + 3ull * job + 1);
	}
	assert_int_equal(results[JOBS - 1].items[1].version.number,
			 sequencer_rig_entry(first, C, 1)->version);
}

/* G-FINAL: the client evaluates such a transaction, and sends one write. */
static void a_group_writes_each_key_once(void **state)
{
	const uint64_t before = last_index();

	(void)state;
	begin(0, add(A), add(A));
	finish();
	assert_int_equal(number_of(0, 1), 3);
	assert_int_equal(last_index(), before + 2);
}

/* G-TAIL */
static void an_unapplied_update_is_seen(void **state)
{
	(void)state;
	rig.node[first].cut = ALL_NODES;
	submit(first, WIRE_INCR, A);
	run_for(MS / 4);
	begin(0, add(A), add(C));
	run_for(MS / 4);
	rig.node[first].cut = 0;
	finish();
	assert_int_equal(number_of(0, 0), 3);
}

/* G-EXPIRED: no entry may increment a value that the leader has evaluated as absent. */
static void an_expired_key_is_deleted_first(void **state)
{
	const struct cairn_txn_op put = {
		.kind = CAIRN_TXN_PUT, .key = { A, 1 }, .value = { "100", 3 }, .ttl_ns = 2 * MS
	};
	int64_t number;

	(void)state;
	begin(0, put, add(C));
	finish();
	do {
		begin(0, add(A), add(C));
		finish();
		number = number_of(0, 0);
		assert_int_equal(stored(first, A), number);
	} while (number != 1);
}

/* One follower gets no filler after the first. */
static bool drops_fillers(uint8_t to, const struct netdev_buf *buf)
{
	return to == second && buf->bytes > SMALL_FRAME && fillers_sent++ != 0;
}

/* Commits the first write of a group, which increments A. No follower has the group's result. */
static void commit_a_prefix(void)
{
	static const char filler[800];
	char names[1 + FILLERS][5];
	struct cairn_txn_op ops[1 + FILLERS] = { add(A) };
	const uint64_t before = last_index();

	for (uint32_t i = 1; i <= FILLERS; i++) {
		snprintf(names[i], sizeof(names[i]), "{%c}%c", A[0], (char)('0' + i));
		ops[i] = (struct cairn_txn_op) { .kind = CAIRN_TXN_PUT,
						 .key = { names[i], 4 },
						 .value = { filler, sizeof(filler) } };
	}
	rig.node[third].cut = ALL_NODES;
	fillers_sent = 0;
	rig.drops = drops_fillers;
	begin_list(0, ops, ARRAY_LEN(ops));
	run_for(2 * MS);
	assert_in_range(raft_commit(shard_at(first)->raft), before + 1, before + FILLERS);
}

/* G-AWAIT */
static void reads_pass_an_undecided_group(void **state)
{
	struct client_completion done;

	(void)state;
	commit_a_prefix();
	submit(first, WIRE_GET, A);
	run_for(MS);
	assert_true(client_core_complete(client.core, &done));
	assert_int_equal(done.status, STATUS_OK);
	assert_int_equal(done.value[0], '1');
	rig.drops = NULL;
	rig.node[third].cut = 0;
	finish();
	assert_int_equal(number_of(0, 0), 2);
	assert_int_equal(stored(first, A), 2);
}

/* G-WHOLE: the next leader commits the prefix, and runs the client's retry. */
static void a_prefix_has_no_effect(void **state)
{
	(void)state;
	commit_a_prefix();
	stop(first);
	rig.drops = NULL;
	rig.node[third].cut = 0;
	finish();
	run_for(5 * MS);
	assert_int_equal(number_of(0, 0), 2);
	assert_int_equal(stored(second, A) + stored(third, A), 4);
}

static void another_node_answers_a_retry_in_full(void **state)
{
	void (*receive)(uint8_t, const uint8_t *, uint32_t) = rig.to_client;

	(void)state;
	rig.to_client = NULL;
	begin(0, add(A), add(C));
	while (stored(first, C) != 2)
		sequencer_rig_turn();
	stop(first);
	rig.to_client = receive;
	finish();
	run_for(5 * MS);
	assert_int_equal(number_of(0, 0) + number_of(0, 1), 4);
	assert_int_equal(stored(second, A), 2);
}

/* Ends the session of the next response, before the coordinator sees it. Returns its summary. */
static uint64_t lose_session_after_response(void)
{
	struct client_core *core = client.core;
	struct op *op;

	while (core->txn_done.head == NONE) {
		assert_int_not_equal(running, 0);
		sequencer_rig_turn();
	}
	op = &core->ops[core->txn_done.head];
	assert_int_equal(op->status, STATUS_OK);
	session_move(core, op_session(core, op), SESSION_CLOSED);
	return load_u64(op_blob(core, op));
}

static void versions_survive_a_lost_session(void **state)
{
	(void)state;
	begin(0, add(A), add(C));
	assert_int_not_equal(lose_session_after_response(), PROGRAM_NOT_RUN);
	finish();
	assert_int_equal(number_of(0, 1), 2);
	assert_int_equal(results[0].items[1].version.number,
			 sequencer_rig_entry(first, C, 1)->version);
}

/* The next leader declines the retry through its log, because it writes a key twice. */
static void a_declined_retry_survives_a_lost_session(void **state)
{
	(void)state;
	stop(first);
	begin(0, add(A), add(A));
	assert_int_equal(lose_session_after_response(), PROGRAM_NOT_RUN);
	finish();
	run_for(5 * MS);
	assert_int_equal(number_of(0, 1), 3);
	assert_int_equal(stored(second, A), 3);
}

/* Sends a program that increments the key as the rig's own client, and returns the status. */
static uint8_t send_program(const char *key, uint8_t flags, uint32_t prior)
{
	uint8_t program[64], *end;

	end = program_put_head(program, &(struct program_head) { .keys = 1, .thens = 1 });
	end = program_put_key(end, (const uint8_t *)key, 1);
	end = program_put_statement(
		end, &(struct program_statement) { .kind = PROGRAM_ADD, .number = 1 });
	rig.to_client = NULL;
	return call_with(first, (struct wire_message) { .type = WIRE_TXN,
							.flags = flags,
							.prior = prior,
							.key = (const uint8_t *)SEQUENCE_KEY,
							.key_bytes = SEQUENCE_KEY_BYTES,
							.value = program,
							.value_bytes = (uint16_t)(end - program) });
}

/* G-ONCE */
static void a_retry_that_may_have_run_is_refused(void **state)
{
	(void)state;
	shard_at(first)->sessions.complete = false;
	assert_int_equal(send_program(A, WIRE_OLD, writer_make(second, 1)), STATUS_EVICTED);
	assert_int_equal(stored(first, A), 1);
}

/* G-DECLINE: key B belongs to another shard. */
static void only_the_log_declines_a_retry(void **state)
{
	const uint64_t before = last_index();

	(void)state;
	assert_int_equal(send_program(B, 0, 0), PROGRAM_DECLINED);
	assert_int_equal(last_index(), before);
	assert_int_equal(send_program(B, 0, writer_make(second, 1)), STATUS_OK);
	assert_int_equal(last_index(), before + 1);
	assert_int_equal(stored(first, B), 1);
}

static uint8_t delayed[NETDEV_FRAME_MAX];
static uint32_t delayed_bytes;

/* Keeps the leader's first response, and drops all others. */
static void delay_response(uint8_t from, const uint8_t *payload, uint32_t bytes)
{
	if (from != first || delayed_bytes != 0)
		return;
	memcpy(delayed, payload, bytes);
	delayed_bytes = bytes;
}

/* G-DECLINE: the only node that the client reaches refuses a program, and then runs its retry. */
static void a_late_refusal_repeats_nothing(void **state)
{
	void (*receive)(uint8_t, const uint8_t *, uint32_t) = rig.to_client;
	struct replica *leader = rig.node[first].worker[0]->base.replica[0];

	(void)state;
	for (uint32_t i = 0; i < client.core->session_count; i++) {
		struct server_session *ss = &client.core->sessions[i];

		if (ss->server != first && ss->state == SESSION_OPEN)
			session_move(client.core, ss, SESSION_CLOSED);
	}
	client.core->config.servers_unused = server_bit(third);
	delayed_bytes = 0;
	rig.to_client = delay_response;
	leader->view.read_only = true;
	begin(0, add(A), add(C));
	run_for(MS / 2);
	assert_int_not_equal(delayed_bytes, 0);
	leader->view.read_only = false;
	run_for(30 * MS);
	assert_int_equal(stored(first, A), 2);
	rig.to_client = receive;
	receive(first, delayed, delayed_bytes);
	finish();
	assert_int_equal(number_of(0, 0), 2);
	assert_int_equal(stored(first, A), 2);
}

/* G-BACKUP */
static void writes_appear_in_the_topic_of_locks(void **state)
{
	const struct wire_message request = { .flags = CHANGES_LOCKS, .key = (const uint8_t *)"" };
	struct shards *shards = &rig.node[second].worker[0]->shards;
	struct topic *topic = feed_topic(&shards->watchers.feed, 0, &request,
					 &(struct client_addr) { .ip = 1 }, rig.now_ns);
	const uint64_t before = topic->last;

	(void)state;
	shards->observed = true;
	begin(0, add(A), add(C));
	finish();
	run_for(5 * MS);
	assert_int_equal(topic->last, before + 2);
}

/* ---- across shards --------------------------------------------------------------------------- */

static void waiting_transactions_share_their_locks(void **state)
{
	const uint64_t before = last_index();

	(void)state;
	for (uint32_t job = 0; job < JOBS; job++)
		begin(job, add(A), add(B));
	finish();
	for (uint32_t job = 0; job < JOBS; job++) {
		const struct cairn_version *v = &results[job].items[0].version;
		const struct cairn_version *earlier = &results[job - (job != 0)].items[0].version;

		assert_int_equal(number_of(job, 0), 2 + job);
		assert_int_equal(number_of(job, 1), 2 + job);
		assert_true(
			job == 0 || v->number > earlier->number ||
			(v->number == earlier->number && v->incarnation > earlier->incarnation));
	}
	assert_true(last_index() - before < 2ull * JOBS);
	run_for(5 * MS);
	assert_int_equal(results[JOBS - 1].items[0].version.number,
			 sequencer_rig_entry(first, A, 1)->version);
}

#define WIDE_KEYS 32u

static struct wide {
	struct txn txn;
	struct txn_key keys[WIDE_KEYS];
	char names[WIDE_KEYS][8];
} wide[JOBS];

static enum status put_all(struct txn *t)
{
	for (uint32_t i = 0; i < t->key_count; i++)
		t->keys[i].write = (struct txn_write) { TXN_PUT, EDIT_CLEAR, .value_bytes = 1,
							.value = (const uint8_t *)"7" };
	return STATUS_OK;
}

/* Starts a transaction on keys of its own, in both shards. */
static void begin_wide(uint32_t job, bool skips_versions)
{
	struct wide *w = &wide[job];

	for (uint32_t i = 0; i < WIDE_KEYS; i++) {
		snprintf(w->names[i], sizeof(w->names[i]), "%u-%02u", job, i);
		w->keys[i] = (struct txn_key) { .key = (const uint8_t *)w->names[i], 4, TXN_WRITE };
	}
	w->txn = (struct txn) { w->keys, WIDE_KEYS, .decide = put_all, .status = STATUS_WAIT,
				.skips_versions = skips_versions };
	running++;
	assert_int_equal(txn_start(client.txns, &w->txn, job, 0, rig.now_ns), STATUS_OK);
}

static void use_slow_timers(void)
{
	client.core->config.retransmit_ns = 20 * MS;
	client.core->config.failover_ns = 100 * MS;
}

static void unrelated_transactions_share_a_commit(void **state)
{
	const uint64_t before = sequencer_rig_commits();

	(void)state;
	use_slow_timers();
	for (uint32_t job = 0; job < JOBS; job++)
		begin_wide(job, false);
	finish();
	assert_int_equal(sequencer_rig_commits() - before, 2);
	for (const struct wide *w = wide; w < wide + JOBS; w++) {
		assert_int_equal(w->txn.status, STATUS_OK);
		assert_int_equal(w->keys[1].written.version,
				 sequencer_rig_entry(first, w->names[1], 4)->version);
	}
}

static void a_failed_transaction_is_not_a_commit(void **state)
{
	const struct cairn_txn_op text = { .kind = CAIRN_TXN_PUT,
					   .key = { C, 1 },
					   .value = { "x", 1 } };
	const uint64_t before = sequencer_rig_commits();

	(void)state;
	begin(0, add(A), text);
	finish();
	assert_int_equal(sequencer_rig_commits() - before, 1);
	begin(0, add(A), add(C));
	finish();
	assert_int_equal(results[0].status, CAIRN_NOT_A_NUMBER);
	assert_int_equal(sequencer_rig_commits() - before, 1);
}

static void a_result_without_versions_precedes_the_unlocks(void **state)
{
	(void)state;
	begin_wide(0, true);
	finish();
	assert_int_equal(wide[0].txn.status, STATUS_OK);
	assert_true(entry_is_locked(sequencer_rig_entry(first, "0-31", 4)));
	memset(wide, 0, sizeof(wide));
	while (!txn_client_is_idle(client.txns))
		sequencer_rig_turn();
	run_for(5 * MS);
	assert_false(entry_is_locked(sequencer_rig_entry(first, "0-31", 4)));
	assert_int_equal(entry_value(sequencer_rig_entry(first, "0-31", 4))[0], '7');
}

/* No resolver runs, so the lock stays. */
static void a_locked_key_stops_only_its_own_member(void **state)
{
	const struct client_op lock = {
		WIRE_EDIT, .key = (const uint8_t *)"1-00", .key_bytes = 4,
		.edit = { .change = EDIT_LOCK_WRITE, .timing = EDIT_CLEAR, .number = 8 }
	};

	(void)state;
	use_slow_timers();
	assert_int_equal(client_core_submit(client.core, &lock, rig.now_ns), STATUS_OK);
	run_for(5 * MS);
	for (uint32_t job = 0; job < 4; job++)
		begin_wide(job, false);
	run_for(100 * MS);
	for (uint32_t job = 0; job < 4; job++)
		assert_int_equal(wide[job].txn.status, job == 1 ? STATUS_WAIT : STATUS_OK);
}

/* G-REPLACE */
static void a_reader_gets_the_real_version(void **state)
{
	(void)state;
	begin(0, add(A), add(B));
	begin(1, add(A), add(B));
	begin(2, (struct cairn_txn_op) { .kind = CAIRN_TXN_GET, .key = { A, 1 } }, add(B));
	finish();
	assert_int_equal(number_of(2, 1), 4);
	assert_int_equal(results[2].items[0].version.number, results[1].items[0].version.number);
}

static enum status put_and_go_deaf(struct txn *t)
{
	t->keys->write = (struct txn_write) { TXN_PUT, EDIT_CLEAR, .value_bytes = 1,
					      .value = (const uint8_t *)"7" };
	rig.to_client = NULL;
	return STATUS_OK;
}

/* G-NO-RERUN: the carrier gives up with the first member's timeout. */
static void an_unknown_commit_is_not_repeated(void **state)
{
	void (*receive)(uint8_t, const uint8_t *, uint32_t) = rig.to_client;
	struct txn_key both[] = { { .key = (const uint8_t *)A, 1, TXN_WRITE },
				  { .key = (const uint8_t *)B, 1, TXN_WRITE } };
	struct txn hasty = {
		.keys = both, .key_count = 2, .timeout_ns = 200 * MS, .decide = put_and_go_deaf
	};

	(void)state;
	begin(0, add(A), add(B));
	running++;
	assert_int_equal(txn_start(client.txns, &hasty, JOBS, 0, rig.now_ns), STATUS_OK);
	begin(1, add(A), add(B));
	while (running > 1)
		sequencer_rig_turn();
	rig.to_client = receive;
	finish();
	assert_int_equal(hasty.status, STATUS_UNKNOWN);
	assert_int_equal(results[1].status, CAIRN_UNKNOWN);
}

/* ---- the stored format ----------------------------------------------------------------------- */

static void expect_after_start(const char *value)
{
	start_all(1);
	turn(50 * MS);
	assert_true(rig.node[0].sb[0].features & FEATURE_SEQUENCE);
	assert_int_equal(call(0, WIRE_GET, A, ""), STATUS_OK);
	assert_string_equal(rig.value, value);
	end_rig();
}

/* The leader appends a second increment of A, but no result. */
static void a_leader_ends_its_own_prefix(void **state)
{
	const struct program_statement increment = { .kind = PROGRAM_ADD, .number = 1 };
	const struct sequence_part part = { .key = (const uint8_t *)A, .key_bytes = 1 };
	const struct wire_message m = { .type = WIRE_TXN, .id = 100 };
	struct sequence_request request = { 0 };
	struct sequence_step step = { SEQUENCE_WRITE, .part = &part, .statement = &increment,
				      .requests = &request };
	struct wire_header h = { .to_incarnation = 1 };
	struct shards *shards;

	(void)state;
	first = 0;
	make_rig_of(ENGINE_RAFT, 1, 0, 1, false);
	start_all(1);
	turn(50 * MS);
	assert_int_equal(send_program(A, 0, 0), STATUS_OK);
	shards = &rig.node[0].worker[0]->shards;
	h.session = shard_at(0)->common.sessions.list[0].id;
	assert_true(shards_step(shards, 0,
				&(struct event) { EVENT_REQUEST, .header = &h, .message = &m }));
	request.id = replica_group_admitted(&shard_at(0)->common);
	assert_int_not_equal(request.id, 0);
	step.index = step.ts.version = last_index() + 1;
	assert_true(shards_step(shards, 0, &(struct event) { EVENT_SEQUENCE, .sequence = &step }));
	turn(20 * MS);
	assert_int_equal(shard_at(0)->applied, step.index + 1);
	stop(0);
	expect_after_start("1");
}

/* Each line holds an offset and 64-bit little-endian words, in hexadecimal. */
static void a_stored_log_opens(void **state)
{
	FILE *file = fopen(SOURCE_ROOT "/tests/unit/txn/groups.txt", "re");
	char line[128], *at;
	uint8_t *image;

	(void)state;
	assert_non_null(file);
	make_rig_of(ENGINE_RAFT, 1, 0, 1, false);
	image = memset(sim_disk_image(rig.node[0].disk[0]), 0, DISK_BYTES);
	while (fgets(line, sizeof(line), file)) {
		if (line[0] == '#')
			continue;
		for (uint64_t offset = strtoull(line, &at, 16); *at == ' '; offset += 8) {
			assert_true(offset + 8 <= DISK_BYTES);
			store_u64(image + offset, strtoull(at, &at, 16));
		}
	}
	fclose(file);
	expect_after_start("1");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(waiting_transactions_share_a_round),
		TEST(a_group_writes_each_key_once),
		TEST(an_unapplied_update_is_seen),
		TEST(an_expired_key_is_deleted_first),
		TEST(reads_pass_an_undecided_group),
		TEST(a_prefix_has_no_effect),
		TEST(another_node_answers_a_retry_in_full),
		TEST(versions_survive_a_lost_session),
		TEST(a_declined_retry_survives_a_lost_session),
		TEST(a_retry_that_may_have_run_is_refused),
		TEST(only_the_log_declines_a_retry),
		TEST(a_late_refusal_repeats_nothing),
		TEST(writes_appear_in_the_topic_of_locks),
		TEST(waiting_transactions_share_their_locks),
		TEST(unrelated_transactions_share_a_commit),
		TEST(a_failed_transaction_is_not_a_commit),
		TEST(a_result_without_versions_precedes_the_unlocks),
		TEST(a_locked_key_stops_only_its_own_member),
		TEST(a_reader_gets_the_real_version),
		TEST(an_unknown_commit_is_not_repeated),
		cmocka_unit_test(a_leader_ends_its_own_prefix),
		cmocka_unit_test(a_stored_log_opens),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
