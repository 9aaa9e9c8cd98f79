/* SPDX-License-Identifier: Apache-2.0 */
/* A bridge's requests for a single key. */
#include "dataplane/client/bridge/bridge_priv.h"

static struct cairn_op op_for(const struct cairn_bridge *b, const struct bridge_call *call,
			      enum cairn_kind kind)
{
	return (struct cairn_op) { .kind = kind,
				   .server = CAIRN_ANY_SERVER,
				   .key = call->request.key,
				   .timeout_ns = bridge_time_left_ns(b, call),
				   .tag = bridge_tag(call) };
}

static void on_result(struct cairn_bridge *b, struct bridge_call *call,
		      const struct cairn_result *result)
{
	call->response.version = result->version;
	if (result->kind == CAIRN_INCR)
		call->response.number = result->number;
	else if (result->status == CAIRN_OK &&
		 (result->kind == CAIRN_GET || result->kind == CAIRN_TTL))
		call->response.ttl_ns = (uint64_t)result->number;
	bridge_respond(b, call, result->status);
}

/* ---- reads ----------------------------------------------------------------------------------- */

static void read_value(struct cairn_bridge *b, struct bridge_call *call)
{
	struct cairn_op op = op_for(b, call, CAIRN_GET);

	if (call->body)
		bridge_await(b, call,
			     cairn_submit_read(b->c, &op, call->body, call->body_capacity));
	else
		bridge_await(b, call, cairn_submit(b->c, &op));
}

/* Returns false if the value did not fit, and is being read again into a larger buffer. */
static bool take_value(struct cairn_bridge *b, struct bridge_call *call,
		       const struct cairn_result *result, struct cairn_bytes *ret)
{
	size_t capacity = call->body ? call->body_capacity : CAIRN_VALUE_BYTES_MAX;

	if (result->status == CAIRN_TOO_LARGE && result->number > (int64_t)capacity &&
	    bridge_body_reserve(call, (size_t)result->number)) {
		read_value(b, call);
		return false;
	}
	*ret = (struct cairn_bytes) { call->body ? call->body : result->value,
				      result->status == CAIRN_OK ? result->value_bytes : 0 };
	return true;
}

static void on_value(struct cairn_bridge *b, struct bridge_call *call,
		     const struct cairn_result *result)
{
	struct cairn_bytes value;

	if (!take_value(b, call, result, &value))
		return;
	bridge_set_value(call, value);
	on_result(b, call, result);
}

/* ---- writes ---------------------------------------------------------------------------------- */

/* Returns the condition of a PUT or DELETE. Its kind is 0 if there is none. */
static struct bridge_part condition_of(const struct bridge_call *call)
{
	struct cairn_bytes parts = call->request.parts;
	struct bridge_part condition = { 0 };

	bridge_part_take(&parts, &condition);
	return condition;
}

static enum cairn_guard guard_of(const struct bridge_part *condition)
{
	const struct cairn_version none = { 0 };

	if (condition->header.kind == CAIRN_MESSAGE_IF_VALUE)
		return CAIRN_IF_VALUE;
	if (condition->header.kind != CAIRN_MESSAGE_IF_VERSION)
		return CAIRN_IF_ANY;
	return cairn_version_compare(condition->header.version, none) == 0 ? CAIRN_IF_ABSENT
									   : CAIRN_IF_VERSION;
}

static enum cairn_status submit_write(struct cairn_bridge *b, struct bridge_call *call,
				      const struct bridge_part *condition)
{
	/* Where a plain operation does the same as an EDIT, it allows longer keys. */
	static const enum cairn_kind plain[][2] = {
		[CAIRN_IF_ANY] = { CAIRN_DEL, CAIRN_PUT },
		[CAIRN_IF_ABSENT] = { CAIRN_EDIT, CAIRN_CAS },
		[CAIRN_IF_VERSION] = { CAIRN_DEL_VERSION, CAIRN_CAS },
		[CAIRN_IF_VALUE] = { CAIRN_EDIT, CAIRN_CAS_VALUE },
	};
	bool put = call->request.header.kind == CAIRN_MESSAGE_PUT;
	uint64_t ttl_ns = put ? call->request.header.ttl_ns : 0;
	enum cairn_guard guard = guard_of(condition);
	struct cairn_op op = op_for(b, call, ttl_ns != 0 ? CAIRN_EDIT : plain[guard][put]);

	op.guard = guard;
	op.expected = condition->header.version;
	op.compare = condition->value;
	op.change = put ? CAIRN_CHANGE_PUT : CAIRN_CHANGE_DELETE;
	op.value = call->request.value;
	op.expiry = ttl_ns != 0 ? CAIRN_EXPIRY_IN : CAIRN_EXPIRY_KEEP;
	op.time_ns = ttl_ns;
	return cairn_submit(b->c, &op);
}

/*
 * If the expected value is too large for a request, the bridge reads the key, compares its value,
 * and writes on the condition that the version is unchanged. A new version may have the same value,
 * so a conflict restarts the comparison.
 */
static void on_compared_write(struct cairn_bridge *b, struct bridge_call *call,
			      const struct cairn_result *result);

static void on_value_to_compare(struct cairn_bridge *b, struct bridge_call *call,
				const struct cairn_result *result)
{
	struct bridge_part unchanged = { .header = { .kind = CAIRN_MESSAGE_IF_VERSION,
						     .version = result->version } };
	struct cairn_bytes value, expected = condition_of(call).value;

	if (!take_value(b, call, result, &value))
		return;
	if (result->status != CAIRN_OK) {
		bridge_respond(b, call,
			       result->status == CAIRN_NOT_FOUND ? CAIRN_CONFLICT : result->status);
	} else if (value.bytes != expected.bytes ||
		   memcmp(value.data, expected.data, value.bytes) != 0) {
		call->response.version = result->version;
		bridge_respond(b, call, CAIRN_CONFLICT);
	} else {
		call->resume = on_compared_write;
		bridge_await(b, call, submit_write(b, call, &unchanged));
	}
}

static void on_compared_write(struct cairn_bridge *b, struct bridge_call *call,
			      const struct cairn_result *result)
{
	if (result->status != CAIRN_CONFLICT) {
		on_result(b, call, result);
	} else if (bridge_time_left_ns(b, call) == 1) {
		bridge_respond(b, call, CAIRN_BUSY);
	} else {
		call->resume = on_value_to_compare;
		read_value(b, call);
	}
}

static void start_write(struct cairn_bridge *b, struct bridge_call *call)
{
	struct bridge_part condition = condition_of(call);
	enum cairn_guard guard = guard_of(&condition);
	enum cairn_status status;

	if (call->request.parts.bytes != 0 &&
	    (guard == CAIRN_IF_ANY || condition.header.code != CAIRN_EQUAL ||
	     condition.header.bytes != call->request.parts.bytes)) {
		bridge_respond(b, call, CAIRN_BAD_REQUEST);
		return;
	}
	if (call->request.header.kind == CAIRN_MESSAGE_PUT && call->request.header.lease != 0) {
		bridge_txn_start(b, call);
		return;
	}
	status = submit_write(b, call, &condition);
	if (status == CAIRN_TOO_LARGE && guard == CAIRN_IF_VALUE &&
	    call->request.value.bytes <= CAIRN_LARGE_BYTES_MAX) {
		call->resume = on_value_to_compare;
		read_value(b, call);
	} else {
		bridge_await(b, call, status);
	}
}

void bridge_key_start(struct cairn_bridge *b, struct bridge_call *call)
{
	const struct cairn_message *request = &call->request.header;
	struct cairn_op op;

	call->resume = on_result;
	switch (request->kind) {
	case CAIRN_MESSAGE_GET:
		call->resume = on_value;
		read_value(b, call);
		return;
	case CAIRN_MESSAGE_INCR:
		op = op_for(b, call, CAIRN_INCR);
		op.delta = request->number;
		break;
	case CAIRN_MESSAGE_EXPIRE:
		op = op_for(b, call, CAIRN_EDIT);
		op.expiry = request->ttl_ns != 0 ? CAIRN_EXPIRY_IN : CAIRN_EXPIRY_CLEAR;
		op.time_ns = request->ttl_ns;
		break;
	case CAIRN_MESSAGE_TTL:
		op = op_for(b, call, CAIRN_TTL);
		break;
	default:
		start_write(b, call);
		return;
	}
	bridge_await(b, call, cairn_submit(b->c, &op));
}
