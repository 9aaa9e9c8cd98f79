/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cairnutil.h: what the sources of cairnutil share: exit codes (the contract of
 * docs/reference/error-codes.md), options, and one failure printed in one form.
 */
#ifndef CAIRN_MGMT_CAIRNUTIL_CAIRNUTIL_H
#define CAIRN_MGMT_CAIRNUTIL_CAIRNUTIL_H

#include <stdbool.h>
#include <stdint.h>

#include "replication/core/types.h"

#define WAL_BYTES_MIN (8ull << 20) /* of each stream */

#define CAIRNUTIL_RUNBOOK "docs/guides/disaster-recovery.md"

enum cairnutil_exit {
	CAIRNUTIL_DONE = 0,
	CAIRNUTIL_FAILED = 1, /* or damaged */
	CAIRNUTIL_USAGE = 2,
	CAIRNUTIL_NOT_FOUND = 3,
	CAIRNUTIL_DENIED = 4,
	CAIRNUTIL_CONFLICT = 5, /* already formatted, or in use */
};

struct cairnutil_options {
	const char *data;
	const char *config;
	const struct config *settings; /* of that file, or NULL */
	const char *engine;  /* NULL: of the configuration, else hermes */
	const char *confirm; /* recover: the cluster's name, typed */
	const char *backup;  /* verify, inspect: of a backup, not of a data folder */
	const char *until;   /* get, join, verify --restore */
	bool json, join, witness, unsafe, outdated, yes, no_copy, restore, salvage;
	uint64_t cluster, node, shards, streams, wal_bytes, versions_above;
	bool has_cluster, has_node, has_shards, has_streams, has_wal_bytes, has_versions_above;
	uint64_t load_as_of_ms; /* format */
	bool has_load_as_of;
	const char *folder[NODES_MAX + 1]; /* inspect: each --data; the last one is data, too */
	const char *file[NODES_MAX + 1];   /* inspect, recover: reports on nodes */
	uint32_t folder_count, file_count;
	const char *const *name; /* join, verify --restore: all arguments */
	uint32_t name_count;
	const char *device[WORKERS_MAX]; /* format: by stream; none: files */
	uint32_t device_count;
	const char *merge[NODES_MAX * WORKERS_MAX]; /* recover: other logs or data directories */
	uint32_t merge_count;
};

/*
 * cairnutil_fail: prints id (of docs/reference/error-codes.md), text and cure to stderr; returns
 * code.
 */
int cairnutil_fail(enum cairnutil_exit code, const char *id, const char *cure, const char *format,
		   ...) __attribute__((format(printf, 4, 5)));

/* The commands; each returns the exit code. */
int cairnutil_format(const struct cairnutil_options *o);
int cairnutil_inspect(const struct cairnutil_options *o);
int cairnutil_verify(const struct cairnutil_options *o);
int cairnutil_recover(const struct cairnutil_options *o);
int cairnutil_rejoin(const struct cairnutil_options *o);

/*
 * cairnutil_check_device: it may become a log: a block device that nobody uses, and that holds
 * nothing. 0, and which one it is; or an exit code after saying why not. cairnutil_blank_device: it
 * is none any more.
 */
int cairnutil_check_device(const char *device, uint64_t *ret_number);
void cairnutil_blank_device(const char *device);

/*
 * cairnutil_look: what inspect finds in a data folder. cairnutil_compare: inspect of several nodes'
 * folders and reports. Exit codes.
 */
struct report;
int cairnutil_look(const char *data, struct report *ret_report);
int cairnutil_compare(const struct cairnutil_options *o);

/* cairnutil_open_log: blockdev_file_open, waiting briefly for the lock of a killed process. */
struct blockdev;
int cairnutil_open_log(const char *path, bool read_only, struct blockdev **ret_dev);

/* cairnutil_backup: verify, or inspect (all), of a backup. */
int cairnutil_backup(const struct cairnutil_options *o, bool all);

/* cairnutil_rehearse: verify --restore. cairnutil_join, _get: the commands. */
int cairnutil_rehearse(const struct cairnutil_options *o);
int cairnutil_join(const struct cairnutil_options *o);
int cairnutil_get(const struct cairnutil_options *o);

#endif
