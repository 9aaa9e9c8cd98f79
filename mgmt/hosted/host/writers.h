/* SPDX-License-Identifier: Apache-2.0 */
/*
 * writers.h: which server release wrote which positions of the log, and which releases can load
 * what others write. The list is stored in the log's note:
 *
 *    0  u32 the newest Redis version   4  u32 the newest Valkey version
 *    8  up to WRITERS_MAX spans: u32 release, u64 first position, u64 end
 *
 * A stored value may end after the first two fields.
 */
#ifndef CAIRN_MGMT_HOSTED_HOST_WRITERS_H
#define CAIRN_MGMT_HOSTED_HOST_WRITERS_H

#include "mgmt/redis/resp/text.h"

#define WRITERS_MAX	   6u
#define WRITERS_NOTE_BYTES (8u + 20u * WRITERS_MAX)

/* A release has one byte each for the family and the major, minor and patch versions. */
#define WRITERS_VALKEY	(1u << 24)
#define WRITERS_UNKNOWN UINT32_MAX /* several releases, whose spans have been merged */

struct writers {
	uint32_t newest[2];
	uint32_t count;
	struct writers_span {
		uint32_t release;
		uint64_t first, end; /* may include positions that other releases wrote */
	} span[WRITERS_MAX];
};

struct writers writers_decode(struct text note);

/* Returns the note's size. */
size_t writers_encode(const struct writers *w, uint8_t out[WRITERS_NOTE_BYTES]);

/* Record that `release` may write at any position from `first` on. */
void writers_open(struct writers *w, uint32_t release, uint64_t first);

/* Record that no other release writes at `end` or later. */
void writers_close_others(struct writers *w, uint32_t release, uint64_t end);

/* Return true if `reader` knows every command that can be at the positions first to last. */
bool writers_are_known(const struct writers *w, uint32_t reader, uint64_t first, uint64_t last);

/* Return true if no release but `reader` can have written a snapshot at this position. */
bool writers_own_snapshot(const struct writers *w, uint32_t reader, uint64_t position);

/* Convert the field `release` of struct hosted_owner. */
uint32_t writers_release_of(uint64_t published);

/* Order releases by their snapshot format. More servers can load the data of a lower one. */
uint64_t writers_rank(uint32_t release);

#endif
