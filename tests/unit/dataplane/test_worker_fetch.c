/* SPDX-License-Identifier: Apache-2.0 */
/* Tests from which peer a worker fetches a large value. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "dataplane/large/large_priv.h"
#include "dataplane/worker_priv.h"
#include "tests/unit/dataplane/worker_rig.h"

/* Returns the node that node 0 fetches a body from, after `node` has referred to it. */
static uint8_t source_after(uint8_t node)
{
	const struct wire_header h = { .kind = WIRE_PEER, .from = node };
	const struct frame_info info = { .source = rig_addr(node, 0) };
	const struct reference r = { .bytes = 5000, .name = { 16, writer_make(2, 1) } };
	struct large *l = &rig.node[0].worker->large;

	assert_false(large_ensure(l, &info, &h, &r, 0));
	return transfer_of(l, r.name)->from;
}

static void a_live_peer_replaces_a_failed_source(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 2; i++) {
		rig_engine = i ? ENGINE_RAFT : ENGINE_HERMES;
		rig_make(3, 1);
		for (uint8_t n = 0; n < 3; n++)
			rig_start(n);
		rig_serve();
		rig_turn(100000000);
		rig_stop(2);
		assert_int_equal(source_after(2), 2);
		assert_int_equal(source_after(1), 2);
		rig_turn(600000000); /* below the idle timeout */
		assert_int_equal(source_after(1), 1);
		assert_int_equal(source_after(2), 1);
		rig_turn(1000000); /* sends the pending request */
		rig_end();
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_live_peer_replaces_a_failed_source),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
