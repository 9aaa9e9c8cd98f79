/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rdb_reader.h: the encodings of lengths, strings and listpacks in an RDB file. After invalid or
 * truncated input, `is_bad` is set and all functions return zero or empty results.
 */
#ifndef CAIRN_MGMT_IMPORT_REDIS_RDB_READER_H
#define CAIRN_MGMT_IMPORT_REDIS_RDB_READER_H

#include "mgmt/redis/resp/buffer.h"

struct rdb_reader {
	struct text rest;
	bool is_bad;
};

struct text rdb_reader_bytes(struct rdb_reader *r, uint64_t bytes);

/* Reads a little-endian number of up to 8 bytes. */
uint64_t rdb_reader_number(struct rdb_reader *r, size_t bytes);
uint64_t rdb_reader_length(struct rdb_reader *r);

/* Replaces the contents of `out` with a string, or skips the string if `out` is NULL. */
void rdb_reader_string(struct rdb_reader *r, struct buffer *out);

/* Replaces the contents of `out` with an element of a listpack. */
void rdb_reader_element(struct rdb_reader *r, struct buffer *out);

/* Returns the checksum that follows this data at the end of a file. */
uint64_t rdb_reader_checksum(struct text data);

#endif
