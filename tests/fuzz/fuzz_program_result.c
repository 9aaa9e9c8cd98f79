/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The details of a program's response, as libcairn reads them. The first byte selects the branch.
 * An accepted detail must encode back to the same bytes, and the caller's result must be usable.
 */
#include "dataplane/client/core/txn/txn_program.h"
#include "tests/fuzz/fuzz.h"

static void decode(const uint8_t *data, uint32_t bytes)
{
	uint8_t again[PROGRAM_DETAILS_BYTES_MAX];
	struct program_detail d;

	for (uint32_t offset = 0, from = 0;; from = offset) {
		fuzz_pattern(&d, sizeof(d));
		if (!program_get_detail(data, bytes, &offset, &d)) {
			must(offset == from && fuzz_untouched(&d, sizeof(d)));
			return;
		}
		fuzz_accepted++;
		must(offset <= bytes && program_put_detail(again, &d) == again + (offset - from));
		must(memcmp(again, data + from, offset - from) == 0);
	}
}

static void check_result(const struct cairn_txn_result *r, size_t item_count)
{
	if (r->status != CAIRN_OK) {
		must(r->status == CAIRN_UNKNOWN || r->status == CAIRN_NOT_A_NUMBER ||
		     r->status == CAIRN_OVERFLOW);
		must(r->item_count == 0 && r->failed_op < item_count);
		return;
	}
	must(r->item_count == item_count);
	for (const struct cairn_item *item = r->items; item < r->items + item_count; item++) {
		const char *value = item->value.data;

		must(item->status == CAIRN_OK || item->status == CAIRN_NOT_FOUND);
		must(value ? value[item->value.bytes] == '\0' : item->value.bytes == 0);
	}
}

static void deliver(const struct txn_verdict *verdict)
{
	static const struct cairn_compare absent = { .key = { "a", 1 } };
	static const struct cairn_txn_op ops[] = {
		{ CAIRN_TXN_GET, .key = { "a", 1 } },
		{ CAIRN_TXN_INCR, .key = { "b", 1 }, .delta = 1 },
		{ CAIRN_TXN_GET, .key = { "b", 1 } },
		{ CAIRN_TXN_DEL, .key = { "c", 1 } },
		{ CAIRN_TXN_PUT, .key = { "a", 1 }, .value = { "1", 1 } },
	};
	const struct cairn_txn_request request = { &absent, 1, ops, ARRAY_LEN(ops), ops + 1, 2, 0 };
	struct cairn_txn_result result;
	struct txn *t = txn_program_create(&request, &result);

	must(t && t->code);
	t->status = t->code->accept(t, verdict);
	txn_program_finish(t);
	check_result(&result, verdict->succeeded ? request.then_count : request.else_count);
	cairn_txn_result_free(&result);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
	if (bytes == 0 || bytes - 1 > PROGRAM_DETAILS_BYTES_MAX)
		return 0;
	decode(data + 1, (uint32_t)bytes - 1);
	deliver(&(struct txn_verdict) { .succeeded = data[0] & 1,
					.version = { 1000, writer_make(0, 1) },
					.details = data + 1,
					.details_bytes = (uint32_t)bytes - 1 });
	return 0;
}
