/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A set of key versions, as 64-bit fingerprints in 10 to 20 bytes each. It consists of many tables,
 * so that growing one of them does not stall the gateway.
 */
#ifndef CAIRN_MGMT_COMMON_VERSION_SET_H
#define CAIRN_MGMT_COMMON_VERSION_SET_H

#include <stdbool.h>

#include "dataplane/client/include/cairn.h"

/* Zero it, and set a secret seed. */
struct version_set {
	uint64_t seed;
	size_t count;
	struct version_table *tables;
};

/* Returns false if memory is exhausted. */
bool version_set_add(struct version_set *set, struct cairn_bytes name,
		     struct cairn_version version);
bool version_set_has(const struct version_set *set, struct cairn_bytes name,
		     struct cairn_version version);
void version_set_free(struct version_set *set);

#endif
