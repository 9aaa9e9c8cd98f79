/* SPDX-License-Identifier: Apache-2.0 */
/*
 * compare.h: checks the standbys against the owner, and repairs them (docs/design/hosted.md).
 *
 * A pass visits all data in short steps. Each step is a script on the owner's server, which puts a
 * digest of what it read into the replication stream. Every standby's server computes the digest
 * at the same offset, and fails that command if the two differ. The owner then stores a snapshot,
 * from which the standby starts again.
 */
#ifndef CAIRN_MGMT_HOSTED_HOST_COMPARE_H
#define CAIRN_MGMT_HOSTED_HOST_COMPARE_H

#include "mgmt/hosted/host/link.h"
#include "mgmt/hosted/owner.h"

struct host;

enum compare_stage {
	COMPARE_IDLE,
	COMPARE_PAUSE,	 /* between two steps */
	COMPARE_STEP,	 /* waiting for the script's reply */
	COMPARE_BARRIER, /* waiting for the last digest to commit */
	COMPARE_RESULTS, /* waiting for the standbys to apply it */
};

/* Only the owner uses it. */
struct compare {
	enum compare_stage stage;
	struct link link;
	struct buffer channel, cursor; /* the script's arguments */
	uint64_t started_ns, due_ns; /* of the latest pass, and of the next pass, step or timeout */
	uint64_t round;		     /* of hold.h; it follows the latest step */
	uint64_t end;		     /* the log's position after the latest pass */
	uint8_t request;	     /* the definition's compare_request when that pass started */
	bool is_requested;	     /* an operator is waiting for it */
	bool is_greeting;	     /* the next reply is not the script's */
	uint8_t expected;	     /* the standbys that were ready then */
	uint8_t differing;	     /* the nodes that have reported a difference since then */
	struct hosted_comparison result;

	uint64_t needed;    /* a repair needs a snapshot at this position or later */
	uint64_t repaired;  /* the position of the latest such snapshot */
	uint8_t repairable; /* the nodes that differ at or before it */
	uint64_t repair_ns; /* no further repair starts earlier */
	uint64_t repairs;
};

/* Call this when the host has become the log's writer. */
void compare_start(struct host *h);

void compare_tick(struct host *h);
void compare_step(struct host *h);

/* Return true if compare_step() can proceed without waiting. */
bool compare_has_work(const struct host *h);

#endif
