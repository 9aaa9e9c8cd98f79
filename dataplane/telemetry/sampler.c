/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/telemetry/sampler.h"

#include "replication/core/time_units.h"
#include "replication/core/txn/get_many.h"

void sampler_init(struct sampler *s, struct latency_worker *to, struct latency_ops *ops)
{
	uint64_t next_ns = to ? 0 : UINT64_MAX;

	*s = (struct sampler) { .to = to,
				.ops = ops,
				.record = { .next_ns = next_ns },
				.update = { .next_ns = next_ns },
				.request = { .next_ns = next_ns },
				.read = { .next_ns = next_ns } };
}

static void count(struct sampler *s, uint32_t stage, uint64_t from_ns, uint64_t to_ns)
{
	latency_add(&s->to->stage[stage], (to_ns - min_u64(from_ns, to_ns)) / NSEC_PER_USEC, 1);
}

/* ---- client requests ------------------------------------------------------------------------- */

static uint64_t bit_of(const struct sampler_request *r)
{
	return (uint64_t)(r->id != 0) << (r->id & 63);
}

static bool is_read(const struct wire_message *m)
{
	return m->type == WIRE_GET || m->type == WIRE_SCAN ||
	       (m->type == WIRE_GET_MANY && (m->flags & GET_MANY_MERGED));
}

static void count_op(struct sampler *s, const struct sampler_request *r, uint64_t now_ns)
{
	latency_add(&s->ops->op[r->op], (now_ns - min_u64(r->began_ns, now_ns)) / NSEC_PER_USEC, 1);
}

void sampler_begin_request(struct sampler *s, uint64_t now_ns, uint64_t session,
			   const struct wire_message *m)
{
	*(is_read(m) ? &s->read : &s->request) = (struct sampler_request) {
		.next_ns = now_ns + SAMPLE_TIMEOUT_NS,
		.began_ns = now_ns,
		.id = m->id,
		.session = session,
		.op = latency_op_of(m->type == WIRE_GET_MANY ? WIRE_GET : m->type),
	};
	s->ids = bit_of(&s->request) | bit_of(&s->read);
}

void sampler_frame(struct sampler *s, uint64_t now_ns, uint64_t session, const uint8_t *payload,
		   uint32_t bytes)
{
	uint32_t offset = WIRE_HEADER_BYTES;
	struct wire_message m;

	s->read.next_ns = now_ns + SAMPLE_INTERVAL_NS; /* also rate-limit frames without reads */
	while (offset < bytes &&
	       wire_message_decode(payload, bytes, WIRE_REQUEST, &offset, &m) == WIRE_OK) {
		if (is_read(&m)) {
			sampler_begin_request(s, now_ns, session, &m);
			return;
		}
	}
}

/* If `m` is the reply to the sampled request, ends the sample and returns true. */
static bool ends(struct sampler_request *r, uint64_t session, const struct wire_message *m)
{
	if (r->id == 0 || r->id != m->id || r->session != session)
		return false;
	r->next_ns = r->began_ns + SAMPLE_INTERVAL_NS;
	r->id = 0;
	return true;
}

void sampler_end_request(struct sampler *s, uint64_t now_ns, uint64_t session,
			 const struct wire_message *m)
{
	bool done = m->status <= STATUS_CONFLICT;

	if (ends(&s->request, session, m) && done) {
		count_op(s, &s->request, now_ns);
		if (m->status == STATUS_OK)
			count(s, LATENCY_ANSWERED, s->request.began_ns, now_ns);
	}
	if (ends(&s->read, session, m) && done) {
		s->read.next_ns = UINT64_MAX; /* until sampler_sent records it */
		s->read_ends = s->stamps = true;
	}
	s->ids = bit_of(&s->request) | bit_of(&s->read);
}

/* ---- replicated updates ---------------------------------------------------------------------- */

void sampler_update(struct sampler *s, uint64_t now_ns, uint16_t shard, uint64_t id, uint8_t to)
{
	s->update.next_ns = now_ns + (to ? SAMPLE_TIMEOUT_NS : SAMPLE_INTERVAL_NS);
	s->update.began_ns = now_ns;
	s->update.id = id;
	s->update.sent_ns = 0;
	s->update.shard = shard;
	s->update.awaited = to;
	s->stamps = true;
}

void sampler_acked(struct sampler *s, uint64_t now_ns, uint8_t from)
{
	s->update.awaited &= (uint8_t) ~(1u << from);
	if (s->update.awaited == 0)
		s->update.next_ns = s->update.began_ns + SAMPLE_INTERVAL_NS;
	count(s, LATENCY_ACKED + from, max_u64(s->update.began_ns, s->update.sent_ns), now_ns);
}

/* ---- log records ----------------------------------------------------------------------------- */

void sampler_begin_record(struct sampler *s, uint64_t now_ns)
{
	s->record.next_ns = now_ns + SAMPLE_TIMEOUT_NS;
	s->record.began_ns = now_ns;
	s->record.seq = s->appended;
	s->record.stage_ns = 0;
	s->record.submitted = false;
	s->stamps = true;
}

void sampler_sent(struct sampler *s, uint64_t now_ns, uint64_t clock_ns)
{
	s->stamps = false;
	if (s->read_ends) {
		count_op(s, &s->read, clock_ns);
		s->read.next_ns = s->read.began_ns + SAMPLE_INTERVAL_NS;
		s->read_ends = false;
	}
	if (s->update.sent_ns == 0)
		s->update.sent_ns = clock_ns;
	if (s->record.seq == 0 || s->record.stage_ns != 0)
		return;
	s->record.stage_ns = clock_ns;
	count(s, LATENCY_APPENDED, now_ns, clock_ns);
}

/* now_ns is the start of the poll iteration, which may precede the start of the stage. */
static void end_stage(struct sampler *s, enum latency_stage stage, uint64_t now_ns)
{
	now_ns = max_u64(now_ns, s->record.stage_ns);
	count(s, stage, s->record.stage_ns, now_ns);
	s->record.stage_ns = now_ns;
}

void sampler_submitted(struct sampler *s, uint64_t now_ns, uint64_t seq)
{
	if (seq < s->record.seq)
		return;
	s->record.submitted = true;
	end_stage(s, LATENCY_SUBMITTED, now_ns);
}

void sampler_wrote(struct sampler *s, uint64_t now_ns)
{
	end_stage(s, LATENCY_DURABLE, now_ns);
	s->record.next_ns = s->record.began_ns + SAMPLE_INTERVAL_NS;
	s->record.submitted = false;
	s->record.seq = 0;
}
