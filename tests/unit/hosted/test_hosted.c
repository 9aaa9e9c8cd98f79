/* SPDX-License-Identifier: Apache-2.0 */
/* The catalog of hosted databases, their addresses, and what cairnd reports about their space. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "mgmt/cairnd/api/api_hosted.h"
#include "mgmt/cairnd/node/hosted.h"
#include "mgmt/cairnd/node/monitor.h"

#define MIB (1ull << 20)

static struct config config;

static void configure(const char *more)
{
	char text[512];
	struct problem p;

	snprintf(text, sizeof(text),
		 "[node]\nid = 2\ndata = \"/d\"\n[cluster]\nid = \"1\"\n"
		 "[net]\ndevice = \"udp:\"\naddress = \"10.0.0.3\"\n%s",
		 more);
	assert_int_equal(config_parse_text(text, strlen(text), "f", &config, &p), 0);
	config_finish(&config);
}

static struct hosted_definition definition(const char *name)
{
	struct hosted_definition d = { .id = 1, .port = 6390, .phase = HOSTED_READY };

	snprintf(d.name, sizeof(d.name), "%s", name);
	hosted_set_memory(&d, 16 * MIB);
	return d;
}

static void malformed_catalogs_are_rejected(void **state)
{
	struct hosted_definition d[HOSTED_MAX + 1] = { definition("jobs"), definition("mail") };
	struct hosted_catalog c;

	(void)state;
	assert_true(hosted_catalog_decode(d, 2 * sizeof(d[0]), &c));
	assert_ptr_equal(hosted_catalog_find(&c, "mail"), &c.database[1]);
	assert_null(hosted_catalog_find(&c, "mai"));
	assert_false(hosted_catalog_decode(d, 2 * sizeof(d[0]) - 1, &c));
	assert_false(hosted_catalog_decode(d, sizeof(d), &c));
	for (int fault = 0; fault < 5; fault++) {
		d[1] = definition(fault == 0 ? "jobs" : fault == 1 ? "../x" : "mail");
		if (fault == 2)
			memset(d[1].name, 'a', sizeof(d[1].name));
		d[1].phase = fault == 3 ? HOSTED_DELETING + 1 : HOSTED_READY;
		d[1].port = fault == 4 ? 0 : d[1].port;
		assert_false(hosted_catalog_decode(d, 2 * sizeof(d[0]), &c));
		assert_int_equal(c.count, 2);
	}
}

static void addresses_follow_the_gateway(void **state)
{
	static const char *const cases[][3] = {
		{ "", "127.0.0.3:6390", "127.0.0.3" },
		{ "[redis]\nlisten = \"127.0.0.1:6379\"", "127.0.0.3:6390", "127.0.0.3" },
		{ "[redis]\nlisten = \"10.1.1.1:6379\"", "10.1.1.1:6390", "10.1.1.1" },
		{ "[redis]\nlisten = \"0.0.0.0:6379\"", "0.0.0.0:6390", "10.0.0.3" },
		{ "[hosted]\nlisten = \"::\"\n[control]\nlisten = \"[fd00::1]:7390\"", "[::]:6390",
		  "fd00::1" },
		{ "[hosted]\nlisten = \"0.0.0.0\"\n[redis]\nannounce = \"a.example:30379\"",
		  "0.0.0.0:6390", "a.example" },
	};
	char listen[CONFIG_ENDPOINT_BYTES], host[ANNOUNCE_HOST_BYTES];
	struct problem p;

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		configure(cases[i][0]);
		struct config_endpoint at = hosted_listen_address(&config, 6390);

		assert_string_equal(config_endpoint_text(&at, listen), cases[i][1]);
		assert_string_equal(hosted_announced_host(&config, false, host), cases[i][2]);
	}
	configure("[hosted]\nlisten = \"0.0.0.0:6390\"");
	assert_true(config_validate(&config, "f", &p) < 0);
	assert_non_null(strstr(p.text, "is not an IP address"));
}

static void expect_warning(const struct api_view *view, const char *id)
{
	json_t *list = json_array();

	api_hosted_warnings(view, list);
	assert_int_equal(json_array_size(list), id != NULL);
	if (id)
		assert_string_equal(
			json_string_value(json_object_get(json_array_get(list, 0), "id")), id);
	json_decref(list);
}

static void space_is_reported_and_guarded(void **state)
{
	static struct stats_region region = { .worker_count = 1 };
	static struct hosted h = { .catalog.count = 1, .summary.flags = SUMMARY_HOSTED_SERVES };
	const struct api_view view = { .config = &config, .hosted = &h, .region = &region };
	static struct config next;
	char low[16];
	struct problem p;

	(void)state;
	configure("");
	region.worker[0].store_blob_bytes = config.memory_value_bytes;
	h.catalog.database[0] = definition("jobs");
	int64_t reserved = hosted_reserved(&h).bytes;

	h.spare = (struct hosted_spare) { reserved + 90 * MIB, INT32_MAX, INT32_MAX };
	expect_warning(&view, NULL);
	next = config;
	next.memory_value_bytes -= 105 * MIB;
	assert_int_equal(api_hosted_check_config(&view, &next, &p), 0);
	next.memory_value_bytes -= 5 * MIB;
	assert_true(api_hosted_check_config(&view, &next, &p) < 0);
	h.used_bytes = (uint64_t)reserved + 1; /* with a log that has no definition */
	expect_warning(&view, "CAIRN-0192");
	h.used_bytes = 0;
	h.spare.bytes = reserved;
	expect_warning(&view, problem_code(PROBLEM_STORE_LOW, low));
	h.spare.bytes = reserved / 2;
	expect_warning(&view, "CAIRN-0192");
}

static void cluster_ports_are_taken(void **state)
{
	(void)state;
	configure("[redis]\nlisten = \"0.0.0.0:6379\"\n");
	assert_null(hosted_port_rival(&config, 1));
	config.redis_tls_listen = (struct config_endpoint) { .port = 6380 };
	config.redis_cluster_port = 7000;
	config.redis_cluster_tls_port = 7100;
	for (uint16_t i = 0; i < 3; i++) {
		assert_string_equal(hosted_port_rival(&config, 7000 + i), "redis.cluster_port");
		assert_string_equal(hosted_port_rival(&config, 7100 + i), "redis.cluster_tls_port");
	}
	assert_null(hosted_port_rival(&config, 6999));
	assert_null(hosted_port_rival(&config, 7003));
	configure(
		"[redis]\nlisten = \"10.0.0.3:6379\"\ncluster_port = 7000\n"
		"[hosted]\nlisten = \"10.0.0.4\"\n");
	assert_null(hosted_port_rival(&config, 7000));
}

static void an_empty_summary_shows_no_service(void **state)
{
	static struct control_status service;
	static struct monitor monitor;
	static struct hosted h;
	const struct api_view view = {
		.config = &config, .hosted = &h, .service = &service, .monitor = &monitor
	};

	(void)state;
	configure("");
	service.state.node[0].want = service.state.node[1].want = WANT_DATA;
	monitor.node[0].incarnation = 1;
	json_t *answer = api_hosted(&view), *nodes = json_object_get(answer, "nodes");

	assert_true(json_is_false(json_object_get(json_array_get(nodes, 0), "serves")));
	assert_true(json_is_false(json_object_get(json_array_get(nodes, 1), "reports")));
	assert_null(hosted_state_at(&view, 0, 0));
	json_decref(answer);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(malformed_catalogs_are_rejected),
		cmocka_unit_test(addresses_follow_the_gateway),
		cmocka_unit_test(space_is_reported_and_guarded),
		cmocka_unit_test(cluster_ports_are_taken),
		cmocka_unit_test(an_empty_summary_shows_no_service),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
