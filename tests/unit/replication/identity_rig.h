/* SPDX-License-Identifier: Apache-2.0 */
/* Helpers for the tests in which a starting node asks the voters to confirm its identity. */
#ifndef CAIRN_TESTS_UNIT_REPLICATION_IDENTITY_RIG_H
#define CAIRN_TESTS_UNIT_REPLICATION_IDENTITY_RIG_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/unit/replication/membership_rig.h"

#define SECOND (1000 * RIG_MS)

static inline struct rig *served(uint32_t data, enum membership_engine engine)
{
	struct rig *r = rig_prepare(data, 0, engine);

	r->lives = true;
	rig_found(r);
	assert_true(rig_until(r, rig_members, (1u << data) - 1, 4 * SECOND));
	rig_run(r, 200 * RIG_MS);
	return r;
}

static inline enum membership_self self(const struct rig *r, uint8_t node)
{
	return membership_self(r->node[node].service);
}

/* Restarts one of three nodes. Its log grows, so earlier copies of its disk become stale. */
static inline void again(struct rig *r, uint8_t node)
{
	rig_kill(r, node);
	rig_start(r, node);
	assert_true(rig_until(r, rig_members, 7, 4 * SECOND));
	rig_run(r, 100 * RIG_MS);
}

static inline struct membership_command add(const struct rig *r, uint8_t node)
{
	return (struct membership_command) {
		.verb = VERB_ADD,
		.node = node,
		.want = WANT_DATA,
		.ip = r->node[node].ip,
		.name = { (char)('a' + node) },
	};
}

#endif
