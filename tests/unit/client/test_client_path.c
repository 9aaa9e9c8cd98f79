/* SPDX-License-Identifier: Apache-2.0 */
/* A client detects a path that silently drops large datagrams. The node answers no request. */
#include "tests/unit/client/client_rig.h"

#include <stdlib.h>

#include "dataplane/client/core/bundler.h"
#include "dataplane/client/core/core_priv.h"

static struct client_bundler bundler;

static void open_session(struct rig *r)
{
	uint8_t value[WIRE_OPEN_BYTES];
	struct wire_header h;
	struct wire_message m;

	rig_make(r, 16, 1, 0);
	client_bundler_init(&bundler, BUNDLE_TIMING);
	assert_int_equal(submit(r, WIRE_PUT, "k", 1), STATUS_OK);
	assert_true(pull(r));
	h = reply_header(r, r->session);
	m = opened(r, value, r->seen[0].id);
	m.prior = RELEASE_CURRENT;
	push(r, &h, &m);
}

static void answer_probe(struct rig *r, const struct client_datagram *d, struct bundle_control c)
{
	c.kind = BUNDLE_ANSWER;
	c.from = d->server;
	c.echo = c.token;
	client_bundler_input(&bundler, r->core, d->server, d->payload,
			     bundle_control_encode(&c, d->payload), r->now_ns);
}

/* Runs half of the request's timeout. Returns the limit that the last OPEN announced, or 0. */
static uint32_t run_path(struct rig *r, uint32_t carried_bytes)
{
	uint8_t payload[BUNDLE_BYTES_MAX];
	struct client_datagram d = { .payload = payload };
	struct bundle_control c;
	uint32_t announced = 0;

	for (uint32_t i = 0; i < TIMEOUT / RETRANSMIT / 2; i++) {
		while (client_bundler_output(&bundler, r->core, &d, 1, r->now_ns) != 0) {
			const uint8_t *message = payload + WIRE_HEADER_BYTES;

			if (d.bytes > carried_bytes)
				continue;
			if (bundle_control_decode(payload, d.bytes, &c))
				answer_probe(r, &d, c);
			else if (message[0] == WIRE_OPEN)
				announced =
					load_u16(message + WIRE_MESSAGE_BYTES + WIRE_OPEN_PAYLOAD);
		}
		tick(r, RETRANSMIT);
	}
	return announced;
}

static void a_narrow_path_limits_datagrams_for_ten_minutes(void **state)
{
	struct rig *r = *state;

	open_session(r);
	assert_int_equal(run_path(r, 1392), DATAGRAM_NARROW_BYTES);
	client_core_carries(r->core, 0, FRAME_PAYLOAD_MAX);
	assert_int_equal(datagram_max_bytes(r->core, 0), DATAGRAM_NARROW_BYTES);
	tick(r, 600 * 1000000000ull);
	client_core_carries(r->core, 0, FRAME_PAYLOAD_MAX);
	assert_int_equal(datagram_max_bytes(r->core, 0), FRAME_PAYLOAD_MAX);
}

static void a_slow_node_keeps_the_full_size(void **state)
{
	open_session(*state);
	(void)run_path(*state, FRAME_PAYLOAD_MAX);
	assert_int_equal(datagram_max_bytes(((struct rig *)*state)->core, 0), FRAME_PAYLOAD_MAX);
}

static void a_dead_node_keeps_the_full_size(void **state)
{
	open_session(*state);
	(void)run_path(*state, 0);
	assert_int_equal(datagram_max_bytes(((struct rig *)*state)->core, 0), FRAME_PAYLOAD_MAX);
}

static int set_up(void **state)
{
	*state = calloc(1, sizeof(struct rig));
	return *state ? 0 : -1;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_narrow_path_limits_datagrams_for_ten_minutes,
						set_up, rig_teardown),
		cmocka_unit_test_setup_teardown(a_slow_node_keeps_the_full_size, set_up,
						rig_teardown),
		cmocka_unit_test_setup_teardown(a_dead_node_keeps_the_full_size, set_up,
						rig_teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
