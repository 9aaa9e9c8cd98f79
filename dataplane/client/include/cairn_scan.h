/* SPDX-License-Identifier: Apache-2.0 */
/* The part of libcairn that lists and counts keys. Applications include cairn.h instead. */
#ifndef CAIRN_SCAN_H
#define CAIRN_SCAN_H

#include "cairn.h"

#ifdef __cplusplus
extern "C" {
#endif

/*
 * Scans iterate over keys:
 *
 *     struct cairn_scan_options options = { .prefix = cairn_text("user:") };
 *     const struct cairn_found *found;
 *     struct cairn_scan *scan;
 *
 *     if (cairn_scan_open(c, &options, &scan) == 0) {
 *             while (cairn_scan_next(scan, &found) == CAIRN_OK)
 *                     fwrite(found->key.data, 1, found->key.bytes, stdout);
 *             cairn_scan_close(scan);
 *     }
 *
 * Every key that exists for the whole duration of a scan is returned at least once. Keys created or
 * deleted meanwhile may or may not be returned. Keys are unordered and may repeat, mainly after a
 * node failure. A scan blocks no writes and is not a snapshot: each value is current when it is
 * read. In a read-only cluster, a scan includes the writes that were left in flight.
 */
struct cairn_scan;

/* Zero-initialise before setting fields. */
struct cairn_scan_options {
	struct cairn_bytes prefix; /* key prefix, empty for all keys; copied */
	const char *place;	   /* cursor from cairn_scan_place, or NULL to start */
	uint32_t values;	   /* nonzero to fetch values */
	uint32_t checksums;	   /* nonzero to fetch value checksums */
	uint64_t zeros[4];	   /* reserved */
};

/* One key returned by a scan. Fields may be appended. */
struct cairn_found {
	struct cairn_bytes key;
	struct cairn_bytes value; /* only if requested */
	uint64_t value_bytes;	  /* always set */
	struct cairn_version version;
	uint32_t checksum; /* CRC32C of the value, only if requested */
};

#define CAIRN_PLACE_BYTES 48u

/*
 * cairn_scan_open returns 0, -ENOMEM, or -EINVAL if the prefix is longer than a key or `place` is
 * invalid. cairn_scan_close frees the scan, which may be NULL. Close a scan before its handle.
 *
 * cairn_scan_next returns CAIRN_OK and the next key, or CAIRN_NOT_FOUND at the end. *ret_found is
 * valid until the next call. After an error the scan keeps its position, and the next call retries:
 *
 *   CAIRN_NOT_SERVING  no node served the request within the handle's timeout
 *   CAIRN_OLD_RELEASE  the nodes or this library must be upgraded
 *   CAIRN_BUSY         operations_max is reached; collect results first
 *   CAIRN_TOO_LARGE    a key does not fit the path MTU
 *   CAIRN_CONFLICT     the handle has moved to a recovered cluster; start a new scan
 *
 * cairn_scan_place writes a cursor for the position after the last returned key into `text`, a
 * buffer of CAIRN_PLACE_BYTES bytes, and returns `text`. Any process can later resume from it with
 * the same cluster and prefix. The at-least-once guarantee covers both scans together.
 */
int cairn_scan_open(struct cairn *c, const struct cairn_scan_options *options,
		    struct cairn_scan **ret);
void cairn_scan_close(struct cairn_scan *scan);
enum cairn_status cairn_scan_next(struct cairn_scan *scan, const struct cairn_found **ret_found);
char *cairn_scan_place(const struct cairn_scan *scan, char *text);

/*
 * A range is a scan that returns keys in byte order and at most once, also across a failover. Its
 * cost depends on the keys that it returns, and not on the size of the store. It returns every key
 * that exists from cairn_range_open to the end, up to the limit. Each value was current at some
 * moment in that time. A range is not a snapshot, and misses a key created behind its position.
 *
 * Bounds are whole keys that start with the prefix, and need not exist. An empty bound is absent.
 * To continue in a later range, pass the last key as `after`, or as `before` in reverse.
 * Zero-initialise the options before setting fields. All keys are copied.
 */
struct cairn_range_options {
	struct cairn_bytes prefix; /* empty for all keys */
	struct cairn_bytes start;  /* only keys from this one upwards; excludes `after` */
	struct cairn_bytes after;  /* only greater keys */
	struct cairn_bytes before; /* only smaller keys */
	uint64_t limit;		   /* maximum number of keys, or 0 for all */
	uint32_t reverse;	   /* nonzero for descending order */
	uint32_t values;	   /* nonzero to fetch values */
	uint64_t zeros[4];	   /* reserved */
};

/*
 * cairn_range_open returns 0, -ENOMEM, or -EINVAL if the options are invalid. cairn_range_error
 * returns a constant text that explains why, or NULL for valid options.
 *
 * Use cairn_scan_next and cairn_scan_close on the result. A range has no cairn_scan_place, which
 * writes an empty text. It fails with CAIRN_BUSY if the nodes are still indexing their keys after
 * the handle's timeout.
 *
 * A range returns only committed writes, so cairn_scan_next fails like a GET at a key that is
 * undecided in a read-only cluster. After such a failure, cairn_range_skip omits the key, sets
 * *ret_key to it and returns 1. After any other result, it does nothing and returns 0. *ret_key is
 * valid until the next cairn_scan_next. An omitted key counts towards the limit, and the range no
 * longer waits for further undecided keys. The caller must treat the range as incomplete.
 */
int cairn_range_open(struct cairn *c, const struct cairn_range_options *options,
		     struct cairn_scan **ret);
const char *cairn_range_error(const struct cairn_range_options *options);
int cairn_range_skip(struct cairn_scan *range, struct cairn_bytes *ret_key);

/*
 * Counts the keys with this prefix and the total sizes of those keys and their values. The result
 * is exact if there are no concurrent writes. Fails like cairn_scan_next, and sets *ret only on
 * CAIRN_OK.
 */
struct cairn_sum {
	uint64_t keys, key_bytes, value_bytes;
};
enum cairn_status cairn_count(struct cairn *c, struct cairn_bytes prefix, struct cairn_sum *ret);

#ifdef __cplusplus
}
#endif

#endif
