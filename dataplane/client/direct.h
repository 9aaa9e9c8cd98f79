/* SPDX-License-Identifier: Apache-2.0 */
/*
 * direct.h: what this tree's own programs may do with a handle beyond cairn.h. It is not
 * installed, and not in the shared library's interface.
 */
#ifndef CAIRN_DATAPLANE_CLIENT_DIRECT_H
#define CAIRN_DATAPLANE_CLIENT_DIRECT_H

#include "dataplane/client/cairn.h"
#include "dataplane/client/client_scan.h"
#include "dataplane/client/endpoint.h"

/*
 * direct_places: where each server of the list is from now on; ip 0: it is not used. Updates
 * that are open go on there, and are executed at most once. false: none is, and nothing has
 * changed.
 */
bool direct_places(struct cairn *c, const struct endpoint *place);

/*
 * direct_scan: as cairn_submit, of the scan's next question; op has server, timeout_ns and tag.
 * Its shard is 0, or below direct_shard_count, which is 0 until a node has answered.
 */
enum cairn_status direct_scan(struct cairn *c, const struct client_scan *s,
			      const struct cairn_op *op);
uint32_t direct_shard_count(const struct cairn *c);

/* direct_send: what was submitted, without a look at the socket. */
void direct_send(struct cairn *c);

#endif
