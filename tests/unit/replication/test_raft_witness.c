/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A witness votes and cannot lead. So it must never hold more than those who can: nobody would win
 * an election any more.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "tests/unit/replication/raft_rig.h"

/*
 * One node has data, one witness votes, and leaves. The leader dies before its own disk has the
 * entry that says so: the conf of before is in force again, and needs the witness's vote.
 */
static void who_leaves_has_no_more(void **state)
{
	struct raft_conf both = { .voters = 0x03, .witnesses = 0x02 };
	struct raft_conf one = { .voters = 0x01 };

	(void)state;
	rig_start(2, &both);
	rig_pass(4 * ELECTION);
	rig_lead(0);
	rig_settle();
	assert_int_not_equal(rig_configure(0, one), 0);
	rig.node[0].slow_disk = true; /* the joint conf is on it, what follows is not */
	rig_settle();
	assert_int_equal(raft_conf(rig.node[0].raft)->voters_old, 0);
	rig_crash(0);
	rig.node[0].slow_disk = false;
	rig_restart(0);
	rig_run(20 * ELECTION);
	assert_int_equal(raft_role(rig.node[0].raft), RAFT_LEADER);
	assert_true(raft_ready(rig.node[0].raft));
	rig_end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(who_leaves_has_no_more),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
