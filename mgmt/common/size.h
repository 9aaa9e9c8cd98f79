/* SPDX-License-Identifier: Apache-2.0 */
/* The syntax of sizes, for every program and for the configuration file. */
#ifndef CAIRN_MGMT_COMMON_SIZE_H
#define CAIRN_MGMT_COMMON_SIZE_H

#include <stdbool.h>
#include <stdint.h>

/*
 * Parses a number, such as 64, 1.5, 1e6 or 0x1000, and an optional unit:
 *
 *   B                       bytes
 *   K, M, G, T              powers of 1,024; may be lower case, and may be followed by iB
 *   KB, MB, GB, TB          powers of 1,000
 *
 * Returns false unless the result is a whole number that fits in 64 bits.
 */
bool size_parse(const char *text, uint64_t *ret_bytes);

#endif
