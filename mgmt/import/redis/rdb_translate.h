/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rdb_translate.h: rewrites an RDB file of Redis 7.4 to 8.8 as an append-only file that Valkey can
 * load. Streams get the encoding of Redis 7.2, and hashes with expiring fields become commands. All
 * other values are copied unchanged, and the server that loads the result validates them.
 */
#ifndef CAIRN_MGMT_IMPORT_REDIS_RDB_TRANSLATE_H
#define CAIRN_MGMT_IMPORT_REDIS_RDB_TRANSLATE_H

#include <stdio.h>

#include "mgmt/redis/resp/text.h"

#define RDB_TRANSLATE_PROBLEM_BYTES 256u

/*
 * Returns the number of keys that needed rewriting, or -1 with `problem` filled. If `out` is NULL,
 * it only counts them, and ignores the checksum. The caller checks `out` for errors.
 */
int64_t rdb_translate(struct text file, FILE *out, char problem[RDB_TRANSLATE_PROBLEM_BYTES]);

#endif
