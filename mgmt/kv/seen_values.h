/* SPDX-License-Identifier: Apache-2.0 */
/* Remembers a digest of each watched key's value, for `cairnctl kv watch --new-values`. */
#ifndef CAIRN_MGMT_KV_SEEN_VALUES_H
#define CAIRN_MGMT_KV_SEEN_VALUES_H

#include <stdbool.h>

#include "dataplane/client/include/cairn.h"

/* Zero-initialise it. */
struct seen_values {
	void *root;
};

/* Records the value. Returns false if the key already had it. Exits if memory is exhausted. */
bool seen_values_put(struct seen_values *seen, struct cairn_bytes key, struct cairn_bytes value);
void seen_values_delete(struct seen_values *seen, struct cairn_bytes key);
void seen_values_free(struct seen_values *seen);

#endif
