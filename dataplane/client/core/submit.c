/* SPDX-License-Identifier: Apache-2.0 */
/* Validates a new operation, copies it into the core and starts it. */
#include "dataplane/client/core/core_priv.h"
#include "replication/core/crc_long.h"

/* Returns the length of the request's value. */
static uint64_t value_bytes(const struct client_op *op)
{
	uint32_t value = op->body_bytes != 0 ? META_REFERENCE_BYTES : op->value_bytes;

	switch ((int)op->type) {
	case WIRE_PUT:
	case WIRE_CAS:
	case WIRE_UNLOCK:
	case WIRE_TXN:
	case WIRE_SCAN:
		return value;
	case WIRE_CASV:
		return (uint64_t)op->compare_bytes + value;
	case WIRE_EDIT:
		return (uint64_t)EDIT_HEAD_BYTES + op->compare_bytes + value;
	case WIRE_INCR:
		return 8;
	default:
		return op->many ? op->value_bytes : 0;
	}
}

static uint32_t value_bytes_max(const struct client_op *op)
{
	if (op->many)
		return UPDATE_BYTES_MAX - op->key_bytes;
	return op->type == WIRE_EDIT
		       ? min_u32(EDIT_VALUE_BYTES_MAX, UPDATE_BYTES_MAX - op->key_bytes)
		       : VALUE_BYTES_MAX;
}

static enum status submit_check(const struct client_core *c, const struct client_op *op)
{
	if ((!wire_is_operation(op->type) && op->type != WIRE_TXN) || op->type == WIRE_EDIT_DEL ||
	    (op->server >= c->config.server_count && !(op->server == CLIENT_SPREAD && op->any)))
		return STATUS_BAD_REQUEST;
	if (names_shard(op->type) ? op->shard >= max_u32(c->shard_count, 1) : op->key_bytes == 0)
		return STATUS_BAD_REQUEST;
	if (op->key_bytes > KEY_BYTES_MAX || value_bytes(op) > value_bytes_max(op) ||
	    (op->type != WIRE_GET && op->body_bytes > BODY_BYTES_MAX))
		return STATUS_TOO_LARGE;
	return c->free.head == NONE ? STATUS_BUSY : STATUS_OK;
}

static void value_copy(uint8_t *out, const struct client_op *op)
{
	uint32_t compare_bytes = op->type >= WIRE_CASV ? op->compare_bytes : 0;

	if (op->type == WIRE_INCR) {
		store_u64(out, (uint64_t)op->delta);
		return;
	}
	if (op->type == WIRE_EDIT) {
		struct edit edit = op->edit;

		edit.compare.bytes = (uint16_t)compare_bytes;
		edit_encode(out, &edit);
		out += EDIT_HEAD_BYTES;
	}
	if (compare_bytes)
		memcpy(out, op->compare, compare_bytes);
	if (op->body_bytes) {
		struct reference r = { .bytes = op->body_bytes,
				       .crc = crc32c_long(op->body, op->body_bytes) };

		reference_encode(out + compare_bytes, &r);
	} else if (op->value_bytes) {
		memcpy(out + compare_bytes, op->value, op->value_bytes);
	}
}

/* Sets the fields one by one, because a compound literal would be built elsewhere and copied. */
static void op_begin(struct op *op, const struct client_op *submitted)
{
	uint32_t next = op->next, prev = op->prev;

	/* In pieces, because GCC would clear the whole with a slow string instruction. */
	for (size_t at = 0; at < sizeof(*op); at += 64)
		memset((uint8_t *)op + at, 0, min_u64(sizeof(*op) - at, 64));
	op->next = next;
	op->prev = prev;
	op->tag = submitted->tag;
	op->key_bytes = (uint16_t)submitted->key_bytes;
	op->value_bytes = (uint16_t)value_bytes(submitted);
	op->type = (uint8_t)submitted->type;
	if (submitted->type == WIRE_EDIT && edit_shrinks(&submitted->edit))
		op->type = WIRE_EDIT_DEL;
	op->counts = submitted->type == WIRE_INCR ||
		     (submitted->type == WIRE_EDIT && edit_counts(&submitted->edit));
	op->only_left = submitted->only_left;
	op->undecided = submitted->undecided;
	op->home = op->retrier = SERVER_NONE;
	op->any = submitted->any;
	op->flags = submitted->type == WIRE_SCAN ? submitted->flags : 0;
	op->body = submitted->body;
	op->body_bytes = submitted->body_bytes;
	op->splice_bytes = submitted->splice_bytes;
	op->txn = submitted->txn;
	op->watch = submitted->watch;
	op->owner = submitted->owner;
	op->poll = submitted->poll;
	op->renews = submitted->renews;
	op->many = submitted->many;
	op->hold_ms = submitted->hold_ms;
	if ((op->txn || op->watch) && op->type == WIRE_GET) {
		op->read = (uint8_t)submitted->expected.writer;
		op->holder = submitted->expected.version;
	}
}

void op_start(struct client_core *c, struct op *op, uint32_t session)
{
	op_move(c, op, OP_WAITING, session);
	op->silent_ns = op_again_at(c, op, retry_patience_ns(c, op));
	op_arm(c, op, op->any && c->config.failover_ns ? op->silent_ns : op->deadline_ns);
	if (op_is_update(op))
		marks_on_update(c, op_session(c, op));
	session_wake(c, op_session(c, op));
}

enum status client_core_submit(struct client_core *c, const struct client_op *submitted,
			       uint64_t now_ns)
{
	enum status status = submit_check(c, submitted);
	uint64_t timeout_ns = submitted->timeout_ns ? submitted->timeout_ns : c->config.timeout_ns;
	uint32_t shard, session, index = c->free.head;
	struct op *op;

	if (status != STATUS_OK)
		return status;
	c->now_ns = now_ns;
	shard = names_shard(submitted->type) ? submitted->shard
					     : op_shard_of(c, submitted->key, submitted->key_bytes);
	op = &c->ops[index];
	op_begin(op, submitted);
	op->deadline_ns = timeout_ns > UINT64_MAX - now_ns ? UINT64_MAX : now_ns + timeout_ns;
	if (submitted->type != WIRE_GET && submitted->body_bytes != 0)
		op->flags = WIRE_META;
	if (submitted->type == WIRE_CAS || submitted->type >= WIRE_DELV)
		op->ts = submitted->expected;
	if (submitted->type == WIRE_CAS && op->ts.version == WIRE_NEVER)
		op->ts.version++; /* no key has this version either, and it marks no DELV */
	if (submitted->type == WIRE_CASV)
		op->ts.version = submitted->compare_bytes;
	if (op->key_bytes)
		memcpy(op_blob(c, op), submitted->key, submitted->key_bytes);
	if (op->value_bytes)
		value_copy(op_blob(c, op) + op->key_bytes, submitted);
	session = route_server(c, submitted, shard, op) * c->shards_max + shard;
	c->open++;
	if (submitted->delay_ns != 0)
		op_move(c, op, OP_PAUSED, session);
	if (c->merges && merge_submit(c, op, session))
		return STATUS_OK;
	if (submitted->delay_ns != 0)
		op_arm(c, op, op_again_at(c, op, submitted->delay_ns));
	else
		op_start(c, op, session);
	return STATUS_OK;
}
