/* SPDX-License-Identifier: Apache-2.0 */
/* The rules for a destination, by example: names, plans, retention, remotes and times. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "mgmt/backup/destination/moment.h"
#include "mgmt/backup/destination/plan.h"
#include "mgmt/backup/destination/policy.h"
#include "mgmt/backup/destination/remotes.h"
#include "replication/core/base.h"

#define LEGACY "cairn-2026-03-01T020000Z-0000000000c0ffee-12keys-3400bytes.age"
#define NAME   "cairn-2026-03-01T020000.250Z-0000000000c0ffee-ab-7-0-snapshot-12keys-3400bytes.age"

/* clang-format off */
#define PLAIN(s, id, n) { "", BACKUP_FULL, .is_snapshot = true, .is_complete = true, \
			  .cluster = (id), .time_ms = (s) * 1000ull, .keys = (n) }
#define BASE(s, h, to) { "", BACKUP_FULL, .is_snapshot = true, .is_complete = true, .cluster = 1, \
			 .history = (h), .cut = (to), .time_ms = (s) * 1000ull }
#define DELTA(s, h, first, to) { "", BACKUP_DELTA, .is_complete = true, .cluster = 1, \
				 .history = (h), .from = (first), .cut = (to), \
				 .time_ms = (s) * 1000ull }
#define CATALOG(files) sorted(&(struct backup_catalog) { files, .count = ARRAY_LEN(files) })
/* clang-format on */

static struct backup_catalog *sorted(struct backup_catalog *c)
{
	backup_catalog_sort(c);
	return c;
}

static struct backup_plan plan(const struct backup_catalog *c, uint64_t until_ms)
{
	return backup_plan_make(c, &(struct backup_request) { until_ms, .now_ms = 100000 });
}

/* Returns a bitmap of the files that cluster 1 may delete at the time 100. */
static unsigned obsolete(struct backup_catalog *c, uint64_t keep, uint64_t period_s)
{
	const struct backup_policy p = { 1, 100000, 100, .keep = keep, .period_s = period_s };
	unsigned set = 0;

	(void)backup_policy_mark_obsolete(c, &p);
	for (size_t i = 0; i < c->count; i++)
		set |= (unsigned)c->files[i].is_obsolete << i;
	return set;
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
		"deltas-0000000000c0ffee/1970-01-01T000001.025Z-ab-9-9-3400bytes.age",
		"deltas-",
	};
	struct backup_file f;

	(void)state;
	assert_true(backup_file_parse(LEGACY, 3400, &f) && f.is_complete && f.is_legacy);
	assert_true(f.named_s == 1772330400 && f.cluster == 0xc0ffee && f.keys == 12);
	assert_true(backup_file_parse(NAME, 3399, &f) && !f.is_complete && f.is_snapshot);
	assert_true(f.time_ms == 1772330400250 && f.history == 0xab && f.cut == 7);
	assert_true(backup_file_parse(
		"deltas-0000000000c0ffee-ab-3/1970-01-01T000001.025Z-ab-7-9-300bytes.age", 300,
		&f));
	assert_true(f.kind == BACKUP_DELTA && f.segment == 3 && f.from == 7 && f.cut == 9);
	assert_true(backup_file_parse(
		"deltas-0000000000c0ffee/1970-01-01T000001.025Z-ab-0-9-5.anchor", 1, &f));
	assert_true(f.kind == BACKUP_ANCHOR && f.named_s == 5);
	for (size_t i = 0; i < ARRAY_LEN(others); i++)
		assert_false(backup_file_parse(others[i], 3400, &f));
}

static void retention_counts_only_complete_backups_of_the_cluster(void **state)
{
	struct backup_file all[] = { PLAIN(5, 2, 9),  PLAIN(10, 1, 9), PLAIN(20, 1, 9),
				     PLAIN(30, 1, 9), PLAIN(40, 1, 9), PLAIN(50, 1, 9) };

	(void)state;
	all[3].is_complete = all[5].is_complete = false; /* the last may be in flight */
	assert_int_equal(obsolete(CATALOG(all), 0, 0), 0);
	assert_int_equal(obsolete(CATALOG(all), 1, 0), 0xe);
	assert_int_equal(obsolete(CATALOG(all), 2, 0), 0x2);
	assert_int_equal(obsolete(CATALOG(all), 1, 70), 0x2);
	assert_int_equal(obsolete(CATALOG(all), 3, 0), 0);
}

static void the_backups_around_a_loss_are_kept(void **state)
{
	struct backup_file all[] = { PLAIN(10, 1, 1000), PLAIN(20, 1, 1000), PLAIN(30, 1, 499),
				     PLAIN(40, 1, 499), PLAIN(50, 1, 499) };

	(void)state;
	assert_int_equal(obsolete(CATALOG(all), 1, 0), 0x9);
	assert_int_equal(plan(CATALOG(all), BACKUP_LATEST).verdict, BACKUP_SHRUNK);
	all[2].keys = all[3].keys = all[4].keys = 500;
	assert_int_equal(obsolete(CATALOG(all), 1, 0), 0xf);
	assert_int_equal(plan(CATALOG(all), BACKUP_LATEST).verdict, BACKUP_PLANNED);
}

static void a_successor_is_chosen_but_a_concurrent_cluster_is_not(void **state)
{
	struct backup_file all[] = { PLAIN(10, 1, 9), PLAIN(20, 2, 9), PLAIN(30, 2, 9),
				     PLAIN(40, 2, 9) };

	(void)state;
	assert_int_equal(plan(CATALOG(all), BACKUP_LATEST).verdict, BACKUP_PLANNED);
	all[2].cluster = 1;
	assert_int_equal(plan(CATALOG(all), BACKUP_LATEST).verdict, BACKUP_CONCURRENT);
}

static void a_chain_ends_at_a_gap_and_with_its_history(void **state)
{
	struct backup_file all[] = { BASE(10, 1, 5),	 DELTA(11, 1, 3, 6),  DELTA(12, 1, 6, 7),
				     DELTA(13, 1, 3, 8), DELTA(15, 1, 9, 10), BASE(16, 1, 11),
				     DELTA(17, 2, 2, 12) };
	struct backup_plan p = plan(CATALOG(all), 15500);

	(void)state;
	assert_int_equal(plan(CATALOG(all), 9999).verdict, BACKUP_TOO_EARLY);
	assert_true(p.base == all && p.state == &all[3] && p.unused == &all[4] && p.is_broken);
	p = plan(CATALOG(all), BACKUP_LATEST);
	assert_true(p.state == &all[5] && p.unused == &all[6]);
	all[1].is_complete = false; /* a rival's delta spans it */
	p = plan(CATALOG(all), 15500);
	assert_ptr_equal(backup_plan_next(&p, p.base), &all[3]);
}

static void an_unreadable_state_is_not_skipped(void **state)
{
	struct backup_file all[] = { BASE(10, 1, 5), DELTA(11, 1, 5, 6), BASE(16, 2, 8) };

	(void)state;
	all[2].is_unreadable = true;
	const struct backup_plan p = plan(CATALOG(all), BACKUP_LATEST);

	assert_true(p.verdict == BACKUP_UNREADABLE && p.state == &all[1]);
	assert_int_equal(plan(CATALOG(all), 11000).verdict, BACKUP_PLANNED);
}

static void manual_backups_do_not_delay_the_base_of_a_new_history(void **state)
{
	struct backup_file all[] = { BASE(60, 1, 1), BASE(70, 1, 2), BASE(80, 1, 3),
				     BASE(90, 1, 4) };
	const struct backup_policy p = { 1, 100000, .every_s = 86400 };

	(void)state;
	assert_true(backup_policy_may_repair(CATALOG(all), &p, 9));
	assert_false(backup_policy_may_repair(CATALOG(all), &p, 1));
	for (size_t i = 0; i < ARRAY_LEN(all); i++)
		all[i].history = 1 + i;
	assert_false(backup_policy_may_repair(CATALOG(all), &p, 9));
}

static void clocks_that_were_set_back_make_a_time_ambiguous(void **state)
{
	struct backup_file all[] = { BASE(10, 1, 2), DELTA(20, 1, 1, 3), DELTA(90, 1, 3, 4),
				     DELTA(30, 1, 4, 5), DELTA(40, 1, 5, 6) };

	(void)state;
	assert_int_equal(plan(CATALOG(all), 35000).verdict, BACKUP_AMBIGUOUS);
	assert_int_equal(plan(CATALOG(all), 30000).state->cut, 5);
	assert_int_equal(plan(CATALOG(all), 90000).state->cut, 4);
	assert_int_equal(plan(CATALOG(all), BACKUP_LATEST).state->cut, 6);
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

static void the_usual_spellings_of_a_time_agree(void **state)
{
	static const char *const same[] = { "2027-01-31T14:05:00Z",
					    "2027-01-31T14:05:00.000123Z",
					    "2027-01-31t14:05z",
					    "2027-01-31T140500Z",
					    "2027-01-31 14:05 UTC",
					    "2027-01-31 15:05",
					    "2027/01/31 15:05:00",
					    "2027-01-31 15:05:00+01",
					    "2027-01-31T09:05:00-05:00",
					    "2027-01-31 16:05:00 +0200",
					    "Sun Jan 31 15:05:00 CET 2027",
					    "Sun Jan 31 02:05:00 PM UTC 2027",
					    "Sun, 31 Jan 2027 14:05:00 GMT",
					    "31 Jan 2027 15:05:00.000",
					    "Jan 31 15:05:00",
					    "Sun 2027-01-31 15:05:00 CET",
					    "2027-01-31 15:05:00 +0100 CET",
					    "2027-01-31 17:05:00 +0300 +03",
					    "20270131T150500+0100",
					    "2027-01-31T15:05:00+01:00\r",
					    "2027-01-31-15:05",
					    "15:05",
					    "3:05pm",
					    "today 14:05Z",
					    "yesterday 23:05 +09:00",
					    "90m",
					    "-90m",
					    "now-90m",
					    "1h30m ago",
					    "1.5 hours ago",
					    "@1801404300",
					    "1801404300000" };
	static const char *const invalid[] = { "",
					       "soon",
					       "10",
					       "1405",
					       "yesterday",
					       "2027-02-30",
					       "25:00",
					       "15:05 PST",
					       "5 months ago",
					       "-1M",
					       "2027-01-31 15",
					       "01/02/2027",
					       "999999w",
					       "5m ago x",
					       "2026-10-25 02:30",
					       "2026-03-29 02:30" };
	const uint64_t wanted_ms = 1801404300000, now_ms = wanted_ms + 5400000;
	char text[BACKUP_MOMENT_BYTES];
	uint64_t ms;

	(void)state;
	setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1);
	for (size_t i = 0; i < ARRAY_LEN(same); i++)
		if (!backup_moment_parse(same[i], now_ms, &ms) || ms != wanted_ms)
			fail_msg("%s", same[i]);
	for (size_t i = 0; i < ARRAY_LEN(invalid); i++)
		if (backup_moment_parse(invalid[i], now_ms, &ms))
			fail_msg("%s", invalid[i]);
	assert_true(backup_moment_parse("Dec 31 23:00:00", now_ms, &ms));
	assert_string_equal(backup_moment_text(ms, text), "2026-12-31T22:00:00.000Z");
	assert_true(backup_moment_parse("2026-10-25 02:30 CEST", now_ms, &ms));
	assert_true(backup_moment_parse("2026-07-01 02:00:00,25", now_ms, &ms));
	assert_string_equal(backup_moment_text(ms, text), "2026-07-01T00:00:00.250Z");
}

static void an_absolute_time_has_a_date_a_time_and_a_zone(void **state)
{
	static const char *const same[] = { "2031-05-01T12:00:00Z", "2031-05-01T14:00:00+02:00",
					    "2031-05-01T07:00:00-0500", "2031-05-01 12:00 UTC" };
	static const char *const invalid[] = { "2031-05-01T12:00:00",
					       "2031-05-01Z",
					       "12:00Z",
					       "May 1 12:00 UTC",
					       "2031-02-30T00:00:00Z",
					       "31-05-01T12:00:00Z",
					       "yesterday 12:00Z",
					       "1h",
					       "now",
					       "" };
	uint64_t ms;

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(same); i++)
		if (!backup_moment_parse_absolute(same[i], &ms) || ms != 1935403200000)
			fail_msg("'%s' is misread", same[i]);
	for (size_t i = 0; i < ARRAY_LEN(invalid); i++)
		if (backup_moment_parse_absolute(invalid[i], &ms))
			fail_msg("'%s' is accepted", invalid[i]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_exact_names_are_recognized),
		cmocka_unit_test(retention_counts_only_complete_backups_of_the_cluster),
		cmocka_unit_test(the_backups_around_a_loss_are_kept),
		cmocka_unit_test(a_successor_is_chosen_but_a_concurrent_cluster_is_not),
		cmocka_unit_test(a_chain_ends_at_a_gap_and_with_its_history),
		cmocka_unit_test(an_unreadable_state_is_not_skipped),
		cmocka_unit_test(manual_backups_do_not_delay_the_base_of_a_new_history),
		cmocka_unit_test(clocks_that_were_set_back_make_a_time_ambiguous),
		cmocka_unit_test(an_appliance_accepts_only_network_remotes),
		cmocka_unit_test(the_usual_spellings_of_a_time_agree),
		cmocka_unit_test(an_absolute_time_has_a_date_a_time_and_a_zone),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
