/* SPDX-License-Identifier: Apache-2.0 */
/*
 * body.h: the bodies of large values (docs/internals/large-values.md), in the store's memory. Each
 * piece has a place of its own in the pool of blobs, so that any mix of small and large values
 * fills it.
 *
 * A body is found by its name, and belongs to the entry whose value refers to it, or to none: it is
 * loose then: on its way here, not in use yet, or not any more. Loose ones are a list, the oldest
 * first, and whoever owns the store decides when they go.
 *
 * Functions that take places of the pool may move all blobs and bodies: as in store.h, only between
 * two steps. Pointers returned here are good until then.
 */
#ifndef CAIRN_STORAGE_BODY_H
#define CAIRN_STORAGE_BODY_H

#include "replication/core/value_meta.h"
#include "storage/blob_pool.h"
#include "storage/superblock.h"

#define BODY_NONE     0u /* no body has this number */
#define BODY_NO_OWNER UINT32_MAX

/* body: what stands in front of its pieces. Numbers of bodies are their places in `slots`. */
struct body {
	struct reference reference;
	uint64_t loose_ns; /* since then it has had no owner */
	uint32_t owner;	   /* entry, by number, or BODY_NO_OWNER */
	uint32_t segment;  /* of the log, that has its first piece; 0: none has */
	uint32_t by_name, by_owner;
	uint32_t before, after; /* loose ones */
	uint32_t came;		/* pieces that are here */
	uint16_t shard;		/* the store's owner's */
	bool left : 1;		/* a value referred to it once */
	bool idle : 1;		/* it need not be written again: see body_set_idle */
	bool coming : 1;	/* the store's owner's: a message waits for it */
	/* Then the only piece, if there is room for it; else the slots of the pieces, or of lists.
	 */
};

struct bodies {
	struct blob_pool *pool;
	uint8_t **slots; /* places, by number; 0 is unused */
	uint32_t slot_max, slot_end, slot_free;
	uint32_t *by_name, *by_owner; /* first of each chain */
	uint32_t chain_mask;
	uint32_t count;
	uint32_t oldest, newest; /* loose */
	uint64_t bytes, loose_bytes;
	uint64_t in_segment[SEGMENTS_MAX]; /* body_log_bytes, by body.segment % SEGMENTS_MAX */
	uint64_t log_bytes;		   /* their sum */
	uint64_t loose_log_bytes;	   /* of it, those without an owner */
	uint32_t unfinished; /* that have an owner, and are not whole: only while a log is read */
	uint64_t now_ns;     /* the owner's */
};

/* bodies_size: bytes of mem, 64-byte aligned, that bodies_init needs beside the pool's own. */
uint64_t bodies_size(uint64_t blob_bytes);
void bodies_init(struct bodies *b, void *mem, uint64_t blob_bytes, struct blob_pool *pool);

/* body_find: by name; BODY_NONE: it is not here. */
uint32_t body_find(const struct bodies *b, struct op_ts name);

/* body_at: what is known of it. */
struct body *body_at(const struct bodies *b, uint32_t body);

/*
 * body_make: takes all the memory that the body needs. It is loose, and its pieces are whatever was
 * there. No other one has its name. BODY_NONE: no room, and nothing has changed.
 */
uint32_t body_make(struct bodies *b, const struct reference *reference);

/*
 * body_piece: the bytes of a piece. body_came: they are right now; true: for the first time.
 * body_has: they are. body_is_whole: all are.
 */
uint8_t *body_piece(const struct bodies *b, uint32_t body, uint32_t piece);
bool body_came(struct bodies *b, uint32_t body, uint32_t piece);
bool body_has(const struct bodies *b, uint32_t body, uint32_t piece);
bool body_is_whole(const struct bodies *b, uint32_t body);

/*
 * body_settle: the entry's value is this now, of so many bytes, with these flags: a body that it
 * refers to is its own, and any other one that it had is loose. Returns its body, or BODY_NONE.
 */
uint32_t body_settle(struct bodies *b, uint32_t entry, uint8_t flags, const uint8_t *value);

/* body_disown: it is loose, whatever its entry says. */
void body_disown(struct bodies *b, uint32_t body);

/*
 * body_log_bytes: what the records of all pieces take in the log. body_set_segment: the segment of
 * the log that has its first piece.
 */
uint64_t body_log_bytes(uint32_t bytes);
void body_set_segment(struct bodies *b, uint32_t body, uint32_t segment);

/*
 * body_set_idle: a loose one that nobody waits for: it stays as long as there is room for it, but
 * does not count in the log, until it is kept, or belongs to an entry.
 */
void body_set_idle(struct bodies *b, uint32_t body, bool idle);

/* body_keep: a loose one is the newest of them again. body_free: its memory is free. */
void body_keep(struct bodies *b, uint32_t body);
void body_free(struct bodies *b, uint32_t body);

#endif
