/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The keys and values of a replicated log (docs/design/logs.md). Numbers in keys are lowercase
 * hexadecimal, and numbers in values are little-endian. All keys start with CLOG_PREFIX NAME "/":
 *
 *   head                           struct clog_head
 *   e/SEGMENT/NUMBER               an entry: struct clog_part, a link, and records
 *   s/POSITION/TOKEN/SERIAL/NUMBER a chunk of a snapshot
 *   p/NUMBER                       struct clog_pin_value, with a TTL
 */
#ifndef CAIRN_DATAPLANE_CLIENT_CLOG_FORMAT_H
#define CAIRN_DATAPLANE_CLIENT_CLOG_FORMAT_H

#include "dataplane/client/include/cairn.h"
#include "replication/core/base.h"

#define CLOG_PREFIX	     ".redis/log/"
#define CLOG_NAME_BYTES	     (CAIRN_LOG_NAME_BYTES_MAX + 1u)
#define CLOG_KEY_BYTES	     160u
#define CLOG_MAGIC	     0x31676f6c6e726163ull /* "carnlog1" */
#define CLOG_ENTRY_BYTES_MAX 9400u		   /* small enough to be pushed with its request */
#define CLOG_CHUNK_BYTES_MAX 65536u
#define CLOG_LEASE_SHIFT     48u
#define CLOG_LENGTH_BYTES    4u /* before each record */

/* A boundary between two groups of entries, which is also one between two records. */
struct clog_place {
	uint64_t entry, position;
};

/* The entries of one writer, from `first` to the next segment. The ID is that writer's token. */
struct clog_segment {
	uint64_t id, first;
};

struct clog_snapshot {
	uint64_t token,
		serial; /* its writer, or 0 if there is no snapshot; a number of that writer */
	uint64_t position, bytes, chunk_bytes;
	struct clog_place place; /* at or before `position` */
};

/*
 *           claim                          end found
 *   OPEN -----------> CLAIMED (claim) ---------------> OPEN
 *     |   release                claim                  ^
 *     +-----------> CLOSED -----------------------------+       any --> RESTORING --> CLOSED
 */
enum clog_phase {
	CLOG_CLOSED = 1,    /* no writer; the log ends at `committed` */
	CLOG_CLAIMED = 2,   /* the writer of `last` is fenced, and its end is not decided yet */
	CLOG_OPEN = 3,	    /* the writer appends to `last` */
	CLOG_RESTORING = 4, /* a restore is writing the keys, or a deletion awaits the lease */
};

/* Has a fixed size, so that a full cluster accepts its updates. */
struct clog_head {
	uint64_t magic;
	uint64_t phase;
	uint64_t history; /* random; changes whenever followers must start again */
	uint64_t term;
	uint64_t token;		  /* random; identifies the writer or claimant, or is 0 */
	uint64_t heartbeats;	  /* a counter; the bits from CLOG_LEASE_SHIFT are a lease in ms */
	struct clog_segment last; /* its ID is 0 in CLOG_CLOSED */
	struct clog_segment previous; /* never empty; its ID is 0 if there is none */
	struct clog_place committed;  /* a lower bound */
	struct clog_place trimmed;    /* everything before it may be deleted */
	struct clog_snapshot snapshot;
	uint64_t note_bytes;
	char writer[CLOG_NAME_BYTES];
	char application[CLOG_NAME_BYTES];
	uint8_t note[CAIRN_LOG_NOTE_BYTES_MAX];
};

/*
 * Starts each entry. A group is a run of entries that ends with a complete record. The first entry
 * of a segment continues with a link, the struct clog_segment before it. The remaining bytes of a
 * group's entries, concatenated, are records with a u32 length each.
 */
struct clog_part {
	uint64_t position; /* of the group */
	uint32_t number;   /* in the group */
	uint32_t more;	   /* 1 unless it is the group's last entry */
};

struct clog_pin_value {
	uint64_t history; /* 0 matches any */
	struct clog_place place;
	char instance[CLOG_NAME_BYTES];
};

_Static_assert(sizeof(struct clog_head) == 432, "stored format");
_Static_assert(sizeof(struct clog_part) == 16, "stored format");
_Static_assert(sizeof(struct clog_pin_value) == 88, "stored format");
_Static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "the structures are stored as they are");

enum clog_key_kind { CLOG_KEY_OTHER, CLOG_KEY_HEAD, CLOG_KEY_ENTRY, CLOG_KEY_CHUNK, CLOG_KEY_PIN };

/* The part of a key after the log's name. Fields that its kind lacks are 0. */
struct clog_key {
	enum clog_key_kind kind;
	uint64_t position, token, serial, number;
};

/* Returns whether `name` may name a log. */
bool clog_name_is_valid(const char *name);

/* Both write into `out`, which has CLOG_KEY_BYTES, and return the length. There is no NUL. */
uint32_t clog_prefix_write(const char *name, uint8_t *out);
uint32_t clog_key_write(const char *name, struct clog_key key, uint8_t *out);

/* Returns false unless the key belongs to a log. ret_name has CLOG_NAME_BYTES. */
bool clog_key_parse(struct cairn_bytes key, char *ret_name, struct clog_key *ret);

/* Returns false and leaves *ret unchanged if the value is not a valid head. */
bool clog_head_parse(const void *value, size_t bytes, struct clog_head *ret);

/* The lease of the writer, or of an earlier one if it may still be valid. */
static inline uint16_t clog_lease_ms(const struct clog_head *h)
{
	return (uint16_t)(h->heartbeats >> CLOG_LEASE_SHIFT);
}

static inline void clog_set_lease_ms(struct clog_head *h, uint64_t ms)
{
	h->heartbeats = (h->heartbeats & ((1ull << CLOG_LEASE_SHIFT) - 1)) | ms << CLOG_LEASE_SHIFT;
}

static inline uint64_t clog_chunk_count(const struct clog_snapshot *s)
{
	return s->bytes == 0 ? 0 : (s->bytes - 1) / s->chunk_bytes + 1;
}

static inline struct clog_key clog_chunk_key(const struct clog_snapshot *s, uint64_t number)
{
	return (struct clog_key) { CLOG_KEY_CHUNK, s->position, s->token, s->serial, number };
}

static inline bool clog_is_chunk_of(struct clog_key key, const struct clog_snapshot *s)
{
	return key.token == s->token && key.serial == s->serial && key.position == s->position;
}

#endif
