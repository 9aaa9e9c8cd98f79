/* SPDX-License-Identifier: Apache-2.0 */
/*
 * admin.h: the connection on which the host monitors its server, and keeps the server's memory
 * limits and users up to date.
 */
#ifndef CAIRN_MGMT_HOSTED_HOST_ADMIN_H
#define CAIRN_MGMT_HOSTED_HOST_ADMIN_H

#include "mgmt/common/problem.h"
#include "mgmt/hosted/host/link.h"
#include "mgmt/hosted/host/users.h"
#include "mgmt/hosted/host/writers.h"
#include "mgmt/hosted/owner.h"

#define ADMIN_NO_MEMORY 1u /* a memory limit at which the server refuses all new data */

struct host;

/* From the latest reply to INFO. */
struct admin_info {
	char server[HOSTED_SERVER_BYTES]; /* empty before the first reply */
	uint32_t release;		  /* as in writers.h */
	uint64_t published_release;	  /* as in struct hosted_owner */
	uint64_t memory_bytes, resident_bytes, keys, evicted_keys, blocked;
	bool has_loaded;      /* it has finished loading the snapshot */
	uint64_t offset;      /* what it has applied as a replica */
	uint64_t rejections;  /* commands from the log that failed */
	uint64_t write_us;    /* time in write commands, until a client resets the statistics */
	uint64_t data_errors; /* those that failed with WRONGTYPE or DIVERGED */
};

/* The server's settings that can change. */
struct admin_limits {
	uint64_t memory_bytes;
	uint8_t eviction;
	uint16_t keyspace_events;
};

enum admin_job {
	ADMIN_IDLE,
	ADMIN_INFO,
	ADMIN_NAMES,
	ADMIN_LIMITS,
	ADMIN_USERS,
	ADMIN_FREEZE,
	ADMIN_COMMAND, /* of admin_send() */
};

struct admin {
	struct link link;
	struct admin_info info;
	enum admin_job job;
	bool was_refused;	      /* the job met a running script, and must be repeated */
	uint64_t info_ns;	      /* when the next INFO is due */
	uint64_t waiting_ns;	      /* since when the server has not served a job, or 0 */
	bool wants_freeze, is_frozen; /* a frozen server does not change its data */
	uint64_t idle_ns, tick_ns, cpu_ns;
	uint64_t write_ns; /* the total of info.write_us */

	struct admin_limits limits, next_limits; /* those in effect, or zeros, and the job's */
	struct users users;
	struct buffer reply;	       /* ADMIN_NAMES: the list of commands */
	struct buffer installed, next; /* values of USERS_KEY */
	bool has_users, has_next;      /* those values are valid */
	uint64_t revision;	       /* cluster.users_revision of the later of those values */
	bool has_password;	       /* users_have_password(installed) */
	struct buffer names; /* ADMIN_USERS: a field per command, empty if it cannot fail */
	size_t names_at;
	struct problem problem; /* about a user */
};

/* Connect once the server listens, start jobs, and fail if the server hangs. */
void admin_tick(struct host *h);
void admin_step(struct host *h);

/* Start the next job without waiting for a tick, and INFO if no other is due. */
void admin_hurry(struct host *h);

/*
 * Send an inline command whose reply does not matter. Returns false if the connection is in use.
 * The host fails if the server rejects the command, except during a long script.
 */
bool admin_send(struct host *h, const char *command);

/* Return true if the server has loaded its snapshot and has its limits and users. */
bool admin_is_ready(const struct admin *a);

/* Return true if the server has the users that the host has last read. */
bool admin_has_latest_users(const struct host *h);

/* Return for how long a command or script has kept the server from serving the host. */
uint64_t admin_busy_ns(const struct host *h);

/* Return the size of the largest value that the server accepts. */
uint64_t admin_value_bytes_max(const struct host *h);

#endif
