/* SPDX-License-Identifier: Apache-2.0 */
/* test_backup_copies.c: the names of encrypted backups, their retention and the choice of one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "mgmt/backup/file/copies.h"
#include "mgmt/backup/file/remotes.h"
#include "replication/core/base.h"

#define NAME "cairn-2026-03-01T020000Z-0000000000c0ffee-12keys-3400bytes.age"

/* Returns a bitmap of the copies that cluster 1 may delete at the time 100. */
static unsigned obsolete(struct backup_copy *all, size_t count, uint64_t keep)
{
	const struct backup_copies l = { all, count };
	const struct backup_copy *newest = backup_copies_newest(&l, 1, 100);
	unsigned set = 0;

	for (size_t i = 0; i < count; i++)
		set |= (unsigned)backup_copies_is_obsolete(&l, &all[i], newest, keep) << i;
	return set;
}

static const struct backup_copy *alternative(struct backup_copy *all, size_t count)
{
	const struct backup_copies l = { all, count };

	return backup_copies_alternative(&l, backup_copies_newest(&l, 0, UINT64_MAX));
}

static void only_exact_names_are_recognized(void **state)
{
	static const char *const others[] = {
		(NAME ".partial"),
		("old-" NAME),
		"cairn-2026-03-01T020000Z",
		"cairn-2026-03-01T020000Z-",
		"cairn-2026-03-01T020000Z-c0ffee-12keys-3400bytes.age",
		"cairn-2026-02-30T020000Z-0000000000c0ffee-12keys-3400bytes.age",
		"cairn-2026-03-01T020000Z-0000000000c0ffee-12keys-3400bytes (1).age",
	};
	char name[BACKUP_COPY_NAME_BYTES];
	struct backup_copy c;

	(void)state;
	assert_true(backup_copy_parse(NAME, 3400, &c) && c.complete);
	assert_true(c.time_s == 1772330400 && c.cluster == 0xc0ffee && c.keys == 12);
	assert_string_equal(backup_copy_name(&c, name), NAME);
	assert_true(backup_copy_parse(NAME, 3399, &c) && !c.complete);
	for (size_t i = 0; i < ARRAY_LEN(others); i++)
		assert_false(backup_copy_parse(others[i], 3400, &c));
}

static void retention_counts_only_complete_backups_of_the_cluster(void **state)
{
	struct backup_copy all[] = {
		{ 10, 1, 9, 1, true },	{ 20, 1, 9, 1, true },	{ 30, 1, 9, 1, false },
		{ 40, 1, 9, 1, true },	{ 50, 1, 9, 1, false }, /* may be in flight */
		{ 5, 2, 9, 1, true },	{ 6, 2, 9, 1, false },	{ 35, 2, 9, 1, true },
		{ 900, 1, 9, 1, true }, /* from a wrong clock */
	};

	(void)state;
	assert_int_equal(obsolete(all, ARRAY_LEN(all), 0), 0);
	assert_int_equal(obsolete(all, ARRAY_LEN(all), 1), 0x7);
	assert_int_equal(obsolete(all, ARRAY_LEN(all), 2), 0x5);
	assert_int_equal(obsolete(all, ARRAY_LEN(all), 3), 0x4);
}

static void the_last_backup_before_a_loss_is_kept(void **state)
{
	struct backup_copy all[] = { { 10, 1, 1000, 1, true },
				     { 20, 1, 1000, 1, true },
				     { 30, 1, 499, 1, true },
				     { 40, 1, 499, 1, true } };

	(void)state;
	assert_int_equal(obsolete(all, ARRAY_LEN(all), 1), 0x5);
	assert_ptr_equal(alternative(all, ARRAY_LEN(all)), &all[1]);
	all[2].keys = all[3].keys = 500;
	assert_int_equal(obsolete(all, ARRAY_LEN(all), 1), 0x7);
	assert_null(alternative(all, ARRAY_LEN(all)));
}

static void a_successor_is_chosen_but_a_concurrent_cluster_is_not(void **state)
{
	struct backup_copy all[] = { { 10, 1, 9, 1, true },
				     { 20, 2, 9, 1, true },
				     { 40, 2, 9, 1, true },
				     { 30, 1, 9, 1, true } };

	(void)state;
	assert_null(alternative(all, 3));
	assert_ptr_equal(alternative(all, 4), &all[3]);
}

static void an_appliance_accepts_only_network_remotes(void **state)
{
	static const char s3[] = "[far]\nenv_auth = false\nsecret_access_key = hidden\ntype = s3\n";
	static const char *const refused[][2] = {
		{ "/srv/backups", "" },
		{ "far:cairn", "" },
		{ "fa:cairn", s3 },
		{ ":local:/srv", s3 },
		{ "far,type=local:/srv", s3 },
		{ "far:cairn", "[far]\ntype = local\n" },
		{ "far:cairn", "[far]\ntype = s3\n[other]\n" },
		{ "far:cairn", "[far]\ntype = s3\nenv_auth = true\n" },
		{ "far:cairn", "[far]\ntype = webdav\nbearer_token_command = hidden" },
	};
	char reason[128];

	(void)state;
	assert_true(backup_remote_is_confined("far:cairn", s3, reason, sizeof(reason)));
	for (size_t i = 0; i < sizeof(refused) / sizeof(*refused); i++)
		assert_false(backup_remote_is_confined(refused[i][0], refused[i][1], reason,
						       sizeof(reason)));
	assert_string_equal(
		reason,
		"an appliance does not accept the option 'bearer_token_command' of this remote");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_exact_names_are_recognized),
		cmocka_unit_test(retention_counts_only_complete_backups_of_the_cluster),
		cmocka_unit_test(the_last_backup_before_a_loss_is_kept),
		cmocka_unit_test(a_successor_is_chosen_but_a_concurrent_cluster_is_not),
		cmocka_unit_test(an_appliance_accepts_only_network_remotes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
