/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/store/remote_space.h"

#include "dataplane/telemetry/client_space.h"
#include "replication/core/time_units.h"

#define INTERVAL_NS (5 * NSEC_PER_MSEC)
#define RETRY_NS    (100 * NSEC_PER_MSEC)

#define VALID_NS (5 * NSEC_PER_SEC)

static void end(struct remote_space *s, uint64_t pause_ns)
{
	s->is_busy = false;
	s->next_ns = s->walk.queues->alarms->now_ns + pause_ns;
}

static void failed(struct walk *w, enum outcome outcome)
{
	(void)outcome;
	end(CONTAINER(w, struct remote_space, walk), RETRY_NS);
}

static void page(struct walk *w, const struct scan_item *items, uint32_t count)
{
	struct remote_space *s = CONTAINER(w, struct remote_space, walk);

	if (count != 1 || items->key_bytes != CLIENT_SPACE_BYTES || load_u64(items->key) == 0) {
		s->last.space.measured_ns = 0;
		end(s, RETRY_NS);
		return;
	}
	for (size_t r = 0; r < RESOURCE_COUNT; r++)
		margin_add_worker(&s->partial, (enum resource)r, load_u64(items->key + 8 + 16 * r),
				  load_u64(items->key + 16 + 16 * r), load_u64(items->key));
	if (!w->scan.ended) {
		walk_next(w);
		return;
	}
	s->last = s->partial;
	end(s, INTERVAL_NS);
}

static void start(struct alarm *t)
{
	struct remote_space *s = CONTAINER(t, struct remote_space, start);

	s->partial = (struct backend_facts) { .space.measured_ns = s->walk.queues->alarms->now_ns };
	walk_begin(&s->walk, text_of(CLIENT_SPACE_PREFIX), 0, WIRE_COUNT | WIRE_TALLY);
}

void remote_space_init(struct remote_space *s, struct queues *queues)
{
	*s = (struct remote_space) { .walk = { .queues = queues, .page = page, .failed = failed } };
	alarm_init(&s->start, start);
}

void remote_space_get(struct remote_space *s, uint32_t gateways, struct backend_facts *facts)
{
	struct alarms *alarms = s->walk.queues->alarms;

	if (facts->space.gateways != 0) {
		s->last = *facts;
		s->last.space.measured_ns = alarms->now_ns;
		return;
	}
	if (!s->is_busy && alarms->now_ns >= s->next_ns) {
		s->is_busy = true;
		alarm_set(alarms, &s->start, 0);
	}
	if (s->last.space.measured_ns == 0 || alarms->now_ns - s->last.space.measured_ns > VALID_NS)
		return;
	facts->space = s->last.space;
	facts->space.gateways = gateways;
	facts->store_bytes = s->last.store_bytes;
	facts->store_bytes_limit = s->last.store_bytes_limit;
}
