/* SPDX-License-Identifier: Apache-2.0 */
/* CRC32C of long data. The result equals that of crc32c_update (replication/core/crc.h). */
#ifndef CAIRN_STORAGE_CRC_LONG_H
#define CAIRN_STORAGE_CRC_LONG_H

#include "replication/core/base.h"

#define CRC_LONG_BYTES 480u /* shorter data gains nothing */

uint32_t crc32c_update_long(uint32_t crc, const void *data, size_t bytes);

#endif
