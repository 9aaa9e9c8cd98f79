/* SPDX-License-Identifier: Apache-2.0 */
/*
 * usage.h: counts and times one connection's commands by user (activity.h). A command lasts from
 * its arrival until its reply is released, so its time includes the wait for durability. Commands
 * that arrive together are timed together, and blocking commands are not timed.
 *
 * The user, name and database change only when the server has accepted the change. Of an opaque
 * dialog (dialog.h), only the bytes are counted.
 */
#ifndef CAIRN_MGMT_HOSTED_HOST_USAGE_H
#define CAIRN_MGMT_HOSTED_HOST_USAGE_H

#include "dataplane/telemetry/activity.h"
#include "mgmt/hosted/host/framer.h"
#include "mgmt/redis/resp/buffer.h"

#define USAGE_HEAD_BYTES 160u /* enough for the first key of EVALSHA */

struct usage_head {
	uint32_t bytes;
	uint8_t data[USAGE_HEAD_BYTES];
};

/* Set `activity` and `address`, and zero the rest. Without `activity`, nothing is counted. */
struct usage {
	struct activity *activity;
	char address[ACTIVITY_NAME_BYTES];
	char user[ACTIVITY_NAME_BYTES], name[ACTIVITY_NAME_BYTES];
	uint8_t db;
	struct activity_user *row; /* NULL until it is needed */

	uint64_t commands, replies;
	uint64_t arrived_ns;   /* of the latest input */
	uint64_t unblocked_ns; /* when a blocking command was last answered */
	uint64_t uncounted_in; /* input whose user is not known yet */
	uint64_t unsampled_bytes;
	uint32_t watch; /* in which those were counted */

	struct buffer batches; /* oldest first: released, answered and unanswered ones */
	size_t released, answered;
	struct buffer changes;	   /* of the user, name or database, oldest first */
	struct usage_head partial; /* of the incomplete command */
};

/* Call this before the input is scanned. */
void usage_take_input(struct usage *u, size_t bytes, uint64_t arrived_ns);

/* `input` ends with the complete or partial command of `f`, but may lack its start. */
void usage_take_command(struct usage *u, const struct framer *f, struct text input);
void usage_take_partial(struct usage *u, const struct framer *f, struct text input);

/* usage_skip_replies() is for reads that have all succeeded on another connection. */
void usage_take_reply(struct usage *u, const struct framer *f);
void usage_skip_replies(struct usage *u);

/* Call these after the output is scanned, and when it is released. Positions are as in hold.h. */
void usage_take_output(struct usage *u, size_t bytes, uint64_t end, uint64_t now_ns);
void usage_release(struct usage *u, uint64_t ready, uint64_t now_ns);

void usage_free(struct usage *u);

#endif
