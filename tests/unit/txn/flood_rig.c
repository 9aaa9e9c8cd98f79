/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/txn/flood_rig.h"

#include "dataplane/client/core/lease/lease_queue.h"
#include "dataplane/client/core/txn/txn_program.h"

#define CLIENT_PORT	1000u /* of the first client */
#define TTL_NS		(60000 * MS)
#define TIMEOUT_NS	(5000 * MS)
#define RUN_NS_MAX	(100000 * MS)
#define NAME_BYTES	40u
#define POLLS_PER_CHECK 64u /* the invariants take long with this many calls */

const char *const flood_names[FLOOD_KINDS] = {
	"put",	    "increment",  "transaction", "guarded transaction", "attach",
	"one lock", "many locks", "watch",	 "log append"
};

static struct {
	struct flood_client clients[FLOOD_CLIENTS_MAX];
	uint32_t count, polls;
	uint64_t token; /* of the last holder of the common lock */
	bool is_ending;
} flood;

/* ---- calls ----------------------------------------------------------------------------------- */

static void end_call(struct flood_client *c, uint64_t index, enum status status)
{
	struct flood_call *call = &c->calls[index];

	cairn_txn_result_free(&call->result);
	if (flood.is_ending)
		return;
	assert_string_equal(status_name(status), status_name(STATUS_OK));
	assert_true(call->is_open);
	call->is_open = false;
	c->ended++;
	c->took_ns = rig.now_ns - c->began_ns;
	c->slowest_ns = max_u64(c->slowest_ns, rig.now_ns - call->began_ns);
}

static void on_txn_done(void *context, struct txn *t, uint64_t tag)
{
	enum status status = t->status;

	if (lease_client_takes(t))
		return;
	txn_program_finish(t);
	end_call(context, tag, status);
}

static void on_attached(void *context, const struct lease_outcome *outcome)
{
	end_call(context, outcome->tag, outcome->status);
}

static void start_update(struct flood_client *c, struct cairn_bytes key)
{
	static const uint8_t value[VALUE_BYTES_MAX];
	const struct client_op op = { .type = c->kind == FLOOD_PUT ? WIRE_PUT : WIRE_INCR,
				      .any = true,
				      .key = key.data,
				      .key_bytes = (uint32_t)key.bytes,
				      .value = value,
				      .value_bytes = c->value_bytes,
				      .delta = 1,
				      .tag = c->started };

	assert_int_equal(client_core_submit(c->core, &op, rig.now_ns), STATUS_OK);
}

static void start_txn(struct flood_client *c, struct cairn_bytes key, struct cairn_bytes common)
{
	const struct cairn_txn_op ops[] = { { CAIRN_TXN_INCR, common, .delta = 1 },
					    { CAIRN_TXN_PUT, key, .value = cairn_text("value") } };
	const struct cairn_txn_request request = { .then_ops = ops, .then_count = ARRAY_LEN(ops) };
	struct txn *t = txn_program_create(&request, &c->calls[c->started].result);

	assert_non_null(t);
	if (c->kind == FLOOD_GUARDED_TXN) { /* as the Redis gateway runs a script */
		t->code = NULL;
		t->skips_versions = true;
	}
	assert_int_equal(txn_start(c->txns, t, c->started, 0, rig.now_ns), STATUS_OK);
}

static void start_attach(struct flood_client *c, struct cairn_bytes key)
{
	const struct cairn_txn_op put = { CAIRN_TXN_PUT, key, cairn_text("up"),
					  .ttl_ns = CAIRN_ATTACH };
	const struct cairn_txn_request request = { .then_ops = &put, .then_count = 1 };
	struct cairn_lease_op op = { CAIRN_LEASE_TXN, .tag = c->started, .request = &request,
				     .result = &c->calls[c->started].result };

	assert_int_equal(lease_session_status(c->session, &op.id), STATUS_OK);
	assert_int_equal(lease_submit(c->leases, &op, on_attached, c, rig.now_ns), STATUS_OK);
}

/* Returns false if the client has as many watches as it may. */
static bool start_watch(struct flood_client *c, struct cairn_bytes key)
{
	const struct watch_config config = { key.data, (uint16_t)key.bytes, .kind = CHANGES_KEY };

	c->calls[c->started].watch = watch_open(c->watches, &config);
	return c->calls[c->started].watch != NULL;
}

static bool start_call(struct flood_client *c)
{
	struct flood_call *call = &c->calls[c->started];
	char own[NAME_BYTES], common[NAME_BYTES];

	snprintf(own, sizeof(own), "key/%u/%u/%u", c->index, c->run, c->started);
	snprintf(common, sizeof(common), "common/%u/%u", c->index, c->run);
	*call = (struct flood_call) { .is_open = true, .began_ns = rig.now_ns };
	if (c->kind == FLOOD_WATCH)
		return start_watch(c, cairn_text(own));
	if (c->kind == FLOOD_PUT || c->kind == FLOOD_INCREMENT)
		start_update(c, cairn_text(c->kind == FLOOD_PUT ? own : common));
	else if (c->kind == FLOOD_TXN || c->kind == FLOOD_GUARDED_TXN)
		start_txn(c, cairn_text(own), cairn_text(common));
	else if (c->kind == FLOOD_ATTACH)
		start_attach(c, cairn_text(own));
	else if (c->kind == FLOOD_APPEND)
		assert_int_equal(clog_append(c->log, cairn_text(own), &call->position), CAIRN_OK);
	else
		call->lock = lease_lock_start(c->session,
					      cairn_text(c->kind == FLOOD_ONE_LOCK ? "lock" : own),
					      cairn_text(""), false);
	return true;
}

static void follow_lock(struct flood_client *c, uint32_t index)
{
	struct lease_lock *lock = c->calls[index].lock;
	struct lease_lock_report r = lease_lock_report(lock, rig.now_ns);

	if (r.stage == CAIRN_LOCK_HELD && c->kind == FLOOD_ONE_LOCK) {
		assert_true(r.token > flood.token);
		flood.token = r.token;
	}
	if (r.stage == CAIRN_LOCK_HELD)
		lease_lock_cancel(lock);
	if (!r.is_released)
		return;
	assert_int_not_equal(r.token, 0);
	lease_lock_close(lock);
	end_call(c, index, STATUS_OK);
}

static void follow_watch(struct flood_client *c, uint32_t index)
{
	const struct watch_event *e;
	enum status status = watch_next(c->calls[index].watch, &e);

	if (status == STATUS_NOT_FOUND)
		return;
	watch_close(c->calls[index].watch);
	end_call(c, index, status);
}

static void follow_calls(struct flood_client *c)
{
	struct cairn_log_status log = { 0 };

	if (c->log)
		clog_status(c->log, rig.now_ns, &log);
	while (c->oldest < c->started && !c->calls[c->oldest].is_open)
		c->oldest++;
	for (uint32_t i = c->oldest; i < c->started; i++) {
		const struct flood_call *call = &c->calls[i];

		if (call->is_open && call->lock)
			follow_lock(c, i);
		else if (call->is_open && call->watch)
			follow_watch(c, i);
		else if (call->is_open && call->position != 0 && call->position <= log.committed)
			end_call(c, i, STATUS_OK);
	}
}

/* ---- turns ----------------------------------------------------------------------------------- */

/* The destination port precedes the UDP length and checksum. */
static void receive(uint8_t from, const uint8_t *payload, uint32_t bytes)
{
	struct flood_client *c = &flood.clients[(payload[-6] << 8 | payload[-5]) - CLIENT_PORT];

	client_core_input(c->core, from, payload, bytes, rig.now_ns);
	c->has_input = true;
}

static void send_datagrams(struct flood_client *c)
{
	const struct frame_addr source = { { 2, 0, 0, 0, 0, 0xff },
					   (uint16_t)(CLIENT_PORT + c->index),
					   0x0a0000ffu };
	uint8_t frame[NETDEV_FRAME_MAX], node;
	uint16_t shard;
	uint32_t bytes;

	while ((bytes = client_core_output(c->core, frame + FRAME_HEADERS_BYTES, &node, &shard,
					   rig.now_ns)) != 0) {
		const struct frame_addr target = { { 2, 0, 0, 0, 0, node },
						   (uint16_t)(PORT + shard),
						   0x0a000000u + node };
		const struct netdev_buf buf = {
			.data = frame, .bytes = frame_udp_finish(frame, bytes, &source, &target)
		};

		to_node(node, 0xff, &buf);
	}
}

static void poll_parts(struct flood_client *c)
{
	lease_client_poll(c->leases, rig.now_ns);
	if (++flood.polls % POLLS_PER_CHECK == 0)
		lease_check(c->leases);
	clog_client_poll(c->logs, rig.now_ns);
}

static void poll_client(struct flood_client *c)
{
	struct client_completion done;

	c->has_input = false;
	client_core_tick(c->core, rig.now_ns);
	while (client_core_complete(c->core, &done))
		end_call(c, done.tag, done.status);
	poll_parts(c);
	follow_calls(c);
	while (c->started < min_u32(c->count, c->ended + c->window) && start_call(c))
		c->started++;
	poll_parts(c);
	send_datagrams(c);
}

void flood_turn(void)
{
	for (struct flood_client *c = flood.clients; c < flood.clients + flood.count; c++)
		if (c->has_input || client_core_deadline_ns(c->core) <= rig.now_ns)
			poll_client(c);
	turn(TURN_NS);
}

static void await_writer(struct flood_client *c)
{
	char name[NAME_BYTES];
	const struct clog_config config = { .options = { .name = name, .create = 1 } };
	const struct cairn_log_event *event;
	struct cairn_log_status status;

	snprintf(name, sizeof(name), "log%u", c->index);
	assert_int_equal(clog_open(c->logs, &config, &c->log), CAIRN_OK);
	assert_int_equal(clog_claim(c->log, 0), CAIRN_OK);
	do {
		c->has_input = true;
		flood_turn();
		(void)clog_read(c->log, &event);
		clog_status(c->log, rig.now_ns, &status);
		assert_int_equal(clog_failure(c->log), CAIRN_OK);
	} while (status.role != CAIRN_LOG_WRITER);
}

void flood_start(struct flood_client *c, enum flood_kind kind, uint32_t count, uint32_t window)
{
	assert_true(flood_is_done(c));
	free(c->calls);
	c->calls = calloc(count, sizeof(*c->calls));
	c->started = c->ended = c->oldest = c->count = 0;
	if (kind == FLOOD_APPEND && !c->log)
		await_writer(c);
	c->kind = kind;
	c->run++;
	c->count = count;
	c->window = window;
	c->began_ns = rig.now_ns;
	c->slowest_ns = 0;
	c->has_input = true;
}

uint64_t flood_finish(struct flood_client *c)
{
	while (!flood_is_done(c)) {
		assert_true(rig.now_ns - c->began_ns < RUN_NS_MAX);
		flood_turn();
	}
	return c->took_ns;
}

void flood_settle(void)
{
	uint64_t end_ns = rig.now_ns + RUN_NS_MAX;

	for (struct flood_client *c = flood.clients; c < flood.clients + flood.count; c++) {
		for (c->has_input = true; !LIST_EMPTY(&c->session->locks); flood_turn())
			assert_true(rig.now_ns < end_ns);
	}
}

void flood_call(struct flood_client *c, const struct client_op *op)
{
	flood_start(c, FLOOD_PUT, 1, 1);
	c->calls[c->started++] = (struct flood_call) { .is_open = true };
	assert_int_equal(client_core_submit(c->core, op, rig.now_ns), STATUS_OK);
	(void)flood_finish(c);
}

/* ---- the cluster and its clients ------------------------------------------------------------- */

struct flood_client *flood_add_client(uint32_t ops)
{
	struct flood_client *c = &flood.clients[flood.count];
	const struct client_core_config config = { .seed = 5 + flood.count,
						   .cluster = CLUSTER,
						   .retransmit_ns = 20 * MS,
						   .failover_ns = 140 * MS,
						   .timeout_ns = TIMEOUT_NS,
						   .queue_ns = CONGESTION_QUEUE_NS,
						   .find_nearest = true,
						   .ops_max = (1 + CLIENT_POOLS) * ops,
						   .server_count = 3 };
	uint64_t id;

	assert_true(flood.count < FLOOD_CLIENTS_MAX);
	*c = (struct flood_client) { .index = flood.count++, .has_input = true };
	c->core = client_core_init(aligned_alloc(64, round_up(client_core_size(&config), 64)),
				   &config);
	c->txns = txn_client_create(&(struct txn_client_config) {
		c->core, ops, .sequenced = true, .done = on_txn_done, .context = c });
	c->watches = watch_client_create(c->core, ops);
	c->logs = clog_client_create(c->core, ops);
	c->leases = lease_client_create(
		&(struct lease_client_config) { c->core, c->txns, c->watches, .ops_max = ops });
	c->session = lease_session_create(c->leases, TTL_NS);
	lease_session_start(c->session);
	while (lease_session_status(c->session, &id) == STATUS_NOT_SERVING)
		flood_turn();
	assert_int_equal(lease_session_status(c->session, &id), STATUS_OK);
	return c;
}

static uint64_t wall_ms(void *context)
{
	(void)context;
	return 1700000000000ull + rig.now_ns / MS;
}

static void configure(struct worker_config *c)
{
	c->retransmit_ns = 10 * MS;
	c->replay_ns = 20 * MS;
	c->queue_ns = CONGESTION_QUEUE_NS;
	c->hello_ns = 50 * MS;
	c->housekeeping_ns = 2 * MS;
	c->store.keys_max = 16384;
	c->store.blob_bytes = 8 << 20;
	c->ops_max = 1024;
	c->held_max = 4096;
	c->sessions_max = FLOOD_CLIENTS_MAX * SHARDS;
	c->session_window = SESSION_WINDOW;
	c->wall_ms = wall_ms;
	c->membership.heartbeat_ns = c->raft.heartbeat_ns = 10 * MS;
	c->membership.election_ns = c->raft.election_ns = 100 * MS;
	c->membership.detect_ns = 150 * MS;
	c->membership.lease_ns = 200 * MS;
	c->membership.recover_ns = 1000 * MS;
	c->membership.holddown_ns = 2000 * MS;
	c->raft.disk_ns = 1000 * MS;
	c->raft.entries_max = 4096;
	c->raft.bytes_max = 4 << 20;
}

void flood_set_flush(uint64_t flush_ns)
{
	const uint64_t plain_ns = 30000; /* the mean latency of the rig's disks */

	for (uint8_t n = 0; n < rig.count; n++)
		sim_disk_slow(rig.node[n].disk[0], (uint32_t)(flush_ns / plain_ns), UINT64_MAX);
}

void flood_begin_with(uint8_t engine, uint64_t flush_ns, void (*adjust)(uint8_t node))
{
	memset(&flood, 0, sizeof(flood));
	make_rig_of(engine, 3, 0, 1, false);
	for (uint8_t n = 0; n < rig.count; n++) {
		configure(&rig.node[n].config);
		if (adjust)
			adjust(n);
	}
	start_all(3);
	await(7);
	turn(300 * MS); /* for the shards' elections */
	flood_set_flush(flush_ns);
	rig.to_client = receive;
}

void flood_end(void)
{
	flood.is_ending = true;
	for (struct flood_client *c = flood.clients; c < flood.clients + flood.count; c++) {
		txn_client_destroy(c->txns);
		lease_client_destroy(c->leases);
		watch_client_destroy(c->watches);
		clog_client_destroy(c->logs);
		free(c->core);
		free(c->calls);
	}
	end_rig();
}
