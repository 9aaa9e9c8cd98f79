/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Lists the keys of a log and deletes those that its head does not need. A key is judged by a head
 * that was read after the key was listed. Such a key never becomes needed again unless a restore
 * rewrites it, so it is deleted only if it still has the listed version.
 */
#include <stdlib.h>

#include "dataplane/client/core/client_scan.h"
#include "dataplane/client/core/log/clog_priv.h"

#define SCANS_MAX 4u
#define BATCH_MAX 512u

enum verdict { VERDICT_LIVE, VERDICT_GARBAGE, VERDICT_LATER };

struct suspect {
	struct op_ts version; /* {0, 0} if an update was in flight */
	struct clog_key key;
	uint16_t bytes;
	uint8_t text[KEY_BYTES_MAX];
};

struct clog_sweep {
	struct clog_lane lanes[SHARDS_MAX];
	uint64_t finished; /* bitmap of shards */
	uint64_t barrier;  /* nonzero while the batch is being deleted */
	uint64_t retry_ns;
	uint32_t pending, count, next;
	bool again; /* another pass is needed */
	struct suspect batch[BATCH_MAX];
	struct scan_resume resume[SHARDS_MAX];
};

_Static_assert(SHARDS_MAX <= 64, "a bitmap of shards");

static bool is_live_chunk(const struct clog *log, struct clog_key key)
{
	const struct clog_upload *u = log->snapshots.current;
	const struct clog_head *h = &log->view.head;

	if (clog_is_chunk_of(key, &h->snapshot))
		return true;
	/* An earlier snapshot may be pinned. */
	if (key.position < h->snapshot.position)
		return key.position >= h->trimmed.position;
	if (key.token != h->token)
		return false;
	/* Only the writer knows which of its snapshots it has abandoned. */
	return !clog_is_mine(log) || (u && clog_is_chunk_of(key, &u->snapshot));
}

static enum verdict judge(struct clog *log, struct clog_key key)
{
	const struct clog_head *h = &log->view.head;
	const struct clog_segment *segment;

	/* L7: a pin may belong to a reader that waits for the log's creation. */
	if (key.kind == CLOG_KEY_PIN)
		return VERDICT_LIVE;
	if (!log->view.exists)
		return key.kind == CLOG_KEY_HEAD ? VERDICT_LIVE : VERDICT_GARBAGE;
	if (h->phase == CLOG_RESTORING)
		return VERDICT_LIVE;
	if (key.kind == CLOG_KEY_CHUNK)
		return is_live_chunk(log, key) ? VERDICT_LIVE : VERDICT_GARBAGE;
	if (key.kind != CLOG_KEY_ENTRY)
		return VERDICT_LIVE;
	if (key.number < h->trimmed.entry)
		return VERDICT_GARBAGE;
	segment = clog_segment_of(log, key.number);
	if (!segment)
		return log->chain.broken ? VERDICT_LIVE : VERDICT_LATER;
	return segment->id == key.token ? VERDICT_LIVE : VERDICT_GARBAGE;
}

static void on_failure(struct clog *log, enum status status)
{
	clog_on_failure(log, status, &log->trim.sweep->retry_ns);
	log->trim.error = status;
	log->trim.cleaning &= status != STATUS_DENIED && status != STATUS_TOO_LARGE;
}

static void note(struct clog *log, const struct scan_item *item)
{
	struct clog_sweep *s = log->trim.sweep;
	struct suspect *suspect = &s->batch[s->count];
	char name[CLOG_NAME_BYTES];

	if (item->key_bytes > KEY_BYTES_MAX ||
	    !clog_key_parse((struct cairn_bytes) { item->key, item->key_bytes }, name,
			    &suspect->key) ||
	    strcmp(name, log->name) != 0 || judge(log, suspect->key) == VERDICT_LIVE)
		return;
	suspect->version = item->unsure ? (struct op_ts) { 0 } : item->ts;
	suspect->bytes = item->key_bytes;
	memcpy(suspect->text, item->key, item->key_bytes);
	s->count++;
}

static void on_page(const struct clog_request *q, const struct client_completion *done)
{
	struct clog_sweep *s = q->log->trim.sweep;
	uint32_t offset = SCAN_HEAD_BYTES;
	uint8_t prefix[CLOG_KEY_BYTES];
	struct scan_item item;

	s->pending--;
	q->log->trim.error = STATUS_OK;
	s->lanes[q->number].busy = false;
	if (done->status != STATUS_OK) {
		on_failure(q->log, done->status);
		return;
	}
	s->lanes[q->number].cursor = done->ts;
	if (done->value_bytes < SCAN_HEAD_BYTES) /* a new cursor, which restarts the shard */
		return;
	while (s->count < BATCH_MAX &&
	       scan_item_read(done->value, done->value_bytes, &offset, &item))
		note(q->log, &item);
	scan_resume_take(&s->resume[q->number], clog_prefix_write(q->log->name, prefix),
			 done->value, done->value_bytes);
	if (scan_place(done->ts) == SCAN_END)
		s->finished |= 1ull << q->number;
}

static bool batch_has_space(const struct clog_sweep *s)
{
	return s->count + (s->pending + 1) * SCAN_ITEMS_MAX <= BATCH_MAX;
}

/* Returns whether any shard is unfinished. */
static bool list_keys(struct clog *log, struct clog_sweep *s)
{
	uint8_t prefix[CLOG_KEY_BYTES];
	bool unfinished = false;

	for (uint16_t shard = 0; shard < log->client->core->shard_count; shard++) {
		struct client_op op = { .type = WIRE_SCAN, .key = prefix, .shard = shard };

		if (s->finished >> shard & 1)
			continue;
		unfinished = true;
		if (s->lanes[shard].busy || s->pending == SCANS_MAX || !batch_has_space(s) ||
		    !clog_has_slot(log, false))
			continue;
		s->lanes[shard].busy = true;
		s->pending++;
		op.key_bytes = clog_prefix_write(log->name, prefix);
		op.expected = s->lanes[shard].cursor;
		scan_resume_ask(&s->resume[shard], &op);
		clog_submit((struct clog_request) { log, on_page, .number = shard },
			    (struct clog_key) { .kind = CLOG_KEY_OTHER }, op);
	}
	return unfinished;
}

static void on_deleted(const struct clog_request *q, const struct client_completion *done)
{
	struct clog_sweep *s = q->log->trim.sweep;
	bool is_gone = done->status == STATUS_NOT_FOUND ||
		       (done->status == STATUS_CONFLICT && done->ts.version == 0) ||
		       (done->status == STATUS_OK && q->number == WIRE_DELV);

	s->pending--;
	q->log->trim.error = STATUS_OK;
	s->again |= !is_gone;
	if (!is_gone && done->status != STATUS_OK && done->status != STATUS_CONFLICT)
		on_failure(q->log, done->status);
}

/* A key without a version is only read, which settles its update for the next pass. */
static void delete_batch(struct clog *log, struct clog_sweep *s)
{
	for (; s->next < s->count && s->pending < CLOG_WINDOW && clog_has_slot(log, false);
	     s->next++) {
		const struct suspect *suspect = &s->batch[s->next];
		enum verdict verdict = judge(log, suspect->key);
		struct client_op op = { .type = suspect->version.version ? WIRE_DELV : WIRE_GET,
					.key = suspect->text,
					.key_bytes = suspect->bytes,
					.expected = suspect->version,
					.only_left = suspect->version.version == 0 };

		if (verdict == VERDICT_LATER)
			return;
		if (verdict == VERDICT_LIVE)
			continue;
		/* The writer of a deleted log may not have noticed yet. */
		s->again |= !log->view.exists;
		s->pending++;
		clog_submit((struct clog_request) { log, on_deleted, .number = op.type },
			    (struct clog_key) { .kind = CLOG_KEY_OTHER }, op);
	}
	if (s->next == s->count && s->pending == 0)
		s->barrier = s->count = s->next = 0;
}

bool clog_sweep_run(struct clog *log)
{
	struct clog_sweep *s = log->trim.sweep;

	if (!s)
		s = log->trim.sweep = calloc(1, sizeof(*s));
	if (!s) {
		clog_stop(log, CAIRN_LOG_NO_MEMORY);
		log->trim.cleaning = false;
		return false;
	}
	if (!clog_is_due(log, s->retry_ns))
		return false;
	if (s->barrier != 0 && clog_has_passed(log, s->barrier))
		delete_batch(log, s);
	if (s->barrier != 0 || (list_keys(log, s) && batch_has_space(s)) || s->pending != 0)
		return false;
	if (s->count != 0) {
		s->barrier = clog_barrier(log);
		return false;
	}
	if (!s->again) {
		clog_sweep_free(log);
		return true;
	}
	memset(s, 0, offsetof(struct clog_sweep, batch));
	list_keys(log, s);
	return false;
}

void clog_sweep_free(struct clog *log)
{
	free(log->trim.sweep);
	log->trim.sweep = NULL;
}
