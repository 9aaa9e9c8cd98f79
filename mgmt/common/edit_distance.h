/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the name that a user has probably mistyped. */
#ifndef CAIRN_MGMT_COMMON_EDIT_DISTANCE_H
#define CAIRN_MGMT_COMMON_EDIT_DISTANCE_H

#include <stdint.h>

/* Returns the Levenshtein distance, or UINT32_MAX if `known` is longer than any name. */
uint32_t edit_distance(const char *typed, const char *known);

#endif
