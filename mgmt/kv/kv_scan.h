/* SPDX-License-Identifier: Apache-2.0 */
/* kv_scan.h: key scans for the kv commands, with retries and error reporting. */
#ifndef CAIRN_MGMT_KV_KV_SCAN_H
#define CAIRN_MGMT_KV_KV_SCAN_H

#include "mgmt/kv/kv.h"

/* The keys that a command selects. `options` points into `keys`. */
struct kv_range {
	struct cairn_range_options options;
	bool needs_order; /* otherwise nodes without an ordered index will do */
	uint8_t keys[4][CAIRN_KEY_BYTES_MAX];
};

/* Returns the name of a range option that the command has, or NULL. */
const char *kv_range_option(const struct ctl_call *call);

/* A NULL prefix selects all keys. Prints any error and returns an exit code. */
int kv_range_parse(const struct ctl_call *call, const char *prefix, struct kv_range *range);
struct cairn_scan *kv_range_open(struct cairn *client, const struct kv_range *range);

/*
 * Like cairn_scan_next() and cairn_count() over all keys, but wait up to patience_ns for an
 * unavailable cluster, so that an outage does not abort a long job. A suspension of this process
 * counts as at most a minute. A range names and omits undecided keys, and then ends with
 * CAIRN_NOT_SERVING instead of CAIRN_NOT_FOUND.
 */
enum cairn_status kv_scan_next(struct cairn_scan *scan, uint64_t patience_ns,
			       const struct cairn_found **ret_found);
enum cairn_status kv_scan_count(struct cairn *client, uint64_t patience_ns,
				struct cairn_sum *ret_sum);

/* Report or print why a scan ended early, and return the exit code. */
int kv_scan_report(struct feedback *o, enum cairn_status status);
int kv_scan_fail(enum cairn_status status);

/* Sets up the GET of the key that the scan has just found. Returns false if memory is short. */
struct kv_record;
bool kv_scan_record(const struct cairn_scan *scan, const struct cairn_found *found,
		    struct kv_record *ret);

#endif
