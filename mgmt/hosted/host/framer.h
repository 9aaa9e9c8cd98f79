/* SPDX-License-Identifier: Apache-2.0 */
/*
 * framer.h: finds the boundaries of RESP2 and RESP3 values in a byte stream. Unlike resp/query.h it
 * needs no byte twice, so a value of any size can pass through a small buffer.
 */
#ifndef CAIRN_MGMT_HOSTED_HOST_FRAMER_H
#define CAIRN_MGMT_HOSTED_HOST_FRAMER_H

#include "mgmt/redis/resp/text.h"

#define FRAMER_WORDS	  2u
#define FRAMER_WORD_BYTES 32u

enum framer_verdict { FRAMER_MORE, FRAMER_COMPLETE, FRAMER_BAD };

/* Zero it before the first value. It describes a complete value until the next one starts. */
struct framer {
	uint64_t bytes;	  /* of the value so far */
	uint64_t count;	  /* elements of the outermost array */
	uint8_t type;	  /* the value's first byte */
	uint64_t missing; /* nested values that are still incomplete; 0 between values */
	uint64_t strings; /* bulk strings that have started */
	uint64_t word_bytes[FRAMER_WORDS];
	uint8_t word[FRAMER_WORDS][FRAMER_WORD_BYTES];

	uint64_t bulk_left; /* including the final CR LF */
	uint8_t line;	    /* the type of the line being read, or 0 */
	uint8_t digits;
	bool is_negative, has_return;
	uint64_t number;
};

/*
 * Consume *input up to the end of the current value. FRAMER_MORE means that all of it was consumed.
 * After FRAMER_BAD, the rest of the stream cannot be scanned.
 */
enum framer_verdict framer_scan(struct framer *f, struct text *input);

static inline bool framer_is_between(const struct framer *f)
{
	return f->missing == 0;
}

static inline bool framer_is_error(const struct framer *f)
{
	return f->type == '-' || f->type == '!';
}

/* Return one of a complete value's first bulk strings. It is empty if missing or too long. */
struct text framer_word(const struct framer *f, uint32_t index);

#endif
