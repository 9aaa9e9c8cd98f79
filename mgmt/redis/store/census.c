/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/store/census.h"

#include <stdio.h>

#include "replication/core/time_units.h"

#define INDEX	   CENSUS_PAGES
#define HEAD_BYTES 5u
#define SHARE	   16u /* a gateway's pages take at most this fraction of the store */
#define INDEX_MS   5000
/* Each renewal rewrites the index and one page, which also repairs a late UNKNOWN write. */
#define RENEW_MS 1000
#define PAGE_MS	 (4 * RENEW_MS * (int64_t)CENSUS_PAGES)

#define PAUSE_BYTE_NS  NSEC_PER_USEC
#define OPEN_BYTES_MIN 512u /* that the smallest page takes before another one is chosen */

#define THREADS_KEY LAYOUT_OWN "subscribers/threads"

_Static_assert(CENSUS_GATEWAYS <= 64, "the bitmap of threads is a u64");

struct remote_topic {
	struct table_entry entry;
	int64_t count;
	uint8_t name[];
};

static uint64_t checksum_of(struct text value)
{
	return value.bytes > 0 ? text_hash(value, 0) | 1 : 0;
}

static struct census_key *keys_of(struct census *c, uint32_t gateway)
{
	if (c->key[gateway])
		return c->key[gateway];
	struct census_key *keys = buffer_alloc(NULL, (INDEX + 1) * sizeof(*keys));

	for (uint32_t page = 0; page <= INDEX; page++)
		keys[page] = (struct census_key) { .census = c, .gateway = gateway, .page = page };
	c->key[gateway] = keys;
	return keys;
}

static uint64_t threads_in(struct item *item)
{
	struct text value = item_value(item);

	return value.bytes == sizeof(uint64_t) ? load_u64(value.data) : 0;
}

static void start(struct census_key *k, struct census_round *round, struct job job)
{
	char name[sizeof(LAYOUT_OWN "subscribers/") + 24];
	int bytes = snprintf(name, sizeof(name), LAYOUT_OWN "subscribers/%u", k->gateway);

	if (k->page != INDEX)
		snprintf(name + bytes, sizeof(name) - (size_t)bytes, "/%u", k->page);
	k->job = job;
	round->pending++;
	queue_add_named(k->census->queues, text_of(name), &k->job);
}

static void begin_round(struct census_round *round)
{
	list_join(&round->taken, &round->waiting);
	round->outcome = OUTCOME_OK;
}

/* Record the end of a job. Returns true if it was the last one. */
static bool end_job(struct census_round *round, enum outcome outcome)
{
	if (outcome != OUTCOME_OK)
		round->outcome = outcome;
	return --round->pending == 0;
}

/* ---- writing ---- */

void census_encode(struct buffer *out, uint8_t kind, struct text name, uint32_t count)
{
	uint8_t head[4 + HEAD_BYTES] = { [4] = kind };

	store_u32(head, (uint32_t)(HEAD_BYTES + name.bytes));
	store_u32(head + 5, count);
	buffer_add(out, (struct text) { head, sizeof(head) });
	buffer_add(out, name);
}

static size_t entry_bytes(struct text name)
{
	return sizeof(uint32_t) + HEAD_BYTES + name.bytes;
}

static size_t page_bytes_max(const struct census *c)
{
	uint64_t share = backend_facts(c->queues->backend, 0).store_bytes_max / SHARE;

	return min_u64(share / CENSUS_PAGES, BUS_BYTES_MAX);
}

/* The smallest page may double, so its next write costs no more than the topics that it gains. */
static void open_smallest_page(struct census *c)
{
	for (uint32_t page = 0; page < CENSUS_PAGES; page++)
		if (c->page_bytes[page] < c->page_bytes[c->open_page])
			c->open_page = page;
	c->open_bytes_max =
		min_u64(2 * c->page_bytes[c->open_page] + OPEN_BYTES_MIN, page_bytes_max(c));
}

uint32_t census_add(struct census *c, struct text name)
{
	if (c->page_bytes[c->open_page] + entry_bytes(name) > c->open_bytes_max)
		open_smallest_page(c);
	c->page_bytes[c->open_page] += entry_bytes(name);
	return c->open_page;
}

void census_remove(struct census *c, uint32_t page, struct text name)
{
	c->page_bytes[page] -= entry_bytes(name);
}

static size_t write_run(struct job *j, struct item *item)
{
	struct census_key *k = CONTAINER(j, struct census_key, job);

	/* Make the write conditional, so that a full store accepts renewals. */
	item_exists(item, true);
	if (k->value.bytes == 0)
		item_delete(item);
	else
		item_set(item, ITEM_STRING, buffer_text(&k->value),
			 item_in(k->page == INDEX ? INDEX_MS : PAGE_MS));
	return 0;
}

static void index_written(struct job *j, enum outcome outcome)
{
	struct census_key *k = CONTAINER(j, struct census_key, job);
	struct census *c = k->census;

	end_job(&c->write, outcome);
	c->is_failing = c->write.outcome != OUTCOME_OK;
	if ((k->value.bytes > 0 || c->is_failing) && list_is_empty(&c->renewal.link))
		alarm_set(c->queues->alarms, &c->renewal, RENEW_MS * NSEC_PER_MSEC);
	if (c->is_failing)
		list_join(&c->write.taken, &c->write.waiting);
	bus_complete(&c->write.taken, c->write.outcome);
	census_run(c);
}

static void write_index(struct census *c)
{
	struct census_key *keys = c->key[c->own];
	struct buffer *index = &keys[INDEX].value;

	index->bytes = 0;
	uint8_t *out = buffer_reserve(index, CENSUS_PAGES * sizeof(uint64_t));

	for (uint32_t page = 0; page < CENSUS_PAGES; page++) {
		store_u64(out + page * sizeof(uint64_t), keys[page].checksum);
		if (keys[page].checksum != 0)
			index->bytes = CENSUS_PAGES * sizeof(uint64_t);
	}
	start(&keys[INDEX], &c->write, (struct job) { .run = write_run, .done = index_written });
}

static void page_written(struct job *j, enum outcome outcome)
{
	struct census_key *k = CONTAINER(j, struct census_key, job);

	buffer_free(&k->value);
	if (end_job(&k->census->write, outcome))
		write_index(k->census);
}

static size_t add_thread_run(struct job *j, struct item *item)
{
	struct census *c = CONTAINER(j, struct census, add_thread);
	uint64_t threads = threads_in(item), own = 1ull << c->own;
	uint8_t value[sizeof(threads)];

	store_u64(value, threads | own);
	if (!(threads & own) ||
	    item_left_ms(item, c->queues->alarms->unix_us / USEC_PER_MSEC) < PAGE_MS / 2)
		item_copy(item, ITEM_STRING, (struct text) { value, sizeof(value) },
			  item_in(PAGE_MS));
	return 0;
}

static void thread_added(struct job *j, enum outcome outcome)
{
	struct census *c = CONTAINER(j, struct census, add_thread);

	if (end_job(&c->write, outcome))
		write_index(c);
}

static void write_pages(struct census *c)
{
	size_t bytes = 0;

	begin_round(&c->write);
	c->open_bytes_max = 0;
	if (c->own >= NODES_MAX) {
		c->add_thread = (struct job) { .run = add_thread_run, .done = thread_added };
		c->write.pending++;
		queue_add_named(c->queues, text_of(THREADS_KEY), &c->add_thread);
	}
	for (; c->dirty != 0; c->dirty &= c->dirty - 1) {
		struct census_key *k = &c->key[c->own][__builtin_ctz(c->dirty)];

		c->list(c, k->page, &k->value);
		/* Readers ignore a truncated last field. */
		bytes += k->value.bytes;
		k->value.bytes = min_u64(k->value.bytes, page_bytes_max(c));
		if (k->value.bytes == 0 && k->checksum == 0)
			continue;
		k->checksum = checksum_of(buffer_text(&k->value));
		start(k, &c->write, (struct job) { .run = write_run, .done = page_written });
	}
	alarm_set(c->queues->alarms, &c->pause, bytes * PAUSE_BYTE_NS);
	if (c->write.pending == 0)
		write_index(c);
}

void census_touch(struct census *c, uint32_t page)
{
	c->dirty |= 1u << page;
}

void census_run(struct census *c)
{
	if (c->dirty == 0 || c->write.pending > 0 || c->is_failing)
		return;
	if (list_is_empty(&c->pause.link) || !list_is_empty(&c->write.waiting))
		write_pages(c);
}

static void pause_over(struct alarm *t)
{
	census_run(CONTAINER(t, struct census, pause));
}

static void renew(struct alarm *t)
{
	struct census *c = CONTAINER(t, struct census, renewal);

	census_touch(c, c->renewed_page++ % CENSUS_PAGES);
	if (c->write.pending > 0)
		return;
	if (c->is_failing)
		c->dirty = UINT32_MAX >> (32 - CENSUS_PAGES);
	write_pages(c);
}

void census_flush(struct census *c, struct bus_waiter *w)
{
	if (c->is_failing || (c->dirty == 0 && c->write.pending == 0)) {
		w->done(w, c->is_failing ? OUTCOME_BUSY : OUTCOME_OK);
		return;
	}
	list_init(&w->link);
	list_add(c->dirty != 0 ? &c->write.waiting : &c->write.taken, &w->link);
	census_run(c);
}

/* ---- reading ---- */

static void adjust(struct table *topics, struct text name, int64_t change)
{
	uint64_t hash;
	struct table_entry *e = table_find(topics, name, &hash);
	struct remote_topic *t = e ? CONTAINER(e, struct remote_topic, entry)
				   : buffer_alloc(NULL, sizeof(*t) + name.bytes);

	if (!e) {
		*t = (struct remote_topic) { .entry = { NULL, { t->name, name.bytes }, hash } };
		memcpy(t->name, name.data, name.bytes);
		table_add(topics, &t->entry);
	}
	t->count += change;
	if (t->count == 0) {
		table_remove(topics, &t->entry);
		buffer_release(NULL, t, 0);
	}
}

static void tally(struct census *c, struct text page, int64_t sign)
{
	for (struct text field; buffer_take_field(&page, &field);)
		if (field.bytes >= HEAD_BYTES && field.data[0] < CENSUS_KINDS)
			adjust(&c->remote[field.data[0]], text_from(field, HEAD_BYTES),
			       sign * load_u32(field.data + 1));
}

static void cache(struct census_key *k, struct text value)
{
	if (k->page != INDEX) {
		tally(k->census, value, 1);
		tally(k->census, buffer_text(&k->value), -1);
		k->checksum = checksum_of(value);
	}
	buffer_free(&k->value);
	if (value.bytes > 0)
		buffer_add(&k->value, value);
}

static size_t read_run(struct job *j, struct item *item)
{
	struct text value = item_value(item);

	if (item->known == ITEM_VALUE)
		cache(CONTAINER(j, struct census_key, job), value);
	return 0;
}

static void read_done(struct job *j, enum outcome outcome);

/* In a read-only cluster, no gateway can renew its keys, so accept them when they are overdue. */
static void read_key(struct census_key *k)
{
	start(k, &k->census->read,
	      (struct job) { .run = read_run, .done = read_done, .is_listing = true });
}

static void read_changed_pages(struct census_key *keys)
{
	const struct buffer *index = &keys[INDEX].value;
	bool exists = index->bytes == CENSUS_PAGES * sizeof(uint64_t);

	for (uint32_t page = 0; page < CENSUS_PAGES; page++) {
		uint64_t checksum = exists ? load_u64(index->data + page * sizeof(uint64_t)) : 0;

		if (checksum == keys[page].checksum)
			continue;
		if (checksum == 0)
			cache(&keys[page], text_of(""));
		else
			read_key(&keys[page]);
	}
}

static void forget(struct census *c, uint32_t gateway)
{
	for (uint32_t page = 0; c->key[gateway] && page <= INDEX; page++)
		cache(&c->key[gateway][page], text_of(""));
}

static void end_read(struct census *c, enum outcome outcome);

static size_t read_threads_run(struct job *j, struct item *item)
{
	CONTAINER(j, struct census, read_threads)->threads = threads_in(item);
	return 0;
}

static void read_threads_done(struct job *j, enum outcome outcome)
{
	struct census *c = CONTAINER(j, struct census, read_threads);

	for (uint32_t g = NODES_MAX; g < CENSUS_GATEWAYS && outcome == OUTCOME_OK; g++) {
		if (g == c->own)
			continue;
		if (c->threads >> g & 1)
			read_key(&keys_of(c, g)[INDEX]);
		else
			forget(c, g);
	}
	end_read(c, outcome);
}

static void read_indexes(struct census *c)
{
	if (c->read.pending > 0 || list_is_empty(&c->read.waiting))
		return;
	begin_round(&c->read);
	for (uint32_t g = 0; g < NODES_MAX; g++)
		if (g != c->own)
			read_key(&keys_of(c, g)[INDEX]);
	c->read_threads = (struct job) { .run = read_threads_run, .done = read_threads_done };
	c->read.pending++;
	queue_add_named(c->queues, text_of(THREADS_KEY), &c->read_threads);
}

static void read_done(struct job *j, enum outcome outcome)
{
	struct census_key *k = CONTAINER(j, struct census_key, job);
	struct census *c = k->census;

	if (k->page == INDEX && outcome == OUTCOME_OK)
		read_changed_pages(c->key[k->gateway]);
	end_read(c, outcome);
}

static void end_read(struct census *c, enum outcome outcome)
{
	if (!end_job(&c->read, outcome))
		return;
	if (c->read.outcome != OUTCOME_OK) /* they would only time out in turn */
		list_join(&c->read.taken, &c->read.waiting);
	bus_complete(&c->read.taken, c->read.outcome);
	read_indexes(c);
}

void census_refresh(struct census *c, struct bus_waiter *w)
{
	list_init(&w->link);
	list_add(&c->read.waiting, &w->link);
	read_indexes(c);
}

size_t census_count(const struct census *c, uint8_t kind, struct text name)
{
	uint64_t hash;
	struct table_entry *e = table_find(&c->remote[kind], name, &hash);

	return e ? (size_t)CONTAINER(e, struct remote_topic, entry)->count : 0;
}

void census_init(struct census *c, uint64_t seed)
{
	c->own = backend_facts(c->queues->backend, 0).gateway;
	must(c->own < CENSUS_GATEWAYS);
	for (uint32_t kind = 0; kind < CENSUS_KINDS; kind++)
		c->remote[kind].seed = seed;
	keys_of(c, c->own);
	list_init(&c->read.waiting);
	list_init(&c->read.taken);
	list_init(&c->write.waiting);
	list_init(&c->write.taken);
	alarm_init(&c->renewal, renew);
	alarm_init(&c->pause, pause_over);
}

void census_free(struct census *c)
{
	alarm_stop(&c->renewal);
	alarm_stop(&c->pause);
	for (uint32_t g = 0; g < CENSUS_GATEWAYS; g++) {
		forget(c, g);
		buffer_release(NULL, c->key[g], 0);
	}
	for (uint32_t kind = 0; kind < CENSUS_KINDS; kind++)
		table_free(&c->remote[kind]);
}
