/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/client/handle/long_compare.h"

#include <stdlib.h>

struct long_compare {
	struct client_op op; /* the request in flight */
	uint64_t deadline_ns;
	uint32_t compare_bytes, value_bytes;
	uint8_t key[KEY_BYTES_MAX], compare[CAIRN_COMPARE_BYTES_MAX], value[VALUE_BYTES_MAX];
};

bool long_compare_is_needed(const struct cairn_op *op)
{
	if (op->kind != CAIRN_CAS_VALUE)
		return false;
	const bool each_fits =
		op->compare.bytes <= CAIRN_COMPARE_BYTES_MAX && op->value.bytes <= VALUE_BYTES_MAX;

	return each_fits && op->compare.bytes + op->value.bytes > VALUE_BYTES_MAX;
}

static void prepare_read(struct long_compare *l)
{
	l->op.type = WIRE_GET;
	l->op.value_bytes = 0;
	l->op.expected = (struct op_ts) { 0 };
}

struct long_compare *long_compare_begin(struct client_op *op, uint64_t deadline_ns)
{
	struct long_compare *l = malloc(sizeof(*l));

	if (!l)
		return NULL;
	l->op = *op;
	l->deadline_ns = deadline_ns;
	l->compare_bytes = op->compare_bytes;
	l->value_bytes = op->value_bytes;
	memcpy(l->compare, op->compare, op->compare_bytes);
	l->op.key = memcpy(l->key, op->key, op->key_bytes);
	l->op.value = memcpy(l->value, op->value, op->value_bytes);
	l->op.compare_bytes = 0;
	prepare_read(l);
	*op = l->op;
	return l;
}

/* Returns true if the read has found the expected value. Otherwise it completes *done. */
static bool matches(const struct long_compare *l, struct client_completion *done)
{
	const bool has_value = done->status == STATUS_OK;
	const bool is_large = done->status == STATUS_TOO_LARGE && done->number > VALUE_BYTES_MAX;

	if (has_value && done->value_bytes == l->compare_bytes &&
	    memcmp(done->value, l->compare, l->compare_bytes) == 0)
		return true;
	if (has_value || is_large || done->status == STATUS_NOT_FOUND) {
		done->status = STATUS_CONFLICT;
		done->number = 0;
	}
	done->value_bytes = 0;
	return false;
}

struct client_op *long_compare_next(struct long_compare *l, struct client_completion *done,
				    uint64_t now_ns)
{
	const bool has_read = l->op.type == WIRE_GET;

	/* After a conflict, the newer version may have the expected value too. */
	if (has_read ? !matches(l, done) : done->status != STATUS_CONFLICT)
		return NULL;
	if (now_ns >= l->deadline_ns) {
		done->status = STATUS_BUSY;
		done->value_bytes = 0;
		return NULL;
	}
	l->op.timeout_ns = l->deadline_ns - now_ns;
	if (has_read) {
		l->op.type = WIRE_CAS;
		l->op.value_bytes = l->value_bytes;
		l->op.expected = done->ts;
	} else {
		prepare_read(l);
	}
	return &l->op;
}
