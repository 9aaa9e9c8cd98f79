/* SPDX-License-Identifier: Apache-2.0 */
/* The parts of body.c that body_splice.c uses. */
#ifndef CAIRN_STORAGE_BODY_PRIV_H
#define CAIRN_STORAGE_BODY_PRIV_H

#include "replication/core/transfer/pieces.h"
#include "storage/body.h"

/*
 * Like body_make, but takes the selected fragments from `base` if it can. Those are present, and
 * must have the same length in both bodies. `shared` may be NULL.
 */
uint32_t body_make_sharing(struct bodies *b, const struct reference *reference, uint32_t base,
			   const bool shared[PIECES_MAX]);

#endif
