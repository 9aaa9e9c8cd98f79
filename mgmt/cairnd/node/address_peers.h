/* SPDX-License-Identifier: Apache-2.0 */
/* What the other nodes' gossip reveals about a service address. */
#ifndef CAIRN_MGMT_CAIRND_NODE_ADDRESS_PEERS_H
#define CAIRN_MGMT_CAIRND_NODE_ADDRESS_PEERS_H

#include "mgmt/cairnd/node/view.h"
#include "mgmt/common/service_address.h"

struct address_peers {
	bool has_holder;  /* another node should hold the address */
	int holder;	  /* the other node that does hold it, or -1 */
	bool is_outvoted; /* most of the other running data nodes complain about the holder */
};

struct address_peers address_peers_poll(const struct api_view *view,
					const struct service_address *address);

#endif
