/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/port/gso.h"

#include <errno.h>
#include <netinet/udp.h>
#include <unistd.h>

#include "dataplane/port/bundle.h"

#define SEND_FLAGS	  (MSG_NOSIGNAL | MSG_DONTWAIT)
#define MESSAGE_BYTES_MAX 65507u

bool gso_is_supported(void)
{
	int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0), size;
	socklen_t length = sizeof(size);

	if (fd < 0)
		return false;
	bool supported = getsockopt(fd, SOL_UDP, UDP_SEGMENT, &size, &length) == 0;

	close(fd);
	return supported;
}

/* ---- sending --------------------------------------------------------------------------------- */

/* How a packet may share a message. The packets of a message are all of one kind. */
enum kind {
	KIND_ALONE,
	KIND_EXACT,  /* with packets of its size, and a shorter last one */
	KIND_PADDED, /* with packets of any size */
	KIND_PROBE,  /* with a copy of itself */
};

/* The messages of one system call. */
struct plan {
	const struct mmsghdr *packets;
	uint8_t kind[GSO_PACKETS_MAX]; /* by packet */
	uint32_t count, part_count;
	uint64_t members[GSO_PACKETS_MAX]; /* the packets of each message */
	struct mmsghdr message[GSO_PACKETS_MAX];
	struct iovec part[2 * GSO_PACKETS_MAX];
	struct {
		_Alignas(struct cmsghdr) uint8_t bytes[CMSG_SPACE(sizeof(uint16_t))];
	} control[GSO_PACKETS_MAX];
};

static uint32_t lowest(uint64_t set)
{
	return (uint32_t)__builtin_ctzll(set);
}

static enum kind kind_of(const struct msghdr *packet, enum gso_mode mode)
{
	const struct sockaddr_in *to = packet->msg_name;
	const uint8_t *payload = packet->msg_iov->iov_base;
	uint32_t bytes = (uint32_t)packet->msg_iov->iov_len;

	if (mode == GSO_OFF || bytes == 0 || bytes > BUNDLE_BYTES_MAX)
		return KIND_ALONE;
	if (bundle_is_train_probe(payload, bytes))
		return KIND_PROBE;
	if (bundle_may_pad(payload, bytes))
		return KIND_PADDED;
	if (mode == GSO_ON ||
	    (mode == GSO_LOOPBACK && ntohl(to->sin_addr.s_addr) >> 24 == IN_LOOPBACKNET))
		return KIND_EXACT;
	return KIND_ALONE;
}

/* Returns the packets that share a message with the first one in the set, and the segment size. */
static uint64_t gather(const struct plan *p, uint64_t set, uint32_t *ret_size)
{
	const struct msghdr *first = &p->packets[lowest(set)].msg_hdr;
	const struct sockaddr_in *to = first->msg_name;
	uint32_t size = (uint32_t)first->msg_iov->iov_len, last = size, count = 1;
	uint64_t members = 1ull << lowest(set);
	enum kind kind = p->kind[lowest(set)];

	set = kind == KIND_EXACT || kind == KIND_PADDED ? set & ~members : 0;
	for (; set != 0; set &= set - 1) {
		const struct msghdr *next = &p->packets[lowest(set)].msg_hdr;
		const struct sockaddr_in *other = next->msg_name;
		uint32_t bytes = (uint32_t)next->msg_iov->iov_len;

		if (other->sin_addr.s_addr != to->sin_addr.s_addr ||
		    other->sin_port != to->sin_port)
			continue;
		if (p->kind[lowest(set)] != kind ||
		    (kind == KIND_EXACT && (last != size || bytes > size)) ||
		    ++count * max_u32(size, bytes) > MESSAGE_BYTES_MAX)
			break;
		size = max_u32(size, bytes);
		last = bytes;
		members |= 1ull << lowest(set);
	}
	*ret_size = size;
	return members;
}

static void set_segment_size(struct plan *p, uint32_t size)
{
	const struct cmsghdr header = { .cmsg_level = SOL_UDP,
					.cmsg_type = UDP_SEGMENT,
					.cmsg_len = CMSG_LEN(sizeof(uint16_t)) };
	struct msghdr *message = &p->message[p->count].msg_hdr;
	uint8_t *control = memset(&p->control[p->count], 0, sizeof(p->control[0]));

	memcpy(control, &header, sizeof(header));
	store_u16(control + CMSG_LEN(0), (uint16_t)size);
	message->msg_control = control;
	message->msg_controllen = sizeof(p->control[0]);
}

/* Adds a message for the first packet in the set. Returns the packets in that message. */
static uint64_t add_message(struct plan *p, uint64_t set)
{
	static uint8_t zeros[BUNDLE_BYTES_MAX];
	struct msghdr *message = &p->message[p->count].msg_hdr;
	struct iovec *part = p->part + p->part_count;
	uint32_t size, parts = 0;
	uint64_t members = gather(p, set, &size);

	for (uint64_t left = members; left != 0; left &= left - 1) {
		const struct iovec *packet = p->packets[lowest(left)].msg_hdr.msg_iov;

		part[parts++] = *packet;
		if ((left & (left - 1)) != 0 && packet->iov_len < size)
			part[parts++] = (struct iovec) { zeros, size - packet->iov_len };
	}
	if (p->kind[lowest(set)] == KIND_PROBE)
		part[parts++] = part[0];
	*message = p->packets[lowest(set)].msg_hdr;
	message->msg_iov = part;
	message->msg_iovlen = parts;
	if (parts > 1)
		set_segment_size(p, size);
	p->part_count += parts;
	p->members[p->count++] = members;
	return members;
}

uint64_t gso_send(int fd, const struct mmsghdr *packets, uint64_t *pending, enum gso_mode *mode)
{
	uint64_t refused = 0, unconfirmed = 0; /* packets of refused KIND_EXACT messages */
	struct plan p;

	p.packets = packets;
	for (uint64_t left = *pending; left != 0; left &= left - 1)
		p.kind[lowest(left)] = (uint8_t)kind_of(&packets[lowest(left)].msg_hdr, *mode);
	while (*pending != 0) {
		uint64_t left = *pending;

		p.count = p.part_count = 0;
		do
			left &= ~add_message(&p, left);
		while (left != 0);
		int sent = sendmmsg(fd, p.message, p.count, SEND_FLAGS);
		enum kind kind = p.kind[lowest(*pending)];

		if (sent > 0) {
			for (uint32_t i = 0; i < min_u32((uint32_t)sent, p.count); i++)
				*pending &= ~p.members[i];
		} else if (errno == EAGAIN || errno == EINTR) {
			break;
		} else if ((p.members[0] & (p.members[0] - 1)) != 0) {
			for (left = p.members[0]; left != 0; left &= left - 1)
				p.kind[lowest(left)] = KIND_ALONE;
			unconfirmed |= kind == KIND_EXACT ? p.members[0] : 0;
		} else {
			/* A refused probe is not an error: it only leaves the path unconfirmed. */
			refused |= kind == KIND_PROBE ? 0 : p.members[0];
			*pending &= ~p.members[0];
		}
	}
	if ((unconfirmed & ~refused & ~*pending) != 0)
		*mode = GSO_CONFIRMED;
	return refused;
}

/* ---- receiving ------------------------------------------------------------------------------- */

void gso_receive_trains(int fd)
{
	(void)setsockopt(fd, SOL_UDP, UDP_GRO, &(int) { 1 }, sizeof(int));
}

/* The kernel overwrites the lengths in every entry that it fills. */
static void prepare(struct gso_reader *r, uint32_t index)
{
	struct gso_slot *s = &r->slot[index];

	s->part = (struct iovec) { r->data[index], GSO_READ_BYTES };
	r->message[index].msg_hdr = (struct msghdr) { .msg_name = &s->from,
						      .msg_namelen = sizeof(s->from),
						      .msg_iov = &s->part,
						      .msg_iovlen = 1,
						      .msg_control = s->control,
						      .msg_controllen = sizeof(s->control) };
}

int gso_read(struct gso_reader *r, int fd, uint32_t max, int flags, uint16_t tag)
{
	if (!gso_is_pending(r)) {
		for (uint32_t i = 0; i < r->count; i++)
			prepare(r, i);
		r->count = r->current = 0;
	}
	must(r->count + max <= GSO_READS);
	while (r->prepared < r->count + max)
		prepare(r, r->prepared++);
	int count = recvmmsg(fd, r->message + r->count, max, flags, NULL);

	if (count < 0)
		return -errno;
	for (int i = 0; i < count; i++)
		r->slot[r->count++].tag = tag;
	return count;
}

static uint32_t segment_size(const struct mmsghdr *m)
{
	const struct cmsghdr *c = CMSG_FIRSTHDR(&m->msg_hdr);
	bool is_train = c && c->cmsg_level == SOL_UDP && c->cmsg_type == UDP_GRO;
	uint32_t size = is_train ? load_u32((const uint8_t *)c + CMSG_LEN(0)) : 0;

	return size != 0 ? size : m->msg_len;
}

bool gso_next(struct gso_reader *r, struct gso_packet *ret_packet)
{
	if (!gso_is_pending(r))
		return false;
	const struct mmsghdr *m = &r->message[r->current];

	*ret_packet = (struct gso_packet) {
		.payload = r->data[r->current] + r->offset,
		.bytes = min_u32(segment_size(m), m->msg_len - r->offset),
		.tag = r->slot[r->current].tag,
		.from = &r->slot[r->current].from,
	};
	r->offset += ret_packet->bytes;
	if (r->offset == m->msg_len) {
		r->current++;
		r->offset = 0;
	}
	return true;
}
