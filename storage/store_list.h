/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Lists the keys of a worker's store from another process (store_reader.h), in the order and with
 * the positions of a plain scan (replication/core/wire/scan.h).
 */
#ifndef CAIRN_STORAGE_STORE_LIST_H
#define CAIRN_STORAGE_STORE_LIST_H

#include "replication/core/wire/scan.h"
#include "storage/store_order.h"
#include "storage/store_reader.h"

#define STORE_LIST_KEYS_MAX 512u

struct store_selection {
	uint16_t shard;
	uint16_t databases; /* a bitmap */
	bool omits_escaped; /* of database 0, the names that start with DATABASE_PREFIX */
	bool omits_unsure;  /* the page ends before such a key, like before a damaged one */
	uint32_t keys_max;  /* 1..STORE_LIST_KEYS_MAX */
	uint64_t now_ns;    /* as for store_reader_is_live */
};

/* Each item has only its key, `unsure` and, unless that is set, its version. */
struct store_page {
	uint32_t count, key_bytes;
	struct scan_item item[STORE_LIST_KEYS_MAX];
	uint8_t keys[STORE_LIST_KEYS_MAX * 64 + KEY_BYTES_MAX];
};

/* Returns the cursor given to store_allow_listers. It is current while the shard is readable. */
struct op_ts store_list_start(const struct store_reader *r, uint16_t shard);

/*
 * Fills a page with the selected keys from the position `place` on, in bounded time. Returns the
 * position at which to continue, or SCAN_END. That is `place` itself if the key there is moving or
 * damaged.
 */
uint32_t store_list(const struct store_reader *r, const struct store_selection *s, uint32_t place,
		    struct store_page *ret);

/* Like store_tally. The two numbers may be from different instants. */
struct store_tally store_list_tally(const struct store_reader *r, uint16_t shard,
				    uint32_t database);

/* Returns false if no key of database 0 has an escaped name. */
bool store_list_has_escaped(const struct store_reader *r);

struct store_sample {
	uint32_t keys, timed; /* the keys seen, and those of them that have a TTL */
};

/*
 * Adds a database's keys from all over the store to `sample`, and examines about `count` entries.
 * It is for statistics only, because it may misjudge an entry that changes.
 */
void store_reader_sample(const struct store_reader *r, uint32_t database, uint32_t count,
			 struct store_sample *sample);

#endif
