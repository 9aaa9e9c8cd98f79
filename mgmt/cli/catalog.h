/* SPDX-License-Identifier: Apache-2.0 */
/* The overview of cairnctl's commands. */
#ifndef CAIRN_MGMT_CLI_CATALOG_H
#define CAIRN_MGMT_CLI_CATALOG_H

/* A line of `cairnctl help`. */
struct catalog_topic {
	const char *heading; /* NULL continues the previous section */
	const char *words;   /* commands or groups; NULL ends the list */
	const char *summary;
};
extern const struct catalog_topic catalog_topics[];

#endif
