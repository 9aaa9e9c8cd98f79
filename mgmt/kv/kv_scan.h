/* SPDX-License-Identifier: Apache-2.0 */
/* kv_scan.h: scans as the kv commands do them, with their errors. */
#ifndef CAIRN_MGMT_KV_KV_SCAN_H
#define CAIRN_MGMT_KV_KV_SCAN_H

#include "mgmt/kv/kv.h"

/* kv_scan_open: prefix NULL: all keys. CTL_EXIT_OK, or the exit code of its error. */
int kv_scan_open(const struct kv_target *target, const char *prefix, struct cairn_scan **ret_scan);

/*
 * kv_scan_next: as cairn_scan_next. kv_scan_count: as cairn_count, of all keys. While no node
 * serves they wait, for at most so long, and do not count what passes while this process is
 * stopped: whoever has come far does not begin anew for an outage.
 */
enum cairn_status kv_scan_next(struct cairn_scan *scan, uint64_t patience_ns,
			       const struct cairn_found **ret_found);
enum cairn_status kv_scan_count(struct cairn *client, uint64_t patience_ns,
				struct cairn_sum *ret_sum);

/* kv_scan_fail: prints why a scan has ended early; the exit code. */
int kv_scan_fail(enum cairn_status status);

#endif
