/* SPDX-License-Identifier: Apache-2.0 */
/* Replies to clients. The outcome of an update is recorded, because the client may retry it. */
#include "replication/hermes/hermes_priv.h"

/* Records an update's outcome in its session. `number` is NULL if there is no numeric result. */
static inline void record_outcome(struct replica *r, const struct op *op, enum status status,
				  struct op_ts ts, const uint8_t *number, bool lease)
{
	struct session *s = session_find(&r->sessions, op->session);
	struct session_outcome *o = s ? session_at(&r->sessions, op->link) : NULL;

	if (!o || !o->running || o->request != op->request)
		return;
	session_stop(s, o);
	/* Not final: a retry on this or another node can still determine the outcome. */
	if (status == STATUS_UNKNOWN || status == STATUS_WAIT)
		return;
	o->fate = OUTCOME_DONE;
	o->status = (uint8_t)status;
	o->ts = ts;
	o->lease = lease;
	o->has_number = number != NULL;
	/* For a resolved retry, `number` points to o->number itself. */
	if (number)
		o->number = (int64_t)load_u64(number);
	else
		o->view_count = r->view_count;
}

inline void answer_committed(struct replica *r, struct actions *a, const struct op *op)
{
	const uint8_t *number = op->counts ? (const uint8_t *)&op->result : NULL;
	struct action *reply = replica_add(a, ACTION_REPLY);

	must_dbg(op_is_update(op));
	/* Every replica has logged the update under this timestamp. A transaction may have none. */
	must_dbg(op->tried.version != 0 || op->type == WIRE_TXN);
	record_outcome(r, op, STATUS_OK, op->tried, number, false);
	reply->lease = false;
	reply->session = op->session;
	reply->client = op->client;
	reply->message = (struct wire_message) {
		.type = WIRE_RESULT,
		.durability = DURABILITY_ALL,
		.value_bytes = number ? sizeof(op->result) : 0,
		.ts = op->tried,
		.id = op->request,
		.value = number,
	};
}

void answer_op(struct replica *r, struct actions *a, const struct op *op,
	       const struct wire_message *result, bool lease)
{
	bool number = result->value_bytes == 8 && op->counts;

	if (op->session == 0)
		return; /* internal operation, see op_visit */
	if (op_is_update(op))
		record_outcome(r, op, (enum status)result->status, result->ts,
			       number ? result->value : NULL, lease);
	if (result->status == STATUS_BUSY && result->ts.version == 0)
		r->counters.busy++; /* with a version, it reports a lock or a pause instead */
	else if (result->status == STATUS_NO_SPACE)
		r->counters.no_space++;
	replica_reply(a, op->session, &op->client, result)->lease = lease;
}

/*
 * A client takes these responses to a retry as temporary, and leaves the node only if every copy of
 * the retry got one. A recorded refusal never changes, so one lost packet would keep the client
 * here until its timeout. A transaction's program may leave the node in any case.
 */
static bool holds_up_retry(const struct replica *r, const struct wire_message *request,
			   enum status status)
{
	bool is_refusal =
		status == STATUS_BUSY || status == STATUS_NO_SPACE || status == STATUS_NOT_SERVING;

	return is_refusal && request->type != WIRE_TXN && !replica_is_first_asked(r, request);
}

/*
 * Resends a recorded outcome. A refusal that was based on reading the key is valid only if the
 * lease is known to have held at that time. This is the case if the view is unchanged and the node
 * holds a lease for it now.
 */
void answer_again(struct replica *r, const struct wire_message *request, const struct session *s,
		  const struct session_outcome *o, struct actions *a)
{
	bool valid = !o->lease || (o->view_count == r->view_count && view_may_answer(r));
	struct wire_message m = {
		.type = WIRE_RESULT,
		.status = valid ? o->status : STATUS_NOT_SERVING,
		.ts = valid ? o->ts : (struct op_ts) { 0, 0 },
		.id = o->request,
	};

	/* Only a final outcome is repeated, so that no duplicate contradicts an earlier response.
	 */
	must_dbg(o->fate == OUTCOME_DONE);
	/* UNKNOWN tells the client that this node will not execute the request, so it moves on. */
	if (holds_up_retry(r, request, (enum status)m.status)) {
		m.status = STATUS_UNKNOWN;
		m.ts = (struct op_ts) { 0, 0 };
	}
	if (o->has_number) {
		m.value = (const uint8_t *)&o->number;
		m.value_bytes = 8;
	}
	r->counters.replies_resent++;
	replica_reply(a, s->id, &s->addr, &m)->lease = o->lease;
}
