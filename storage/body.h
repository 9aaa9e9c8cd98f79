/* SPDX-License-Identifier: Apache-2.0 */
/*
 * In-memory storage for the payloads ("bodies") of large values (docs/design/large-values.md).
 * Each fragment ("piece") is allocated separately from the blob pool, so any mix of value sizes can
 * use all of the memory.
 *
 * A body is looked up by name and is owned by the entry whose value refers to it. A body without an
 * owner is "loose": still arriving, not yet referenced, or superseded. Loose bodies form a list,
 * oldest first, and the store's user decides when to free them.
 *
 * If the store has a spill file, the snapshot chunks of hosted databases wait in a second list
 * until the store's user moves them to that file. Only the header of a spilled body stays in
 * memory.
 *
 * An allocation may move any blob or body, so it is allowed only between replica steps (see
 * store.h). Returned pointers are valid until the next allocation.
 */
#ifndef CAIRN_STORAGE_BODY_H
#define CAIRN_STORAGE_BODY_H

#include "replication/core/value_meta.h"
#include "storage/blob_pool.h"
#include "storage/spill.h"
#include "storage/superblock.h"

#define BODY_NONE     0u /* never a valid body number */
#define BODY_NO_OWNER UINT32_MAX

/* The header of a body. A body's number is the index of its header in `slots`. */
struct body {
	struct reference reference;
	uint64_t loose_ns; /* when it became loose */
	uint32_t owner;	   /* entry number, or BODY_NO_OWNER */
	uint32_t segment;  /* the oldest log segment that its recovery needs; 0 if not logged */
	uint32_t by_name, by_owner;
	uint32_t before, after; /* links in the loose list, or in that of waiting chunks */
	uint32_t came;		/* fragments present */
	uint16_t shard;		/* set by the store's user */
	uint8_t push_to;	/* set by the store's user: nodes that it is yet to be pushed to */
	bool left : 1;		/* released by an entry, or no further message is expected for it */
	bool idle : 1;		/* compaction need not relocate it; see body_set_idle */
	bool coming : 1;	/* set by the store's user while a message waits for it */
	bool is_record : 1;	/* its owner is a transaction record */
	bool is_hosted : 1;	/* see body_set_hosted */
	bool is_corrupt : 1;	/* recovery found that the logged data fails its checksum */
	bool is_hidden : 1;	/* see body_hide */
	bool is_spilled : 1;	/* see body_spill */
	/* Followed by inline data, or by the slot numbers of fragments or of indirect lists. */
};

#define BODY_INLINE_BYTES (UPDATE_BYTES_MAX - (uint32_t)sizeof(struct body))
#define BODY_PRESENT	  0x80000000u /* flag in a fragment's slot number */

/*
 * A body's first allocation holds `struct body`, followed by the data if it fits, and otherwise by
 * the slot numbers of the fragments. If those do not fit either, it holds the slot numbers of
 * indirect lists.
 */
#define BODY_DIRECT_MAX (BODY_INLINE_BYTES / (uint32_t)sizeof(uint32_t))
#define BODY_LIST_MAX	(PIECE_BYTES / (uint32_t)sizeof(uint32_t))

/* Returns the number of indirect lists of a body with this many fragments. */
static inline uint32_t body_lists_of(uint32_t pieces)
{
	return pieces <= BODY_DIRECT_MAX ? 0 : (pieces + BODY_LIST_MAX - 1) / BODY_LIST_MAX;
}

struct bodies {
	struct blob_pool *pool;
	uint8_t **slots; /* allocations by number; 0 is unused */
	uint8_t *
		sharers; /* by number: the further bodies that have this fragment (body_splice.h) */
	uint32_t slot_max, slot_end, slot_free;
	uint32_t *by_name, *by_owner; /* hash chain heads */
	uint32_t chain_mask;
	uint32_t count;
	uint32_t oldest, newest; /* ends of the loose list */
	uint64_t bytes, loose_bytes;
	uint64_t record_bytes; /* the part of `bytes` that transactions have yet to write to keys */
	uint64_t hosted_bytes; /* the part of `bytes` that hosted databases own */
	uint32_t record_max;   /* the largest record since the store's user last reset this */
	uint64_t in_segment[SEGMENTS_MAX]; /* body_log_bytes, by body.segment % SEGMENTS_MAX */
	uint64_t log_bytes;		   /* their sum */
	uint64_t loose_log_bytes;	   /* the part that belongs to loose bodies */
	uint32_t unfinished;		   /* owned but incomplete bodies; only during recovery */
	uint64_t now_ns;		   /* set by the store's user */
	const uint8_t *shard_of_entry;	   /* set by the store */
	struct {
		uint64_t bytes, log_bytes;
	} owned[SHARDS_MAX]; /* the bodies that each shard's entries own; `bytes` omits spilled ones
			      */
	struct spill *spill; /* set by the store's user; may be NULL */
	uint32_t first_waiting, last_waiting; /* ends of the list of chunks to be spilled */
	uint64_t waiting_bytes;
	uint64_t spilled_bytes, loose_spilled_bytes; /* parts of `bytes` and of loose_bytes */
};

/* Returns the size of the 64-byte-aligned memory that bodies_init needs besides the pool. */
uint64_t bodies_size(uint64_t blob_bytes);
void bodies_init(struct bodies *b, void *mem, uint64_t blob_bytes, struct blob_pool *pool);

/* Returns the body with this name, or BODY_NONE. */
uint32_t body_find(const struct bodies *b, struct op_ts name);

/* Returns the body's header. */
struct body *body_at(const struct bodies *b, uint32_t body);

/*
 * Allocates all memory for a loose body with uninitialised fragments. The name must be unused.
 * Returns BODY_NONE and changes nothing if memory is full.
 */
uint32_t body_make(struct bodies *b, const struct reference *reference);

/*
 * Moves a waiting chunk to the spill file and frees its memory. Returns false if the file cannot
 * take it now. The body keeps its name, its owner and its set of present fragments.
 */
bool body_spill(struct bodies *b, uint32_t body);
uint32_t body_spill_slot(const struct bodies *b, uint32_t body);

/* Return whether the body's data is in memory. If it is not, body_load requests it (spill_load). */
bool body_is_loaded(const struct bodies *b, uint32_t body);
bool body_load(const struct bodies *b, uint32_t body, enum spill_user user);

/* Returns the memory of the loose bodies, and of the chunks that are about to be spilled. */
static inline uint64_t bodies_reclaimable_bytes(const struct bodies *b)
{
	uint64_t slots = b->waiting_bytes == 0 ? 0 : b->spill->config.slots - b->spill->used;

	return b->loose_bytes - b->loose_spilled_bytes +
	       min_u64(b->waiting_bytes, slots * SPILL_SLOT_BYTES);
}

/* Returns a fragment's data. The body must be loaded. */
uint8_t *body_piece(const struct bodies *b, uint32_t body, uint32_t piece);

/* Marks a fragment as present. Returns false if it already was. */
bool body_mark_present(struct bodies *b, uint32_t body, uint32_t piece);

/* Return whether one fragment, or every fragment, is present. */
bool body_has(const struct bodies *b, uint32_t body, uint32_t piece);
bool body_is_whole(const struct bodies *b, uint32_t body);

/* Returns whether the data of a complete body matches the checksum in its reference. */
bool body_is_intact(const struct bodies *b, uint32_t body);

/* Sets is_corrupt on every complete body that is not intact. Call at the end of recovery. */
void bodies_mark_corrupt(struct bodies *b);

/*
 * Call when an entry's value has changed. The entry takes ownership of the body that the value
 * refers to and releases any other. Returns its body, or BODY_NONE.
 */
uint32_t body_settle(struct bodies *b, uint32_t entry, uint8_t flags, const uint8_t *value);

/* Counts an owned body in hosted_bytes until its owner releases it. */
void body_set_hosted(struct bodies *b, uint32_t body);

/* Makes the body loose even if its entry still refers to it. */
void body_disown(struct bodies *b, uint32_t body);

/* Returns the log space taken by all fragment records of a value of `bytes`. */
uint64_t body_log_bytes(uint32_t bytes);

/* Records the log segment that holds the body's first fragment. */
void body_set_segment(struct bodies *b, uint32_t body, uint32_t segment);

/*
 * Marks a loose body that nothing waits for. It stays while memory allows, but is not live in the
 * log until body_keep is called or an entry takes ownership.
 */
void body_set_idle(struct bodies *b, uint32_t body, bool idle);

/* Makes a loose body idle for good and releases its name. It keeps its memory until body_free. */
void body_hide(struct bodies *b, uint32_t body);

/* body_keep moves a loose body to the newest end of the list. body_free frees a loose body. */
void body_keep(struct bodies *b, uint32_t body);
void body_free(struct bodies *b, uint32_t body);

#endif
