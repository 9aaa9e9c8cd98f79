/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fetch_stream.h: how a node copies what another one, the donor, holds: a walk through the donor's
 * store with several questions under way. The store is divided into ranges. Each stream walks one
 * range, chunk by chunk, and then takes the next range that no other stream has. The walk is over
 * when no stream has anything left. It begins with one stream, and each of the first answers opens
 * another one, so a small store costs few questions. join.c and raft_shard/snapshot_receive.c know
 * what to ask for, and what the answers mean.
 *
 * A walk is paced by a fixed rate, or by the backoff, which leaves the nodes' time to clients. A
 * request passes through the same queues as a client's, so its queueing delay, the response time
 * above the walk's minimum, estimates the latency that clients see. While the donor reports
 * clients, each stream pauses for a multiple of that delay before its next request.
 */
#ifndef CAIRN_REPLICATION_CORE_FETCH_STREAM_H
#define CAIRN_REPLICATION_CORE_FETCH_STREAM_H

#include "replication/core/step.h"
#include "replication/core/transfer/congestion.h"

#define FETCH_STREAMS_MAX   16u
#define FETCH_STREAM_PLACES 4096u /* of a range, unless configured */

struct fetch_stream {
	bool open;
	bool paced;		   /* its next question waits for the rate, not for an answer */
	uint32_t chunk;		   /* number of the question under way; 0: none */
	uint32_t cursor, end;	   /* where it is; its range ends there */
	uint32_t got;		   /* bitmap of messages of this chunk that are in */
	uint32_t expected, next;   /* from COPIED; expected UINT32_MAX: not in yet */
	uint32_t sum, told_sum;	   /* of those that are in; of all, says COPIED; 0: it does not */
	uint32_t silent;	   /* times asked without an answer */
	uint64_t asked_ns, ask_ns; /* ask_ns: when to ask again */
	uint64_t patience_ns;	   /* how long the answer may take */
	uint64_t resume_ns;	   /* end of the backoff */
	uint32_t bytes;		   /* of this response so far */
	uint32_t slots;		   /* from COPIED: WIRE_COPIED_SLOTS */
	bool has_clients;	   /* from COPIED: WIRE_COPIED_CLIENTS */
	/* Engine Hermes: of the chunk at the cursor (join.c) */
	uint32_t want, want_sum; /* the values to ask for; its keys */
	uint32_t wanted;	 /* of them, those that are asked for now */
	bool stubbed;		 /* the answer that is coming in is of stubs */
	uint32_t miss, miss_sum; /* want and want_sum, as that answer shows them */
};

struct fetch_streams {
	uint32_t count;	    /* at most so many open */
	uint32_t places;    /* of a range */
	uint32_t frontier;  /* ranges from there on are nobody's yet; WALK_END: all are dealt out */
	uint32_t chunk;	    /* number of the newest question; answers to old ones are late */
	uint32_t answered;  /* newest question of those that were */
	uint64_t answer_ns; /* how long answers take, rather too much */
	uint64_t heard_ns;  /* when something has come of any answer */
	uint64_t paid_ns;   /* when what has come is paid for, at the rate */
	uint64_t least_ns;  /* shortest response time of this walk */
	uint32_t slots;	    /* in the donor's store; 0: not known in this walk */
	struct congestion congestion; /* limits the requests in flight */
	struct congestion_terms terms;
	struct fetch_stream list[FETCH_STREAMS_MAX];
};

/*
 * fetch_streams_begin: a walk from 0 on; numbers of questions go on. count 0: 1; places 0:
 * FETCH_STREAM_PLACES.
 */
void fetch_streams_begin(struct fetch_streams *l, uint32_t count, uint32_t places);

/* Returns the share of the donor's store that the walk has covered, up to WIRE_POSITION_END. */
uint16_t fetch_streams_position(const struct fetch_streams *l);

/* fetch_streams_retry: no answer to what was asked can come any more: all are asked again. */
void fetch_streams_retry(struct fetch_streams *l);

/* fetch_streams_deadline_ns: when a stream has something to ask; UINT64_MAX: the walk is over. */
uint64_t fetch_streams_deadline_ns(const struct fetch_streams *l);

/*
 * fetch_stream_due: the next stream from *at on that has something to ask now, *at behind it; NULL:
 * none. Answers come in the order of the questions, so as long as any come, what none has overtaken
 * is still to come: if this node was away for a while it finds them one after the other, and to ask
 * again would make them late ones, and all the work be done twice.
 */
struct fetch_stream *fetch_stream_due(struct fetch_streams *l, uint32_t *at, uint64_t now_ns);

/* fetch_stream_may_ask: false: the rate or the window is used up; ask_ns says until when. */
bool fetch_stream_may_ask(struct fetch_streams *l, struct fetch_stream *stream, uint64_t now_ns);

/*
 * fetch_stream_ask: a question is on its way; returns the id of its FETCH. Every time under a new
 * number: what a donor finds there may have changed, so parts of two answers do not make one.
 */
uint64_t fetch_stream_ask(struct fetch_streams *l, struct fetch_stream *stream, uint64_t now_ns,
			  uint64_t retransmit_ns);

/* fetch_stream_asked: whose question this chunk number is; NULL: a late answer. */
struct fetch_stream *fetch_stream_asked(struct fetch_streams *l, uint64_t chunk);

/* Returns whether a response to request number `chunk`, or to an earlier one, is still accepted. */
bool fetch_streams_await(const struct fetch_streams *l, uint32_t chunk);

/*
 * fetch_stream_sum: of what a message of an answer is about. The network may double a question, and
 * the donor answers both: by this no part of one answer passes for one of the other.
 */
uint32_t fetch_stream_sum(const struct wire_message *m);

/* fetch_stream_take: a message of an answer of at most max; false: in already, or it cannot be. */
bool fetch_stream_take(struct fetch_stream *stream, const struct wire_message *m, uint32_t max);

/* fetch_stream_end: takes COPIED, which ends an answer; false: it counts more than `max` messages.
 */
bool fetch_stream_end(struct fetch_stream *stream, const struct wire_message *copied, uint32_t max);

/* fetch_stream_complete: the answer is all there. If it is one of parts it never is: ask again. */
static inline bool fetch_stream_complete(const struct fetch_stream *stream)
{
	return stream->expected != UINT32_MAX && stream->got == (1u << stream->expected) - 1 &&
	       (stream->told_sum == 0 || stream->told_sum == stream->sum);
}

/*
 * fetch_stream_answered: the answer is all there, and the next question may be about the same
 * chunk.
 */
void fetch_stream_answered(struct fetch_streams *l, struct fetch_stream *stream, uint64_t now_ns);

/*
 * Call before fetch_stream_answered. Delays the stream's next request if the donor serves clients,
 * but never so long that the walk falls below floor_bytes_per_s. A floor of 0 disables the backoff.
 */
void fetch_stream_back_off(struct fetch_streams *l, struct fetch_stream *stream, uint64_t now_ns,
			   uint64_t floor_bytes_per_s);

/* Call before fetch_stream_answered. Adapts the window to the target queue_ns, unless that is 0. */
void fetch_stream_measure(struct fetch_streams *l, const struct fetch_stream *stream,
			  uint64_t now_ns, uint64_t queue_ns);

/* fetch_stream_advance: the chunk is done. False: so is the walk. */
bool fetch_stream_advance(struct fetch_streams *l, struct fetch_stream *stream);

/* fetch_stream_bytes: of key and value of a message, also of a value that came ahead of it. */
uint32_t fetch_stream_bytes(const struct wire_message *m);

/* fetch_streams_pay: so many bytes have come now; bytes_per_s 0: no limit. */
void fetch_streams_pay(struct fetch_streams *l, uint64_t now_ns, uint64_t bytes,
		       uint64_t bytes_per_s);

#endif
