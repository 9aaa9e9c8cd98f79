/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A CAS_VALUE whose two values do not fit one request, although neither is large. The client reads
 * the key, compares the value itself, and writes on the condition of the version that it has read.
 */
#ifndef CAIRN_DATAPLANE_CLIENT_HANDLE_LONG_COMPARE_H
#define CAIRN_DATAPLANE_CLIENT_HANDLE_LONG_COMPARE_H

#include "dataplane/client/core/core.h"
#include "dataplane/client/include/cairn.h"

struct long_compare;

bool long_compare_is_needed(const struct cairn_op *op);

/*
 * Copies a CASV operation, and turns it into its first request. The caller frees the result with
 * free(). Returns NULL if memory is exhausted.
 */
struct long_compare *long_compare_begin(struct client_op *op, uint64_t deadline_ns);

/* Returns the next request, or NULL once it has made *done the result of the whole operation. */
struct client_op *long_compare_next(struct long_compare *l, struct client_completion *done,
				    uint64_t now_ns);

#endif
