/* SPDX-License-Identifier: Apache-2.0 */
/*
 * query.h: finds the commands in what a client sends: arrays of bulk strings, or lines as people
 * type them. The bytes may come in any pieces; each is looked at a few times, not once a piece.
 */
#ifndef CAIRN_MGMT_REDIS_RESP_QUERY_H
#define CAIRN_MGMT_REDIS_RESP_QUERY_H

#include "mgmt/redis/resp/text.h"

#define QUERY_LINE_BYTES_MAX 65536u
#define QUERY_ERROR_BYTES    64u

enum query_verdict { QUERY_MORE, QUERY_WHOLE, QUERY_BAD };

/* Zeros: at the beginning of a command. */
struct query {
	size_t bytes;	/* that are understood; QUERY_WHOLE: of the command */
	size_t looked;	/* no line ends before this */
	uint32_t count; /* arguments; of a whole command 0: it is empty, and gets no reply */
	uint32_t left;	/* of those, still to come */
};

/*
 * query_scan: input begins with the command, and at least with what the last call had. bytes_max:
 * of a command, in which each argument counts 16 bytes more: so much holds it. QUERY_BAD: error has
 * Redis' words for it, and nothing behind it can be understood.
 */
enum query_verdict query_scan(struct query *q, struct text input, size_t bytes_max,
			      char error[QUERY_ERROR_BYTES]);

/* query_split: a whole command into q->count arguments, which lie in room, of q->bytes. */
void query_split(const struct query *q, const uint8_t *input, uint8_t *room, struct text *argument);

#endif
