/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Split-brain protection: disks are lost while all nodes are down, and their replacements are
 * formatted for a new cluster. A surviving node must never follow the empty cluster. With --sample,
 * the test tries every fourth combination of lost disks, engine and order.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "replication/membership/membership_priv.h"
#include "tests/unit/replication/membership_rig.h"

#define SECOND (1000 * RIG_MS)

enum order { OLD_FIRST, TOGETHER, NEW_FIRST };

struct disaster {
	uint8_t data, witnesses;
	uint8_t lost; /* bitmap */
	enum membership_engine engine;
	enum order order;
	bool is_long; /* the log was compacted, so recovery knows the committed state */
};

static bool is_sample;

static uint8_t all_of(const struct disaster *d)
{
	return (uint8_t)((1u << (d->data + d->witnesses)) - 1);
}

static uint8_t data_of(const struct disaster *d)
{
	return (uint8_t)((1u << d->data) - 1);
}

static void start(struct rig *r, uint8_t set)
{
	for (uint8_t n = 0; n < RIG_NODES; n++)
		if (set >> n & 1)
			rig_start(r, n);
}

static struct rig *served(const struct disaster *d)
{
	struct rig *r = rig_prepare(d->data, d->witnesses, d->engine);
	struct membership_command copies = { .verb = VERB_COPIES };

	r->lives = true;
	rig_found(r);
	assert_true(rig_until(r, rig_members, data_of(d), 8 * SECOND));
	for (uint32_t i = 0; d->is_long && i < 2 * MEMBERSHIP_COMPACT; i++) {
		copies.value = (uint8_t)(1 + i % 2);
		assert_int_equal(rig_command(r, 0, copies), COMMAND_DONE);
	}
	rig_run(r, 200 * RIG_MS);
	return r;
}

static struct rig *after_disk_loss(const struct disaster *d)
{
	struct rig *r = served(d);

	for (uint8_t n = 0; n < d->data + d->witnesses; n++)
		rig_kill(r, n);
	for (uint8_t n = 0; n < RIG_NODES; n++)
		if (d->lost >> n & 1)
			rig_format(r, n);
	return r;
}

static enum membership_apart apart(const struct rig *r, uint8_t node)
{
	uint8_t rivals;

	return membership_apart(r->node[node].service, &rivals);
}

/* Whether these nodes are members in their current incarnation. Dead nodes may be members too. */
static bool serve(struct rig *r, uint32_t set)
{
	for (uint8_t n = 0; n < RIG_NODES; n++)
		if ((set >> n & 1) && (!(r->node[n].view.members >> n & 1) ||
				       r->node[n].view.incarnation[n] != r->node[n].incarnation))
			return false;
	return true;
}

/* Checks that the reformatted nodes have not bootstrapped and are in no view. */
static void check_refused(const struct rig *r, const struct disaster *d)
{
	for (uint8_t n = 0; n < d->data + d->witnesses; n++)
		if (d->lost >> n & 1)
			assert_int_equal(r->node[n].view.epoch, 0);
}

/* Checks that no old disk has joined a view since its restart, and that each reports why. */
static void check_kept(const struct rig *r, const struct disaster *d)
{
	for (uint8_t n = 0; n < d->data + d->witnesses; n++) {
		if (d->lost >> n & 1)
			continue;
		assert_int_equal(r->node[n].view.epoch, 0);
		assert_int_equal(r->node[n].incarnation, 2);
		assert_false(r->node[n].forgot);
		assert_int_equal(apart(r, n), APART_KEEPS);
	}
}

static void try_disaster(const struct disaster *d)
{
	uint8_t all = all_of(d), old = all & (uint8_t)~d->lost;
	bool resumes = raft_is_majority(old, all);
	bool bootstraps = d->order == NEW_FIRST && raft_is_majority(d->lost, all);
	struct rig *r = after_disk_loss(d);

	if (d->order == OLD_FIRST)
		start(r, old);
	if (d->order == NEW_FIRST)
		start(r, d->lost);
	if (bootstraps)
		rig_skip_founders(r, (uint8_t)__builtin_ctz(d->lost));
	if (d->order != TOGETHER)
		rig_run(r, 3 * SECOND);
	start(r, d->order == OLD_FIRST ? d->lost : d->order == NEW_FIRST ? old : all);
	if (resumes) {
		assert_true(rig_until(r, serve, old & data_of(d), 8 * SECOND));
		rig_run(r, 2 * SECOND);
		assert_true(serve(r, old & data_of(d)));
		check_refused(r, d);
		rig_destroy(r);
		return;
	}
	rig_run(r, 4 * SECOND);
	check_kept(r, d);
	for (uint8_t n = 0; n < d->data + d->witnesses; n++) {
		if (!(d->lost >> n & 1))
			continue;
		assert_int_equal(r->node[n].view.epoch != 0, bootstraps);
		/* Nodes without a majority remove no peer. */
		assert_true(bootstraps || membership_state(r->node[n].service)->revision == 1);
		assert_int_equal(apart(r, n), bootstraps ? APART_LEADS : APART_WAITS);
	}
	rig_destroy(r);
}

/*
 * With three nodes, any may be lost. With more, only the first or the last ones, which may
 * be witnesses.
 */
static bool is_tried(uint8_t lost, uint8_t all)
{
	uint8_t left = all & (uint8_t)~lost;

	return all <= 7 || (lost & (lost + 1u)) == 0 || (left & (left + 1u)) == 0;
}

static void try_sizes(uint8_t data, uint8_t witnesses)
{
	uint8_t all = (uint8_t)((1u << (data + witnesses)) - 1);

	for (uint32_t i = 0; i < (all <= 7 ? 12 : 6); i++)
		for (uint8_t lost = 1; lost < all; lost++) {
			struct disaster d = {
				.data = data,
				.witnesses = witnesses,
				.lost = lost,
				.engine = i % 2 ? ENGINE_RAFT : ENGINE_HERMES,
				.order = (enum order)(i / 2 % 3),
				.is_long = i >= 6,
			};

			if (is_sample && (i + lost) % 4 != 0)
				continue;
			/* Without a disk that has data there is nothing to keep. */
			if (is_tried(lost, all) && (all & ~lost & data_of(&d)) != 0)
				try_disaster(&d);
		}
}

static void three_nodes(void **state)
{
	(void)state;
	try_sizes(3, 0);
}

static void four_nodes(void **state)
{
	(void)state;
	try_sizes(4, 0);
}

static void five_nodes(void **state)
{
	(void)state;
	try_sizes(5, 0);
}

static void with_a_witness(void **state)
{
	(void)state;
	try_sizes(2, 1);
	try_sizes(4, 1);
}

/* ---- survivors that kept running or were partitioned ----------------------------------------- */

/* Whether exactly these nodes are members. Another node may have a view of its own. */
static bool members_are(struct rig *r, uint32_t set)
{
	for (uint8_t n = 0; n < RIG_NODES; n++)
		if ((set >> n & 1) && r->node[n].view.members != set)
			return false;
	return true;
}

static const struct disaster two_of_three = { .data = 3, .lost = 6 };

/* The survivor never stopped, so its identity is already confirmed, and it reports that. */
static void survivor_never_stopped(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 4; i++) {
		struct disaster d = two_of_three;
		struct rig *r;

		d.engine = i % 2 ? ENGINE_RAFT : ENGINE_HERMES;
		d.is_long = i >= 2;
		r = served(&d);
		for (uint8_t n = 1; n < 3; n++) {
			rig_kill(r, n);
			rig_format(r, n);
			rig_run(r, 100 * RIG_MS);
			rig_start(r, n);
		}
		rig_run(r, 4 * SECOND);
		assert_int_equal(r->node[0].incarnation, 1);
		assert_int_equal(apart(r, 0), APART_KEEPS);
		for (uint8_t n = 1; n < 3; n++) {
			assert_int_equal(r->node[n].view.epoch, 0);
			assert_int_equal(apart(r, n), APART_WAITS);
		}
		rig_destroy(r);
	}
}

/* The survivor is partitioned until the reformatted nodes have bootstrapped. */
static void survivor_was_partitioned(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 4; i++) {
		struct disaster d = two_of_three;
		struct rig *r;
		uint32_t epoch;

		d.engine = i % 2 ? ENGINE_RAFT : ENGINE_HERMES;
		d.is_long = i >= 2;
		r = served(&d);
		rig_isolate(r, 0, true);
		for (uint8_t n = 1; n < 3; n++) {
			rig_kill(r, n);
			rig_format(r, n);
		}
		start(r, 6);
		rig_skip_founders(r, 1);
		assert_true(rig_until(r, members_are, 6, 4 * SECOND));
		rig_run(r, SECOND);
		epoch = r->node[0].view.epoch;
		rig_isolate(r, 0, false);
		rig_run(r, 4 * SECOND);
		assert_int_equal(r->node[0].incarnation, 1);
		assert_int_equal(r->node[0].view.epoch, epoch);
		assert_int_equal(apart(r, 0), APART_KEEPS);
		assert_true(members_are(r, 6));
		assert_int_equal(membership_state(r->node[1].service)->node[0].disk_id, 0);
		for (uint8_t n = 1; n < 3; n++)
			assert_int_equal(apart(r, n), APART_LEADS);
		rig_destroy(r);
	}
}

/*
 * The new cluster has removed or reassigned the survivor's ID. That does not apply to the
 * survivor's own cluster, so the survivor must not report that its disk may be erased.
 */
static void survivor_is_not_dismissed(void **state)
{
	const struct membership_command removal = { .verb = VERB_REMOVE, .node = 0 };
	struct membership_command add = { .verb = VERB_ADD, .want = WANT_DATA, .name = "n" };

	(void)state;
	for (uint32_t i = 0; i < 8; i++) {
		struct disaster d = two_of_three;
		struct rig *r;
		struct rig_node old;

		d.engine = i % 2 ? ENGINE_RAFT : ENGINE_HERMES;
		d.is_long = i / 2 % 2;
		r = after_disk_loss(&d);
		start(r, 6);
		rig_skip_founders(r, 1);
		assert_true(rig_until(r, members_are, 6, 4 * SECOND));
		assert_int_equal(rig_command(r, 1, removal), COMMAND_DONE);
		rig_run(r, SECOND);
		if (i >= 4) {
			old = r->node[0];
			r->node[0].record = NULL;
			r->node[0].mem = NULL;
			rig_new_disk(r, 0);
			rig_start(r, 0);
			add.ip = r->node[0].ip;
			assert_int_equal(rig_command(r, 1, add), COMMAND_DONE);
			assert_true(rig_until(r, members_are, 7, 8 * SECOND));
			rig_kill(r, 0);
			free(r->node[0].record);
			free(r->node[0].mem);
			r->node[0] = old;
		}
		start(r, 1);
		rig_run(r, 4 * SECOND);
		assert_int_equal(r->node[0].view.epoch, 0);
		assert_int_equal(r->node[0].incarnation, 2);
		assert_int_equal(apart(r, 0), APART_KEEPS);
		rig_destroy(r);
	}
}

/*
 * Node 2 has never started, and node 1 is reformatted. The empty disks give node 0 no majority,
 * and form a second cluster only if an operator overrides their wait.
 */
static void third_node_never_started(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 8; i++) {
		struct rig *r = rig_prepare(3, 0, i % 2 ? ENGINE_RAFT : ENGINE_HERMES);
		bool first = i / 2 % 2;

		r->lives = true;
		rig_start(r, 0);
		rig_start(r, 1);
		rig_skip_founders(r, 1);
		assert_true(rig_until(r, members_are, 3, 8 * SECOND));
		rig_run(r, SECOND);
		rig_kill(r, 0);
		rig_kill(r, 1);
		rig_format(r, 1);
		if (!first) {
			start(r, 6);
			rig_skip_founders(r, 1);
			assert_true(rig_until(r, members_are, 6, 8 * SECOND));
			rig_run(r, SECOND);
		}
		start(r, first ? 7 : 1);
		rig_run(r, 8 * SECOND);
		if (first) {
			assert_int_equal(membership_self(r->node[0].service), LIFE_ASKS);
			assert_int_equal(r->node[2].view.epoch, 0);
			assert_int_equal(r->node[1].view.epoch, 0);
		} else {
			assert_true(members_are(r, 6));
			assert_int_equal(r->node[0].view.epoch, 0);
			assert_int_equal(r->node[0].incarnation, 2);
			assert_int_equal(apart(r, 0), APART_KEEPS);
			assert_int_equal(apart(r, 1), APART_LEADS);
		}
		rig_destroy(r);
	}
}

/* To discard the old data, the operator formats that disk to join the new cluster. */
static void old_data_is_discarded(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 8; i++) {
		struct disaster d = two_of_three;
		struct rig *r;

		d.engine = i % 2 ? ENGINE_RAFT : ENGINE_HERMES;
		r = after_disk_loss(&d);
		start(r, i / 2 % 2 ? 7 : 6);
		rig_run(r, 3 * SECOND);
		if (i / 2 % 2 == 0)
			start(r, 1);
		rig_run(r, 3 * SECOND);
		rig_kill(r, 0);
		if (i >= 4)
			rig_format(r, 0);
		else
			rig_new_disk(r, 0);
		rig_start(r, 0);
		assert_true(rig_until(r, members_are, 7, 8 * SECOND));
		rig_run(r, 2 * SECOND);
		for (uint8_t n = 0; n < 3; n++)
			assert_int_equal(apart(r, n), APART_NOT);
		rig_destroy(r);
	}
}

/*
 * The survivor was added later. The reformatted nodes have the initial configuration, which lacks
 * its ID.
 */
static void survivor_was_added_later(void **state)
{
	const struct membership_command add = {
		.verb = VERB_ADD, .node = 3, .want = WANT_DATA, .ip = 0x0a000004, .name = "d"
	};

	(void)state;
	for (uint32_t i = 0; i < 8; i++) {
		struct disaster d = { .data = 3, .lost = 7, .is_long = i / 2 % 2 };
		struct rig *r;

		d.engine = i % 2 ? ENGINE_RAFT : ENGINE_HERMES;
		r = served(&d);
		rig_new_disk(r, 3);
		rig_start(r, 3);
		assert_int_equal(rig_command(r, 0, add), COMMAND_DONE);
		assert_true(rig_until(r, serve, 15, 8 * SECOND));
		rig_run(r, SECOND);
		for (uint8_t n = 0; n < 4; n++)
			rig_kill(r, n);
		for (uint8_t n = 0; n < 3; n++)
			rig_format(r, n);
		start(r, i < 4 ? 15 : 7);
		rig_run(r, 3 * SECOND);
		if (i >= 4)
			rig_start(r, 3);
		rig_run(r, 3 * SECOND);
		assert_int_equal(r->node[3].view.epoch, 0);
		assert_int_equal(apart(r, 3), APART_KEEPS);
		for (uint8_t n = 0; n < 3; n++)
			assert_int_equal(apart(r, n), i < 4 ? APART_WAITS : APART_LEADS);
		rig_destroy(r);
	}
}

/* Delivers one node's committed state to another node, as a late response. */
static void deliver_state(struct rig *r, uint8_t from, uint8_t to)
{
	static uint8_t bytes[MEMBERSHIP_GRANT_MAX];
	struct membership_grant g = { .flags = GRANT_STATE };
	struct raft_message m = { .type = MEMBERSHIP_GRANT, .payload = bytes };
	struct membership_event ev = { .kind = MEMBERSHIP_EVENT_MESSAGE,
				       .from = from,
				       .incarnation = r->node[from].incarnation,
				       .disk_id = r->node[from].disk_id,
				       .now_ns = r->now_ns,
				       .persist_seq_next = r->node[to].seq_next,
				       .message = &m };
	struct membership_actions a;

	g.conf = *raft_conf(membership_raft(r->node[from].service));
	g.state = *membership_state(r->node[from].service);
	m.payload_bytes = (uint16_t)membership_grant_encode(bytes, &g);
	membership_step(r->node[to].service, &ev, &a);
}

/*
 * Two of three nodes were removed, by an operator or by unsafe recovery, and then formatted with
 * the initial configuration. The third must keep serving alone, and must not mistake their state,
 * which has a higher revision, for a state of its own cluster.
 */
static void survivor_was_alone(void **state)
{
	const struct disaster d = { .data = 3 };
	struct membership_command removal = { .verb = VERB_REMOVE, .flags = COMMAND_FORCE };
	struct membership_command copies = { .verb = VERB_COPIES };
	struct rig *r = served(&d);

	(void)state;
	for (removal.node = 1; removal.node < 3; removal.node++) {
		assert_int_equal(rig_command(r, 0, removal), COMMAND_DONE);
		rig_run(r, SECOND);
	}
	assert_true(members_are(r, 1));
	for (uint8_t n = 0; n < 3; n++)
		rig_kill(r, n);
	rig_format(r, 1);
	rig_format(r, 2);
	r->several = true;
	start(r, 6);
	rig_skip_founders(r, 1);
	assert_true(rig_until(r, members_are, 6, 4 * SECOND));
	for (uint32_t i = 0; i < 50; i++) {
		copies.value = (uint8_t)(1 + i % 2);
		assert_int_equal(rig_command(r, 1, copies), COMMAND_DONE);
	}
	start(r, 1);
	assert_true(rig_until(r, members_are, 1, 4 * SECOND));
	assert_true(membership_state(r->node[0].service)->revision <
		    membership_state(r->node[1].service)->revision);
	deliver_state(r, 1, 0);
	assert_int_equal(membership_state(r->node[0].service)->members, 1);
	rig_run(r, 2 * SECOND);
	assert_true(members_are(r, 1));
	assert_true(members_are(r, 6));
	rig_destroy(r);
}

/* The old disk never returns. The new nodes wait for it until they are restarted. */
static void old_disk_is_gone(void **state)
{
	struct disaster d = two_of_three;
	struct rig *r = after_disk_loss(&d);

	(void)state;
	start(r, 7);
	rig_run(r, 2 * SECOND);
	rig_kill(r, 0);
	rig_run(r, 10 * SECOND);
	for (uint8_t n = 1; n < 3; n++) {
		assert_int_equal(apart(r, n), APART_WAITS);
		rig_kill(r, n);
		rig_start(r, n);
		rig_run(r, SECOND);
	}
	rig_skip_founders(r, 1);
	assert_true(rig_until(r, members_are, 6, 4 * SECOND));
	rig_destroy(r);
}

/* ---- cases that are not a split brain -------------------------------------------------------- */

/* Nodes that are formatted to join report no cluster, so they are not taken for a second one. */
static void joiners_are_no_cluster(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 2; i++) {
		struct disaster d = two_of_three;
		struct rig *r;

		d.is_long = i != 0;
		r = served(&d);
		for (uint8_t n = 0; n < 3; n++)
			rig_kill(r, n);
		rig_new_disk(r, 1);
		rig_new_disk(r, 2);
		start(r, 7);
		rig_run(r, 4 * SECOND);
		for (uint8_t n = 0; n < 3; n++) {
			assert_int_equal(apart(r, n), APART_NOT);
			assert_int_equal(r->node[n].view.epoch, 0);
		}
		rig_destroy(r);
	}
}

/* One disk is reformatted while its peers serve. It gets its node ID without another format. */
static void operator_adds_reformatted_node(void **state)
{
	const struct membership_command removal = { .verb = VERB_REMOVE, .node = 2 };
	struct membership_command add = {
		.verb = VERB_ADD, .node = 2, .want = WANT_DATA, .name = "n"
	};

	(void)state;
	for (uint32_t i = 0; i < 4; i++) {
		struct disaster d = { .data = 3, .lost = 4, .is_long = i >= 2 };
		struct rig *r;

		d.engine = i % 2 ? ENGINE_RAFT : ENGINE_HERMES;
		r = after_disk_loss(&d);
		start(r, 7);
		assert_true(rig_until(r, serve, 3, 8 * SECOND));
		rig_run(r, SECOND);
		assert_int_equal(apart(r, 0), APART_NOT);
		assert_int_equal(rig_command(r, 0, removal), COMMAND_DONE);
		rig_run(r, SECOND);
		add.ip = r->node[2].ip;
		assert_int_equal(rig_command(r, 0, add), COMMAND_DONE);
		assert_true(rig_until(r, serve, 7, 8 * SECOND));
		rig_destroy(r);
	}
}

/*
 * A disk is replaced, and then a node is lost while all are down. One survivor knows the other's
 * new disk only from log entries that it does not know to be committed. It must accept that disk,
 * or there is no majority.
 */
static void replaced_and_one_is_lost(void **state)
{
	const struct membership_command removal = { .verb = VERB_REMOVE };
	struct membership_command add = { .verb = VERB_ADD, .want = WANT_DATA, .name = "n" };

	(void)state;
	for (uint32_t i = 0; i < 4; i++) {
		struct disaster d = { .data = 3, .is_long = i >= 2 };
		struct membership_state before, after;
		struct membership *one;
		struct rig *r;

		d.engine = i % 2 ? ENGINE_RAFT : ENGINE_HERMES;
		r = served(&d);
		before = *membership_state(r->node[1].service);
		assert_int_equal(rig_command(r, 1, removal), COMMAND_DONE);
		rig_run(r, SECOND);
		rig_kill(r, 0);
		rig_new_disk(r, 0);
		rig_start(r, 0);
		add.ip = r->node[0].ip;
		assert_int_equal(rig_command(r, 1, add), COMMAND_DONE);
		assert_true(rig_until(r, serve, 7, 8 * SECOND));
		rig_run(r, SECOND);
		for (uint8_t n = 0; n < 3; n++)
			rig_kill(r, n);
		start(r, 3);
		one = r->node[1].service;
		after = one->agreed;
		one->agreed = before;
		assert_int_equal(membership_disk_id_of(one, 0), r->node[0].disk_id);
		one->agreed = after;
		assert_true(rig_until(r, serve, 3, 8 * SECOND));
		rig_destroy(r);
	}
}

/*
 * One of five nodes is down while a disk is replaced. Then power fails, and two disks are lost. The
 * survivors are a majority, but the node that was down knows only the former disk. It must learn of
 * the new one from the third survivor, which does not know what has committed either.
 */
static void replaced_while_one_was_down(void **state)
{
	struct membership_command add = { .verb = VERB_ADD, .want = WANT_DATA, .name = "n" };
	const struct membership_command removal = { .verb = VERB_REMOVE };

	(void)state;
	for (uint32_t i = 0; i < 4; i++) {
		struct disaster d = { .data = 5, .is_long = i >= 2 };
		struct rig *r;

		d.engine = i % 2 ? ENGINE_RAFT : ENGINE_HERMES;
		r = served(&d);
		rig_kill(r, 1);
		rig_run(r, SECOND);
		assert_int_equal(rig_command(r, 2, removal), COMMAND_DONE);
		rig_run(r, SECOND);
		rig_kill(r, 0);
		rig_new_disk(r, 0);
		rig_start(r, 0);
		add.ip = r->node[0].ip;
		assert_int_equal(rig_command(r, 2, add), COMMAND_DONE);
		assert_true(rig_until(r, serve, 1 | 4 | 8 | 16, 8 * SECOND));
		rig_run(r, SECOND);
		for (uint8_t n = 0; n < 5; n++)
			if (n != 1)
				rig_kill(r, n);
		start(r, 7);
		assert_true(rig_until(r, serve, 7, 8 * SECOND));
		rig_destroy(r);
	}
}

/*
 * A witness is replaced, and the last log entry registers its disk. A removed machine starts again,
 * and then power fails. The new witness must not mistake the removed disk for an earlier cluster's
 * and wait forever.
 */
static void removed_disk_runs_again(void **state)
{
	struct membership_command add = { .verb = VERB_ADD, .node = 2, .want = WANT_WITNESS };
	struct membership_command removal = { .verb = VERB_REMOVE, .node = 1 };

	(void)state;
	for (uint32_t i = 0; i < 2; i++) {
		struct disaster d = { .data = 2, .witnesses = 1 };
		struct rig *r;

		d.engine = i % 2 ? ENGINE_RAFT : ENGINE_HERMES;
		r = served(&d);
		rig_kill(r, 1);
		rig_run(r, SECOND);
		removal.flags = COMMAND_FORCE;
		for (removal.node = 1; removal.node < 3; removal.node++) {
			assert_int_equal(rig_command(r, 0, removal), COMMAND_DONE);
			rig_run(r, SECOND);
		}
		rig_kill(r, 2);
		rig_start(r, 1);
		rig_new_disk(r, 2);
		rig_start(r, 2);
		add.ip = r->node[2].ip;
		assert_int_equal(rig_command(r, 0, add), COMMAND_DONE);
		rig_run(r, 2 * SECOND);
		rig_kill(r, 0);
		rig_kill(r, 2);
		start(r, 1 | 4);
		assert_true(rig_until(r, serve, 1, 8 * SECOND));
		rig_destroy(r);
	}
}

/*
 * Initial members that run an earlier release accept every identity probe. Their acceptance does
 * not count for a node whose cluster has registered other disks under their IDs.
 */
static void earlier_release_vouches(void **state)
{
	struct disaster d = two_of_three;
	static uint8_t bytes[MEMBERSHIP_ANSWER_BYTES];
	struct raft_message m = { .type = MEMBERSHIP_VERDICT,
				  .payload = bytes,
				  .payload_bytes = sizeof(bytes) };
	struct membership_event ev = { .kind = MEMBERSHIP_EVENT_MESSAGE,
				       .incarnation = 1,
				       .message = &m };
	struct membership_actions a;
	struct rig *r = after_disk_loss(&d);

	(void)state;
	start(r, 1);
	for (uint32_t i = 0; i < 200; i++) {
		rig_run(r, RIG_MS);
		store_u32(bytes, r->node[0].life);
		raft_conf_encode(bytes + 16, &(struct raft_conf) { .voters = 7 });
		bytes[20] = VERDICT_WELL;
		bytes[21] = 1;
		store_u32(bytes + 24, i + 1);
		ev.from = (uint8_t)(1 + i % 2);
		ev.disk_id = r->node[ev.from].disk_id;
		ev.now_ns = r->now_ns;
		ev.persist_seq_next = r->node[0].seq_next;
		membership_step(r->node[0].service, &ev, &a);
		assert_int_equal(membership_self(r->node[0].service), LIFE_ASKS);
	}
	assert_int_equal(apart(r, 0), APART_KEEPS);
	rig_destroy(r);
}

/* A node that has never been in a view returns after the disks of its peers were replaced. */
static void peers_were_replaced_before_its_first_view(void **state)
{
	struct membership_command drain = { .verb = VERB_DRAIN, .node = 3 };
	struct membership_command copies = { .verb = VERB_COPIES, .value = 1 };
	struct membership_command remove = { .verb = VERB_REMOVE, .flags = COMMAND_FORCE };
	struct disaster d = { .data = 3, .engine = ENGINE_RAFT };
	struct rig *r = served(&d);

	(void)state;
	assert_int_equal(rig_command(r, 0, rig_add_command(3, WANT_DATA)), COMMAND_DONE);
	assert_int_equal(rig_command(r, 0, drain), COMMAND_DONE);
	rig_new_disk(r, 3);
	rig_start(r, 3);
	rig_run(r, SECOND);
	/* A later state shows that the one which names its disk has committed. */
	assert_int_equal(rig_command(r, 0, copies), COMMAND_DONE);
	rig_run(r, SECOND);
	rig_kill(r, 3);
	for (remove.node = 1; remove.node < 3; remove.node++) {
		assert_int_equal(rig_command(r, 0, remove), COMMAND_DONE);
		rig_run(r, SECOND);
		rig_kill(r, remove.node);
		rig_new_disk(r, remove.node);
		rig_start(r, remove.node);
		assert_int_equal(rig_command(r, 0, rig_add_command(remove.node, WANT_DATA)),
				 COMMAND_DONE);
		assert_true(rig_until(r, rig_members, 0x7, 8 * SECOND));
	}
	rig_start(r, 3);
	rig_run(r, 2 * SECOND);
	assert_int_equal(membership_self(r->node[3].service), LIFE_KNOWN);
	assert_int_equal(apart(r, 3), APART_NOT);
	assert_int_equal(membership_state(r->node[3].service)->revision, rig_newest(r)->revision);
	rig_destroy(r);
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(three_nodes),
		cmocka_unit_test(four_nodes),
		cmocka_unit_test(five_nodes),
		cmocka_unit_test(with_a_witness),
		cmocka_unit_test(survivor_never_stopped),
		cmocka_unit_test(survivor_was_partitioned),
		cmocka_unit_test(survivor_is_not_dismissed),
		cmocka_unit_test(third_node_never_started),
		cmocka_unit_test(survivor_was_added_later),
		cmocka_unit_test(old_data_is_discarded),
		cmocka_unit_test(survivor_was_alone),
		cmocka_unit_test(old_disk_is_gone),
		cmocka_unit_test(joiners_are_no_cluster),
		cmocka_unit_test(operator_adds_reformatted_node),
		cmocka_unit_test(replaced_and_one_is_lost),
		cmocka_unit_test(replaced_while_one_was_down),
		cmocka_unit_test(removed_disk_runs_again),
		cmocka_unit_test(earlier_release_vouches),
		cmocka_unit_test(peers_were_replaced_before_its_first_view),
	};

	is_sample = argc == 2 && strcmp(argv[1], "--sample") == 0;
	return cmocka_run_group_tests(tests, NULL, NULL);
}
