/* SPDX-License-Identifier: Apache-2.0 */
/* CRC32C of long data. The result equals that of crc32c_update (replication/core/crc.h). */
#ifndef CAIRN_REPLICATION_CORE_CRC_LONG_H
#define CAIRN_REPLICATION_CORE_CRC_LONG_H

#include "replication/core/base.h"

#define CRC_LONG_BYTES 480u /* shorter data gains nothing */

uint32_t crc32c_update_long(uint32_t crc, const void *data, size_t bytes);

static inline uint32_t crc32c_long(const void *data, size_t bytes)
{
	return ~crc32c_update_long(~0u, data, bytes);
}

#define CRC_SKIP_BYTES (CRC_LONG_BYTES / 3)

/*
 * Given factors[n], crc32c_skip returns the register after n zero bytes, in constant time. Only the
 * factors from CRC_SKIP_BYTES on are defined, because fewer bytes are cheaper to read.
 */
void crc32c_skip_init(uint32_t *factors, uint32_t count);
uint32_t crc32c_skip(uint32_t crc, uint32_t factor);

/* Returns the register after any number of zero bytes, in logarithmic time. */
uint32_t crc32c_zeros(uint32_t crc, uint32_t bytes);

#endif
