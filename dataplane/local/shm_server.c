/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/local/shm_server.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/resource.h>

#include "dataplane/shm/handshake.h"

#define LISTENER    SHM_CLIENTS_MAX /* in epoll events, after the clients' indices */
#define CLOSING_MS  5
#define SPARE_FILES 256u /* descriptors that clients must leave to the rest of the process */

static bool watch(int epoll, int fd, uint32_t flags, uint32_t index)
{
	struct epoll_event event = { .events = EPOLLIN | flags, .data.u32 = index };

	return fd >= 0 && epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &event) == 0;
}

static void close_if_open(int fd)
{
	if (fd >= 0)
		close(fd);
}

static size_t region_bytes(const struct shm_server *s)
{
	return s->worker_count * sizeof(struct shm_pair);
}

int shm_server_open(struct shm_server *s, uint16_t worker_count, uint32_t ip, uint16_t port_base)
{
	const struct sockaddr_in loopback = { .sin_family = AF_INET,
					      .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };

	memset(s, 0, sizeof(*s));
	s->table.ip = ip;
	s->table.port_base = port_base;
	s->listener = -1;
	s->events = epoll_create1(EPOLL_CLOEXEC);
	s->bell = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	if (s->events < 0 || s->bell < 0)
		return -errno;
	while (s->worker_count < worker_count) {
		struct shm_queue *q = &s->queue[s->worker_count];

		q->table = &s->table;
		q->worker = s->worker_count++;
		q->events = epoll_create1(EPOLL_CLOEXEC);
		q->udp = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
		if (q->events < 0 || q->udp < 0 || !watch(q->events, s->bell, EPOLLET, 0))
			return -errno;
		/* A client in this process needs no loopback address. */
		if (bind(q->udp, (const struct sockaddr *)&loopback, sizeof(loopback)) != 0 &&
		    errno != EADDRNOTAVAIL)
			return -errno;
	}
	return 0;
}

/* Passes a new set of clients to the workers and returns its version. */
static uint64_t publish(struct shm_server *s, uint64_t open)
{
	atomic_store(&s->table.open, open);
	uint64_t version = atomic_fetch_add(&s->table.version, 1) + 1;

	(void)eventfd_write(s->bell, 1);
	return version;
}

/* ---- disconnecting ---- */

static void disconnect(struct shm_server *s, uint32_t index)
{
	int socket = s->table.client[index].socket;

	(void)epoll_ctl(s->events, EPOLL_CTL_DEL, socket, NULL);
	(void)shutdown(socket, SHUT_RDWR);
	s->closing |= 1ull << index;
	s->closed_version[index] = publish(s, s->table.open & ~(1ull << index));
}

static void release(struct shm_server *s, uint32_t index)
{
	struct shm_client *client = &s->table.client[index];

	for (uint16_t w = 0; w < s->worker_count && s->client_bell[index][w] >= 0; w++) {
		/* Closing alone leaves it registered for as long as the client keeps its copy. */
		(void)epoll_ctl(s->queue[w].events, EPOLL_CTL_DEL, s->client_bell[index][w], NULL);
		close(s->client_bell[index][w]);
	}
	if (client->pairs)
		munmap(client->pairs, region_bytes(s));
	close_if_open(client->socket);
	s->used &= ~(1ull << index);
	s->closing &= ~(1ull << index);
}

static void release_closed(struct shm_server *s)
{
	uint64_t reached = UINT64_MAX;

	for (uint16_t w = 0; w < s->worker_count; w++)
		reached = min_u64(reached, atomic_load(&s->queue[w].version));
	for (uint32_t i = 0; i < SHM_CLIENTS_MAX; i++)
		if ((s->closing >> i & 1) && s->closed_version[i] <= reached)
			release(s, i);
}

/* ---- connecting ---- */

static bool has_capacity(const struct shm_server *s)
{
	uint64_t clients = (uint64_t)__builtin_popcountll(s->used) + 1;
	struct rlimit files;

	return clients <= SHM_CLIENTS_MAX && getrlimit(RLIMIT_NOFILE, &files) == 0 &&
	       clients * (1u + s->worker_count) + SPARE_FILES <= files.rlim_cur;
}

/* The listener is edge-triggered, so that a failing accept does not make the thread spin. */
static void accept_all(struct shm_server *s)
{
	int fd;

	while ((fd = accept4(s->listener, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC)) >= 0) {
		uint32_t index = s->used == UINT64_MAX ? 0 : (uint32_t)__builtin_ctzll(~s->used);

		if (!has_capacity(s) || !watch(s->events, fd, 0, index)) {
			close(fd);
			continue;
		}
		s->used |= 1ull << index;
		s->table.client[index] = (struct shm_client) { .socket = fd };
		memset(s->client_bell[index], -1, sizeof(s->client_bell[index]));
	}
}

/* The seals keep a client from truncating the file, which would kill the node with SIGBUS. */
static bool create_rings(struct shm_server *s, uint32_t index, int memory)
{
	struct shm_pair *pairs;

	if (fallocate(memory, 0, 0, (off_t)region_bytes(s)) != 0 ||
	    fcntl(memory, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL) != 0)
		return false;
	pairs = mmap(NULL, region_bytes(s), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_POPULATE,
		     memory, 0);
	if (pairs == MAP_FAILED)
		return false;
	s->table.client[index].pairs = pairs;
	for (uint16_t w = 0; w < s->worker_count; w++) {
		pairs[w].requests.asleep = 1;
		s->client_bell[index][w] = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
		if (!watch(s->queue[w].events, s->client_bell[index][w], EPOLLET, 0))
			return false;
	}
	return true;
}

static bool send_offer(const struct shm_server *s, uint32_t index, int memory)
{
	struct shm_offer offer = { SHM_VERSION, s->worker_count };
	struct iovec part = { &offer, sizeof(offer) };
	size_t bell_bytes = s->worker_count * sizeof(int);
	union shm_descriptors control = { .bytes = { 0 } };
	struct msghdr message = { .msg_iov = &part,
				  .msg_iovlen = 1,
				  .msg_control = &control,
				  .msg_controllen = CMSG_SPACE(sizeof(int) + bell_bytes) };

	control.header.cmsg_level = SOL_SOCKET;
	control.header.cmsg_type = SCM_RIGHTS;
	control.header.cmsg_len = CMSG_LEN(sizeof(int) + bell_bytes);
	memcpy(control.bytes + CMSG_LEN(0), &memory, sizeof(int));
	memcpy(control.bytes + CMSG_LEN(sizeof(int)), s->client_bell[index], bell_bytes);
	return sendmsg(s->table.client[index].socket, &message, MSG_NOSIGNAL) > 0;
}

/* Returns false unless the connection delivered its one hello and received rings. */
static bool on_hello(struct shm_server *s, uint32_t index)
{
	struct shm_client *client = &s->table.client[index];
	struct shm_hello hello;

	if (client->pairs || recv(client->socket, &hello, sizeof(hello), 0) != sizeof(hello) ||
	    hello.version != SHM_VERSION || hello.port == 0)
		return false;
	int memory = memfd_create("cairn-rings", MFD_CLOEXEC | MFD_ALLOW_SEALING);
	bool ok = memory >= 0 && create_rings(s, index, memory);

	if (ok) {
		/* A new address keeps replies to this entry's previous client out of the ring. */
		client->ip =
			SHM_NETWORK | ((++s->generation * SHM_CLIENTS_MAX + index) & ~SHM_NETMASK);
		client->port = hello.port;
		publish(s, s->table.open | 1ull << index);
		ok = send_offer(s, index, memory);
	}
	close_if_open(memory);
	return ok;
}

struct shm_pair *shm_server_attach(struct shm_server *s)
{
	struct shm_pair *pairs = mmap(NULL, region_bytes(s), PROT_READ | PROT_WRITE,
				      MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

	must(s->used == 0);
	if (pairs == MAP_FAILED)
		return NULL;
	for (uint16_t w = 0; w < s->worker_count; w++)
		pairs[w].requests.asleep = 1;
	s->table.client[0] =
		(struct shm_client) { .pairs = pairs, .socket = -1, .ip = SHM_NETWORK, .port = 1 };
	memset(s->client_bell[0], -1, sizeof(s->client_bell[0]));
	s->used = s->internal = 1;
	publish(s, s->internal);
	return pairs;
}

int shm_server_listen(struct shm_server *s, uint16_t port)
{
	close_if_open(s->listener);
	s->listener = -1;
	for (uint32_t i = 0; i < SHM_CLIENTS_MAX; i++)
		if ((s->used & ~s->closing & ~s->internal) >> i & 1)
			disconnect(s, i);
	if (port == 0)
		return 0;
	s->listener = shm_listen(SHM_NODE_PREFIX, port);
	return watch(s->events, s->listener, EPOLLET, LISTENER) ? 0 : -errno;
}

int shm_server_poll(struct shm_server *s)
{
	struct epoll_event events[SHM_CLIENTS_MAX + 1];
	int count = epoll_wait(s->events, events, ARRAY_LEN(events), 0);

	release_closed(s);
	for (int i = 0; i < count; i++) {
		uint32_t index = events[i].data.u32;

		if (index == LISTENER)
			accept_all(s);
		else if (!on_hello(s, index))
			disconnect(s, index);
	}
	return s->closing != 0 ? CLOSING_MS : -1;
}

void shm_server_close(struct shm_server *s)
{
	while (s->used != 0)
		release(s, (uint32_t)__builtin_ctzll(s->used));
	for (uint16_t w = 0; w < s->worker_count; w++) {
		close_if_open(s->queue[w].events);
		close_if_open(s->queue[w].udp);
	}
	close_if_open(s->listener);
	close_if_open(s->bell);
	close_if_open(s->events);
}
