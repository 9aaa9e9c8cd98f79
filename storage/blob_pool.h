/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A compacting slab allocator for keys and values. Each page is divided into slots of one size
 * class, and an empty page can serve any class. If a class needs a page and none is empty, the pool
 * finds a class with a page's worth of free slots and evacuates one of its pages into them.
 * Each class also has an extra page for its last slots. The pool's usage is therefore the sum of
 * the slots in use, whatever the history of sizes and however the data is divided among pools.
 *
 * Any allocation can thus move the blobs of unrelated entries. The pool updates their `blob`
 * pointers, and no other pointer into a blob stays valid.
 */
#ifndef CAIRN_STORAGE_BLOB_POOL_H
#define CAIRN_STORAGE_BLOB_POOL_H

#include "replication/core/entry.h"

#define BLOB_CLASSES_MAX   40u
#define BLOB_UNIT	   8u
#define BLOB_MOVE_COUNTERS 512u
#define BLOB_SHARED	   0x40000000u /* marks an owner number that is not an entry */
/* A smaller pool has smaller pages, because partial pages would waste too much of it. */
#define BLOB_SMALL_POOL_BYTES (8u << 20)

struct blob_page {
	uint32_t next, previous; /* the class's list of partial pages, or the empty list */
	uint16_t used;		 /* slots in use */
	uint16_t begun;		 /* high-water mark of slots since the page was empty */
	uint16_t free;		 /* head of the free list below that mark */
	uint8_t class_index;
};

struct blob_class {
	uint32_t bytes;	      /* per slot */
	uint32_t slots;	      /* per page */
	uint32_t charge;      /* a slot's share of its page, rounded down */
	uint32_t inverse;     /* 2^32 / bytes, rounded up, to avoid division */
	uint32_t first, last; /* pages with free slots; the first is filled next */
	uint32_t pages;
	uint32_t needed; /* pages that the used slots would fill if packed */
	uint32_t over;	 /* used slots in the last of those pages; 0 if it is full */
};

struct blob_pool {
	struct entry *entries; /* blob owners, by number */
	uint8_t **others;      /* pointers of BLOB_SHARED owners, by number */
	struct blob_page *pages;
	uint8_t *arena;
	uint64_t used;	     /* bytes: the packed pages, and the charges of the other slots */
	uint32_t page_shift; /* log2 of the page size */
	uint32_t page_count; /* includes the borrowed pages */
	uint32_t borrowed;   /* see blob_pool_borrow */
	uint32_t spare;	     /* pages that can still be borrowed */
	uint32_t page_begun; /* pages from here on have never been touched */
	uint32_t empty;	     /* head of the list of empty pages */
	uint32_t needed;     /* sum over all classes */
	uint32_t class_count;
	bool recovering, borrows; /* see blob_pool_take */
	struct blob_class classes[BLOB_CLASSES_MAX];
	uint8_t class_of[ENTRY_BYTES_MAX / BLOB_UNIT + 1]; /* smallest class for i units */

	/* By owner number, modulo their count. Other processes read them (store_reader.h). */
	_Alignas(64) uint32_t moves[BLOB_MOVE_COUNTERS];
};

/*
 * Returns the size of the 64-byte-aligned memory that blob_pool_init needs. blob_bytes is rounded
 * up to whole pages. One reserve page is added, one for each class, and the spare pages (see
 * blob_pool_borrow).
 */
uint64_t blob_pool_size(uint64_t blob_bytes);
void blob_pool_init(struct blob_pool *p, void *mem, uint64_t blob_bytes, struct entry *entries);

/* Allows owners other than entries. Owner BLOB_SHARED | i keeps its pointer in others[i]. */
void blob_pool_share(struct blob_pool *p, uint8_t **others);

/*
 * Allocates a slot of at least `bytes` (at most ENTRY_BYTES_MAX) for owner `number`, whose pointer
 * the caller must set. Returns NULL if the pool is full. A caller that is about to free a larger
 * slot sets `last` to use the reserve page, so that values can shrink even in a full pool.
 *
 * With `recovering`, all slots may use the reserve page. If `borrows` is set as well, a full pool
 * borrows spare pages.
 */
uint8_t *blob_pool_take(struct blob_pool *p, uint32_t number, uint32_t bytes, bool last,
			uint16_t *ret_capacity);

/*
 * Spare pages hold one large value of maximum size while the value that it replaces still exists.
 * blob_pool_borrow enlarges the pool until more than `bytes` are free. It does nothing if `bytes`
 * exceeds blob_pool_borrow_limit. The pool shrinks again as slots are freed.
 */
void blob_pool_borrow(struct blob_pool *p, uint64_t bytes);
uint64_t blob_pool_borrow_limit(const struct blob_pool *p);

/* Points an owner at `blob`, which is a finished copy or NULL, before its old slot is reused. */
static inline void blob_pool_move(struct blob_pool *p, uint32_t number, uint8_t **pointer,
				  uint8_t *blob)
{
	uint32_t *moves = &p->moves[number % BLOB_MOVE_COUNTERS];

	__atomic_store_n(pointer, blob, __ATOMIC_RELEASE);
	__atomic_store_n(moves, *moves + 1, __ATOMIC_RELEASE);
	__atomic_thread_fence(__ATOMIC_RELEASE);
}

/* Returns the owner of the slot in use that contains `address`, or BLOB_SHARED outside the pool. */
uint32_t blob_pool_owner(const struct blob_pool *p, const uint8_t *address);

/* Frees a slot. */
void blob_pool_give(struct blob_pool *p, const uint8_t *blob);

/*
 * A slot with several users is charged once for each, so that the pool's usage does not depend on
 * which slots are shared. blob_pool_charge returns false, and charges nothing, if the pool is full.
 */
bool blob_pool_charge(struct blob_pool *p, uint32_t bytes);
void blob_pool_refund(struct blob_pool *p, uint32_t bytes);

/* Returns the size of the slot that would be allocated for `bytes`. */
static inline uint32_t blob_pool_capacity(const struct blob_pool *p, uint32_t bytes)
{
	return p->classes[p->class_of[(bytes + BLOB_UNIT - 1) / BLOB_UNIT]].bytes;
}

/* Returns the pool's size, excluding the reserve page, minus that of the slots in use. */
static inline int64_t blob_pool_unused(const struct blob_pool *p)
{
	return ((int64_t)(p->page_count - 1) << p->page_shift) - (int64_t)p->used;
}

#endif
