/* SPDX-License-Identifier: Apache-2.0 */
/* Down notices that arrive at the data port. */
#include "tests/unit/dataplane/service_rig.h"

#include "dataplane/service/notices.h"
#include "dataplane/worker_priv.h"

#define VICTIM 2u

static struct keyring keys, other_keys;

static int begin(void **state)
{
	(void)state;
	assert_non_null(crypto_portable());
	keys.node.credential = (struct credential) { .secret_count = 1, .secret = { { 1 } } };
	other_keys.node.credential = (struct credential) { .secret_count = 1, .secret = { { 2 } } };
	make_rig(3, 0, 1, false);
	for (uint8_t n = 0; n < 3; n++)
		rig.node[n].config.membership.life = membership_life(n);
	start_all(3);
	await(0x7);
	turn(100 * MS);
	return 0;
}

static int end(void **state)
{
	(void)state;
	end_rig();
	return 0;
}

static struct down_notice true_notice(void)
{
	const struct membership_node *node = &membership_state(service(0))->node[VICTIM];

	return (struct down_notice) { CLUSTER, node->disk_id, node->incarnation, VICTIM };
}

/* Returns whether node 0 then believes that the process has exited. */
static bool deliver_for(uint32_t instance_id, struct down_notice notice,
			const struct keyring *signer)
{
	const bool is_authentic = signer == &keys && instance_id == membership_life(VICTIM);
	uint8_t data[DOWN_NOTICE_SIGNED_BYTES];

	down_notice_encode(data, &notice);
	down_notice_sign_direct(data, instance_id, signer);
	assert_true(down_notice_is_signed(data, sizeof(data)));
	for (uint8_t n = 0; n < VICTIM; n++)
		assert_int_equal(notices_receive(&rig.node[n].worker[0]->service, &keys, data),
				 is_authentic);
	turn(TURN_NS);
	return membership_has_exited(service(0), VICTIM);
}

static bool deliver(struct down_notice notice, const struct keyring *signer)
{
	return deliver_for(membership_life(VICTIM), notice, signer);
}

static void true_notice_ends_the_wait(void **state)
{
	const struct down_notice notice = true_notice();

	(void)state;
	stop(VICTIM);
	assert_true(deliver(notice, &keys));
	assert_true(await(0x3) < rig.node[0].config.membership.lease_ns / 2);
	assert_int_equal(call(0, WIRE_PUT, "key", "value"), STATUS_OK);
}

static void false_notices_change_nothing(void **state)
{
	struct down_notice wrong[] = { true_notice(), true_notice(), true_notice() };

	(void)state;
	assert_false(deliver(true_notice(), &other_keys));
	assert_false(deliver_for(membership_life(77), true_notice(), &keys)); /* a clone */
	wrong[0].cluster++;
	wrong[1].disk_id ^= 1;
	wrong[2].incarnation++;
	for (size_t i = 0; i < ARRAY_LEN(wrong); i++)
		assert_false(deliver(wrong[i], &keys));
	turn(100 * MS);
	assert_true(settled(0x7));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(true_notice_ends_the_wait, begin, end),
		cmocka_unit_test_setup_teardown(false_notices_change_nothing, begin, end),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
