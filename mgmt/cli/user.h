/* SPDX-License-Identifier: Apache-2.0 */
/*
 * user.h: the user's terminal and files, which are elsewhere when a command was sent here from
 * another machine (remote_serve.h). Everything that a command line names as a file of the user's
 * goes through here; standard output and error do so by themselves.
 */
#ifndef CAIRN_MGMT_CLI_USER_H
#define CAIRN_MGMT_CLI_USER_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

/* What is known of an input whose whole file was looked at where it lies (kv_source.h). */
#define CTL_INPUT_LOOKED  0x1u
#define CTL_INPUT_CRLF	  0x2u
#define CTL_INPUT_COLUMNS 0x4u

/* How to reach a user who is elsewhere. Each returns a negative errno when it fails. */
struct user_far {
	int (*open)(const char *path, uint32_t *ret_known); /* a descriptor */
	int (*append)(const char *path, FILE **ret_file);
	int (*reason)(void); /* errno that ended the input there; 0: none */
	uint32_t terminals;  /* bitmap, by descriptor */
	uint32_t columns;    /* of that terminal */
};

/* user_is_far: from now on; far stays the caller's. */
void user_is_far(const struct user_far *far);

/* Return true if the command was sent from another machine. */
bool user_is_remote(void);

/*
 * user_open: a file to read, "-" for standard input; a descriptor, or -1 and errno. One in the
 * life of a command. known: CTL_INPUT_*; 0 for a user who is here.
 */
int user_open(const char *path, uint32_t *ret_known);

/* user_append: a file to append to; NULL and errno. One in the life of a command. */
FILE *user_append(const char *path);

/* user_errno: why reading failed: there, if the user is elsewhere; else error. */
int user_errno(int error);

/* user_is_terminal: standard input, output or error is one, where the user is. */
bool user_is_terminal(int fd);

/* user_columns: of a terminal elsewhere; 0: it is here, or there is none. */
uint32_t user_columns(void);

#endif
