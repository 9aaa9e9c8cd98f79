/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/port/netdev_memif.h"

#include <fcntl.h>
#include <pthread.h>
#include <sys/mman.h>
#include <sys/un.h>
#include <unistd.h>

#define MESSAGE_BYTES 128u
#define RING_BYTES    256u /* largest ring header: two cache lines */
#define FLAGS_AT      4u   /* offset in the ring header */
#define HEAD_AT	      6u   /* the tail starts the second cache line */
#define MASKED	      1u   /* flag: the receiver polls and needs no wakeup */

/* Field offsets in handshake messages, which are packed and in host byte order. */
#define INIT_ID		4u
#define REGION_INDEX	2u
#define REGION_SIZE	4u
#define RING_FLAGS	2u
#define RING_INDEX	4u
#define RING_REGION	6u
#define RING_OFFSET	8u
#define RING_LOG2_SLOTS 12u
#define RING_TO_SERVER	1u

enum message {
	MESSAGE_INIT = 3,
	MESSAGE_ADD_REGION = 4,
	MESSAGE_ADD_RING = 5,
	MESSAGE_CONNECT = 6,
	MESSAGE_CONNECTED = 7,
};

/* Locked, because the main thread may add a link during another link's handshake. */
static struct {
	pthread_mutex_t mutex;
	struct memif_link *links;
	struct memif_link *last; /* the link that the driver will connect next */
} memif = { .mutex = PTHREAD_MUTEX_INITIALIZER };

void netdev_memif_add(struct memif_link *link, const char *name, uint32_t id, bool server)
{
	*link = (struct memif_link) { .name = name,
				      .id = id,
				      .server = server,
				      .socket = -1,
				      .ring = { { .event = -1 }, { .event = -1 } } };
	pthread_mutex_lock(&memif.mutex);
	link->next = memif.links;
	memif.links = link;
	pthread_mutex_unlock(&memif.mutex);
}

/* ---- the handshake ---- */

static void forget(struct memif_link *link)
{
	if (link->region)
		munmap(link->region, link->region_bytes);
	for (uint32_t i = 0; i < 2; i++) {
		if (link->ring[i].event >= 0)
			close(link->ring[i].event);
		link->ring[i].event = -1;
	}
	link->region = NULL;
	link->device = NULL;
	link->socket = -1;
}

/* Returns whether the server end of the socket has the link's abstract name. */
static bool is_at(const struct memif_link *link, int socket)
{
	struct sockaddr_un address = { 0 };
	socklen_t bytes = sizeof(address);
	int r = link->server ? getsockname(socket, (struct sockaddr *)&address, &bytes)
			     : getpeername(socket, (struct sockaddr *)&address, &bytes);

	return r == 0 && address.sun_family == AF_UNIX && address.sun_path[0] == 0 &&
	       strncmp(address.sun_path + 1, link->name, sizeof(address.sun_path) - 1) == 0;
}

/* Starts a handshake. A link that is already up rejects a second one. */
static void begin(int socket, uint32_t id)
{
	for (struct memif_link *link = memif.links; link; link = link->next) {
		if (link->socket == socket && !atomic_load(&link->up))
			forget(link);
		if (link->id != id || atomic_load(&link->up) || !is_at(link, socket))
			continue;
		forget(link);
		link->socket = socket;
	}
}

static struct memif_link *link_of(int socket)
{
	struct memif_link *link = memif.links;

	while (link && (link->socket != socket || atomic_load(&link->up)))
		link = link->next;
	return link;
}

static int passed(const struct msghdr *message)
{
	struct msghdr *m = (struct msghdr *)(uintptr_t)message;
	int fd = -1;

	for (struct cmsghdr *c = CMSG_FIRSTHDR(m); c; c = CMSG_NXTHDR(m, c))
		if (c->cmsg_level == SOL_SOCKET && c->cmsg_type == SCM_RIGHTS)
			memcpy(&fd, CMSG_DATA(c), sizeof(fd));
	return fd;
}

/* Maps region 0, which holds the rings, again, because the driver may unmap its own mapping. */
static void add_region(struct memif_link *link, const uint8_t *m, int fd)
{
	uint64_t bytes = load_u64(m + REGION_SIZE);
	void *map;

	if (load_u16(m + REGION_INDEX) != 0 || link->region || fd < 0)
		return;
	map = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	if (map == MAP_FAILED)
		return;
	link->region = map;
	link->region_bytes = bytes;
}

/* A memif port has one queue, so only the first ring of each direction matters. */
static void add_ring(struct memif_link *link, const uint8_t *m, int fd)
{
	struct memif_ring *ring = &link->ring[load_u16(m + RING_FLAGS) & RING_TO_SERVER];

	if (load_u16(m + RING_INDEX) != 0 || load_u16(m + RING_REGION) != 0 || ring->event >= 0 ||
	    fd < 0)
		return;
	ring->offset = load_u32(m + RING_OFFSET);
	ring->slots = (uint16_t)(1u << m[RING_LOG2_SLOTS] % 16);
	ring->event = fcntl(fd, F_DUPFD_CLOEXEC, 0);
}

static void on_message(int socket, const uint8_t *m, const struct msghdr *message)
{
	struct memif_link *link = link_of(socket);
	uint16_t type = load_u16(m);

	if (type == MESSAGE_INIT)
		begin(socket, load_u32(m + INIT_ID));
	if (!link)
		return;
	if (type == MESSAGE_ADD_REGION)
		add_region(link, m, passed(message));
	if (type == MESSAGE_ADD_RING)
		add_ring(link, m, passed(message));
	/* The driver connects after the peer's final handshake message. */
	if (type == (link->server ? MESSAGE_CONNECT : MESSAGE_CONNECTED))
		memif.last = link;
}

void netdev_memif_observe(int socket, const struct msghdr *message)
{
	int type = 0;
	socklen_t bytes = sizeof(type);

	if (message->msg_iovlen != 1 || message->msg_iov[0].iov_len != MESSAGE_BYTES ||
	    getsockopt(socket, SOL_SOCKET, SO_TYPE, &type, &bytes) != 0 || type != SOCK_SEQPACKET)
		return;
	pthread_mutex_lock(&memif.mutex);
	on_message(socket, message->msg_iov[0].iov_base, message);
	pthread_mutex_unlock(&memif.mutex);
}

static _Atomic uint16_t *flags_of(const struct memif_link *link, const struct memif_ring *ring)
{
	if (ring->event < 0 || !link->region || link->region_bytes < RING_BYTES ||
	    ring->offset > link->region_bytes - RING_BYTES || ring->offset % 2 != 0)
		return NULL;
	return (_Atomic uint16_t *)(void *)(link->region + ring->offset + FLAGS_AT);
}

void netdev_memif_connect(const void *device)
{
	struct memif_link *link;

	pthread_mutex_lock(&memif.mutex);
	link = memif.last;
	memif.last = NULL;
	if (link) {
		const struct memif_ring *in = &link->ring[link->server];
		const struct memif_ring *out = &link->ring[!link->server];

		link->device = device;
		link->receive_flags = flags_of(link, in);
		link->receive_event = in->event;
		link->send_flags = flags_of(link, out);
		link->send_event = out->event;
		atomic_store_explicit(&link->up, link->receive_flags && link->send_flags,
				      memory_order_release);
	}
	pthread_mutex_unlock(&memif.mutex);
}

struct memif_link *netdev_memif_lose(const void *device)
{
	struct memif_link *link;

	pthread_mutex_lock(&memif.mutex);
	link = memif.links;
	while (link && link->device != device)
		link = link->next;
	if (link)
		atomic_store(&link->up, false);
	pthread_mutex_unlock(&memif.mutex);
	return link;
}

void netdev_memif_drop(struct memif_link *link)
{
	pthread_mutex_lock(&memif.mutex);
	forget(link);
	pthread_mutex_unlock(&memif.mutex);
}

/* ---- polling thread; only a ring's receiver writes its flags --------------------------------- */

static inline bool is_up(const struct memif_link *link)
{
	return atomic_load_explicit(&link->up, memory_order_acquire);
}

int netdev_memif_arm(struct memif_link *link)
{
	uint16_t flags;

	if (!is_up(link))
		return -1;
	flags = atomic_load_explicit(link->receive_flags, memory_order_relaxed);
	if (flags & MASKED)
		atomic_store_explicit(link->receive_flags, (uint16_t)(flags + 1u),
				      memory_order_relaxed);
	return link->receive_event;
}

void netdev_memif_disarm(struct memif_link *link)
{
	uint16_t flags;

	if (!is_up(link))
		return;
	flags = atomic_load_explicit(link->receive_flags, memory_order_relaxed);
	atomic_store_explicit(link->receive_flags, flags | MASKED, memory_order_relaxed);
}

static uint16_t receive_field(const struct memif_link *link, uint32_t at)
{
	return atomic_load_explicit(&link->receive_flags[(at - FLAGS_AT) / sizeof(uint16_t)],
				    memory_order_relaxed);
}

bool netdev_memif_idle(struct memif_link *link, uint32_t line_bytes)
{
	if (!is_up(link))
		return false;
	if (link->signalled) {
		link->signalled = false;
		return false;
	}
	/* Between tail and head, a server's ring holds frames and a client's holds free buffers. */
	return (uint16_t)(receive_field(link, HEAD_AT) - receive_field(link, line_bytes)) ==
	       (link->server ? 0 : link->ring[0].slots);
}

uint16_t netdev_memif_before(const struct memif_link *link)
{
	return is_up(link) ? atomic_load_explicit(link->send_flags, memory_order_relaxed) : MASKED;
}

void netdev_memif_sent(struct memif_link *link, uint16_t before)
{
	const uint64_t one = 1;
	uint16_t now;

	if (!is_up(link))
		return;
	atomic_thread_fence(memory_order_seq_cst);
	now = atomic_load_explicit(link->send_flags, memory_order_relaxed);
	if ((now & MASKED) == 0 && now != before)
		(void)!write(link->send_event, &one, sizeof(one));
}
