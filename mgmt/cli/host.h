/* SPDX-License-Identifier: Apache-2.0 */
/* Explains why no cairnd responds on a configured machine or an appliance. */
#ifndef CAIRN_MGMT_CLI_HOST_H
#define CAIRN_MGMT_CLI_HOST_H

#include <stdbool.h>

#define HOST_TEXT_BYTES 256u

struct host_word {
	char text[HOST_TEXT_BYTES]; /* one line */
	const char *cure;	    /* static */
};

/* Returns false if nothing indicates that this machine should run a node. */
bool host_look(struct host_word *ret_word);

#endif
