/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Enumerates raft_tally_decide() for up to five voters. The properties quantify over the majorities
 * that may have taken an earlier decision, and use none of the product's counting formulas.
 */
#include "replication/raft/tally.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#define NODES 5u
#define SETS  (1u << NODES)
#define SELF  1u /* node 0 stands */

/* Bit m of an element is set if the node set m has that relation to the element's index. */
static uint32_t majorities_of[SETS], subsets_of[SETS], meets_once[SETS], meets_twice[SETS];

struct round {
	struct raft_conf conf;
	struct raft_tally tally;
	uint8_t flags;
};

/* A peer's response. The bits correspond to the fields of the tally. */
enum { SILENT = 0, GRANT = 1, BLANK = 2, SUSPECT = 4, COLD = 8, PAIR = 16, ABSTAIN = 32 };
#define WITNESS 64u

static uint32_t verdicts_seen;

static int list_sets(void **state)
{
	(void)state;
	for (uint32_t all = 0; all < SETS * SETS; all++) {
		uint32_t set = all / SETS, m = all % SETS, is_subset = (m & ~set) == 0;
		int inside = __builtin_popcount(set & m), outside = __builtin_popcount(set & ~m);

		subsets_of[set] |= is_subset << m;
		majorities_of[set] |= (uint32_t)(is_subset && inside > outside) << m;
		meets_once[set] |= (uint32_t)(inside >= 1) << m;
		meets_twice[set] |= (uint32_t)(inside >= 2) << m;
	}
	return 0;
}

static void require(const struct round *r, bool holds, const char *property)
{
	const struct raft_tally *t = &r->tally;

	if (!holds)
		fail_msg(
			"%s: voters %x, old %x, witnesses %x, flags %x, granted %x, blank %x, "
			"suspect %x, cold %x, pair %x, abstained %x",
			property, r->conf.voters, r->conf.voters_old, r->conf.witnesses, r->flags,
			t->granted, t->blank, t->suspect, t->cold, t->pair, t->abstained);
}

static bool is_unanimous(const struct round *r)
{
	return !((r->conf.voters | r->conf.voters_old) &
		 ~(r->tally.granted | r->tally.blank | SELF));
}

static uint32_t supporters(const struct round *r)
{
	return SELF | r->tally.granted | (is_unanimous(r) ? r->tally.blank : 0u);
}

/* No disjoint set of nodes can elect another leader in this term. */
static bool excludes_rivals(const struct round *r, uint8_t voters)
{
	return voters == 0 || (majorities_of[voters] & subsets_of[supporters(r)]);
}

/* Each majority has a supporter besides a stale candidate, unless the pair has decided nothing. */
static bool survives_stale_candidate(const struct round *r, uint8_t voters)
{
	for (uint32_t peer = 2; peer < SETS; peer <<= 1)
		if ((r->tally.pair & peer) && r->conf.voters_old == (SELF | peer))
			return true;
	return !(r->flags & RAFT_OLD_COPY) ||
	       !(majorities_of[voters] & ~meets_once[supporters(r) & ~SELF]);
}

/* Whichever suspect disk has lost a majority's decision, another respondent remembers it. */
static bool survives_one_rollback(const struct round *r, uint8_t voters)
{
	uint32_t data = (r->conf.voters | r->conf.voters_old) & ~(uint32_t)r->conf.witnesses;
	uint32_t present = supporters(r), trusted = present & ~(uint32_t)r->tally.suspect;

	if (r->flags & RAFT_SUSPECT)
		trusted &= ~SELF;
	if ((data & ~present) == 0)
		present |= r->tally.abstained;
	return (voters & ~present) == 0 ||
	       !(majorities_of[voters] & ~(meets_once[trusted] | meets_twice[present]));
}

static bool in_both(const struct round *r, bool (*property)(const struct round *, uint8_t))
{
	return property(r, r->conf.voters) && property(r, r->conf.voters_old);
}

static void check(const struct round *r)
{
	enum raft_verdict verdict = raft_tally_decide(&r->tally, &r->conf, SELF, r->flags);
	bool is_quorum = in_both(r, excludes_rivals) && in_both(r, survives_stale_candidate);
	bool is_safe = is_quorum && in_both(r, survives_one_rollback);
	uint32_t cold = r->tally.cold | (r->flags & RAFT_COLD ? SELF : 0);
	bool may_reuse_term = !is_unanimous(r) && (supporters(r) & cold);

	verdicts_seen |= 1u << verdict;
	require(r, (verdict != RAFT_NO_QUORUM) == is_quorum, "a quorum meets every other quorum");
	require(r, verdict < RAFT_WON_ALL_COLD || is_safe, "a winner has every committed entry");
	require(r, verdict >= RAFT_WON_ALL_COLD || !is_safe, "a safe candidate wins");
	if (!is_safe)
		return;
	require(r, (verdict != RAFT_WON) == may_reuse_term,
		"terms are skipped if only a missing voter may remember them");
	require(r, (verdict == RAFT_WON_ALL_COLD) == (may_reuse_term && !(supporters(r) & ~cold)),
		"only a full restart waits for a missing voter");
}

static void respond(struct round *r, uint8_t peer, uint8_t response)
{
	r->tally.granted |= response & GRANT ? peer : 0;
	r->tally.blank |= response & BLANK ? peer : 0;
	r->tally.suspect |= response & SUSPECT ? peer : 0;
	r->tally.cold |= response & COLD ? peer : 0;
	r->tally.pair |= response & PAIR ? peer : 0;
	r->tally.abstained |= response & ABSTAIN ? peer : 0;
	r->conf.witnesses |= response & WITNESS ? peer : 0;
}

/* The candidate is an old voter, a new voter, both or neither, with every state of its disk. */
static void check_candidates(const struct round *peers)
{
	for (uint32_t i = 0; i < 32; i++) {
		struct round r = *peers;

		r.conf.voters |= i & 1 ? SELF : 0;
		r.conf.voters_old |= i & 2 ? SELF : 0;
		r.flags = (uint8_t)((i & 4 ? RAFT_OLD_COPY : 0) | (i & 8 ? RAFT_SUSPECT : 0) |
				    (i & 16 ? RAFT_COLD : 0));
		if (r.conf.voters != 0)
			check(&r);
	}
}

static const uint8_t responses[] = {
	SILENT,
	GRANT,
	GRANT | SUSPECT,
	GRANT | COLD,
	GRANT | SUSPECT | COLD,
	GRANT | PAIR,
	GRANT | PAIR | SUSPECT | COLD,
	BLANK,
	BLANK | SUSPECT | COLD,
	BLANK | GRANT, /* two responses in one round */
	WITNESS | SILENT,
	WITNESS | BLANK,
	WITNESS | ABSTAIN,
	WITNESS | ABSTAIN | GRANT,
};

/* A peer is absent (kind 0), or gives one of the responses as a new voter, an old voter or both. */
#define KINDS (1 + 3 * ARRAY_LEN(responses))

static void add_peer(struct round *r, uint8_t peer, uint32_t kind)
{
	if (kind == 0)
		return;
	r->conf.voters |= kind % 3 != 0 ? peer : 0;
	r->conf.voters_old |= kind % 3 != 1 ? peer : 0;
	respond(r, peer, responses[(kind - 1) / 3]);
}

/* The peers are interchangeable, so their kinds are enumerated in descending order only. */
static void all_rounds_of_five_voters(void **state)
{
	uint32_t kind[NODES] = { 0 };

	(void)state;
	while (kind[1] < KINDS) {
		struct round r = { 0 };
		uint32_t n;

		for (n = 1; n < NODES; n++)
			add_peer(&r, (uint8_t)(1u << n), kind[n]);
		check_candidates(&r);
		for (n = NODES - 1; n > 1 && kind[n] == kind[n - 1]; n--)
			kind[n] = 0;
		kind[n]++;
	}
	assert_int_equal(verdicts_seen, (2u << RAFT_WON) - 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(all_rounds_of_five_voters),
	};

	return cmocka_run_group_tests(tests, list_sets, NULL);
}
