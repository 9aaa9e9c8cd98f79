/* SPDX-License-Identifier: Apache-2.0 */
/*
 * add_node.h: a new node for the cluster: for `node register`, `node replace` and `lab add`.
 */
#ifndef CAIRN_MGMT_CLI_ADD_NODE_H
#define CAIRN_MGMT_CLI_ADD_NODE_H

#include "mgmt/cli/args.h"

struct new_node {
	const char *name, *address;
	uint64_t node; /* NODES_MAX: the lowest free number */
	bool witness, learner;
	int replaces; /* -1: none */
};

/*
 * add_node: agrees on it and waits until it is a member. CTL_EXIT_OK, or an exit code after its
 * error.
 */
int add_node(const struct ctl_call *call, const struct new_node *add);

#endif
