/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The records of a committed transaction, as a resolver reads them. The input is a u16 length, the
 * record of values and the main record. If that has lists, they follow its header. Other accepted
 * records must encode back to the same bytes.
 */
#include <stdlib.h>

#include "dataplane/client/core/txn/txn_priv.h"
#include "replication/core/txn/record.h"
#include "tests/fuzz/fuzz.h"

static void copy(struct txn_buffer *buffer, const uint8_t *data, size_t bytes)
{
	must(txn_buffer_resize(buffer, (uint32_t)bytes));
	memcpy(buffer->data, data, bytes);
}

/* The decoder ignores trailing bytes, and the encoder omits items without a change. */
static void encode_again(const struct txn_job *decoded)
{
	struct txn_client client = { .config.split_bytes = decoded->split ? 0 : UINT32_MAX };
	struct txn_job j = { .client = &client, .items = decoded->items, .count = decoded->count };
	bool omits = false;

	for (uint32_t i = 0; i < j.count; i++)
		omits |= j.items[i].write.change == TXN_UNCHANGED;
	must(txn_record_encode(&j) == STATUS_OK);
	j.record[LOCK_RECORD_MAIN].data[1] = decoded->record[LOCK_RECORD_MAIN].data[1];
	for (uint32_t i = 0; i < ARRAY_LEN(j.record); i++) {
		must(j.record[i].bytes <= decoded->record[i].bytes);
		must(omits || j.record[i].bytes == 0 ||
		     memcmp(j.record[i].data, decoded->record[i].data, j.record[i].bytes) == 0);
		free(j.record[i].data);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
	struct txn_job j = { 0 };
	size_t values;

	if (bytes < 2 || bytes > TXN_BYTES_MAX)
		return 0;
	values = min_u64(load_u16(data), bytes - 2);
	copy(&j.record[LOCK_RECORD_VALUES], data + 2, values);
	copy(&j.record[LOCK_RECORD_MAIN], data + 2 + values, bytes - 2 - values);
	txn_record_count(&j);
	if (j.list_count != 0)
		copy(&j.lists, j.record[LOCK_RECORD_MAIN].data + TXN_RECORD_HEAD_BYTES,
		     j.record[LOCK_RECORD_MAIN].bytes - TXN_RECORD_HEAD_BYTES);
	if (txn_record_decode(&j) == STATUS_OK) {
		fuzz_accepted++;
		if (j.list_count == 0)
			encode_again(&j);
	}
	free(j.items);
	free(j.lists.data);
	free(j.record[LOCK_RECORD_MAIN].data);
	free(j.record[LOCK_RECORD_VALUES].data);
	return 0;
}
