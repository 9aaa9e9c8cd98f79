/* SPDX-License-Identifier: Apache-2.0 */
/* The notices about a disk without space for a second log, and about unused huge pages. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "mgmt/cairnd/api/api_priv.h"
#include "mgmt/cairnd/node/resources.h"
#include "mgmt/cairnd/supervision/redis.h"
#include "mgmt/common/pages.h"

#define SECOND_NS 1000000000ull

static const char settings[] =
	"[node]\nid = 0\ndata = \"/tmp\"\n[cluster]\nid = \"1\"\n"
	"[memory]\nhugepages = \"auto\"\nvalue_bytes = \"4MiB\"\n"
	"[net]\ndevice = \"udp:\"\naddress = \"10.0.0.1\"\n";

static struct config config;
static struct supervisor supervisor;
static struct stats_region region;
static struct control_status service;
static struct redis redis;
static struct resources resources;
static struct api_view view;

static int set_up(void **state)
{
	struct problem p;

	(void)state;
	assert_int_equal(config_parse_text(settings, strlen(settings), "f", &config, &p), 0);
	config_finish(&config);
	region.state = DATAPLANE_SERVING;
	region.shard_count = region.worker_count = 1;
	region.memory_huge = 1;
	redis.node_serves = true;
	resources = (struct resources) { 0 };
	view = (struct api_view) { .config = &config,
				   .supervisor = &supervisor,
				   .region = &region,
				   .service = &service,
				   .redis = &redis,
				   .resources = &resources };
	return 0;
}

static bool has_notice(const char *id, const char *text)
{
	json_t *notices = api_notices(&view);
	char *all = json_dumps(notices, 0);
	bool is_found = strstr(all, id) && strstr(all, text);

	free(all);
	json_decref(notices);
	return is_found;
}

static void poll_later(void)
{
	view.now_ns += 10 * SECOND_NS;
	resources_poll(&resources, &view);
}

static void a_disk_without_space_for_a_second_log_is_reported(void **state)
{
	(void)state;
	config.storage_wal_bytes = 1ull << 60;
	poll_later();
	assert_true(has_notice("CAIRN-0167", "1099511627776 MiB, but /tmp has only"));
	redis.node_serves = false; /* its disk may hang */
	poll_later();
	assert_false(has_notice("CAIRN-0167", ""));
	redis.node_serves = true;
	config.storage_wal_bytes = 4096;
	poll_later();
	assert_false(has_notice("CAIRN-0167", ""));
}

static bool reports_pages(uint64_t free_pages, uint64_t mapped_pages)
{
	char root[] = "/tmp/cairn-test-resources-XXXXXX", proc[64], meminfo[80];

	assert_non_null(mkdtemp(root));
	snprintf(proc, sizeof(proc), "%s/proc", root);
	snprintf(meminfo, sizeof(meminfo), "%s/meminfo", proc);
	assert_int_equal(mkdir(proc, 0700), 0);
	FILE *f = fopen(meminfo, "we");

	assert_non_null(f);
	fprintf(f, "HugePages_Free: %llu\nHugePages_Rsvd: %llu\nHugepagesize: 2048 kB\n",
		(unsigned long long)free_pages, (unsigned long long)mapped_pages);
	fclose(f);
	resources.pages.id = PROBLEM_NONE;
	resources_check_pages(root, &view, &resources.pages);
	assert_true(unlink(meminfo) == 0 && rmdir(proc) == 0 && rmdir(root) == 0);
	return has_notice("CAIRN-0174", "reserved but unused");
}

static void huge_pages_that_were_reserved_twice_are_reported(void **state)
{
	uint64_t own = pages_needed(&config, 2 << 20);

	(void)state;
	unsetenv(PAGES_VARIABLE); /* the node then uses the pages that it finds */
	assert_false(reports_pages(own, 0));
	setenv(PAGES_VARIABLE, "1", 1);
	assert_true(reports_pages(own, 0));
	assert_false(reports_pages(own - 1, 0));
	assert_false(reports_pages(own, 1));
	region.memory_huge = 0;
	assert_false(reports_pages(own, 0));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(a_disk_without_space_for_a_second_log_is_reported, set_up),
		cmocka_unit_test_setup(huge_pages_that_were_reserved_twice_are_reported, set_up),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
