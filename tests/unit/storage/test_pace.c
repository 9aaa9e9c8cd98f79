/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_pace.c: a log's writer on models of disks: it writes a batch, and the next one as soon as
 * the one before is there and pace.h allows it.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "storage/pace.h"

#define US	  1000u
#define MS	  1000000u
#define SECOND	  1000000000u
#define MOMENT_NS (100 * MS)

/* A disk that takes write_ns for a write, and `allowed` in each moment. */
struct disk {
	uint64_t write_ns;
	uint64_t allowed; /* 0: any number */
	uint64_t moment;
	uint64_t used;
};

struct outcome {
	uint64_t writes, stalls, waited_ns;
};

static uint64_t write_at(struct disk *d, uint64_t now_ns)
{
	if (now_ns / MOMENT_NS > d->moment) {
		d->moment = now_ns / MOMENT_NS;
		d->used = 0;
	}
	if (d->allowed == 0 || d->used++ < d->allowed)
		return now_ns + d->write_ns;
	d->moment++;
	d->used = 1;
	return d->moment * MOMENT_NS + d->write_ns;
}

/* Writes until end_ns. The records of each batch arrive in that number of bursts. */
static struct outcome run_bursts(struct pace *p, struct disk *d, uint64_t *now_ns, uint64_t end_ns,
				 uint32_t records, uint32_t bursts)
{
	struct outcome o = { 0 };

	while (*now_ns < end_ns) {
		uint64_t next_ns = max_u64(*now_ns, pace_next_ns(p)), done_ns;

		o.waited_ns += next_ns - *now_ns;
		for (uint32_t i = 1; i <= 2 * bursts; i++) /* every other poll finds nothing new */
			pace_gather(p, *now_ns, records * (i / 2) / bursts);
		pace_began(p, next_ns);
		done_ns = write_at(d, next_ns);
		o.writes++;
		o.stalls += done_ns - next_ns > 2 * d->write_ns;
		pace_done(p, done_ns, done_ns - next_ns, records);
		*now_ns = done_ns;
	}
	return o;
}

static struct outcome run(struct pace *p, struct disk *d, uint64_t *now_ns, uint64_t end_ns,
			  uint32_t records)
{
	return run_bursts(p, d, now_ns, end_ns, records, records);
}

static void a_disk_without_stalls_gets_all_at_once(void **state)
{
	struct disk d = { .write_ns = 300 * US };
	struct pace p = { 0 };
	uint64_t now_ns = SECOND;

	(void)state;
	assert_int_equal(run(&p, &d, &now_ns, 10ull * SECOND, 20).waited_ns, 0);
	d.write_ns = 20 * MS; /* slow for good: that is no stall after a while */
	(void)run(&p, &d, &now_ns, 15ull * SECOND, 20);
	assert_int_equal(run(&p, &d, &now_ns, 30ull * SECOND, 20).waited_ns, 0);
}

static void a_disk_with_a_limit_stalls_seldom(void **state)
{
	struct disk d = { .write_ns = 300 * US,
			  .allowed = 250 }; /* of 333 that there is time for */
	struct pace p = { 0 };
	uint64_t now_ns = SECOND;
	struct outcome o;

	(void)state;
	o = run(&p, &d, &now_ns, 3ull * SECOND, 20);
	assert_true(o.stalls > 2); /* it has met the limit */
	o = run(&p, &d, &now_ns, 23ull * SECOND, 20);
	assert_true(o.stalls > 0 && o.stalls < 40); /* of 200 moments */
	assert_true(o.writes > 200 * 200ull * 9 / 10);
	d.allowed = 0; /* gone: at full speed again after some seconds */
	(void)run(&p, &d, &now_ns, 40ull * SECOND, 20);
	assert_int_equal(run(&p, &d, &now_ns, 50ull * SECOND, 20).waited_ns, 0);
}

static void a_fast_disk_is_not_paced(void **state)
{
	struct disk d = { .write_ns = 20 * US, .allowed = 4000 };
	struct pace p = { 0 };
	uint64_t now_ns = SECOND;
	struct outcome o = run(&p, &d, &now_ns, 2ull * SECOND, 20);

	(void)state;
	assert_true(o.stalls > 2);
	assert_int_equal(o.waited_ns, 0);
}

static void few_records_wait_for_nobody(void **state)
{
	struct disk d = { .write_ns = 300 * US, .allowed = 250 };
	struct pace p = { 0 };
	uint64_t now_ns = SECOND;

	(void)state;
	(void)run(&p, &d, &now_ns, 5ull * SECOND, 20);
	assert_true(p.pause_ns > 0);
	(void)run(&p, &d, &now_ns, now_ns + 2 * MOMENT_NS, 1);
	assert_int_equal(run(&p, &d, &now_ns, 6ull * SECOND, 1).waited_ns, 0);
}

/* After another load has met stalls, pauses halved the sequencer's throughput for seconds. */
static void a_load_that_gains_nothing_from_waiting_is_exempt(void **state)
{
	struct disk d = { .write_ns = 300 * US, .allowed = 100 };
	struct pace p = { 0 };
	uint64_t now_ns = SECOND;

	(void)state;
	(void)run(&p, &d, &now_ns, 5ull * SECOND, 200);
	d.allowed = 0;
	assert_true(run_bursts(&p, &d, &now_ns, 6ull * SECOND, 200, 1).waited_ns < SECOND / 10);
	assert_true(run(&p, &d, &now_ns, 7ull * SECOND, 200).waited_ns > SECOND / 3);
}

/* Stalls that come whatever the writer does: it must not wait for ever in vain. */
static void what_does_not_help_is_given_up(void **state)
{
	struct pace p = { 0 };
	uint64_t paused = 0;

	(void)state;
	for (uint64_t i = 0; i < 3000; i++) {
		uint64_t now_ns = SECOND + i * 10 * MS;

		pace_began(&p, now_ns);
		pace_done(&p, now_ns + 5 * MS, i % 20 == 19 ? 5 * MS : 200 * US, 200);
		paused += p.pause_ns > 0;
	}
	assert_true(paused > 0 && paused < 1500);
}

/* One update arrives every gap_ns, whether or not the earlier ones are durable. */
static struct outcome run_open(struct pace *p, struct disk *d, uint64_t *now_ns, uint64_t end_ns,
			       uint64_t gap_ns)
{
	uint64_t arrival_ns = *now_ns;
	struct outcome o = { 0 };

	while (*now_ns < end_ns) {
		uint64_t ready_ns = max_u64(*now_ns, arrival_ns);
		uint64_t next_ns = max_u64(ready_ns, pace_next_ns(p));
		uint32_t updates = 0;

		for (; arrival_ns <= next_ns; arrival_ns += gap_ns)
			pace_gather(p, arrival_ns, ++updates);
		pace_began(p, next_ns);
		*now_ns = write_at(d, next_ns);
		o.waited_ns += next_ns - ready_ns;
		o.stalls += *now_ns - next_ns > 2 * d->write_ns;
		pace_done(p, *now_ns, *now_ns - next_ns, updates);
	}
	return o;
}

/* Before pacing starts, the batches of such a load have only two or three records. */
static void a_high_rate_is_paced_despite_small_batches(void **state)
{
	struct disk d = { .write_ns = 130 * US, .allowed = 200 };
	struct pace p = { 0 };
	uint64_t now_ns = 10ull * SECOND;

	(void)state;
	assert_in_range(run_open(&p, &d, &now_ns, 12ull * SECOND, 50 * US).stalls, 2, 4);
	assert_in_range(pace_pause_ns(&p), 500 * US, PACE_INTERVAL_NS);
	(void)run_open(&p, &d, &now_ns, now_ns + 3 * MOMENT_NS, 400 * US);
	assert_int_equal(run_open(&p, &d, &now_ns, 15ull * SECOND, 400 * US).waited_ns, 0);
}

static void a_few_clients_keep_their_throughput(void **state)
{
	(void)state;
	for (uint32_t clients = 1; clients < PACE_MANY; clients++) {
		struct disk d = { .write_ns = 130 * US, .allowed = 650 };
		struct pace p = { 0 };
		uint64_t now_ns = SECOND;

		assert_true(run(&p, &d, &now_ns, 3ull * SECOND, clients).writes > 19 * d.allowed);
	}
}

/* Replication can take most of an interval, so these updates arrive late in each one. */
static void tiny_rounds_are_exempt(void **state)
{
	struct pace p = { .pause_ns = MS, .began_ns = SECOND };

	(void)state;
	for (uint32_t round = 0; round < 2; round++) {
		for (uint32_t updates = 1; updates <= 4; updates++)
			pace_gather(&p, p.began_ns + updates * 200 * US, updates);
		pace_began(&p, p.began_ns + MS);
	}
	assert_int_equal(pace_next_ns(&p), 0);
}

static void a_rare_stall_starts_no_pacing(void **state)
{
	struct pace p = { 0 };

	(void)state;
	for (uint64_t i = 1; i < 20000; i++) {
		pace_done(&p, i * MS, i % 2000 == 0 ? 10 * MS : 200 * US, 50);
		assert_int_equal(p.pause_ns, 0);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_disk_without_stalls_gets_all_at_once),
		cmocka_unit_test(a_disk_with_a_limit_stalls_seldom),
		cmocka_unit_test(a_fast_disk_is_not_paced),
		cmocka_unit_test(few_records_wait_for_nobody),
		cmocka_unit_test(a_load_that_gains_nothing_from_waiting_is_exempt),
		cmocka_unit_test(what_does_not_help_is_given_up),
		cmocka_unit_test(a_high_rate_is_paced_despite_small_batches),
		cmocka_unit_test(a_few_clients_keep_their_throughput),
		cmocka_unit_test(a_rare_stall_starts_no_pacing),
		cmocka_unit_test(tiny_rounds_are_exempt),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
