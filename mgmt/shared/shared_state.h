/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The files through which cairnd and cairnctl use the register of the shared configuration, which
 * the dataplane runs (docs/design/provisioning.md). Only the node's user can access the two
 * that hold its text.
 */
#ifndef CAIRN_MGMT_SHARED_SHARED_STATE_H
#define CAIRN_MGMT_SHARED_SHARED_STATE_H

#include "mgmt/common/config.h"
#include "mgmt/credentials/paxos.h"

#define SHARED_STATE_FILE    "shared.state"	/* in the data directory */
#define SHARED_STATUS_FILE   "shared.status"	/* in the runtime directory */
#define SHARED_PROPOSAL_FILE "shared.proposal"	/* likewise */
#define SHARED_TEXT_BYTES    KEYRING_TEXT_BYTES /* with the terminator */
#define SHARED_PATH_BYTES    (CONFIG_PATH_BYTES + 32)

/* The contents of a state file or a proposal. */
struct shared_state {
	uint64_t cluster, promised, accepted;
	uint64_t base; /* of a proposal: the digest of the text that it replaces */
	char text[SHARED_TEXT_BYTES];
};

struct shared_status {
	uint64_t digest;	  /* of the node's text, or 0 unless that is committed */
	uint64_t confirmed_ns;	  /* clock_now_ns() at which the cluster had no newer text */
	uint32_t disk[NODES_MAX]; /* the members' disk IDs; 0 for none */
};

struct shared_status_region {
	_Atomic uint32_t version;
	_Atomic uint64_t words[SEQLOCK_WORDS(struct shared_status)];
};

const char *shared_state_path(const struct config *c, char out[SHARED_PATH_BYTES]);

/* Returns true if the node takes part in the register, even while its dataplane is stopped. */
bool shared_state_exists(const struct config *c);

/* Return 0 or a negative errno, which is -EBADMSG for a corrupt file. */
int shared_state_load(const char *path, struct shared_state *ret_state);
int shared_state_save(const char *path, const struct shared_state *state);

/* Returns false unless the node's text is committed, and was the newest at since_ns or later. */
bool shared_state_is_current(const struct config *c, uint64_t since_ns,
			     struct shared_status *ret_status);

#endif
