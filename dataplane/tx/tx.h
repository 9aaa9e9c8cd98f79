/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tx.h: frames out. Messages are gathered into frames by where they go, and leave when a frame is
 * full, or at tx_flush. An answer to a read leaves only under a lease, or when it is confirmed.
 * What cannot be sent is counted and lost, as on the network.
 */
#ifndef CAIRN_DATAPLANE_TX_TX_H
#define CAIRN_DATAPLANE_TX_TX_H

#include "dataplane/base/base.h"
#include "dataplane/tx/confirm.h"
#include "replication/core/raft_wire.h"

#define CLIENT_FRAMES  8u    /* replies to as many clients are gathered at once */
#define CLIENT_PATHS   1024u /* clients with a narrow path that are remembered; a power of 2 */
#define SESSION_PLACES 256u  /* clients' addresses that need no look at the secret; likewise */

_Static_assert(FRAME_PAYLOAD_MAX / WIRE_MESSAGE_BYTES <= 64, "reads of a frame are one word");

/* tx_frame: a frame being filled; bytes counts its payload. */
struct tx_frame {
	struct netdev_buf buf;
	uint32_t bytes; /* 0: not open */
	uint16_t shard;
	uint16_t messages; /* client frames: how many are in it */
	uint64_t session;  /* client frames */
	uint64_t reads;	   /* client frames: bitmap of messages that rest on the lease */
	struct client_addr client;
	uint32_t epoch; /* peer frames: what its header says */
};

/* leased_frame: a closed frame, out[index], with answers that rest on its shard's lease. */
struct leased_frame {
	struct frame_addr target;
	uint64_t reads;
	uint32_t index;
	uint32_t bytes;
	uint16_t shard;
};

/* links_path: how large a payload may be. */
struct links_path {
	uint16_t size;	  /* so much comes through: fill no frame beyond it */
	uint16_t carries; /* more certainly does not */
	uint16_t sure;	  /* so much does, whatever is found out about more */
	bool knows;	  /* the peer understands what this release sends (squeeze.h) */
	bool silent;	  /* it does not; neither: not known yet */
};

struct tx {
	struct base *base;

	/* Routes to peers; links.h keeps them. */
	struct frame_addr peer[NODES_MAX];
	bool peer_known[NODES_MAX], gateway_known;
	uint8_t gateway_mac[6];
	struct links_path path[NODES_MAX];
	uint16_t port_bytes;	   /* payload that our own port carries */
	_Atomic uint32_t *refused; /* by node: a message so large was not sent */

	uint32_t peer_disk_id[NODES_MAX];    /* as its last frame said; 0: not known */
	uint16_t client_bytes[CLIENT_PATHS]; /* routes_set_client */
	uint32_t client_ip[CLIENT_PATHS];
	struct session_place {
		uint64_t addr; /* 0: none */
		uint64_t bits; /* what session numbers told to that address differ in */
	} session_places[SESSION_PLACES];

	_Alignas(64) struct tx_frame to_peer[NODES_MAX];
	struct tx_frame to_raft[NODES_MAX], to_client[CLIENT_FRAMES];
	uint8_t raft_open; /* bitmap: frames in to_raft that are open */
	uint32_t client_turn;
	uint8_t fitted[FIELD_BYTES_MAX]; /* a value as its client gets it */
	struct tx_frame *client_last;	 /* in to_client: where the last answer went */
	uint32_t out_count, leased_count;
	struct netdev_buf out[NETDEV_BURST];
	struct leased_frame leased[NETDEV_BURST];
	struct confirm {
		struct confirm_held *held;     /* NULL: reads rest on leases */
		uint32_t head, numbered, tail; /* free running; numbered: those below have one */
	} confirm;
};

/* tx_init: *tx is zeros, as are all parts before their init. held: confirm_size() bytes. */
void tx_init(struct tx *tx, struct base *base, void *held);

/* tx_peers: to the nodes in the bitmap. tx_raft: a Raft message of a shard, or WIRE_SHARD_VIEW. */
void tx_peers(struct tx *tx, uint16_t shard, uint32_t to, const struct wire_message *m);
void tx_raft(struct tx *tx, uint16_t shard, uint8_t node, const struct raft_message *m);

/* tx_introduce: a Raft frame leaves for that node, if need be without messages. */
void tx_introduce(struct tx *tx, uint16_t shard, uint8_t node);

/* tx_client: a replica's answer. tx_reply: one that rests on no lease. */
void tx_client(struct tx *tx, uint16_t shard, const struct action *a);
void tx_reply(struct tx *tx, uint16_t shard, uint64_t session, const struct frame_addr *to,
	      const struct wire_message *m);

/* tx_buf: a whole frame; the buffer is given away. tx_flush: everything leaves now. */
void tx_buf(struct tx *tx, const struct netdev_buf *buf);
void tx_flush(struct tx *tx);

static inline struct client_addr client_addr_of(const struct frame_addr *addr)
{
	struct client_addr client = { .port = addr->port, .ip = addr->ip };

	memcpy(client.mac, addr->mac, sizeof(client.mac));
	return client;
}

/* routes_is_direct: on our own segment, or nobody said how to get elsewhere. */
bool routes_is_direct(const struct tx *tx, uint32_t ip);

/* routes_mac: where frames for a client go: to->mac, or the gateway's. */
const uint8_t *routes_mac(const struct tx *tx, const struct frame_addr *to);

/*
 * routes_set_client: the client at that address said what it can receive, 0: nothing.
 * routes_client_bytes: what a reply to it may be. A client that shares its place in the table with
 * another one may be forgotten; it says so again when answers fail to come.
 */
void routes_set_client(struct tx *tx, uint32_t ip, uint32_t bytes);
uint32_t routes_client_bytes(const struct tx *tx, uint32_t ip);

/*
 * routes_session: the number of a replica's session, as the client at that address is told it, or
 * the other way round. Its upper half depends on the address, and on a secret: so who uses a number
 * receives there, and nobody can have answers sent to somebody else.
 */
uint64_t routes_session(struct tx *tx, uint64_t number, uint32_t ip, uint16_t port);

/*
 * routes_addressed: a Raft frame, its source checked, is for this very disk. One for a disk that
 * had this node's number before is not: the network may have kept it, and who is blank believes
 * what it is told first. Its sender is told of this disk, by a frame without messages.
 */
bool routes_addressed(struct tx *tx, const struct frame_info *info, const struct wire_header *h);

/*
 * With confirm.held. confirm_hold: keeps the answer to a read; or says BUSY at once. confirm_turn:
 * its part of a round, before that of the view service; returns how much it did.
 */
uint64_t confirm_size(const struct worker_config *config, const struct superblock *sb);
void confirm_hold(struct tx *tx, uint16_t shard, const struct action *a);
uint32_t confirm_turn(struct tx *tx);
uint64_t confirm_deadline_ns(const struct tx *tx);

#endif
