/* SPDX-License-Identifier: Apache-2.0 */
/* What the dataplane reports to cairnd about the cluster's key file. It contains no secret. */
#ifndef CAIRN_MGMT_CREDENTIALS_KEY_STATUS_H
#define CAIRN_MGMT_CREDENTIALS_KEY_STATUS_H

#include "dataplane/auth/keyring.h"
#include "dataplane/telemetry/seqlock.h"

#define KEY_STATUS_FILE "keys.status" /* in the runtime directory: struct key_status_region */

/* How the file in [cluster] keys relates to the cluster's revision. */
enum key_file_state {
	KEY_FILE_CURRENT,
	KEY_FILE_PENDING,   /* it is newer, and is being proposed */
	KEY_FILE_OUTDATED,  /* it is older, and is about to be rewritten */
	KEY_FILE_READ_ONLY, /* it is older, and cannot be rewritten */
	KEY_FILE_DIVERGED,  /* it is ignored, because it could undo a change */
	KEY_FILE_INVALID,
};

/* The latest request, at any node, under a client's previous secret. */
struct key_use {
	uint32_t ip, age_ms;
	uint16_t principal, unused;
};

struct key_status {
	int32_t pid;
	uint32_t serial;
	struct keyring_revision file; /* as last read */
	uint8_t file_state;	      /* enum key_file_state */
	bool file_included;	      /* the node's revision is the file or descends from it */
	bool committed;		      /* a majority of the voters has stored the node's revision */
	bool settled;		      /* no node serves named clients by an older revision */
	bool outdated;		      /* the node has been refusing named clients for some time */
	bool unsaved;		      /* the revision cannot be written to the data directory */
	uint8_t lacking;	      /* bitmap: nodes that are not known to have the revision */
	uint8_t manual;		      /* bitmap: nodes that have no key file */
	uint32_t use_count;
	struct key_use use[KEYRING_CLIENTS_MAX];
};

struct key_status_region {
	_Atomic uint32_t version;
	_Atomic uint64_t words[SEQLOCK_WORDS(struct key_status)];
};

#endif
