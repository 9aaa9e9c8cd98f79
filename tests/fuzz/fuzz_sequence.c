/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The sequence record, as a node reads it from a peer or from its log. An accepted record must
 * encode back to the same bytes, and each of its parts must fit an entry.
 */
#include "replication/core/txn/sequence.h"
#include "tests/fuzz/fuzz.h"

static void check_part(const struct sequence_part *part, const struct sequence_head *head)
{
	must(part->key_bytes != 0 && part->key_bytes <= KEY_BYTES_MAX);
	must(!sequence_is_key(part->key, part->key_bytes));
	must(part->key_bytes + part->value.bytes <= ENTRY_BYTES_MAX);
	must(value_plain(part->value).bytes <= part->value.bytes);
	must(part->version >= head->lowest && part->version > part->base.version);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
	static uint8_t again[SEQUENCE_BYTES_MAX];
	struct sequence_result result;
	struct sequence_part part;
	struct sequence_head head;
	const uint8_t *in;
	uint8_t *out;

	if (bytes > UINT32_MAX || bytes == 0 || !sequence_is_valid(data, (uint32_t)bytes))
		return 0;
	fuzz_accepted++;
	in = sequence_get_head(data, &head);
	out = sequence_put_head(again, &head);
	for (uint32_t i = 0; i < head.parts; i++) {
		in = sequence_get_part(in, &part);
		check_part(&part, &head);
		out = sequence_put_part(out, &part);
	}
	for (uint32_t i = 0; i < head.results; i++) {
		in = sequence_get_result(in, &result);
		must(result.bytes <= PROGRAM_DETAILS_BYTES_MAX);
		out = sequence_put_result(out, &result);
	}
	must(out == again + bytes && memcmp(again, data, bytes) == 0);
	return 0;
}
