/* SPDX-License-Identifier: Apache-2.0 */
/* The hash of a value that replica verification compares. All releases must agree on it. */
#ifndef CAIRN_DATAPLANE_LOG_CONTENT_HASH_H
#define CAIRN_DATAPLANE_LOG_CONTENT_HASH_H

#include "storage/body.h"

/* For a large value, this covers only the reference. */
uint64_t content_hash_entry(const struct entry *e);

/*
 * Extends *hash with a payload. The result for a spilled payload is cached. Returns false if the
 * payload has to be loaded first, in which case the caller must retry.
 */
bool content_hash_body(const struct bodies *b, uint32_t body, uint64_t *hash);

#endif
