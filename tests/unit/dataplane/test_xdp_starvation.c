/* SPDX-License-Identifier: Apache-2.0 */
/* Lost buffers are detected, and a healthy socket with an empty fill ring is left alone. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "dataplane/port/xdp_starvation.h"

static void verdicts(void **state)
{
	/* The counters are increments per sample. */
	static const struct {
		struct xdp_starvation_sample step;
		bool is_starved;
	} cases[] = {
		{ { .are_rings_empty = false }, false },
		{ { .are_rings_empty = true }, true },
		{ { .are_rings_empty = true, .port_received = 1 }, true },
		{ { .are_rings_empty = true, .socket_received = 1, .port_received = 1 }, false },
		{ { true, .nic_can_hold_all = true }, false },
		{ { true, .nic_can_hold_all = true, .nic_missed = 1 }, true },
		{ { true, .nic_can_hold_all = true, .port_received = 1, .nic_missed = 1 }, false },
	};

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
		struct xdp_starvation_sample sample = cases[i].step;
		struct xdp_starvation s = { 0 };

		for (uint32_t n = 1; n <= 2 * XDP_STARVATION_SAMPLES; n++) {
			assert_int_equal(xdp_starvation_update(&s, &sample),
					 cases[i].is_starved && n >= XDP_STARVATION_SAMPLES);
			sample.socket_received += cases[i].step.socket_received;
			sample.port_received += cases[i].step.port_received;
			sample.nic_missed += cases[i].step.nic_missed;
		}
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(verdicts) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
