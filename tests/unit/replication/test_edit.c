/* SPDX-License-Identifier: Apache-2.0 */
/* Validation of EDIT requests, and the permissions that the steps of a transaction need. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "replication/core/txn/lock.h"

#define TXN 0x0007000000000128ll

enum target { DATA_KEY, OWN_RECORD, OTHER_RECORD };

/* The message is valid until the next call. */
static struct wire_message request(struct edit edit, enum target target)
{
	static uint8_t key[LOCK_RECORD_KEY_BYTES], value[EDIT_HEAD_BYTES + 1];

	lock_record_key(key, target == OTHER_RECORD ? TXN + 8 : TXN, LOCK_RECORD_MAIN);
	if (target == DATA_KEY)
		key[0] = 'k';
	edit_encode(value, &edit);
	return (struct wire_message) { .type = edit_shrinks(&edit) ? WIRE_EDIT_DEL : WIRE_EDIT,
				       .key = key,
				       .key_bytes = sizeof(key),
				       .value = value,
				       .value_bytes = sizeof(value) };
}

static bool is_valid(struct edit edit, enum target target)
{
	struct wire_message m = request(edit, target);

	return edit_ok(&m);
}

/* Returns the access that a step needs, or LOCK_ACCESS_NONE if the protocol has no such step. */
static enum lock_access expected_access(struct edit edit, enum target target)
{
	static const struct {
		uint8_t target, guard, change, access;
	} steps[] = {
		{ DATA_KEY, EDIT_IF_ANY, EDIT_LOCK_READ, LOCK_ACCESS_READ },
		{ DATA_KEY, EDIT_IF_ANY, EDIT_LOCK_WRITE, LOCK_ACCESS_WRITE },
		{ DATA_KEY, EDIT_IF_HOLDER, EDIT_NONE, LOCK_ACCESS_WRITE },
		{ DATA_KEY, EDIT_IF_HOLDER, EDIT_PUT, LOCK_ACCESS_WRITE },
		{ DATA_KEY, EDIT_IF_HOLDER, EDIT_DELETE, LOCK_ACCESS_WRITE },
		{ DATA_KEY, EDIT_IF_HOLDER, EDIT_RELEASE, LOCK_ACCESS_OWN },
		{ OWN_RECORD, EDIT_IF_ANY, EDIT_LOCK_WRITE, LOCK_ACCESS_OWN },
		{ OWN_RECORD, EDIT_IF_ABSENT, EDIT_RECORD, LOCK_ACCESS_OWN },
		{ OWN_RECORD, EDIT_IF_PENDING, EDIT_RECORD, LOCK_ACCESS_OWN },
		{ OWN_RECORD, EDIT_IF_PENDING, EDIT_DELETE, LOCK_ACCESS_OWN },
		{ OWN_RECORD, EDIT_IF_PENDING, EDIT_RELEASE, LOCK_ACCESS_OWN },
		{ OWN_RECORD, EDIT_IF_HOLDER, EDIT_DELETE, LOCK_ACCESS_OWN },
		{ OWN_RECORD, EDIT_IF_HOLDER, EDIT_RELEASE, LOCK_ACCESS_OWN },
	};

	for (uint32_t i = 0; i < ARRAY_LEN(steps); i++)
		if (steps[i].target == target && steps[i].guard == edit.guard &&
		    steps[i].change == edit.change)
			return (enum lock_access)steps[i].access;
	return LOCK_ACCESS_NONE;
}

static void check_step(struct edit edit, enum target target)
{
	enum lock_access access = expected_access(edit, target);
	struct wire_message m = request(edit, target);
	uint64_t id = 0;

	if (edit_is_txn(&edit) && access == LOCK_ACCESS_NONE) {
		assert_false(edit_ok(&m));
		return;
	}
	assert_true(edit_ok(&m));
	assert_int_equal(lock_access_of(&m, &id), access);
	if (access == LOCK_ACCESS_NONE)
		return;
	assert_int_equal(id, TXN);
	assert_int_equal(lock_owner(id), 7);
	edit.compare.bytes = 1;
	assert_false(is_valid(edit, target));
	edit.compare.bytes = 0;
	edit.number = 0;
	assert_false(is_valid(edit, target));
}

static void only_the_defined_steps_are_valid(void **state)
{
	struct edit edit = { .number = TXN };

	(void)state;
	for (edit.guard = 0; edit.guard < 16; edit.guard++)
		for (edit.change = 0; edit.change < 16; edit.change++)
			for (enum target target = DATA_KEY; target <= OTHER_RECORD; target++)
				check_step(edit, target);
}

static void held_read_of_a_record_needs_its_owner(void **state)
{
	struct wire_message m = request((struct edit) { 0 }, OWN_RECORD);
	uint64_t id = 0;

	(void)state;
	m.type = WIRE_GET;
	assert_int_equal(lock_access_of(&m, &id), LOCK_ACCESS_NONE);
	m.ts.writer = WIRE_READ_HELD;
	assert_int_equal(lock_access_of(&m, &id), LOCK_ACCESS_OWN);
	assert_int_equal(id, TXN);
}

static void unlock_names_neither_an_owner_nor_a_record(void **state)
{
	(void)state;
	for (enum target target = DATA_KEY; target <= OWN_RECORD; target++) {
		struct wire_message m = request((struct edit) { 0 }, target);

		m.type = WIRE_UNLOCK;
		m.ts.version = TXN & LOCK_NONCE_MASK;
		assert_int_equal(edit_ok(&m), target == DATA_KEY);
	}
}

static void fields_out_of_range_are_rejected(void **state)
{
	static const struct {
		struct edit valid, invalid;
	} pairs[] = {
		{ { .change = EDIT_SPLICE, .number = EDIT_AT_END },
		  { .change = EDIT_SPLICE, .number = EDIT_AT_END - 1 } },
		{ { .timing = EDIT_FIRST }, { .timing = EDIT_TIMING_COUNT } },
		{ { .compare.bytes = 1 }, { .compare.bytes = 2 } },
		{ { .deadline.due_ms = DEADLINE_MS_MAX },
		  { .deadline.due_ms = DEADLINE_MS_MAX + 1 } },
		{ { .deadline = { .due_ms = 5, .began_ms = 5 } },
		  { .deadline = { .due_ms = 5, .began_ms = 6 } } },
		{ { .timing = EDIT_IN, .deadline.clock = 1 },
		  { .timing = EDIT_AT, .deadline.clock = 1 } },
		{ { .timing = EDIT_IN, .deadline.clock = 1 },
		  { .timing = EDIT_IN, .deadline.clock = UINT32_MAX } },
	};

	(void)state;
	for (uint32_t i = 0; i < ARRAY_LEN(pairs); i++) {
		assert_true(is_valid(pairs[i].valid, DATA_KEY));
		assert_false(is_valid(pairs[i].invalid, DATA_KEY));
	}
}

static void metadata_needs_a_complete_value(void **state)
{
	(void)state;
	for (uint8_t change = EDIT_NONE; change <= EDIT_ADD; change++) {
		struct wire_message m = request((struct edit) { .change = change }, DATA_KEY);

		m.flags = WIRE_META;
		assert_int_equal(edit_ok(&m), change == EDIT_PUT);
	}
}

/* A TTL on a node's clock takes more space than an expiry time on the wall clock. */
static void a_new_ttl_fits_the_reserved_room(void **state)
{
	const struct deadline deadlines[] = { { .due_ms = 5 }, { .due_ms = 5, .clock = 1 } };
	struct edit edit = { .guard = EDIT_IF_PRESENT,
			     .timing = EDIT_IN,
			     .deadline = deadlines[1] };
	struct wire_message m = request(edit, DATA_KEY);
	static struct edit_result result;
	uint8_t blob[64], room[64];

	(void)state;
	for (uint32_t i = 0; i <= ARRAY_LEN(deadlines); i++) {
		struct entry e = { .blob = blob, .blob_capacity = sizeof(blob), .version = 1 };
		struct value old = value_with((struct value) { (const uint8_t *)"v", 1, 0 },
					      i == 0 ? NULL : &deadlines[i - 1], room);

		entry_set_value(&e, old.data, old.bytes, old.flags);
		assert_int_equal(edit_run(&edit, &e, &result), STATUS_OK);
		assert_in_range(result.value.bytes, 1 + META_TIMED_BYTES, edit_room(&m, &e));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_new_ttl_fits_the_reserved_room),
		cmocka_unit_test(only_the_defined_steps_are_valid),
		cmocka_unit_test(held_read_of_a_record_needs_its_owner),
		cmocka_unit_test(unlock_names_neither_an_owner_nor_a_record),
		cmocka_unit_test(fields_out_of_range_are_rejected),
		cmocka_unit_test(metadata_needs_a_complete_value),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
