/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Replicates the key file (docs/design/authentication.md) in a Paxos register.
 *
 * This code performs no I/O and reads no clock. One thread owns the structure.
 */
#ifndef CAIRN_MGMT_CREDENTIALS_KEY_SYNC_H
#define CAIRN_MGMT_CREDENTIALS_KEY_SYNC_H

#include "mgmt/credentials/key_file.h"
#include "mgmt/credentials/key_status.h"
#include "mgmt/credentials/paxos.h"

struct key_sighting {
	uint64_t at_ns; /* 0: never */
	uint32_t ip;
};

struct key_sync {
	struct paxos paxos; /* first; clients may be served until its current_until_ns */
	struct keyring keys;
	bool changed; /* the caller clears it when it has passed `keys` to the workers */

	bool has_served;		     /* this process has held a lease */
	uint64_t manual_since_ns[NODES_MAX]; /* since when each peer has run without a key file */
	uint64_t caught_up_ns[NODES_MAX];    /* when each peer last had this node's revision */
	uint64_t unfenced_ns;		     /* when all Hermes members last lacked that revision */
	uint32_t use_cursor[NODES_MAX];
	struct keyring scratch;
	/* By client index: requests under the previous secret, at this node and at any node. */
	struct key_sighting own_use[KEYRING_CLIENTS_MAX], use[KEYRING_CLIENTS_MAX];
};

/*
 * Chooses between the stored revision and the configured file at startup, and leaves the result in
 * `keys` and `stored`. `cluster` and `incarnation` are from the log, before this start. Returns
 * true if the file has replaced a revision that the node had accepted.
 */
bool key_sync_resume(struct keyring *keys, struct key_ballots *stored, const struct keyring *file,
		     uint64_t cluster, uint32_t incarnation);

/* `seed` has CRYPTO_SECRET_BYTES random bytes. */
void key_sync_init(struct key_sync *s, uint8_t node, const struct keyring *keys,
		   struct key_ballots stored, const uint8_t *seed);

/*
 * One step consists of key_sync_begin, paxos_receive for each message, key_sync_advance, acting
 * on the flags, and paxos_output for each peer. now_ns must not be 0.
 *
 * `file` is the node's key file, or NULL if that is invalid. It is proposed for as long as it is
 * KEY_NEWER.
 */
void key_sync_begin(struct key_sync *s, const struct key_cluster *cluster, uint64_t now_ns);
void key_sync_advance(struct key_sync *s, const struct keyring *file);

/*
 * Returns true if this node has served clients, and a peer has since fenced it for missing a
 * revision. If its clock may have stopped, it may have admitted requests under a revoked
 * credential. It must then send no further message, and restart to discard those requests.
 */
bool key_sync_has_missed_revision(const struct key_sync *s);

/* Returns the bitmap of the running peers that do not take part, because they have no key file. */
uint8_t key_sync_manual(const struct key_sync *s);

/* Records a request to this node under a client's previous secret. */
void key_sync_old_use(struct key_sync *s, uint16_t principal, uint32_t ip);

/* Fills the fields that concern neither the process nor the node's key file. */
void key_sync_status(const struct key_sync *s, struct key_status *status);

#endif
