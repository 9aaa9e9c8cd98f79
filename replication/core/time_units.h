/* SPDX-License-Identifier: Apache-2.0 */
/*
 * time_units.h: the factors between units of time, named as in the Linux kernel.
 *
 * Each factor is a signed 64-bit integer. A product with a 32-bit value therefore does not
 * overflow, and an expression with a 64-bit value keeps that value's signedness.
 */
#ifndef CAIRN_REPLICATION_CORE_TIME_UNITS_H
#define CAIRN_REPLICATION_CORE_TIME_UNITS_H

#include <stdint.h>

#define NSEC_PER_USEC INT64_C(1000)
#define NSEC_PER_MSEC INT64_C(1000000)
#define NSEC_PER_SEC  INT64_C(1000000000)
#define USEC_PER_MSEC INT64_C(1000)
#define USEC_PER_SEC  INT64_C(1000000)
#define MSEC_PER_SEC  INT64_C(1000)
#define SEC_PER_MIN   INT64_C(60)
#define SEC_PER_HOUR  INT64_C(3600)
#define SEC_PER_DAY   INT64_C(86400)

#endif
