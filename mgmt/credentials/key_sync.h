/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Replicates the key file (docs/internals/authentication.md). The file is a single Paxos register
 * whose acceptors are the voters of the view service. Every message carries its sender's complete
 * acceptor state, so any message may be lost, duplicated or reordered.
 *
 * This code performs no I/O and reads no clock. One thread owns the structure.
 */
#ifndef CAIRN_MGMT_CREDENTIALS_KEY_SYNC_H
#define CAIRN_MGMT_CREDENTIALS_KEY_SYNC_H

#include "dataplane/base/key_board.h"
#include "mgmt/credentials/key_file.h"
#include "mgmt/credentials/key_status.h"

#define KEY_SYNC_LEASE_NS 3000000000ull /* how long a majority's confirmation is valid */

/* The cluster as the view service sees it. All fields but `fingerprint` are bitmaps of nodes. */
struct key_cluster {
	uint8_t voters, voters_old;	 /* voters_old is 0 unless the voters are changing */
	uint8_t peers;			 /* the other nodes of the cluster */
	uint8_t alive;			 /* peers from which the view service is receiving */
	uint8_t keyless;		 /* peers that have no key file */
	uint64_t fingerprint[NODES_MAX]; /* of each peer's key file in its last handshake, or 0 */
};

struct key_acceptor {
	uint64_t promised, accepted; /* ballots; accepted is 0 for a file that was never proposed */
	uint64_t digest;	     /* of the accepted text */
	uint32_t serial, text_bytes;
};

struct key_peer {
	struct key_acceptor state;
	uint64_t instance, stamp; /* of its latest message, to be echoed */
	uint64_t echo_ns;	  /* `state` is from no earlier than this */
	uint64_t confirmed_ns;	  /* it had no newer revision at that time */
	uint64_t heard_ns, sent_ns;
	uint64_t manual_since_ns; /* it has been running without this protocol since then */
	uint32_t wanted_offset, use_cursor;
	uint8_t secret[CRYPTO_SECRET_BYTES]; /* under which its latest message arrived */
	bool speaks;			     /* it takes part in this protocol */
	bool unsaved, wants, due;
};

struct key_sighting {
	uint64_t at_ns; /* 0: never */
	uint32_t ip;
};

struct key_sync {
	/* The caller reads these, and clears the two flags when it has acted on them. */
	struct keyring keys;
	struct key_acceptor own;
	bool changed; /* `keys` must be passed to the workers */
	bool unsaved; /* `keys` and the ballots must be stored durably */
	bool committed;
	uint64_t current_until_ns; /* clients may be served until then */
	uint64_t busy_until_ns;	   /* an exchange is in progress, so step frequently */

	uint8_t node;
	char text[KEYRING_TEXT_BYTES]; /* of `keys` */
	uint64_t now_ns, instance;
	struct crypto_generator generator;
	struct key_cluster cluster;
	struct key_peer peer[NODES_MAX];
	uint64_t ballot;		/* of this node's latest round */
	uint64_t round_ns;		/* earliest time for the next round */
	uint64_t changed_ns, commit_ns; /* when `own` last changed, and `committed` was set */
	struct {
		uint64_t digest; /* 0: nothing is being fetched */
		uint32_t bytes;
		uint8_t from;
		char text[KEYRING_TEXT_BYTES];
	} fetch;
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
 * One step consists of key_sync_begin, key_sync_receive for each message, key_sync_advance, acting
 * on the flags, and key_sync_output for each peer. now_ns must not be 0.
 *
 * `file` is the node's key file, or NULL if that is invalid. It is proposed for as long as it is
 * KEY_NEWER. key_sync_output returns false if no message is due.
 */
void key_sync_begin(struct key_sync *s, const struct key_cluster *cluster, uint64_t now_ns);
void key_sync_receive(struct key_sync *s, uint8_t from, const struct key_mail *mail);
void key_sync_advance(struct key_sync *s, const struct keyring *file);
bool key_sync_output(struct key_sync *s, uint8_t to, struct key_mail *ret_mail);

/* Returns the bitmap of the running peers that do not take part, because they have no key file. */
uint8_t key_sync_manual(const struct key_sync *s);

/* Records a request to this node under a client's previous secret. */
void key_sync_old_use(struct key_sync *s, uint16_t principal, uint32_t ip);

/* Fills the fields that concern neither the process nor the node's key file. */
void key_sync_status(const struct key_sync *s, struct key_status *status);

#endif
