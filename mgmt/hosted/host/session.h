/* SPDX-License-Identifier: Apache-2.0 */
/*
 * session.h: tracks the state of a client's connection that affects a read, which is its user,
 * protocol and database. Another connection that sends the same setup commands gets the same
 * replies. A session that has any other state, or whose state is uncertain, is private.
 *
 * Commands and their replies are numbered from 0.
 */
#ifndef CAIRN_MGMT_HOSTED_HOST_SESSION_H
#define CAIRN_MGMT_HOSTED_HOST_SESSION_H

#include "mgmt/hosted/host/framer.h"
#include "mgmt/redis/resp/buffer.h"

#define SESSION_SETUP_BYTES 512u

/* Zero it first, and free `setup` last. */
struct session {
	struct buffer setup; /* every AUTH, HELLO and SELECT so far */
	uint32_t setup_count;
	uint64_t stable_from; /* the number after the last command that changes the state */
	uint64_t setups;      /* bit N is set if command stable_from - 1 - N changes the state */
	uint64_t reads_from;  /* the number after the last command that is not a simple read */
	uint64_t doubtful; /* the number after a CLIENT command that has not been refused, or 0 */
	bool in_transaction, is_private;
};

/* `input` ends with the command that `f` describes, but may lack its start. */
void session_take_command(struct session *s, uint64_t number, const struct framer *f,
			  struct text input);
void session_take_error(struct session *s, uint64_t number);

/* Return the user's name, which is valid until the next command, or "" if it is uncertain. */
struct text session_user(const struct session *s);

/* Return true if another connection can execute all commands from the first unanswered one on. */
bool session_can_share(const struct session *s, uint64_t first);

#endif
