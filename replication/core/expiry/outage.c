/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/core/expiry/outage.h"

#include "replication/core/time_units.h"

void outage_store(struct outage *o, uint8_t node, const uint8_t *in, uint16_t bytes,
		  uint64_t date_ms)
{
	struct outage_record *record = &o->record[node];

	must(bytes >= CLOCKS_HEAD_BYTES && bytes <= CLOCKS_BYTES_MAX);
	record->bytes = date_ms != 0 && bytes > CLOCKS_HEAD_BYTES ? bytes : 0;
	memcpy(record->data, in, bytes);
	store_u64(record->data, date_ms);
}

/*
 * A pause of a node or a step of the wall clocks leaves a steady clock behind the date. With the
 * record that was logged before, a restart would shorten the TTLs that are set afterwards.
 * After a step backwards, it would count too little.
 */
static bool has_shifted(struct outage *o, const struct clocks *c, uint64_t wall_ms,
			uint64_t tolerance_ms)
{
	int64_t lag_ms[NODES_MAX];
	bool has_moved = false;

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		const struct steady_clock *s = c->steady[n];

		lag_ms[n] = s->generation == 0
				    ? INT64_MAX
				    : (int64_t)wall_ms - (int64_t)(s->ns / NSEC_PER_MSEC);
		has_moved |= max_i64(lag_ms[n], o->lag_ms[n]) - (int64_t)tolerance_ms >
			     min_i64(lag_ms[n], o->lag_ms[n]);
		o->lag_ms[n] = min_i64(o->lag_ms[n], lag_ms[n]);
	}
	if (has_moved)
		memcpy(o->lag_ms, lag_ms, sizeof(lag_ms));
	return has_moved;
}

void outage_refresh(struct outage *o, struct clocks *c, uint64_t wall_ms, uint64_t tolerance_ms,
		    uint64_t now_ns)
{
	struct outage_record *own = &o->own;
	bool was_dated = own->bytes != 0;

	own->bytes = 0;
	if (wall_ms != 0 && wall_ms + tolerance_ms <= DEADLINE_MS_MAX) {
		uint16_t bytes = clocks_pack(c, wall_ms + tolerance_ms, now_ns, own->data);

		own->bytes = bytes > CLOCKS_HEAD_BYTES ? bytes : 0;
		o->redated += has_shifted(o, c, wall_ms, tolerance_ms);
	}
	o->redated += was_dated != (own->bytes != 0);
	o->news = c->revision + o->redated;
}

static uint64_t reading_ms(const struct outage_reading *reading, const struct clocks *c,
			   uint64_t now_ns)
{
	return reading->wall_ms + clocks_least_passed_ns(c, reading->at_ns, now_ns) / NSEC_PER_MSEC;
}

/* Returns the time that a majority of the electorate has reached by its readings, or 0. */
static uint64_t measure_wall_ms(const struct outage *o, const struct clocks *c, uint64_t now_ns)
{
	uint64_t ms[NODES_MAX] = { 0 };

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (o->electorate >> n & 1)
			ms[n] = reading_ms(&o->reading[n], c, now_ns);
	return clocks_majority_ms(ms, o->electorate);
}

static void advance_clocks(struct outage *o, struct clocks *c, uint64_t now_ns)
{
	const uint64_t wall_ms = measure_wall_ms(o, c, now_ns);
	const struct outage_record *end = o->record + NODES_MAX;
	uint64_t latest_ms = 0;

	for (const struct outage_record *record = o->record; record < end; record++)
		if (record->bytes != 0)
			latest_ms = max_u64(latest_ms, load_u64(record->data));
	if (wall_ms <= latest_ms || wall_ms - latest_ms > OUTAGE_MAX_MS)
		return;
	o->counted_ms = wall_ms - latest_ms;
	for (const struct outage_record *record = o->record; record < end; record++)
		if (record->bytes != 0)
			clocks_merge_later(c, record->data, record->bytes, o->counted_ms, now_ns);
}

void outage_note_wall(struct outage *o, struct clocks *c, uint8_t node, uint64_t wall_ms,
		      uint64_t now_ns)
{
	struct outage_reading *reading = &o->reading[node];
	const bool is_first = reading->wall_ms == 0;
	const bool was_set_back = wall_ms + CLOCKS_AGREE_MS < reading_ms(reading, c, now_ns);

	if (wall_ms < CLOCKS_DATE_MIN_MS)
		return;
	if (o->is_pending || is_first || was_set_back)
		*reading = (struct outage_reading) { wall_ms, now_ns };
	if (is_first && (o->electorate >> node & 1))
		advance_clocks(o, c, now_ns);
}

void outage_count(struct outage *o, struct clocks *c, uint8_t electorate, uint64_t now_ns)
{
	o->is_pending = false;
	o->electorate = electorate;
	advance_clocks(o, c, now_ns);
}

uint32_t outage_news(const struct outage *o, const struct clocks *c)
{
	return o->own.bytes != 0 ? o->news : c->revision + o->redated;
}
