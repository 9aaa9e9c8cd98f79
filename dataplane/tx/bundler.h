/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A worker's side of bundles (bundle.h): its paths to peers and clients, and the last stage of the
 * transmit path. Workers probe their peers. They never probe a client, so a client receives bundles
 * only if it has asked for them.
 */
#ifndef CAIRN_DATAPLANE_TX_BUNDLER_H
#define CAIRN_DATAPLANE_TX_BUNDLER_H

#include "dataplane/base/base.h"
#include "dataplane/port/bundle.h"

/* A power of two. A client whose slot is in use exchanges single datagrams. */
#define BUNDLER_CLIENTS 2048u
/* Bytes per housekeeping interval; see bundler_admits. */
#define BUNDLER_UNPROVEN_BYTES 16384u

struct tx;

struct bundler {
	struct bundle_end end;
	uint16_t bytes_max; /* of the local port */
	uint8_t capable;    /* bitmap of the peers that understand probes */
	bool offload;	    /* the local port supports trains */
	uint32_t unproven_bytes;
	struct bundle_path peer[NODES_MAX][SHARDS_MAX];
	struct bundler_client {
		uint64_t id; /* address and shard */
		struct bundle_path path;
	} client[BUNDLER_CLIENTS];
};

/* Call this periodically. Until the first call, the worker sends no bundles. */
void bundler_housekeep(struct tx *tx);

/* Like netdev_send, for frames that this worker has built and sealed. */
void bundler_send(struct tx *tx, struct netdev_buf *bufs, uint32_t count);

/*
 * Returns whether to unpack a received bundle. Each of its datagrams may cause a reply with its own
 * IP header, which would amplify traffic to a forged source. Bundles from addresses that have not
 * confirmed a probe are therefore rate limited. A real client sends those only briefly, after its
 * confirmation was lost or the node restarted. Also counts the packet for its path.
 */
bool bundler_admits(struct tx *tx, const struct frame_info *info);

/* Handles a received control datagram. */
void bundler_receive(struct tx *tx, const struct frame_info *info);

#endif
