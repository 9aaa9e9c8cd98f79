/* SPDX-License-Identifier: Apache-2.0 */
/* When a spinning worker yields to the disk. The worker, the clock and the scheduler are fakes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "dataplane/poller.h"
#include "dataplane/port/disk_yield.h"
#include "dataplane/worker.h"

#define POLL_NS 1000u
#define RUN_NS	100000000u

static struct {
	atomic_bool stop;
	bool writing, busy;
	uint64_t now_ns, yield_ns, yields;
} fake;

int __wrap_sched_yield(void);
uint64_t __wrap_idle_clock_ns(void);
uint32_t __wrap_worker_poll(struct worker *w, uint64_t now_ns);
bool __wrap_worker_is_writing(const struct worker *w);
bool __wrap_worker_has_news(struct worker *w);
uint64_t __wrap_worker_deadline_ns(const struct worker *w);

int __wrap_sched_yield(void)
{
	fake.yields++;
	fake.now_ns += fake.yield_ns;
	return 0;
}

uint64_t __wrap_idle_clock_ns(void)
{
	return fake.now_ns;
}

uint32_t __wrap_worker_poll(struct worker *w, uint64_t now_ns)
{
	(void)w;
	fake.now_ns = now_ns + POLL_NS;
	fake.stop = fake.now_ns >= RUN_NS;
	return fake.busy;
}

bool __wrap_worker_is_writing(const struct worker *w)
{
	(void)w;
	return fake.writing;
}

bool __wrap_worker_has_news(struct worker *w)
{
	(void)w;
	return false;
}

uint64_t __wrap_worker_deadline_ns(const struct worker *w)
{
	(void)w;
	return UINT64_MAX;
}

/* Runs one of two workers, and returns how often it yielded. */
static uint64_t yields(bool writing, bool other_writing)
{
	static struct poller own, other;

	own = (struct poller) { .stop = &fake.stop,
				.policy = IDLE_SPIN,
				.core = -1,
				.disk_event = -1,
				.next = &other };
	other = (struct poller) { .writing = other_writing, .next = &own };
	fake.stop = false;
	fake.writing = writing;
	fake.now_ns = fake.yields = 0;
	assert_int_equal(poller_run(&own), 0);
	assert_int_equal(own.writing, writing);
	return fake.yields;
}

static void it_yields_only_while_a_write_is_in_flight(void **state)
{
	const uint64_t most = RUN_NS / DISK_YIELD_NS;

	(void)state;
	for (int busy = 0; busy <= 1; busy++) {
		fake.busy = busy;
		assert_int_equal(yields(false, false), 0);
		assert_in_range(yields(true, false), most / 2, most);
		assert_in_range(yields(false, true), most / 2, most);
	}
}

static void a_cpu_bound_neighbour_does_not_take_the_core(void **state)
{
	(void)state;
	fake.yield_ns = 4000000;
	assert_in_range(yields(true, false) * fake.yield_ns, 1, RUN_NS / 4);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(it_yields_only_while_a_write_is_in_flight),
		cmocka_unit_test(a_cpu_bound_neighbour_does_not_take_the_core),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
