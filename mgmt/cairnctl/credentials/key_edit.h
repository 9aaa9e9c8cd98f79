/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Finds, locks and rewrites the key file for the keys and client commands. The local node proposes
 * the rewritten file to the cluster (mgmt/credentials/key_sync.h). If the user may not read the
 * file, cairnd reads and writes it instead.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_CREDENTIALS_KEY_EDIT_H
#define CAIRN_MGMT_CAIRNCTL_CREDENTIALS_KEY_EDIT_H

#include <limits.h>

#include "mgmt/cli/args.h"
#include "mgmt/credentials/key_file.h"
#include "mgmt/status/status_set.h"

struct key_edit {
	const struct ctl_call *call;
	char path[PATH_MAX];
	json_t *sockets;	   /* of the local nodes that use the file; none with --file */
	char state_path[PATH_MAX]; /* the cluster's revision on the first of them, or "" */
	bool file_is_stale; /* that node reports that the file is not the cluster's revision */
	bool mixed;	    /* a running peer has no key file, or no revision was reported */
	bool replicated;    /* the node has stored a revision of the cluster */
	struct keyring keys, before;
	uint64_t incoming; /* fingerprint of the file being installed, or 0 during an edit */
};

/* All functions print their errors and return an exit code. */
int key_edit_fail(const struct problem *p);

/*
 * key_edit_locate finds the file and locks its directory until the process exits. key_edit_read
 * also calls key_edit_load. key_edit_begin prepares a change: it first waits for the outcome of any
 * earlier one, and returns CTL_EXIT_UNKNOWN if there is none. There is one key_edit per process.
 */
int key_edit_locate(const struct ctl_call *call, struct key_edit **ret_edit);
int key_edit_read(const struct ctl_call *call, struct key_edit **ret_edit);
int key_edit_begin(const struct ctl_call *call, struct key_edit **ret_edit);

/*
 * Loads the cluster's revision, or the file if that is newer or the only one available. `before`
 * is always the cluster's revision if that is available. Returns 0, or -EINVAL and sets *p.
 */
int key_edit_load(struct key_edit *e, struct problem *p);

/* Returns a new set with the status of each local node. */
const struct status_set *key_edit_ask(const struct key_edit *e);

/* Returns a new array with a row for each node: "node" and its key file's "state". */
json_t *key_edit_nodes(const struct key_edit *e);

/* Fails unless all nodes are using the loaded or incoming file, or --force or --file was given. */
int key_edit_require_agreement(const struct key_edit *e);

/*
 * Saves the keys, and waits until they are in force throughout the cluster. After CTL_EXIT_UNKNOWN
 * they may still take effect. After any other failure they never do.
 */
int key_edit_commit(struct key_edit *e);

#endif
