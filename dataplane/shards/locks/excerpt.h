/* SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DATAPLANE_SHARDS_LOCKS_EXCERPT_H
#define CAIRN_DATAPLANE_SHARDS_LOCKS_EXCERPT_H

#include "dataplane/shards/shards.h"

/*
 * Serves a request for an excerpt (replication/core/txn/excerpt.h). `out` has space for at least 64
 * bytes, which may exceed `bytes_max`. Returns the length of the excerpt, or 0 if there is none.
 */
uint32_t excerpt_serve(struct shards *s, const struct wire_message *m, uint8_t *out,
		       uint32_t bytes_max);

#endif
