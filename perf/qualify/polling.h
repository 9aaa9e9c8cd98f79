/* SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_PERF_QUALIFY_POLLING_H
#define CAIRN_PERF_QUALIFY_POLLING_H

#include "perf/qualify/qualify.h"

/* Adds the finding for one core, given the median write latency with each way of waiting. */
void polling_report(struct qualify *q, unsigned core, const uint64_t p50_us[QUALIFY_WAITS]);

#endif
