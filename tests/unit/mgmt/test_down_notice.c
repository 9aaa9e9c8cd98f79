/* SPDX-License-Identifier: Apache-2.0 */
/* test_down_notice.c: what is said of a dataplane that ended, and what of it is believed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "mgmt/cairnd/cluster/down_notice.h"

#define CLUSTER 0xc0ffeeull

static const struct config_endpoint one = { .ip = 0x7f000001, .port = 7390 },
				    two = { .ip = 0x7f000002, .port = 7390 };

/* Node 0, which knows the cairnd of node 1, and not where that of node 2 is. */
static struct config config_of(void)
{
	struct config c = { .cluster_id = CLUSTER, .node_id = 0, .peer_count = 3 };

	c.control_listen = (struct config_endpoint) { .ip = 0x7f000009, .port = 7390 };
	c.peer[0] = (struct config_peer) { .id = 0, .control = c.control_listen };
	c.peer[1] = (struct config_peer) { .id = 1, .control = one };
	c.peer[2] = (struct config_peer) { .id = 2 };
	return c;
}

/* Node 1 lived as incarnation 4 when the view was made, and was heard as incarnation 5. */
static struct control_status status_of(void)
{
	struct control_status s = {
		.node = 0, .disk_id = 70, .incarnation = 3, .self = LIFE_KNOWN
	};

	s.state.revision = 9;
	for (uint8_t n = 0; n < 3; n++) {
		s.state.node[n] = (struct membership_node) { .want = WANT_DATA,
							     .disk_id = 70u + n,
							     .incarnation = 3u + n };
		s.peer[n].incarnation = n == 1 ? 5 : 3u + n;
	}
	return s;
}

static void any_damage_shows(void **state)
{
	const struct down_notice o = { CLUSTER, 71, 5, 1 };
	uint8_t data[DOWN_NOTICE_BYTES + 1] = { 0 };
	struct down_notice got = { 0 }, same = { 0 };

	(void)state;
	down_notice_encode(data, &o);
	assert_true(down_notice_decode(data, DOWN_NOTICE_BYTES, &got));
	assert_true(got.cluster == o.cluster && got.disk_id == o.disk_id &&
		    got.incarnation == o.incarnation && got.node == o.node);
	for (size_t bytes = 0; bytes <= DOWN_NOTICE_BYTES + 1; bytes++)
		assert_true(down_notice_decode(data, bytes, &same) == (bytes == DOWN_NOTICE_BYTES));
	same = (struct down_notice) { 0 };
	for (uint32_t bit = 0; bit < 8 * DOWN_NOTICE_BYTES; bit++) {
		data[bit / 8] ^= (uint8_t)(1u << bit % 8);
		assert_false(down_notice_decode(data, DOWN_NOTICE_BYTES, &same));
		data[bit / 8] ^= (uint8_t)(1u << bit % 8);
	}
	assert_true(same.incarnation == 0 && same.cluster == 0);
}

/* Whole, and yet no node, disk or incarnation there can be. */
static void what_cannot_be_is_refused(void **state)
{
	static const struct down_notice wrong[] = {
		{ CLUSTER, 71, 5, NODES_MAX },
		{ CLUSTER, 0, 5, 1 },
		{ CLUSTER, 71, 0, 1 },
		{ CLUSTER, 71, INCARNATION_MAX + 1, 1 },
	};
	uint8_t data[DOWN_NOTICE_BYTES];
	struct down_notice got;

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(wrong); i++) {
		down_notice_encode(data, &wrong[i]);
		assert_false(down_notice_decode(data, sizeof(data), &got));
	}
}

static void believes_what_it_can_know(void **state)
{
	const struct {
		struct down_notice o;
		struct config_endpoint source;
		enum down_notice_verdict verdict;
	} cases[] = {
		{ { CLUSTER, 71, 4, 1 }, one, DOWN_NOTICE_TAKEN },
		{ { CLUSTER, 71, 5, 1 }, one, DOWN_NOTICE_TAKEN },
		{ { CLUSTER, 71, 3, 1 }, one, DOWN_NOTICE_STALE },
		{ { CLUSTER, 71, 6, 1 }, one, DOWN_NOTICE_STALE }, /* it could not begin any more */
		{ { CLUSTER, 71, INCARNATION_MAX, 1 }, one, DOWN_NOTICE_STALE },
		{ { CLUSTER, 72, 5, 1 },
		  one,
		  DOWN_NOTICE_STRANGER }, /* its next disk begins anew */
		{ { CLUSTER + 1, 71, 5, 1 }, one, DOWN_NOTICE_FOREIGN },
		{ { CLUSTER, 71, 5, 1 }, two, DOWN_NOTICE_FOREIGN },
		{ { CLUSTER, 72, 5, 2 }, one, DOWN_NOTICE_FOREIGN }, /* node 1 of node 2 */
		{ { CLUSTER, 72, 5, 2 }, { .ip = 0, .port = 0 }, DOWN_NOTICE_FOREIGN },
		{ { CLUSTER, 70, 3, 0 },
		  { .ip = 0x7f000009, .port = 7390 },
		  DOWN_NOTICE_FOREIGN }, /* oneself */
		{ { CLUSTER, 73, 3, 3 }, one, DOWN_NOTICE_FOREIGN },
	};
	const struct config c = config_of();
	struct control_status s = status_of();

	(void)state;
	for (size_t i = 0; i < ARRAY_LEN(cases); i++)
		assert_int_equal(down_notice_judge(&c, &s, &cases[i].source, &cases[i].o),
				 cases[i].verdict);
	s.state.node[1].want = WANT_NONE;
	assert_int_equal(down_notice_judge(&c, &s, &one, &cases[0].o), DOWN_NOTICE_STRANGER);
	s.state.revision = 0;
	assert_int_equal(down_notice_judge(&c, &s, &one, &cases[0].o), DOWN_NOTICE_STRANGER);
}

static void speaks_of_its_own_only(void **state)
{
	const struct config c = config_of();
	struct control_status s = status_of();
	struct down_notice o = { 0 };

	(void)state;
	assert_true(down_notice_make(&c, &s, &o));
	assert_true(o.cluster == CLUSTER && o.disk_id == 70 && o.incarnation == 3 && o.node == 0);
	s.incarnation = 0; /* not recovered yet */
	assert_false(down_notice_make(&c, &s, &o));
	s = status_of();
	s.node = 1;
	assert_false(down_notice_make(&c, &s, &o));
	s = status_of();
	s.disk_id = 99; /* not the disk that the cluster agreed on */
	assert_false(down_notice_make(&c, &s, &o));
	s = status_of();
	s.state.revision = 0; /* never taken in */
	assert_false(down_notice_make(&c, &s, &o));
	/* The end of a clone is not the end of the node, whose incarnation it may have. */
	s = status_of();
	for (s.self = LIFE_ASKS; s.self <= LIFE_REFUSED; s.self++)
		assert_true(down_notice_make(&c, &s, &o) == (s.self == LIFE_KNOWN));
}

static void signature_is_required(void **state)
{
	static struct keyring sender, receiver;
	uint8_t data[DOWN_NOTICE_SIGNED_BYTES] = { 0 };

	(void)state;
	assert_non_null(crypto_portable());
	sender.node.credential =
		(struct credential) { .secret_count = 2, .secret = { { 2 }, { 1 } } };
	receiver.node.credential.secret_count = 1;
	down_notice_sign(data, &sender);
	assert_true(down_notice_is_authentic(data, DOWN_NOTICE_BYTES, &receiver));
	receiver.nodes_required = true;
	for (uint8_t secret = 0; secret <= 2; secret++) {
		receiver.node.credential.secret[0][0] = secret;
		for (size_t bytes = 0; bytes <= sizeof(data); bytes++)
			assert_int_equal(down_notice_is_authentic(data, bytes, &receiver),
					 secret != 0 && bytes == sizeof(data));
	}
	for (size_t i = 0; i < DOWN_NOTICE_BYTES; i++) {
		data[i] ^= 1;
		assert_false(down_notice_is_authentic(data, sizeof(data), &receiver));
		data[i] ^= 1;
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(any_damage_shows),
		cmocka_unit_test(what_cannot_be_is_refused),
		cmocka_unit_test(believes_what_it_can_know),
		cmocka_unit_test(speaks_of_its_own_only),
		cmocka_unit_test(signature_is_required),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
