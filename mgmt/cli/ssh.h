/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Runs cairnctl on other machines through `cairnctl --host`, with one SSH connection per machine.
 * For one thread only, except for ssh_command.
 */
#ifndef CAIRN_MGMT_CLI_SSH_H
#define CAIRN_MGMT_CLI_SSH_H

#include <stdbool.h>

#define SSH_WORDS_MAX 16u
#define SSH_ARGV_MAX  (SSH_WORDS_MAX + 4u)

/*
 * Fills argv with the command that runs `cairnctl WORDS` on the host, or here if host is NULL.
 * Start it with chosen_export.
 */
void ssh_command(const char *cairnctl, const char *host, const char *const *words,
		 const char *argv[SSH_ARGV_MAX]);

/*
 * Returns true if ssh_share cannot disturb the user's setup for this host: the SSH command is
 * OpenSSH itself, and neither its configuration nor ssh_share shares connections already.
 */
bool ssh_may_share(const char *host);

/*
 * Makes later commands share their connections, by adding options to the SSH command. The
 * connections close when this process ends, even by a signal. Further calls have no effect.
 */
void ssh_share(void);

/* Returns CAIRN_SSH without the options of ssh_share, or NULL if it is not set. */
const char *ssh_user_command(void);

/* Closes the shared connections, so that the next commands log in again. */
void ssh_disconnect(void);

/* Between these calls, each command opens a new connection, whatever the user's configuration. */
const char *ssh_suspend_sharing(void);
void ssh_resume_sharing(const char *saved);

#endif
