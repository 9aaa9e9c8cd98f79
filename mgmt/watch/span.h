/* SPDX-License-Identifier: Apache-2.0 */
/*
 * span.h: what one node did for one request, and when. cairnd makes spans from the tap (spans.h);
 * `cairnctl trace` puts those of all nodes on one time line (timeline.h).
 */
#ifndef CAIRN_MGMT_WATCH_SPAN_H
#define CAIRN_MGMT_WATCH_SPAN_H

#include <jansson.h>

#include "replication/core/types.h"

#define SPAN_STEPS_MAX 40u
#define SPAN_NOBODY    0xffu

/* Name; as people read it, before the other node. What leaves is followed by its arrival. */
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
	uint32_t us; /* since the first one */
	uint8_t what;
	uint8_t peer; /* or SPAN_NOBODY */
};

struct span {
	struct request_id request_id; /* client 0: not known; no other node has a span of it */
	uint32_t us;		      /* of a request until its answer; else until the last step */
	uint32_t waited_us;	      /* about then its worker waited so long for a processor */
	uint32_t step_count;	      /* in the order of time; of each kind the first */
	struct span_step step[SPAN_STEPS_MAX];
};

/* span_at: when that step was; peer SPAN_NOBODY: with any. -1: never. */
int64_t span_at(const struct span *s, enum span_what what, uint8_t peer);

const char *span_what_name(enum span_what what);
const char *span_what_text(enum span_what what);

/*
 * span_json: a new object: {"client", "request", "us", "waited_us", "steps": [[us, what, peer or
 * null]]}. span_read: from such an object, or any other; steps that are none are left out.
 */
json_t *span_json(const struct span *s);
void span_read(const json_t *object, struct span *ret_span);

#endif
