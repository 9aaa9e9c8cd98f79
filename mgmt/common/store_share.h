/* SPDX-License-Identifier: Apache-2.0 */
/*
 * How the dataplane shares its workers' stores with the Redis gateway
 * (docs/design/direct-reads.md). The gateway takes a shared flock on STORE_SHARE_LOCK and
 * connects to STORE_SHARE_SOCKET. The dataplane sends a store_offer and closes the connection.
 */
#ifndef CAIRN_MGMT_COMMON_STORE_SHARE_H
#define CAIRN_MGMT_COMMON_STORE_SHARE_H

#include <sys/socket.h>
#include <sys/un.h>

#include "mgmt/common/config.h"

#define STORE_SHARE_SOCKET	"store.sock" /* in the runtime directory */
#define STORE_SHARE_LOCK	"store.lock"
#define STORE_SHARE_SOCKET_TYPE (SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC)
#define STORE_SHARE_ALIGN_BYTES (2ull << 20)

/* Carries one sealed memfd per worker. Shard s belongs to worker s % worker_count. */
struct store_offer {
	char version[64];    /* the store's layout is private to a release */
	uint64_t started_ns; /* identifies the dataplane's control region */
	uint16_t worker_count, shard_count;
	uint8_t engine;			/* enum membership_engine */
	int32_t thread_id[WORKERS_MAX]; /* see liveness_is_held */
};

union store_descriptors {
	struct cmsghdr header;
	char bytes[CMSG_SPACE(WORKERS_MAX * sizeof(int))];
};

/* Returns false if the socket's path is too long. */
bool store_share_address(const struct config *config, struct sockaddr_un *ret);

/* Maps a memfd at an address that suits transparent huge pages. Returns NULL on failure. */
void *store_share_map(int fd, uint64_t bytes, int protection);

/* Reads the clock of store_allow_readers. */
uint64_t store_share_clock_ns(void *unused);

#endif
