/* SPDX-License-Identifier: Apache-2.0 */
/* kv_scan.h: key scans for the kv commands, with retries and error reporting. */
#ifndef CAIRN_MGMT_KV_KV_SCAN_H
#define CAIRN_MGMT_KV_KV_SCAN_H

#include "mgmt/kv/kv.h"

/* A NULL prefix selects all keys. Prints any error and returns an exit code. */
int kv_scan_open(const struct kv_target *target, const char *prefix, struct cairn_scan **ret_scan);

/*
 * Like cairn_scan_next() and cairn_count() over all keys, but wait up to patience_ns for an
 * unavailable cluster, so that an outage does not abort a long job. A suspension of this process
 * counts as at most a minute.
 */
enum cairn_status kv_scan_next(struct cairn_scan *scan, uint64_t patience_ns,
			       const struct cairn_found **ret_found);
enum cairn_status kv_scan_count(struct cairn *client, uint64_t patience_ns,
				struct cairn_sum *ret_sum);

/* Print why a scan ended early, and return the exit code. */
int kv_scan_fail(enum cairn_status status);

#endif
