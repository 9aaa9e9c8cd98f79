/* SPDX-License-Identifier: Apache-2.0 */
/*
 * An incoming body and the message that waits for it (docs/design/large-values.md).
 *
 *           requested           complete               replicated         delivered
 *     NONE ----------> FETCHING --------> REPLICATING -----------> READY ----------> NONE
 *                         |           (client updates only)          ^
 *                         +---------------- complete ----------------+
 *
 * A pushed body normally passes through all of its states at once.
 * A transfer ends early on a timeout or a checksum mismatch.
 */
#ifndef CAIRN_DATAPLANE_LARGE_TRANSFER_H
#define CAIRN_DATAPLANE_LARGE_TRANSFER_H

#include "dataplane/large/transfer_queue.h"
#include "dataplane/port/frame.h"
#include "replication/core/transfer/pieces.h"
#include "replication/core/value_meta.h"
#include "replication/core/wire/wire.h"

#define TRANSFERS_MAX	    128u
#define TRANSFERS_CLIENTS   32u /* slots for bodies from clients */
#define TRANSFERS_PUSHED    8u	/* further client slots for bodies that have already arrived */
#define TRANSFERS_OFFERED   64u /* slots for offered bodies: the load of two peers */
#define TRANSFER_PEER_BYTES (4u << 20) /* in flight from one node or client */
#define PIECE_WANTS_MAX	    128u
#define PIECES_PER_POLL	    8u	/* in a poll iteration that has sent other messages */
#define PIECES_PER_TRAIN    44u /* in any other: as many as one system call can send */
#define NEED_SHARES	    8u	/* unreferenced bodies may use need/8 of the store */

/*
 * Priority of a transfer. To avoid deadlock, a transfer must never wait for memory held by
 * transfers that depend on it. A running update may therefore use more than an offered body, and an
 * offered body more than a client's.
 */
enum need { NEED_CLIENT = 1, NEED_OFFERED = 2, NEED_NOW = NEED_SHARES };

enum transfer_state {
	TRANSFER_NONE,
	TRANSFER_FETCHING,    /* requesting fragments */
	TRANSFER_REPLICATING, /* complete here; the peers are fetching it */
	TRANSFER_READY,	      /* the saved message can be delivered */
	TRANSFER_STATE_COUNT
};

struct transfer {
	struct reference reference;
	uint32_t body;	      /* index in the store */
	uint8_t state;	      /* enum transfer_state */
	uint8_t from;	      /* node, or WIRE_NODE_CLIENT */
	uint8_t offered_by;   /* bitmap of nodes that offered it and await an acknowledgement */
	uint8_t served;	      /* bitmap of the peers that have been sent the first fragment */
	uint8_t have;	      /* REPLICATING: nodes that have it */
	bool bypassed;	      /* started ahead of queued updates */
	bool is_exclusive;    /* see exclusive.c */
	bool is_spliced;      /* the body was built from a splice */
	bool is_only_spliced; /* which omitted nothing, so the body was complete at once */
	uint16_t shard;
	uint16_t message_bytes;		/* length of the saved message, or 0 */
	uint32_t summed;		/* fragments included in `crc` */
	uint32_t crc;			/* running checksum */
	uint64_t began_ns, received_ns; /* start of REPLICATING; time of the last progress */
	uint64_t retry_ns;		/* when to repeat the request or offer */
	uint64_t wait_ns;		/* FETCHING: large.wait_ns at the last request */
	uint64_t yielded_ns;   /* FETCHING: when it last yielded to other transfers, or 0 */
	uint64_t grace_end_ns; /* REPLICATING: end of the grace period after reaching a majority */
	struct wire_header header; /* header and source of the saved message */
	struct frame_addr source;
	uint64_t request;
	uint32_t turn; /* attempt number; responses to earlier attempts are ignored */
	uint32_t term; /* the leader's term for a Raft entry or snapshot key, otherwise 0 */
	uint8_t message[WIRE_MESSAGE_BYTES + WIRE_REQUEST_ID_BYTES + UPDATE_BYTES_MAX];
	struct pieces pieces;
};

/* A queued request for fragments of a local body. */
struct piece_want {
	struct op_ts name;
	uint64_t wanted; /* bitmap starting at `first` */
	uint32_t first;
	uint32_t turn; /* the requester's attempt number */
	uint16_t shard;
	uint8_t to; /* node, or WIRE_NODE_CLIENT with `client` and `session` */
	struct frame_addr client;
	uint64_t session;
};

/*
 * Raft engine: the leader of `term` has reported that it dropped this body, because it has applied
 * a newer entry for the key.
 */
struct body_gone {
	struct op_ts name;
	uint32_t term;
	uint8_t from;
};

#endif
