/* SPDX-License-Identifier: Apache-2.0 */
/* The continuous backup's rules: names, chains, retention and times. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "mgmt/backup/file/deltas.h"
#include "mgmt/backup/file/moment.h"
#include "replication/core/base.h"

/* clang-format off */
#define ANCHOR(s, history, to)	    { (s) * 1000ull, history, 0, to, .copy_s = (s) }
#define DELTA(s, history, from, to) { (s) * 1000ull, history, from, to, .complete = true }
#define COPY(s)			    { s, 1, .complete = true }
/* clang-format on */

static void only_exact_names_are_recognized(void **state)
{
	struct backup_delta d;

	(void)state;
	assert_true(backup_delta_parse("1970-01-01T000001.025Z-ab-7-9-300bytes.age", 300, &d));
	assert_true(d.time_ms == 1025 && d.history == 0xab && d.from == 7 && d.to == 9 &&
		    d.complete);
	assert_true(backup_delta_parse("1970-01-01T000001.025Z-ab-7-9-300bytes.age", 299, &d));
	assert_false(d.complete);
	assert_true(backup_delta_parse("1970-01-01T000001.025Z-ab-0-9-5.anchor", 1, &d));
	assert_int_equal(d.copy_s, 5);
	assert_false(backup_delta_parse("1970-01-01T000001.025Z-ab-9-9-300bytes.age", 300, &d));
	assert_false(
		backup_delta_parse("1970-01-01T000001.025Z-ab-7-9-300bytes.age.partial", 300, &d));
}

static void a_chain_ends_at_a_gap_and_with_its_history(void **state)
{
	struct backup_delta all[] = { ANCHOR(10, 1, 5),	  DELTA(11, 1, 3, 6),  DELTA(12, 1, 6, 7),
				      DELTA(13, 1, 3, 8), DELTA(15, 1, 9, 10), ANCHOR(16, 1, 11),
				      DELTA(17, 2, 2, 12) };
	struct backup_copy full[] = { COPY(10), COPY(16) };
	const struct backup_deltas l = { 1, all, ARRAY_LEN(all) };
	const struct backup_copies copies = { full, ARRAY_LEN(full) };
	uint64_t ms = 0;

	(void)state;
	assert_null(backup_deltas_base(&l, &copies, 9999, &ms));
	assert_ptr_equal(backup_deltas_base(&l, &copies, 15999, &ms), &full[0]);
	assert_int_equal(ms, 13000);
	assert_ptr_equal(backup_deltas_base(&l, &copies, UINT64_MAX, &ms), &full[1]);
	assert_int_equal(ms, 16000);
	assert_ptr_equal(backup_deltas_end(&l, all, 12999), &all[2]);
	assert_null(backup_deltas_stranded(&l, &all[2]));
	assert_ptr_equal(backup_deltas_stranded(&l, &all[3]), &all[4]);
	all[1].complete = false; /* a rival's delta spans it */
	assert_ptr_equal(backup_deltas_next(&l, all, UINT64_MAX), &all[3]);
}

static void a_retained_backup_keeps_its_deltas(void **state)
{
	struct backup_delta all[] = { ANCHOR(10, 1, 2),	  DELTA(11, 1, 1, 3), ANCHOR(20, 1, 4),
				      DELTA(21, 1, 3, 5), ANCHOR(30, 1, 6),   DELTA(29, 1, 5, 7),
				      DELTA(40, 2, 8, 9) };
	struct backup_copy full[] = { COPY(10), COPY(30) };
	const struct backup_deltas l = { 1, all, ARRAY_LEN(all) };
	const struct backup_copies copies = { full, ARRAY_LEN(full) };
	const struct backup_delta *out[ARRAY_LEN(all)];

	(void)state;
	assert_int_equal(backup_deltas_obsolete(&l, &copies, 1, 99, out), 0); /* kept for its age */
	full[0].keys = 1;
	assert_int_equal(backup_deltas_obsolete(&l, &copies, 1, 99, out), 2);
	assert_true(out[0] == &all[2] && out[1] == &all[3]);
	for (uint64_t keep = 0; keep < 4; keep += 1 + (keep == 0))
		assert_int_equal(backup_deltas_obsolete(&l, &copies, keep, 99, out), 0);
}

/* The copy of anchor 4 was dated in the past and is gone, and that of anchor 8 is in the future. */
static void wrong_dates_do_not_break_a_retained_chain(void **state)
{
	struct backup_delta all[] = { ANCHOR(50, 1, 2),	 DELTA(51, 1, 1, 3), ANCHOR(5, 1, 4),
				      DELTA(6, 1, 3, 5), ANCHOR(60, 1, 6),   DELTA(61, 1, 5, 7),
				      ANCHOR(900, 1, 8) };
	struct backup_copy full[] = { COPY(50), COPY(60), COPY(900) };
	const struct backup_deltas l = { 1, all, ARRAY_LEN(all) };
	const struct backup_copies copies = { full, ARRAY_LEN(full) };
	const struct backup_delta *out[ARRAY_LEN(all)];

	(void)state;
	full[0].keys = 1;
	assert_true(backup_deltas_go_back(&l));
	assert_int_equal(backup_deltas_obsolete(&l, &copies, 2, 99, out), 0);
	assert_int_equal(backup_deltas_obsolete(&l, &copies, 1, 99, out), 2);
	assert_int_equal(backup_copies_age_s(&copies, full, 65, 20), 15);
	assert_int_equal(backup_copies_age_s(&copies, full, 901, 20), 10 + 30 + 1);
}

static void the_last_base_outlives_backups_without_a_cut(void **state)
{
	struct backup_delta all[] = { ANCHOR(20, 1, 2), ANCHOR(10, 1, 4) };
	struct backup_copy full[] = { COPY(10), COPY(20), COPY(30) };
	const struct backup_deltas l = { 1, all, ARRAY_LEN(all) };
	const struct backup_copies copies = { full, ARRAY_LEN(full) };

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(full); i++)
		assert_int_equal(backup_deltas_retain(&l, &copies, &full[i], 30), i == 0);
}

static void clocks_that_were_set_back_make_a_time_ambiguous(void **state)
{
	static const struct {
		uint64_t until_ms, cut, rival;
	} cases[] = { { 5000, 0, 0 },  { 25000, 0, 0 }, { 35000, 5, 3 },     { 30000, 5, 0 },
		      { 90000, 4, 0 }, { 95000, 6, 4 }, { UINT64_MAX, 6, 0 } };
	struct backup_delta all[] = { ANCHOR(10, 1, 2),	  DELTA(20, 1, 1, 3), DELTA(90, 1, 3, 4),
				      DELTA(30, 1, 4, 5), DELTA(40, 1, 5, 6), ANCHOR(50, 2, 8) };
	struct backup_copy full[] = { COPY(10), COPY(50) };
	struct backup_deltas l = { 1, all, ARRAY_LEN(all) - 1 };
	struct backup_copies copies = { full, ARRAY_LEN(full) };
	uint64_t ms = 0;

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		const struct backup_choice c = backup_deltas_choose(&l, cases[i].until_ms);

		assert_int_equal(c.cut ? c.cut->to : 0, cases[i].cut);
		assert_int_equal(c.rival ? c.rival->to : 0, cases[i].rival);
	}
	l.count++;
	assert_ptr_equal(backup_deltas_choose(&l, UINT64_MAX).rival, &all[2]);
	backup_deltas_end_at(&l, &copies, all[3]);
	assert_ptr_equal(backup_deltas_base(&l, &copies, UINT64_MAX, &ms), full);
	assert_int_equal(ms, 30000);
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
	assert_true(backup_moment_parse("2026-10-25 02:30 CEST", now_ms, &ms));
	assert_true(backup_moment_parse("2026-07-01 02:00:00,25", now_ms, &ms));
	assert_string_equal(backup_moment_text(ms, text), "2026-07-01T00:00:00.250Z");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_exact_names_are_recognized),
		cmocka_unit_test(a_chain_ends_at_a_gap_and_with_its_history),
		cmocka_unit_test(a_retained_backup_keeps_its_deltas),
		cmocka_unit_test(wrong_dates_do_not_break_a_retained_chain),
		cmocka_unit_test(the_last_base_outlives_backups_without_a_cut),
		cmocka_unit_test(clocks_that_were_set_back_make_a_time_ambiguous),
		cmocka_unit_test(the_usual_spellings_of_a_time_agree),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
