/* SPDX-License-Identifier: Apache-2.0 */
/* Sessions: an update takes effect once, however often and wherever its request arrives. */
#include "replication/core/session/session_id.h"
#include "tests/unit/replication/session_rig.h"

/* ---- sessions -------------------------------------------------------------------------------- */

static void open_is_idempotent(void **state)
{
	bool evicted;
	struct session *a = opened(1, 1, 10);
	uint64_t id = a->id;

	(void)state;
	assert_ptr_equal(session_open(&table, 1, 5, 20, &evicted), a);
	assert_int_equal(a->id, id);
	assert_int_equal(a->used_ns, 20);
	assert_false(evicted);
	assert_null(session_find(&table, id ^ 0x10000));
	assert_null(session_find(&table, 0));
	assert_null(session_find(&table, COUNT + 1));
	assert_null(session_of(&table, 2));
}

/*
 * R24: clients that open their sessions again and again, as many as the table holds, do not evict
 * each other: a session that is there is named again, and nothing is forgotten.
 */
static void opening_again_evicts_nobody(void **state)
{
	uint64_t id[COUNT];
	bool evicted;

	(void)state;
	for (uint64_t i = 0; i < COUNT; i++)
		id[i] = opened(i + 1, 1, i)->id;
	for (uint64_t i = 0; i < 10 * COUNT; i++) {
		uint64_t client = i * 3 % COUNT;
		struct session *s = session_open(&table, client + 1, 1 + i, 100 + i, &evicted);

		assert_non_null(s);
		assert_int_equal(s->id, id[client]);
		assert_false(evicted);
	}
	assert_true(table.complete);
}

static void least_recently_used_goes(void **state)
{
	struct session *s[COUNT];
	uint64_t id[COUNT];
	bool evicted;

	(void)state;
	for (uint64_t i = 0; i < COUNT; i++) {
		s[i] = opened(i + 1, 1, 10 - i); /* the last one is the oldest */
		id[i] = s[i]->id;
	}
	assert_true(table.complete);
	session_begin(&table, s[3], 1); /* under way: must stay */
	assert_ptr_equal(session_open(&table, 5, 9, 20, &evicted), s[2]);
	assert_true(evicted);
	assert_false(table.complete);
	assert_null(session_find(&table, id[2]));
	assert_null(session_of(&table, 3));
	assert_ptr_equal(session_find(&table, id[3]), s[3]);
	for (uint64_t i = 0; i < 3; i++)
		session_begin(&table, s[i], 9);
	assert_null(session_open(&table, 6, 1, 30, &evicted));
	assert_false(evicted);
}

/*
 * S-EVICT: once anything was forgotten, a client that comes with a history gets a floor: what it
 * asked below it may have been executed. While nothing was forgotten, unknown means never seen.
 */
static void a_floor_stands_for_what_was_forgotten(void **state)
{
	(void)state;
	assert_int_equal(opened(1, 100, 1)->floor, 0);
	for (uint64_t client = 2; client <= COUNT + 1; client++)
		opened(client, 1, client);
	assert_false(table.complete);
	assert_int_equal(opened(1, 100, 50)->floor, 100);
	session_table_clear(&table, true);
	assert_null(session_of(&table, 1));
	assert_int_equal(opened(1, 100, 60)->floor, 0);
	session_table_clear(&table, false);
	assert_int_equal(opened(1, 100, 70)->floor, 100);
}

/*
 * A copy of an OPEN that the network kept for long: while the session lives it is just named again,
 * with all it remembers. Once it has given way the copy opens another one: requests of the first
 * must never be taken for this one's, which remembers none of their outcomes.
 */
static void open_arrives_late(void **state)
{
	struct session *s = opened(1, 1, 1);
	uint64_t id = s->id;

	(void)state;
	answer(s, 1, STATUS_OK, (struct op_ts) { 2, 3 });
	assert_ptr_equal(opened(1, 1, 2), s);
	assert_int_equal(verdict(s, 1), SESSION_DONE);
	for (uint64_t client = 2; client <= 5; client++)
		opened(client, 1, client + 1);
	assert_null(session_find(&table, id));
	s = opened(1, 1, 9);
	assert_true(s->id != id);
	assert_null(session_find(&table, id));
	assert_int_equal(verdict(s, 1), SESSION_NEW);
}

/* A table that runs nothing and is full keeps answering with the newest clients; all stay found. */
static void the_index_survives_many_clients(void **state)
{
	enum { SLOTS = 64, CLIENTS = 5000 };
	static uint64_t newest[SLOTS]; /* clients in order of use, as the table must have them */
	uint64_t random = 7;
	uint32_t used = 0;

	(void)state;
	make_table(&table, &table_mem, SLOTS, 4);
	for (uint64_t i = 1; i <= CLIENTS; i++) {
		uint64_t client;
		uint32_t at = 0;

		random = random * 6364136223846793005ull + 1442695040888963407ull;
		client = 1 + (random >> 33) % 200;
		opened(client, 1, i);
		while (at < used && newest[at] != client)
			at++;
		if (at == used && used < SLOTS)
			used++;
		at = at == used || at == SLOTS ? used - 1 : at;
		memmove(newest + 1, newest, at * sizeof(*newest));
		newest[0] = client;
		for (uint64_t c = 1; c <= 200; c++) {
			struct session *s = session_of(&table, c);
			bool expected = false;

			for (uint32_t k = 0; k < used; k++)
				expected |= newest[k] == c;
			assert_int_equal(s != NULL, expected);
			if (s)
				assert_int_equal(s->client, c);
		}
	}
}

/* ---- outcomes -------------------------------------------------------------------------------- */

static void one_outcome_each(void **state)
{
	struct session_outcome *o = NULL;
	struct session *s = opened(1, 1, 1);

	(void)state;
	assert_int_equal(session_check(&table, s, 7, &o), SESSION_NEW);
	o = session_begin(&table, s, 7);
	assert_int_equal(s->running, 1);
	assert_int_equal(verdict(s, 7), SESSION_RUNNING);
	assert_int_equal(verdict(s, 7 + WINDOW), SESSION_FULL);
	session_stop(s, o);
	assert_int_equal(s->running, 0);
	assert_int_equal(verdict(s, 7), SESSION_KNOWN); /* it ran, and nothing is known about it */
	answer(s, 7, STATUS_CONFLICT, (struct op_ts) { 4, 2 });
	assert_int_equal(session_check(&table, s, 7, &o), SESSION_DONE);
	assert_int_equal(o->status, STATUS_CONFLICT);
	assert_int_equal(o->ts.version, 4);
	assert_int_equal(verdict(s, 7 + WINDOW), SESSION_NEW);
	o = session_begin(&table, s, 7 + WINDOW);
	assert_int_equal(o->fate, OUTCOME_NONE);
	assert_int_equal(o->ts.version, 0);
	assert_int_equal(verdict(s, 7), SESSION_OLD);
}

static void misuse_is_noticed(void **state)
{
	struct session *s = opened(1, 1, 1);
	struct session_outcome *o = session_begin(&table, s, 9);

	(void)state;
	expect_assert_failure(session_begin(&table, s, 9));
	session_stop(s, o);
	expect_assert_failure(session_stop(s, o));
	expect_assert_failure(session_begin(&table, s, 9 - WINDOW));
	expect_assert_failure(session_table_init(&table, table_mem, 0, WINDOW, 1));
	expect_assert_failure(session_table_init(&table, table_mem, CLIENTS_MAX + 1, WINDOW, 1));
	expect_assert_failure(session_table_init(&table, table_mem, COUNT, 2, 1));
	expect_assert_failure(session_table_init(&table, table_mem, COUNT, 12, 1));
	expect_assert_failure(session_table_init(&table, table_mem, COUNT, 2 * SESSION_WINDOW, 1));
}

/* ---- what passes through as somebody's update ------------------------------------------------ */

static void what_a_replica_saw_is_known(void **state)
{
	struct session_outcome *o;
	struct request_id request_id;
	uint32_t link = seen(&table, 9, 3, (struct op_ts) { 2, 1 }, OUTCOME_SEEN);
	struct session *s = session_of(&table, 9);

	(void)state;
	assert_non_null(s);
	assert_int_equal(s->id, 0); /* the client has not been here: no requests from it */
	assert_int_equal(session_check(&table, s, 3, &o), SESSION_KNOWN);
	assert_int_equal(o->fate, OUTCOME_SEEN);
	assert_ptr_equal(session_at(&table, link), o);
	request_id = session_request_id(&table, link);
	assert_int_equal(request_id.client, 9);
	assert_int_equal(request_id.request, 3);
	o = session_begin(&table, s, 3); /* a retry keeps what is known until it is answered */
	assert_int_equal(o->fate, OUTCOME_SEEN);
	assert_int_equal(o->ts.version, 2);
	session_stop(s, o);
}

static void the_newest_try_counts(void **state)
{
	struct session_outcome *o;
	struct request_id request_id = { 9, 3 };
	uint32_t link = seen(&table, 9, 3, (struct op_ts) { 5, 1 }, OUTCOME_SEEN);

	(void)state;
	session_seen(&table, &request_id, HASH, (struct op_ts) { 5, 1 }, OUTCOME_TOOK, 1, &o);
	assert_int_equal(o->fate, OUTCOME_SEEN); /* the same once more */
	session_seen(&table, &request_id, HASH, (struct op_ts) { 4, 1 }, OUTCOME_TOOK, 1, &o);
	assert_int_equal(o->ts.version, 5); /* an older try */
	assert_int_equal(link, session_seen(&table, &request_id, HASH, (struct op_ts) { 8, 2 },
					    OUTCOME_TOOK, 1, &o));
	assert_int_equal(o->fate, OUTCOME_TOOK);
	assert_int_equal(o->ts.version, 8);
	o->fate = OUTCOME_DONE; /* answered here: stays so */
	session_seen(&table, &request_id, HASH, (struct op_ts) { 9, 2 }, OUTCOME_SEEN, 1, &o);
	assert_int_equal(o->fate, OUTCOME_DONE);
}

static void the_next_request_has_an_old_ones_place(void **state)
{
	struct session_outcome *o =
		session_at(&table, seen(&table, 9, 3, (struct op_ts) { 5, 1 }, OUTCOME_SEEN));
	struct session *s = session_of(&table, 9);

	(void)state;
	assert_ptr_equal(session_free_place(&table, s, 3 + WINDOW), o);
	assert_null(session_free_place(&table, s, 3));
	session_begin(&table, s, 3);
	assert_null(session_free_place(&table, s, 3 + WINDOW)); /* it runs */
}

static void a_window_keeps_the_newest_requests(void **state)
{
	struct session *s;
	struct request_id request_id;
	uint32_t link = seen(&table, 9, 3, (struct op_ts) { 2, 1 }, OUTCOME_SEEN);

	(void)state;
	s = session_of(&table, 9);
	assert_int_equal(seen(&table, 9, 3 + WINDOW, (struct op_ts) { 4, 1 }, OUTCOME_SEEN), link);
	request_id = session_request_id(&table, link);
	assert_int_equal(request_id.request,
			 3 + WINDOW); /* the link's owner sees it is another's */
	assert_int_equal(seen(&table, 9, 3, (struct op_ts) { 6, 1 }, OUTCOME_TOOK), 0);
	assert_int_equal(verdict(s, 3), SESSION_OLD);
	session_begin(&table, s, 4);
	assert_int_equal(seen(&table, 9, 4 + WINDOW, (struct op_ts) { 6, 1 }, OUTCOME_SEEN), 0);
	assert_int_not_equal(seen(&table, 9, 4, (struct op_ts) { 6, 1 }, OUTCOME_SEEN), 0);
}

static void links_of_evicted_sessions_lead_elsewhere(void **state)
{
	struct op_ts ts = { 2, 1 };
	uint32_t link = seen(&table, 9, 3, ts, OUTCOME_SEEN);

	(void)state;
	assert_null(session_at(&table, 0));
	assert_int_equal(session_at(&table, link)->key, HASH);
	for (uint64_t client = 1; client <= COUNT; client++)
		opened(client, 1, 10 + client);
	assert_null(session_of(&table, 9));
	assert_false(table.complete);
	/* Whoever follows it compares: key and ts are not those it was made for. */
	assert_int_not_equal(session_request_id(&table, link).client, 9);
	assert_int_not_equal(op_ts_compare(session_at(&table, link)->ts, ts), 0);
	link = seen(&table, 2, 3, ts, OUTCOME_SEEN);
	session_table_clear(&table, true);
	assert_int_equal(session_at(&table, link)->request, 0);
	assert_int_not_equal(op_ts_compare(session_at(&table, link)->ts, ts), 0);
}

static void what_cannot_be_kept_makes_the_table_incomplete(void **state)
{
	(void)state;
	for (uint64_t client = 1; client <= COUNT; client++)
		session_begin(&table, opened(client, 1, 1), 1);
	assert_true(table.complete);
	assert_int_equal(seen(&table, 9, 3, (struct op_ts) { 2, 1 }, OUTCOME_SEEN), 0);
	assert_false(table.complete);
}

/* S-EVICT: answered EVICTED, a request is never executed, however often tries of it are seen. */
static void what_was_forgotten_stays_so(void **state)
{
	struct session *s = opened(1, 1, 10);
	struct session_outcome *o;

	(void)state;
	session_forget(&table, s, 3);
	for (uint32_t i = 0; i < 3; i++) {
		seen(&table, 1, 3, (struct op_ts) { 20 + i, 7 }, OUTCOME_SEEN);
		assert_int_equal(session_check(&table, s, 3, &o), SESSION_KNOWN);
		assert_int_equal(o->fate, OUTCOME_UNSURE);
	}
}

/* ---- more clients than the table has windows, or places -------------------------------------- */

#define MANY 4000u

static bool forgot(const struct session *s, uint64_t request, uint8_t flags)
{
	struct wire_message m = { .type = WIRE_PUT, .id = request, .flags = flags };

	return session_forgot(s, &m);
}

/* A client known by others' updates alone is not held to have lost all that it will ever ask. */
static void a_start_leaves_new_requests_alone(void **state)
{
	struct request_id seen = { 7, 3 };
	struct wire_message next = { .type = WIRE_PUT, .id = 8 };
	struct session_outcome *o;
	uint8_t pack[SESSION_PACK_BYTES];
	uint32_t cursor = 0, bytes;
	struct session *s;
	bool evicted;

	(void)state;
	table.complete = false;
	assert_int_not_equal(
		session_seen(&table, &seen, HASH, (struct op_ts) { 5, 1 }, OUTCOME_SEEN, 1, &o), 0);
	bytes = session_pack(&table, &cursor, pack);
	assert_true(session_restore(&other, pack, bytes));
	s = session_open(&other, 7, 8, 2, &evicted);
	assert_false(session_forgot(s, &next));
	next.id = 2;
	next.flags = WIRE_OLD;
	assert_true(session_forgot(s, &next));
}

/* many: this many clients have asked for 1 .. requests, one after the other. */
static void many(uint64_t requests)
{
	make_table(&table, &table_mem, MANY, SESSION_WINDOW);
	for (uint64_t request = 1; request <= requests; request++)
		for (uint64_t client = 1; client <= MANY; client++)
			seen(&table, client, request, (struct op_ts) { request, 7 }, OUTCOME_SEEN);
}

static void what_each_of_many_asked_last_is_known(void **state)
{
	(void)state;
	many(9);
	assert_true(table.complete);
	for (uint64_t client = 1; client <= MANY; client++) {
		struct session *s = session_of(&table, client);

		for (uint64_t request = 10 - OWN_PLACES; request <= 9; request++)
			assert_int_equal(verdict(s, request), SESSION_KNOWN);
		assert_int_equal(verdict(s, 10), SESSION_NEW);
		assert_false(forgot(s, 10, 0));
		/* An older one is either known or never executed again. */
		if (verdict(s, 5) != SESSION_KNOWN)
			assert_true(forgot(s, 5, WIRE_SURE));
	}
}

/* Who asks for much at once gets a window; who has not used his for a while keeps what is newest.
 */
static void windows_go_to_who_needs_them(void **state)
{
	struct session *s;

	(void)state;
	many(9);
	s = opened(MANY + 1, 1, 1000000000);
	for (uint64_t request = 1; request <= SESSION_WINDOW; request++) {
		assert_int_equal(verdict(s, request), SESSION_NEW);
		session_begin(&table, s, request);
	}
	for (uint64_t request = 1; request <= SESSION_WINDOW; request++)
		assert_int_equal(verdict(s, request), SESSION_RUNNING);
	assert_int_equal(verdict(s, SESSION_WINDOW + OWN_PLACES + 1), SESSION_FULL);
	for (uint64_t client = 1; client <= MANY; client++)
		if (session_of(&table, client))
			assert_int_equal(verdict(session_of(&table, client), 9), SESSION_KNOWN);
}

/*
 * busy: all windows have owners that use them without a pause; client MANY + 1 has none, and has
 * opened its session.
 */
static struct session *busy(uint64_t now_ns)
{
	make_table(&table, &table_mem, MANY, SESSION_WINDOW);
	for (uint64_t client = 1; client <= table.wides; client++) {
		struct session *s = opened(client, 1, now_ns);

		for (uint64_t request = 1; request <= OWN_PLACES + 1; request++)
			if (verdict(s, request) == SESSION_NEW)
				answer(s, request, STATUS_OK, (struct op_ts) { request, 7 });
	}
	assert_int_equal(table.wides_used, table.wides);
	return opened(MANY + 1, 1, now_ns);
}

/* Its newest outcomes move to its own places then, which the first pack has passed. */
static void a_window_goes_between_two_packs(void **state)
{
	const uint64_t second = 1000000000, last = 3 * SESSION_PACK_MAX;
	struct session *next = busy(second), *s = session_of(&table, 1);
	uint8_t bytes[SESSION_PACK_BYTES];
	uint32_t cursor = 0, n;

	(void)state;
	make_table(&other, &other_mem, MANY, SESSION_WINDOW);
	for (uint64_t request = OWN_PLACES + 2; request <= last; request++)
		answer(s, request, STATUS_OK, (struct op_ts) { request, 7 });
	n = session_pack(&table, &cursor, bytes);
	session_use(&table, next, 2 * second);
	for (uint64_t request = 1; request <= 3 * OWN_PLACES; request++)
		if (verdict(next, request) == SESSION_NEW)
			answer(next, request, STATUS_OK, (struct op_ts) { request, 7 });
	assert_int_equal(s->wide, 0);
	for (; n > 0; n = session_pack(&table, &cursor, bytes))
		assert_true(session_unpack(&other, bytes, n, 5));
	assert_non_null(copied(1, last));
}

/* A datagram that the network kept for long is not taken for new when its client gets a window. */
static void a_window_brings_nothing_back(void **state)
{
	const uint64_t second = 1000000000;
	struct session *s = busy(second);

	(void)state;
	for (uint64_t request = 1; request < 1000; request += 400) { /* it reads in between */
		assert_int_equal(verdict(s, request), SESSION_NEW);
		answer(s, request, STATUS_OK, (struct op_ts) { request, 7 });
	}
	assert_int_equal(verdict(s, 1), SESSION_OLD);
	opened(MANY + 1, 1, 2 * second);
	assert_int_equal(verdict(s, 1201), SESSION_NEW);
	session_begin(&table, s, 1201);
	assert_int_equal(verdict(s, 1205), SESSION_NEW);
	assert_int_not_equal(s->wide, 0);
	for (uint64_t request = 1; request < 1000; request += 400) {
		assert_int_equal(verdict(s, request), SESSION_OLD);
		assert_null(session_free_place(&table, s, request));
	}
}

/*
 * S-KNOWN: a client without a window that has much under way: what finds no place, or is lost on
 * its way, is executed when it comes again, and not EVICTED. What was executed and forgotten is.
 */
static void what_never_came_is_no_loss(void **state)
{
	struct session *s = busy(1);

	(void)state;
	for (uint64_t request = 1; request <= 4 * OWN_PLACES; request++) {
		if (request == 2 || request == 7)
			continue;
		assert_int_equal(verdict(s, request), SESSION_NEW);
		assert_false(forgot(s, request, 0));
		answer(s, request, STATUS_OK, (struct op_ts) { request, 7 });
	}
	assert_int_equal(s->wide, 0);
	for (uint64_t request = 1; request <= 3 * OWN_PLACES; request++) {
		assert_int_equal(verdict(s, request), SESSION_NEW);
		assert_int_equal(forgot(s, request, WIRE_SURE), request != 2 && request != 7);
	}
	answer(s, 2, STATUS_OK, (struct op_ts) { 99, 7 });
	assert_int_equal(verdict(s, 2), SESSION_DONE);
	answer(s, 7, STATUS_OK, (struct op_ts) { 99, 7 });
	for (uint64_t request = 1; request <= 4 * OWN_PLACES; request++)
		if (verdict(s, request) == SESSION_NEW)
			assert_true(forgot(s, request, WIRE_SURE));
	assert_int_equal(verdict(s, 4 * OWN_PLACES + 1), SESSION_NEW);
	assert_false(forgot(s, 4 * OWN_PLACES + 1, 0));
}

/* ---- by chance ------------------------------------------------------------------------------- */

#define PLAYERS 24u
#define ASKED	4000u

/* player: a client that asks this node and others, and reads in between. */
struct player {
	struct session *s;
	uint64_t next, low; /* lower requests have an answer */
	bool came[ASKED], elsewhere[ASKED], answered[ASKED];
	struct session_outcome *running[ASKED];
};

static uint64_t chance(uint64_t below)
{
	static uint64_t state = 5;

	state = state * 6364136223846793005ull + 1442695040888963407ull;
	return (state >> 33) % below;
}

static void execute(struct player *p, uint64_t request)
{
	assert_false(p->came[request]);
	p->came[request] = true;
}

/* arrives: here, for the first time or again. */
static void arrives(struct player *p, uint64_t request)
{
	struct session_outcome *o = NULL;
	enum session_verdict v;

	if (!p->elsewhere[request] && !forgot(p->s, request, WIRE_SURE))
		o = session_free_place(&table, p->s, request);
	if (o) {
		execute(p, request);
		session_start(p->s, o, request);
		p->running[request] = o;
		return;
	}
	v = session_check(&table, p->s, request, &o);
	if (v != SESSION_NEW)
		return;
	if (forgot(p->s, request, WIRE_SURE) ||
	    (p->elsewhere[request] && session_may_be_stray(&table, request, 0))) {
		assert_true(p->came[request]);
		session_forget(&table, p->s, request);
		p->answered[request] = true;
		return;
	}
	execute(p, request);
	p->running[request] = session_begin(&table, p->s, request);
}

static void ends(struct player *p, uint64_t request)
{
	if (!p->running[request])
		return;
	p->running[request]->fate = OUTCOME_DONE;
	session_stop(p->s, p->running[request]);
	p->running[request] = NULL;
	p->answered[request] = true;
}

/* elsewhere: another node executes it, and this one hears of that. */
static void elsewhere(struct player *p, uint64_t request, uint64_t now_ns)
{
	struct request_id request_id = { p->s->client, request };
	struct session_outcome *o;

	if (p->came[request])
		return;
	execute(p, request);
	p->answered[request] = p->elsewhere[request] = true;
	session_seen(&table, &request_id, request, (struct op_ts) { request, 7 }, OUTCOME_SEEN,
		     now_ns, &o);
}

static void plays(struct player *p, uint64_t now_ns)
{
	uint64_t request;

	while (p->low < p->next && p->answered[p->low])
		p->low++;
	if (p->next + 8 < ASKED && p->next + 8 - p->low < SESSION_WINDOW && chance(3) != 0) {
		p->next++;
		for (uint64_t reads = chance(8) == 0 ? chance(8) : 0; reads != 0; reads--)
			p->answered[p->next++] = true;
	}
	p->s->used_ns = now_ns;
	request = p->next - 1 - chance(min_u64(p->next - 1, chance(20) == 0 ? ASKED : 12));
	if (chance(6) == 0 && !p->answered[request])
		elsewhere(p, request, now_ns);
	else if (!p->answered[request] || p->came[request])
		arrives(p, request);
	ends(p, p->next - 1 - chance(min_u64(p->next - 1, 12)));
	ends(p, p->low);
	if (!p->answered[p->low] && p->low < p->next)
		arrives(p, p->low);
}

/*
 * S-ONCE, S-KNOWN: clients with much under way that share few windows: nothing is executed twice,
 * and nothing that never was here counts as forgotten.
 */
static void nothing_twice_and_nothing_lost(void **state)
{
	struct player *players = calloc(PLAYERS, sizeof(*players));
	uint64_t now_ns = 1;

	(void)state;
	make_table(&table, &table_mem, SESSIONS_MAX + 1, SESSION_WINDOW);
	for (uint32_t i = 0; i < PLAYERS; i++) {
		players[i].s = opened(i + 1, 1, now_ns);
		players[i].next = 2;
		players[i].low = 1;
	}
	for (uint32_t i = 0; i < 600000; i++) {
		plays(&players[i / 500 % 3 == 0 ? chance(4) : chance(PLAYERS)], now_ns);
		now_ns += chance(100) == 0 ? chance(100000000) : chance(10000);
	}
	for (uint32_t i = 0; i < PLAYERS; i++)
		assert_true(players[i].low > ASKED / 4);
	free(players);
}

/* The log tells of a write that was overtaken, not of its key: if it finds no place it is lost. */
static void a_note_without_a_place_is_lost(void **state)
{
	struct session *s = busy(1);
	struct request_id request_id = { MANY + 1, 1 };
	struct session_outcome *o;

	(void)state;
	answer(s, 5, STATUS_OK, (struct op_ts) { 5, 7 });
	assert_false(forgot(s, 1, 0));
	session_seen(&table, &request_id, 0, (struct op_ts) { 4, 7 }, OUTCOME_UNSURE, 1, &o);
	assert_null(o);
	assert_true(forgot(s, 1, WIRE_SURE));
}

/* S-KNOWN: a table that has forgotten somebody says how far back it remembers all others. */
static void it_tells_how_far_back_it_remembers(void **state)
{
	const uint64_t s = 1000000000;

	(void)state;
	for (uint64_t client = 1; client <= COUNT; client++)
		opened(client, 1, client * s);
	assert_int_equal(session_remembers_ns(&table, 9 * s), UINT64_MAX);
	opened(COUNT + 1, 1, 9 * s);
	/* A client's clock may be slewed by a tenth. */
	assert_in_range(session_remembers_ns(&table, 9 * s), 6 * s, 8 * s - 8 * s / 10 - 1);
	opened(COUNT + 2, 1, 9 * s);
	assert_in_range(session_remembers_ns(&table, 9 * s), 5 * s, 7 * s - 7 * s / 10 - 1);
	session_unpacked(&table, false, 9 * s); /* what came by copy has gaps */
	assert_int_equal(session_remembers_ns(&table, 9 * s), 0);
}

static void a_stray_is_about_its_key(void **state)
{
	(void)state;
	assert_false(session_may_be_stray(&table, HASH, 0));
	session_stray(&table, HASH, 10);
	assert_true(session_may_be_stray(&table, HASH, 0));
	assert_true(session_may_be_stray(&table, HASH, 10));
	assert_false(session_may_be_stray(&table, HASH, 11));
	assert_false(session_may_be_stray(&table, HASH + 1, 0));
	for (uint64_t key = 1; key <= STRAYS; key++)
		session_stray(&table, HASH + key, 20);
	assert_true(session_may_be_stray(&table, 5, 10)); /* too many to tell which */
	assert_false(session_may_be_stray(&table, 5, 11));
}

/* The vector of 16 bytes that comes with SipHash; and no number follows from others. */
static void nobody_guesses_a_number(void **state)
{
	const uint64_t secret[2] = { 0x0706050403020100ull, 0x0f0e0d0c0b0a0908ull };
	uint64_t id;

	(void)state;
	assert_int_equal(session_id_of(secret, secret[0], secret[1]), 0x3f2acc7f57c29bdbull);
	id = opened(1, 1, 1)->id;
	make_table(&table, &table_mem, COUNT, WINDOW);
	table.secret[1] = 1;
	assert_int_not_equal(opened(1, 1, 1)->id >> 16, id >> 16);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(open_is_idempotent),
		CASE(opening_again_evicts_nobody),
		CASE(least_recently_used_goes),
		CASE(a_floor_stands_for_what_was_forgotten),
		CASE(open_arrives_late),
		CASE(the_index_survives_many_clients),
		CASE(one_outcome_each),
		CASE(misuse_is_noticed),
		CASE(what_a_replica_saw_is_known),
		CASE(the_newest_try_counts),
		CASE(the_next_request_has_an_old_ones_place),
		CASE(a_window_keeps_the_newest_requests),
		CASE(links_of_evicted_sessions_lead_elsewhere),
		CASE(what_cannot_be_kept_makes_the_table_incomplete),
		CASE(what_was_forgotten_stays_so),
		CASE(a_start_leaves_new_requests_alone),
		CASE(what_each_of_many_asked_last_is_known),
		CASE(windows_go_to_who_needs_them),
		CASE(a_window_goes_between_two_packs),
		CASE(a_window_brings_nothing_back),
		CASE(what_never_came_is_no_loss),
		CASE(a_note_without_a_place_is_lost),
		CASE(nothing_twice_and_nothing_lost),
		CASE(it_tells_how_far_back_it_remembers),
		CASE(a_stray_is_about_its_key),
		CASE(nobody_guesses_a_number),
	};

	return cmocka_run_group_tests_name("session", tests, NULL, NULL);
}
