/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/telemetry/latency.h"

#include "dataplane/telemetry/buckets.h"

const char *latency_stage_name(enum latency_stage stage)
{
	static const char *const names[LATENCY_STAGES] = {
		[LATENCY_APPENDED] = "appended", [LATENCY_SUBMITTED] = "submitted",
		[LATENCY_DURABLE] = "durable",	 [LATENCY_ANSWERED] = "answered",
		[LATENCY_ACKED + 0] = "acked_0", [LATENCY_ACKED + 1] = "acked_1",
		[LATENCY_ACKED + 2] = "acked_2", [LATENCY_ACKED + 3] = "acked_3",
		[LATENCY_ACKED + 4] = "acked_4", [LATENCY_ACKED + 5] = "acked_5",
		[LATENCY_ACKED + 6] = "acked_6",
	};

	_Static_assert(NODES_MAX == 7, "each has a name");
	return names[stage];
}

enum latency_op latency_op_of(enum wire_type type)
{
	static const uint8_t ops[] = {
		[WIRE_GET] = LATENCY_GET,     [WIRE_SCAN] = LATENCY_SCAN,
		[WIRE_PUT] = LATENCY_PUT,     [WIRE_DEL] = LATENCY_DELETE,
		[WIRE_DELV] = LATENCY_DELETE, [WIRE_CAS] = LATENCY_CAS,
		[WIRE_CASV] = LATENCY_CAS,    [WIRE_INCR] = LATENCY_INCR,
		[WIRE_EDIT] = LATENCY_CAS,    [WIRE_EDIT_DEL] = LATENCY_DELETE,
		[WIRE_UNLOCK] = LATENCY_CAS,
	};

	must(wire_is_operation(type));
	return (enum latency_op)ops[type];
}

const char *latency_op_name(enum latency_op op)
{
	static const char *const names[LATENCY_OPS] = { "get",	  "scan", "put",
							"delete", "cas",  "incr" };

	return names[op];
}

static uint64_t first_us(uint32_t bucket)
{
	return bucket == 0 ? 0 : buckets_last(bucket - 1, LATENCY_SUB_BITS) + 1;
}

void latency_add(struct latency *l, uint64_t us, uint64_t count)
{
	l->bucket[min_u32(buckets_of(us, LATENCY_SUB_BITS), LATENCY_BUCKETS - 1)] += count;
}

void latency_merge(struct latency *l, const struct latency *from)
{
	for (uint32_t i = 0; i < LATENCY_BUCKETS; i++)
		l->bucket[i] += from->bucket[i];
}

void latency_subtract(struct latency *l, const struct latency *before)
{
	for (uint32_t i = 0; i < LATENCY_BUCKETS; i++)
		l->bucket[i] -= min_u64(l->bucket[i], before->bucket[i]);
}

void latency_gather(const struct latency_region *r, struct latency ret_stages[LATENCY_STAGES],
		    struct latency ret_ops[LATENCY_OPS])
{
	memset(ret_stages, 0, LATENCY_STAGES * sizeof(*ret_stages));
	memset(ret_ops, 0, LATENCY_OPS * sizeof(*ret_ops));
	for (uint32_t w = 0; w < r->worker_count; w++) {
		for (uint32_t i = 0; i < LATENCY_STAGES; i++)
			latency_merge(&ret_stages[i], &r->worker[w].stage[i]);
		for (uint32_t i = 0; i < LATENCY_OPS; i++)
			latency_merge(&ret_ops[i], &r->ops[w].op[i]);
	}
}

uint64_t latency_count(const struct latency *l)
{
	uint64_t count = 0;

	for (uint32_t i = 0; i < LATENCY_BUCKETS; i++)
		count += l->bucket[i];
	return count;
}

uint64_t latency_sum_us(const struct latency *l)
{
	uint64_t twice = 0;

	for (uint32_t i = 0; i < LATENCY_BUCKETS; i++)
		if (l->bucket[i] != 0)
			twice += l->bucket[i] * (first_us(i) + buckets_last(i, LATENCY_SUB_BITS));
	return twice / 2;
}

uint64_t latency_mean_us(const struct latency *l)
{
	return latency_sum_us(l) / max_u64(latency_count(l), 1);
}

/* Interpolates linearly within a bucket. */
uint64_t latency_percentile_us(const struct latency *l, uint32_t percent)
{
	uint64_t rank = (latency_count(l) * percent + 99) / 100, below = 0;

	for (uint32_t i = 0; i < LATENCY_BUCKETS && rank != 0; i++) {
		uint64_t first = first_us(i), last = buckets_last(i, LATENCY_SUB_BITS);

		if (below + l->bucket[i] >= rank)
			return first + (last - first) * (rank - below) / l->bucket[i];
		below += l->bucket[i];
	}
	return 0;
}
