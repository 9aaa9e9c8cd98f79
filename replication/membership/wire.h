/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Messages of the view service. wire.c encodes them, except for identity probes (QUESTION) and
 * their responses (VERDICT), which identity.c encodes. A "life" is the instance ID that each
 * process draws at startup.
 */
#ifndef CAIRN_REPLICATION_MEMBERSHIP_WIRE_H
#define CAIRN_REPLICATION_MEMBERSHIP_WIRE_H

#include "replication/membership/membership.h"

#define REPORT_ASK	  0x01u /* requests a lease */
#define REPORT_GAVE_UP	  0x02u /* releases earlier grants: no read relies on them any more */
#define REPORT_JOINED	  0x04u
#define REPORT_FAILED	  0x08u
#define REPORT_PROGRESS	  0x10u
#define REPORT_ENDED	  0x40u /* final report: the sender has stopped serving */
#define REPORT_ANSWER	  0x20u /* requests a response, for the round-trip time and newest state */
#define REPORT_UNVERIFIED 0x80u /* a shard awaits reconciliation */

#define USAGE_BYTES 12u
#define USAGE_PART  3u

struct membership_report {
	uint64_t seq;	   /* incremented with each report of an incarnation */
	uint64_t revision; /* of the sender's state */
	uint64_t sent_ns;  /* on the sender's clock; echoed in the grant */
	uint64_t disk_ns;
	uint32_t epoch;
	uint32_t rtt_us[NODES_MAX];
	uint8_t flags;
	uint8_t seen; /* bitmap of nodes whose reports arrive */
	uint8_t stuck, heard, raft_nodes;
	uint8_t raft_voters;	  /* sent in the message's index field */
	struct capacity capacity; /* see capacities_to_report */
	/* Sent in the message's id field. Releases before 0.7.0 send zeros and ignore them. */
	uint32_t disk_wait_us;	  /* disk_stall.waited_ns */
	uint8_t stalls;		  /* disk_stall.confirmed */
	uint8_t follows;	  /* the ID of the sender's leader plus one; 0: none */
	uint8_t part[USAGE_PART]; /* see usage.c */
};
#define MEMBERSHIP_REPORT_BYTES 72u

#define GRANT_GIVEN 0x01u
#define GRANT_STATE 0x02u /* the requester's state is stale; the newest one follows */
#define GRANT_LOW   0x04u /* the requester must restart with an incarnation above `floor` */
/* The sender is the leader, so no newer state exists. */
#define GRANT_LEADS 0x08u
/* The sender leads and has proposed to exclude the requester, which should give up its lease. */
#define GRANT_RELEASE 0x10u

struct membership_grant {
	uint64_t seq, sent_ns; /* copied from the report */
	uint64_t conf_index;   /* index of `conf`, the newest in the voter's log */
	uint32_t floor;
	uint32_t lease_us; /* duration of the grant */
	struct raft_conf conf;
	uint8_t flags;
	struct membership_state state; /* only with GRANT_STATE */
};
#define MEMBERSHIP_GRANT_BYTES 40u
#define MEMBERSHIP_GRANT_MAX   (MEMBERSHIP_GRANT_BYTES + MEMBERSHIP_STATE_BYTES)

/*
 * QUESTION (48 bytes; the commit field holds the current membership_health.entries)
 *   0  u32 life    4  u32 previous   8  u64 began  16  u64 mark  24  u64 revision
 *  32  u32 wrote  36  u32 count     40  u8 flags   41  3 zero bytes   44  u32 entries
 * VERDICT (32 bytes; a state may follow, and the commit field is then the last committed revision)
 *   0  u32 life    4  u32 floor      8  u64 conf_index  16  conf, 4 bytes  20  u8 verdict
 *  21  u8 flags       22  2 zero bytes   24  u32 count   28  4 zero bytes
 */
struct membership_question {
	uint32_t life, previous_life;
	uint64_t began, mark; /* health.mark at process start, and now */
	uint64_t revision;
	uint32_t wrote;
	uint32_t entries; /* membership_health.entries at process start */
	uint32_t count;	  /* incremented with each probe */
	uint8_t flags;
};
#define QUESTION_ASKS	    0x01u /* requests a verdict; the sender is not participating yet */
#define QUESTION_FORGOT	    0x02u /* the sender knows that its disk has lost data */
#define QUESTION_DATA	    0x04u /* the sender's disk has belonged to a cluster with a view */
#define QUESTION_EVIDENCE   0x08u /* the sender has evidence of lost writes (evidence.h) */
#define QUESTION_OVERRIDDEN 0x10u /* the sender trusts its suspect disk without proof */
/* The sender has known a leader since it started, and its disk is neither suspect nor stale. */
#define QUESTION_CURRENT    0x20u
#define QUESTION_LACKS_COPY 0x40u /* trust_lacks_second_copy */
#define QUESTION_SUSPECT    0x80u /* the sender's disk is suspect (trust.h) */

enum membership_verdict {
	VERDICT_NONE = 0, /* neither accepted nor rejected */
	VERDICT_WELL,
	VERDICT_TWIN,
	VERDICT_FORGOT,
	VERDICT_LOW,   /* the incarnation is not above `floor` */
	VERDICT_RIVAL, /* foreign disk (split_brain.c) */
};

struct membership_answer {
	uint32_t life; /* instance ID of the requester */
	uint32_t floor;
	uint64_t conf_index;
	struct raft_conf conf; /* newest in the responder's log */
	uint8_t verdict;
	bool asks;	/* the responder is itself unconfirmed and may know little */
	bool data, led; /* VERDICT_RIVAL: the responder has data; it has a leader */
	uint32_t count; /* copied from the probe */
};
#define MEMBERSHIP_QUESTION_BYTES 48u
#define MEMBERSHIP_ANSWER_BYTES	  32u

/*
 * A report's sequence is life << MEMBERSHIP_LIFE_SHIFT | counter. An upper part below
 * MEMBERSHIP_LIFE_MIN is the incarnation of a node without an instance ID, as in tests.
 */
#define MEMBERSHIP_LIFE_SHIFT 40u

#define MEMBERSHIP_COMMAND_BYTES 40u
#define MEMBERSHIP_RESULT_BYTES	 24u
#define MEMBERSHIP_CONTACT_BYTES 32u

void membership_report_encode(uint8_t *out, const struct membership_report *r);
bool membership_report_decode(const uint8_t *in, uint32_t bytes, struct membership_report *ret);
/* These two convert the part of a report that is sent in the id field of its message. */
uint64_t membership_report_encode_id(const struct membership_report *r);
void membership_report_decode_id(uint64_t id, struct membership_report *r);
uint32_t membership_grant_encode(uint8_t *out, const struct membership_grant *g);
bool membership_grant_decode(const uint8_t *in, uint32_t bytes, struct membership_grant *ret);
void membership_command_encode(uint8_t *out, const struct membership_command *c);
bool membership_command_decode(const uint8_t *in, uint32_t bytes, struct membership_command *ret);

#endif
