/* SPDX-License-Identifier: Apache-2.0 */
/*
 * UDP segmentation offload (GSO): consecutive datagrams of equal size for one address pass through
 * the kernel as one packet. A virtual link, such as veth, delivers that packet unsegmented, and
 * only a kernel socket splits it again. The default therefore applies GSO only to loopback
 * addresses.
 */
#ifndef CAIRN_DATAPLANE_CLIENT_GSO_H
#define CAIRN_DATAPLANE_CLIENT_GSO_H

enum gso_mode { GSO_LOOPBACK, GSO_ON, GSO_OFF };

struct batch;

/* Reads CAIRN_GSO and checks for kernel support. Returns 0, or -EINVAL with a message. */
int gso_init(enum gso_mode *ret_mode, char *error);

/*
 * Like sendmmsg for the batch's unsent datagrams: returns how many were sent, or -1 with errno set.
 * If the route does not support GSO, it sends them separately and sets *mode to GSO_OFF.
 */
int gso_send(int fd, struct batch *b, enum gso_mode *mode);

#endif
