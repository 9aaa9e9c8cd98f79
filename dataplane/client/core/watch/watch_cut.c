/* SPDX-License-Identifier: Apache-2.0 */
/*
 * An attempt at a cut is a series of rounds, each of which syncs the watch and reads the named
 * keys. It catches up until the rounds are short, takes its number, and pauses writes until one is
 * quiet.
 */
#include "dataplane/client/core/watch/watch_priv.h"
#include "replication/core/time_units.h"

#define FEW_READS	  64u
#define PAUSED_READS_MAX  8192u /* a longer round would keep writers waiting for too long */
#define FUTILE_ROUNDS	  4u	/* in a row without progress, which end an attempt */
#define UNPAUSED_ROUNDS	  3u	/* in which an almost idle cluster may be quiet without a pause */
#define PAUSE_COMMITS	  16u	/* running transactions must finish, and then two rounds */
#define DOUBLINGS_MAX	  4u	/* of a pause */
#define PAUSE_SHARE	  100u
#define BURST_RETRANSMITS 100u /* of pauses beyond that share */

static bool is_counter(struct cairn_bytes name)
{
	return name.bytes == strlen(WATCH_CUT_COUNTER) &&
	       memcmp(name.data, WATCH_CUT_COUNTER, name.bytes) == 0;
}

bool watch_cut_keeps(struct watch *w, struct cairn_bytes name)
{
	if (!is_counter(name) && w->config.cut_ignores(name))
		return false;
	if (w->key_count < w->config.cut_names_max)
		return true;
	if (!w->cut.has_dropped)
		w->gaps++;
	w->cut.has_dropped = true;
	return false;
}

bool watch_cut_on_read(struct watch *w, const struct watch_key *k, struct op_ts version)
{
	if (is_counter((struct cairn_bytes) { k->name, k->bytes })) {
		w->cut.seen = version.version;
		return false;
	}
	w->cut.round_reads++;
	return true;
}

uint32_t watch_cut_names(const struct watch *w)
{
	return w->key_count;
}

const struct watch_cut_result *watch_cut_result(const struct watch *w)
{
	return &w->cut.result;
}

/* Names the keys whose updates were reported earlier but may commit later (X-UNSETTLED). */
static void rescan(struct watch *w)
{
	for (uint32_t i = 0; i < w->lane_count; i++)
		w->lanes[i].scan_due = true;
	w->cut.has_dropped = false;
}

/* ---- the pause ------------------------------------------------------------------------------- */

/* A single slow commit does not lengthen the pause. */
static uint64_t pause_limit_ns(const struct watch *w)
{
	const struct cut *c = &w->cut;
	uint64_t first_ns = max_u64(w->client->core->config.retransmit_ns,
				    PAUSE_COMMITS * min_u64(c->commit_ns[0], c->commit_ns[1]));

	return min_u64(first_ns << c->doublings, CHANGES_PAUSE_MAX_NS);
}

static void announce_pause(struct watch *w)
{
	for (uint32_t i = 0; i < w->lane_count; i++)
		w->lanes[i].pause_due = true;
}

static bool start_pause(struct watch *w)
{
	struct client_core *core = w->client->core;
	struct cut *c = &w->cut;

	if (c->repaid_ns >
	    w->client->now_ns + core->config.retransmit_ns * BURST_RETRANSMITS * PAUSE_SHARE)
		return false;
	c->is_paused = true;
	c->pause_id = (uint32_t)core_random(core) | 1;
	c->pause_start_ns = w->client->now_ns;
	announce_pause(w);
	return true;
}

static void end_pause(struct watch *w)
{
	uint64_t now_ns = w->client->now_ns, limit_ns = pause_limit_ns(w);
	struct cut *c = &w->cut;

	c->is_paused = false;
	c->result.paused_ns = min_u64(now_ns - c->pause_start_ns, limit_ns);
	c->repaid_ns = max_u64(c->repaid_ns, now_ns) + PAUSE_SHARE * c->result.paused_ns;
	if (c->result.paused_ns == limit_ns && c->doublings < DOUBLINGS_MAX)
		c->doublings++;
	else if (c->result.paused_ns < limit_ns / 4 && c->doublings != 0)
		c->doublings--;
	announce_pause(w);
}

static void on_pause(struct watch_request *q, const struct client_completion *done)
{
	(void)q;
	(void)done;
}

static void send_pause(struct watch *w, struct lane *l)
{
	uint8_t value[CHANGES_PAUSE_BYTES];
	struct client_op op = { .type = WIRE_SCAN,
				.poll = true,
				.flags = CHANGES_LOCKS | CHANGES_ALL,
				.value = value,
				.value_bytes = sizeof(value),
				.timeout_ns = pause_limit_ns(w) };

	store_u32(value, w->cut.pause_id);
	store_u32(value + 4, w->cut.is_paused ? (uint32_t)(pause_limit_ns(w) / NSEC_PER_USEC) : 0);
	l->pause_due = false;
	watch_submit(&(struct watch_request) { w, on_pause, .lane = l }, &op);
}

/* ---- cuts ------------------------------------------------------------------------------------ */

static void start_round(struct watch *w)
{
	if (w->cut.has_dropped)
		rescan(w);
	w->cut.round_gaps = w->gaps;
	w->cut.round_reads = 0;
	watch_drain(w, w->cut.options.delays_txns);
}

/* The event reports only the gaps whose scans have certainly ended. */
static void finish(struct watch *w, bool is_cut)
{
	struct cut *c = &w->cut;

	if (c->is_paused)
		end_pause(w);
	if (is_cut && c->options.numbered) {
		c->from = c->result.number = c->written;
		c->from_gaps = w->gaps;
		c->mark = 0;
		c->has_delivered = false;
	}
	c->step = CUT_IDLE;
	watch_report_synced(w, is_cut, c->round_gaps);
}

void watch_cut(struct watch *w, struct watch_cut_options options)
{
	struct cut *c = &w->cut;

	must(c->step == CUT_IDLE);
	c->step = CUT_CATCHING_UP;
	c->options = options;
	c->result = (struct watch_cut_result) { 0 };
	c->fewest_reads = UINT32_MAX;
	c->has_delivered = true;
	start_round(w);
}

static void catch_up(struct watch *w)
{
	struct cut *c = &w->cut;
	bool is_short = c->round_reads <=
			(c->round_reads < c->fewest_reads / 4 * 3 ? FEW_READS : PAUSED_READS_MAX);

	c->rounds_left = c->round_reads < c->fewest_reads ? FUTILE_ROUNDS : c->rounds_left - 1;
	c->fewest_reads = min_u32(c->fewest_reads, c->round_reads);
	if (is_short) {
		c->step = CUT_CLOSING;
		c->rounds_left = UNPAUSED_ROUNDS;
		c->number_due = c->options.numbered;
	}
	if (c->rounds_left == 0)
		finish(w, false);
	else if (!c->number_due)
		start_round(w);
}

static bool may_continue(struct watch *w)
{
	struct cut *c = &w->cut;

	if (c->is_paused)
		return w->client->now_ns < c->pause_start_ns + pause_limit_ns(w);
	return (c->round_reads <= 1 && --c->rounds_left != 0) || start_pause(w);
}

void watch_cut_on_round(struct watch *w)
{
	struct cut *c = &w->cut;
	bool has_gap = w->gaps != c->options.gaps; /* X-GAP */

	if (c->step == CUT_MARKING) {
		c->round_gaps = w->gaps;
		c->number_due = true;
	} else if (!has_gap && c->step == CUT_CATCHING_UP) {
		catch_up(w);
	} else if (!has_gap && w->quiet) {				  /* X-QUIET */
		finish(w, !c->options.numbered || c->seen == c->written); /* X-NUMBER */
	} else if (!has_gap && may_continue(w)) {
		start_round(w);
	} else {
		finish(w, false);
	}
}

/* ---- marks ----------------------------------------------------------------------------------- */

uint64_t watch_cut_from(const struct watch *w)
{
	const struct cut *c = &w->cut;

	return c->from != 0 && c->from_gaps == w->gaps ? c->from : UINT64_MAX; /* X-COVER */
}

void watch_cut_mark(struct watch *w)
{
	struct cut *c = &w->cut;

	must(c->step == CUT_IDLE);
	c->step = CUT_MARKING;
	c->result = (struct watch_cut_result) { 0 };
	c->mark = 0;
	c->generation++;
	rescan(w);
	watch_sync(w);
}

/* A delivered state stays current only as long as the watch keeps every later name. */
static void set_mark(struct watch *w)
{
	struct cut *c = &w->cut;

	if (c->has_delivered || c->has_dropped || c->round_gaps != w->gaps)
		return;
	c->mark = c->written;
	c->from = min_u64(watch_cut_from(w), c->mark);
	c->from_gaps = w->gaps;
}

bool watch_cut_stored(struct watch *w, uint64_t number)
{
	struct cut *c = &w->cut;

	if (c->mark != 0 && c->mark < number && !c->has_delivered) { /* X-FORGET */
		watch_keys_forget_before(w, c->generation);
		c->from = c->mark;
		c->mark = 0;
	}
	return c->mark == 0;
}

/* ---- the counter ----------------------------------------------------------------------------- */

static void on_number(struct watch_request *q, const struct client_completion *done)
{
	struct watch *w = q->watch;
	struct cut *c = &w->cut;

	c->result.counter = done->status;
	c->written = done->ts.version;
	c->commit_ns[1] = c->commit_ns[0];
	c->commit_ns[0] = done->status == STATUS_OK ? w->client->now_ns - c->increment_sent_ns : 0;
	if (done->status == STATUS_OK && c->step == CUT_CLOSING) {
		start_round(w);
		return;
	}
	if (done->status == STATUS_OK)
		set_mark(w);
	finish(w, false);
}

static void send_increment(struct watch *w)
{
	struct client_op op = { .type = WIRE_INCR,
				.key = (const uint8_t *)WATCH_CUT_COUNTER,
				.key_bytes = strlen(WATCH_CUT_COUNTER),
				.delta = 1 };

	w->cut.number_due = false;
	w->cut.increment_sent_ns = w->client->now_ns;
	watch_submit(&(struct watch_request) { w, on_number, .lane = w->lanes }, &op);
}

void watch_cut_run(struct watch *w)
{
	if (w->cut.number_due && watch_may_read(w))
		send_increment(w);
	for (uint32_t i = 0; i < w->lane_count && watch_may_read(w); i++)
		if (w->lanes[i].pause_due)
			send_pause(w, &w->lanes[i]);
}
