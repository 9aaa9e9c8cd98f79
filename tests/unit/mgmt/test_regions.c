/* SPDX-License-Identifier: Apache-2.0 */
/* cairnd rejects shared regions that another process or an incompatible release wrote. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "mgmt/cairnd/cluster/service.h"
#include "mgmt/cairnd/monitoring/region.h"
#include "mgmt/common/ctl_proto.h"

static struct config config = { .cluster_id = 7 };
static struct stats_region region;

static int set_up(void **state)
{
	(void)state;
	memset(&region, 0, sizeof(region));
	region.state = DATAPLANE_SERVING;
	region.worker_count = 2;
	region.started_ns = 1000000000;
	return 0;
}

static void foreign_regions_are_refused(void **state)
{
	char path[] = "/tmp/cairn-test-api-XXXXXX", file[64];
	static struct stats_region read_back;

	(void)state;
	assert_non_null(mkdtemp(path));
	snprintf(config.node_runtime, sizeof(config.node_runtime), "%s", path);
	snprintf(file, sizeof(file), "%s/" CTL_FILE_STATS, path);
	assert_false(region_read(&config, 77, &read_back));
	region.magic = STATS_MAGIC;
	region.format = STATS_FORMAT;
	region.bytes = STATS_BASE_BYTES;
	region.pid = 77;
	for (int i = 0; i < 5; i++) {
		struct stats_region copy = region;
		copy.magic += i == 1;
		copy.format += i == 2;
		copy.bytes += i == 3;
		FILE *f = fopen(file, "we");
		assert_non_null(f);
		assert_int_equal(fwrite(&copy, STATS_BASE_BYTES - (i == 4), 1, f), 1);
		fclose(f);
		read_back.extra[1].stats.scan_requests = 7;
		assert_true(region_read(&config, 77, &read_back) == (i == 0));
		assert_true(i != 0 || read_back.extra[1].stats.scan_requests == 0);
		assert_false(region_read(&config, 78, &read_back));
		assert_false(region_read_head(&config, 78, &read_back));
		assert_true(region_read_head(&config, 77, &read_back) == (i == 2 || i == 3));
		assert_true((i != 2 && i != 3) ||
			    (read_back.worker_count == 0 && read_back.state == DATAPLANE_SERVING));
	}
	remove(file);
	remove(path);
}

static void a_foreign_control_region_is_known(void **state)
{
	char path[] = "/tmp/cairn-test-api-XXXXXX", file[64];
	static struct control_region written;
	static struct service s;

	(void)state;
	assert_non_null(mkdtemp(path));
	snprintf(config.node_runtime, sizeof(config.node_runtime), "%s", path);
	snprintf(file, sizeof(file), "%s/" CTL_FILE_CONTROL, path);
	region.format = STATS_FORMAT;
	region.bytes = STATS_BASE_BYTES;
	for (uint32_t i = 0; i < 4; i++) {
		control_init(&written, config.cluster_id, region.started_ns + (i == 3));
		written.format -= i == 1;
		written.bytes -= i == 2 ? 64 : 0;
		FILE *f = fopen(file, "we");
		assert_non_null(f);
		assert_int_equal(fwrite(&written, written.bytes, 1, f), 1);
		fclose(f);
		service_init(&s, &config);
		assert_null(service_look(&s, &region, region.started_ns + 1));
		assert_int_equal(s.foreign, i == 1 || i == 2);
		assert_int_equal(s.region != NULL, i == 0);
		service_leave(&s);
	}
	remove(file);
	remove(path);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(foreign_regions_are_refused, set_up),
		cmocka_unit_test_setup(a_foreign_control_region_is_known, set_up),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
