/* SPDX-License-Identifier: Apache-2.0 */
/* The change feed against a model, with a ring that wraps and topics that expire. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "dataplane/shards/watchers.h"
#include "tests/sim/rng.h"

#define CAPACITY 64u
#define READERS	 12u
#define STEPS	 40000u
#define SECOND	 1000000000ull

struct update {
	uint16_t shard, bytes;
	uint8_t letter; /* the key repeats it */
};

struct reader {
	struct update name;
	uint8_t kind;
	uint64_t cursor;
	uint64_t pending, matched; /* bitmaps of keys */
	uint32_t next;		   /* in `updates` */
};

static struct feed feed;
static struct store *store;
static void *memory;
static struct client_addr sender;
static struct update updates[STEPS];
static uint32_t update_count, names, gaps;
static uint8_t key[KEY_BYTES_MAX];

static int setup(void **state)
{
	const struct store_config config = { .keys_max = 16, .blob_bytes = 1 << 20, .seed = 1 };

	(void)state;
	store = store_init(aligned_alloc(64, round_up(store_size(&config), 64)), &config);
	memory = malloc(feed_size(CAPACITY));
	feed_init(&feed, memory, CAPACITY, store);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	free(store);
	free(memory);
	return 0;
}

static struct topic *topic_of(struct update name, uint8_t kind, uint64_t now_ns)
{
	struct wire_message m = { .flags = kind,
				  .key = memset(key, name.letter, name.bytes),
				  .key_bytes = name.bytes };

	return feed_topic(&feed, name.shard, &m, &sender, now_ns);
}

static void write_key(struct update u)
{
	struct entry e = { .blob = memset(key, u.letter, u.bytes), .key_bytes = u.bytes };

	e.hash = store_hash(store, key, u.bytes);
	updates[update_count++] = u;
	feed_note(&feed, u.shard, &e);
}

static const struct update *next_match(struct reader *r)
{
	while (r->next < update_count) {
		const struct update *u = &updates[r->next++];

		if (u->shard == r->name.shard &&
		    (r->name.bytes == 0 || u->letter == r->name.letter) &&
		    (r->kind == CHANGES_KEY ? u->bytes == r->name.bytes
					    : u->bytes >= r->name.bytes))
			return u;
	}
	return NULL;
}

static uint64_t bit_of(uint8_t letter, uint16_t bytes)
{
	return 1ull << (letter % 4 * 16 + bytes % 16);
}

/* Returns whether there was a gap. */
static bool poll_and_check(struct reader *r, uint64_t now_ns)
{
	uint8_t value[VALUE_BYTES_MAX];
	uint16_t bytes =
		feed_read(&feed, topic_of(r->name, r->kind, now_ns), &r->cursor, value, 400);

	for (const struct update *u; (u = next_match(r)) != NULL;)
		r->pending |= bit_of(u->letter, u->bytes);
	r->matched |= r->pending;
	if (value[0] & CHANGES_GAP) {
		r->pending = 0;
		return true;
	}
	for (uint32_t at = 1; at < bytes; names++) {
		uint16_t length = load_u16(value + at);

		assert_memory_equal(value + at + 2, memset(key, value[at + 2], length), length);
		assert_true(r->matched & bit_of(key[0], length));
		r->pending &= ~bit_of(key[0], length);
		at += 2u + length;
	}
	assert_true((value[0] & CHANGES_MORE) || r->pending == 0);
	return false;
}

static void a_reader_gets_every_name_or_a_gap(void **state)
{
	struct rng rng = rng_make(1, 0);
	struct reader readers[READERS];

	(void)state;
	for (uint16_t i = 0; i < READERS; i++)
		readers[i] = (struct reader) { { i % 2, i % 5, (uint8_t)(i % 3) },
					       .kind = i % 5 == 4 ? CHANGES_KEY : 0 };
	for (uint64_t step = 0; step < STEPS; step++) {
		uint64_t now_ns = step * SECOND / 10, bits = rng_next(&rng);

		write_key((struct update) {
			bits & 1,
			(uint16_t)RNG_PICK(&rng, 1, 2, 4, 9, step & 1024 ? KEY_BYTES_MAX : 3),
			(uint8_t)(bits % 3) });
		feed_expire(&feed, now_ns);
		gaps += poll_and_check(&readers[rng_below(&rng, 1 + rng_below(&rng, READERS))],
				       now_ns);
	}
	assert_true(names > STEPS / 4 && gaps > 100);
}

static void unrelated_changes_cause_no_gap(void **state)
{
	struct reader idle = { .name = { 0, 1, 'a' } }, busy = { .name = { 0, 1, 'b' } };

	(void)state;
	update_count = 0;
	assert_true(poll_and_check(&idle, 0) && poll_and_check(&busy, 0));
	for (uint32_t i = 0; i < 10 * CAPACITY; i++)
		write_key(busy.name);
	assert_false(poll_and_check(&busy, 0)); /* a hot key is named once */
	for (uint16_t bytes = 1; bytes < 4 * CAPACITY; bytes++) {
		if (bytes == 8 || bytes == CAPACITY)
			assert_int_equal(
				feed_is_lagging(&feed, topic_of(busy.name, 0, 0), busy.cursor),
				bytes == CAPACITY);
		write_key((struct update) { 0, bytes, 'b' });
	}
	write_key(idle.name);
	feed_reset(&feed, 1);
	assert_true(!poll_and_check(&idle, 0) && poll_and_check(&busy, 0));
	feed_reset(&feed, 0);
	assert_true(poll_and_check(&idle, 0));
	assert_false(poll_and_check(&idle, 0));
}

/* A forged cursor must not reveal the names of another prefix. */
static void a_cursor_of_another_topic_is_a_gap(void **state)
{
	struct reader own = { .name = { 0, 1, 'a' } }, other = { .name = { 0, 1, 'b' } };

	(void)state;
	update_count = 0;
	assert_true(poll_and_check(&own, 0) && poll_and_check(&other, 0));
	write_key(other.name);
	write_key(own.name);
	own.cursor = other.cursor;
	assert_true(poll_and_check(&own, 0));
}

static void a_full_table_admits_backups_and_evicts_idle_topics(void **state)
{
	struct update name = { 0, 1, 'a' };

	(void)state;
	while (topic_of(name, 0, 0))
		name.bytes++;
	assert_in_range(name.bytes, CAPACITY / 2, CAPACITY);
	assert_non_null(topic_of((struct update) { 0 }, CHANGES_LOCKS, 0));
	assert_non_null(topic_of(name, 0, 3 * SECOND));
	feed_expire(&feed, 60 * SECOND);
	assert_int_equal(feed.topic_count + feed.length_count, 0);
}

/* Returns the number of topics that the sender gets if it requests as many as it can. */
static uint32_t take_share(uint8_t letter)
{
	struct update name = { 0, 1, letter };

	for (;; name.bytes++) {
		struct topic *victim = topic_of(name, 0, 0) ? NULL : feed_victim(&feed, &sender);

		if (victim)
			feed_remove(&feed, victim);
		if (!topic_of(name, 0, 0))
			return name.bytes - 1u;
	}
}

static void hosts_and_their_clients_share_a_full_table(void **state)
{
	const uint32_t usable = CAPACITY - CAPACITY / 16;

	(void)state;
	sender = (struct client_addr) { .ip = 1, .port = 1 };
	assert_int_equal(take_share('a'), usable);
	sender.port++;
	assert_int_equal(take_share('b'), usable / 3);
	for (uint8_t i = 0; i < usable; i++) { /* one host opens many handles */
		sender.port++;
		take_share(128 + i);
	}
	sender.ip++;
	assert_int_equal(take_share('c'), usable / 3);
	feed_expire(&feed, 60 * SECOND);
	for (uint32_t i = 0; i < ARRAY_LEN(feed.host_topics); i++)
		assert_int_equal(feed.host_topics[i] + feed.client_topics[i], 0);
}

#define CASE(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(a_reader_gets_every_name_or_a_gap),
		CASE(unrelated_changes_cause_no_gap),
		CASE(a_cursor_of_another_topic_is_a_gap),
		CASE(a_full_table_admits_backups_and_evicts_idle_topics),
		CASE(hosts_and_their_clients_share_a_full_table),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
