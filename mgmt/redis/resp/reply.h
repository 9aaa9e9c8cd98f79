/* SPDX-License-Identifier: Apache-2.0 */
/* reply.h: writes replies, in RESP2 or RESP3. Each call adds one element, or the head of several.
 */
#ifndef CAIRN_MGMT_REDIS_RESP_REPLY_H
#define CAIRN_MGMT_REDIS_RESP_REPLY_H

#include "mgmt/redis/resp/buffer.h"

/* Redis' words, which clients compare. */
#define REPLY_SYNTAX	 "ERR syntax error"
#define REPLY_INTEGER	 "ERR value is not an integer or out of range"
#define REPLY_FLOAT	 "ERR value is not a valid float"
#define REPLY_WRONG_TYPE "WRONGTYPE Operation against a key holding the wrong kind of value"
#define REPLY_ARITY	 "ERR wrong number of arguments for '%s' command"
#define REPLY_TOO_LONG	 "ERR string exceeds maximum allowed size (1 MiB)"
#define REPLY_NO_DB	 "ERR DB index is out of range"

#define REPLY_BYTES_MAX (32u << 20)

/* One that would pass REPLY_BYTES_MAX, or its account, stops growing: who sends it says so instead.
 */
struct reply {
	struct buffer out;
	bool resp3;
	bool too_long;
};

void reply_status(struct reply *r, const char *status);
void reply_ok(struct reply *r);
void reply_integer(struct reply *r, int64_t number);
void reply_bulk(struct reply *r, struct text t);
void reply_string(struct reply *r, const char *string);
void reply_null(struct reply *r);
void reply_null_array(struct reply *r);

/* reply_lines: text for people, as of INFO. reply_raw: elements that were written elsewhere. */
void reply_lines(struct reply *r, struct text t);
void reply_raw(struct reply *r, struct text elements);

/* reply_error: it begins with its kind, as "ERR". Returns false: "return reply_error(...)". */
bool reply_error(struct reply *r, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* So many elements follow; of a map twice as many. */
void reply_array(struct reply *r, size_t count);
void reply_map(struct reply *r, size_t count);
void reply_set(struct reply *r, size_t count);
void reply_push(struct reply *r, size_t count);

/* reply_clear: it begins anew. reply_is_error: as a whole. */
static inline void reply_clear(struct reply *r)
{
	r->out.bytes = 0;
	r->too_long = false;
}

static inline bool reply_is_error(const struct reply *r)
{
	return r->out.bytes > 0 && r->out.data[0] == '-';
}

/* reply_beside: an empty one for elements that are counted first. reply_take: adds and frees it. */
struct reply reply_beside(const struct reply *r);
void reply_take(struct reply *r, struct reply *elements);

#endif
