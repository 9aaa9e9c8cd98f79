/* SPDX-License-Identifier: Apache-2.0 */
/* Keepalives on a direct cable. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "dataplane/port/cable.h"

#define TIMEOUT_NS 100u

static struct cable end[2];
static uint64_t now_ns;

/* Runs for two timeouts. `passes` is a bitmap of the ends whose frames arrive. */
static void run(bool carrier, uint32_t passes)
{
	uint8_t frame[FRAME_BYTES_MIN];

	for (uint32_t step = 0; step < 2 * TIMEOUT_NS; step++) {
		uint8_t i = step % 2;

		if (!cable_tick(&end[i], carrier, ++now_ns) || !(passes >> i & 1))
			continue;
		cable_keepalive(&end[i], (uint8_t[6]) { 2, i }, frame);
		assert_true(cable_receive(&end[1 - i], frame, sizeof(frame)));
	}
}

static void both_ends_notice_each_fault(void **state)
{
	static const struct {
		bool carrier;
		uint32_t passes;
		enum cable_health health;
	} steps[] = {
		{ true, 0, CABLE_DOWN }, { true, 3, CABLE_UP },	    { true, 1, CABLE_SILENT },
		{ true, 3, CABLE_UP },	 { true, 0, CABLE_SILENT }, { false, 0, CABLE_DOWN },
		{ true, 3, CABLE_UP },
	};

	(void)state;
	end[0] = (struct cable) { .config = { 1, 2, TIMEOUT_NS } };
	end[1] = (struct cable) { .config = { 2, 1, TIMEOUT_NS } };
	for (size_t i = 0; i < ARRAY_LEN(steps); i++) {
		run(steps[i].carrier, steps[i].passes);
		assert_int_equal(end[0].health, steps[i].health);
		assert_int_equal(end[1].health, steps[i].health);
	}
	assert_int_equal(end[0].far_mac, 0x0102);
	end[1].config.ip = 3;
	run(true, 3);
	assert_int_equal(end[0].health, CABLE_MISWIRED);
}

static void frames_are_routed_by_target(void **state)
{
	const struct frame_addr self = { .ip = 0x0a000001 }, peer = { .ip = 0x0a000002 };
	uint8_t frame[FRAME_BYTES_MIN];

	(void)state;
	assert_false(cable_receive(&end[0], frame, frame_arp_request(frame, &self, peer.ip)));
	assert_int_equal(cable_target(frame), peer.ip);
	assert_false(cable_receive(&end[0], frame, frame_udp_finish(frame, 0, &self, &peer)));
	assert_int_equal(cable_target(frame), peer.ip);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(both_ends_notice_each_fault),
		cmocka_unit_test(frames_are_routed_by_target),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
