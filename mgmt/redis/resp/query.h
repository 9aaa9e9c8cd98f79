/* SPDX-License-Identifier: Apache-2.0 */
/*
 * query.h: the incremental parser for RESP commands, both arrays of bulk strings and inline
 * commands. Parsing takes linear time however the input is fragmented.
 */
#ifndef CAIRN_MGMT_REDIS_RESP_QUERY_H
#define CAIRN_MGMT_REDIS_RESP_QUERY_H

#include "mgmt/redis/resp/text.h"

#define QUERY_LINE_BYTES_MAX 65536u
#define QUERY_ERROR_BYTES    96u

enum query_verdict { QUERY_MORE, QUERY_COMPLETE, QUERY_BAD };

/* Parser state. Zero it before each command. */
struct query {
	size_t bytes;	/* parsed so far; the command's size once it is complete */
	size_t looked;	/* bytes already searched for a line end */
	uint32_t count; /* number of arguments; an empty command has none and gets no reply */
	uint32_t left;	/* arguments not yet parsed */
};

/*
 * Continue parsing. `input` starts at the command and includes the bytes of earlier calls.
 * bytes_max limits the command's size plus 16 bytes per argument. After QUERY_BAD, `error` holds
 * Redis's message and the rest of the stream cannot be parsed.
 */
enum query_verdict query_scan(struct query *q, struct text input, size_t bytes_max,
			      char error[QUERY_ERROR_BYTES]);

/*
 * If *input starts with a complete, valid array of `count` arguments, where count is below 10,
 * point to them, advance *input and return true. This lets the caller look ahead without copying.
 */
bool query_take(struct text *input, uint32_t count, struct text *ret_arguments);

/* Split a complete command into q->count arguments. They point into buf, of q->bytes bytes. */
void query_split(const struct query *q, const uint8_t *input, uint8_t *buf, struct text *argument);

#endif
