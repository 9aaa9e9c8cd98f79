/* SPDX-License-Identifier: Apache-2.0 */
/* cairnd's watch over the Redis gateway, and its restart lock, in simulated time. */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "mgmt/cairnd/config/restart_guard.h"
#include "mgmt/cairnd/monitoring/last_backup.h"
#include "mgmt/common/ctl_proto.h"

#define STEP_NS 250000000ull

static const struct config config = { .node_runtime = "/dev/null" };
static struct redis_report_region region;
static struct redis redis;
static uint64_t now_ns, busy_until_ns;

static uint64_t read_cpu_ns(int pid)
{
	(void)pid;
	return min_u64(now_ns, busy_until_ns) / 10;
}

/* A gateway with two event loops. It has no pidfd, so no process receives a signal. */
static int set_up(void **state)
{
	(void)state;
	region = (struct redis_report_region) { .loop_count = 2 };
	redis = (struct redis) { .pid = 77, .region = &region, .read_cpu_ns = read_cpu_ns };
	supervise_init_as(&redis.supervisor, SUPERVISE_REDIS, &config, "/bin/false");
	redis.supervisor.state = SUPERVISOR_RUNNING;
	redis.supervisor.pid = 77;
	now_ns = busy_until_ns = 0;
	return 0;
}

/* Let time pass while the first `loops` event loops publish this report. */
static void run(uint64_t ns, uint32_t loops, struct redis_report report)
{
	for (uint64_t end_ns = now_ns + ns; now_ns < end_ns;) {
		for (uint32_t i = 0; i < loops; i++)
			seqlock_write(&region.loop[i].seq, region.loop[i].word, &report,
				      sizeof(report));
		now_ns += STEP_NS;
		redis_poll(&redis, now_ns);
	}
}

static const struct redis_report serving = { .connections = 3 };

static void health_needs_listeners_and_the_cluster(void **state)
{
	(void)state;
	run(STEP_NS, 1, serving);
	assert_false(redis_is_healthy(&redis));
	run(STEP_NS, 2, serving);
	assert_true(redis_is_healthy(&redis));
	assert_int_equal(redis.total.connections, 6);
	run(STEP_NS, 1, (struct redis_report) { .closed_listeners = 1 });
	assert_false(redis_is_healthy(&redis));
	run(2 * REDIS_HUNG_NS, 2, (struct redis_report) { .cut_off = 1 });
	assert_false(redis_is_healthy(&redis));
	assert_false(redis.supervisor.hung);
}

static void one_hung_loop_restarts_the_gateway(void **state)
{
	(void)state;
	run(STEP_NS, 2, serving);
	run(REDIS_STALLED_NS, 1, serving);
	assert_false(redis_is_healthy(&redis));
	assert_false(redis.supervisor.hung);
	run(REDIS_HUNG_NS - REDIS_STALLED_NS, 1, serving);
	assert_true(redis.supervisor.hung);
}

static void a_busy_gateway_gets_more_time(void **state)
{
	(void)state;
	busy_until_ns = UINT64_MAX;
	run(STEP_NS, 2, serving);
	run(REDIS_BUSY_NS - STEP_NS, 0, serving);
	assert_false(redis_is_healthy(&redis));
	assert_false(redis.supervisor.hung);
	run(STEP_NS, 0, serving);
	assert_true(redis.supervisor.hung);
}

static void a_stalled_gateway_does_not_delay_its_dataplane(void **state)
{
	(void)state;
	busy_until_ns = UINT64_MAX;
	redis.node_starts = true;
	run(REDIS_HUNG_NS, 2, serving);
	run(REDIS_STALLED_NS - STEP_NS, 1, serving);
	assert_false(redis.supervisor.hung);
	run(STEP_NS, 1, serving);
	assert_true(redis.supervisor.hung);
}

static void a_slow_start_gets_more_time(void **state)
{
	(void)state;
	run(REDIS_BUSY_NS - STEP_NS, 0, serving);
	assert_false(redis.supervisor.hung);
	run(STEP_NS, 0, serving);
	assert_true(redis.supervisor.hung);
}

/* Opening a FIFO blocks like a file on a hung disk. */
static void a_hung_disk_does_not_block_the_backup_record(void **state)
{
	struct config c = { .node_data = "/tmp/cairn-test-backup-XXXXXX", .cluster_id = 10 };
	char path[CONFIG_PATH_BYTES + 32], line[16] = "";

	(void)state;
	assert_non_null(mkdtemp(c.node_data));
	snprintf(path, sizeof(path), "%s/last-backup", c.node_data);
	assert_int_equal(mkfifo(path, 0600), 0);
	assert_true(last_backup_save(&c, 5) < 0);
	assert_true(last_backup_save(&c, 6) < 0);
	int fd = open(path, O_RDONLY | O_CLOEXEC);

	assert_int_equal(read(fd, line, sizeof(line) - 1), 4);
	assert_string_equal(line, "a 5\n");
	close(fd);
	remove(path);
	remove(c.node_data);
}

static void a_paused_machine_is_not_a_hang(void **state)
{
	(void)state;
	run(STEP_NS, 2, serving);
	now_ns += 10 * REDIS_HUNG_NS;
	run(STEP_NS, 0, serving);
	assert_true(redis_is_healthy(&redis));
	assert_false(redis.supervisor.hung);
}

static void an_adopted_gateway_must_report(void **state)
{
	(void)state;
	redis.region = NULL;
	redis.supervisor.attached = true;
	run(REDIS_STALLED_NS, 0, serving);
	assert_false(redis_is_healthy(&redis));
}

static void the_restart_lock_is_a_lease(void **state)
{
	const uint64_t lease_ns = CTL_RESTART_LOCK_MS * 1000000ull;
	struct restart_guard g = { 0 };
	struct problem p;

	(void)state;
	assert_int_equal(restart_guard_lock(&g, 1, 0, &p), 0);
	assert_int_equal(restart_guard_lock(&g, 1, 5, &p), 0);
	restart_guard_unlock(&g, 2);
	assert_true(restart_guard_lock(&g, 2, lease_ns + 4, &p) < 0);
	assert_int_equal(restart_guard_lock(&g, 2, lease_ns + 5, &p), 0);
	assert_true(restart_guard_lock(&g, 1, lease_ns + 6, &p) < 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(health_needs_listeners_and_the_cluster, set_up),
		cmocka_unit_test_setup(one_hung_loop_restarts_the_gateway, set_up),
		cmocka_unit_test_setup(a_paused_machine_is_not_a_hang, set_up),
		cmocka_unit_test_setup(an_adopted_gateway_must_report, set_up),
		cmocka_unit_test_setup(a_busy_gateway_gets_more_time, set_up),
		cmocka_unit_test_setup(a_stalled_gateway_does_not_delay_its_dataplane, set_up),
		cmocka_unit_test_setup(a_slow_start_gets_more_time, set_up),
		cmocka_unit_test(a_hung_disk_does_not_block_the_backup_record),
		cmocka_unit_test(the_restart_lock_is_a_lease),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
