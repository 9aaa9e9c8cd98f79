/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/telemetry/catch_up.h"

#include <stdio.h>

#include "dataplane/telemetry/stats.h"
#include "replication/core/time_units.h"

#define AVERAGE_SAMPLES 8   /* the rate follows the client load, so recent samples count most */
#define SECONDS_MAX	120 /* longer times are shown in minutes */

/* Returns the share of the pass that is done, or -1 if no shard is catching up. */
static double share_done(const struct stats_region *r)
{
	uint64_t active = 0, left = 0;

	for (uint32_t i = 0; i < min_u32(r->worker_count, WORKERS_MAX); i++) {
		active += r->extra[i].stats.catch_up_shards;
		left += r->extra[i].stats.catch_up_left;
	}
	if (active == 0 || r->shard_count == 0)
		return -1;
	left = min_u64(left, (uint64_t)r->shard_count * WIRE_POSITION_END);
	return 1 - (double)left / WIRE_POSITION_END / r->shard_count;
}

struct catch_up_summary catch_up_measure(struct catch_up *c, const struct stats_region *r,
					 uint64_t now_ns)
{
	struct catch_up_summary s = { 0 };
	double done = share_done(r), remaining_s;

	if (done < 0 || done < c->done) /* it has ended, or another pass has started */
		*c = (struct catch_up) { 0 };
	if (done < 0)
		return s;
	if (c->at_ns != 0 && now_ns > c->at_ns) {
		double rate = (done - c->done) * NSEC_PER_SEC / (double)(now_ns - c->at_ns);

		c->per_second += (rate - c->per_second) / (c->per_second > 0 ? AVERAGE_SAMPLES : 1);
	}
	c->at_ns = now_ns;
	c->done = done;
	s.active = 1;
	s.percent = (uint8_t)min_u32((uint32_t)(done * 100 + 0.5), 99);
	if (c->per_second <= 0)
		return s;
	remaining_s = (1 - done) / c->per_second + 1;
	s.remaining_s = remaining_s < UINT16_MAX ? (uint16_t)remaining_s : UINT16_MAX;
	return s;
}

json_t *catch_up_json(struct catch_up_summary s)
{
	if (!s.active)
		return json_null();
	return json_pack("{s:i, s:o}", "percent", (int)min_u32(s.percent, 100), "remaining_s",
			 s.remaining_s != 0 ? json_integer(s.remaining_s) : json_null());
}

bool catch_up_text(const json_t *catch_up, char ret_text[CATCH_UP_TEXT_BYTES])
{
	int percent = (int)json_integer_value(json_object_get(catch_up, "percent"));
	int secs = (int)json_integer_value(json_object_get(catch_up, "remaining_s"));

	if (!json_is_object(catch_up))
		return false;
	if (secs == 0)
		snprintf(ret_text, CATCH_UP_TEXT_BYTES, "%d%% done", percent);
	else
		snprintf(ret_text, CATCH_UP_TEXT_BYTES, "%d%% done, %s %d %s left", percent,
			 secs == UINT16_MAX ? "over" : "about",
			 secs < SECONDS_MAX ? secs : secs / 60, secs < SECONDS_MAX ? "s" : "min");
	return true;
}
