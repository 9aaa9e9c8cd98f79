/* SPDX-License-Identifier: Apache-2.0 */
/* The state of the expirer (lease_expirer.c), which lease_check.c also examines. */
#ifndef CAIRN_DATAPLANE_CLIENT_LEASE_EXPIRER_PRIV_H
#define CAIRN_DATAPLANE_CLIENT_LEASE_EXPIRER_PRIV_H

#include "dataplane/client/core/lease/lease_expirer.h"
#include "dataplane/client/core/lease/lease_priv.h"

#define LEASE_CHECKS_MAX 32u /* in flight */

/* What the expirer knows of one lease. */
struct tracked {
	struct tracked *next; /* in its bucket */
	TAILQ_ENTRY(tracked) link;
	uint64_t id, ttl_ns, due_ns;
	struct op_ts timer;	  /* its version at the last check */
	uint64_t renewed_probe;	  /* the expirer's `probes` when it first read that version */
	uint64_t read_ns, age_ns; /* when the last check read the timer, and its age then */
	uint64_t resumed_ns;	  /* when the age last revealed a pause of this machine, or 0 */
	uint64_t gone_ns;	  /* when its timer was first found absent, or 0 */
	uint8_t aborts;		  /* passed from each check's task to the next */
	bool is_queued, is_checked;
	bool has_expired; /* this expirer has deleted its timer, or tried to */
	bool is_overdue;  /* its holder knows that it has lost its locks */
};

struct lease_table {
	struct tracked **buckets;
	uint32_t bucket_count;
};

struct lease_expirer {
	struct lease_task task; /* probes, or stands by */
	struct lease_task *watcher;
	uint64_t tick_ns, idle_ns;
	uint32_t id;
	uint8_t record[8], next_record[8]; /* as last written, and in the probe in flight */
	bool is_dormant, is_active, is_synced;

	struct op_ts seen;    /* the record's version, as a standby has last read it */
	uint64_t seen_ns;     /* since when it has had that version */
	uint64_t probes;      /* successful ones; they are sent at least a tick apart */
	uint64_t sent_ns;     /* of the probe in flight */
	uint64_t probed_ns;   /* when the last successful probe was sent */
	uint64_t answered_ns; /* for a standby: a time before the last probe that it has seen */
	uint64_t calm_ns;     /* from the last long outage to that probe, or less */
	uint64_t stall_ns, outage_ns; /* the end of the last one */
	uint64_t busy_ns;	      /* when it last had a lease */

	struct lease_table table;
	struct lease_table former; /* the last complete table, until `table` is complete again */
	uint32_t checks;
	TAILQ_HEAD(, tracked) due;
	struct lease_expirer_counts counts;
};

#endif
