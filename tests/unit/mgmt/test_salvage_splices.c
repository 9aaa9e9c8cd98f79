/* SPDX-License-Identifier: Apache-2.0 */
/* Salvages a large value that was logged as a chain of splices. */
#include "tests/unit/mgmt/salvage_rig.h"

#include "replication/core/crc.h"
#include "replication/core/transfer/pieces.h"

#define BASE_BYTES (3 * PIECE_BYTES)
#define RECORDS	   7u /* three fragments, two splices and the two fragments that the second omits */

static uint8_t values[3][BASE_BYTES + 2 * PIECE_BYTES], splices[2][SPLICE_BYTES_MAX];
static struct reference references[3];
static struct record records[RECORDS];

static void make_splice(uint32_t step, struct splice_change c)
{
	const struct reference *base = &references[step];
	uint8_t *value = values[step + 1];
	const uint32_t bytes = base->bytes - c.removed + c.inserted;
	struct splice_changes changes = { 0 };

	memcpy(value, values[step], c.at);
	memset(value + c.at, 'a' + (int)step, c.inserted);
	memcpy(value + c.at + c.inserted, values[step] + c.at + c.removed,
	       bytes - c.at - c.inserted);
	references[step + 1] = (struct reference) { { step + 2, 1 }, bytes, crc32c(value, bytes) };
	splice_changes_add(&changes, c);
	record_of_splice(&records[3 + step], 0, &references[step + 1],
			 (struct splice) { splices[step],
					   splice_encode(splices[step], base, &changes, value) });
}

static void make_records(void)
{
	for (uint32_t i = 0; i < BASE_BYTES; i++)
		values[0][i] = (uint8_t)(i * 7 + i / 256);
	references[0] = (struct reference) { { 1, 1 }, BASE_BYTES, crc32c(values[0], BASE_BYTES) };
	for (uint32_t i = 0; i < 3; i++)
		record_of_piece(&records[i], 0, &references[0], i,
				values[0] + (size_t)i * PIECE_BYTES);
	make_splice(0, (struct splice_change) { 100, 9, 2 });
	make_splice(1, (struct splice_change) { 2000, 0, 1300 });
	for (uint32_t i = 1; i < 3; i++)
		record_of_piece(&records[4 + i], 0, &references[2], i,
				values[2] + (size_t)i * PIECE_BYTES);
}

/* Node 0 lacks one record, and node 1 has only that one. */
static bool is_recovered(uint32_t missing, uint32_t nodes)
{
	uint8_t got[sizeof(values[0])];
	struct record kept[RECORDS];

	start_cluster(ENGINE_HERMES, 0);
	for (uint8_t n = 0; n < REPLICAS; n++)
		stop(n);
	for (uint32_t i = 0; i + 1 < RECORDS; i++)
		kept[i] = records[i + (i >= missing)];
	append_batch(0, kept, RECORDS - 1);
	append_batch(1, &records[missing], 1);
	restore_images();
	struct salvage *s = merge_unchecked(nodes);
	const bool is_read = salvage_values_read(s, &references[2], got);

	if (is_read)
		assert_memory_equal(got, values[2], references[2].bytes);
	salvage_destroy(s);
	end_rig();
	return is_read;
}

static void any_source_may_have_a_record(void **state)
{
	(void)state;
	for (uint32_t missing = 0; missing < RECORDS; missing++)
		assert_true(is_recovered(missing, 3));
}

static void a_value_without_one_record_is_lost(void **state)
{
	(void)state;
	for (uint32_t missing = 0; missing < RECORDS; missing++)
		assert_false(is_recovered(missing, 1));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(any_source_may_have_a_record),
		cmocka_unit_test(a_value_without_one_record_is_lost),
	};

	create_images();
	make_records();
	return cmocka_run_group_tests(tests, NULL, NULL);
}
