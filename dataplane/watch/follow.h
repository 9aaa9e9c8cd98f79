/* SPDX-License-Identifier: Apache-2.0 */
/*
 * follow.h: follows some of a worker's writes through their stages (latency.h): at any time one
 * record of the log, whoever wrote it; one update that was sent to other nodes; one update of a
 * client, and one read. The next of its kind begins FOLLOW_PAUSE_NS after the last one at the
 * earliest, so it costs the same however many requests there are: at most 30,000 looks at the clock
 * a second. All other times are those of the rounds.
 */
#ifndef CAIRN_DATAPLANE_WATCH_FOLLOW_H
#define CAIRN_DATAPLANE_WATCH_FOLLOW_H

#include "dataplane/watch/latency.h"

#define FOLLOW_PAUSE_NS	   100000u
#define FOLLOW_PATIENCE_NS 5000000000ull /* what takes longer is lost, and does not count */

/* follow_request: a client's; the first two fields are as in struct follow. */
struct follow_request {
	uint64_t next_ns, began_ns;
	uint64_t id; /* 0: none is followed */
	uint64_t session;
	enum latency_op op;
};

/*
 * Each kind has next_ns: when another one may begin: after the pause, or when the one at hand
 * counts as lost. began_ns: of the one at hand, or of the last one.
 */
struct follow {
	struct latency_worker *to;
	struct latency_ops *ops;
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

	struct follow_request request, read;
	uint64_t ids;	/* a bit for the id of each of the two: most answers are of neither */
	bool read_ends; /* it is answered in this round, which may be the one that it came in */
};

/* follow_init: `to`, `ops`: where it counts; NULL, both: nothing is ever followed. */
void follow_init(struct follow *f, struct latency_worker *to, struct latency_ops *ops);

/* ---- a client's request ---------------------------------------------------------------------- */

void follow_begin_request(struct follow *f, uint64_t now_ns, uint64_t session,
			  const struct wire_message *m);
void follow_end_request(struct follow *f, uint64_t now_ns, uint64_t session,
			const struct wire_message *m);

/* follow_request: an update has come. */
static inline void follow_request(struct follow *f, uint64_t now_ns, uint64_t session,
				  const struct wire_message *m)
{
	if (now_ns >= f->request.next_ns)
		follow_begin_request(f, now_ns, session, m);
}

/* follow_wants_read: it is time for one. follow_frame: the first of this frame's, if it has any. */
static inline bool follow_wants_read(const struct follow *f, uint64_t now_ns)
{
	return now_ns >= f->read.next_ns;
}

void follow_frame(struct follow *f, uint64_t now_ns, uint64_t session, const uint8_t *payload,
		  uint32_t bytes);

/* follow_answer: a request is answered. One that is refused does not count. */
static inline void follow_answer(struct follow *f, uint64_t now_ns, uint64_t session,
				 const struct wire_message *m)
{
	if (f->ids >> (m->id & 63) & 1)
		follow_end_request(f, now_ns, session, m);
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
