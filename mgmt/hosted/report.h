/* SPDX-License-Identifier: Apache-2.0 */
/*
 * report.h: the interface between cairnd and cairn-host.
 *
 *   cairn-host --config FILE --name NAME
 *
 * Signals:
 *   SIGTERM, SIGINT   hand the database over if this node owns it, then exit with CTL_EXIT_OK
 *   SIGHUP            do the same and exit with CTL_EXIT_RESTART, if the node's settings, the
 *                     binary or the server program have changed
 *
 * Exit codes:
 *   CTL_EXIT_OK        stopped by a signal, or the database has been deleted
 *   CTL_EXIT_RESTART   start it again immediately; this is how a former owner becomes a standby
 *   CTL_EXIT_FAILED    start it again after a delay; HOSTED_FILE_ERROR holds the problem
 *   CTL_EXIT_USAGE     the command line or the configuration file is invalid
 */
#ifndef CAIRN_MGMT_HOSTED_REPORT_H
#define CAIRN_MGMT_HOSTED_REPORT_H

#include "dataplane/telemetry/seqlock.h"
#include "mgmt/hosted/owner.h"

/* Files in the runtime directory. %s is the name of the database. */
#define HOSTED_FILE_LOCK      "hosted-%s.lock"	 /* like CTL_FILE_REDIS_LOCK */
#define HOSTED_FILE_ERROR     "hosted-%s.error"	 /* like CTL_FILE_REDIS_ERROR; also while it runs */
#define HOSTED_FILE_REPORT    "hosted-%s.stats"	 /* struct hosted_report_region */
#define HOSTED_FILE_DIRECTORY "hosted-%s.server" /* private; holds the server's socket */

#define HOSTED_REPORT_MAGIC 0x315453484e524143ull
#define HOSTED_REPORT_BYTES 1008u
#define HOSTED_SKEW_MS	    1000 /* a larger clock difference is reported as a problem */

/* The two processes may run different releases, so add fields only at the end. */
struct hosted_report {
	uint32_t role;	       /* enum hosted_role */
	uint32_t owner_node;   /* HOSTED_NO_NODE if there is no live owner */
	uint32_t standbys;     /* the owner's bitmap of the nodes that are ready to take over */
	uint32_t is_listening; /* 1 if this host is the owner and all its listeners are open */
	uint32_t cut_off;      /* 1 if the host cannot reach the cluster */
	int32_t server_pid;
	char server[HOSTED_SERVER_BYTES]; /* such as "valkey 9.1.0"; empty until it has started */
	uint64_t epoch;			  /* the number of elections since creation */
	int64_t skew_ms;		  /* this node's clock minus the owner's */
	uint64_t lag_ms;  /* standby: age of the log's end that its server has applied */
	uint64_t busy_ms; /* how long a command or script has occupied the server */
	uint64_t certificate_expires_s; /* Unix time, or 0 without TLS */

	/* Read from the server once per second. */
	uint64_t memory_bytes, memory_bytes_max, resident_bytes, keys, blocked_connections;

	/* The owner's gauges. */
	uint64_t connections, connections_max;
	uint64_t log_bytes, log_entries; /* not yet trimmed */
	uint64_t snapshot_bytes;
	uint64_t snapshot_time_s; /* Unix time of this process's last snapshot, or 0 */

	/* The owner's counters, since the process started. */
	uint64_t accepted, rejected, commands, bytes_in, bytes_out;
	uint64_t refused_writes; /* OOM errors */
	uint64_t appended_bytes, snapshots;
	uint64_t throttled_ms; /* time in which commands waited for space in the log */
	uint64_t repairs;      /* of standbys that differed from the owner */
	uint64_t evicted_keys;

	uint64_t certificate_fingerprint; /* its first 64 bits, or 0 */
};

_Static_assert(sizeof(struct hosted_report) <= HOSTED_REPORT_BYTES, "a report must fit its slot");

/* Map it with region_map(), and read `word` with seqlock_read(). */
struct hosted_report_region {
	uint64_t magic;
	int32_t pid;
	_Atomic uint32_t seq;
	_Atomic uint64_t word[HOSTED_REPORT_BYTES / 8];
};

#endif
