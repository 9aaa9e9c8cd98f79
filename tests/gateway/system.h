/* SPDX-License-Identifier: Apache-2.0 */
/*
 * system.h: replaces the clocks, the random numbers and the scripts' CPU timer of the operating
 * system. The linker redirects the product's calls (--wrap).
 */
#ifndef CAIRN_TESTS_GATEWAY_SYSTEM_H
#define CAIRN_TESTS_GATEWAY_SYSTEM_H

#include "tests/gateway/run.h"

void system_begin(void);

/* Selects the machine whose monotonic clocks the product reads next. */
void system_enter(uint8_t node);

/* Return what the node's monotonic clocks show, and what all wall clocks show. */
uint64_t system_uptime_ns(void *node);
uint64_t system_unix_ms(void *unused);

#endif
