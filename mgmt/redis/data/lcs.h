/* SPDX-License-Identifier: Apache-2.0 */
/* lcs.h: LCS, the longest common subsequence of two strings. */
#ifndef CAIRN_MGMT_REDIS_DATA_LCS_H
#define CAIRN_MGMT_REDIS_DATA_LCS_H

#include "mgmt/redis/data/call.h"

call_function lcs_run;

#endif
