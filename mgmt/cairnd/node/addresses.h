/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Keeps each service address on this node while it has the primary gateway or owns the hosted
 * database (docs/design/service-addresses.md). Every poll compares the wanted state with the
 * actual one, so no event can be missed.
 */
#ifndef CAIRN_MGMT_CAIRND_NODE_ADDRESSES_H
#define CAIRN_MGMT_CAIRND_NODE_ADDRESSES_H

#include "mgmt/cairnd/node/address_peers.h"
#include "mgmt/cairnd/node/address_wake.h"
#include "mgmt/cairnd/node/primary.h"
#include "mgmt/common/service_link.h"

struct events;

struct address {
	struct service_address setting;
	struct service_link link;
	int fd;		      /* for ARP, or -1 */
	const char *obstacle; /* why this node cannot hold it, or NULL */
	bool is_held;
	uint64_t refreshed_ns, failed_ns;
	uint64_t expected_ns;  /* since when this node has been able to expect a holder */
	uint64_t wanted_ns;    /* since when this node should hold it, or 0 */
	uint64_t held_ns;      /* when this node last held it or heard an announcement, or 0 */
	uint64_t confirmed_ns; /* when it last answered while the gossip named a holder, or 0 */

	uint64_t sent_ns; /* of this node's last ARP packet */
	uint32_t probes;  /* sent since the address was wanted or last claimed */

	struct address_peers peers;
	uint64_t heard_ns; /* of the last packet from the address, or since when one is expected */
	uint64_t requested_ns; /* of the last packet to the address */
	uint64_t outvoted_ns;  /* since when the peers complain about this holder, or 0 */
	uint64_t yielded_ns;   /* when it gave the address up for that reason; 0 after recovery */

	uint8_t announcer; /* the other node that announced it last */
	bool is_hidden;	   /* the data network did not reach that node then */
	uint64_t announced_ns;
	struct service_link_news claim;
	uint64_t first_claim_ns, last_claim_ns; /* of the current series of claims */

	struct address_clients clients; /* of the holder, which may be this node */
	uint64_t listed_ns;		/* when this node last read them from its kernel */
	struct address_wake wake;
};

/* Zero-initialise before use. */
struct addresses {
	struct primary primary;
	int count;
	struct address address[SERVICE_ADDRESSES_MAX];
	uint64_t send_ns; /* before which this node sends no ARP packet that can wait */
	uint64_t page_ns; /* when this node last gossiped a page of clients */
	int page_index;	  /* of that page's address */
	uint64_t due_ns;  /* of the next poll, or UINT64_MAX */
};

/* Call in every event loop iteration, after monitor_poll, and at all->due_ns. */
void addresses_poll(struct addresses *all, const struct api_view *view, struct monitor *monitor,
		    struct events *events);

/* Removes the addresses from the kernel. Without this, the next cairnd can adopt them. */
void addresses_close(struct addresses *all);

/* Returns the ID of the node that holds the address, or -1 if none is known. */
int addresses_holder(const struct address *a, const struct api_view *view);

/* Returns whether the address of an existing service has had no known holder for some seconds. */
bool addresses_is_missing(const struct address *a, const struct api_view *view);

/*
 * Returns whether this node hears no holder of the database's address although it is requested, or
 * should hold the address but does not.
 */
bool addresses_complain(const struct api_view *view, const char *database);

/* Returns true and sets *p if the address needs an operator. */
bool addresses_problem(const struct address *a, const struct api_view *view, struct problem *p);

#endif
