/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/hosted/host/compare.h"

#include "mgmt/common/log.h"
#include "mgmt/hosted/host/compare_script.h"
#include "mgmt/hosted/host/host.h"
#include "replication/core/time_units.h"

#define PASS_NS	    (600 * NSEC_PER_SEC) /* between passes, or REST_FACTOR times the last one */
#define REST_FACTOR 10u
#define STEP_NS	    (40 * NSEC_PER_MSEC)
#define RESULTS_NS  (30 * NSEC_PER_SEC)
/* Time between repairs, in case the servers keep diverging. */
#define REPAIR_NS (60000 * NSEC_PER_MSEC)

#define REPLY_BYTES (16u << 20)

/* Returns NULL unless the node's standby is ready. */
static const struct hosted_owner *find_standby(const struct host *h, uint8_t node)
{
	return peers_standbys(h) >> node & 1 ? &h->peers.standby[node].record : NULL;
}

/* ---- repairs ---- */

static void repair(struct host *h)
{
	struct compare *c = &h->primary.compare;
	uint64_t stored = cairn_log_status(h->log)->snapshot_position, needed = 0;
	uint8_t nodes = 0;

	if (c->needed > c->repaired && stored >= c->needed)
		c->repaired = stored;
	c->repairable = 0;
	for (uint8_t node = 0; node < NODES_MAX; node++) {
		const struct hosted_owner *standby = find_standby(h, node);

		if (!standby || !standby->differs)
			continue;
		if (standby->position <= c->repaired)
			c->repairable |= (uint8_t)(1u << node);
		else
			nodes |= (uint8_t)(1u << node);
		needed = max_u64(needed, standby->position);
	}
	c->differing |= nodes | c->repairable;
	if (nodes == 0 || c->needed > c->repaired || (h->now_ns < c->repair_ns && !c->is_requested))
		return;
	log_event(LOG_LEVEL_WARNING, "repairing", "database=%s nodes=0x%02x position=%llu", h->name,
		  nodes, (unsigned long long)needed);
	c->needed = needed;
	c->repair_ns = h->now_ns + REPAIR_NS;
	c->repairs++;
}

/* ---- passes ---- */

void compare_start(struct host *h)
{
	struct compare *c = &h->primary.compare;

	compare_script_prepare(h->instance, &c->channel, &h->primary.changes.marker,
			       &h->primary.changes.replacement);
	c->due_ns = h->now_ns + PASS_NS;
	c->request = c->result.request = h->definition.compare_request;
	c->result.is_supported = true;
}

/* A pass writes to the log, so an unchanged database is compared only once. */
static void start_pass(struct host *h)
{
	struct compare *c = &h->primary.compare;
	bool is_requested = c->result.request != h->definition.compare_request;

	if (!is_requested && (h->now_ns < c->due_ns || h->primary.changes.received == c->end ||
			      peers_standbys(h) == 0))
		return;
	link_close(&c->link);
	if (!child_open_link(&h->child, &c->link))
		return;
	/* It keeps the keys' access times. Redis 7.0 rejects it, which is harmless. */
	buffer_add(&c->link.out, text_of("CLIENT NO-TOUCH on\r\n"));
	c->stage = COMPARE_STEP;
	c->is_greeting = true;
	c->cursor.bytes = 0;
	c->started_ns = h->now_ns;
	c->request = h->definition.compare_request;
	c->is_requested = is_requested;
	c->expected = peers_standbys(h);
	c->differing = 0;
}

static void end_pass(struct host *h, uint8_t compared)
{
	struct compare *c = &h->primary.compare;

	link_close(&c->link);
	c->stage = COMPARE_IDLE;
	c->result = (struct hosted_comparison) { true, c->request, compared | c->differing,
						 c->differing };
	c->due_ns = h->now_ns + max_u64(PASS_NS, REST_FACTOR * (h->now_ns - c->started_ns));
	c->is_requested = false;
	log_event(LOG_LEVEL_INFO, "compared", "database=%s nodes=0x%02x differing=0x%02x ms=%llu",
		  h->name, c->result.compared, c->differing,
		  (unsigned long long)((h->now_ns - c->started_ns) / NSEC_PER_MSEC));
}

/* A standby that differs counts once it has been repaired, so that the pass includes the repair. */
static void collect_results(struct host *h)
{
	struct compare *c = &h->primary.compare;
	uint8_t compared = 0;

	for (uint8_t node = 0; node < NODES_MAX; node++) {
		const struct hosted_owner *standby = find_standby(h, node);

		if (standby && !standby->differs && standby->position >= c->end)
			compared |= (uint8_t)(1u << node);
	}
	if (((c->expected | peers_standbys(h)) & ~compared) == 0 || h->now_ns >= c->due_ns)
		end_pass(h, compared);
}

void compare_tick(struct host *h)
{
	struct compare *c = &h->primary.compare;

	repair(h);
	/* An operator's request replaces a slow pass in the background. */
	if (c->stage == COMPARE_IDLE ||
	    (!c->is_requested && c->request != h->definition.compare_request))
		start_pass(h);
	else if (c->stage == COMPARE_RESULTS)
		collect_results(h);
}

/* ---- steps ---- */

static void add_argument(struct buffer *out, struct text argument)
{
	buffer_printf(out, "$%zu\r\n", argument.bytes);
	buffer_add(out, argument);
	buffer_add(out, text_of("\r\n"));
}

static void send_step(struct compare *c)
{
	buffer_add(&c->link.out, text_of("*5\r\n$4\r\nEVAL\r\n"));
	add_argument(&c->link.out, compare_script_step());
	add_argument(&c->link.out, text_of("0"));
	add_argument(&c->link.out, buffer_text(&c->channel));
	add_argument(&c->link.out, buffer_text(&c->cursor));
	c->stage = COMPARE_STEP;
}

static void take_reply(struct host *h, struct text reply)
{
	struct compare *c = &h->primary.compare;
	struct text rest = reply;

	c->stage = COMPARE_PAUSE;
	c->round = hold_request(&h->primary.hold);
	c->due_ns = h->now_ns + (c->is_requested && reply.data[0] == '$' ? 0 : STEP_NS);
	if (c->is_greeting || text_begins(reply, text_of("-BUSY"))) {
		c->is_greeting = false;
		return;
	}
	text_split(&rest, '\n');
	if (reply.data[0] != '$' || rest.bytes < 2) {
		log_event(LOG_LEVEL_WARNING, "compare_failed", "reason=\"%.*s\"",
			  TEXT_SHOWN(((struct text) { reply.data, reply.bytes - 2 })));
		end_pass(h, 0);
		return;
	}
	c->cursor.bytes = 0;
	buffer_add(&c->cursor, (struct text) { rest.data, rest.bytes - 2 });
	if (c->cursor.bytes == 0)
		c->stage = COMPARE_BARRIER;
}

bool compare_has_work(const struct host *h)
{
	const struct compare *c = &h->primary.compare;

	return c->stage == COMPARE_PAUSE && h->primary.hold.released_all >= c->round &&
	       h->now_ns >= c->due_ns && h->relay.mode == RELAY_SERVING;
}

void compare_step(struct host *h)
{
	struct compare *c = &h->primary.compare;
	struct text reply;

	if (c->stage == COMPARE_IDLE || handover_has_started(&h->handover))
		return;
	if (c->stage == COMPARE_BARRIER && h->primary.hold.released_all >= c->round) {
		c->stage = COMPARE_RESULTS;
		c->end = cairn_log_status(h->log)->committed;
		c->due_ns = h->now_ns + RESULTS_NS;
	}
	if (compare_has_work(h))
		send_step(c);
	link_flush(&c->link);
	link_receive(&c->link, REPLY_BYTES);
	if (c->stage == COMPARE_STEP && link_take(&c->link, &reply))
		take_reply(h, reply);
	if (c->link.is_broken)
		end_pass(h, 0);
}
