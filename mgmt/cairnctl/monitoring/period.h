/* SPDX-License-Identifier: Apache-2.0 */
/* The period of past time that the options --since and --until select. */
#ifndef CAIRN_MGMT_CAIRNCTL_MONITORING_PERIOD_H
#define CAIRN_MGMT_CAIRNCTL_MONITORING_PERIOD_H

#include <stdint.h>

struct period {
	uint64_t since_ns, until_ns; /* Unix times, inclusive; 0 and UINT64_MAX if not limited */
};

/*
 * Either text may be NULL. A bare time of day means its last occurrence or, for `until` after a
 * `since`, its next one. Returns an exit code, and prints any error.
 */
int period_parse(const char *since, const char *until, uint64_t now_ms, struct period *ret);

#endif
