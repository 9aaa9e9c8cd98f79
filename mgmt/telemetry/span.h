/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A span records the steps that one node performed for one request. cairnd builds spans from the
 * tap (spans.h), and `cairnctl trace` merges them across nodes (timeline.h).
 */
#ifndef CAIRN_MGMT_TELEMETRY_SPAN_H
#define CAIRN_MGMT_TELEMETRY_SPAN_H

#include <jansson.h>

#include "replication/core/types.h"

#define SPAN_STEPS_MAX 40u
#define SPAN_NO_PEER   0xffu

/*
 * Step, JSON name and display text, which precedes the peer's name. Each send step must be directly
 * followed by its receive step.
 */
#define SPAN_WHATS(X)                                         \
	X(PASSED, "passed", "forwarded to")                   \
	X(TAKEN, "taken", "forwarded by")                     \
	X(SENT, "sent", "update sent to")                     \
	X(RECEIVED, "received", "update received from")       \
	X(ACK_SENT, "ack_sent", "acknowledgement sent to")    \
	X(ACKED, "acked", "acknowledged by")                  \
	X(COMMIT_SENT, "commit_sent", "commit sent to")       \
	X(COMMIT_CAME, "commit_came", "commit received from") \
	X(RESENT, "resent", "update retransmitted to")        \
	X(ASKED, "asked", "request received")                 \
	X(ASKED_AGAIN, "asked_again", "retry received")       \
	X(PUT_OFF, "put_off", "client told to retry")         \
	X(LOGGED, "logged", "appended to log batch")          \
	X(SUBMITTED, "submitted", "disk write submitted")     \
	X(DURABLE, "durable", "durable on disk")              \
	X(ANSWERED, "answered", "response sent")

enum span_what {
#define SPAN_ENUM(what, name, text) SPAN_##what,
	SPAN_WHATS(SPAN_ENUM)
#undef SPAN_ENUM
		SPAN_WHAT_COUNT
};

struct span_step {
	uint32_t us; /* since the first step */
	uint8_t what;
	uint8_t peer; /* or SPAN_NO_PEER */
};

struct span {
	struct request_id request_id; /* client 0 means unknown; no other node has a span then */
	uint32_t us;		      /* until the response, or until the last step on a peer */
	uint32_t waited_us;	      /* approximate CPU wait of the worker during the span */
	uint32_t step_count;	      /* in time order; repeats of a step are omitted */
	struct span_step step[SPAN_STEPS_MAX];
};

/* The time of a step, or -1 if it did not occur. SPAN_NO_PEER matches any peer. */
int64_t span_at(const struct span *s, enum span_what what, uint8_t peer);

const char *span_what_name(enum span_what what);
const char *span_what_text(enum span_what what);

/*
 * span_json returns a new object {"client", "request", "us", "waited_us", "steps": [[us, what, peer
 * or null]]}. span_read parses one; it accepts any JSON and skips invalid steps.
 */
json_t *span_json(const struct span *s);
void span_read(const json_t *object, struct span *ret_span);

#endif
