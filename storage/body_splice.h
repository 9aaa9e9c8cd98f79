/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Builds a body from another one and a splice (docs/design/large-values.md#splices). The two bodies
 * share the fragments that the splice neither changes nor moves, and only the others are read.
 */
#ifndef CAIRN_STORAGE_BODY_SPLICE_H
#define CAIRN_STORAGE_BODY_SPLICE_H

#include "replication/core/transfer/splice.h"
#include "storage/body.h"

/* Returns the splice's base if it is in memory and complete, and otherwise BODY_NONE. */
uint32_t body_splice_base(const struct bodies *b, uint16_t shard, struct splice s);

/*
 * Like body_make, but fills every fragment that has none of the splice's omitted bytes. Adds the
 * bytes that it has copied to *copied_bytes.
 */
uint32_t body_splice(struct bodies *b, const struct reference *reference, uint32_t base,
		     struct splice s, uint64_t *copied_bytes);

/* Returns whether a complete result of body_splice is intact, provided that its base is. */
bool body_splice_is_intact(const struct bodies *b, uint32_t body, uint32_t base);

#endif
