/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The cluster that this command addresses, and how it gets there. The value starts as a copy of the
 * environment variables, and target_resolve then narrows it to one cluster. The environment itself
 * never changes, so a user's command inherits it as the user has set it.
 */
#ifndef CAIRN_MGMT_CLI_CHOSEN_H
#define CAIRN_MGMT_CLI_CHOSEN_H

/* A field is NULL if it is not set, and never empty. Its text must last until the process exits. */
struct chosen {
	const char *context;	/* CAIRN_CONTEXT */
	const char *host;	/* CAIRN_HOST */
	const char *endpoints;	/* CAIRN_ENDPOINTS */
	const char *socket;	/* CAIRN_SOCKET */
	const char *lab;	/* CAIRN_LAB_DIR */
	const char *credential; /* CAIRN_KEY */
	const char *ssh;	/* CAIRN_SSH */
};

/* Only the main thread may change the value, and it must make the first call. */
struct chosen *chosen_cluster(void);

/*
 * The process_options.prepare of a child that is part of Cairn or runs $CAIRN_SSH. It passes the
 * value on in the child's environment.
 */
int chosen_export(const void *unused);

#endif
