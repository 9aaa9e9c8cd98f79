/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The pool's memory holds the pages, followed by their descriptors. Each page ends with the owner
 * numbers of its slots in reverse order, so the last word belongs to the first slot.
 */
#include "storage/blob_pool.h"

#define PAGE_SHIFT	 13u /* larger pages would take too long to evacuate */
#define PAGE_SHIFT_SMALL 12u
#define SLOT_BYTES_MIN	 16u
#define PAGE_NONE	 UINT32_MAX
#define SLOT_NONE	 UINT16_MAX
#define OWNER_NONE	 0x80000000u /* free slot; the low half links to the next one */
#define PAGES_EXAMINED	 32u	     /* pages examined to find a sparse one */
#define OWNERS_AHEAD	 8u	     /* prefetch distance during evacuation */
#define PAGES_KEPT	 2u /* stay free during a loan, for the key that will own the value */

_Static_assert(ENTRY_BYTES_MAX % BLOB_UNIT == 0, "the largest class is exact");

static uint32_t page_shift(uint64_t blob_bytes)
{
	return blob_bytes < BLOB_SMALL_POOL_BYTES ? PAGE_SHIFT_SMALL : PAGE_SHIFT;
}

static uint64_t page_count(uint64_t blob_bytes)
{
	uint32_t shift = page_shift(blob_bytes);

	return (round_up(blob_bytes, 1ull << shift) >> shift) + 1;
}

/* A value may take 1/16 of the pool. Recovery may also have filled the partial pages. */
static uint32_t spare_pages(uint64_t blob_bytes)
{
	uint64_t value_bytes = min_u64(blob_bytes / 16, BODY_BYTES_MAX);
	uint64_t pages = (value_bytes * 9 / 8 >> page_shift(blob_bytes)) + BLOB_CLASSES_MAX;

	return (uint32_t)min_u64(pages + PAGES_KEPT, page_count(blob_bytes) / 4);
}

/* Includes the spare pages, and a partial page for each class. */
static uint64_t arena_pages(uint64_t blob_bytes)
{
	return page_count(blob_bytes) + spare_pages(blob_bytes) + BLOB_CLASSES_MAX;
}

static uint64_t arena_bytes(uint64_t blob_bytes)
{
	return arena_pages(blob_bytes) << page_shift(blob_bytes);
}

uint64_t blob_pool_size(uint64_t blob_bytes)
{
	return arena_bytes(blob_bytes) +
	       round_up(arena_pages(blob_bytes) * sizeof(struct blob_page), 64);
}

/* Returns the largest slot size for this number of slots per page. */
static uint32_t slot_bytes(const struct blob_pool *p, uint32_t slots)
{
	uint32_t bytes = (1u << p->page_shift) / slots - (uint32_t)sizeof(uint32_t);

	return bytes / BLOB_UNIT * BLOB_UNIT;
}

/* Returns the slots per page of the next class: about 12.5% larger, or the next possible size. */
static uint32_t next_class_slots(const struct blob_pool *p, uint32_t bytes)
{
	uint32_t wanted = bytes + max_u32(bytes / 8 / BLOB_UNIT * BLOB_UNIT, BLOB_UNIT);
	uint32_t slots = (1u << p->page_shift) / (wanted + (uint32_t)sizeof(uint32_t));

	if (slot_bytes(p, slots) > wanted && slot_bytes(p, slots + 1) > bytes)
		slots++;
	return slots;
}

static void init_classes(struct blob_pool *p)
{
	uint32_t bytes = SLOT_BYTES_MIN - BLOB_UNIT, unit = 0;

	while (unit < ARRAY_LEN(p->class_of)) {
		struct blob_class *c = &p->classes[p->class_count];
		uint32_t slots = next_class_slots(p, bytes);

		must(p->class_count < BLOB_CLASSES_MAX && slots < SLOT_NONE);
		bytes = slot_bytes(p, slots);
		*c = (struct blob_class) { .bytes = bytes,
					   .slots = slots,
					   .charge = (1u << p->page_shift) / slots,
					   .inverse = UINT32_MAX / bytes + 1,
					   .first = PAGE_NONE,
					   .last = PAGE_NONE };
		for (; unit < ARRAY_LEN(p->class_of) && unit * BLOB_UNIT <= bytes; unit++)
			p->class_of[unit] = (uint8_t)p->class_count;
		p->class_count++;
	}
}

void blob_pool_init(struct blob_pool *p, void *mem, uint64_t blob_bytes, struct entry *entries)
{
	uint8_t *arena = mem;

	must(arena_pages(blob_bytes) < PAGE_NONE);
	*p = (struct blob_pool) { .entries = entries,
				  .pages = (struct blob_page *)(void *)(arena +
									arena_bytes(blob_bytes)),
				  .arena = arena,
				  .page_shift = page_shift(blob_bytes),
				  .page_count = (uint32_t)page_count(blob_bytes),
				  .spare = spare_pages(blob_bytes),
				  .empty = PAGE_NONE };
	init_classes(p);
}

void blob_pool_share(struct blob_pool *p, uint8_t **others)
{
	p->others = others;
}

/* Returns the location of the owner's blob pointer. */
static uint8_t **blob_of(const struct blob_pool *p, uint32_t number)
{
	return number & BLOB_SHARED ? &p->others[number & ~BLOB_SHARED] : &p->entries[number].blob;
}

static uint8_t *page_at(const struct blob_pool *p, uint32_t page)
{
	return p->arena + ((uint64_t)page << p->page_shift);
}

static uint32_t *owner_at(const struct blob_pool *p, uint32_t page, uint32_t slot)
{
	return (uint32_t *)(void *)page_at(p, page + 1) - 1 - slot;
}

/* ---- partial pages --------------------------------------------------------------------------- */

static void page_link(struct blob_pool *p, struct blob_class *c, uint32_t page)
{
	p->pages[page].previous = PAGE_NONE;
	p->pages[page].next = c->first;
	if (c->first == PAGE_NONE)
		c->last = page;
	else
		p->pages[c->first].previous = page;
	c->first = page;
}

static void page_unlink(struct blob_pool *p, struct blob_class *c, uint32_t page)
{
	const struct blob_page *g = &p->pages[page];

	if (g->previous == PAGE_NONE)
		c->first = g->next;
	else
		p->pages[g->previous].next = g->next;
	if (g->next == PAGE_NONE)
		c->last = g->previous;
	else
		p->pages[g->next].previous = g->previous;
}

/* Allocates from the class's first partial page. */
static uint8_t *slot_alloc(struct blob_pool *p, struct blob_class *c, uint32_t number)
{
	uint32_t page = c->first;
	struct blob_page *g = &p->pages[page];
	uint32_t slot = g->free;

	if (slot == SLOT_NONE)
		slot = g->begun++;
	else
		g->free = (uint16_t)*owner_at(p, page, slot);
	*owner_at(p, page, slot) = number;
	if (++g->used == c->slots)
		page_unlink(p, c, page);
	return page_at(p, page) + (uint64_t)slot * c->bytes;
}

/* ---- whole pages ----------------------------------------------------------------------------- */

static void page_free(struct blob_pool *p, uint32_t page)
{
	p->pages[page].next = p->empty;
	p->empty = page;
}

/*
 * Picks a page to evacuate from the class with the most surplus pages. Recently filled pages are at
 * the front of the list, so the search starts at the end.
 */
static uint32_t sparse_page(const struct blob_pool *p)
{
	const struct blob_class *c = &p->classes[0];
	uint32_t best;

	for (uint32_t i = 1; i < p->class_count; i++) {
		if (p->classes[i].pages - p->classes[i].needed > c->pages - c->needed)
			c = &p->classes[i];
	}
	must(c->pages > c->needed);
	best = c->last;
	for (uint32_t i = 0, page = best; i < PAGES_EXAMINED && page != PAGE_NONE; i++) {
		if (p->pages[page].used < p->pages[best].used)
			best = page;
		page = p->pages[page].previous;
	}
	return best;
}

/* Prefetches an owner pointer that is about to be updated. */
static void fetch_owner(const struct blob_pool *p, uint32_t page, uint32_t slot)
{
	uint32_t number = slot < p->pages[page].begun ? *owner_at(p, page, slot) : OWNER_NONE;

	if (!(number & OWNER_NONE))
		__builtin_prefetch(blob_of(p, number), 1);
}

/* Moves the page's blobs to other pages of its class, which must have enough free slots. */
static void page_evacuate(struct blob_pool *p, uint32_t page)
{
	const struct blob_page *g = &p->pages[page];
	struct blob_class *c = &p->classes[g->class_index];

	page_unlink(p, c, page);
	for (uint32_t i = 0; i < g->begun; i++) {
		uint32_t number = *owner_at(p, page, i);
		uint8_t *blob;

		fetch_owner(p, page, i + OWNERS_AHEAD);
		if (number & OWNER_NONE)
			continue;
		blob = slot_alloc(p, c, number);
		memcpy(blob, *blob_of(p, number), c->bytes);
		blob_pool_move(p, number, blob_of(p, number), blob);
	}
	c->pages--;
	page_free(p, page);
}

/* Returns an empty page. The caller guarantees that one exists or can be evacuated. */
static uint32_t page_alloc(struct blob_pool *p)
{
	uint32_t page;

	if (p->empty == PAGE_NONE && (p->page_begun < p->page_count || p->page_begun == p->needed))
		return p->page_begun++;
	if (p->empty == PAGE_NONE)
		page_evacuate(p, sparse_page(p));
	page = p->empty;
	p->empty = p->pages[page].next;
	return page;
}

static void page_open(struct blob_pool *p, struct blob_class *c, uint8_t class_index)
{
	uint32_t page = page_alloc(p);

	p->pages[page] = (struct blob_page) { .free = SLOT_NONE, .class_index = class_index };
	c->pages++;
	page_link(p, c, page);
}

/* ---- spare pages ----------------------------------------------------------------------------- */

/* Returns the smallest page_count that leaves PAGES_KEPT pages and the reserve page free. */
static uint32_t pages_retained(const struct blob_pool *p)
{
	uint64_t bytes = round_up(p->used, 1ull << p->page_shift);

	return (uint32_t)(bytes >> p->page_shift) + PAGES_KEPT + 1;
}

uint64_t blob_pool_borrow_limit(const struct blob_pool *p)
{
	uint32_t pages = p->page_count + p->spare;

	return (uint64_t)(pages - min_u32(pages, pages_retained(p))) << p->page_shift;
}

void blob_pool_borrow(struct blob_pool *p, uint64_t bytes)
{
	uint64_t wanted = pages_retained(p) + (bytes >> p->page_shift);

	if (bytes > blob_pool_borrow_limit(p))
		return;
	for (; p->page_count < wanted && p->spare != 0; p->page_count++) {
		p->spare--;
		p->borrowed++;
	}
}

static void repay(struct blob_pool *p)
{
	for (; p->borrowed != 0 && p->page_count > pages_retained(p); p->page_count--) {
		p->borrowed--;
		p->spare++;
	}
}

/* ---- slots ----------------------------------------------------------------------------------- */

/* Returns the part of a full page that the charges of its slots do not cover. */
static uint32_t page_remainder(const struct blob_pool *p, const struct blob_class *c)
{
	return (1u << p->page_shift) - c->slots * c->charge;
}

/* Returns whether a slot may be taken although the pool is full. */
static bool overdraw(struct blob_pool *p, const struct blob_class *c, bool last)
{
	if (c->over == 0 && p->needed == p->page_count + p->spare + BLOB_CLASSES_MAX)
		return false;
	if (last)
		return true;
	if (!p->recovering)
		return false;
	if (c->over != 0 || blob_pool_unused(p) + (1 << p->page_shift) > 0)
		return true;
	if (p->borrows)
		blob_pool_borrow(p, 0);
	return blob_pool_unused(p) >= c->charge;
}

uint8_t *blob_pool_take(struct blob_pool *p, uint32_t number, uint32_t bytes, bool last,
			uint16_t *ret_capacity)
{
	uint8_t class_index = p->class_of[(bytes + BLOB_UNIT - 1) / BLOB_UNIT];
	struct blob_class *c = &p->classes[class_index];

	if (blob_pool_unused(p) < c->charge && !overdraw(p, c, last))
		return NULL;
	if (c->first == PAGE_NONE)
		page_open(p, c, class_index);
	p->needed += c->over == 0;
	c->needed += c->over == 0;
	p->used += c->charge;
	if (++c->over == c->slots) {
		c->over = 0;
		p->used += page_remainder(p, c);
	}
	*ret_capacity = (uint16_t)c->bytes;
	return slot_alloc(p, c, number);
}

uint32_t blob_pool_owner(const struct blob_pool *p, const uint8_t *address)
{
	uint64_t offset = (uintptr_t)address - (uintptr_t)p->arena, page = offset >> p->page_shift;

	if (page >= p->page_begun)
		return BLOB_SHARED;
	offset -= page << p->page_shift;
	return *owner_at(p, (uint32_t)page,
			 (uint32_t)offset / p->classes[p->pages[page].class_index].bytes);
}

void blob_pool_give(struct blob_pool *p, const uint8_t *blob)
{
	uint64_t offset = (uint64_t)(blob - p->arena);
	uint32_t page = (uint32_t)(offset >> p->page_shift);
	struct blob_page *g = &p->pages[page];
	struct blob_class *c = &p->classes[g->class_index];
	uint32_t slot = (uint32_t)((offset - ((uint64_t)page << p->page_shift)) * c->inverse >> 32);

	*owner_at(p, page, slot) = OWNER_NONE | g->free;
	g->free = (uint16_t)slot;
	if (g->used-- == c->slots)
		page_link(p, c, page);
	if (g->used == 0) {
		page_unlink(p, c, page);
		c->pages--;
		page_free(p, page);
	}
	if (c->over == 0) {
		c->over = c->slots;
		p->used -= page_remainder(p, c);
	}
	p->used -= c->charge;
	c->over--;
	p->needed -= c->over == 0;
	c->needed -= c->over == 0;
	repay(p);
}

/* Rounds up, to cover the slot's part of page_remainder. */
static uint32_t shared_charge(const struct blob_pool *p, uint32_t bytes)
{
	return p->classes[p->class_of[(bytes + BLOB_UNIT - 1) / BLOB_UNIT]].charge + 1;
}

bool blob_pool_charge(struct blob_pool *p, uint32_t bytes)
{
	if (blob_pool_unused(p) < shared_charge(p, bytes))
		return false;
	p->used += shared_charge(p, bytes);
	return true;
}

void blob_pool_refund(struct blob_pool *p, uint32_t bytes)
{
	p->used -= shared_charge(p, bytes);
	repay(p);
}
