/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A Paxos register that holds one text (docs/design/authentication.md). Its acceptors are the
 * voters of the view service. Every message is encrypted and carries its sender's complete acceptor
 * state, so any message may be lost, duplicated or reordered.
 *
 * This code performs no I/O and reads no clock. One thread owns the structure.
 */
#ifndef CAIRN_MGMT_CREDENTIALS_PAXOS_H
#define CAIRN_MGMT_CREDENTIALS_PAXOS_H

#include "dataplane/base/key_board.h"
#include "replication/core/time_units.h"

#define PAXOS_CHUNK_BYTES  768u
#define PAXOS_HEARTBEAT_NS (250 * NSEC_PER_MSEC)
#define PAXOS_QUIET_NS	   NSEC_PER_SEC /* after this, a round or a silent peer is given up on */
#define PAXOS_LEASE_NS	   (3 * NSEC_PER_SEC) /* how long a majority's confirmation is valid */

/* The cluster as the view service sees it. The uint8_t fields are bitmaps of nodes. */
struct key_cluster {
	uint8_t voters, voters_old;	 /* voters_old is 0 unless the voters are changing */
	uint8_t peers;			 /* the other nodes of the cluster */
	uint8_t alive;			 /* peers from which the view service is receiving */
	uint8_t keyless;		 /* peers that have no key file */
	uint8_t members;		 /* Hermes: every write needs each of them; 0 with Raft */
	bool may_be_outdated;		 /* the voters are from a stale disk's log */
	uint64_t fingerprint[NODES_MAX]; /* of each peer's key file in its last handshake, or 0 */
};

struct paxos_acceptor {
	uint64_t promised, accepted; /* ballots; accepted is 0 for a file that was never proposed */
	uint64_t digest;	     /* of the accepted text */
	uint32_t serial, text_bytes;
};

struct paxos_peer {
	struct paxos_acceptor state;
	uint64_t instance, stamp; /* of its latest message, to be echoed */
	uint64_t echo_ns;	  /* `state` is from no earlier than this */
	uint64_t since_ns;	  /* when that process first reported `state` and `unsaved` */
	uint64_t state_instance;  /* the process that reported them */
	uint64_t confirmed_ns;	  /* it had no newer revision at that time */
	uint64_t heard_ns, sent_ns;
	uint32_t wanted_offset;
	uint8_t secret[CRYPTO_SECRET_BYTES]; /* under which its latest message arrived */
	bool speaks;			     /* it takes part in this protocol */
	bool unsaved, has_forgotten, wants, due;
};

struct paxos;

struct paxos_kind {
	const char *label; /* separates the encryption keys of different registers */
	/* Stores a peer's text with paxos_set_text, or returns false if it is malformed. */
	bool (*adopt)(struct paxos *s, const char *text, uint32_t bytes);
	/* Optional: write and read up to PAXOS_CHUNK_BYTES for a peer that has the same text. */
	uint32_t (*put_note)(struct paxos *s, uint8_t to, uint8_t *data);
	void (*on_note)(struct paxos *s, const uint8_t *data, uint32_t bytes);
	bool may_forget; /* an unsaved peer may have lost its state, so it confirms nothing */
};

struct paxos {
	const struct paxos_kind *kind;
	const struct credential *credential; /* the nodes' secrets */
	struct paxos_acceptor own;
	bool unsaved; /* the owner clears it when it has stored the text and ballots durably */
	/*
	 * The stored state may lack promises and votes. The owner sets this at startup, and
	 * paxos_relearn clears it. Until then, the node adopts newer texts, but does not vote,
	 * start a round or confirm a lease.
	 */
	bool has_forgotten;
	bool committed;
	uint8_t fenced; /* set by the owner: bitmap of the peers that it refuses until they catch up
			 */
	bool is_fenced; /* a peer with a newer text has done that to this node */
	uint64_t current_until_ns; /* PAXOS_LEASE_NS after a majority last had no newer text */
	uint64_t busy_until_ns;	   /* an exchange is in progress, so step frequently */

	uint8_t node;
	char text[KEYRING_TEXT_BYTES];
	uint64_t now_ns, instance;
	struct crypto_generator generator;
	struct key_cluster cluster;
	struct paxos_peer peer[NODES_MAX];
	uint64_t ballot;		/* of this node's latest round */
	uint64_t round_ns;		/* earliest time for the next round */
	uint64_t peer_changed_ns;	/* the latest since_ns of any peer */
	uint64_t changed_ns, commit_ns; /* when `own` last changed, and `committed` was set */
	struct {
		uint64_t digest; /* 0: nothing is being fetched */
		uint32_t bytes;
		uint8_t from;
		char text[KEYRING_TEXT_BYTES];
	} fetch;
};

/*
 * Initialises a zeroed register. `seed` has CRYPTO_SECRET_BYTES random bytes. The owner then sets
 * the credential, the stored text and the stored ballots.
 */
void paxos_init(struct paxos *s, const struct paxos_kind *kind, uint8_t node, const uint8_t *seed);

/* Call after changing s->text. Among texts with equal ballots, the highest serial wins. */
void paxos_set_text(struct paxos *s, uint32_t bytes, uint32_t serial);
uint64_t paxos_digest(const char *text, uint32_t bytes);

/* One step consists of the next seven calls, in this order. now_ns must not be 0. */

/* Returns true in the first step, and in the first after a pause. */
bool paxos_begin(struct paxos *s, const struct key_cluster *cluster, uint64_t now_ns);
void paxos_receive(struct paxos *s, uint8_t from, const struct key_mail *mail);

/* Starts to fetch the highest-ranking text of the peers. */
void paxos_catch_up(struct paxos *s);

/*
 * Clears has_forgotten, and sets `unsaved`, once the node holds everything that it may have voted
 * for. `abstaining` is the bitmap of the running peers that do not take part in the register.
 */
void paxos_relearn(struct paxos *s, uint32_t abstaining);

/*
 * `proposal` means that the owner has a successor to s->text. If the result is true, the owner must
 * set that text now. Without a proposal, this completes or repeats an unfinished round.
 */
bool paxos_run_round(struct paxos *s, bool proposal);

/* Detects a commit and renews the lease. The nodes in the bitmaps count without a message. */
void paxos_conclude(struct paxos *s, uint32_t voting, uint32_t confirming);

/* Returns false if no message is due. */
bool paxos_output(struct paxos *s, uint8_t to, struct key_mail *ret_mail);

/* Returns the bitmap of this node and the peers that it is exchanging messages with. */
uint32_t paxos_reachable(const struct paxos *s);
bool paxos_is_quorum(const struct paxos *s, uint32_t nodes);

/* Returns true if the peer has reported this node's text, or a higher-ranking one. */
bool paxos_has_caught_up(const struct paxos *s, uint8_t peer);

/* For an owner that must accept its text without a round. */
uint64_t paxos_next_ballot(const struct paxos *s);
void paxos_accept(struct paxos *s, uint64_t ballot);

#endif
