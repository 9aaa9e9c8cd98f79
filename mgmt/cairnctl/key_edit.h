/* SPDX-License-Identifier: Apache-2.0 */
/* Finds, locks and rewrites the key file for the keys and client commands. */
#ifndef CAIRN_MGMT_CAIRNCTL_KEY_EDIT_H
#define CAIRN_MGMT_CAIRNCTL_KEY_EDIT_H

#include <limits.h>

#include "mgmt/cli/args.h"
#include "mgmt/common/key_file.h"

struct key_edit {
	const struct ctl_call *call;
	char path[PATH_MAX];
	json_t *sockets; /* of the local nodes that use the file; none with --file */
	struct keyring keys;
	uint64_t incoming; /* fingerprint of the file being installed, or 0 during an edit */
};

/* All functions print their errors and return an exit code. */
int key_edit_fail(const struct problem *p);

/*
 * key_edit_locate finds the file and locks its directory until the process exits. key_edit_begin
 * also loads it. There is one key_edit per process.
 */
int key_edit_locate(const struct ctl_call *call, struct key_edit **ret_edit);
int key_edit_begin(const struct ctl_call *call, struct key_edit **ret_edit);

/* Returns a new array with a row for each node: "node" and its key file's "state". */
json_t *key_edit_nodes(const struct key_edit *e);

/* Fails unless all nodes are using the loaded or incoming file, or --force or --file was given. */
int key_edit_require_agreement(const struct key_edit *e);

/* Saves the keys, waits for the local nodes to adopt them, and lists the nodes that lack them. */
int key_edit_commit(struct key_edit *e);

#endif
