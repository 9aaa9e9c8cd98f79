/* SPDX-License-Identifier: Apache-2.0 */
/*
 * follow.h: follows some of a worker's writes through their stages (latency.h): at any time one
 * record of the log, whoever wrote it; one update that was sent to other nodes; and one request of
 * a client. The next of its kind begins FOLLOW_PAUSE_NS after the last one at the earliest, so it
 * costs the same however many writes there are: at most 20,000 looks at the clock a second. All
 * other times are those of the rounds.
 */
#ifndef CAIRN_DATAPLANE_FOLLOW_H
#define CAIRN_DATAPLANE_FOLLOW_H

#include "dataplane/latency.h"

#define FOLLOW_PAUSE_NS	   100000u
#define FOLLOW_PATIENCE_NS 5000000000ull /* what takes longer is lost, and does not count */

/*
 * Each kind has next_ns: when another one may begin: after the pause, or when the one at hand
 * counts as lost. began_ns: of the one at hand, or of the last one.
 */
struct follow {
	struct latency_worker *to;
	uint64_t appended; /* newest record of the log, when last looked */
	bool stamps;	   /* something began in this round: it needs the clock */

	struct {
		uint64_t next_ns, began_ns;
		uint64_t seq;	   /* in the log; 0: none is followed */
		uint64_t stage_ns; /* when the stage before ended; 0: the first one has not */
		bool submitted;
	} record;

	struct {
		uint64_t next_ns, began_ns;
		uint64_t id;	  /* it is acknowledged by that */
		uint64_t sent_ns; /* 0: not yet */
		uint16_t shard;
		uint8_t awaited; /* bitmap of nodes; 0: none is followed */
	} update;

	struct {
		uint64_t next_ns, began_ns;
		uint64_t id; /* 0: none is followed */
		uint64_t session;
	} request;
};

/* follow_init: `to`: where it counts; NULL: nothing is ever followed. */
void follow_init(struct follow *f, struct latency_worker *to);

/* ---- a client's request ---------------------------------------------------------------------- */

void follow_begin_request(struct follow *f, uint64_t now_ns, uint64_t session, uint64_t id);
void follow_end_request(struct follow *f, uint64_t now_ns, bool done);

/* follow_request: an update has come. */
static inline void follow_request(struct follow *f, uint64_t now_ns, uint64_t session, uint64_t id)
{
	if (now_ns >= f->request.next_ns)
		follow_begin_request(f, now_ns, session, id);
}

/* follow_answer: a request is answered; done: by an OK. */
static inline void follow_answer(struct follow *f, uint64_t now_ns, uint64_t session, uint64_t id,
				 bool done)
{
	if (f->request.id == id && f->request.session == session && id != 0)
		follow_end_request(f, now_ns, done);
}

/* ---- an update that other nodes acknowledge -------------------------------------------------- */

/* follow_wants_update: it is time for one. follow_update: this one is sent to these nodes now. */
static inline bool follow_wants_update(const struct follow *f, uint64_t now_ns)
{
	return now_ns >= f->update.next_ns;
}

void follow_update(struct follow *f, uint64_t now_ns, uint16_t shard, uint64_t id, uint8_t to);

/* follow_ack: that node has the update durably. */
void follow_acked(struct follow *f, uint64_t now_ns, uint8_t from);

static inline void follow_ack(struct follow *f, uint64_t now_ns, uint8_t from, uint16_t shard,
			      uint64_t id)
{
	if (f->update.id == id && f->update.shard == shard && f->update.awaited >> from & 1)
		follow_acked(f, now_ns, from);
}

/* ---- a record of the log --------------------------------------------------------------------- */

void follow_begin_record(struct follow *f, uint64_t now_ns);

/*
 * follow_round: the round that began at now_ns has sent its frames; `last`: sequence of the log's
 * newest record. True: follow_sent wants to know what the clock says now.
 */
static inline bool follow_round(struct follow *f, uint64_t now_ns, uint64_t last)
{
	if (last != f->appended) {
		f->appended = last;
		if (now_ns >= f->record.next_ns)
			follow_begin_record(f, now_ns);
	}
	return f->stamps;
}

void follow_sent(struct follow *f, uint64_t now_ns, uint64_t clock_ns);

/* follow_waits: its write has not begun. follow_submitted: of all up to this sequence it has. */
static inline bool follow_waits(const struct follow *f)
{
	return f->record.seq != 0 && !f->record.submitted;
}

void follow_submitted(struct follow *f, uint64_t now_ns, uint64_t seq);

/* follow_durable: all up to this sequence are on the disk. */
void follow_wrote(struct follow *f, uint64_t now_ns);

static inline void follow_durable(struct follow *f, uint64_t now_ns, uint64_t seq)
{
	if (f->record.submitted && seq >= f->record.seq)
		follow_wrote(f, now_ns);
}

#endif
