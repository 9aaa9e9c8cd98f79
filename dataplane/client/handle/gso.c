/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/client/handle/gso.h"

#include <errno.h>
#include <netinet/udp.h>
#include <stdio.h>
#include <stdlib.h>

#include "dataplane/client/handle/client_priv.h"

#define SEND_FLAGS	 (MSG_NOSIGNAL | MSG_DONTWAIT)
#define PACKET_BYTES_MAX 65507u

_Static_assert(BATCH <= 64, "the kernel's limit on segments");

struct segment_size {
	_Alignas(struct cmsghdr) uint8_t bytes[CMSG_SPACE(sizeof(uint16_t))];
};

/* Kernels before 4.18 would ignore the segment size and send one large datagram. */
static bool is_supported(void)
{
	int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0), size;
	socklen_t length = sizeof(size);

	if (fd < 0)
		return false;
	bool supported = getsockopt(fd, SOL_UDP, UDP_SEGMENT, &size, &length) == 0;

	close(fd);
	return supported;
}

int gso_init(enum gso_mode *ret_mode, char *error)
{
	static const char *const names[] = {
		[GSO_LOOPBACK] = "auto", [GSO_ON] = "on", [GSO_OFF] = "off"
	};
	const char *name = getenv("CAIRN_GSO");

	if (!name || *name == '\0')
		name = names[GSO_LOOPBACK];
	for (uint32_t i = 0; i < ARRAY_LEN(names); i++) {
		if (strcmp(name, names[i]) != 0)
			continue;
		*ret_mode = is_supported() ? (enum gso_mode)i : GSO_OFF;
		return 0;
	}
	snprintf(error, CAIRN_ERROR_BYTES, "CAIRN_GSO '%.60s': expected auto, on or off", name);
	return -EINVAL;
}

/* Returns how many datagrams from `first` can share a packet. Only the last may be shorter. */
static uint32_t run_length(const struct batch *b, uint32_t first, enum gso_mode mode)
{
	const struct sockaddr_in *to = &b->address[first];
	size_t bytes = b->part[first].iov_len;
	uint32_t end = first + 1;

	if (mode == GSO_LOOPBACK && ntohl(to->sin_addr.s_addr) >> 24 != IN_LOOPBACKNET)
		return 1;
	while (end < b->count && b->part[end - 1].iov_len == bytes &&
	       b->part[end].iov_len <= bytes && (end - first + 1) * bytes <= PACKET_BYTES_MAX &&
	       b->address[end].sin_addr.s_addr == to->sin_addr.s_addr &&
	       b->address[end].sin_port == to->sin_port)
		end++;
	return end - first;
}

static void set_segment_size(struct msghdr *message, struct segment_size *control)
{
	const struct cmsghdr header = { .cmsg_level = SOL_UDP,
					.cmsg_type = UDP_SEGMENT,
					.cmsg_len = CMSG_LEN(sizeof(uint16_t)) };

	memset(control, 0, sizeof(*control));
	memcpy(control->bytes, &header, sizeof(header));
	store_u16(control->bytes + CMSG_LEN(0), (uint16_t)message->msg_iov->iov_len);
	message->msg_control = control;
	message->msg_controllen = sizeof(*control);
}

static int send_separately(int fd, struct batch *b)
{
	return sendmmsg(fd, b->header + b->done, b->count - b->done, SEND_FLAGS);
}

int gso_send(int fd, struct batch *b, enum gso_mode *mode)
{
	struct segment_size control[BATCH];
	struct mmsghdr packets[BATCH];
	uint32_t count = 0, end[BATCH] = { 0 };

	if (*mode == GSO_OFF)
		return send_separately(fd, b);
	for (uint32_t i = b->done; i < b->count; i = end[count++]) {
		end[count] = i + run_length(b, i, *mode);
		packets[count] = b->header[i];
		packets[count].msg_hdr.msg_iovlen = end[count] - i;
		if (end[count] - i > 1)
			set_segment_size(&packets[count].msg_hdr, &control[count]);
	}
	int sent = sendmmsg(fd, packets, count, SEND_FLAGS);

	if (sent > 0)
		return (int)(end[sent - 1] - b->done);
	if (errno == EAGAIN || errno == EINTR || end[0] == b->done + 1)
		return -1;
	sent = send_separately(fd, b);
	if (sent > 0)
		*mode = GSO_OFF;
	return sent;
}
