/* SPDX-License-Identifier: Apache-2.0 */
/* Changes of single hash fields, with and without an index, against a plain array. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "mgmt/redis/data/field_index.h"
#include "mgmt/redis/data/hash_item.h"
#include "tests/sim/rng.h"

#define NAMES 300u

/* The fields in insertion order. A value is a prefix of `filler`. */
struct model {
	uint32_t count;
	struct {
		uint32_t name, value_bytes;
	} field[NAMES];
};

static const uint8_t filler[40] = "abcdefghijklmnopqrstuvwxyz0123456789ABC";
static struct model model;
static struct item item;

/* The first name is empty. The result is valid until the next call. */
static struct text name_of(uint32_t name)
{
	static char text[16];

	snprintf(text, sizeof(text), "%.0u", name);
	return text_of(text);
}

static uint32_t position_of(uint32_t name)
{
	uint32_t at = 0;

	while (at < model.count && model.field[at].name != name)
		at++;
	return at;
}

static void expect_model(void)
{
	struct text rest = item_value(&item), name = { 0 }, value = { 0 };

	assert_int_equal(item.exists, model.count != 0);
	assert_int_equal(hash_item_count(&item), model.count);
	for (uint32_t i = 0; i < model.count; i++) {
		assert_true(field_take(&rest, &name, &value));
		assert_true(text_equal(name, name_of(model.field[i].name)));
		assert_true(
			text_equal(value, (struct text) { filler, model.field[i].value_bytes }));
	}
	assert_int_equal(rest.bytes, 0);
}

static void change_randomly(struct rng *rng, uint32_t removal_percent)
{
	const uint32_t name = (uint32_t)rng_below(rng, NAMES), at = position_of(name);
	const bool exists = at < model.count;
	struct text value = { 0 };

	assert_int_equal(hash_item_find(&item, 7, name_of(name), &value), exists);
	assert_int_equal(value.bytes, exists ? model.field[at].value_bytes : 0);
	if (rng_below(rng, 100) < removal_percent) {
		assert_int_equal(hash_item_remove(&item, 7, name_of(name)), exists);
		model.count -= exists;
		for (uint32_t i = at; i < model.count; i++)
			model.field[i] = model.field[i + 1];
		return;
	}
	value = (struct text) { filler, rng_below(rng, 4) * 13 };
	assert_int_equal(hash_item_put(&item, 7, name_of(name), value), !exists);
	model.field[at].name = name;
	model.field[at].value_bytes = (uint32_t)value.bytes;
	model.count += !exists;
}

static void begin_absent(void)
{
	model.count = 0;
	item_init(&item);
	item.known = ITEM_VALUE;
}

static void changes_match_the_model_across_savepoints(void **state)
{
	struct rng rng = rng_make(1, 0);

	(void)state;
	begin_absent();
	for (uint32_t round = 0; round < 2000; round++) {
		const struct model before = model;
		struct item saved;

		item_save(&item, &saved);
		for (uint64_t left = rng_below(&rng, 60); left > 0; left--)
			change_randomly(&rng, round / 200 % 3 * 50);
		if (rng_below(&rng, 8) == 0) {
			item_restore(&item, &saved);
			model = before;
		} else {
			item_keep(&item, &saved);
		}
		if (rng_below(&rng, 100) == 0) {
			item_set(&item, ITEM_STRING, text_of("text"), ITEM_KEEP);
			item_delete(&item);
			model.count = 0;
		}
		expect_model();
	}
	item_free(&item);
}

static size_t work_to_fill_and_read(uint32_t fields)
{
	struct text value;

	begin_absent();
	for (uint32_t i = 0; i < 2 * fields; i++) {
		hash_item_put(&item, 7, name_of(i % fields), text_of("1"));
		assert_true(hash_item_find(&item, 7, name_of(i % fields), &value));
	}
	item_free(&item);
	return item.work;
}

static void a_batch_does_not_scan_the_hash_for_each_field(void **state)
{
	(void)state;
	assert_in_range(work_to_fill_and_read(8000), 1, 10 * work_to_fill_and_read(800));
}

/* The longer values look like one of the other fields. */
static struct text value_of(uint32_t name, bool is_uniform)
{
	static const uint8_t nested[] =
		"\4\0\0\0"
		"1007\0\0\0\0";

	return (struct text) { nested, is_uniform || name % 3 != 0 ? 0 : sizeof(nested) - 1 };
}

static size_t work_to_empty(uint32_t fields, bool is_uniform)
{
	struct text name, value;

	begin_absent();
	for (uint32_t i = 1000; i < 1000 + fields; i++)
		hash_item_put(&item, 7, name_of(i), value_of(i, is_uniform));
	for (uint32_t i = 1000; i < 1000 + fields; i++) {
		struct text picked = hash_item_pick(&item, i);

		assert_true(field_take(&picked, &name, &value));
		assert_true(hash_item_find(&item, 7, name, &value));
		assert_true(hash_item_find(&item, 7, name_of(i), &value));
		assert_true(text_equal(value, value_of(i, is_uniform)));
		assert_true(hash_item_remove(&item, 7, name_of(i)));
		assert_int_equal(field_count(item_value(&item)), 1000 + fields - i - 1);
	}
	item_free(&item);
	return item.work;
}

static void a_removal_from_a_large_hash_moves_one_field(void **state)
{
	(void)state;
	assert_in_range(work_to_empty(4000, true), 1, 2 * work_to_empty(800, true));
	work_to_empty(2000, false);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(changes_match_the_model_across_savepoints),
		cmocka_unit_test(a_removal_from_a_large_hash_moves_one_field),
		cmocka_unit_test(a_batch_does_not_scan_the_hash_for_each_field),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
