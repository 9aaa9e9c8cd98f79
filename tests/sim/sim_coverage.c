/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/sim_coverage.h"

void sim_coverage_count(struct sim_coverage *c, uint64_t switches, const struct sim_totals *totals)
{
	for (uint32_t i = 0; i < plan_switch_count; i++)
		if (load_u64((const uint8_t *)totals + plan_switches[i].evidence) == 0)
			switches &= ~(1ull << i);
	for (uint32_t a = 0; a < plan_switch_count; a++)
		for (uint32_t b = a; b < plan_switch_count; b++)
			c->seeds[a][b] += switches >> a & switches >> b & 1;
}

void sim_coverage_add(struct sim_coverage *sum, const struct sim_coverage *more)
{
	for (uint32_t a = 0; a < plan_switch_count; a++)
		for (uint32_t b = a; b < plan_switch_count; b++)
			sum->seeds[a][b] += more->seeds[a][b];
}

void sim_coverage_print(const struct sim_coverage *c, FILE *out)
{
	uint32_t pairs = 0, occurred = 0, rare_a = 0, rare_b = 1;

	fputs("switches:", out);
	for (uint32_t a = 0; a < plan_switch_count; a++) {
		fprintf(out, " %s %llu", plan_switches[a].name, (unsigned long long)c->seeds[a][a]);
		for (uint32_t b = a + 1; b < plan_switch_count; b++) {
			pairs++;
			occurred += c->seeds[a][b] != 0;
			if (c->seeds[a][b] < c->seeds[rare_a][rare_b]) {
				rare_a = a;
				rare_b = b;
			}
		}
	}
	fprintf(out,
		"\npairs of switches: %u of %u occurred; the rarest is %s with %s, in %llu seeds\n",
		occurred, pairs, plan_switches[rare_a].name, plan_switches[rare_b].name,
		(unsigned long long)c->seeds[rare_a][rare_b]);
}

bool sim_coverage_complete(const struct sim_coverage *c)
{
	bool complete = true;

	for (uint32_t a = 0; a < plan_switch_count; a++) {
		for (uint32_t b = a + 1; b < plan_switch_count; b++) {
			if (c->seeds[a][b] != 0)
				continue;
			fprintf(stderr, "cairn-sim: no seed combined %s with %s\n",
				plan_switches[a].name, plan_switches[b].name);
			complete = false;
		}
	}
	return complete;
}
