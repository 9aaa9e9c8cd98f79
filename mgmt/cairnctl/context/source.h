/* SPDX-License-Identifier: Apache-2.0 */
/* A source names a cluster. This module finds out whether two sources name the same one. */
#ifndef CAIRN_MGMT_CAIRNCTL_CONTEXT_SOURCE_H
#define CAIRN_MGMT_CAIRNCTL_CONTEXT_SOURCE_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

enum source_kind {
	SOURCE_NONE,	  /* the command needs no cluster, or its own option names one */
	SOURCE_CONTEXT,	  /* the value is the context's name */
	SOURCE_HOST,	  /* [USER@]NAME */
	SOURCE_ENDPOINTS, /* a list of endpoints */
	SOURCE_SOCKET,	  /* the path of a control socket */
	SOURCE_LAB,	  /* the lab's directory, which may not exist */
	SOURCE_NODE,	  /* the node of this machine; the value is "" */
};

enum source_origin { SOURCE_BY_OPTION, SOURCE_BY_VARIABLE, SOURCE_BY_DEFAULT };

/* Set the first three fields, and zero the rest. Strings that are returned belong to the pool. */
struct source {
	enum source_kind kind;
	enum source_origin origin;
	const char *value;

	bool was_read, was_queried;
	uint64_t cluster;  /* the ID, or 0 if it is unknown */
	bool is_copy;	   /* a lab for a backup, which has the ID of the original cluster */
	bool is_remote;	   /* from this machine, its addresses may lead to another cluster */
	json_t *addresses; /* an object whose keys are endpoints and control sockets */
};

enum source_verdict {
	SOURCE_SAME,
	SOURCE_DIFFERENT,
	SOURCE_FIRST_UNKNOWN, /* only the second source leads to a cluster */
	SOURCE_SECOND_UNKNOWN,
};

/* Contacts a cluster, for a few seconds at most, only if local files do not decide. */
enum source_verdict source_compare(struct source *first, struct source *second);

/* Returns the cluster's ID, or 0 if it is unknown. It may likewise contact the cluster. */
uint64_t source_cluster(struct source *s);

/* Returns the environment variable for this kind of source, or NULL. */
const char *source_variable(enum source_kind kind);

/* Returns a phrase such as "the context 'prod'". */
const char *source_describe(const struct source *s);

#endif
