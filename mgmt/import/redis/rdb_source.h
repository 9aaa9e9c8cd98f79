/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rdb_source.h: the RDB data for `hosted create --from`, from a file or from a running server. A
 * temporary server loads the data first, so that a hosted database never gets a snapshot that its
 * servers cannot load. The functions that return an int return an exit code, and print any error
 * unless a signal was caught.
 */
#ifndef CAIRN_MGMT_IMPORT_REDIS_RDB_SOURCE_H
#define CAIRN_MGMT_IMPORT_REDIS_RDB_SOURCE_H

#include <sys/stat.h>

#include "mgmt/cli/args.h"
#include "mgmt/import/redis/redis_activity.h"
#include "mgmt/import/redis/redis_keepalive.h"

#define RDB_SOURCE_DATABASES 16u /* that a hosted server has */

struct rdb_source {
	int fd; /* of a regular file that holds the validated data, or -1 */
	uint64_t bytes;
	struct timespec modified;
	/* With --follow, and otherwise NULL: the link on which the server sends its later writes.
	 */
	struct redis_link *stream;
	uint64_t offset;		  /* the server's replication offset at which those start */
	uint64_t release;		  /* from redis_info_release() */
	struct redis_keepalive keepalive; /* stop it before using `stream` */
	struct redis_activity copied; /* of a server, at a time that the copy includes; or zeros */
};

/* Rejects options that do not apply to the given --from, or to its absence. */
int rdb_source_check_options(const struct ctl_call *call);

/*
 * Obtains and validates the data, which must fit in memory_bytes. `program` is the preferred server
 * for that, or NULL. Always call rdb_source_close afterwards.
 */
int rdb_source_open(struct rdb_source *s, const struct ctl_call *call, const char *program,
		    uint64_t memory_bytes);
void rdb_source_close(struct rdb_source *s);

/* Connects to the URL in --from and fetches INFO. Returns false after failing the link. */
bool rdb_source_connect(const struct ctl_call *call, struct redis_link *l, struct redis_info *info);

/* Queries the server on a new connection. `is_quiet` is as in struct redis_link. */
int rdb_source_read_activity(const struct ctl_call *call, bool is_quiet,
			     struct redis_activity *ret_activity);

/*
 * Writes the data of the server on an open link to the empty file `fd`, and rewinds that. Valkey
 * uses the format of the release `version`, or that of Redis 7.2 if it is empty.
 */
int rdb_source_fetch(struct redis_link *l, const char *version, int fd);

/* Returns false if the file has been modified since rdb_source_open. */
bool rdb_source_is_unchanged(const struct rdb_source *s);

#endif
