/* SPDX-License-Identifier: Apache-2.0 */
/* reply.h: the RESP2 and RESP3 encoder. Each call appends an element or an aggregate's header. */
#ifndef CAIRN_MGMT_REDIS_RESP_REPLY_H
#define CAIRN_MGMT_REDIS_RESP_REPLY_H

#include "mgmt/redis/resp/buffer.h"

/* These errors use Redis's wording, because clients match on it. */
#define REPLY_SYNTAX	 "ERR syntax error"
#define REPLY_INTEGER	 "ERR value is not an integer or out of range"
#define REPLY_FLOAT	 "ERR value is not a valid float"
#define REPLY_WRONG_TYPE "WRONGTYPE Operation against a key holding the wrong kind of value"
#define REPLY_ARITY	 "ERR wrong number of arguments for '%s' command"
#define REPLY_USE_HOSTED "; use a hosted database (see cairnctl hosted list)"
#define REPLY_TOO_LONG	 "ERR string exceeds maximum allowed size (1 MiB)" REPLY_USE_HOSTED
#define REPLY_OOM	 "OOM command not allowed when used memory > 'maxmemory'."
#define REPLY_NO_DB	 "ERR DB index is out of range"

#define REPLY_BYTES_MAX (32u << 20)

/*
 * A reply stops growing at REPLY_BYTES_MAX or at its account's limit, and sets too_long. The sender
 * then replaces it with an error.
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

/* Append a bulk string without checking any limit. Returns its encoded size. */
size_t reply_encode_bulk(struct buffer *out, struct text t);

/* reply_lines() appends human-readable text, as for INFO; reply_raw() appends encoded elements. */
void reply_lines(struct reply *r, struct text t);
void reply_raw(struct reply *r, struct text elements);

/* The message starts with a code such as "ERR". Returns false, for "return reply_error(...)". */
bool reply_error(struct reply *r, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Start an aggregate of `count` elements, or of `count` pairs for a map. */
void reply_array(struct reply *r, size_t count);
void reply_map(struct reply *r, size_t count);
void reply_set(struct reply *r, size_t count);
void reply_push(struct reply *r, size_t count);

static inline void reply_clear(struct reply *r)
{
	r->out.bytes = 0;
	r->too_long = false;
}

static inline bool reply_is_error(const struct reply *r)
{
	return r->out.bytes > 0 && r->out.data[0] == '-';
}

/*
 * When the number of elements is not known in advance, collect them in a temporary reply.
 * reply_take() appends the temporary reply to r and frees it.
 */
struct reply reply_temporary(const struct reply *r);
void reply_take(struct reply *r, struct reply *elements);

#endif
