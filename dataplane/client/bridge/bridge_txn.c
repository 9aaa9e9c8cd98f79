/* SPDX-License-Identifier: Apache-2.0 */
/* A bridge's transactions. A PUT with a lease is a transaction too. */
#include "dataplane/client/bridge/bridge_priv.h"

#include <stdlib.h>

_Static_assert((int)CAIRN_MESSAGE_GET == CAIRN_TXN_GET && (int)CAIRN_MESSAGE_PUT == CAIRN_TXN_PUT &&
		       (int)CAIRN_MESSAGE_DELETE == CAIRN_TXN_DEL &&
		       (int)CAIRN_MESSAGE_INCR == CAIRN_TXN_INCR &&
		       (int)CAIRN_MESSAGE_EXPIRE == CAIRN_TXN_EXPIRE,
	       "same numbers");
_Static_assert(CAIRN_MESSAGE_IF_NUMBER - CAIRN_MESSAGE_IF_VERSION == CAIRN_TARGET_NUMBER &&
		       CAIRN_MESSAGE_IF_VALUE - CAIRN_MESSAGE_IF_VERSION == CAIRN_TARGET_VALUE,
	       "same order");

static bool is_operation(const struct bridge_part *part)
{
	return part->header.kind >= CAIRN_MESSAGE_GET && part->header.kind <= CAIRN_MESSAGE_EXPIRE;
}

static bool is_comparison(const struct bridge_part *part)
{
	return part->header.kind >= CAIRN_MESSAGE_IF_VERSION &&
	       part->header.kind <= CAIRN_MESSAGE_IF_NUMBER;
}

static void add_items(struct bridge_call *call)
{
	struct cairn_bytes parts = call->request.parts;
	const struct cairn_item *item = call->txn.items;
	bool executed = call->txn.succeeded;
	struct bridge_part part;

	while (bridge_part_take(&parts, &part)) {
		struct cairn_message header = { .kind = part.header.kind };

		if (part.header.kind == CAIRN_MESSAGE_ELSE)
			executed = !executed;
		if (!executed || !is_operation(&part))
			continue;
		header.code = (uint16_t)item->status;
		header.version = item->version;
		if (header.kind == CAIRN_MESSAGE_GET)
			header.ttl_ns = (uint64_t)item->number;
		else
			header.number = item->number;
		bridge_add_part(call, header, part.key, item->value);
		item++;
	}
}

static void on_result(struct cairn_bridge *b, struct bridge_call *call,
		      const struct cairn_result *result)
{
	enum cairn_status status = result->status;

	if (status == CAIRN_OK && call->request.header.kind == CAIRN_MESSAGE_TXN) {
		call->response.number = call->txn.succeeded != 0;
		add_items(call);
	} else if (status == CAIRN_OK && call->txn.succeeded) {
		call->response.version = call->txn.items[0].version;
	} else if (status == CAIRN_OK) {
		status = CAIRN_CONFLICT;
	}
	cairn_txn_result_free(&call->txn);
	bridge_respond(b, call, status);
}

/* A request under construction. Each array has space for all parts. */
struct program {
	struct cairn_txn_request request;
	struct cairn_compare *compares;
	struct cairn_txn_op *ops;
	uint64_t lease;
};

static void add_comparison(struct program *p, const struct bridge_part *part)
{
	const struct cairn_message *h = &part->header;

	p->compares[p->request.compare_count++] = (struct cairn_compare) {
		.key = part->key,
		.target = (enum cairn_target)(h->kind - CAIRN_MESSAGE_IF_VERSION),
		.relation = (enum cairn_relation)h->code,
		.version = h->version,
		.value = part->value,
		.number = h->number,
	};
}

static bool add_operation(struct program *p, const struct bridge_part *part)
{
	const struct cairn_message *h = &part->header;

	if (h->lease != 0 && (h->ttl_ns != 0 || (p->lease != 0 && p->lease != h->lease)))
		return false;
	if (h->lease != 0)
		p->lease = h->lease;
	p->ops[p->request.then_count + p->request.else_count] = (struct cairn_txn_op) {
		.kind = (enum cairn_txn_kind)h->kind,
		.key = part->key,
		.value = part->value,
		.delta = h->number,
		.ttl_ns = h->lease != 0 ? CAIRN_ATTACH : h->ttl_ns,
	};
	if (p->request.else_ops)
		p->request.else_count++;
	else
		p->request.then_count++;
	return true;
}

/* Returns false if a part is invalid. */
static bool parse(struct program *p, const struct bridge_part *request)
{
	bool put = request->header.kind == CAIRN_MESSAGE_PUT;
	struct cairn_bytes parts = request->parts;
	struct bridge_part part;

	while (bridge_part_take(&parts, &part)) {
		if (put)
			part.key = request->key;
		if (part.parts.bytes != 0)
			return false;
		if (is_comparison(&part))
			add_comparison(p, &part);
		else if (part.header.kind == CAIRN_MESSAGE_ELSE && !p->request.else_ops)
			p->request.else_ops = p->ops + p->request.then_count;
		else if (!is_operation(&part) || !add_operation(p, &part))
			return false;
	}
	return !put || add_operation(p, request);
}

static enum cairn_status submit(struct cairn_bridge *b, struct bridge_call *call, struct program *p)
{
	struct cairn_lease_op op = { .kind = CAIRN_LEASE_TXN,
				     .id = p->lease,
				     .tag = bridge_tag(call),
				     .request = &p->request,
				     .result = &call->txn };

	p->request.compares = p->compares;
	p->request.then_ops = p->ops;
	p->request.timeout_ns = bridge_time_left_ns(b, call);
	if (p->lease != 0)
		return cairn_submit_lease(b->c, &op);
	return cairn_submit_txn(b->c, &p->request, op.tag, &call->txn);
}

void bridge_txn_start(struct cairn_bridge *b, struct bridge_call *call)
{
	struct cairn_bytes parts = call->request.parts;
	enum cairn_status status = CAIRN_BUSY;
	struct program p = { 0 };
	struct bridge_part part;
	size_t count = 1;

	while (bridge_part_take(&parts, &part))
		count++;
	p.compares = calloc(count, sizeof(*p.compares));
	p.ops = calloc(count, sizeof(*p.ops));
	if (p.compares && p.ops)
		status = parse(&p, &call->request) ? submit(b, call, &p) : CAIRN_BAD_REQUEST;
	free(p.compares);
	free(p.ops);
	call->resume = on_result;
	bridge_await(b, call, status);
}
