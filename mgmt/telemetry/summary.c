/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/telemetry/summary.h"

#include "replication/core/time_units.h"

static uint32_t narrow(uint64_t n)
{
	return (uint32_t)min_u64(n, UINT32_MAX);
}

static uint64_t grown(uint64_t before, uint64_t now)
{
	return now - min_u64(before, now);
}

/* Add the difference between two snapshots of a histogram to *sum. */
static void gather(struct latency *sum, const struct latency *before, const struct latency *now)
{
	latency_merge(sum, now);
	latency_subtract(sum, before);
}

/* The mean, which is 0 only without samples. Raises *most, if given, to the sample count. */
static uint32_t mean_us(const struct summary_sums *before, const struct summary_sums *now,
			uint32_t stage, uint32_t *most)
{
	struct latency l = { 0 };

	gather(&l, &before->stage[stage], &now->stage[stage]);
	if (most)
		*most = max_u32(*most, narrow(latency_count(&l)));
	return latency_count(&l) == 0 ? 0 : narrow(max_u64(latency_mean_us(&l), 1));
}

static uint32_t percentile_us(const struct latency *l, uint32_t percent)
{
	return latency_count(l) == 0 ? 0 : narrow(max_u64(latency_percentile_us(l, percent), 1));
}

void summary_measure(struct summary *s, const struct summary_sums *before,
		     const struct summary_sums *now)
{
	uint64_t ms = max_u64(grown(before->at_ns, now->at_ns) / NSEC_PER_MSEC, 1);
	uint64_t waited_us = grown(before->waited_us, now->waited_us);
	struct latency reads = { 0 }, writes = { 0 };

	for (uint32_t op = 0; op < LATENCY_OPS; op++)
		gather(op < LATENCY_PUT ? &reads : &writes, &before->op[op], &now->op[op]);
	s->reads_s = narrow((grown(before->reads, now->reads) * MSEC_PER_SEC + ms / 2) / ms);
	s->writes_s = narrow((grown(before->writes, now->writes) * MSEC_PER_SEC + ms / 2) / ms);
	s->read_p50_us = percentile_us(&reads, 50);
	s->read_p99_us = percentile_us(&reads, 99);
	s->write_p50_us = percentile_us(&writes, 50);
	s->write_p99_us = percentile_us(&writes, 99);
	s->followed = 0;
	for (uint32_t n = 0; n < NODES_MAX; n++)
		s->acked_us[n] = mean_us(before, now, LATENCY_ACKED + n, &s->followed);
	s->core_us = mean_us(before, now, LATENCY_APPENDED, NULL);
	s->disk_us = mean_us(before, now, LATENCY_SUBMITTED, NULL) +
		     mean_us(before, now, LATENCY_DURABLE, NULL);
	s->wait_us = narrow(max_u64(waited_us / max_u64(grown(before->wakes, now->wakes), 1), 1));
	s->wait_permille = narrow(waited_us / ms / max_u32(now->workers, 1));
}

static void make_printable(char *text, size_t bytes)
{
	text[bytes - 1] = '\0';
	for (char *at = text; *at; at++)
		if ((unsigned char)*at <= ' ' || (unsigned char)*at > '~')
			*at = '?';
}

void summary_check(struct summary *s)
{
	make_printable(s->version, sizeof(s->version));
	make_printable(s->gateway.host, sizeof(s->gateway.host));
	size_t second = strlen(s->gateway.host) + 1;

	if (second < sizeof(s->gateway.host))
		make_printable(s->gateway.host + second, sizeof(s->gateway.host) - second);
}

static json_t *list_of(const uint32_t us[NODES_MAX])
{
	json_t *list = json_array();

	for (uint32_t n = 0; n < NODES_MAX; n++)
		json_array_append_new(list, json_integer(us[n]));
	return list;
}

json_t *summary_json(const struct summary *s)
{
	json_t *o = json_object();

#define SET(name) json_object_set_new(o, #name, json_integer(s->name));
	SUMMARY_NUMBERS(SET)
#undef SET
	json_object_set_new(o, "acked_us", list_of(s->acked_us));
	json_object_set_new(o, "rtt_us", list_of(s->rtt_us));
	return o;
}
