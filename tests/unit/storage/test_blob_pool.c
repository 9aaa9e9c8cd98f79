/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_blob_pool.c: sizes shift from small to large and back, again and again. Nothing is lost when
 * blobs move, every page's own figures are right, and a place is refused exactly when what is held,
 * packed, fills all pages.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "replication/core/splitmix.h"
#include "storage/blob_pool.h"

#define ENTRIES	   60000u
#define OWNER_NONE 0x80000000u
#define LIST_END   UINT32_MAX

struct rig {
	struct blob_pool pool;
	struct entry *entries; /* blob NULL: holds none */
	void *mem;
	uint64_t random;
};

static uint32_t draw(struct rig *rig, uint32_t below)
{
	return (uint32_t)(splitmix_next(&rig->random) % below);
}

static struct rig *rig_new(uint64_t blob_bytes, uint64_t seed)
{
	struct rig *rig = calloc(1, sizeof(*rig));

	rig->entries = calloc(ENTRIES, sizeof(struct entry));
	rig->mem = aligned_alloc(64, round_up(blob_pool_size(blob_bytes), 64));
	rig->random = seed;
	assert_true(rig->entries && rig->mem);
	blob_pool_init(&rig->pool, rig->mem, blob_bytes, rig->entries);
	return rig;
}

static void rig_free(struct rig *rig)
{
	free(rig->entries);
	free(rig->mem);
	free(rig);
}

static uint8_t mark_of(uint32_t number)
{
	return (uint8_t)(number * 167 + 13);
}

/* full: what the pool must say to one more of that size, by what it holds. */
static bool full(const struct rig *rig, uint32_t bytes)
{
	const struct blob_pool *p = &rig->pool;
	const struct blob_class *mine = &p->classes[p->class_of[(bytes + 7) / 8]];
	uint32_t used[BLOB_CLASSES_MAX] = { 0 };
	double pages = 1.0 / mine->slots;

	for (uint32_t i = 0; i < ENTRIES; i++)
		if (rig->entries[i].blob)
			used[p->class_of[rig->entries[i].blob_capacity / 8]]++;
	for (uint32_t c = 0; c < p->class_count; c++)
		pages += (double)used[c] / p->classes[c].slots;
	return pages > p->page_count - 1;
}

static bool take(struct rig *rig, uint32_t number, uint32_t bytes)
{
	struct entry *e = &rig->entries[number];
	uint16_t capacity;
	uint8_t *blob = blob_pool_take(&rig->pool, number, bytes, false, &capacity);

	if (!blob)
		return false;
	e->blob_capacity = capacity & ENTRY_CAPACITY_MASK;
	assert_in_range(e->blob_capacity, bytes, UPDATE_BYTES_MAX);
	e->blob = blob;
	memset(blob, mark_of(number), e->blob_capacity);
	return true;
}

static void give(struct rig *rig, uint32_t number)
{
	struct entry *e = &rig->entries[number];

	for (uint32_t i = 0; i < e->blob_capacity; i++)
		assert_int_equal(e->blob[i], mark_of(number));
	blob_pool_give(&rig->pool, e->blob);
	e->blob = NULL;
}

/* check_page: its owners point back, and its figures are theirs. Returns how many there are. */
static uint32_t check_page(const struct rig *rig, uint32_t page)
{
	const struct blob_pool *p = &rig->pool;
	const struct blob_page *g = &p->pages[page];
	const struct blob_class *c = &p->classes[g->class_index];
	uint8_t *start = p->arena + ((uint64_t)page << p->page_shift);
	const uint32_t *owner = (uint32_t *)(void *)(start + (1u << p->page_shift));
	uint32_t used = 0, free_places = 0;

	assert_true(c->slots * (c->bytes + 4) <= 1u << p->page_shift && g->begun <= c->slots);
	for (uint32_t i = 0; i < g->begun; i++) {
		uint32_t number = *(owner - 1 - i);

		if (number & OWNER_NONE)
			continue;
		used++;
		assert_ptr_equal(rig->entries[number].blob, start + i * c->bytes);
		assert_int_equal(rig->entries[number].blob_capacity, c->bytes);
	}
	for (uint32_t i = g->free; i != UINT16_MAX; i = *(owner - 1 - i) & 0xffff)
		free_places++;
	assert_int_equal(used + free_places, g->begun);
	assert_int_equal(used, g->used);
	return used;
}

static void check(const struct rig *rig)
{
	const struct blob_pool *p = &rig->pool;
	uint32_t held = 0, found = 0, pages = 0, needed = 0;

	for (uint32_t i = 0; i < ENTRIES; i++)
		held += rig->entries[i].blob != NULL;
	for (uint32_t i = 0; i < p->class_count; i++) {
		const struct blob_class *c = &p->classes[i];
		uint32_t open = 0, used = 0, previous = LIST_END;

		for (uint32_t page = c->first; page != LIST_END; page = p->pages[page].next) {
			assert_int_equal(p->pages[page].class_index, i);
			assert_int_equal(p->pages[page].previous, previous);
			used += check_page(rig, page);
			assert_in_range(p->pages[page].used, 1, c->slots - 1);
			previous = page;
			open++;
		}
		assert_int_equal(c->last, previous);
		used += (c->pages - open) * c->slots; /* those not listed are full */
		assert_int_equal(c->needed, (used + c->slots - 1) / c->slots);
		assert_int_equal(c->over, used % c->slots);
		found += used;
		pages += c->pages;
		needed += c->needed;
	}
	for (uint32_t page = p->empty; page != LIST_END; page = p->pages[page].next)
		pages++;
	assert_int_equal(found, held);
	assert_int_equal(pages, p->page_begun);
	assert_int_equal(needed, p->needed);
}

/* shift: fills the pool with sizes from..to, while a part of what is there goes. */
static void shift(struct rig *rig, uint32_t from, uint32_t to)
{
	uint32_t refused = 0;

	for (uint32_t i = 0; i < 4 * ENTRIES && refused < 50; i++) {
		uint32_t number = draw(rig, ENTRIES), bytes = from + draw(rig, to - from + 1);

		if (rig->entries[number].blob && draw(rig, 3) == 0) {
			give(rig, number);
		} else if (!rig->entries[number].blob && !take(rig, number, bytes)) {
			assert_true(full(rig, bytes));
			refused++;
		}
	}
}

static void sizes_shift(uint64_t blob_bytes, uint64_t seed)
{
	static const uint32_t phases[][2] = {
		{ 1, 40 }, { 900, 1360 }, { 100, 120 }, { 1, 1360 }, { 1360, 1360 }, { 30, 32 },
	};
	struct rig *rig = rig_new(blob_bytes, seed);

	for (uint32_t i = 0; i < 2 * ARRAY_LEN(phases); i++) {
		shift(rig, phases[i % ARRAY_LEN(phases)][0], phases[i % ARRAY_LEN(phases)][1]);
		check(rig);
		for (uint32_t k = 0; k < ENTRIES; k++) /* most go, from all over the pages */
			if (rig->entries[k].blob && draw(rig, 8) != 0)
				give(rig, k);
		check(rig);
	}
	for (uint32_t k = 0; k < ENTRIES; k++)
		if (rig->entries[k].blob)
			give(rig, k);
	check(rig);
	assert_int_equal(rig->pool.needed, 0);
	assert_int_equal(rig->pool.used, 0);
	rig_free(rig);
}

static void sizes_shift_in_a_small_pool(void **state)
{
	(void)state;
	sizes_shift(1 << 20, 1);
	sizes_shift(100 << 10, 2);
}

static void sizes_shift_in_large_pages(void **state)
{
	(void)state;
	sizes_shift(16 << 20, 3);
}

/* Little is lost by putting a blob into the next larger place, and by what a page has left over. */
static void places_fit_closely(void **state)
{
	struct rig *rig = rig_new(16 << 20, 4);
	const struct blob_pool *p = &rig->pool;
	uint32_t before = 16;

	(void)state;
	for (uint32_t i = 0; i < p->class_count; i++) {
		const struct blob_class *c = &p->classes[i];

		assert_in_range(c->bytes, i == 0 ? 16 : before + 1,
				before + max_u32(before / 5, 8));
		assert_in_range(c->slots * (c->bytes + 4), 8192 - 8192 / 30, 8192);
		before = c->bytes;
	}
	assert_int_equal(p->classes[p->class_count - 2].bytes, UPDATE_BYTES_MAX);
	assert_true(before >= ENTRY_BYTES_MAX);
	rig_free(rig);
}

/* The page kept back: a full pool of large blobs can still put one into a small place. */
static void a_full_pool_can_shrink(void **state)
{
	struct rig *rig = rig_new(64 << 10, 5);
	uint32_t count = 0;
	uint16_t capacity;

	(void)state;
	while (take(rig, count, 1360))
		count++;
	assert_int_equal(count, 16 * 3);
	assert_null(blob_pool_take(&rig->pool, count, 16, false, &capacity));
	for (uint32_t i = 0; i < count; i++) {
		uint8_t *blob = blob_pool_take(&rig->pool, i, 16, true, &capacity);

		assert_true(blob != NULL && capacity == 16);
		give(rig, i);
		rig->entries[i] = (struct entry) { .blob = blob, .blob_capacity = 16 };
		memset(blob, mark_of(i), capacity);
	}
	check(rig);
	assert_int_equal(blob_pool_unused(&rig->pool), (64 << 10) - count * (16 + 4));
	rig_free(rig);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(sizes_shift_in_a_small_pool),
		cmocka_unit_test(sizes_shift_in_large_pages),
		cmocka_unit_test(places_fit_closely),
		cmocka_unit_test(a_full_pool_can_shrink),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
