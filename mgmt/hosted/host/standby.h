/* SPDX-License-Identifier: Apache-2.0 */
/*
 * standby.h: follows the log, and takes it over when its writer has left. The host poses as its
 * server's primary, because only a replica applies commands exactly as they were executed: it
 * expires no keys and ignores the memory limit.
 */
#ifndef CAIRN_MGMT_HOSTED_HOST_STANDBY_H
#define CAIRN_MGMT_HOSTED_HOST_STANDBY_H

#include "mgmt/hosted/host/admin.h"

#define STANDBY_INSTANCE "node-%u" /* a host's name in the log */

struct host;

struct standby {
	struct socket listener; /* open until the server has asked for the data */
	struct link feed;
	bool is_authenticated, wants_data;
	bool has_snapshot;	  /* all of it has been queued for the server */
	bool is_writer;		  /* all records have been queued, and the log is ours */
	bool has_more;		  /* standby_step() stopped before the last event */
	struct text unqueued;	  /* the rest of the latest record */
	uint64_t start, position; /* of the snapshot, and after the latest record */
	uint64_t caught_up_ns;	  /* the server has applied what was committed at this time, or 0 */
	uint64_t awaited, awaited_ns; /* the log's end at a later time, until that is applied too */
	uint64_t
		diverged; /* the position at which the server first differed from the owner, or 0 */
	struct admin_info checked; /* the latest INFO whose failed commands have been judged */
	bool is_relaxed;	   /* the server tries to load snapshots of later releases */
	bool needs_validation;	   /* the snapshot waits until the server would validate it */
	bool validates;		   /* the server has been told to do so */
};

/* Listen for the server on the loopback interface. Returns the port, or a negative errno. */
int standby_listen(struct host *h);

void standby_tick(struct host *h);
void standby_step(struct host *h);

/* Return true if this host could take over without delay. */
bool standby_is_ready(const struct host *h);

/* Return true if the server may be blocked in a read, waiting for more of the snapshot. */
bool standby_starves_server(const struct host *h);

#endif
