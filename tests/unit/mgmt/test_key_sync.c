/* SPDX-License-Identifier: Apache-2.0 */
/* The order of key files, and their replication under seeded faults. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "mgmt/credentials/key_history.h"
#include "mgmt/credentials/key_sync.h"

#define TICK_NS	   20000000ull
#define SECOND	   50u /* in ticks */
#define NODES	   5u
#define PRINCIPALS 200u

static struct keyring base, a, b;

static void add(struct keyring *k, uint16_t principal)
{
	char name[16];

	snprintf(name, sizeof(name), "c%u", principal);
	assert_null(keyring_add_client(k, name, principal));
	assert_null(
		keyring_add_rule(k, (struct keyring_rule) { KEYRING_READ, 2, (uint8_t *)"p/" }));
	k->client[k->client_count - 1].credential.secret_count = 1;
	store_u16(k->client[k->client_count - 1].credential.secret[0], principal);
}

/* Adds or removes a client, as an editor would. */
static void toggle(struct keyring *k, uint16_t principal)
{
	const struct keyring_identity *client = keyring_find(k, principal);

	if (client)
		keyring_remove_client(k, &k->client[client - k->client]);
	else
		add(k, principal);
	keyring_finish(k);
}

/* Likewise, as cairnctl does. */
static void edit(struct keyring *k, uint16_t principal)
{
	key_history_record(k);
	toggle(k, principal);
	k->serial++;
	key_history_record(k);
}

static int setup(void **state)
{
	(void)state;
	assert_non_null(crypto_portable());
	memset(&base, 0, sizeof(base));
	base.nodes_required = true;
	base.node.credential.secret_count = 1;
	add(&base, 1);
	toggle(&base, 2);
	a = b = base;
	return 0;
}

/* ---- history --------------------------------------------------------------------------------- */

static void stale_copy_never_wins(void **state)
{
	(void)state;
	edit(&a, 1);
	assert_int_equal(key_history_compare(&a, &base, false), KEY_NEWER);
	assert_int_equal(key_history_compare(&b, &a, false), KEY_ANCESTOR);
	for (uint16_t i = 0; i < 2 * KEYRING_HISTORY_MAX; i++) {
		edit(&b, 10 + i);
		assert_int_equal(key_history_compare(&b, &a, true), KEY_DIVERGED);
	}
	b = base;
	b.serial = 9; /* as from 0.2.0 */
	assert_int_equal(key_history_compare(&b, &a, false), KEY_DIVERGED);
	assert_int_equal(key_history_compare(&b, &a, true), KEY_NEWER);
	key_history_supersede(&b, &a);
	assert_int_equal(key_history_compare(&b, &a, false), KEY_NEWER);
}

static void manual_edits_are_adopted(void **state)
{
	(void)state;
	edit(&a, 3);
	b = a;
	toggle(&b, 4);
	assert_int_equal(key_history_compare(&b, &a, false), KEY_DIVERGED);
	b.serial++;
	assert_int_equal(key_history_compare(&b, &a, false), KEY_NEWER);
	/* A revocation needs no higher serial, and the original cannot replace it in turn. */
	b = base;
	toggle(&b, 1);
	assert_int_equal(key_history_compare(&b, &base, false), KEY_NEWER);
	assert_int_equal(key_history_compare(&base, &b, false), KEY_DIVERGED);
}

static void new_file_is_not_obsolete(void **state)
{
	(void)state;
	a.serial = 5;
	edit(&a, 3);
	assert_int_equal(key_history_compare(&b, &a, false), KEY_OBSOLETE);
	b.node.credential.secret[0][0] = 1;
	keyring_finish(&b);
	assert_int_equal(key_history_compare(&b, &a, false), KEY_DIVERGED);
}

/* Returns true if a node whose stored revision is `a` starts from `b`. */
static bool starts_from_file(uint64_t cluster, uint32_t incarnation)
{
	struct key_ballots ballots = { 16, 16, .cluster = 7, .incarnation = 3 };
	static struct keyring keys;
	bool replaced;

	keys = a;
	replaced = key_sync_resume(&keys, &ballots, &b, cluster, incarnation);
	assert_int_equal(keys.fingerprint, replaced ? b.fingerprint : a.fingerprint);
	return replaced;
}

static void file_wins_only_in_a_new_cluster(void **state)
{
	(void)state;
	edit(&a, 3);
	toggle(&b, 1);
	toggle(&b, 4);
	b.serial = 3;
	assert_false(starts_from_file(7, 4));
	assert_false(starts_from_file(7, 3)); /* a restart */
	assert_false(starts_from_file(8, 4)); /* an unsafe recovery */
	assert_false(starts_from_file(7, 0)); /* a restore */
	b.node.credential.secret[0][0] = 1;
	keyring_finish(&b);
	assert_true(starts_from_file(7, 0));
	assert_false(starts_from_file(7, 3));
}

/* Saving reuses the same two files, and does not extend them for a revocation. */
static void saving_needs_no_free_space(void **state)
{
	char dir[] = "/tmp/cairn-keys.XXXXXX", path[64], spare[64];
	struct key_ballots saved = { 9, 8, 7, 6, 5, FORGOTTEN_SHARED }, loaded;
	struct stat before, after;
	struct problem p;

	(void)state;
	assert_non_null(mkdtemp(dir));
	snprintf(path, sizeof(path), "%s/" KEY_FILE_STATE, dir);
	snprintf(spare, sizeof(spare), "%s/" KEY_FILE_STATE ".spare", dir);
	assert_int_equal(key_file_save_state(path, &a, saved, &p), 0);
	for (uint16_t c = 1; c <= 2; c++) {
		edit(&a, c);
		assert_int_equal(stat(spare, &before), 0);
		assert_int_equal(key_file_save_state(path, &a, saved, &p), 0);
		assert_int_equal(stat(path, &after), 0);
		assert_true(before.st_ino == after.st_ino && before.st_size == after.st_size);
		assert_int_equal(key_file_load_state(path, &b, &loaded, &p), 0);
		assert_int_equal(b.fingerprint, a.fingerprint);
		assert_memory_equal(&loaded, &saved, sizeof(saved));
	}
	key_file_remove_state(path);
	assert_int_equal(rmdir(dir), 0);
}

static void stored_revision_of_0_3_0_loads(void **state)
{
	static const char text[] =
		"# Maintained by the node. Do not edit or copy. Ballots: 25 17\n"
		"nodes required\nclients optional\nencrypt no\nserial 2\nsecret "
		"0000000000000000000000000000000000000000000000000000000000000000\n\n"
		"# cairn-history: 2:00000000000000ab 1:f0000000000000cd\nend\n";
	char path[] = "/tmp/cairn-keys.XXXXXX";
	struct key_ballots ballots;
	struct problem p;
	int fd = mkstemp(path);

	(void)state;
	assert_int_equal(write(fd, text, sizeof(text) - 1), sizeof(text) - 1);
	close(fd);
	for (int pass = 0; pass < 2; pass++) {
		assert_int_equal(key_file_load_state(path, &a, &ballots, &p), 0);
		assert_true(ballots.promised == 25 && ballots.accepted == 17);
		assert_int_equal(ballots.forgotten, 0);
		assert_true(a.history_count == 2 && a.history[1].serial == 1);
		assert_int_equal(a.history[1].fingerprint, 0xf0000000000000cd);
		assert_int_equal(key_file_save_state(path, &a, ballots, &p), 0);
	}
	key_file_remove_state(path);
}

/* ---- replication ----------------------------------------------------------------------------- */

static struct node {
	struct key_sync sync;
	struct keyring stored, file;
	struct key_ballots ballots;
	struct key_mail inbox[NODES], replay[NODES];
	uint16_t editing; /* the client that `file` adds or removes, or 0 */
	uint32_t paused;  /* for this many ticks */
	uint64_t lag_ns;  /* how long its clock has stood still */
	uint8_t cut;	  /* bitmap of the peers that its messages do not reach */
	bool side, disk_full;
	uint8_t old_voters; /* if not 0, the voters in the stale log of its view service */
} node[NODES];

static enum { UNUSED, IN_DOUBT, ADDED, REMOVED } client[PRINCIPALS];
static uint32_t node_count, loss_percent, settled_edits, refused_edits;
static uint16_t next_client;
static uint8_t keyless, joint_voters, members;
static uint64_t now_ns, rng;

static uint32_t below(uint32_t limit)
{
	rng = rng * 6364136223846793005u + 1442695040888963407u;
	return (uint32_t)(rng >> 33) % limit;
}

static void boot(uint8_t n)
{
	uint8_t seed[CRYPTO_SECRET_BYTES] = { n };

	store_u32(seed + 1, below(UINT32_MAX));
	key_sync_init(&node[n].sync, n, &node[n].stored, node[n].ballots, seed);
}

static void start(uint32_t count, uint64_t seed)
{
	memset(node, 0, sizeof(node));
	memset(client, 0, sizeof(client));
	node_count = count;
	rng = seed;
	now_ns = 1;
	loss_percent = 0;
	next_client = 3;
	keyless = joint_voters = members = 0;
	for (uint8_t n = 0; n < count; n++) {
		node[n].stored = base;
		boot(n);
	}
}

static void begin_edit(struct node *x, uint16_t principal)
{
	x->file = x->sync.keys;
	edit(&x->file, principal);
	x->editing = principal;
	client[principal] = IN_DOUBT;
}

/* Ends the edit when cairnctl would return. */
static void finish_edit(struct node *x)
{
	enum key_order order = key_history_compare(&x->file, &x->sync.keys, false);
	static struct key_status status;

	key_sync_status(&x->sync, &status);
	if (!status.settled || order == KEY_NEWER)
		return;
	if (order == KEY_SAME || order == KEY_ANCESTOR) {
		client[x->editing] = keyring_find(&x->file, x->editing) ? ADDED : REMOVED;
		settled_edits++;
	} else {
		refused_edits++;
	}
	x->editing = 0;
}

static void step(uint8_t n)
{
	uint8_t all = (uint8_t)((1u << node_count) - 1);
	struct key_cluster cluster = { .voters = all, .peers = all & (uint8_t) ~(1u << n) };
	struct node *x = &node[n];
	struct key_mail mail;

	for (uint8_t peer = 0; peer < node_count; peer++) {
		cluster.alive |= (uint8_t)((peer != n && node[peer].side == x->side) << peer);
		cluster.fingerprint[peer] = node[peer].stored.fingerprint;
	}
	cluster.keyless = keyless;
	cluster.members = members;
	cluster.voters_old = joint_voters;
	if (x->old_voters != 0) {
		cluster.voters = x->old_voters;
		cluster.may_be_outdated = true;
	}
	key_sync_begin(&x->sync, &cluster, now_ns - x->lag_ns);
	for (uint8_t from = 0; from < node_count; from++) {
		if (loss_percent != 0 && below(200) == 0)
			paxos_receive(&x->sync.paxos, from, &x->replay[from]);
		paxos_receive(&x->sync.paxos, from, &x->inbox[from]);
		if (x->inbox[from].bytes != 0 && below(20) == 0)
			x->replay[from] = x->inbox[from];
		x->inbox[from].bytes = 0;
	}
	key_sync_advance(&x->sync, x->editing ? &x->file : NULL);
	if (x->sync.paxos.unsaved && !x->disk_full) {
		x->stored = x->sync.keys;
		x->ballots = (struct key_ballots) { .promised = x->sync.paxos.own.promised,
						    .accepted = x->sync.paxos.own.accepted };
		x->ballots.forgotten = x->sync.paxos.has_forgotten ? FORGOTTEN_KEYS : 0;
		x->sync.paxos.unsaved = false;
	}
	for (uint8_t to = 0; to < node_count; to++) {
		if (!paxos_output(&x->sync.paxos, to, &mail))
			continue;
		assert_null(memmem(mail.data, mail.bytes, "secret", 6));
		if (node[to].side == x->side && !(x->cut >> to & 1) && below(100) >= loss_percent)
			node[to].inbox[n] = mail;
	}
	if (x->editing)
		finish_edit(x);
}

/* A node that serves named clients has every change that was reported as complete. */
static void check(const struct key_sync *s)
{
	bool present[PRINCIPALS] = { 0 };

	if (now_ns - node[s->paxos.node].lag_ns >= s->paxos.current_until_ns)
		return;
	for (uint32_t i = 0; i < s->keys.client_count; i++)
		present[s->keys.client[i].credential.principal] = true;
	for (uint16_t c = 1; c < next_client; c++)
		if (client[c] >= ADDED && present[c] != (client[c] == ADDED))
			fail_msg("node %u is wrong about client %u", s->paxos.node, c);
}

static void run(uint32_t ticks)
{
	while (ticks-- > 0) {
		now_ns += TICK_NS;
		for (uint8_t n = 0; n < node_count; n++) {
			if (node[n].paused != 0)
				node[n].paused--;
			else
				step(n);
			check(&node[n].sync);
		}
	}
}

static void expect_agreement(void)
{
	for (uint8_t n = 0; n < node_count; n++) {
		assert_int_equal(node[n].editing, 0);
		assert_int_equal(node[n].sync.paxos.own.digest, node[0].sync.paxos.own.digest);
		assert_true(node[n].sync.paxos.committed &&
			    now_ns < node[n].sync.paxos.current_until_ns);
	}
}

static void disturb(void)
{
	uint8_t n = (uint8_t)below(node_count);
	uint16_t victim = (uint16_t)(1 + below(next_client - 1u));
	struct node *x = &node[n];
	uint32_t what = below(24);

	if (what == 0)
		boot(n);
	else if (what < 4)
		x->side = what == 1;
	else if (what < 7)
		x->disk_full = what == 4;
	else if (what == 7)
		x->paused = below(5 * SECOND);
	else if (x->editing)
		return;
	else if (client[victim] == ADDED && keyring_find(&x->sync.keys, victim))
		begin_edit(x, victim);
	else if (next_client < PRINCIPALS)
		begin_edit(x, next_client++);
}

static void completed_changes_survive_faults(void **state)
{
	(void)state;
	for (uint64_t seed = 1; seed <= 24; seed++) {
		start(seed % 2 ? 3 : 5, seed);
		loss_percent = 10;
		for (uint32_t i = 0; i < 200; i++) {
			disturb();
			run(below(SECOND / 2));
		}
		for (uint8_t n = 0; n < node_count; n++)
			node[n].side = node[n].disk_full = false;
		loss_percent = 0;
		run(12 * SECOND);
		expect_agreement();
	}
	assert_true(settled_edits > 200 && refused_edits > 50);
}

static void returning_node_waits_for_a_majority(void **state)
{
	(void)state;
	start(3, 1);
	run(2 * SECOND);
	node[2].side = true;
	begin_edit(&node[0], 1);
	run(5 * SECOND);
	assert_int_equal(client[1], REMOVED);
	boot(2);
	run(2 * SECOND);
	assert_int_equal(node[2].sync.paxos.current_until_ns, 0);
	node[2].side = false;
	run(SECOND);
	expect_agreement();
}

static void unsaved_revision_is_no_vote(void **state)
{
	(void)state;
	start(3, 1);
	run(2 * SECOND);
	node[1].disk_full = node[2].disk_full = true;
	begin_edit(&node[0], 1);
	run(6 * SECOND);
	assert_int_equal(client[1], IN_DOUBT);
	node[1].disk_full = false;
	run(2 * SECOND);
	assert_int_equal(client[1], REMOVED);
}

static void newest_existing_file_is_adopted(void **state)
{
	(void)state;
	start(3, 1);
	for (uint16_t c = 10; c < PRINCIPALS; c++)
		add(&node[1].stored, c);
	toggle(&node[1].stored, 1);
	node[1].stored.serial = 5;
	boot(1);
	run(4 * SECOND);
	expect_agreement();
	assert_int_equal(node[0].sync.keys.serial, 5);
}

static void rotation_reaches_a_node_that_was_down(void **state)
{
	struct credential *c = &node[0].file.node.credential;

	(void)state;
	start(3, 1);
	run(2 * SECOND);
	node[2].side = true;
	node[0].file = base;
	key_history_record(&node[0].file);
	key_file_add_secret(c);
	edit(&node[0].file, node[0].editing = 1);
	run(5 * SECOND);
	node[2].side = false;
	run(SECOND);
	expect_agreement();
	assert_int_equal(credential_common_secrets(c, &node[2].sync.keys.node.credential), 2);
}

static void slow_peer_is_not_manual(void **state)
{
	(void)state;
	start(3, 1);
	run(2 * SECOND);
	node[2].side = true;
	node[1].paused = 10 * SECOND;
	begin_edit(&node[0], 1);
	run(9 * SECOND);
	assert_int_equal(key_sync_manual(&node[0].sync), 0);
	assert_int_equal(client[1], IN_DOUBT);
	run(9 * SECOND);
	assert_int_equal(client[1], REMOVED);
}

/* After a restore, new disks may reuse the ballot that a surviving disk holds. */
static void equal_ballots_converge(void **state)
{
	(void)state;
	for (uint32_t revoking = 1; revoking <= 2; revoking++) {
		start(3, 1);
		for (uint8_t n = 0; n < 3; n++) {
			if (n < revoking)
				edit(&node[n].stored, 1);
			node[n].ballots = (struct key_ballots) { .promised = 8, .accepted = 8 };
			boot(n);
		}
		run(3 * SECOND);
		expect_agreement();
		assert_null(keyring_find(&node[0].sync.keys, 1));
	}
}

/* Node 2 has the higher ballot. The file is long, so the promises arrive before the revision. */
static void delayed_proposal_keeps_a_revocation(void **state)
{
	(void)state;
	for (uint16_t c = 10; c < PRINCIPALS; c++)
		add(&base, c);
	keyring_finish(&base);
	start(3, 1);
	run(3 * SECOND);
	node[2].side = true;
	begin_edit(&node[2], next_client++);
	begin_edit(&node[0], 1);
	run(5 * SECOND);
	assert_int_equal(client[1], REMOVED);
	assert_true(node[2].sync.paxos.ballot > node[0].sync.paxos.own.accepted);
	node[2].side = false;
	run(6 * SECOND);
	expect_agreement();
	assert_null(keyring_find(&node[2].sync.keys, 1));
}

/* ---- stale disks ----------------------------------------------------------------------------- */

static struct keyring copied_keys;
static struct key_ballots copied_ballots;

static void take_copy(uint8_t n)
{
	copied_keys = node[n].stored;
	copied_ballots = node[n].ballots;
}

/* The view service has detected the copy. */
static void restore_copy(uint8_t n)
{
	node[n].stored = copied_keys;
	node[n].ballots = copied_ballots;
	node[n].ballots.forgotten = FORGOTTEN_KEYS;
	boot(n);
}

static bool has_lease(uint8_t n)
{
	return now_ns < node[n].sync.paxos.current_until_ns;
}

/* Nodes 0 and 2 revoke client 1 without node 1. Node 0 is then cut off, and node 2 forgets. */
static void forget_a_revocation(void)
{
	start(3, 1);
	run(3 * SECOND);
	take_copy(2);
	node[1].side = true;
	begin_edit(&node[0], 1);
	run(5 * SECOND);
	assert_int_equal(client[1], REMOVED);
	node[2].side = true;
	restore_copy(2);
}

static void expect_revocation(void)
{
	for (uint8_t n = 0; n < node_count; n++)
		node[n].side = false;
	run(4 * SECOND);
	expect_agreement();
	assert_null(keyring_find(&node[0].sync.keys, 1));
}

static void stale_disk_confirms_nothing(void **state)
{
	(void)state;
	forget_a_revocation();
	run(5 * SECOND);
	assert_false(has_lease(1) || has_lease(2));
	expect_revocation();
}

/* The node's first round is due when it reaches a peer, and would have the highest ballot. */
static void stale_disk_starts_no_round(void **state)
{
	(void)state;
	forget_a_revocation();
	client[1] = IN_DOUBT; /* check only the outcome */
	node[1].paused = 2 * SECOND;
	run(6 * SECOND);
	expect_revocation();
}

static void stale_disk_casts_no_vote(void **state)
{
	(void)state;
	forget_a_revocation();
	begin_edit(&node[1], next_client++);
	run(6 * SECOND);
	assert_int_equal(client[3], IN_DOUBT);
	expect_revocation();
}

/* Only node 1 has accepted a revision, which the stale node adopts. */
static void stale_disk_does_not_count_its_own_vote(void **state)
{
	(void)state;
	start(3, 1);
	take_copy(2);
	restore_copy(2);
	node[0].side = true;
	edit(&node[1].stored, 1);
	node[1].ballots = (struct key_ballots) { .promised = 9, .accepted = 9 };
	boot(1);
	run(3 * SECOND);
	assert_null(keyring_find(&node[2].sync.keys, 1));
	assert_false(node[2].sync.paxos.committed);
}

/* The copy is from the time when nodes 1 and 2 were the only voters. */
static void stale_voters_prove_nothing(void **state)
{
	(void)state;
	forget_a_revocation();
	node[2].old_voters = 6;
	run(5 * SECOND);
	assert_false(has_lease(1) || has_lease(2));
	node[2].old_voters = 0;
	expect_revocation();
}

/* Starts a cluster that revokes client 1, after which the nodes in `stale` forget that. */
static void start_stale(uint32_t count, uint32_t stale, uint32_t down)
{
	start(count, 1);
	run(3 * SECOND);
	take_copy(0);
	begin_edit(&node[0], 1);
	run(2 * SECOND);
	assert_int_equal(client[1], REMOVED);
	for (uint8_t n = 0; n < count; n++) {
		node[n].side = down >> n & 1;
		if (stale >> n & 1)
			restore_copy(n);
	}
}

static void stale_disk_relearns_from_every_majority(void **state)
{
	static const struct {
		uint8_t count, stale, down, full, joint_voters;
		bool relearns;
	} cases[] = {
		{ .count = 2, .stale = 1, .relearns = true },
		{ .count = 3, .stale = 1, .down = 4 },
		{ .count = 3, .stale = 3, .relearns = true },
		{ .count = 4, .stale = 1, .down = 8, .relearns = true },
		{ .count = 4, .stale = 1, .down = 8, .full = 3, .relearns = true },
		{ .count = 4, .stale = 1, .down = 8, .joint_voters = 11 },
		{ .count = 4, .stale = 3, .down = 8 },
		{ .count = 5, .stale = 1, .down = 16, .relearns = true },
		{ .count = 5, .stale = 1, .down = 24 },
	};

	(void)state;
	for (uint32_t i = 0; i < ARRAY_LEN(cases); i++) {
		start_stale(cases[i].count, cases[i].stale, cases[i].down);
		joint_voters = cases[i].joint_voters;
		for (uint8_t n = 0; n < node_count; n++)
			node[n].disk_full = cases[i].full >> n & 1;
		run(5 * SECOND);
		assert_int_equal(node[0].sync.paxos.has_forgotten, !cases[i].relearns);
		assert_int_equal(has_lease(0) && has_lease(1), cases[i].relearns);
		/* It needs the current secrets to reach its peers. */
		assert_null(keyring_find(&node[0].sync.keys, 1));
	}
}

/* Node 2 promises node 4's ballot, forgets that, and then helps node 0 to commit a lower one. */
static void forgotten_promise_completes_no_round(void **state)
{
	uint64_t paused_ns;

	(void)state;
	start(5, 1);
	run(4 * SECOND);
	take_copy(2);
	node[4].cut = (uint8_t) ~(1u << 2);
	node[2].cut = (uint8_t) ~(1u << 4);
	begin_edit(&node[4], next_client++);
	run(SECOND / 5);
	assert_int_equal(node[4].sync.paxos.peer[2].state.promised, node[4].sync.paxos.ballot);

	paused_ns = now_ns;
	node[4].paused = UINT32_MAX;
	node[4].side = true;
	node[4].sync.paxos.current_until_ns = 0; /* this test is not about the lease */
	node[2].cut = 0;
	memset(node[2].inbox, 0, sizeof(node[2].inbox));
	restore_copy(2);
	run(SECOND);
	assert_false(node[2].sync.paxos.has_forgotten);
	node[1].side = true;
	begin_edit(&node[0], 1);
	run(5 * SECOND);
	assert_int_equal(client[1], REMOVED);
	assert_true(node[0].sync.paxos.own.accepted < node[4].sync.paxos.ballot);

	/* The proposer resumes without noticing its pause, and reaches only node 1. */
	client[1] = IN_DOUBT;
	node[4].lag_ns = now_ns - paused_ns;
	node[4].paused = node[4].cut = 0;
	run(SECOND / 2);
	assert_int_equal(node[1].sync.paxos.own.promised, node[4].sync.paxos.ballot);
	node[1].side = node[4].side = false;
	run(6 * SECOND);
	for (uint8_t n = 0; n < node_count; n++)
		assert_null(keyring_find(&node[n].sync.keys, 1));
}

static void paused_node_is_fenced_until_it_restarts(void **state)
{
	uint64_t paused_ns;

	(void)state;
	start(3, 1);
	run(3 * SECOND);
	paused_ns = now_ns;
	node[2].paused = UINT32_MAX;
	begin_edit(&node[0], 1);
	while (client[1] != REMOVED)
		run(1);
	assert_int_equal(node[0].sync.paxos.fenced & node[1].sync.paxos.fenced, 1u << 2);

	client[1] = IN_DOUBT; /* the node still has its lease */
	node[2].lag_ns = now_ns - paused_ns;
	node[2].paused = 0;
	for (uint32_t i = 0; i < SECOND && keyring_find(&node[2].sync.keys, 1); i++)
		run(1);
	assert_true(key_sync_has_missed_revision(&node[2].sync));

	node[2].stored = base;
	node[2].ballots = (struct key_ballots) { 0 };
	node[2].lag_ns = 0;
	boot(2);
	run(2 * SECOND);
	expect_agreement();
	for (uint8_t n = 0; n < node_count; n++) {
		assert_int_equal(node[n].sync.paxos.fenced, 0);
		assert_false(key_sync_has_missed_revision(&node[n].sync));
	}
}

static void revocation_waits_for_the_only_member(void **state)
{
	(void)state;
	start(3, 1);
	members = 1u << 2;
	run(3 * SECOND);
	node[2].paused = 10 * SECOND;
	begin_edit(&node[0], 1);
	run(10 * SECOND);
	assert_true(node[0].sync.paxos.committed);
	assert_int_equal(client[1], IN_DOUBT);
	run(SECOND);
	assert_int_equal(client[1], REMOVED);
}

/* Two members are paused together, and only one of them resumes. */
static void revocation_waits_until_a_member_fences(void **state)
{
	(void)state;
	start(5, 1);
	members = 1u << 3 | 1u << 4;
	run(3 * SECOND);
	node[3].paused = 10 * SECOND;
	node[4].paused = UINT32_MAX;
	begin_edit(&node[0], 1);
	for (uint32_t i = 0; client[1] != REMOVED; i++) {
		assert_true(i < 15 * SECOND);
		run(1);
	}
	assert_int_equal(node[3].sync.paxos.fenced, 1u << 4);
}

static void timely_and_silent_nodes_are_not_fenced(void **state)
{
	(void)state;
	start(3, 1);
	run(3 * SECOND);
	begin_edit(&node[0], 1);
	run(SECOND);
	node[2].side = true;
	run(10 * SECOND);
	for (uint8_t n = 0; n < node_count; n++)
		assert_true(node[n].sync.paxos.fenced == 0 && !node[n].sync.paxos.is_fenced);
}

static void stale_disk_relearns_among_keyless_peers(void **state)
{
	(void)state;
	base.nodes_required = false;
	keyring_finish(&base);
	start(3, 1);
	keyless = 6;
	node[1].paused = node[2].paused = UINT32_MAX;
	node[2].side = true;
	take_copy(0);
	restore_copy(0);
	begin_edit(&node[0], 1);
	run(3 * SECOND);
	assert_false(has_lease(0));
	assert_non_null(keyring_find(&node[0].sync.keys, 1));
	node[2].side = false;
	run(3 * SECOND);
	assert_true(has_lease(0));
	assert_int_equal(client[1], REMOVED);
}

static bool stays_forgotten(uint64_t cluster, uint32_t incarnation)
{
	struct key_ballots ballots = { 16, 16, 7, 3, .forgotten = FORGOTTEN_KEYS };

	assert_false(key_sync_resume(&a, &ballots, &b, cluster, incarnation));
	return ballots.forgotten != 0;
}

static void new_cluster_has_nothing_to_relearn(void **state)
{
	(void)state;
	assert_true(stays_forgotten(7, 3));  /* a restart */
	assert_false(stays_forgotten(8, 4)); /* an unsafe recovery */
	assert_false(stays_forgotten(7, 0)); /* a restore */
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(stale_copy_never_wins, setup),
		cmocka_unit_test_setup(manual_edits_are_adopted, setup),
		cmocka_unit_test_setup(new_file_is_not_obsolete, setup),
		cmocka_unit_test_setup(file_wins_only_in_a_new_cluster, setup),
		cmocka_unit_test_setup(saving_needs_no_free_space, setup),
		cmocka_unit_test_setup(slow_peer_is_not_manual, setup),
		cmocka_unit_test_setup(equal_ballots_converge, setup),
		cmocka_unit_test_setup(delayed_proposal_keeps_a_revocation, setup),
		cmocka_unit_test_setup(stored_revision_of_0_3_0_loads, setup),
		cmocka_unit_test_setup(returning_node_waits_for_a_majority, setup),
		cmocka_unit_test_setup(unsaved_revision_is_no_vote, setup),
		cmocka_unit_test_setup(newest_existing_file_is_adopted, setup),
		cmocka_unit_test_setup(rotation_reaches_a_node_that_was_down, setup),
		cmocka_unit_test_setup(completed_changes_survive_faults, setup),
		cmocka_unit_test_setup(stale_disk_confirms_nothing, setup),
		cmocka_unit_test_setup(stale_disk_starts_no_round, setup),
		cmocka_unit_test_setup(stale_disk_casts_no_vote, setup),
		cmocka_unit_test_setup(stale_disk_does_not_count_its_own_vote, setup),
		cmocka_unit_test_setup(stale_voters_prove_nothing, setup),
		cmocka_unit_test_setup(stale_disk_relearns_from_every_majority, setup),
		cmocka_unit_test_setup(forgotten_promise_completes_no_round, setup),
		cmocka_unit_test_setup(paused_node_is_fenced_until_it_restarts, setup),
		cmocka_unit_test_setup(revocation_waits_for_the_only_member, setup),
		cmocka_unit_test_setup(revocation_waits_until_a_member_fences, setup),
		cmocka_unit_test_setup(timely_and_silent_nodes_are_not_fenced, setup),
		cmocka_unit_test_setup(stale_disk_relearns_among_keyless_peers, setup),
		cmocka_unit_test_setup(new_cluster_has_nothing_to_relearn, setup),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
