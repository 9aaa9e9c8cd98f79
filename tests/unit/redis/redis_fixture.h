/* SPDX-License-Identifier: Apache-2.0 */
/* A rig with two connected clients, which TEST() creates for each case. */
#ifndef CAIRN_TESTS_UNIT_REDIS_REDIS_FIXTURE_H
#define CAIRN_TESTS_UNIT_REDIS_REDIS_FIXTURE_H

#include <stdio.h>
#include <stdlib.h>

#include "tests/unit/redis/redis_talk.h"

#define MIB (1u << 20)

static struct rig *rig;
static struct rig_client a, b; /* at different gateways */
static struct rig_client far;  /* on another machine; a test opens it */

static inline int set_up(void **state)
{
	(void)state;
	rig = rig_new(1);
	rig_open(&a, rig, 0, CONNECTION_TRUSTED);
	rig_open(&b, rig, 1, CONNECTION_TRUSTED);
	return 0;
}

static inline int tear_down(void **state)
{
	(void)state;
	rig_close(&a);
	rig_close(&b);
	rig_close(&far);
	rig_free(rig);
	return 0;
}

/* Send an inline command `count` times in one write. It may contain %u for a serial number. */
static inline void repeat(struct rig_client *c, const char *format, uint32_t count)
{
	struct buffer all = { 0 };

	for (uint32_t i = 0; i < count; i++)
		buffer_printf(&all, format, i);
	assert_true(rig_send(c, buffer_text(&all)));
	buffer_free(&all);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

#endif
