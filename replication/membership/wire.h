/* SPDX-License-Identifier: Apache-2.0 */
/*
 * wire.h: what the view service's own messages carry. Their bytes: wire.c; of questions and
 * verdicts, by which a process makes itself known: identity.c.
 */
#ifndef CAIRN_REPLICATION_MEMBERSHIP_WIRE_H
#define CAIRN_REPLICATION_MEMBERSHIP_WIRE_H

#include "replication/membership/membership.h"

#define REPORT_ASK	0x01u /* a lease, please */
#define REPORT_GAVE_UP	0x02u /* what was granted before is void: no read rests on it any more */
#define REPORT_JOINED	0x04u
#define REPORT_FAILED	0x08u
#define REPORT_PROGRESS 0x10u
#define REPORT_ENDED	0x40u /* the last word: it answers nobody any more */
#define REPORT_ANSWER	0x20u /* an answer is wanted (round trip, newest state) */

#define USAGE_BYTES 12u
#define USAGE_PART  3u

struct membership_report {
	uint64_t seq;	   /* grows by one with every report of an incarnation */
	uint64_t revision; /* of the sender's state */
	uint64_t sent_ns;  /* the sender's clock; echoed */
	uint64_t disk_ns;
	uint32_t epoch;
	uint32_t rtt_us[NODES_MAX];
	uint8_t flags;
	uint8_t seen; /* bitmap: nodes whose reports arrive */
	uint8_t stuck, heard, raft_nodes;
	uint8_t part[USAGE_PART]; /* usage.c */
};
#define MEMBERSHIP_REPORT_BYTES 72u

#define GRANT_GIVEN 0x01u
#define GRANT_STATE 0x02u /* the newest state follows: the asker's is older */
#define GRANT_LOW   0x04u /* the asker's incarnation is not above `floor`: it must restart */
#define GRANT_LEADS \
	0x08u /* the sender leads: there is no newer state; older releases never say so */

struct membership_grant {
	uint64_t seq, sent_ns; /* of the report answered */
	uint64_t conf_index;   /* of conf: the newest in the voter's log */
	uint32_t floor;
	uint32_t lease_us; /* the voter promises for so long */
	struct raft_conf conf;
	uint8_t flags;
	struct membership_state state; /* GRANT_STATE */
};
#define MEMBERSHIP_GRANT_BYTES 40u
#define MEMBERSHIP_GRANT_MAX   (MEMBERSHIP_GRANT_BYTES + MEMBERSHIP_STATE_BYTES)

/*
 * QUESTION (48 bytes)
 *   0  u32 life    4  u32 previous   8  u64 began  16  u64 mark  24  u64 revision
 *  32  u32 wrote  36  u32 count     40  u8 flags   41  7 zero bytes
 * VERDICT (32 bytes)
 *   0  u32 life    4  u32 floor      8  u64 conf_index  16  conf, 4 bytes  20  u8 verdict
 *  21  u8 flags       22  2 zero bytes   24  u32 count   28  4 zero bytes
 */
struct membership_question {
	uint32_t life, previous_life;
	uint64_t began, mark; /* health.mark when this life began; now */
	uint64_t revision;
	uint32_t wrote;
	uint32_t count; /* grows with every question */
	uint8_t flags;
};
#define QUESTION_ASKS	0x01u /* an answer is wanted: it takes part in nothing yet */
#define QUESTION_FORGOT 0x02u /* it knows that its disk lacks something */
#define QUESTION_DATA	0x04u /* its disk was in a cluster that had a view */

enum membership_verdict {
	VERDICT_NONE = 0, /* no word for it, nor against it */
	VERDICT_WELL,
	VERDICT_TWIN,
	VERDICT_FORGOT,
	VERDICT_LOW,   /* its incarnation is not above `floor` */
	VERDICT_RIVAL, /* it is of another founding (split_brain.c); releases before ignore it */
};

struct membership_answer {
	uint32_t life; /* that asked */
	uint32_t floor;
	uint64_t conf_index;
	struct raft_conf conf; /* newest in the log of who answers */
	uint8_t verdict;
	bool asks;	/* who answers is not known itself: it may have heard little */
	bool data, led; /* RIVAL: who answers has data; and has a leader */
	uint32_t count; /* of the question */
};
#define MEMBERSHIP_QUESTION_BYTES 48u
#define MEMBERSHIP_ANSWER_BYTES	  32u

/*
 * The sequence of a report: life << MEMBERSHIP_LIFE_SHIFT | its number. Below MEMBERSHIP_LIFE_MIN
 * it is no life, but the incarnation, or nothing: releases without lives.
 */
#define MEMBERSHIP_LIFE_SHIFT 40u

#define MEMBERSHIP_COMMAND_BYTES 40u
#define MEMBERSHIP_RESULT_BYTES	 24u
#define MEMBERSHIP_CONTACT_BYTES 32u

void membership_report_encode(uint8_t *out, const struct membership_report *r);
bool membership_report_decode(const uint8_t *in, uint32_t bytes, struct membership_report *ret);
uint32_t membership_grant_encode(uint8_t *out, const struct membership_grant *g);
bool membership_grant_decode(const uint8_t *in, uint32_t bytes, struct membership_grant *ret);
void membership_command_encode(uint8_t *out, const struct membership_command *c);
bool membership_command_decode(const uint8_t *in, uint32_t bytes, struct membership_command *ret);

#endif
