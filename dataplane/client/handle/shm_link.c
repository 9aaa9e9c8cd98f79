/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/client/handle/shm_link.h"

#include <errno.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include "dataplane/shm/handshake.h"

bool shm_link_open(struct shm_link *link, uint16_t port, uint16_t client_port)
{
	const struct shm_hello hello = { SHM_VERSION, client_port };
	int fd = shm_connect(SHM_NODE_PREFIX, port);
	struct stat st;

	if (fd < 0)
		return false;
	if (fstat(fd, &st) != 0 || send(fd, &hello, sizeof(hello), MSG_NOSIGNAL) < 0) {
		close(fd);
		return false;
	}
	*link = (struct shm_link) {
		.port = port, .socket = fd, .socket_device = st.st_dev, .socket_inode = st.st_ino
	};
	return true;
}

/* `fds` holds the memory, followed by the workers' eventfds. */
static bool map_rings(struct shm_link *link, const int *fds, uint32_t worker_count)
{
	size_t bytes = worker_count * sizeof(struct shm_pair);
	struct shm_pair *pairs;
	struct stat st;

	if (fstat(fds[0], &st) != 0 || (size_t)st.st_size != bytes)
		return false;
	pairs = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_POPULATE, fds[0], 0);
	if (pairs == MAP_FAILED)
		return false;
	link->pairs = pairs;
	link->worker_count = worker_count;
	for (uint32_t w = 0; w < worker_count; w++) {
		link->bell[w] = fds[1 + w];
		link->requests[w].ring = &pairs[w].requests;
		link->replies[w].ring = &pairs[w].replies;
	}
	return true;
}

int shm_link_accept(struct shm_link *link)
{
	struct shm_offer offer = { 0 };
	struct iovec part = { &offer, sizeof(offer) };
	union shm_descriptors control;
	int fds[1 + WORKERS_MAX] = { 0 };
	struct msghdr message = { .msg_iov = &part,
				  .msg_iovlen = 1,
				  .msg_control = &control,
				  .msg_controllen = CMSG_LEN(sizeof(fds)) };
	size_t count = 0;

	if (recvmsg(link->socket, &message, MSG_CMSG_CLOEXEC) < 0)
		return errno == EAGAIN ? -EAGAIN : -ECONNREFUSED;
	if (CMSG_FIRSTHDR(&message) && control.header.cmsg_type == SCM_RIGHTS)
		count = (control.header.cmsg_len - CMSG_LEN(0)) / sizeof(int);
	memcpy(fds, control.bytes + CMSG_LEN(0), count * sizeof(int));
	if (offer.version == SHM_VERSION && count > 1 && count == 1u + offer.worker_count &&
	    map_rings(link, fds, offer.worker_count)) {
		close(fds[0]);
		return 0;
	}
	while (count > 0)
		close(fds[--count]);
	return -ECONNREFUSED;
}

bool shm_link_alive(const struct shm_link *link)
{
	char byte;

	return recv(link->socket, &byte, 1, MSG_PEEK | MSG_DONTWAIT) < 0 && errno == EAGAIN;
}

bool shm_link_put(struct shm_link *link, uint16_t shard, const uint8_t *payload, uint32_t bytes)
{
	uint32_t worker = shard % link->worker_count;

	link->unpublished |= 1u << worker;
	return shm_ring_put(&link->requests[worker], payload, bytes);
}

uint32_t shm_link_flush(struct shm_link *link)
{
	uint32_t woken = 0;

	for (; link->unpublished != 0; link->unpublished &= link->unpublished - 1) {
		int worker = __builtin_ctz(link->unpublished);

		if (shm_ring_publish(&link->requests[worker])) {
			(void)eventfd_write(link->bell[worker], 1);
			woken++;
		}
	}
	return woken;
}

void shm_link_close(struct shm_link *link, bool inherited)
{
	struct stat st;

	/* A daemon may have closed all descriptors and reused their numbers. */
	if (link->port != 0 && fstat(link->socket, &st) == 0 && st.st_dev == link->socket_device &&
	    st.st_ino == link->socket_inode) {
		if (!inherited)
			(void)shutdown(link->socket, SHUT_RDWR); /* a child may hold a copy */
		close(link->socket);
		for (uint32_t w = 0; w < link->worker_count; w++)
			close(link->bell[w]);
	}
	if (link->pairs)
		munmap(link->pairs, link->worker_count * sizeof(struct shm_pair));
	memset(link, 0, sizeof(*link));
}
