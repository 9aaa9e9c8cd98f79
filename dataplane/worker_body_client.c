/* SPDX-License-Identifier: Apache-2.0 */
/*
 * worker_body_client.c: clients' updates with large values: which are refused before anything is
 * fetched, and which are fetched first (docs/large-values.md).
 */
#include "dataplane/worker_priv.h"

#define TURN_NS 100000ull /* between two looks for memory */

static struct bodies *bodies(const struct worker *w)
{
	return store_bodies(w->store);
}

void worker_body_reply(struct worker *w, uint16_t shard, uint64_t session,
		       const struct frame_addr *to, const struct wire_message *m)
{
	struct action a = { .kind = ACTION_REPLY, .session = session, .message = *m };

	memcpy(a.client.mac, to->mac, sizeof(a.client.mac));
	a.client.ip = to->ip;
	a.client.port = to->port;
	worker_tx_client(w, shard, &a);
}

/* is_short: of memory or log, whatever goes that no key refers to: only deletes help. */
static bool is_short(const struct worker *w, uint32_t bytes)
{
	struct store_usage u = store_usage(w->store);

	return u.blob_bytes - u.blob_used + bodies(w)->loose_bytes <=
		       transfer_room(w, bytes, NEED_CLIENT) ||
	       !worker_space_bears(w, bytes, true);
}

/*
 * refusal: why the value is not even fetched; most: bytes of the largest that all take. Who was
 * asked before may have written it: then nothing final is said.
 */
static enum status refusal(const struct worker *w, const struct wire_message *m, uint32_t bytes,
			   uint32_t most, uint8_t old)
{
	bool fits = bytes <= most;

	if (fits && !is_short(w, bytes))
		return STATUS_OK;
	if (m->prior != 0)
		return STATUS_WAIT;
	if (fits)
		return STATUS_NO_SPACE;
	return old != RAFT_NODE_NONE ? STATUS_OLD_RELEASE : STATUS_TOO_LARGE;
}

/* name: the body of a client's update gets its name, also in the message that waits for it. */
static void name(struct transfer *t, const struct wire_message *m)
{
	uint32_t skip = m->type == WIRE_CASV ? (uint32_t)m->ts.version : 0;

	reference_set_name(t->message + WIRE_MESSAGE_BYTES + m->key_bytes + skip,
			   t->reference.name);
}

/* outcome: what becomes of a client's update whose value is to come. */
enum outcome {
	OUTCOME_ANSWERED, /* by the replica: the value is not looked at */
	OUTCOME_TAKEN,	  /* its pieces are asked for; or it was refused */
	OUTCOME_ENOUGH,	  /* not yet: enough is coming from this client */
	OUTCOME_FULL,	  /* not yet: enough is coming */
};

/* is_answered: the replica answers from memory, or refuses. */
static bool is_answered(const struct worker *w, const struct wire_header *h,
			const struct wire_message *m)
{
	return replica_answers(w->replica[h->shard], h, m) || w->count.space != SPACE_OK ||
	       w->takes == 0;
}

/* fetch: unless it is refused its pieces are asked for, if they may come now. */
static enum outcome fetch(struct worker *w, const struct frame_info *info,
			  const struct wire_header *h, const struct wire_message *m,
			  struct reference *r)
{
	struct wire_message answer = { .type = WIRE_RESULT, .id = m->id };
	uint32_t writer = writer_make(w->sb.node, w->sb.incarnation);
	struct transfer *t;
	uint32_t most;
	uint8_t old;

	if (is_answered(w, h, m))
		return OUTCOME_ANSWERED;
	/* The replica must not see it: a moment later it may have room to execute it. */
	if (!replica_is_news(w->replica[h->shard], h, m))
		return OUTCOME_TAKEN;
	most = replica_values(w->replica[h->shard], &old);
	if (most == 0)
		return OUTCOME_TAKEN; /* it is sent again */
	answer.status = (uint8_t)(replica_defers(w->replica[h->shard], m)
					  ? STATUS_WAIT
					  : refusal(w, m, r->bytes, most, old));
	if (answer.status != STATUS_OK) {
		answer.ts.version = answer.status == STATUS_OLD_RELEASE ? old + 1u : 0;
		worker_body_reply(w, h->shard, h->session, &info->source, &answer);
		return OUTCOME_TAKEN;
	}
	if (transfer_sends_enough(w, h, r->bytes))
		return OUTCOME_ENOUGH;
	r->name =
		(struct op_ts) { ++w->body.number * WORKERS_MAX + w->config.worker_index, writer };
	t = transfer_begin(w, info, h, r, NEED_CLIENT);
	if (!t)
		return OUTCOME_FULL;
	t->request = m->id;
	worker_body_keep_message(t, info, h, m);
	name(t, m);
	worker_body_ask(w, t);
	return OUTCOME_TAKEN;
}

/* Who comes while others wait for their turn is behind them. */
bool worker_body_client_awaits(struct worker *w, const struct frame_info *info,
			       const struct wire_header *h, const struct wire_message *m,
			       struct reference *r)
{
	struct transfer_queue *q = &w->body.queue;
	enum outcome outcome = OUTCOME_FULL;

	if (r->name.writer != 0)
		return true; /* only nodes name bodies */
	if (transfer_of_request(w, h, m->id))
		return true; /* a copy */
	if (q->count == 0 || is_answered(w, h, m))
		outcome = fetch(w, info, h, m, r);
	if (outcome >= OUTCOME_ENOUGH)
		w->count.drop_no_room += !transfer_queue_add(q, info, h, m, w->now_ns);
	return outcome != OUTCOME_ANSWERED;
}

/* fetch_queued: the update whose turn it is. */
static enum outcome fetch_queued(struct worker *w, const struct queue_message *queued)
{
	struct frame_info info = { .source = queued->source };
	enum outcome outcome;
	struct wire_message m;
	struct reference r;
	uint32_t offset = 0;

	must(wire_message_decode(queued->message, queued->bytes, WIRE_REQUEST, &offset, &m) ==
	     WIRE_OK);
	must(reference_decode(m.value + (m.type == WIRE_CASV ? (uint32_t)m.ts.version : 0), &r));
	if (m.patience_ms != 0)
		m.patience_ms = (uint16_t)((queued->until_ns - w->now_ns - 1) / 1000000 + 1);
	outcome = fetch(w, &info, &queued->header, &m, &r);
	if (outcome == OUTCOME_ANSWERED)
		w->count.drop_no_room += !worker_rx_resume(w, &info, &queued->header, &m);
	return outcome;
}

void worker_body_call(struct worker *w)
{
	struct transfer_queue *q = &w->body.queue;
	const struct queue_message *queued;
	uint64_t lines = ~0ull;
	uint32_t line;

	if (q->count == 0 || w->now_ns < w->body.call_ns)
		return;
	worker_rx_count(w);
	while (w->takes != 0 && transfer_has_place(w, NEED_CLIENT) &&
	       (queued = transfer_queue_next(q, lines, w->now_ns, &line)) != NULL) {
		enum outcome outcome = fetch_queued(w, queued);

		if (outcome == OUTCOME_FULL) {
			w->body.call_ns = w->now_ns + TURN_NS;
			return;
		}
		if (outcome == OUTCOME_ENOUGH)
			lines &= ~(1ull << line);
		else
			transfer_queue_take(q, line);
	}
}
