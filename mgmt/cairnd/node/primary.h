/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Elects the *primary* gateway, which holds [redis] address. The election uses gossip instead of
 * writes. It may briefly yield none or two, which is harmless because every gateway is correct
 * (docs/design/service-addresses.md).
 */
#ifndef CAIRN_MGMT_CAIRND_NODE_PRIMARY_H
#define CAIRN_MGMT_CAIRND_NODE_PRIMARY_H

#include "mgmt/cairnd/node/monitor.h"

/* Zero-initialise before use. */
struct primary {
	bool is_elected;       /* the caller may set this to adopt the role of an earlier cairnd */
	bool complains;	       /* the caller sets this to publish GATEWAY_COMPLAINS */
	uint8_t live;	       /* bitmap of the peers whose dataplane and cairnd are heard */
	uint64_t connected_ns; /* since when this node has heard a majority, or 0 */
	uint64_t polled_ns;
	uint64_t described_ns; /* when `own` and `has_link` were last derived from the settings */
	int described_pid;     /* of the gateway then; new settings replace it */
	bool has_link;	       /* the announced address has a carrier, or is not the host's own */
	struct gateway_entry own;
	struct gateway_table table; /* as last published */
};

/* What a node knows in one round. The sets are bitmaps of other nodes. */
struct primary_round {
	uint8_t self;
	bool may_stay, may_claim;
	uint8_t ready, elected;
};

/* Returns whether this node is the primary after the round. */
bool primary_decide(bool is_elected, const struct primary_round *round);

/* Returns true if the peers rely on the last round, so that another must follow or withdraw it. */
bool primary_has_published(const struct primary *p);

/*
 * Runs a round and publishes its result. `can_hold` is false if the node could not use the address.
 * `hidden` has the nodes that announce the address although they are not in p->live.
 */
void primary_poll(struct primary *p, const struct api_view *view, struct monitor *monitor,
		  bool can_hold, uint8_t hidden);

#endif
