/* SPDX-License-Identifier: Apache-2.0 */
/* A Hermes join while a client creates and deletes keys in the chunk that is being copied. */
#include "replication/core/replica_common.h"
#include "tests/unit/replication/replica_rig.h"

#define KEYS	    29u /* more than one chunk */
#define CHURNED_KEY 0
#define SHADOW	    2
#define FETCHES_MAX 40u

static uint64_t request;

static void with_delta(struct replica_config *c)
{
	c->join_delta = true;
}

static void put(uint8_t key, const char *value)
{
	rig_put(0, key, ++request, value);
	rig_settle();
}

/* Starts the join of a node that has missed a write to `stale_key`. */
static void start_join(uint8_t stale_key)
{
	struct view v;

	request = 0;
	rig_adjust = with_delta;
	rig_views(3, 0x7);
	for (uint8_t key = 0; key < KEYS; key++)
		put(key, "old");
	v = *replica_view(rig_nodes[0].r);
	v.epoch++;
	v.recovered = 0;
	v.members = 0x3;
	rig_install(&v);
	put(stale_key, "new");
	rig_recover(SHADOW, 2);
	v.incarnation[SHADOW] = 2;
	v.since[SHADOW] = ++v.epoch;
	v.shadows = 1u << SHADOW;
	rig_install(&v);
	rig_tick(SHADOW, 1);
}

/* Creates the key, or deletes it and collects the donor's tombstone. */
static void churn(void)
{
	if (!rig_nodes[0].present[CHURNED_KEY]) {
		put(CHURNED_KEY, "job");
		return;
	}
	rig_do(0, WIRE_DEL, CHURNED_KEY, ++request, NULL, (struct op_ts) { 0, 0 });
	rig_settle();
	rig_holds(0, CHURNED_KEY, HERMES_VALID, rig_entry(1, CHURNED_KEY)->version, "");
	/* No message about the key is in flight, so the test need not wait for a grace period. */
	rig_nodes[0].r->floor = rig_entry(0, CHURNED_KEY)->version;
	rig_forget(0, CHURNED_KEY);
}

/* Changes the chunk before the shadow's next FETCH arrives, and delivers the response. */
static void fetch_after_churn(void)
{
	struct rig_packet *sent = rig_find(WIRE_FETCH, SHADOW, 0), fetch;

	if (!sent) {
		rig_tick(SHADOW, 1);
		return;
	}
	fetch = *sent;
	sent->used = false;
	churn();
	rig_give(&fetch);
	while (rig_find(WIRE_COPY, 0, SHADOW))
		rig_deliver(WIRE_COPY, 0, SHADOW);
	while (rig_find(WIRE_COPY_SESSION, 0, SHADOW))
		rig_deliver(WIRE_COPY_SESSION, 0, SHADOW);
	rig_deliver(WIRE_COPIED, 0, SHADOW);
	rig_durable(SHADOW);
}

/* The shadow used to request a bitmap of the chunk forever, and the donor to send new stubs. */
static void join_ends_if_the_chunk_changes_before_every_fetch(void **state)
{
	(void)state;
	for (uint8_t stale_key = 1; stale_key < KEYS; stale_key++) {
		start_join(stale_key);
		for (uint32_t i = 0; !replica_status(rig_nodes[SHADOW].r).joined; i++) {
			assert_in_range(i, 0, FETCHES_MAX);
			fetch_after_churn();
		}
		for (uint8_t key = 1; key < KEYS; key++)
			rig_holds(SHADOW, key, HERMES_VALID, rig_entry(0, key)->version,
				  key == stale_key ? "new" : "old");
		rig_free();
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(join_ends_if_the_chunk_changes_before_every_fetch),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
