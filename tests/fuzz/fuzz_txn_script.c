/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The input of `cairnctl kv txn`. A rejected script must have an error message and a line number.
 * An accepted one must have valid fields, and keys and values that are part of the input.
 */
#include <stdlib.h>

#include "mgmt/kv/txn_script.h"
#include "tests/fuzz/fuzz.h"

static void check_words(struct cairn_bytes text, struct cairn_bytes key, struct cairn_bytes value)
{
	const struct cairn_bytes words[] = { key, value };

	must(key.bytes >= 1 && key.bytes <= CAIRN_KEY_BYTES_MAX);
	for (uint32_t i = 0; i < ARRAY_LEN(words) && words[i].bytes != 0; i++) {
		uintptr_t offset = (uintptr_t)words[i].data - (uintptr_t)text.data;

		must(offset <= text.bytes && words[i].bytes <= text.bytes - offset);
	}
}

static void check_ops(struct cairn_bytes text, const struct cairn_txn_op *ops, size_t count)
{
	must(count <= CAIRN_TXN_KEYS_MAX);
	for (const struct cairn_txn_op *op = ops; op < ops + count; op++) {
		check_words(text, op->key, op->value);
		must(op->kind >= CAIRN_TXN_GET && op->kind <= CAIRN_TXN_EXPIRE);
		must(op->ttl_ns <= CAIRN_TIME_MAX || op->ttl_ns == CAIRN_ATTACH);
		must(txn_script_verb(op) != NULL);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
	static struct txn_script script;
	const struct cairn_txn_request *q = &script.request;
	char *copy = calloc(bytes + 1, 1);
	struct cairn_bytes text = { copy, bytes };

	must(copy != NULL);
	memcpy(copy, data, bytes);
	script.error[0] = '\0';
	if (txn_script_parse(&script, copy, bytes)) {
		fuzz_accepted++;
		must(q->compare_count + q->then_count + q->else_count != 0);
		for (size_t i = 0; i < q->compare_count; i++)
			check_words(text, q->compares[i].key, q->compares[i].value);
		check_ops(text, q->then_ops, q->then_count);
		check_ops(text, q->else_ops, q->else_count);
	} else {
		must(script.error[0] != '\0' && script.line >= 1 && script.line <= bytes + 1);
	}
	free(copy);
	return 0;
}
