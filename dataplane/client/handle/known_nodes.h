/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The nodes that a process has discovered from one endpoint list. All handles with that list share
 * them, so that a handle that is new, or was idle, does not depend on the listed nodes. A record
 * lasts as long as the process. It has no lock, so any thread and a forked child may use it.
 *
 * The addresses are hints. A handle accepts a node there only if it belongs to `cluster`.
 */
#ifndef CAIRN_DATAPLANE_CLIENT_HANDLE_KNOWN_NODES_H
#define CAIRN_DATAPLANE_CLIENT_HANDLE_KNOWN_NODES_H

#include <stdatomic.h>

#include "dataplane/client/core/core.h"
#include "dataplane/client/include/cairn.h"

struct known_nodes {
	struct known_nodes *next;
	_Atomic uint32_t changes;
	_Atomic uint64_t cluster;
	_Atomic uint64_t resolved; /* identifies the addresses that the list had */
	_Atomic uint64_t node[NODES_MAX];
	char endpoints[];
};

/* Returns the list's record, which it creates if necessary, or NULL without memory. */
struct known_nodes *known_nodes_of(const char *endpoints);

/* Records a node's address, or that it was removed. Forgets the nodes of any other cluster. */
void known_nodes_add(struct known_nodes *k, uint64_t cluster, uint64_t resolved,
		     const struct client_peer *peer);

void known_nodes_forget(struct known_nodes *k);

/* Sets the peer's address and ID. Returns false if nothing is known about this node ID. */
bool known_nodes_get(const struct known_nodes *k, uint8_t node, struct client_peer *ret_peer);

/*
 * Like direct_connect, for a handle whose operations name no server. If no name in the list has an
 * address any longer, it uses the known nodes instead.
 */
int known_nodes_connect(const struct cairn_options *options, const char *local_credential,
			struct cairn **ret);

#endif
