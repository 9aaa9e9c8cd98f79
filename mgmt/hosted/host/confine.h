/* SPDX-License-Identifier: Apache-2.0 */
/*
 * confine.h: the sandbox of the server, which executes its clients' scripts. A compromised server
 * can damage its own database, but cannot read the node's secrets or reach the network.
 */
#ifndef CAIRN_MGMT_HOSTED_HOST_CONFINE_H
#define CAIRN_MGMT_HOSTED_HOST_CONFINE_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#define CONFINE_USER "cairn-hosted" /* if it does not exist, "nobody" is used */

struct confinement {
	const char *program; /* an absolute path */
	uint16_t port;	     /* the only TCP port to which the server may connect */
	bool changes_user;
	uid_t uid;
	gid_t gid;
};

/*
 * If the caller is root, choose an unprivileged user. Returns false if the server must remain root,
 * because the caller cannot change its user or that user cannot run the program.
 */
bool confine_choose_user(struct confinement *c);

/*
 * Confine the calling process before it executes the program. It changes its user and loses all
 * capabilities. Landlock, if available, lets it read only the system's programs and libraries, and
 * create nothing but a socket in its working directory. A seccomp filter refuses rarely used
 * system calls and all sockets except UNIX and TCP streams. Returns false with errno set.
 */
bool confine_self(const struct confinement *c);

#endif
