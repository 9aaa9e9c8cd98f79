/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/report.h"

/* In so many unrestricted seeds, every counted situation must occur. */
#define DISASTERS_SHOW_ALL 1000u
#define SWARMS_SHOW_ALL	   8000u

/* struct sim_totals consists of 64-bit counters. */
static void add_totals(struct sim_totals *sum, const struct sim_totals *more)
{
	uint8_t *to = (uint8_t *)sum;

	for (size_t at = 0; at < sizeof(*sum); at += sizeof(uint64_t))
		store_u64(to + at, load_u64(to + at) + load_u64((const uint8_t *)more + at));
}

void report_add_seed(struct report *r, uint64_t switches, const struct sim_totals *totals)
{
	add_totals(&r->totals, totals);
	sim_coverage_count(&r->coverage, switches, totals);
}

void report_add(struct report *sum, const struct report *more)
{
	add_totals(&sum->totals, &more->totals);
	sim_coverage_add(&sum->coverage, &more->coverage);
}

static void print_count(const char *name, uint64_t count)
{
	printf(" %s %llu", name, (unsigned long long)count);
}

static void print_counters(const struct sim_totals *t)
{
	fputs("faults:", stdout);
#define SIM_FAULT(name) print_count(#name, t->name);
	SIM_FAULTS(SIM_FAULT)
#undef SIM_FAULT
	print_count("spill_failures", t->spill_failures);
	fputs("\nmembership:", stdout);
	print_count("scripted_views", t->views);
	print_count("agreed_views", t->agreed);
	print_count("elections", t->elections);
	print_count("leases", t->leases);
	print_count("joined", t->promotions);
	print_count("unchanged", t->unchanged);
	fputs("\nworkload:", stdout);
	print_count("scans", t->scans);
	print_count("scanned_keys", t->scanned);
	print_count("large_values", t->large);
	print_count("splices", t->splices);
	print_count("merged_reads", t->merged);
	print_count("ballast", t->ballast_ops);
	print_count("spill_transfers", t->spill_transfers);
	print_count("no_space", t->full);
	print_count("combined", t->combined);
	print_count("wide_batches", t->wide_batches);
	print_count("edits", t->edits);
	print_count("transactions", t->txn_commits);
	print_count("sequenced", t->sequenced);
	print_count("snapshot_reads", t->txn_snapshots);
	print_count("locks_resolved", t->txn_resolved);
	print_count("flood", t->flood_ops);
	print_count("log_records", t->log_records);
	print_count("log_takeovers", t->log_takeovers);
	print_count("log_snapshots", t->log_snapshots);
	print_count("lock_holders", t->lock_holders);
	print_count("leases_expired", t->leases_expired);
	print_count("watch_events", t->watch_events);
	print_count("watch_snapshots", t->watch_snapshots);
	print_count("cuts", t->cuts);
	putchar('\n');
}

void report_print(const struct report *r, const struct options *o, uint64_t cpu_ms)
{
	const struct sim_totals *t = &r->totals;

	if (o->digest_only) {
		printf("%016llx\n", (unsigned long long)t->digest);
		return;
	}
	print_counters(t);
	sim_overlaps_print_faults(&t->overlaps, stdout);
	sim_overlaps_print_checks(&t->overlaps, stdout);
	for (enum sim_level level = LEVEL_A; level < LEVEL_COUNT; level++)
		printf("level %c: seeds %llu, failed %llu\n", sim_level_name(level),
		       (unsigned long long)t->level_seeds[level],
		       (unsigned long long)t->level_violations[level]);
	if (o->disaster) {
		fputs("disaster:", stdout);
#define SIM_DISASTER(name) print_count(#name, t->disasters.name);
		SIM_DISASTERS(SIM_DISASTER)
#undef SIM_DISASTER
		putchar('\n');
	}
	if (!o->one)
		sim_coverage_print(&r->coverage, stdout);
	for (enum sim_failure f = 0; f < FAILURE_COUNT; f++)
		printf("%ss %llu%s", sim_failure_name(f), (unsigned long long)t->failures[f],
		       f + 1 < FAILURE_COUNT ? ", " : "\n");
	printf("sim: seeds %llu, events %llu, operations checked %llu (%llu unknown), undecided "
	       "%llu, "
	       "violations %llu, %llu CPU ms per seed, digest %016llx\n",
	       (unsigned long long)t->seeds, (unsigned long long)t->events,
	       (unsigned long long)t->ops, (unsigned long long)t->unknown,
	       (unsigned long long)t->undecided, (unsigned long long)t->violations,
	       (unsigned long long)(cpu_ms / max_u64(t->seeds, 1)), (unsigned long long)t->digest);
}

static bool all_disasters_occurred(const struct sim_totals *t)
{
	bool all = true;

#define SIM_DISASTER(name)                                                \
	if (t->disasters.name == 0) {                                     \
		fputs("cairn-sim: no seed covered: " #name "\n", stderr); \
		all = false;                                              \
	}
	SIM_DISASTERS(SIM_DISASTER)
#undef SIM_DISASTER
	return all;
}

static bool all_occurred(const struct report *r, const struct options *o)
{
	const struct plan_choice *c = &o->choice;

	if (c->profile != PROFILE_SWARM || c->nodes != 0 || c->with != 0 || c->without != 0)
		return true;
	if (o->disaster)
		return r->totals.seeds < DISASTERS_SHOW_ALL || all_disasters_occurred(&r->totals);
	return r->totals.seeds < SWARMS_SHOW_ALL ||
	       (sim_overlaps_complete(&r->totals.overlaps) && sim_coverage_complete(&r->coverage));
}

/* A run that did less than it was asked to has shown nothing. */
static bool enough(const struct options *o, const struct sim_totals *t)
{
	uint64_t seeds_min = o->duration_s != 0 ? 1 : o->count;

	if (t->seeds >= seeds_min && t->ops >= o->ops_min && t->agreed >= o->views_min &&
	    t->partitions >= o->cuts_min && t->combined >= o->combined_min)
		return true;
	fprintf(stderr,
		"cairn-sim: %llu of %llu seeds, %llu of at least %llu operations checked, "
		"%llu of %llu views agreed on, %llu of %llu partitions, %llu of %llu combined\n",
		(unsigned long long)t->seeds, (unsigned long long)seeds_min,
		(unsigned long long)t->ops, (unsigned long long)o->ops_min,
		(unsigned long long)t->agreed, (unsigned long long)o->views_min,
		(unsigned long long)t->partitions, (unsigned long long)o->cuts_min,
		(unsigned long long)t->combined, (unsigned long long)o->combined_min);
	return false;
}

bool report_is_complete(const struct report *r, const struct options *o)
{
	return enough(o, &r->totals) && all_occurred(r, o);
}
