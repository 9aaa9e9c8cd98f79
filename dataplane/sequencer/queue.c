/* SPDX-License-Identifier: Apache-2.0 */
/* Admits clients' programs. The engine's session table makes each run at most once. */
#include "dataplane/sequencer/sequencer_priv.h"

#include "dataplane/auth/access.h"
#include "dataplane/auth/guard.h"
#include "dataplane/shards/flush_guard.h"
#include "replication/core/time_units.h"
#include "replication/replica_deny.h"
#include "replication/replica_storage.h"

#define STALL_RETRANSMITS 10u
#define COMMIT_SHARE	  4u /* of the slots that are not shared, for the commits of holds */

void queue_init(struct sequencer *q, struct request *requests, uint32_t shared)
{
	q->queue.shared = shared;
	q->queue.capacity = queue_capacity(shared);
	for (uint32_t i = 0; i < q->queue.capacity; i++)
		q->queue.order[i] = &requests[i];
}

/* Returns the number of the client's requests whose programs have at least that size. */
static uint32_t count_of(const struct queue *queue, uint32_t client, uint32_t bytes_min)
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < queue->count; i++)
		count += queue->order[i]->client == client && queue->order[i]->bytes >= bytes_min;
	return count;
}

static bool has_large_buffer(const struct queue *queue, uint32_t client)
{
	uint32_t used = (uint32_t)__builtin_popcount(queue->large_used);

	return used < LARGE_PROGRAMS_SHARED ||
	       share_admits(count_of(queue, client, PUSH_BYTES_MAX + 1), LARGE_PROGRAMS_MAX - used);
}

/*
 * Returns whether a request that has just been added may stay. One that ends a hold always may,
 * because the others may be waiting for that hold.
 */
static bool may_stay(const struct queue *queue, const struct request *r)
{
	uint32_t others = queue->count - 1, kept = (queue->capacity - queue->shared) / COMMIT_SHARE;

	return others < queue->shared || (r->head.hold != 0 && r->head.mode != PROGRAM_HOLD) ||
	       share_admits(count_of(queue, r->client, 0) - 1 + kept, queue->capacity - others);
}

/* Returns a request with a buffer of that size, or NULL. */
static struct request *add(struct sequencer *q, const struct wire_header *h, uint32_t bytes)
{
	uint32_t client = (uint32_t)h->shard << 16 | (uint16_t)h->session;
	struct queue *queue = &q->queue;
	uint32_t large = (uint32_t)__builtin_ctz(~queue->large_used);
	struct request *r;

	if (queue->count == queue->capacity ||
	    (bytes > PUSH_BYTES_MAX && !has_large_buffer(queue, client)))
		return NULL;
	r = queue->order[queue->count++];
	memset(r, 0, offsetof(struct request, pieces));
	r->bytes = bytes;
	r->client = client;
	r->data = r->small;
	if (bytes > PUSH_BYTES_MAX) {
		r->data = q->buffers->large[large];
		queue->large_used |= 1u << large;
	}
	return r;
}

void queue_remove(struct sequencer *q, struct request *r)
{
	struct queue *queue = &q->queue;
	uint32_t i = 0;

	while (queue->order[i] != r)
		i++;
	queue->count--;
	memmove(&queue->order[i], &queue->order[i + 1],
		(queue->count - i) * sizeof(struct request *));
	queue->order[queue->count] = r;
	queue->uploads -= r->is_uploading;
	for (uint32_t large = 0; large < LARGE_PROGRAMS_MAX; large++)
		if (r->data == q->buffers->large[large])
			queue->large_used &= ~(1u << large);
}

bool queue_answer(struct sequencer *q, struct request *r, enum status status, bool resolved)
{
	const struct sequence_step step = { SEQUENCE_ANSWER, .requests = &r->engine,
					    .status = status, .resolved = resolved };

	if (!sequencer_step(q, r->header.shard, NULL, &step))
		return false;
	queue_remove(q, r);
	return true;
}

bool queue_has_stalled(const struct sequencer *q, struct request *r)
{
	if (r->blocked_ns == 0)
		r->blocked_ns = q->base->now_ns;
	return q->base->now_ns - r->blocked_ns > STALL_RETRANSMITS * q->base->config.retransmit_ns;
}

/* ---- permissions ----------------------------------------------------------------------------- */

#define NEEDS_READ  0x01u
#define NEEDS_WRITE 0x02u

static uint8_t needs_of(const struct program_statement *s)
{
	if (s->kind <= PROGRAM_GET)
		return NEEDS_READ;
	if (s->kind == PROGRAM_PUT || (s->kind != PROGRAM_ADD && (s->argument & PROGRAM_QUIET)))
		return NEEDS_WRITE;
	return NEEDS_READ | NEEDS_WRITE;
}

/* Both branches count. A key without a statement, as in a hold, needs either permission. */
static bool is_permitted(const struct sequencer *q, const struct request *r,
			 const struct inbound *named)
{
	const struct keyring *keyring = q->base->guard->keys;
	const uint8_t *keys = r->data + PROGRAM_HEAD_BYTES, *in = keys;
	uint8_t needs[PROGRAM_KEYS_MAX] = { 0 };
	struct wire_message m = { 0 };

	for (uint32_t i = 0; i < r->head.keys; i++)
		in = program_get_key(in, &m.key, &m.key_bytes);
	while (in < r->data + r->bytes) {
		struct program_statement s;

		in = program_get_statement(in, &s);
		needs[s.key] |= needs_of(&s);
	}
	for (uint32_t i = 0; i < r->head.keys; i++) {
		uint8_t rights;

		keys = program_get_key(keys, &m.key, &m.key_bytes);
		m.type = WIRE_GET;
		rights = access_allows(keyring, named->identity, &m) ? NEEDS_READ : 0;
		m.type = WIRE_PUT;
		rights |= access_allows(keyring, named->identity, &m) ? NEEDS_WRITE : 0;
		if (rights == 0 || (needs[i] & ~rights) != 0)
			return false;
	}
	return true;
}

/* ---- admission ------------------------------------------------------------------------------- */

/* The engine sees the request without its program. With a `refusal`, it never admits it. */
static void deliver(struct sequencer *q, const struct frame_addr *source,
		    const struct wire_header *h, struct wire_message m, enum status refusal)
{
	struct event ev = { .kind = EVENT_REQUEST,
			    .header = h,
			    .message = &m,
			    .entry = sequencer_record(q),
			    .from = client_addr_of(source),
			    .crowded = refusal != STATUS_OK,
			    .refusal = (uint8_t)refusal };

	m.flags &= (uint8_t)~WIRE_META;
	m.key = m.value = (const uint8_t *)SEQUENCE_KEY;
	m.value_bytes = 0;
	q->base->count.drop_no_room += !shards_step(q->shards, h->shard, &ev);
}

static void deny(struct sequencer *q, const struct request *r, const struct inbound *named)
{
	bool is_final = replica_deny(q->base->replica[r->header.shard], &r->header, &r->message);
	const struct wire_message reply = { WIRE_RESULT, .status = STATUS_DENIED,
					    .refusal.is_final = is_final, .id = r->message.id };

	guard_reject(q->base->guard, GUARD_denied, r->source.ip);
	q->base->extra.auth.denied_principal = named->principal;
	tx_reply(q->shards->tx, r->header.shard, r->header.session, &r->source, &reply);
}

void queue_admit(struct sequencer *q, struct request *r, const struct inbound *named)
{
	struct replica *shard = q->base->replica[r->header.shard];
	enum status status = STATUS_BAD_REQUEST;

	if (program_is_valid(r->data, r->bytes)) {
		(void)program_get_head(r->data, &r->head);
		status = may_stay(&q->queue, r) ? STATUS_OK : STATUS_BUSY;
		if (flush_guard_refuses_program(q->shards, r->data, r->bytes))
			status = STATUS_BUSY;
	}
	if (status != STATUS_BAD_REQUEST && named && !is_permitted(q, r, named))
		deny(q, r, named);
	else
		deliver(q, &r->source, &r->header, r->message, status);
	r->engine.id =
		q->is_raft ? replica_group_admitted(shard) : replica_sequence_admitted(shard);
	if (r->engine.id == 0) {
		queue_remove(q, r);
		return;
	}
	q->shards->update_budget -= q->shards->update_budget != 0;
	q->leader.select_ns = r->retry_ns = 0;
	sequencer_wake(q, q->base->now_ns);
}

/* Returns why this node does not queue the request, or STATUS_OK. The engine may know better. */
static enum status refusal(struct sequencer *q, const struct wire_header *h,
			   const struct wire_message *m, uint32_t bytes)
{
	struct replica *shard = q->base->replica[h->shard];
	bool leads =
		q->is_raft ? replica_group_terms(shard).leads : replica_sequence_role(shard).leads;

	if (!q->board || !leads || replica_judge(shard, h, m) != JUDGED_NEWS ||
	    q->shards->update_budget == 0)
		return STATUS_BUSY;
	if (bytes > PROGRAM_BYTES_MAX)
		return PROGRAM_DECLINED;
	if (q->is_raft)
		return STATUS_OK;
	if (!sequencer_record(q))
		leader_start_barrier(q);
	return sequencer_record(q) ? STATUS_OK : PROGRAM_DECLINED;
}

static void on_txn(struct sequencer *q, const struct frame_info *info, const struct wire_header *h,
		   const struct wire_message *m, const struct inbound *named)
{
	struct reference program = { .bytes = m->value_bytes };
	bool is_large = (m->flags & WIRE_META) && reference_decode(m->value, &program);
	enum status status = refusal(q, h, m, program.bytes);
	struct request *r = status == STATUS_OK ? add(q, h, program.bytes) : NULL;

	if (!r) {
		/* A large program waits for a buffer by being retransmitted. */
		if (status != STATUS_OK || program.bytes <= PUSH_BYTES_MAX)
			deliver(q, &info->source, h, *m,
				status != STATUS_OK ? status : STATUS_BUSY);
		return;
	}
	r->header = *h;
	r->message = *m;
	r->source = info->source;
	r->arrived_ns = q->base->now_ns;
	r->expires_ns =
		r->arrived_ns + (m->patience_ms != 0 ? m->patience_ms : UINT16_MAX) * NSEC_PER_MSEC;
	if (!is_large)
		memcpy(r->data, m->value, m->value_bytes);
	if (is_large && !large_take_pushed(q->large, h, m->id, &program, r->data))
		upload_begin(q, r, program.crc);
	else
		queue_admit(q, r, named);
}

bool sequencer_receive(struct sequencer *q, const struct frame_info *info,
		       const struct wire_header *h, const struct wire_message *m,
		       const struct inbound *named)
{
	struct request *r;

	if (!q || (h->shard != 0 && !q->is_raft) || h->kind != WIRE_REQUEST)
		return m->type == WIRE_TXN;
	r = upload_find(q, h, m->type == WIRE_TXN ? m->id : m->upload.request);
	if (r && m->type == WIRE_PIECE)
		upload_on_piece(q, r, m, named);
	else if (r)
		r->source = info->source; /* the client may have a new channel */
	else if (m->type == WIRE_TXN && sequence_is_key(m->key, m->key_bytes))
		on_txn(q, info, h, m, named);
	return r || m->type == WIRE_TXN;
}
