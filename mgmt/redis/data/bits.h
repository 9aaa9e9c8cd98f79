/* SPDX-License-Identifier: Apache-2.0 */
/* bits.h: the bitmap commands. Bit 0 is the most significant bit of the first byte. */
#ifndef CAIRN_MGMT_REDIS_DATA_BITS_H
#define CAIRN_MGMT_REDIS_DATA_BITS_H

#include "mgmt/redis/data/call.h"

call_function bits_get, bits_set, bits_count, bits_position, bits_combine, bits_field;

#endif
