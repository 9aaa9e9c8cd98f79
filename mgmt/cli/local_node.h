/* SPDX-License-Identifier: Apache-2.0 */
/* Explains why no cairnd responds on a configured machine or an appliance. */
#ifndef CAIRN_MGMT_CLI_LOCAL_NODE_H
#define CAIRN_MGMT_CLI_LOCAL_NODE_H

#include <stdbool.h>

#define LOCAL_NODE_TEXT_BYTES 256u

struct local_node_diagnosis {
	char text[LOCAL_NODE_TEXT_BYTES]; /* one line */
	const char *cure;		  /* static */
};

/* Returns false if nothing indicates that this machine should run a node. */
bool local_node_diagnose(struct local_node_diagnosis *ret_diagnosis);

#endif
