/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Latency sampling (latency.h). At any time a worker samples at most one log record, one replicated
 * update, one client update and one read. Samples of a kind start at least SAMPLE_INTERVAL_NS
 * apart, so the cost is independent of the load: at most 30,000 clock reads per second. All other
 * timestamps are those of the poll iterations.
 */
#ifndef CAIRN_DATAPLANE_WATCH_SAMPLER_H
#define CAIRN_DATAPLANE_WATCH_SAMPLER_H

#include "dataplane/telemetry/latency.h"

#define SAMPLE_INTERVAL_NS 100000u
#define SAMPLE_TIMEOUT_NS  5000000000ull /* a sample that takes longer is discarded */

/* A sampled client request. struct sampler describes the first two fields. */
struct sampler_request {
	uint64_t next_ns, began_ns;
	uint64_t id; /* 0 if no sample is active */
	uint64_t session;
	enum latency_op op;
};

/*
 * For each kind, next_ns is the earliest start of the next sample: the end of the interval, or the
 * timeout of the active sample. began_ns is the start of the latest sample.
 */
struct sampler {
	struct latency_worker *to;
	struct latency_ops *ops;
	uint64_t appended; /* newest log record at the last check */
	bool stamps;	   /* a sample needs a clock read in this poll iteration */

	struct {
		uint64_t next_ns, began_ns;
		uint64_t seq;	   /* log sequence; 0 if no sample is active */
		uint64_t stage_ns; /* end of the previous stage; 0 during the first */
		bool submitted;
	} record;

	struct {
		uint64_t next_ns, began_ns;
		uint64_t id;	  /* identifies the update in acknowledgements */
		uint64_t sent_ns; /* 0 until sent */
		uint16_t shard;
		uint8_t awaited; /* bitmap of nodes; 0 if no sample is active */
	} update;

	struct sampler_request request, read;
	uint64_t ids;	/* bit (id & 63) of both requests, to skip most replies cheaply */
	bool read_ends; /* the read completes in this poll iteration, possibly its first */
};

/* `to` and `ops` receive the samples. If both are NULL, sampling is disabled. */
void sampler_init(struct sampler *s, struct latency_worker *to, struct latency_ops *ops);

/* ---- client requests ------------------------------------------------------------------------- */

void sampler_begin_request(struct sampler *s, uint64_t now_ns, uint64_t session,
			   const struct wire_message *m);
void sampler_end_request(struct sampler *s, uint64_t now_ns, uint64_t session,
			 const struct wire_message *m);

/* Call when an update arrives. */
static inline void sampler_request(struct sampler *s, uint64_t now_ns, uint64_t session,
				   const struct wire_message *m)
{
	if (now_ns >= s->request.next_ns)
		sampler_begin_request(s, now_ns, session, m);
}

/* Returns whether a read sample is due. If so, sampler_frame samples a frame's first read. */
static inline bool sampler_wants_read(const struct sampler *s, uint64_t now_ns)
{
	return now_ns >= s->read.next_ns;
}

void sampler_frame(struct sampler *s, uint64_t now_ns, uint64_t session, const uint8_t *payload,
		   uint32_t bytes);

/* Call for each reply. Refused requests are not counted. */
static inline void sampler_reply(struct sampler *s, uint64_t now_ns, uint64_t session,
				 const struct wire_message *m)
{
	if (s->ids >> (m->id & 63) & 1)
		sampler_end_request(s, now_ns, session, m);
}

/*
 * Call when a frame is held for a confirmation. If it returns true, the sampled read has just been
 * answered, and its time runs on until sampler_release_read.
 */
static inline bool sampler_hold_read(struct sampler *s)
{
	bool was_answered = s->read_ends;

	s->read_ends = false;
	return was_answered;
}

static inline void sampler_release_read(struct sampler *s)
{
	s->read_ends = s->stamps = true;
}

/* ---- replicated updates ---------------------------------------------------------------------- */

/* Returns whether a sample is due. If so, call sampler_update when sending an update. */
static inline bool sampler_wants_update(const struct sampler *s, uint64_t now_ns)
{
	return now_ns >= s->update.next_ns;
}

void sampler_update(struct sampler *s, uint64_t now_ns, uint16_t shard, uint64_t id, uint8_t to);

/* Call when a node has acknowledged an update as durable. */
void sampler_acked(struct sampler *s, uint64_t now_ns, uint8_t from);

static inline void sampler_ack(struct sampler *s, uint64_t now_ns, uint8_t from, uint16_t shard,
			       uint64_t id)
{
	if (s->update.id == id && s->update.shard == shard && s->update.awaited >> from & 1)
		sampler_acked(s, now_ns, from);
}

/* ---- log records ----------------------------------------------------------------------------- */

void sampler_begin_record(struct sampler *s, uint64_t now_ns);

/*
 * Call after the poll iteration that started at now_ns has sent its frames. `last` is the newest
 * log sequence. If the result is true, read the clock and call sampler_sent.
 */
static inline bool sampler_poll(struct sampler *s, uint64_t now_ns, uint64_t last)
{
	if (last != s->appended) {
		s->appended = last;
		if (now_ns >= s->record.next_ns)
			sampler_begin_record(s, now_ns);
	}
	return s->stamps;
}

void sampler_sent(struct sampler *s, uint64_t now_ns, uint64_t clock_ns);

/*
 * Returns whether the sampled record is still unsubmitted. If so, pass the last submitted sequence
 * to sampler_submitted.
 */
static inline bool sampler_waits(const struct sampler *s)
{
	return s->record.seq != 0 && !s->record.submitted;
}

void sampler_submitted(struct sampler *s, uint64_t now_ns, uint64_t seq);

/* Call sampler_durable with the last durable sequence. */
void sampler_wrote(struct sampler *s, uint64_t now_ns);

static inline void sampler_durable(struct sampler *s, uint64_t now_ns, uint64_t seq)
{
	if (s->record.submitted && seq >= s->record.seq)
		sampler_wrote(s, now_ns);
}

#endif
