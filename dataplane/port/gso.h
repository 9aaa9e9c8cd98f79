/* SPDX-License-Identifier: Apache-2.0 */
/*
 * UDP segmentation offload on a kernel socket. Packets for one address cross the kernel as a single
 * message (UDP_SEGMENT), and may arrive as one (UDP_GRO). On a wire they are ordinary packets.
 *
 * A virtual link such as veth delivers the message unsegmented, which only a kernel socket can
 * handle. Senders therefore confirm each path first, and mark the packets that may travel in such
 * a train (bundle.h). This module acts on those marks. No function allocates memory.
 */
#ifndef CAIRN_DATAPLANE_PORT_GSO_H
#define CAIRN_DATAPLANE_PORT_GSO_H

#include <netinet/in.h>
#include <sys/socket.h>

#include "replication/core/base.h"

#define GSO_PACKETS_MAX 64u /* per gso_send; also the kernel's limit on segments */
#define GSO_READS	32u /* messages that a reader holds */
/* Holds any UDP message. The excess keeps the buffers in different cache sets. */
#define GSO_READ_BYTES (65536u + 1600u)

/* The last two modes also combine unmarked packets of equal size, without any confirmation. */
enum gso_mode {
	GSO_OFF,
	GSO_CONFIRMED, /* only marked packets */
	GSO_LOOPBACK,  /* also others, if they go to a loopback address */
	GSO_ON,	       /* also others, to any address */
};

/* Returns false before Linux 4.18, which would send a train as one large datagram. */
bool gso_is_supported(void);

/*
 * Sends the packets whose bits are set in *pending, without blocking. Each has one buffer and an
 * IPv4 address, and those for one address leave in order. Packets that do not fit in the socket
 * buffer remain in *pending. Returns a bit for each packet that the kernel refused.
 *
 * If the kernel refuses a train, its packets are sent separately. If they were unmarked, *mode also
 * becomes GSO_CONFIRMED.
 */
uint64_t gso_send(int fd, const struct mmsghdr *packets, uint64_t *pending, enum gso_mode *mode);

/* Splits received messages into packets. Initially zero. Only the pages in use become resident. */
struct gso_reader {
	uint32_t count, current; /* messages */
	uint32_t offset;	 /* of the next packet in the current message */
	uint32_t prepared;	 /* entries of `message` that were ever initialised */
	struct mmsghdr message[GSO_READS];
	struct gso_slot {
		struct iovec part;
		struct sockaddr_in from;
		_Alignas(struct cmsghdr) uint8_t control[CMSG_SPACE(sizeof(int))];
		uint16_t tag;
	} slot[GSO_READS];
	uint8_t data[GSO_READS][GSO_READ_BYTES];
};

struct gso_packet {
	uint8_t *payload; /* writable, and valid until the next gso_read */
	uint32_t bytes;	  /* may be 0, and up to 65,535 */
	uint16_t tag;	  /* as passed to gso_read */
	const struct sockaddr_in *from;
};

/* Lets the kernel deliver trains whole, if it can. The socket then needs a gso_reader. */
void gso_receive_trains(int fd);

/*
 * Receives up to `max` messages with these recvmmsg flags, and appends them to the unread ones. The
 * total must not exceed GSO_READS. Returns the number received, or a negative errno.
 */
int gso_read(struct gso_reader *r, int fd, uint32_t max, int flags, uint16_t tag);

static inline bool gso_is_pending(const struct gso_reader *r)
{
	return r->current < r->count;
}

/* Takes the next packet. Returns false if there is none. */
bool gso_next(struct gso_reader *r, struct gso_packet *ret_packet);

#endif
