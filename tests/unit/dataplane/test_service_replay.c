/* SPDX-License-Identifier: Apache-2.0 */
/* A Raft follower whose store is completely full restarts with the same memory. */
#include "dataplane/worker_priv.h"
#include "tests/unit/dataplane/service_rig.h"

#define FOLLOWER 2
#define OLD_KEYS 900u /* nearly the quota */
#define SHRUNK	 24u
#define BACKLOG	 80u

static char longest[VALUE_BYTES_MAX];
static struct netdev_buf delayed[4 * SHRUNK];
static uint32_t delayed_count;

static void put(uint16_t shard, uint32_t number, const char *value)
{
	char key[32];
	uint32_t tag = 0;

	do
		snprintf(key, sizeof(key), "{%u}%u", tag++, number);
	while (slot_shard_of_key((const uint8_t *)key, (uint16_t)strlen(key), SHARDS) != shard);
	for (uint32_t tries = 0; call(0, WIRE_PUT, key, value) != STATUS_OK; tries++) {
		assert_true(tries < 100);
		turn(5 * MS);
	}
}

static uint64_t free_bytes(void)
{
	struct store_usage u = store_usage(worker_store(rig.node[FOLLOWER].worker[0]));

	return u.blob_bytes - u.blob_used;
}

static bool hides_shard_1(uint8_t to, const struct netdev_buf *buf)
{
	struct wire_header h;

	return to == FOLLOWER && buf->bytes > FRAME_HEADERS_BYTES &&
	       wire_header_decode(buf->data + FRAME_HEADERS_BYTES, buf->bytes - FRAME_HEADERS_BYTES,
				  &h) == WIRE_OK &&
	       h.shard == 1 && h.kind == WIRE_RAFT;
}

/* Keeps the frames with entries that write "shrunk". */
static bool delays_shard_1(uint8_t to, const struct netdev_buf *buf)
{
	static uint8_t data[ARRAY_LEN(delayed)][NETDEV_FRAME_MAX];

	if (!hides_shard_1(to, buf))
		return false;
	if (delayed_count < ARRAY_LEN(delayed) && memmem(buf->data, buf->bytes, "shrunk", 6)) {
		delayed[delayed_count] = *buf;
		delayed[delayed_count].data = memcpy(data[delayed_count], buf->data, buf->bytes);
		delayed_count++;
	}
	return true;
}

/* Writes keys of shard 0 while the follower is cut off, and lets it catch up. */
static void grow_shard_0(uint32_t first, uint32_t count)
{
	const struct shards *s = &rig.node[FOLLOWER].worker[0]->shards;

	rig.node[FOLLOWER].cut = 0x7;
	rig.node[0].cut = rig.node[1].cut = 1 << FOLLOWER;
	turn(200 * MS);
	for (uint32_t i = first; i < first + count; i++)
		put(0, i, longest);
	for (uint8_t n = 0; n < 3; n++)
		rig.node[n].cut = 0;
	for (uint32_t ms = 0; ms < 500 && s->failed_allocations == 0; ms++)
		turn(MS);
	turn(3 * MS);
}

/*
 * An old state of shard 1 and a new state of shard 0 use up the overdraft. In one poll iteration,
 * shard 1 then frees memory and the waiting entries of shard 0 take it.
 */
static void shard_reuses_memory_in_the_same_poll(void **state)
{
	uint64_t key_bytes;
	uint32_t count;

	(void)state;
	memset(longest, 'v', sizeof(longest) - 1);
	make_rig_of(ENGINE_RAFT, 3, 0, 1, false);
	for (uint8_t n = 0; n < 3; n++) {
		struct worker_config *c = &rig.node[n].config;

		c->store.keys_max = 4096;
		quota_add_overdraft(&c->store, SHARDS, c->raft.entries_max);
	}
	start_all(3);
	await(0x7);
	turn(500 * MS);
	key_bytes = free_bytes();
	for (uint32_t i = 0; i < OLD_KEYS; i++)
		put(1, i, longest);
	turn(10 * MS);
	key_bytes = (key_bytes - free_bytes()) / OLD_KEYS;
	rig.drops = hides_shard_1;
	turn(3 * MS); /* the delayed frames need a heartbeat round that is new to the follower */
	for (uint32_t i = 0; i < OLD_KEYS; i++) {
		rig.drops = i < SHRUNK ? delays_shard_1 : hides_shard_1;
		put(1, i, "shrunk");
	}
	count = (uint32_t)(free_bytes() / key_bytes) - BACKLOG / 2;
	grow_shard_0(0, count);
	grow_shard_0(count, BACKLOG);
	assert_true(free_bytes() < key_bytes);

	count = store_usage(worker_store(rig.node[FOLLOWER].worker[0])).keys;
	for (uint32_t i = 0; i < delayed_count; i++)
		to_node(FOLLOWER, NODES, &delayed[i]); /* bypasses rig.drops */
	rig.now_ns += MS;			       /* shard 0 is due to retry */
	turn(20 * MS);
	assert_true(store_usage(worker_store(rig.node[FOLLOWER].worker[0])).keys >
		    count + SHRUNK / 2);
	stop(FOLLOWER);
	start(FOLLOWER, 0);
	rig.drops = NULL;
	turn(1000 * MS);
	await(0x7);
	end_rig();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(shard_reuses_memory_in_the_same_poll),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
