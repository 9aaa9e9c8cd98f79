/* SPDX-License-Identifier: Apache-2.0 */
/*
 * child.h: the server process. It starts as an empty replica, stores nothing on disk and listens
 * only on a UNIX socket in a private directory. The kernel kills it when the host exits.
 */
#ifndef CAIRN_MGMT_HOSTED_HOST_CHILD_H
#define CAIRN_MGMT_HOSTED_HOST_CHILD_H

#include <sys/stat.h>

#include "mgmt/common/config.h"
#include "mgmt/hosted/host/link.h"

#define CHILD_SECRET_BYTES 33u /* 128 bits in hexadecimal, and a NUL */
#define CHILD_LINE_BYTES   256u

struct child_options {
	const struct config *config;
	const char *directory;
	uint16_t feed_port; /* on 127.0.0.1, where the host poses as the primary */
	uint64_t connections_max;
	int poll;
};

struct child {
	char program[CONFIG_PATH_BYTES];
	struct stat file; /* of the program, when it was started */
	pid_t pid;	  /* 0 if it is not running */
	bool is_root;	  /* its user could not be changed */
	int poll, directory, lifeline;
	char password[CHILD_SECRET_BYTES];	/* of the user USERS_INTERNAL */
	char feed_password[CHILD_SECRET_BYTES]; /* which the server sends to its primary */
	struct link output;
	char last_line[CHILD_LINE_BYTES]; /* the latest warning in its output */
};

/* Returns 0, or -EINVAL with *p set. */
int child_start(struct child *c, const struct child_options *options, struct problem *p);

/* Kill the server, and wait briefly for its end. */
void child_stop(struct child *c);

/* Copy the server's output to the host's log. */
void child_log(struct child *c);

/* If the server has ended, describe how in *p and return true. */
bool child_has_ended(struct child *c, struct problem *p);

/* Return a new non-blocking connection to the server, or a negative errno. */
int child_connect(const struct child *c);

/* Open a link and log in as USERS_INTERNAL. Returns false if the server does not accept it yet. */
bool child_open_link(const struct child *c, struct link *l);

uint64_t child_cpu_ns(const struct child *c);

/* Return true if the program's file has been replaced since it was started. */
bool child_is_outdated(const struct child *c);

#endif
