/* SPDX-License-Identifier: Apache-2.0 */
/* The text form of a lease ID: 16 hexadecimal digits. */
#ifndef CAIRN_MGMT_KV_LEASE_LEASE_ID_H
#define CAIRN_MGMT_KV_LEASE_LEASE_ID_H

#include <inttypes.h>
#include <stdbool.h>
#include <stdlib.h>

#include "dataplane/client/include/cairn.h"

#define LEASE_ID_FORMAT "%016" PRIx64
#define LEASE_ID_LENGTH 16u

/* `text` is followed by a NUL. Returns false if it is not an ID. */
static inline bool lease_id_parse(struct cairn_bytes text, uint64_t *ret_id)
{
	if (text.bytes != LEASE_ID_LENGTH ||
	    strspn(text.data, "0123456789abcdefABCDEF") != LEASE_ID_LENGTH ||
	    strspn(text.data, "0") == LEASE_ID_LENGTH)
		return false;
	*ret_id = strtoull(text.data, NULL, 16);
	return true;
}

#endif
