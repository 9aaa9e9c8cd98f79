/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Checks a stream of RESP2 replies against patterns, one for each reply. A pattern lists the
 * permitted first lines, such as "+OK|nil" or "$64". A type character alone permits every reply of
 * that type except nil. An error at any depth ends the program, as does a nil inside an array.
 */
#ifndef CAIRN_PERF_PACED_REPLIES_H
#define CAIRN_PERF_PACED_REPLIES_H

#include <stddef.h>

struct replies {
	const char *patterns; /* of the outstanding replies, each followed by a space */
	long elements;	      /* that the current reply still lacks, or 0 between replies */
	size_t skip_bytes;    /* of a bulk string and its line ending */
	size_t line_bytes;
	char line[200];
};

/* Consumes bytes until the last pattern has its whole reply, and returns the first unused byte. */
const char *replies_take(struct replies *r, const char *data, const char *end);

/* Returns nonzero if every pattern has its whole reply. */
int replies_are_complete(const struct replies *r);

#endif
