/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/api/api_priv.h"

#include <stdio.h>

struct counter_list {
	api_tell_counter *tell;
	void *context;
	const struct stats_region *region;
};

/* Sums the 64-bit field at `offset` of each worker's slot. */
static void count(const struct counter_list *list, const char *group, const char *name,
		  size_t offset)
{
	uint64_t sum = 0;

	for (uint16_t i = 0; i < totals_workers(list->region); i++)
		sum += load_u64((const uint8_t *)&list->region->worker[i] + offset);
	list->tell(list->context, group, name, sum);
}

static void count_verdicts(const struct counter_list *list)
{
	size_t frame = offsetof(struct worker_stats, drop_frame);
	size_t wire = offsetof(struct worker_stats, drop_wire);

	for (uint32_t v = 0; v < FRAME_VERDICT_COUNT; v++)
		count(list, "frame", frame_verdict_name((enum frame_verdict)v), frame + v * 8);
	for (uint32_t v = 0; v < WIRE_VERDICT_COUNT; v++)
		count(list, "wire", wire_verdict_name((enum wire_verdict)v), wire + v * 8);
}

static void count_extra(const struct counter_list *l)
{
	struct totals totals;

	totals_sum(l->region, &totals);
#define COUNT(name) l->tell(l->context, "worker", #name, totals.extra.name);
	EXTRA_COUNTERS(COUNT)
	COUNT(frames_saved)
	COUNT(splices)
	COUNT(offload_frames)
	COUNT(offload_suspensions)
#undef COUNT
}

static void count_all(const struct counter_list *l)
{
#define FIELD(name) offsetof(struct worker_stats, name)
#define COUNT(name) \
	count(l, "protocol", #name, FIELD(replica) + offsetof(struct replica_counters, name));
	REPLICA_COUNTERS(COUNT)
#undef COUNT
#define COUNT(name) count(l, "worker", #name, FIELD(name));
	WORKER_COUNTERS(COUNT)
#undef COUNT
#define COUNT(name) count(l, "log", #name, FIELD(wal) + offsetof(struct wal_counters, name))
	COUNT(records);
	COUNT(batches);
	COUNT(bytes);
	COUNT(seals);
	COUNT(full);
	COUNT(segments);
	COUNT(scrubbed);
	COUNT(damaged);
	COUNT(mended);
#undef COUNT
#define COUNT(name) count(l, "port", #name, FIELD(netdev) + offsetof(struct netdev_counters, name))
	COUNT(rx_frames);
	COUNT(rx_bytes);
	COUNT(tx_frames);
	COUNT(tx_bytes);
	COUNT(tx_dropped);
	COUNT(rx_no_buffer);
	COUNT(alloc_failed);
	COUNT(handed_off);
	COUNT(link_restarts);
#undef COUNT
#undef FIELD
	count_extra(l);
	count_verdicts(l);
}

static void count_service(const struct control_status *s, const struct counter_list *l)
{
#define COUNT(name) l->tell(l->context, "view", #name, s->counters.name);
	MEMBERSHIP_COUNTERS(COUNT)
#undef COUNT
#define COUNT(name) l->tell(l->context, "raft", #name, s->raft.name);
	RAFT_COUNTERS(COUNT)
#undef COUNT
}

static void count_local(const struct gateway_udp_counters *c, const struct counter_list *l)
{
#define COUNT(name) l->tell(l->context, "local", #name, c->name)
	COUNT(rx_datagrams);
	COUNT(tx_datagrams);
	COUNT(rx_refused);
	COUNT(rx_port);
	COUNT(tx_refused);
	COUNT(no_buffer);
#undef COUNT
}

void api_each_counter(const struct api_view *view, api_tell_counter *tell, void *context)
{
	struct counter_list list = { tell, context, view->region };

	if (view->region)
		count_all(&list);
	if (view->region && view->service)
		count_service(view->service, &list);
	if (view->local)
		count_local(&view->local->counters, &list);
}

static void set_counter(void *object, const char *group, const char *name, uint64_t value)
{
	char full[64];

	snprintf(full, sizeof(full), "%s.%s", group, name);
	api_set(object, full, api_number(value));
}

json_t *api_counters(const struct api_view *view)
{
	json_t *object = api_answer(CTL_SCHEMA_COUNTERS), *counters = json_object();

	must(counters != NULL);
	api_each_counter(view, set_counter, counters);
	api_set(object, "workers", json_integer(view->region ? totals_workers(view->region) : 0));
	api_set(object, CTL_FIELD_COUNTERS, counters);
	return object;
}
