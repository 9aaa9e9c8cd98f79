/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The view service: nodes that come back with another address, alone or all of them, on the disks
 * they had; clones of disks that speak from elsewhere; what nodes are called.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "replication/membership/membership_priv.h"
#include "tests/unit/replication/membership_rig.h"

#define SECOND (1000 * RIG_MS)
#define MOVED  0x0a580001u /* another subnet */

static struct rig *served(uint32_t data, uint32_t witnesses, enum membership_engine engine)
{
	struct rig *r = rig_create(data, witnesses, engine);

	assert_true(rig_until(r, rig_members, (1u << data) - 1, 2 * SECOND));
	rig_run(r, SECOND);
	return r;
}

static bool is_agreed(struct rig *r, uint32_t node)
{
	return rig_newest(r)->node[node].ip == r->node[node].ip;
}

/* Whoever moves, the leader too, is heard, let in, and written down. */
static void one_node_moves(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 8; i++) {
		enum membership_engine engine = i & 4 ? ENGINE_RAFT : ENGINE_HERMES;
		struct rig *r = served(3, 1, engine);
		uint8_t node = i & 3;
		uint32_t moves = 0;

		rig_kill(r, node);
		rig_run(r, SECOND);
		r->node[node].ip = MOVED + node;
		rig_start(r, node);
		rig_run(r, RIG_MS);
		assert_int_equal(r->node[node].notes[NOTE_MOVED], 1); /* it knows it itself */
		assert_true(rig_until(r, is_agreed, node, 3 * SECOND));
		assert_true(rig_until(r, rig_members, 7, 3 * SECOND));
		for (uint8_t n = 0; n < 4; n++)
			moves += r->node[n].notes[NOTE_MOVED];
		assert_int_not_equal(moves, 1);
		rig_run(r, SECOND);
		for (uint8_t n = 0; n < 4; n++)
			if (n != node)
				assert_int_equal(membership_ip(r->node[n].service, node),
						 MOVED + node);
		rig_destroy(r);
	}
}

static bool goes_on(struct rig *r, uint32_t epoch)
{
	return rig_newest(r)->epoch > epoch;
}

/* Nobody hears anybody at the old addresses: what the configurations say is tried. */
static void all_move(enum membership_engine engine, uint32_t nodes, bool one_by_one)
{
	struct rig *r = served(nodes, 0, engine);
	uint32_t epoch = rig_newest(r)->epoch;

	for (uint8_t n = 0; n < nodes; n++)
		rig_kill(r, n);
	for (uint8_t n = 0; n < nodes; n++) {
		r->node[n].ip = MOVED + n;
		for (uint8_t i = 0; i < nodes; i++)
			r->node[i].file[n] = MOVED + n;
	}
	for (uint8_t n = 0; n < nodes; n++) {
		rig_start(r, n);
		rig_run(r, one_by_one ? SECOND : 0);
	}
	assert_true(rig_until(r, goes_on, epoch, 5 * SECOND)); /* the same cluster */
	assert_true(rig_until(r, rig_members, (1u << nodes) - 1, 5 * SECOND));
	for (uint8_t n = 0; n < nodes; n++)
		assert_true(rig_until(r, is_agreed, n, SECOND));
	rig_destroy(r);
}

static void the_cluster_moves(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 8; i++)
		all_move(i & 1 ? ENGINE_RAFT : ENGINE_HERMES, i & 2 ? 3 : 5, (i & 4) != 0);
}

/* Each gets the address that another one had. */
static void addresses_are_dealt_anew(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 4; i++) {
		struct rig *r = served(3, 0, i & 1 ? ENGINE_RAFT : ENGINE_HERMES);
		const uint32_t before[] = { r->node[0].ip, r->node[1].ip, r->node[2].ip };
		uint32_t epoch = rig_newest(r)->epoch;

		for (uint8_t n = 0; n < 3; n++)
			rig_kill(r, n);
		for (uint8_t n = 0; n < 3; n++) {
			r->node[n].ip = before[(n + 1) % 3];
			for (uint8_t other = 0; other < 3; other++)
				r->node[other].file[n] = r->node[n].ip;
		}
		for (uint8_t n = 0; n < 3; n++) {
			rig_start(r, n);
			rig_run(r, i & 2 ? SECOND : 0);
		}
		assert_true(rig_until(r, goes_on, epoch, 20 * SECOND));
		assert_true(rig_until(r, rig_members, 7, 5 * SECOND));
		for (uint8_t n = 0; n < 3; n++)
			assert_true(rig_until(r, is_agreed, n, SECOND));
		rig_destroy(r);
	}
}

/* They move before anything was agreed on but who founds: no disk has a name yet. */
static void founders_move(void **state)
{
	(void)state;
	for (uint32_t late = 0; late < 24; late++) {
		struct rig *r = rig_create(2, 0, ENGINE_HERMES);

		rig_run(r, RIG_MS);
		for (uint8_t n = 0; n < 2; n++)
			rig_kill(r, n);
		assert_int_equal(rig_newest(r)->node[0].disk_id, 0);
		for (uint8_t n = 0; n < 2; n++) {
			r->node[n].ip = MOVED + n;
			for (uint8_t i = 0; i < 2; i++)
				r->node[i].file[n] = MOVED + n;
		}
		for (uint8_t n = 0; n < 2; n++) {
			rig_start(r, n);
			rig_run(r, late * 5 * RIG_MS);
		}
		assert_true(rig_until(r, rig_members, 3, 5 * SECOND));
		rig_destroy(r);
	}
}

/*
 * One moves, and power fails before anybody knows that this is agreed on; then the other moves. The
 * end of its log tells it where the first one is.
 */
static void one_after_the_other(void **state)
{
	struct rig *r = served(2, 0, ENGINE_HERMES);

	(void)state;
	rig_kill(r, 1);
	r->node[1].ip = MOVED + 1;
	rig_start(r, 1);
	assert_true(rig_until(r, is_agreed, 1, 3 * SECOND));
	for (uint8_t n = 0; n < 2; n++)
		rig_kill(r, n);
	r->node[0].ip = MOVED;
	for (uint8_t n = 0; n < 2; n++)
		rig_start(r, n);
	assert_true(rig_until(r, rig_members, 3, 5 * SECOND));
	rig_destroy(r);
}

/* Two move, and only a witness, which never leads, knows where both are: it tells. */
static void the_witness_tells(void **state)
{
	struct rig *r = served(2, 1, ENGINE_HERMES);

	(void)state;
	for (uint8_t n = 0; n < 2; n++)
		rig_kill(r, n);
	for (uint8_t n = 0; n < 2; n++) {
		r->node[n].ip = MOVED + n;
		rig_start(r, n);
	}
	assert_true(rig_until(r, rig_members, 3, 5 * SECOND));
	rig_destroy(r);
}

/*
 * Nobody answers. Each address is tried, the longer the silence the longer: to open the way may
 * take more than a heartbeat: its Ethernet address must be found, a switch must learn a port.
 */
static void ways_get_their_time(void **state)
{
	struct rig *r = served(2, 0, ENGINE_HERMES);
	uint64_t way_ns = 10 * r->config.detect_ns, since_ns = 0;
	const uint32_t places[] = { r->node[1].ip, MOVED };
	bool open[2] = { false };
	uint32_t ip = 0;

	(void)state;
	rig_kill(r, 1);
	rig_kill(r, 0);
	r->node[0].file[1] = MOVED;
	rig_start(r, 0);
	for (uint32_t i = 0; i < 10000; i++) {
		rig_run(r, RIG_MS);
		if (membership_ip(r->node[0].service, 1) != ip)
			since_ns = r->now_ns;
		ip = membership_ip(r->node[0].service, 1);
		for (uint32_t p = 0; p < 2; p++)
			open[p] |= ip == places[p] && r->now_ns - since_ns >= way_ns;
	}
	assert_true(open[0] && open[1]);
	rig_destroy(r);
}

static uint32_t strays(const struct rig *r)
{
	uint32_t sum = 0;

	for (uint8_t n = 0; n < RIG_NODES; n++)
		sum += r->node[n].notes[NOTE_STRAY];
	return sum;
}

/*
 * A clone of a disk whose owner lives, at another address: as if it were the owner's next life, or
 * the same one. Nobody hears it, nobody breaks a promise for it (the rig looks), and it is named.
 */
static void clones_are_not_heard(void **state)
{
	(void)state;
	for (uint32_t newer = 0; newer < 2; newer++) {
		struct rig *r = rig_served(3, 0);
		uint32_t epoch = rig_newest(r)->epoch;
		struct membership_sender clone = {
			.ip = MOVED,
			.disk_id = r->node[1].disk_id,
			.node = 1,
			.incarnation = r->node[1].incarnation + newer,
		};

		for (uint32_t i = 0; i < 1000; i++) {
			rig_run(r, 2 * RIG_MS);
			assert_false(membership_locate(r->node[0].service, &clone));
			assert_false(membership_locate(r->node[2].service, &clone));
		}
		assert_int_equal(rig_newest(r)->epoch, epoch);
		assert_int_equal(rig_newest(r)->node[1].ip, r->node[1].ip);
		assert_int_equal(strays(r), 2);
		assert_int_equal(r->node[0].note_value[NOTE_STRAY], MOVED);
		rig_run(r, 3 * SECOND);
		assert_int_equal(strays(r), 4);
		assert_int_equal(r->node[0].note_value[NOTE_STRAY], 0);
		rig_destroy(r);
	}
}

/* A life that was heard has one address for ever; another disk is nobody, wherever it is. */
static void strangers_are_not_heard(void **state)
{
	struct rig *r = rig_served(3, 0);
	struct membership_sender from = { .ip = MOVED,
					  .disk_id = r->node[1].disk_id,
					  .node = 1,
					  .incarnation = r->node[1].incarnation };

	(void)state;
	rig_kill(r, 1);
	rig_run(r, SECOND);
	assert_false(membership_locate(r->node[0].service, &from));
	from.incarnation--;
	assert_false(membership_locate(r->node[0].service, &from));
	from.incarnation += 2;
	from.disk_id++;
	assert_false(membership_locate(r->node[0].service, &from));
	from.disk_id--;
	assert_true(membership_locate(r->node[0].service, &from));
	assert_int_equal(membership_ip(r->node[0].service, 1), MOVED);
	rig_destroy(r);
}

/* Who was added with a wrong address has no disk yet that could prove it: an operator says so. */
static void an_operator_corrects(void **state)
{
	struct rig *r = rig_served(3, 0);
	struct membership_command c = {
		.verb = VERB_ADD, .node = 3, .want = WANT_DATA, .ip = 0x0a000063, .name = "d"
	};

	(void)state;
	rig_new_disk(r, 3);
	rig_start(r, 3);
	assert_int_equal(rig_command(r, 0, c), COMMAND_DONE);
	rig_run(r, SECOND);
	assert_int_equal(rig_newest(r)->node[3].disk_id, 0);
	c = (struct membership_command) { .verb = VERB_ADDRESS, .node = 3 };
	assert_int_equal(rig_command(r, 0, c), COMMAND_BAD);
	c.ip = r->node[0].ip;
	assert_int_equal(rig_command(r, 0, c), COMMAND_EXISTS);
	c.ip = r->node[3].ip;
	assert_int_equal(rig_command(r, 1, c), COMMAND_DONE);
	assert_true(rig_until(r, rig_members, 15, 3 * SECOND));
	c.ip = MOVED; /* it is heard where it is */
	assert_int_equal(rig_command(r, 1, c), COMMAND_EXISTS);
	c.node = 5;
	assert_int_equal(rig_command(r, 1, c), COMMAND_NO_SUCH_NODE);
	rig_destroy(r);
}

/* The only member and the others have moved, and do not know where to: an operator says it. */
static void an_operator_finds_the_last_member(void **state)
{
	struct rig *r = rig_served(3, 0);
	struct membership_command c = { .verb = VERB_DRAIN, .flags = COMMAND_FORCE };

	(void)state;
	/* The view stays writable, so neither drained node is a standby that could resume. */
	assert_int_equal(
		rig_command(r, 1, (struct membership_command) { .verb = VERB_COPIES, .value = 1 }),
		COMMAND_DONE);
	for (c.node = 0; c.node <= 2; c.node += 2)
		assert_int_equal(rig_command(r, 1, c), COMMAND_DONE);
	assert_true(rig_until(r, rig_members, 1u << 1, 3 * SECOND));
	for (uint8_t n = 0; n < 3; n++)
		rig_kill(r, n);
	for (uint8_t n = 0; n < 3; n++) {
		r->node[n].ip = MOVED + n;
		r->node[0].file[n] = r->node[2].file[n] = n == 1 ? 0 : MOVED + n;
		rig_start(r, n);
	}
	rig_run(r, 5 * SECOND);
	assert_int_equal(r->node[1].view.epoch, 0);
	c = (struct membership_command) { .verb = VERB_ADDRESS, .node = 1, .ip = MOVED + 1 };
	assert_int_equal(rig_command(r, 0, c), COMMAND_DONE);
	assert_true(rig_until(r, rig_leased, 1u << 1, 5 * SECOND));
	rig_destroy(r);
}

static bool are_named(struct rig *r, uint32_t nodes)
{
	for (uint8_t n = 0; n < nodes; n++)
		if (strcmp(rig_newest(r)->node[n].name, r->node[n].name) != 0)
			return false;
	return true;
}

/* Each founder knows its own name only: all are to show it. Nobody gets another one's. */
static void names_are_told(void **state)
{
	struct rig *r = rig_prepare(3, 1, ENGINE_HERMES);

	(void)state;
	for (uint8_t n = 0; n < 4; n++)
		snprintf(r->node[n].name, MEMBERSHIP_NAME_BYTES, "host-%u", 7u - n);
	rig_found(r);
	assert_true(rig_until(r, are_named, 4, 3 * SECOND));
	rig_kill(r, 2);
	snprintf(r->node[2].name, MEMBERSHIP_NAME_BYTES, "host-7");
	rig_start(r, 2);
	rig_run(r, SECOND);
	assert_string_equal(rig_newest(r)->node[2].name, "host-5");
	rig_kill(r, 2);
	memset(r->node[2].name, 0, MEMBERSHIP_NAME_BYTES);
	snprintf(r->node[2].name, MEMBERSHIP_NAME_BYTES, "c");
	rig_start(r, 2);
	assert_true(rig_until(r, are_named, 4, 3 * SECOND));
	rig_destroy(r);
}

static void rename_node(struct rig *r, uint8_t node, const char *name)
{
	rig_kill(r, node);
	memset(r->node[node].name, 0, MEMBERSHIP_NAME_BYTES);
	snprintf(r->node[node].name, MEMBERSHIP_NAME_BYTES, "%s", name);
	rig_start(r, node);
}

/* Two may change names, whoever leads; a third one that stays what it is keeps them apart. */
static void names_are_changed(void **state)
{
	struct rig *r = rig_prepare(3, 0, ENGINE_HERMES);

	(void)state;
	for (uint8_t n = 0; n < 3; n++)
		snprintf(r->node[n].name, MEMBERSHIP_NAME_BYTES, "%c", 'a' + n);
	rig_found(r);
	assert_true(rig_until(r, are_named, 3, 3 * SECOND));
	for (uint8_t n = 0; n < 3; n++)
		rename_node(r, n, n == 0 ? "b" : n == 1 ? "a" : "c");
	assert_true(rig_until(r, are_named, 3, 5 * SECOND));
	/* The first wants the second's, which wants the third's, which keeps it. */
	rename_node(r, 0, "a");
	rename_node(r, 1, "c");
	rig_run(r, 3 * SECOND);
	assert_string_equal(rig_newest(r)->node[0].name, "b");
	assert_string_equal(rig_newest(r)->node[1].name, "a");
	assert_string_equal(rig_newest(r)->node[2].name, "c");
	rig_destroy(r);
}

/* Two nodes move at once. The third has lost its log, so it cannot lead, but it hears both. */
static void third_node_introduces_them(void **state)
{
	(void)state;
	for (uint8_t third = 0; third < 3; third++) {
		struct rig *r = rig_prepare(3, 0, ENGINE_HERMES);

		r->lives = true;
		rig_found(r);
		assert_true(rig_until(r, rig_members, 7, 2 * SECOND));
		rig_run(r, SECOND);
		for (uint8_t n = 0; n < 3; n++) {
			rig_kill(r, n);
			r->node[n].ip = n == third ? r->node[n].ip : MOVED + n;
		}
		r->node[third].records = 0;
		r->node[third].forgot = r->node[third].joining = true;
		for (uint8_t n = 0; n < 3; n++)
			rig_start(r, n);
		assert_true(rig_until(r, is_agreed, (third + 1u) % 3, 20 * SECOND));
		assert_true(rig_until(r, is_agreed, (third + 2u) % 3, SECOND));
		rig_destroy(r);
	}
}

/* Two nodes move at once. The third has an empty disk, so its consent does not count. */
static void empty_disk_introduces_them(void **state)
{
	(void)state;
	for (uint8_t variant = 0; variant < 12; variant++) {
		struct rig *r = rig_prepare(3, 0, ENGINE_HERMES);
		const uint8_t third = variant % 3;
		const bool is_joining = variant / 3 % 2, has_new_addresses = variant / 6;

		r->lives = true;
		rig_found(r);
		assert_true(rig_until(r, rig_members, 7, 2 * SECOND));
		rig_run(r, SECOND);
		for (uint8_t n = 0; n < 3; n++) {
			rig_kill(r, n);
			r->node[n].ip = n == third ? r->node[n].ip : MOVED + n;
			if (has_new_addresses)
				r->node[third].file[n] = r->node[n].ip;
		}
		rig_new_disk(r, third);
		r->node[third].joining = is_joining;
		for (uint8_t n = 0; n < 3; n++)
			rig_start(r, n);
		assert_true(rig_until(r, is_agreed, (third + 1u) % 3, 20 * SECOND));
		assert_true(rig_until(r, is_agreed, (third + 2u) % 3, SECOND));
		rig_destroy(r);
	}
}

/* Nodes 0 and 1 have moved and cannot reach each other. Node 2 has an empty disk. */
static struct rig *waiting_for_introduction(void)
{
	struct rig *r = rig_prepare(3, 0, ENGINE_HERMES);

	r->lives = true;
	rig_found(r);
	assert_true(rig_until(r, rig_members, 7, 2 * SECOND));
	rig_run(r, SECOND);
	for (uint8_t n = 0; n < 3; n++)
		rig_kill(r, n);
	r->node[0].ip = MOVED;
	r->node[1].ip = MOVED + 1;
	rig_new_disk(r, 2);
	rig_cut(r, 0, 1, true);
	for (uint8_t n = 0; n < 3; n++)
		rig_start(r, n);
	rig_run(r, 20 * SECOND);
	assert_int_equal(r->node[0].service->address[1].reported_ip, MOVED + 1);
	return r;
}

static void address_from_a_rival_is_ignored(void **state)
{
	struct rig *r = waiting_for_introduction();
	struct membership *m = r->node[0].service;
	struct rig_packet contact = rig_last_packet(r, 2, MEMBERSHIP_CONTACT);

	(void)state;
	while (contact.to != 0) {
		rig_run(r, RIG_MS);
		contact = rig_last_packet(r, 2, MEMBERSHIP_CONTACT);
	}
	rig_kill(r, 2);
	rig_run(r, SECOND);
	for (uint32_t has_data = 0; has_data < 2; has_data++) {
		m->rival[2] =
			(struct membership_rival) { .disk_id = contact.disk_id, .data = has_data };
		m->address[1].reported_ip = 0;
		rig_inject(r, contact);
		rig_run(r, RIG_MS);
		assert_int_equal(m->address[1].reported_ip, has_data ? 0 : MOVED + 1);
	}
	rig_destroy(r);
}

/* Node 2 hears node 1 at another address than the one at which node 1 proved its identity. */
static void outdated_address_is_not_passed_on(void **state)
{
	struct rig *r = waiting_for_introduction();
	struct membership_address *peer = &r->node[2].service->address[1];
	const uint32_t outdated = MOVED + 7;

	(void)state;
	peer->home = outdated;
	peer->incarnation++;
	for (uint32_t ms = 0; ms < 5000; ms++) {
		rig_run(r, RIG_MS);
		assert_int_not_equal(r->node[0].service->address[1].reported_ip, outdated);
	}
	rig_destroy(r);
}

/* The log and the configuration file each have another outdated address of the peer. */
static void every_known_address_is_tried(void **state)
{
	struct rig *r = served(3, 0, ENGINE_HERMES);
	struct membership *m = r->node[0].service;
	const uint32_t logged = r->node[1].ip, configured = MOVED, reported = MOVED + 1;
	uint32_t tried = 0;

	(void)state;
	rig_kill(r, 1);
	rig_kill(r, 2);
	m->config.ip[1] = configured;
	m->address[1].reported_ip = reported;
	for (uint32_t ms = 0; ms < 10000; ms++) {
		uint32_t ip = membership_ip(m, 1);

		tried |= (ip == logged) | (ip == configured) << 1 | (ip == reported) << 2;
		rig_run(r, RIG_MS);
	}
	assert_int_equal(tried, 7);
	rig_destroy(r);
}

/*
 * Node 0 moves. Node 1 then loses the log that recorded this, and moves too. Neither has the
 * other's address until the operator updates a peer block, on either node.
 */
static void peer_block_reunites_two_moved_nodes(void **state)
{
	(void)state;
	for (uint8_t edited = 0; edited < 2; edited++) {
		struct rig *r = rig_prepare(2, 0, ENGINE_RAFT);

		r->lives = true;
		rig_found(r);
		assert_true(rig_until(r, rig_members, 3, 2 * SECOND));
		rig_run(r, SECOND);
		rig_kill(r, 0);
		r->node[0].ip = MOVED;
		rig_start(r, 0);
		assert_true(rig_until(r, is_agreed, 0, 5 * SECOND));
		rig_run(r, SECOND);
		rig_kill(r, 1);
		r->node[1].records = 0;
		r->node[1].forgot = r->node[1].joining = true;
		r->node[1].ip = MOVED + 1;
		rig_start(r, 1);
		assert_false(rig_until(r, is_agreed, 1, 10 * SECOND));
		rig_kill(r, edited);
		r->node[edited].file[1 - edited] = r->node[1 - edited].ip;
		rig_start(r, edited);
		assert_true(rig_until(r, is_agreed, 1, 20 * SECOND));
		assert_true(rig_until(r, rig_led, 0, 5 * SECOND));
		rig_destroy(r);
	}
}

/* Node 0 stops before the disk of node 1 is registered. Node 1 then moves, and node 2 is lost. */
static void lagging_node_accepts_a_moved_peer(void **state)
{
	struct rig *r = rig_prepare(3, 0, ENGINE_RAFT);

	(void)state;
	rig_found(r);
	rig_kill(r, 1);
	rig_skip_founders(r, 0);
	assert_true(rig_until(r, rig_members, 5, 5 * SECOND));
	rig_kill(r, 0);
	rig_start(r, 1);
	rig_skip_founders(r, 2);
	assert_true(rig_until(r, rig_led, 0, 5 * SECOND));
	rig_run(r, 2 * SECOND);
	rig_kill(r, 1);
	rig_kill(r, 2);
	r->node[1].ip = MOVED;
	rig_start(r, 0);
	rig_start(r, 1);
	assert_int_equal(membership_disk_id_of(r->node[0].service, 1), 0);
	assert_true(rig_until(r, is_agreed, 1, 20 * SECOND));
	rig_destroy(r);
}

static bool is_free(struct rig *r, uint32_t node)
{
	return rig_newest(r)->node[node].want == WANT_NONE;
}

/* A removed node still runs at its configured address when its ID is given to another machine. */
static void removed_node_stays_out(void **state)
{
	(void)state;
	for (uint32_t i = 0; i < 4; i++) {
		struct rig *r = rig_prepare(3, 0, ENGINE_HERMES);
		struct membership_command c = { .verb = VERB_REMOVE, .node = 2 };

		r->lives = (i & 1) != 0;
		rig_found(r);
		assert_true(rig_until(r, rig_members, 7, 2 * SECOND));
		assert_int_equal(rig_command(r, 0, c), COMMAND_DONE);
		assert_true(rig_until(r, is_free, 2, 3 * SECOND));
		rig_kill(r, 2);
		c = rig_add_command(2, WANT_DATA);
		c.ip = MOVED;
		assert_int_equal(rig_command(r, 0, c), COMMAND_DONE);
		rig_start(r, 2);
		rig_cut(r, 0, 1, (i & 2) != 0); /* without a majority, nodes try old addresses */
		rig_run(r, 2 * SECOND);
		rig_cut(r, 0, 1, false);
		rig_run(r, 2 * SECOND);
		assert_int_equal(rig_newest(r)->node[2].disk_id, 0);
		assert_int_equal(rig_newest(r)->node[2].ip, MOVED);

		rig_kill(r, 2);
		rig_new_disk(r, 2);
		r->node[2].ip = MOVED;
		rig_start(r, 2);
		assert_true(rig_until(r, rig_members, 7, 5 * SECOND));
		rig_destroy(r);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(one_node_moves),
		cmocka_unit_test(the_cluster_moves),
		cmocka_unit_test(peer_block_reunites_two_moved_nodes),
		cmocka_unit_test(founders_move),
		cmocka_unit_test(one_after_the_other),
		cmocka_unit_test(the_witness_tells),
		cmocka_unit_test(third_node_introduces_them),
		cmocka_unit_test(empty_disk_introduces_them),
		cmocka_unit_test(address_from_a_rival_is_ignored),
		cmocka_unit_test(outdated_address_is_not_passed_on),
		cmocka_unit_test(every_known_address_is_tried),
		cmocka_unit_test(lagging_node_accepts_a_moved_peer),
		cmocka_unit_test(clones_are_not_heard),
		cmocka_unit_test(strangers_are_not_heard),
		cmocka_unit_test(removed_node_stays_out),
		cmocka_unit_test(an_operator_corrects),
		cmocka_unit_test(an_operator_finds_the_last_member),
		cmocka_unit_test(names_are_told),
		cmocka_unit_test(names_are_changed),
		cmocka_unit_test(ways_get_their_time),
		cmocka_unit_test(addresses_are_dealt_anew),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
