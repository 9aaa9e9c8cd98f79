/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/api_priv.h"

#include <stdio.h>

struct counter_list {
	json_t *object;
	const struct stats_region *region;
};

/* Sums the 64-bit field at `offset` of each worker's slot. */
static void count(const struct counter_list *list, const char *group, const char *name,
		  size_t offset)
{
	char full[64];
	uint64_t sum = 0;

	for (uint16_t i = 0; i < totals_workers(list->region); i++)
		sum += load_u64((const uint8_t *)&list->region->worker[i] + offset);
	snprintf(full, sizeof(full), "%s.%s", group, name);
	api_set(list->object, full, api_number(sum));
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
	count_verdicts(l);
}

static void count_service(const struct control_status *s, json_t *object)
{
#define COUNT(name) api_set(object, "view." #name, api_number(s->counters.name));
	MEMBERSHIP_COUNTERS(COUNT)
#undef COUNT
#define COUNT(name) api_set(object, "raft." #name, api_number(s->raft.name));
	RAFT_COUNTERS(COUNT)
#undef COUNT
}

static void count_local(const struct gateway_udp_counters *c, json_t *object)
{
	api_set(object, "local.rx_datagrams", api_number(c->rx_datagrams));
	api_set(object, "local.tx_datagrams", api_number(c->tx_datagrams));
	api_set(object, "local.rx_refused", api_number(c->rx_refused));
	api_set(object, "local.rx_port", api_number(c->rx_port));
	api_set(object, "local.tx_refused", api_number(c->tx_refused));
	api_set(object, "local.no_buffer", api_number(c->no_buffer));
}

json_t *api_counters(const struct api_view *view)
{
	json_t *object = api_answer(CTL_SCHEMA_COUNTERS), *counters = json_object();
	struct counter_list list = { counters, view->region };

	must(counters != NULL);
	if (view->region)
		count_all(&list);
	if (view->region && view->service)
		count_service(view->service, counters);
	if (view->local)
		count_local(&view->local->counters, counters);
	api_set(object, "workers", json_integer(view->region ? totals_workers(view->region) : 0));
	api_set(object, CTL_FIELD_COUNTERS, counters);
	return object;
}
