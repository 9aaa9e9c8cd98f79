/* SPDX-License-Identifier: Apache-2.0 */
/* What each worker publishes about authentication in the shared statistics. */
#ifndef CAIRN_DATAPLANE_AUTH_GUARD_STATS_H
#define CAIRN_DATAPLANE_AUTH_GUARD_STATS_H

#include "replication/core/types.h"

/* clang-format off */
#define GUARD_REJECTIONS(X)                                                                        \
	X(forged)	   /* a wrong tag, or a malformed sealed or handshake frame */             \
	X(replayed)	   /* a duplicate, or a frame older than the replay window */              \
	X(unknown_channel) /* normal after a restart, or when a client's address changes */        \
	X(unknown_key)	   /* a handshake with a wrong or revoked secret */                        \
	X(unauthenticated) /* an unsealed frame where the key file requires a sealed one */        \
	X(denied)	   /* a request outside its client's permissions */
/* clang-format on */

enum guard_rejection {
#define GUARD_REJECTION(name) GUARD_##name,
	GUARD_REJECTIONS(GUARD_REJECTION)
#undef GUARD_REJECTION
		GUARD_REJECTION_COUNT
};

enum guard_peer_state {
	GUARD_PEER_SILENT, /* no handshake response: the peer is down or has no key file */
	GUARD_PEER_SAME_FILE,
	GUARD_PEER_OTHER_FILE, /* authenticated, but the key files differ */
	GUARD_PEER_WRONG_KEY,
};

struct guard_stats {
	uint64_t rejected[GUARD_REJECTION_COUNT];
	uint64_t handshakes;  /* accepted as the responder */
	uint64_t anonymous;   /* frames accepted from clients without a credential */
	uint64_t fingerprint; /* of the key file in use; 0 without one */
	uint64_t peer_fingerprint[NODES_MAX];	     /* worker 0: from the last handshake */
	uint32_t rejected_ip[GUARD_REJECTION_COUNT]; /* the most recent source */
	uint16_t denied_principal;		     /* the most recently denied client */
	uint8_t nodes_required, clients_required, encrypt;
	uint8_t unsealed_peers;	 /* bitmap: sent a rejected unsealed frame since its last handshake
				  */
	uint8_t peer[NODES_MAX]; /* worker 0: enum guard_peer_state */
};

static inline const char *guard_rejection_name(uint32_t rejection)
{
#define GUARD_REJECTION(name) #name,
	static const char *const names[] = { GUARD_REJECTIONS(GUARD_REJECTION) };
#undef GUARD_REJECTION
	return names[rejection];
}

#endif
