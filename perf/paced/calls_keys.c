/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Operations on keys, and transactions. These are the asynchronous forms of the blocking calls
 * after which the loads are named. A load that removes its key also restores it.
 */
#include <stdio.h>

#include "perf/paced/calls.h"

#define COMPARED_BYTES 64u /* at each end of a value; comparing more would slow the client */

enum key_choice { ANY_KEY, OWN_KEY };

static uint32_t choose(const struct calls_slot *slot, enum key_choice choice)
{
	uint32_t keys = calls.schedule->keys;

	return choice == OWN_KEY ? slot->index % keys : schedule_random(calls.schedule, keys);
}

static bool submit(struct calls_slot *slot, enum key_choice choice, struct cairn_op op)
{
	char key[CALLS_KEY_BYTES];

	snprintf(key, sizeof(key), "k:%08u", choose(slot, choice));
	op.key = cairn_text(key);
	op.server = CAIRN_ANY_SERVER;
	op.tag = slot->index;
	service_check(op.kind == CAIRN_GET && calls.value.bytes > CAIRN_VALUE_BYTES_MAX
			      ? cairn_submit_read(calls.c, &op, slot->buffer, calls.value.bytes)
			      : cairn_submit(calls.c, &op));
	return true;
}

/* A request of one operation on a random key, which must succeed. */
static bool one(struct calls_slot *slot, struct cairn_op op)
{
	if (slot->step == 0)
		return submit(slot, ANY_KEY, op);
	service_check(slot->result.status);
	return false;
}

/* A request of two operations on the slot's own key. */
static bool two(struct calls_slot *slot, struct cairn_op first, struct cairn_op second)
{
	enum cairn_status status = slot->result.status;
	bool has_lost_race = status == CAIRN_CONFLICT || status == CAIRN_NOT_FOUND;

	if (slot->step != 0 && !(calls.is_contended && has_lost_race))
		service_check(status);
	return slot->step < 2 && submit(slot, OWN_KEY, slot->step == 0 ? first : second);
}

static void check_value(const char *data, size_t bytes)
{
	const char *wanted = calls.value.data;
	size_t count = min_u64(bytes, COMPARED_BYTES), tail = bytes - count;

	calls_expect(bytes == calls.value.bytes, "a value's length");
	calls_expect(memcmp(data, wanted, count) == 0, "a value's start");
	calls_expect(memcmp(data + tail, wanted + tail, count) == 0, "a value's end");
}

static struct cairn_op with_value(enum cairn_kind kind)
{
	return (struct cairn_op) { .kind = kind, .value = calls.value, .compare = calls.value };
}

static struct cairn_op edit_ttl(enum cairn_expiry expiry)
{
	return (struct cairn_op) { .kind = CAIRN_EDIT, .expiry = expiry, .time_ns = CALLS_TTL_NS };
}

static bool get(struct calls_slot *slot)
{
	const struct cairn_result *r = &slot->result;

	if (one(slot, (struct cairn_op) { .kind = CAIRN_GET }))
		return true;
	check_value(r->value_bytes > sizeof(r->value) ? slot->buffer : (const char *)r->value,
		    r->value_bytes);
	return false;
}

static bool put(struct calls_slot *slot)
{
	return one(slot, with_value(CAIRN_PUT));
}

static bool del(struct calls_slot *slot)
{
	return two(slot, with_value(CAIRN_PUT), (struct cairn_op) { .kind = CAIRN_DEL });
}

static bool put_if_absent(struct calls_slot *slot)
{
	return two(
		slot, with_value(CAIRN_CAS),
		(struct cairn_op) { .kind = CAIRN_DEL_VERSION, .expected = slot->result.version });
}

static bool del_value(struct calls_slot *slot)
{
	return two(slot, with_value(CAIRN_PUT),
		   (struct cairn_op) { .kind = CAIRN_EDIT,
				       .guard = CAIRN_IF_VALUE,
				       .change = CAIRN_CHANGE_DELETE,
				       .compare = calls.value });
}

/* A conflict reports the current version, with which the request continues. */
static bool cas(struct calls_slot *slot)
{
	struct cairn_op op = with_value(CAIRN_CAS);

	op.expected = slot->result.version;
	if (slot->step == 0 || slot->result.status == CAIRN_CONFLICT)
		return submit(slot, OWN_KEY, op);
	service_check(slot->result.status);
	return false;
}

static bool cas_value(struct calls_slot *slot)
{
	return one(slot, with_value(CAIRN_CAS_VALUE));
}

static bool incr(struct calls_slot *slot)
{
	return one(slot, (struct cairn_op) { .kind = CAIRN_INCR, .delta = 1 });
}

static bool edit(struct calls_slot *slot)
{
	char digit = (char)('0' + schedule_random(calls.schedule, 10));

	return one(slot, (struct cairn_op) { .kind = CAIRN_EDIT,
					     .change = CAIRN_CHANGE_SPLICE,
					     .value = { &digit, 1 } });
}

static bool put_ttl(struct calls_slot *slot)
{
	struct cairn_op op = edit_ttl(CAIRN_EXPIRY_IN);

	op.change = CAIRN_CHANGE_PUT;
	op.value = calls.value;
	return one(slot, op);
}

static bool expire(struct calls_slot *slot)
{
	return one(slot, edit_ttl(CAIRN_EXPIRY_IN));
}

static bool persist(struct calls_slot *slot)
{
	return two(slot, edit_ttl(CAIRN_EXPIRY_IN), edit_ttl(CAIRN_EXPIRY_CLEAR));
}

static bool ttl(struct calls_slot *slot)
{
	if (one(slot, (struct cairn_op) { .kind = CAIRN_TTL }))
		return true;
	calls_expect(slot->result.number > 0, "a TTL");
	return false;
}

static bool finish_txn(struct calls_slot *slot, bool has_values)
{
	service_check(slot->result.status);
	calls_expect(slot->txn.item_count == calls.items, "the number of items");
	for (const struct cairn_item *i = slot->txn.items; i < slot->txn.items + calls.items; i++) {
		service_check(i->status);
		if (has_values)
			check_value(i->value.data, i->value.bytes);
	}
	cairn_txn_result_free(&slot->txn);
	return false;
}

static bool txn(struct calls_slot *slot)
{
	static struct cairn_txn_op ops[CAIRN_TXN_KEYS_MAX];
	const struct cairn_txn_request request = { .then_ops = ops, .then_count = calls.items };

	if (slot->step != 0)
		return finish_txn(slot, false);
	calls_make_puts(choose(slot, OWN_KEY), 0, ops);
	service_check(cairn_submit_txn(calls.c, &request, slot->index, &slot->txn));
	return true;
}

static bool get_many(struct calls_slot *slot)
{
	static struct cairn_txn_op ops[CAIRN_TXN_KEYS_MAX];
	static struct cairn_bytes keys[CAIRN_TXN_KEYS_MAX];

	if (slot->step != 0)
		return finish_txn(slot, true);
	calls_make_puts(choose(slot, OWN_KEY), 0, ops);
	for (uint32_t i = 0; i < calls.items; i++)
		keys[i] = ops[i].key;
	service_check(cairn_submit_get_many(calls.c, keys, calls.items, slot->index, &slot->txn));
	return true;
}

const struct calls_load calls_keys[] = {
	{ "get", .step = get },
	{ "put", .step = put },
	{ "del", .step = del },
	{ "put_if_absent", .step = put_if_absent },
	{ "del_value", .step = del_value },
	{ "cas", .step = cas },
	{ "cas_value", .step = cas_value },
	{ "incr", .step = incr },
	{ "edit", .step = edit },
	{ "put_ttl", .step = put_ttl },
	{ "expire", .step = expire },
	{ "persist", .step = persist },
	{ "ttl", .step = ttl },
	{ "txn", .step = txn },
	{ "get_many", .step = get_many },
	{ 0 },
};
