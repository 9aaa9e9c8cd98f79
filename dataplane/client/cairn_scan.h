/* SPDX-License-Identifier: Apache-2.0 */
/* cairn_scan.h: the part of cairn.h that lists and counts keys. Programs include cairn.h. */
#ifndef CAIRN_SCAN_H
#define CAIRN_SCAN_H

#include "cairn.h"

#ifdef __cplusplus
extern "C" {
#endif

/*
 * Scans find out which keys there are:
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
 * Each key that is there from the beginning to the end of the scan comes at least once. One that is
 * written or deleted meanwhile comes or does not. Any may come again, mostly when a node dies. They
 * have no order. Nothing stops for a scan, so it shows no single moment: each value is the newest
 * when it is read.
 */
struct cairn_scan;

/* Initialise with zeros before setting fields. */
struct cairn_scan_options {
	struct cairn_bytes prefix; /* keys that begin so; no bytes: all. Copied */
	const char *place;	   /* to go on there: cairn_scan_place; NULL: from the beginning */
	uint32_t values;	   /* not 0: with their values */
	uint32_t checksums;	   /* not 0: with checksums of the values */
	uint64_t zeros[4];	   /* for what may be added */
};

/* A key that was found. More may be added behind the last field. */
struct cairn_found {
	struct cairn_bytes key;
	struct cairn_bytes value; /* if values are wanted */
	uint64_t value_bytes;	  /* in any case */
	struct cairn_version version;
	uint32_t checksum; /* if wanted: CRC32C of the value */
};

#define CAIRN_PLACE_BYTES 48u

/*
 * cairn_scan_open: 0, or -ENOMEM, or -EINVAL: no key has so long a prefix, or `place` is none.
 * cairn_scan_close: frees it, before the handle is closed. NULL is allowed.
 *
 * cairn_scan_next: CAIRN_OK: the next key; *ret_found belongs to the scan, and is good until its
 * next call. CAIRN_NOT_FOUND: that was all. Else the reason why it does not go on, after the
 * handle's timeout; nothing is lost, and the next call tries again: CAIRN_NOT_SERVING;
 * CAIRN_OLD_RELEASE: no node that can be reached knows scans; CAIRN_BUSY: operations_max are open,
 * collect results first; CAIRN_TOO_LARGE: what a network link carries has no room for some key;
 * CAIRN_CONFLICT: the handle has gone on to a cluster that was recovered from this one: scan anew.
 *
 * cairn_scan_place: where it is, behind the key that came last, into text, which has
 * CAIRN_PLACE_BYTES bytes; returns text. Another scan of this cluster with the same prefix goes on
 * there, in any process and at any time; the promise holds for both together.
 */
int cairn_scan_open(struct cairn *c, const struct cairn_scan_options *options,
		    struct cairn_scan **ret);
void cairn_scan_close(struct cairn_scan *scan);
enum cairn_status cairn_scan_next(struct cairn_scan *scan, const struct cairn_found **ret_found);
char *cairn_scan_place(const struct cairn_scan *scan, char *text);

/*
 * cairn_count: how many keys begin with this prefix, and the bytes of these keys and of their
 * values; true if nothing changes meanwhile. Results as of cairn_scan_next, *ret only with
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
