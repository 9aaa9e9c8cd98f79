/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Prepares a single-node cluster with new log files in a temporary directory. node_start
 * (mgmt/dataplane/node.h) can then run it in this process, as cairn-dataplane does.
 */
#ifndef CAIRN_TESTS_ONE_NODE_H
#define CAIRN_TESTS_ONE_NODE_H

#include "mgmt/common/config.h"

struct one_node {
	char dir[64];
	struct config config; /* the caller may change it before starting the node */
};

/*
 * one_node_make creates a directory in `parent` with one log per worker. It returns 0 or a negative
 * errno. Even after a failure, call one_node_remove to delete the directory.
 */
int one_node_make(struct one_node *n, const char *parent, uint16_t workers, uint16_t shards,
		  uint64_t log_bytes);
void one_node_remove(const struct one_node *n);

#endif
