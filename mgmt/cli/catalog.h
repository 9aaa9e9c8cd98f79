/* SPDX-License-Identifier: Apache-2.0 */
/* How cairnctl presents its command table: the overview and the hidden commands. */
#ifndef CAIRN_MGMT_CLI_CATALOG_H
#define CAIRN_MGMT_CLI_CATALOG_H

#include <stdbool.h>

/* A line of `cairnctl help`. */
struct catalog_topic {
	const char *heading; /* NULL continues the previous section */
	const char *words;   /* commands or groups; NULL ends the list */
	const char *summary;
};
extern const struct catalog_topic catalog_topics[];

/* Returns true if lists of commands omit this one. It still works and has its own help. */
bool catalog_is_hidden(const char *path);

#endif
