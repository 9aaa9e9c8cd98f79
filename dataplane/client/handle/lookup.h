/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Resolves the host names of an endpoint list in a short-lived thread. A name server may take
 * longer than an operation's timeout, and cairn_poll must never block.
 */
#ifndef CAIRN_DATAPLANE_CLIENT_LOOKUP_H
#define CAIRN_DATAPLANE_CLIENT_LOOKUP_H

#include "dataplane/client/handle/endpoint.h"

struct lookup;

/* lookup_begin returns NULL if it cannot start. lookup_done returns whether the result is ready. */
struct lookup *lookup_begin(const char *endpoints);
bool lookup_done(const struct lookup *l);

/*
 * Releases the lookup. If it is done, `list` may be given and receives the addresses, with ip 0 for
 * unresolved entries. Set `copied` in a forked child, where the thread does not exist.
 */
void lookup_end(struct lookup *l, struct endpoint *list, bool copied);

#endif
