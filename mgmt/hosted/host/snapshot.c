/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/hosted/host/snapshot.h"

#include "mgmt/common/ctl_proto.h"
#include "mgmt/common/log.h"
#include "mgmt/hosted/host/host.h"
#include "replication/core/time_units.h"

#define READ_BYTES	(256u << 10)
#define LOG_BYTES_LEAST (32u << 20) /* a shorter log is not worth a fork */
#define RETRY_NS	NSEC_PER_SEC
/* How long pins are respected even if space is short. */
#define PINS_NS (400 * NSEC_PER_MSEC)

#define SILENT_NS   (5 * NSEC_PER_SEC)
#define NS_PER_BYTE 30u /* that the server may take to compress a value */
/* After a longer gap, the host itself was paused. */
#define GAP_MAX_NS (200 * NSEC_PER_MSEC)

#define REPLAY_NS	   (5 * NSEC_PER_SEC)
#define REPLAY_NS_PER_BYTE 50u /* of the snapshot; a large one is worth a longer replay */
#define FAILURES_MAX	   2u
#define VALKEY_9	   (WRITERS_VALKEY | 0x090000u)

/* ---- the log's size ---- */

static void measure(struct snapshot *s, const struct cairn_log_status *log)
{
	if (log->trimming) {
		s->deleting_entries += s->entries - min_u64(log->entries, s->entries);
	} else {
		s->deleting_entries = 0;
		s->oldest = log->trimmed;
	}
	s->entries = log->entries;
}

/* A new writer's first sweep visits every key in the store, so commands must not wait for it. */
void snapshot_start(struct host *h)
{
	h->snapshot.oldest = cairn_log_status(h->log)->trimmed;
}

static uint64_t stored_entries(const struct snapshot *s)
{
	return s->entries + s->deleting_entries;
}

/* The limit is twice the size at which a snapshot is due. */
static bool has_reached(struct host *h, uint32_t quarters_of_limit)
{
	struct snapshot *s = &h->snapshot;

	measure(s, cairn_log_status(h->log));
	return h->primary.changes.received - s->oldest >=
		       quarters_of_limit * hosted_log_bytes_max(&h->definition) / 2 ||
	       stored_entries(s) >= quarters_of_limit * hosted_entries_max(&h->definition) / 2;
}

static bool lacks_space(struct host *h)
{
	return has_reached(h, 4);
}

bool snapshot_is_failing(const struct host *h)
{
	return h->snapshot.failures >= FAILURES_MAX && h->snapshot.full_ns != 0;
}

bool snapshot_blocks_commands(struct host *h)
{
	const struct snapshot *s = &h->snapshot;

	return lacks_space(h) && (h->primary.changes.received >= s->grace.position ||
				  stored_entries(s) >= s->grace.entries);
}

/*
 * The grace is a quarter of the limit. It starts at the log's end once the server refuses new data,
 * because the script that made the snapshots too large may have taken the log far beyond its limit.
 */
static void update_grace(struct host *h)
{
	struct snapshot *s = &h->snapshot;
	struct snapshot_grace *g = &s->grace;

	if (!snapshot_is_failing(h) || h->admin.limits.memory_bytes != ADMIN_NO_MEMORY) {
		*g = (struct snapshot_grace) { 0 };
	} else if (g->round == 0) {
		g->round = hold_request(&h->primary.hold);
	} else if (g->position == 0 && h->primary.hold.released_all >= g->round) {
		g->position =
			h->primary.changes.received + hosted_log_bytes_max(&h->definition) / 2;
		g->entries = stored_entries(s) + hosted_entries_max(&h->definition) / 2;
	}
}

bool snapshot_is_requested(const struct host *h)
{
	return h->definition.outdated_snapshot ==
	       hosted_snapshot_tag(cairn_log_status(h->log)->snapshot_position);
}

/*
 * A snapshot needs a later position than its predecessor. A WAIT that blocks adds REPLCONF GETACK
 * to the replication stream, which changes no data.
 */
static void advance_log(struct host *h)
{
	if (h->primary.changes.received <= cairn_log_status(h->log)->snapshot_position)
		admin_send(h, "WAIT 2 1");
}

void snapshot_observe(struct host *h)
{
	uint64_t position = cairn_log_status(h->log)->snapshot_position;
	struct snapshot *s = &h->snapshot;

	if (position != s->base_position)
		s->base_write_ns = h->admin.write_ns;
	s->base_position = position;
}

/* A short command, such as SUNIONSTORE, can take long. A standby executes each one again. */
static bool is_slow_to_replay(const struct host *h, const struct cairn_log_status *log)
{
	return log->snapshot_position == h->snapshot.base_position &&
	       h->admin.write_ns - h->snapshot.base_write_ns >=
		       REPLAY_NS + log->snapshot_bytes * REPLAY_NS_PER_BYTE;
}

/* The previous snapshot must be gone first, because there is space for only two. */
static bool is_due(struct host *h)
{
	const struct cairn_log_status *log = cairn_log_status(h->log);
	uint64_t bytes = log->committed - min_u64(log->trimmed, log->committed);
	uint64_t budget = h->definition.memory_bytes;

	if (log->committed <= log->snapshot_position || log->trimming || log->trim_pending)
		return false;
	if (snapshot_is_requested(h) || h->primary.compare.needed > log->snapshot_position ||
	    is_slow_to_replay(h, log))
		return true;
	/* Deletions add little to the log, but a lowered budget needs the old snapshot's space. */
	if (log->snapshot_bytes > budget && h->admin.info.memory_bytes <= budget)
		return true;
	return bytes >= min_u64(max_u64(log->snapshot_bytes, LOG_BYTES_LEAST),
				hosted_log_bytes_max(&h->definition)) ||
	       log->entries >= hosted_entries_max(&h->definition);
}

static void count_wait(struct host *h, uint64_t elapsed_ns)
{
	struct snapshot *s = &h->snapshot;

	if (!lacks_space(h))
		s->full_ns = 0;
	else if (s->full_ns == 0)
		s->full_ns = h->now_ns;
	else if (snapshot_blocks_commands(h))
		s->throttled_ns += elapsed_ns;
}

/*
 * The last quarter of the limit takes the writes that arrive during the sweep. The standby or
 * backup that held the pin starts again from the new snapshot.
 */
static void override_pins(struct host *h)
{
	const struct cairn_log_status *log = cairn_log_status(h->log);
	struct snapshot *s = &h->snapshot;

	if (!log->trim_pending)
		s->pending_ns = 0;
	else if (s->pending_ns == 0)
		s->pending_ns = h->now_ns;
	else if (!s->overrides_pins && h->now_ns - s->pending_ns >= PINS_NS && has_reached(h, 3)) {
		log_event(LOG_LEVEL_INFO, "pins_ignored", "position=%llu",
			  (unsigned long long)log->snapshot_position);
		s->overrides_pins = true;
	}
	if (s->overrides_pins)
		s->overrides_pins = cairn_log_trim(h->log, CAIRN_LOG_IGNORE_PINS, 0) == CAIRN_BUSY;
}

/* ---- taking a snapshot ---- */

void snapshot_abort(struct host *h)
{
	if (h->snapshot.stage >= SNAPSHOT_MARK)
		cairn_log_snapshot_abort(h->log);
	link_close(&h->snapshot.link);
	h->snapshot.stage = SNAPSHOT_IDLE;
	h->snapshot.has_more = false;
}

void snapshot_on_flushall(struct host *h)
{
	if (h->snapshot.stage != SNAPSHOT_PUBLISH)
		snapshot_abort(h);
	h->snapshot.failures = 0;
	h->snapshot.retry_ns = 0;
}

/* This is normal during a long script, and if the host has yet to see a FLUSHALL. */
static void postpone(struct host *h, struct text reason)
{
	log_event(LOG_LEVEL_INFO, "snapshot_postponed", "reason=\"%.*s\"", TEXT_SHOWN(reason));
	snapshot_abort(h);
	h->snapshot.failures += !h->primary.is_busy;
	h->snapshot.retry_ns = h->now_ns + RETRY_NS;
}

/*
 * Valkey assumes that a replica without a version needs the format of Redis 7.2, and aborts if the
 * data does not fit that format. Redis and the first Valkey releases reject the option.
 */
static void greet(struct link *l, const struct admin_info *info)
{
	buffer_add(&l->out, text_of("REPLCONF capa eof rdb-only 1"));
	if (info->release >= VALKEY_9)
		buffer_printf(&l->out, " version %u.%u.%u", info->release >> 16 & 255,
			      info->release >> 8 & 255, info->release & 255);
	buffer_add(&l->out, text_of("\r\n"));
	l->greetings++;
}

/*
 * The server starts no other snapshot while its child exists, and the host may not signal that
 * child. Only the end of the process group removes it. Without a standby, that causes an outage,
 * so it waits until the log is full.
 */
static void detect_hang(struct host *h, uint64_t elapsed_ns)
{
	struct snapshot *s = &h->snapshot;

	if (s->stage == SNAPSHOT_IDLE || s->stage == SNAPSHOT_PUBLISH ||
	    admin_busy_ns(h) >= SILENT_NS / 5)
		s->silent_ns = 0;
	else
		s->silent_ns += min_u64(elapsed_ns, GAP_MAX_NS);
	if (s->silent_ns < SILENT_NS + NS_PER_BYTE * admin_value_bytes_max(h) ||
	    (peers_standbys(h) == 0 && !lacks_space(h)))
		return;
	log_event(LOG_LEVEL_WARNING, "snapshot_hung", "ms=%llu",
		  (unsigned long long)(s->silent_ns / NSEC_PER_MSEC));
	handover_start(h, HOSTED_ANY_NODE, CTL_EXIT_RESTART);
}

void snapshot_tick(struct host *h)
{
	struct snapshot *s = &h->snapshot;
	uint64_t elapsed_ns = h->now_ns - s->tick_ns;

	s->tick_ns = h->now_ns;
	count_wait(h, elapsed_ns);
	override_pins(h);
	detect_hang(h, elapsed_ns);
	update_grace(h);
	if (snapshot_is_requested(h))
		advance_log(h);
	if (s->stage != SNAPSHOT_IDLE || h->now_ns < s->retry_ns || !is_due(h) ||
	    !child_open_link(&h->child, &s->link))
		return;
	greet(&s->link, &h->admin.info);
	s->stage = SNAPSHOT_GREETING;
	s->started_ns = h->now_ns;
}

static void take_offset(struct host *h, struct text line)
{
	struct text rest = line;
	bool is_start = text_is(text_split(&rest, ' '), "+fullresync");
	int64_t offset = 0;

	text_split(&rest, ' ');
	if (!is_start || !text_integer(rest, &offset) ||
	    cairn_log_snapshot_begin(h->log, (uint64_t)offset, 0) != CAIRN_OK)
		postpone(h, line);
	else
		h->snapshot.stage = SNAPSHOT_MARK;
}

static void take_mark(struct host *h, struct text line)
{
	const struct text start = text_of("$EOF:");

	if (!text_begins(line, start) || line.bytes != start.bytes + SNAPSHOT_MARK_BYTES) {
		postpone(h, line);
		return;
	}
	memcpy(h->snapshot.mark, line.data + start.bytes, SNAPSHOT_MARK_BYTES);
	h->snapshot.stage = SNAPSHOT_DATA;
}

/* Only the mark proves that the file is complete. Returns false if the log's buffer is full. */
static bool copy(struct host *h)
{
	struct snapshot *s = &h->snapshot;
	struct text input = link_input(&s->link);
	size_t bytes = input.bytes - min_u64(input.bytes, SNAPSHOT_MARK_BYTES), copied = 0;
	enum cairn_status status = CAIRN_OK;

	if (bytes > 0) {
		s->silent_ns = 0;
		status = cairn_log_snapshot_write(
			h->log, (struct cairn_bytes) { input.data, bytes }, 0, &copied);
	}
	link_skip(&s->link, copied);
	if (status != CAIRN_OK && status != CAIRN_BUSY)
		postpone(h, text_of(cairn_status_name(status)));
	else if (text_equal(link_input(&s->link), (struct text) { s->mark, SNAPSHOT_MARK_BYTES }))
		s->stage = SNAPSHOT_PUBLISH;
	if (copied > 0) {
		cluster_poll_log(h);
		s->has_more = s->stage != SNAPSHOT_IDLE;
	}
	return status == CAIRN_OK;
}

static void publish(struct host *h)
{
	struct snapshot *s = &h->snapshot;
	enum cairn_status status = cairn_log_snapshot_publish(h->log, 0);
	const struct cairn_log_status *log = cairn_log_status(h->log);

	link_close(&s->link);
	if (status == CAIRN_BUSY)
		return;
	if (status != CAIRN_OK) {
		postpone(h, text_of(cairn_status_name(status)));
		return;
	}
	s->stage = SNAPSHOT_IDLE;
	s->count++;
	s->failures = 0;
	s->time_s = host_unix_ms() / MSEC_PER_SEC;
	log_event(LOG_LEVEL_INFO, "snapshot", "position=%llu bytes=%llu ms=%llu",
		  (unsigned long long)log->snapshot_position,
		  (unsigned long long)log->snapshot_bytes,
		  (unsigned long long)((h->now_ns - s->started_ns) / NSEC_PER_MSEC));
}

void snapshot_step(struct host *h)
{
	struct snapshot *s = &h->snapshot;
	struct text line;

	s->has_more = false;
	if (s->stage == SNAPSHOT_IDLE)
		return;
	link_receive(&s->link, READ_BYTES);
	if (s->stage == SNAPSHOT_GREETING && s->link.greetings == 0 && !s->link.is_broken) {
		buffer_add(&s->link.out, text_of("PSYNC ? -1\r\n"));
		s->stage = SNAPSHOT_OFFSET;
	}
	link_flush(&s->link);
	if (s->stage == SNAPSHOT_OFFSET && link_take_line(&s->link, &line))
		take_offset(h, line);
	if (s->stage == SNAPSHOT_MARK && link_take_line(&s->link, &line))
		take_mark(h, line);
	if (s->stage == SNAPSHOT_DATA && !copy(h))
		return;
	if (s->stage == SNAPSHOT_PUBLISH)
		publish(h);
	else if (s->link.is_broken)
		postpone(h, text_of("the server refused or ended the transfer"));
}
