/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The first stage of the receive path. It turns each datagram of a bundle (bundle.h) into the frame
 * in which it would have arrived alone, and consumes the bundles' control datagrams.
 */
#ifndef CAIRN_DATAPLANE_RX_UNBUNDLE_H
#define CAIRN_DATAPLANE_RX_UNBUNDLE_H

#include "dataplane/tx/tx.h"

/* Received frames whose datagrams did not all fit in one burst. Initially zero. */
struct unbundle {
	uint32_t next, count;
	struct frame_info rest; /* of input[next]; no bytes if that frame has not been parsed */
	struct netdev_buf input[NETDEV_BURST];
};

/* Like netdev_receive for a full burst. No returned frame exceeds NETDEV_FRAME_MAX. */
uint32_t unbundle_receive(struct unbundle *u, struct tx *tx, struct netdev_buf *bufs);

static inline bool unbundle_is_pending(const struct unbundle *u)
{
	return u->next < u->count;
}

#endif
