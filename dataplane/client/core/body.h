/* SPDX-License-Identifier: Apache-2.0 */
/* The state of the client's uploads and downloads of large values. */
#ifndef CAIRN_DATAPLANE_CLIENT_BODY_H
#define CAIRN_DATAPLANE_CLIENT_BODY_H

#include "replication/core/transfer/pieces.h"
#include "replication/core/value_meta.h"

/* body_want: a node asks for pieces of an update's value. */
struct body_want {
	uint64_t request, wanted;
	uint32_t session, first;
	uint32_t part; /* of the next piece: bytes sent */
};

/* body_fetch: a large value on its way here. */
struct body_fetch {
	uint32_t op, session;	/* op NONE: free */
	bool due;		/* there may be something to ask for */
	uint8_t doublings;	/* of the timeout for fragments */
	uint8_t doublings_min;	/* what progress resets that to */
	uint8_t doublings_last; /* its value after the latest timeout */
	uint64_t turn;		/* who began sooner has a lower one */
	uint64_t came_ns;
	uint32_t summed, crc; /* the number of leading fragments, and their checksum */
	struct reference reference;
	struct pieces pieces;
};

#define BODY_WANTS   512u
#define BODY_FETCHES 32u /* at once */

/*
 * The client starts no further large read while this many fragments are in flight, unless the path
 * and the socket buffer allow more. The smallest buffer holds about 180.
 */
#define BODY_PIECES 64u

#endif
