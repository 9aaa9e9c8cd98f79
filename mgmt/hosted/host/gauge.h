/* SPDX-License-Identifier: Apache-2.0 */
/*
 * gauge.h: counts and times one connection's commands by user (activity.h). A command lasts from
 * its arrival until its reply is released, so its time includes the wait for durability. Commands
 * that arrive together are timed together, and blocking commands are not timed.
 *
 * The user, name and database change only when the server has accepted the change. Of an opaque
 * dialog (dialog.h), only the bytes are counted.
 */
#ifndef CAIRN_MGMT_HOSTED_HOST_GAUGE_H
#define CAIRN_MGMT_HOSTED_HOST_GAUGE_H

#include "dataplane/telemetry/activity.h"
#include "mgmt/hosted/host/framer.h"
#include "mgmt/redis/resp/buffer.h"

#define GAUGE_HEAD_BYTES 160u /* enough for the first key of EVALSHA */

struct gauge_head {
	uint32_t bytes;
	uint8_t data[GAUGE_HEAD_BYTES];
};

/* Set `activity` and `address`, and zero the rest. Without `activity`, nothing is counted. */
struct gauge {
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
	struct gauge_head partial; /* of the incomplete command */
};

/* Call this before the input is scanned. */
void gauge_take_input(struct gauge *u, size_t bytes, uint64_t arrived_ns);

/* `input` ends with the complete or partial command of `f`, but may lack its start. */
void gauge_take_command(struct gauge *u, const struct framer *f, struct text input);
void gauge_take_partial(struct gauge *u, const struct framer *f, struct text input);

/* gauge_skip_replies() is for reads that have all succeeded on another connection. */
void gauge_take_reply(struct gauge *u, const struct framer *f);
void gauge_skip_replies(struct gauge *u);

/* Call these after the output is scanned, and when it is released. Positions are as in hold.h. */
void gauge_take_output(struct gauge *u, size_t bytes, uint64_t end, uint64_t now_ns);
void gauge_release(struct gauge *u, uint64_t ready, uint64_t now_ns);

void gauge_free(struct gauge *u);

#endif
