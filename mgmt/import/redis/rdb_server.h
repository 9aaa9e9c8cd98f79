/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rdb_server.h: serves an RDB file from a temporary redis-server or valkey-server, or from the
 * program in CAIRN_REDIS_SERVER. The server listens only on a Unix socket in a private directory
 * and never saves. Both disappear even if this process is killed.
 */
#ifndef CAIRN_MGMT_KV_RDB_SERVER_H
#define CAIRN_MGMT_KV_RDB_SERVER_H

#include "mgmt/formats/kv_reader.h"
#include "mgmt/import/redis/redis_url.h"

#define RDB_SERVER_VERSION_BYTES 16u

struct rdb_server {
	/* Set by the caller. */
	const char *program; /* the only server to try, or NULL */
	bool is_strict;	     /* validate the encoding of every value while loading */
	bool keeps_expired;  /* if is_relaxed results: later writes may extend the keys' TTLs */

	bool is_relaxed;  /* Valkey has read a later format, which it would refuse by default */
	bool is_log;	  /* the input is loaded as an append-only file, in which no key expires */
	const char *name; /* of the input, for messages */
	pid_t server, cleaner;
	int directory, data, log;
	int lifeline;	  /* the cleaner removes the directory when all copies of this are closed */
	int kill_pipe[2]; /* closing the write end kills the server's process group */
};

/*
 * Load the input, of which the reader has buffered the start, and set the address in *url. Returns
 * an exit code. Prints any error, unless a signal was caught. Always call rdb_server_stop() later.
 */
int rdb_server_start(struct rdb_server *s, const char *name, const struct kv_reader *input,
		     struct redis_url *url);

/*
 * Like rdb_server_start(), for a file that holds an RDB file, commands, or one after the other. No
 * key expires until all are loaded.
 */
int rdb_server_replay(struct rdb_server *s, const char *name, int fd, bool prefers_valkey,
		      struct redis_url *url);
void rdb_server_stop(struct rdb_server *s);

/*
 * Fill `out` with the program's release, such as "9.1.0", or with "" if it is not Valkey or cannot
 * be run. NULL selects the program that rdb_server_start() would use for a file from Valkey.
 */
void rdb_server_valkey_version(const char *program, char out[RDB_SERVER_VERSION_BYTES]);

/* Return a nameless file in the temporary directory, or -1 with errno set. */
int rdb_server_temporary_file(void);

/* Print that a temporary file failed with errno, and return the exit code. */
int rdb_server_fail_temporary(void);

#endif
