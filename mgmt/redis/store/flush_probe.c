/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/store/flush_probe.h"

#include "replication/core/time_units.h"

static void answered(struct backend_waiter *w, const struct cairn_result *r);

static void request(struct probe_lane *l, uint32_t node, struct op_ts cursor)
{
	const struct queues *queues = l->probe->queues;
	const struct client_scan scan = { .prefix = FLUSH_MARKER_KEY,
					  .prefix_bytes = sizeof(FLUSH_MARKER_KEY) - 1,
					  .flags = WIRE_COUNT | WIRE_TALLY,
					  .shard = (uint16_t)(l - l->probe->lanes),
					  .cursor = cursor };

	l->waiter.done = answered;
	backend_scan(queues->backend, &scan, node,
		     queues->timeout_ns / (node == CAIRN_ANY_SERVER ? 2 : 4), &l->waiter);
}

/* The first report, from any node, names the nodes whose reports are needed. */
static void begin_lane(struct alarm *t)
{
	struct probe_lane *l = CONTAINER(t, struct probe_lane, pause);

	l->stamp = l->epoch = 0;
	request(l, CAIRN_ANY_SERVER, (struct op_ts) { 0 });
}

/* The number of shards is known after the first response. */
static void begin_lanes(struct flush_probe *p)
{
	while (p->started < max_u32(backend_shard_count(p->queues->backend), 1)) {
		struct probe_lane *l = &p->lanes[p->started++];

		*l = (struct probe_lane) { .probe = p };
		alarm_init(&l->pause, begin_lane);
		begin_lane(&l->pause);
	}
}

static void end_lane(struct probe_lane *l, enum outcome outcome)
{
	struct flush_probe *p = l->probe;

	p->stamp += l->stamp;
	if (p->outcome == OUTCOME_OK)
		p->outcome = outcome;
	begin_lanes(p);
	if (++p->finished == p->started)
		p->done(p, p->outcome);
}

static void retry(struct probe_lane *l)
{
	struct alarms *alarms = l->probe->queues->alarms;

	if (alarms->now_ns < l->probe->end_ns && l->probe->outcome == OUTCOME_OK)
		alarm_set(alarms, &l->pause, NSEC_PER_MSEC);
	else
		end_lane(l, OUTCOME_BUSY);
}

/* Returns false if the shard's edits may not have stopped yet. */
static bool take_report(struct probe_lane *l, struct flush_report report, struct op_ts cursor)
{
	const uint64_t facts[] = { report.period, report.epoch, cursor.version, cursor.writer };
	uint8_t node = writer_node(cursor.writer);

	if (l->epoch == 0) {
		l->epoch = report.epoch;
		l->missing = report.nodes;
	}
	if (report.epoch != l->epoch || l->missing == 0 || l->missing >> NODES_MAX ||
	    node >= NODES_MAX)
		return false;
	if (!(l->missing >> node & 1))
		return l->stamp == 0;
	l->missing &= (uint8_t) ~(1u << node);
	l->stamp += text_hash((struct text) { (const uint8_t *)facts, sizeof(facts) },
			      (uint64_t)(l - l->probe->lanes));
	l->probe->writers[node] = report.writer;
	return report.owner == l->probe->owner;
}

/* Each report follows a new cursor, which a node issues only if its epoch is current. */
static void answered(struct backend_waiter *w, const struct cairn_result *r)
{
	struct probe_lane *l = CONTAINER(w, struct probe_lane, waiter);
	struct op_ts cursor = { r->version.number,
				writer_make((uint8_t)r->version.node, r->version.incarnation) };
	uint32_t offset = SCAN_HEAD_BYTES;
	struct scan_item item;

	if (r->status != CAIRN_OK) {
		retry(l);
		return;
	}
	if (r->value_bytes < SCAN_HEAD_BYTES)
		request(l, r->version.node, cursor);
	else if (!scan_item_read(r->value, r->value_bytes, &offset, &item) || item.unsure ||
		 item.key_bytes < FLUSH_REPORT_BYTES ||
		 !take_report(l, flush_report_decode(item.key), cursor))
		retry(l);
	else if (l->missing != 0)
		request(l, (uint32_t)__builtin_ctz(l->missing), (struct op_ts) { 0 });
	else
		end_lane(l, OUTCOME_OK);
}

void flush_probe_start(struct flush_probe *p, uint64_t end_ns,
		       void (*done)(struct flush_probe *p, enum outcome outcome))
{
	p->done = done;
	p->end_ns = end_ns;
	p->outcome = OUTCOME_OK;
	p->stamp = p->started = p->finished = 0;
	memset(p->writers, 0, sizeof(p->writers));
	begin_lanes(p);
}
