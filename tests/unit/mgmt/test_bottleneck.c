/* SPDX-License-Identifier: Apache-2.0 */
/* The bottleneck that `cairnctl bench report` names for a step of a sweep. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "mgmt/cairnctl/bench/bottleneck.h"

static void expect(const json_t *step, const char *resource, const char *evidence)
{
	json_t *found = bottleneck_find(step);

	assert_string_equal(json_string_value(json_object_get(found, "resource")), resource);
	assert_non_null(strstr(json_string_value(json_object_get(found, "text")), evidence));
	json_decref(found);
}

static void a_cause_outranks_its_effects(void **state)
{
	json_t *node = json_pack("{s:i}", "node", 4);
	json_t *step = json_pack("{s:s, s:f, s:[{s:i, s:i, s:i}, o]}", "saturation", "backlog",
				 "client_cpu", 0.5, "nodes", "node", 0, "busy_percent", 60,
				 "link_percent", 30, node);

	(void)state;
	expect(step, "unknown", "No node");
	json_object_set_new(step, "slowest_stage",
			    json_pack("{s:s, s:i, s:i}", "cause", "disk", "node", 2, "us", 900));
	expect(step, "disk", "node 2, at 900 us");
	json_object_set_new(node, "dropped_percent", json_real(3));
	expect(step, "network", "Node 4 dropped 3%");
	json_object_set_new(node, "busy_percent", json_real(99));
	expect(step, "worker", "Node 4 found work in 99%");
	json_object_set_new(node, "cpu_wait_percent", json_real(40));
	expect(step, "cpu", "40%");
	json_object_set_new(node, "link_percent", json_real(95));
	expect(step, "network", "Node 4 used 95%");
	json_object_set_new(step, "client_cpu", json_real(0.97));
	expect(step, "client", "97%");
	json_object_set_new(step, "ended_early", json_true());
	expect(step, "client", "memory");
	json_object_set_new(step, "saturation", json_null());
	expect(step, "none", "did not saturate");
	json_decref(step);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(a_cause_outranks_its_effects) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
