/* SPDX-License-Identifier: Apache-2.0 */
/*
 * clock.h: sleeping between polls.
 */
#ifndef CAIRN_MGMT_CLI_CLOCK_H
#define CAIRN_MGMT_CLI_CLOCK_H

#include <stdint.h>

#include "mgmt/os/clock.h"

void clock_sleep_ms(uint64_t ms);

/*
 * clock_pause: between two looks at what has been waited for since since_ms: 10 ms, and of a
 * long wait a 32nd part, 250 ms at most. Those who are waited for may need the cores.
 */
void clock_pause(uint64_t since_ms);

#endif
