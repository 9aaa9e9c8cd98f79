/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/watch/follow.h"

void follow_init(struct follow *f, struct latency_worker *to, struct latency_ops *ops)
{
	uint64_t next_ns = to ? 0 : UINT64_MAX;

	*f = (struct follow) { .to = to,
			       .ops = ops,
			       .record = { .next_ns = next_ns },
			       .update = { .next_ns = next_ns },
			       .request = { .next_ns = next_ns },
			       .read = { .next_ns = next_ns } };
}

static void count(struct follow *f, uint32_t stage, uint64_t from_ns, uint64_t to_ns)
{
	latency_add(&f->to->stage[stage], (to_ns - min_u64(from_ns, to_ns)) / 1000, 1);
}

/* ---- client requests ------------------------------------------------------------------------- */

static uint64_t bit_of(const struct follow_request *r)
{
	return (uint64_t)(r->id != 0) << (r->id & 63);
}

static bool is_read(const struct wire_message *m)
{
	return m->type == WIRE_GET || m->type == WIRE_SCAN;
}

static void count_op(struct follow *f, const struct follow_request *r, uint64_t now_ns)
{
	latency_add(&f->ops->op[r->op], (now_ns - min_u64(r->began_ns, now_ns)) / 1000, 1);
}

void follow_begin_request(struct follow *f, uint64_t now_ns, uint64_t session,
			  const struct wire_message *m)
{
	*(is_read(m) ? &f->read : &f->request) = (struct follow_request) {
		.next_ns = now_ns + FOLLOW_PATIENCE_NS,
		.began_ns = now_ns,
		.id = m->id,
		.session = session,
		.op = latency_op_of(m->type),
	};
	f->ids = bit_of(&f->request) | bit_of(&f->read);
}

void follow_frame(struct follow *f, uint64_t now_ns, uint64_t session, const uint8_t *payload,
		  uint32_t bytes)
{
	uint32_t offset = WIRE_HEADER_BYTES;
	struct wire_message m;

	f->read.next_ns = now_ns + FOLLOW_PAUSE_NS; /* also rate-limit frames without reads */
	while (offset < bytes &&
	       wire_message_decode(payload, bytes, WIRE_REQUEST, &offset, &m) == WIRE_OK) {
		if (is_read(&m)) {
			follow_begin_request(f, now_ns, session, &m);
			return;
		}
	}
}

/* If `m` is the reply to the sampled request, ends the sample and returns true. */
static bool ends(struct follow_request *r, uint64_t session, const struct wire_message *m)
{
	if (r->id == 0 || r->id != m->id || r->session != session)
		return false;
	r->next_ns = r->began_ns + FOLLOW_PAUSE_NS;
	r->id = 0;
	return true;
}

void follow_end_request(struct follow *f, uint64_t now_ns, uint64_t session,
			const struct wire_message *m)
{
	bool done = m->status <= STATUS_CONFLICT;

	if (ends(&f->request, session, m) && done) {
		count_op(f, &f->request, now_ns);
		if (m->status == STATUS_OK)
			count(f, LATENCY_ANSWERED, f->request.began_ns, now_ns);
	}
	if (ends(&f->read, session, m) && done) {
		f->read.next_ns = UINT64_MAX; /* until sampler_sent records it */
		f->read_ends = f->stamps = true;
	}
	f->ids = bit_of(&f->request) | bit_of(&f->read);
}

/* ---- replicated updates ---------------------------------------------------------------------- */

void follow_update(struct follow *f, uint64_t now_ns, uint16_t shard, uint64_t id, uint8_t to)
{
	f->update.next_ns = now_ns + (to ? FOLLOW_PATIENCE_NS : FOLLOW_PAUSE_NS);
	f->update.began_ns = now_ns;
	f->update.id = id;
	f->update.sent_ns = 0;
	f->update.shard = shard;
	f->update.awaited = to;
	f->stamps = true;
}

void follow_acked(struct follow *f, uint64_t now_ns, uint8_t from)
{
	f->update.awaited &= (uint8_t) ~(1u << from);
	if (f->update.awaited == 0)
		f->update.next_ns = f->update.began_ns + FOLLOW_PAUSE_NS;
	count(f, LATENCY_ACKED + from, max_u64(f->update.began_ns, f->update.sent_ns), now_ns);
}

/* ---- log records ----------------------------------------------------------------------------- */

void follow_begin_record(struct follow *f, uint64_t now_ns)
{
	f->record.next_ns = now_ns + FOLLOW_PATIENCE_NS;
	f->record.began_ns = now_ns;
	f->record.seq = f->appended;
	f->record.stage_ns = 0;
	f->record.submitted = false;
	f->stamps = true;
}

void follow_sent(struct follow *f, uint64_t now_ns, uint64_t clock_ns)
{
	f->stamps = false;
	if (f->read_ends) {
		count_op(f, &f->read, clock_ns);
		f->read.next_ns = f->read.began_ns + FOLLOW_PAUSE_NS;
		f->read_ends = false;
	}
	if (f->update.sent_ns == 0)
		f->update.sent_ns = clock_ns;
	if (f->record.seq == 0 || f->record.stage_ns != 0)
		return;
	f->record.stage_ns = clock_ns;
	count(f, LATENCY_APPENDED, now_ns, clock_ns);
}

/* now_ns is the start of the poll iteration, which may precede the start of the stage. */
static void end_stage(struct follow *f, enum latency_stage stage, uint64_t now_ns)
{
	now_ns = max_u64(now_ns, f->record.stage_ns);
	count(f, stage, f->record.stage_ns, now_ns);
	f->record.stage_ns = now_ns;
}

void follow_submitted(struct follow *f, uint64_t now_ns, uint64_t seq)
{
	if (seq < f->record.seq)
		return;
	f->record.submitted = true;
	end_stage(f, LATENCY_SUBMITTED, now_ns);
}

void follow_wrote(struct follow *f, uint64_t now_ns)
{
	end_stage(f, LATENCY_DURABLE, now_ns);
	f->record.next_ns = f->record.began_ns + FOLLOW_PAUSE_NS;
	f->record.submitted = false;
	f->record.seq = 0;
}
