/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Wakes a reader that waits at the end of the log. It holds a poll of the change feed on each shard
 * (docs/design/backups.md). A response is only a hint to read again, so a lost one costs time
 * but never correctness. A reader of a busy log does not poll.
 */
#include "dataplane/client/core/log/clog_priv.h"
#include "replication/core/time_units.h"
#include "replication/core/wire/changes.h"

#define HOLD_SPANS 12u

static bool is_news(const struct clog *log, const struct client_completion *done)
{
	for (uint32_t at = 1; at + 2 <= done->value_bytes;) {
		struct cairn_bytes text = { done->value + at + 2, load_u16(done->value + at) };
		char name[CLOG_NAME_BYTES];
		struct clog_key key;

		at += 2 + (uint32_t)text.bytes;
		if (at <= done->value_bytes && clog_key_parse(text, name, &key) &&
		    (key.kind == CLOG_KEY_HEAD ||
		     (key.kind == CLOG_KEY_ENTRY && key.number >= log->reader.next)))
			return true;
	}
	return false;
}

static void on_poll(const struct clog_request *q, const struct client_completion *done)
{
	struct clog *log = q->log;
	struct clog_lane *lane = &log->lanes[q->number];

	lane->busy = false;
	lane->cursor = done->ts;
	lane->earliest_ns = clog_after_ns(log, log->options.batch_ns);
	if (done->status != STATUS_OK || done->value_bytes == 0) {
		lane->earliest_ns = clog_after_ns(log, clog_span_ns(log, 1));
	} else if (!(done->value[0] & CHANGES_MORE)) {
		log->reader.hinted |= (done->value[0] & CHANGES_GAP) || is_news(log, done);
		return;
	}
	lane->cursor = (struct op_ts) { 0 }; /* skips the backlog */
	log->reader.hinted = true;
}

void clog_hint_run(struct clog *log)
{
	const struct clog_client *c = log->client;
	uint64_t hold_ms =
		min_u64(clog_span_ns(log, HOLD_SPANS) / NSEC_PER_MSEC + 1, CHANGES_HOLD_MS_MAX);
	uint8_t prefix[CLOG_KEY_BYTES];

	if (log->reader.stage != STAGE_RECORDS || !log->reader.waiting || clog_is_mine(log))
		return;
	for (uint16_t shard = 0; shard < c->core->shard_count; shard++) {
		struct clog_lane *lane = &log->lanes[shard];

		if (lane->busy || !clog_is_due(log, lane->earliest_ns))
			continue;
		if (c->polls >= min_u32(c->slots / 2, SESSION_WINDOW / 2) ||
		    !clog_has_slot(log, false)) {
			/* Without a poll, the reader tries again after a pause. */
			lane->earliest_ns = clog_after_ns(log, clog_span_ns(log, 1));
			log->reader.hinted = true;
			clog_is_due(log, lane->earliest_ns);
			continue;
		}
		lane->busy = true;
		clog_submit((struct clog_request) { log, on_poll, .number = shard },
			    (struct clog_key) { .kind = CLOG_KEY_OTHER },
			    (struct client_op) { .type = WIRE_SCAN,
						 .poll = true,
						 .hold_ms = (uint8_t)hold_ms,
						 .key = prefix,
						 .key_bytes = clog_prefix_write(log->name, prefix),
						 .shard = shard,
						 .expected = lane->cursor });
	}
}
