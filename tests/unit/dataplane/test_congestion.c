/* SPDX-License-Identifier: Apache-2.0 */
/* Whole nodes and clients on narrow and long links, in virtual time. */
#include "dataplane/client/core/core_priv.h"
#include "tests/unit/txn/flood_rig.h"

#define NARROW_BYTE_NS 800u /* 10 Mbit/s */
#define QUEUE_NS       (100 * MS)
#define LINK_FRAMES    4096u
#define WRITES	       12000u

/* The way into one node, either from its peers or from the clients. */
struct link {
	uint64_t delay_ns, byte_ns;
	uint64_t drained_ns;
	uint64_t bytes, frames, queued_ns; /* totals, including dropped frames */
	uint32_t head, tail;
	struct {
		uint64_t due_ns;
		struct netdev_buf buf;
	} ring[LINK_FRAMES];
};

static struct link peers[3], clients[3];
static uint64_t slow_floor_ns;

static void carry(uint8_t to, uint8_t from, const struct netdev_buf *buf)
{
	struct link *l = from < NODES ? &peers[to] : &clients[to];
	uint64_t start_ns = max_u64(l->drained_ns, rig.now_ns);
	uint32_t at = l->tail % LINK_FRAMES;

	l->frames++;
	l->bytes += buf->bytes;
	l->queued_ns += start_ns - rig.now_ns;
	if (start_ns - rig.now_ns > QUEUE_NS)
		return;
	assert_true(l->tail++ - l->head < LINK_FRAMES);
	l->drained_ns = start_ns + buf->bytes * l->byte_ns;
	l->ring[at].due_ns = l->drained_ns + l->delay_ns;
	l->ring[at].buf = (struct netdev_buf) { .data = malloc(buf->bytes), .bytes = buf->bytes };
	memcpy(l->ring[at].buf.data, buf->data, buf->bytes);
}

static void drain(uint64_t until_ns)
{
	for (uint8_t i = 0; i < 6; i++) {
		struct link *l = i < 3 ? &peers[i] : &clients[i - 3];

		while (l->head != l->tail && l->ring[l->head % LINK_FRAMES].due_ns <= until_ns) {
			arrive(i % 3, &l->ring[l->head % LINK_FRAMES].buf);
			free(l->ring[l->head++ % LINK_FRAMES].buf.data);
		}
	}
}

static void on_turn(void)
{
	drain(rig.now_ns);
}

/* The timers of a virtual machine, and space for values of 1 MiB. */
static void adjust(uint8_t n)
{
	struct worker_config c = rig.node[n].config;

	c.store.keys_max = 4 * WRITES;
	c.store.blob_bytes = 32 << 20;
	c.sessions_max = 16;
	c.join_delta = true;
	c.join_streams = 16;
	c.join_places = 256;
	c.membership.heartbeat_ns = c.raft.heartbeat_ns = 25 * MS;
	c.membership.election_ns = c.raft.election_ns = 150 * MS;
	c.membership.detect_ns = 200 * MS;
	c.membership.lease_ns = 300 * MS;
	c.membership.slow_ns = 2000 * MS;
	c.membership.slow_floor_ns = slow_floor_ns;
	c.membership.slow_factor = 20;
	rig.disk_bytes = 64u << 20;
	sim_disk_destroy(rig.node[n].disk[0]);
	make_node(n, 0);
	rig.node[n].config = c;
}

static struct flood_client *begin(uint8_t engine, uint64_t floor_ns)
{
	struct flood_client *c;

	slow_floor_ns = floor_ns;
	flood_begin_with(engine, FLOOD_FLUSH_NS, adjust);
	c = flood_add_client(1024);
	c->value_bytes = 200;
	memset(peers, 0, sizeof(peers));
	memset(clients, 0, sizeof(clients));
	rig.carries = carry;
	rig.on_turn = on_turn;
	return c;
}

static void end(void)
{
	assert_true(settled(7));
	for (uint8_t n = 0; n < rig.count; n++)
		assert_int_equal(rig.node[n].restarts, 0);
	drain(UINT64_MAX);
	flood_end();
}

static void write_all(struct flood_client *c, struct link *l)
{
	l->bytes = l->frames = l->queued_ns = 0;
	flood_start(c, FLOOD_PUT, WRITES, 1000);
	(void)flood_finish(c);
	print_message("%u bytes per write, mean queue %u ms, %u ms\n",
		      (uint32_t)(l->bytes / WRITES), (uint32_t)(l->queued_ns / l->frames / MS),
		      (uint32_t)(c->took_ns / MS));
}

/* The rig's client does not follow Raft leaders, so its updates are forwarded, without a window. */
static void expect_no_waste(struct flood_client *c, struct link *l)
{
	uint64_t free_bytes;

	write_all(c, l);
	free_bytes = l->bytes;
	l->byte_ns = NARROW_BYTE_NS;
	if (rig.engine == ENGINE_RAFT) /* a leader would leave a single slow follower behind */
		peers[0].byte_ns = peers[1].byte_ns = NARROW_BYTE_NS;
	write_all(c, l);
	assert_in_range(l->bytes, 0, free_bytes * (rig.engine == ENGINE_RAFT ? 14 : 12) / 10);
	assert_in_range(l->queued_ns / l->frames, 0, 2 * CONGESTION_QUEUE_NS);
	assert_in_range(c->took_ns, 0, free_bytes * NARROW_BYTE_NS * 14 / 10);
	end();
}

static void replication_fits_narrow_links(void **state)
{
	expect_no_waste(begin(flood_engine(state), 50 * MS), &peers[2]);
}

static void a_client_fits_its_narrow_link(void **state)
{
	expect_no_waste(begin(flood_engine(state), 50 * MS), &clients[0]);
}

/* The threshold for a slow link is below the queue that the windows aim for. */
static void senders_drain_a_link_before_it_counts_as_slow(void **state)
{
	struct flood_client *c = begin(flood_engine(state), 5 * MS);

	peers[2].byte_ns = NARROW_BYTE_NS;
	write_all(c, &peers[2]);
	end();
}

static bool has_caught_up(uint8_t n)
{
	return settled(7) && store_usage(worker_store(rig.node[n].worker[0])).keys >= WRITES;
}

static void a_catch_up_keeps_the_queue_short(void **state)
{
	struct flood_client *c = begin(flood_engine(state), 1 * MS);
	struct link *l = &peers[2];
	uint64_t end_ns;

	stop(2);
	turn(1000 * MS);
	c->value_bytes = 600;
	write_all(c, &peers[1]);
	l->byte_ns = NARROW_BYTE_NS;
	l->bytes = l->frames = 0;
	start(2, 0);
	for (end_ns = rig.now_ns + 12000 * MS; !has_caught_up(2) && rig.now_ns < end_ns;)
		turn(MS);
	assert_in_range(l->bytes, WRITES * 600, WRITES * 850);
	assert_in_range(l->queued_ns / l->frames, 0, 2 * CONGESTION_QUEUE_NS);
	end();
}

/* Every round trip takes 10 ms, including the client's. The links carry 4 Gbit/s. */
static void a_large_value_takes_few_round_trips(void **state)
{
	static uint8_t value[BODY_BYTES_MAX];
	struct flood_client *c = begin(flood_engine(state), 50 * MS);
	struct client_op op = { .type = WIRE_PUT, .key = (const uint8_t *)"b", .key_bytes = 1 };

	for (uint8_t n = 0; n < rig.count; n++) {
		peers[n].delay_ns = 5 * MS;
		clients[n].delay_ns = 10 * MS;
		peers[n].byte_ns = clients[n].byte_ns = 2;
	}
	turn(2000 * MS);
	flood_call(c, &op);
	op.body = value;
	op.body_bytes = sizeof(value);
	flood_call(c, &op);
	print_message("the write takes %u ms\n", (uint32_t)(c->took_ns / MS));
	assert_in_range(c->took_ns, 0, 100 * MS);
	assert_in_range(clients[0].bytes, sizeof(value), sizeof(value) * 11 / 10);
	op.type = WIRE_GET;
	flood_call(c, &op);
	assert_in_range(c->took_ns, 0, 100 * MS);
	end();
}

/* Writes for that long, choosing servers as a handle does. Returns the last choice. */
static uint8_t choose_server(struct flood_client *c, uint8_t server, uint64_t ns)
{
	for (uint64_t end_ns = rig.now_ns + ns; rig.now_ns < end_ns;) {
		flood_call(c, &(struct client_op) { .type = WIRE_PUT,
						    .any = true,
						    .server = server,
						    .key = (const uint8_t *)"k",
						    .key_bytes = 1 });
		server = client_core_nearer(c->core, server);
	}
	return server;
}

static void a_client_moves_only_to_a_clearly_nearer_node(void **state)
{
	struct flood_client *c = begin(flood_engine(state), 50 * MS);

	clients[0].delay_ns = clients[1].delay_ns = 3 * MS;
	clients[2].delay_ns = 2 * MS;
	assert_int_equal(choose_server(c, 0, 500 * MS), 0);
	clients[2].delay_ns = 0;
	turn(10000 * MS);
	assert_int_equal(choose_server(c, 0, 500 * MS), 2);
	clients[2].delay_ns = 1000 * MS;
	(void)choose_server(c, 2, 1);
	assert_int_equal(client_core_nearer(c->core, 0), 0);
	end();
}

static void a_client_that_polls_rarely_keeps_its_window(void **state)
{
	struct flood_client *c = begin(flood_engine(state), 50 * MS);

	flood_start(c, FLOOD_PUT, WRITES / 2, 500);
	clients[0].delay_ns = 100 * MS; /* each batch of responses is seen that late */
	while (!flood_is_done(c)) {
		flood_turn();
		turn(120 * MS);
		assert_int_equal(c->core->paths.window, 0);
	}
	end();
}

/* A lagging Raft follower responds rarely, and not steadily as other congested nodes do. */
static void a_client_sees_a_queue_despite_sparse_responses(void **state)
{
	struct flood_client *c = begin(flood_engine(state), 50 * MS);
	const uint32_t writes = 300;
	uint32_t least = UINT32_MAX;

	flood_start(c, FLOOD_PUT, writes, writes);
	while (c->ended < writes) {
		clients[0].delay_ns = 100 * MS - (rig.now_ns - c->began_ns) % (100 * MS);
		/* One write per millisecond, whenever the responses arrive. */
		c->count = min_u32(writes, (uint32_t)((rig.now_ns - c->began_ns) / MS) + 1);
		c->has_input = true;
		flood_turn();
		least = congestion_limit(c->core->paths.window, least);
	}
	assert_in_range(least, 1, SESSION_WINDOW / 2);
	end();
}

static void one_slow_update_does_not_close_a_small_window(void **state)
{
	struct flood_client *c = begin(flood_engine(state), 50 * MS);
	struct client_op op = { .type = WIRE_PUT, .key = (const uint8_t *)"k", .key_bytes = 1 };

	flood_call(c, &op);
	op.server = 1;
	flood_call(c, &op);
	for (uint32_t i = 0; i < c->core->shards_max; i++)
		c->core->shards[i].window = 4;
	clients[1].delay_ns = 10000 * MS;
	assert_int_equal(client_core_submit(c->core, &op, rig.now_ns), 0);
	flood_turn();
	flood_start(c, FLOOD_PUT, 40, 40);
	assert_in_range(flood_finish(c), 0, 50 * MS);
	end();
}

static void a_longer_route_does_not_keep_the_window_closed(void **state)
{
	const struct congestion_terms terms = { CONGESTION_QUEUE_NS, 4, 512, false };
	struct congestion c = { 0 };
	uint32_t least = UINT32_MAX;

	(void)state;
	congestion_sample(&c, &terms, 0, MS);
	for (uint64_t now_ns = MS; now_ns < 4000 * MS; now_ns += 60 * MS) {
		congestion_sample(&c, &terms, now_ns, now_ns + 60 * MS);
		least = congestion_limit(c.window, least);
	}
	assert_int_equal(least, terms.window_min);
	assert_int_equal(c.window, 0);
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		FLOOD_TESTS(replication_fits_narrow_links),
		cmocka_unit_test(a_client_fits_its_narrow_link),
		cmocka_unit_test(senders_drain_a_link_before_it_counts_as_slow),
		FLOOD_TESTS(a_catch_up_keeps_the_queue_short),
		FLOOD_TESTS(a_large_value_takes_few_round_trips),
		cmocka_unit_test(a_client_moves_only_to_a_clearly_nearer_node),
		cmocka_unit_test(a_client_that_polls_rarely_keeps_its_window),
		cmocka_unit_test(a_client_sees_a_queue_despite_sparse_responses),
		cmocka_unit_test(one_slow_update_does_not_close_a_small_window),
		cmocka_unit_test(a_longer_route_does_not_keep_the_window_closed),
	};

	if (argc == 2)
		cmocka_set_test_filter(argv[1]);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
