/* SPDX-License-Identifier: Apache-2.0 */
/* Connects the workers to the thread that manages the key file (mgmt/dataplane/node_keys.c). */
#ifndef CAIRN_DATAPLANE_BASE_KEY_BOARD_H
#define CAIRN_DATAPLANE_BASE_KEY_BOARD_H

#include "dataplane/auth/keyring.h"
#include "dataplane/telemetry/seqlock.h"
#include "replication/core/raft_types.h"

#define KEY_MAIL_TYPE	 (RAFT_TYPE_USER + 30) /* message type in view service frames */
#define SHARED_MAIL_TYPE (RAFT_TYPE_USER + 28) /* likewise, for the shared configuration */
#define KEY_MAIL_BYTES	 960u

/* A message between the managing threads of two nodes. Worker 0 relays it without reading it. */
struct key_mail {
	uint32_t bytes;
	uint8_t data[KEY_MAIL_BYTES];
};

/* Holds only the latest message. */
struct key_mailbox {
	_Atomic uint32_t version;
	_Atomic uint64_t words[SEQLOCK_WORDS(struct key_mail)];
};

struct key_mailboxes {
	struct key_mailbox out[NODES_MAX]; /* written by the managing thread */
	struct key_mailbox in[NODES_MAX];  /* written by worker 0 */
	uint32_t sent[NODES_MAX];	   /* worker 0's: the last relayed version of `out` */
	uint32_t received[NODES_MAX]; /* the managing thread's: the last read version of `in` */
};

struct key_exchange {
	struct key_mailboxes keys, shared;
	/* Written by the managing thread. */
	_Atomic uint64_t current_until_ns; /* from this time on, only local clients are served */
	_Atomic uint8_t fenced_peers;	   /* see struct guard */
	/* Written by worker 0. */
	_Atomic uint8_t keyless_peers; /* see struct guard */
	/* The view service has its vote, so the voters in its published status are not stale. */
	_Atomic bool has_vote;
	/* See guard_config.old_uses. The managing thread resets the entries to 0. */
	_Atomic uint64_t old_uses[KEYRING_CLIENTS_MAX];
};

/* Zero it, set the cipher and post a keyring before creating the workers. */
struct key_board {
	const struct cipher *cipher;
	struct key_exchange *exchange; /* NULL: the posted keys are always current */
	_Atomic uint32_t version;
	_Atomic uint64_t words[SEQLOCK_WORDS(struct keyring)];
};

/* Each worker adopts the keys during its next housekeeping. */
static inline void key_board_post(struct key_board *board, const struct keyring *keys)
{
	seqlock_write(&board->version, board->words, keys, sizeof(*keys));
}

#endif
