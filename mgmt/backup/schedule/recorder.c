/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The recorder of a continuous backup (docs/design/backups.md). Each data node has one, which
 * collects the names of changed keys. The owner of the recording also takes cuts and uploads their
 * deltas.
 */
#include <errno.h>
#include <sys/random.h>

#include "dataplane/auth/secret_file.h"
#include "dataplane/client/core/log/clog_format.h"
#include "dataplane/client/handle/direct.h"
#include "mgmt/backup/file/disposable_keys.h"
#include "mgmt/backup/schedule/run.h"
#include "mgmt/backup/schedule/upload.h"
#include "mgmt/backup/take/backup_txns.h"
#include "mgmt/backup/take/recording_client.h"
#include "mgmt/cli/ask.h"
#include "mgmt/common/backup_clock.h"
#include "mgmt/common/backup_schedule.h"
#include "mgmt/common/error_id.h"
#include "mgmt/common/machine.h"
#include "mgmt/os/clock.h"
#include "replication/core/crc.h"
#include "replication/core/time_units.h"

#define STEP_MS	       50u
#define HEARTBEAT_MS   500u
#define RETRY_MS       100u
#define REOPEN_MS      2000u
#define MARK_MS	       60000u /* a mark costs the node a scan of its keys */
#define SLOW_CUT_MS    30000u /* after which a standby may try */
#define NAMES_MAX      (4u << 20)
#define NAME_BYTES     160u
#define MEMORY_SHARE   4u
#define FILE_BYTES_MAX (8ull << 30)
#define HEADS_MAX      65536u
#define OPERATIONS     512u
#define SETTLE_MS      5000u /* longer than the lease of the key file */
#define SEGMENT_DELTAS 900u  /* a listing of 1,000 files takes one request */

#define TOO_FAST "keys change faster than the recorder can read them"

struct recorder {
	struct backup_origin *origin;
	void (*report)(json_t *state);
	json_t *schedule;
	uint64_t schedule_stamp, id;
	struct cairn *client;

	struct recording shared; /* as last read or written */
	uint64_t heartbeat_ms,
		heard_ms; /* when to read it next, and when it last had a heartbeat */

	struct cairn_watcher *watcher; /* or NULL */
	uint32_t gaps, names_max;      /* `gaps` is 0 until the first SYNCED event */
	bool is_syncing;	       /* the watch owes a SYNCED event */
	uint64_t resume_ms, mark_ms, cut_ms, attempt_ms;

	struct backup_merge changes; /* open from the first attempt at a cut until one succeeds */
	uint64_t changes_bytes_max;
	struct backup_set heads;  /* of logs: their checksums without the heartbeat */
	struct recording_cut cut; /* in progress; or taken, and not yet published */
	struct upload upload;
	uint64_t segment, segment_end, segment_count; /* its first and last cut, and its deltas */
	uint64_t description_stamp, settled_ms;

	uint64_t pause_ns;
	char trouble[UPLOAD_ERROR_BYTES];
};

/* It must fit a JSON number. */
static uint64_t random_id(void)
{
	uint64_t id;

	must(getrandom(&id, sizeof(id), 0) == sizeof(id));
	return id >> 16 | 1;
}

static bool is_owner(const struct recorder *r)
{
	return r->shared.owner == r->id;
}

static bool is_cutting(const struct recorder *r)
{
	return r->changes.writer.out != NULL;
}

static bool is_uploading(const struct recorder *r)
{
	return r->upload.changes.writer.out != NULL;
}

/* A cut that is not published yet bridges the time before the watch's own coverage. */
static uint64_t covered_from(const struct recorder *r)
{
	uint64_t from = r->watcher ? watch_cut_from(direct_watch(r->watcher)) : UINT64_MAX;

	return is_cutting(r) || (is_uploading(r) && from <= r->cut.to) ? r->cut.from : from;
}

static void set_trouble(struct recorder *r, const char *text, const char *detail)
{
	snprintf(r->trouble, sizeof(r->trouble), "%.100s%.290s", text, detail);
}

/* ---- the watch ------------------------------------------------------------------------------- */

static void forget_heads(struct recorder *r)
{
	backup_set_free(&r->heads);
	r->heads = (struct backup_set) { 0 };
	if (backup_set_init(&r->heads) != 0)
		feedback_no_memory();
}

static void close_watch(struct recorder *r, const char *reason, const char *detail)
{
	set_trouble(r, reason, detail);
	cairn_watch_close(r->watcher);
	backup_merge_close(&r->changes);
	r->watcher = NULL;
	r->is_syncing = false;
	r->resume_ms = clock_now_ms() + REOPEN_MS;
}

static void fail_file(struct recorder *r, int error)
{
	close_watch(r, "cannot keep the changes in a temporary file: ", strerror(-error));
}

static void open_watch(struct recorder *r)
{
	r->names_max = (uint32_t)min_u64(
		machine_memory_available("") / MEMORY_SHARE / NAME_BYTES + 1, NAMES_MAX);
	if (direct_watch_cuts(r->client, r->names_max, key_is_disposable, &r->watcher) != CAIRN_OK)
		feedback_no_memory();
	r->gaps = 0;
	r->is_syncing = true;
	forget_heads(r);
}

/* The writer of an idle log still updates its head, which alone is worth no delta. */
static bool is_heartbeat(struct recorder *r, const struct backup_record *record)
{
	const struct cairn_bytes name = { record->key, record->key_bytes };
	char log[CLOG_NAME_BYTES];
	struct clog_head head;
	struct clog_key key;
	uint64_t *mark;

	if (!key_is_of_log(name) || !clog_key_parse(name, log, &key))
		return false;
	if (key.kind != CLOG_KEY_HEAD ||
	    !clog_head_parse(record->value, record->value_bytes, &head) ||
	    backup_set_add(&r->heads, record, &mark) != 0)
		return key.kind == CLOG_KEY_PIN;
	uint64_t previous = *mark;

	head.heartbeats = 0;
	*mark = head.committed.position << 32 | crc32c(&head, sizeof(head));
	return *mark == previous;
}

static void on_state(struct recorder *r, const struct cairn_event *e)
{
	struct backup_record record = backup_txns_record(e);

	if (e->kind != CAIRN_EVENT_PUT)
		record = (struct backup_record) { BACKUP_DELETED, record.key_bytes,
						  .key = record.key };
	if (!is_heartbeat(r, &record))
		r->cut.is_empty = false;
	int rc = r->changes.writer.written > r->changes_bytes_max
			 ? -ENOSPC
			 : backup_add(&r->changes.writer, &record);

	if (rc)
		fail_file(r, rc);
}

/* ---- cuts ------------------------------------------------------------------------------------ */

/*
 * Identifies the version of all files in the description. It changes once more when every node has
 * had time to apply a change, because a full backup from a node that lagged would lack it.
 */
static uint64_t description_stamp(struct recorder *r)
{
	const struct config *c = r->origin->node;
	const uint64_t stamps[] = { secret_file_stamp(c->cluster_keys),
				    secret_file_stamp(r->origin->config),
				    secret_file_stamp(c->redis_tls_cert),
				    secret_file_stamp(c->redis_tls_ca), r->schedule_stamp };
	uint64_t stamp = crc32c(stamps, sizeof(stamps));

	if (stamp != r->description_stamp)
		r->settled_ms = clock_now_ms() + SETTLE_MS;
	r->description_stamp = stamp;
	return stamp << 1 | (clock_now_ms() < r->settled_ms ? 1 : 0);
}

/* The encrypted delta needs as much space again. */
static int open_changes(struct recorder *r)
{
	struct backup_spool spool = { 0 };
	int rc = backup_spool_open(&spool, NULL, 0);

	if (!rc)
		rc = backup_merge_open(&r->changes, backup_spool_temporary(&spool));
	r->changes_bytes_max = min_u64(spool.bytes_max / 2, FILE_BYTES_MAX);
	backup_spool_close(&spool);
	return rc;
}

static void attempt_cut(struct recorder *r)
{
	int rc = 0;

	r->attempt_ms = clock_now_ms();
	if (!is_cutting(r)) {
		must(!is_uploading(r)); /* r->cut describes the upload until it ends */
		r->cut = (struct recording_cut) { .from = covered_from(r), .is_empty = true };
		r->cut_ms = r->attempt_ms;
		rc = open_changes(r);
	}
	if (rc) {
		fail_file(r, rc);
		return;
	}
	watch_cut(direct_watch(r->watcher),
		  (struct watch_cut_options) { r->gaps, .numbered = true });
	r->is_syncing = true;
}

/* A segment has only consecutive deltas of one recorder. */
static void choose_segment(struct recorder *r, struct backup_file *delta)
{
	if (delta->from != r->segment_end || ++r->segment_count >= SEGMENT_DELTAS) {
		r->segment = delta->from;
		r->segment_count = 0;
	}
	delta->segment = r->segment;
	r->segment_end = delta->cut;
}

/* All cuts from shared.stored to shared.current have the same data, so the delta fits each. */
static void start_upload(struct recorder *r)
{
	struct feedback o = { 0 };
	int rc = r->cut.keys_crc == r->shared.keys_crc
			 ? 0
			 : backup_seal_describe(r->origin, &r->changes.writer, &o);
	int error = rc ? 0 : backup_merge_finish(&r->changes);

	must(r->shared.stored <= r->shared.current && r->shared.current < r->cut.to);
	if (rc || error) {
		r->cut.to = 0;
		close_watch(r, "cannot prepare a delta: ", rc ? o.failure.text : strerror(-error));
		return;
	}
	r->upload = (struct upload) {
		.delta = { .cluster = cairn_cluster(r->client),
			   .history = r->cut.history,
			   .from = r->shared.stored,
			   .cut = r->cut.to,
			   .time_ms = r->cut.time_ms },
		.changes = r->changes,
	};
	choose_segment(r, &r->upload.delta);
	r->changes = (struct backup_merge) { 0 };
}

static void on_cut(struct recorder *r, const struct watch_cut_result *result)
{
	struct recording_cut *c = &r->cut;

	must(is_cutting(r) && c->to == 0);
	r->pause_ns = result->paused_ns;
	c->to = result->number;
	c->time_ms = backup_clock_ms();
	c->keys_crc = description_stamp(r);
	if (c->keys_crc != r->shared.keys_crc) /* a new description needs a delta too */
		c->is_empty = false;
	c->is_first = c->from > r->shared.current;
	c->history = c->is_first ? random_id() : r->shared.history;
	if (!c->is_empty && recording_accepts(&r->shared, c))
		start_upload(r);
	else
		r->heartbeat_ms = 0;
	backup_merge_close(&r->changes);
	if (r->heads.count > HEADS_MAX)
		forget_heads(r);
}

/* A failed attempt is followed by a rest of the same length. */
static void on_synced(struct recorder *r, const struct watch_event *e)
{
	const struct watch_cut_result *result = watch_cut_result(direct_watch(r->watcher));

	r->is_syncing = false;
	r->gaps = r->gaps != 0 ? r->gaps : e->gaps;
	if (result->counter != STATUS_OK) {
		set_trouble(r, "cannot write to the cluster: ", status_name(result->counter));
		r->resume_ms = clock_now_ms() + (is_cutting(r) ? HEARTBEAT_MS : REOPEN_MS);
	} else if (is_cutting(r) && e->quiet) {
		on_cut(r, result);
	} else if (is_cutting(r)) {
		set_trouble(r, TOO_FAST, "");
		r->resume_ms = clock_now_ms() + RETRY_MS +
			       min_u64(clock_now_ms() - r->attempt_ms, REOPEN_MS);
	}
}

static void consume(struct recorder *r)
{
	uint64_t end_ms = clock_now_ms() + STEP_MS;

	if (!r->watcher)
		clock_sleep_ms(STEP_MS);
	while (r->watcher && clock_now_ms() < end_ms) {
		const struct cairn_event *e;
		enum cairn_status status =
			cairn_watch_next(r->watcher, STEP_MS * NSEC_PER_MSEC, &e);

		if (status == CAIRN_OK && e->kind != CAIRN_EVENT_SYNCED) {
			on_state(r, e);
			continue;
		}
		if (status == CAIRN_OK)
			on_synced(r, (const struct watch_event *)e);
		else if (status != CAIRN_NOT_FOUND && status != CAIRN_NOT_SERVING)
			close_watch(r, "cannot follow the changes: ", cairn_status_name(status));
		return;
	}
}

static bool is_cut_due(const struct recorder *r, uint64_t now_ms)
{
	return r->cut_ms == 0 || r->shared.wanted > r->shared.current ||
	       now_ms >= r->cut_ms + ask_number(r->schedule, "continuous_s") * MSEC_PER_SEC;
}

static void advance(struct recorder *r)
{
	struct watch *w = direct_watch(r->watcher);
	bool may_mark = watch_cut_stored(w, r->shared.current) && !is_owner(r) && !is_cutting(r);
	bool is_crowded = watch_cut_names(w) > r->names_max / 4;
	uint64_t now_ms = clock_now_ms();
	bool is_mark_due = watch_cut_names(w) > 1 && now_ms >= r->mark_ms + MARK_MS;
	bool wants_mark = may_mark && (is_crowded || is_mark_due);
	/* The owner starts the next cut only when it has published the previous one. */
	bool may_cut = is_owner(r) && r->cut.to == 0;
	bool wants_cut = may_cut && (is_crowded || is_cut_due(r, now_ms));

	if (watch_cut_from(w) == UINT64_MAX || wants_mark) {
		watch_cut_mark(w);
		r->mark_ms = now_ms;
		r->is_syncing = true;
	} else if (is_cutting(r) || wants_cut) {
		attempt_cut(r);
	}
}

/* ---- the recording --------------------------------------------------------------------------- */

static bool is_failing(const struct recorder *r)
{
	return r->upload.failures != 0 ||
	       (is_cutting(r) && clock_now_ms() > r->cut_ms + SLOW_CUT_MS);
}

static enum cairn_status update_recording(struct recorder *r)
{
	struct recording found, next;
	struct cairn_op cas = { CAIRN_CAS, CAIRN_ANY_SERVER, cairn_text(RECORDING_KEY),
				.value = { &next, sizeof(next) } };
	enum cairn_status status = recording_read(r->client, &found, &cas.expected);
	struct cairn_result result;

	if (status != CAIRN_OK)
		return status;
	if (found.heartbeats != r->shared.heartbeats)
		r->heard_ms = clock_now_ms();
	if (is_uploading(r) && !recording_accepts(&found, &r->cut))
		upload_close(&r->upload);
	if (found.stored != r->shared.stored) /* a rival has published a delta */
		r->segment_end = 0;
	next = found;
	if (r->cut.to != 0 && !is_uploading(r))
		recording_publish(&next, r->id, &r->cut);
	recording_step(&next,
		       &(struct recording_member) { r->id, covered_from(r),
						    clock_now_ms() - r->heard_ms, is_failing(r) });
	if (memcmp(&next, &found, sizeof(next)) != 0 &&
	    (status = cairn_call(r->client, &cas, &result)) != CAIRN_OK)
		return status;
	if (next.heartbeats != found.heartbeats)
		r->heard_ms = clock_now_ms();
	if (next.current != r->shared.current)
		r->trouble[0] = '\0';
	r->shared = next;
	r->cut.to = is_uploading(r) ? r->cut.to : 0;
	r->cut_ms = is_owner(r) ? r->cut_ms : 0;
	return CAIRN_OK;
}

static void report(const struct recorder *r)
{
	const char *role = covered_from(r) > r->shared.current ? "joining"
			   : is_owner(r)		       ? "active"
							       : "standby";
	json_t *line =
		json_pack("{s:s, s:I, s:I, s:I, s:o*}", "role", role, "history",
			  (json_int_t)r->shared.history, "cut_ms", (json_int_t)r->shared.current_ms,
			  "pause_us", (json_int_t)(r->pause_ns / NSEC_PER_USEC), "trouble",
			  json_string(r->upload.failures != 0 ? r->upload.error : r->trouble));

	r->report(line);
	json_decref(line);
}

static void load_schedule(struct recorder *r)
{
	char path[PATH_MAX];
	uint64_t stamp = secret_file_stamp(backup_schedule_path(r->origin->config, path));

	if (stamp == r->schedule_stamp)
		return;
	r->schedule_stamp = stamp;
	json_decref(r->schedule);
	r->schedule = backup_origin_schedule(r->origin->config);
}

/* Time in which the cluster is unavailable does not count as the owner's silence. */
static void heartbeat(struct recorder *r)
{
	enum cairn_status status = update_recording(r);

	if (status != CAIRN_OK && status != CAIRN_CONFLICT) {
		set_trouble(r, "cannot write to the cluster: ", cairn_status_name(status));
		r->heard_ms = clock_now_ms();
	}
	r->heartbeat_ms = status == CAIRN_CONFLICT ? 0 : clock_now_ms() + HEARTBEAT_MS;
	load_schedule(r);
	report(r);
}

int backup_run_recorder(struct backup_origin *origin, void (*on_report)(json_t *state),
			struct feedback *o)
{
	struct recorder r = { origin, on_report, .id = random_id(), .heard_ms = clock_now_ms() };
	struct kv_target target;
	int rc = backup_origin_connect(origin, OPERATIONS, true, &target, o);

	if (rc)
		return rc;
	r.client = target.client;
	for (load_schedule(&r); ask_number(r.schedule, "continuous_s") != 0;) {
		if (r.watcher && r.gaps != 0 && watch_gaps(direct_watch(r.watcher)) != r.gaps)
			close_watch(&r, TOO_FAST, ", or its node has missed writes");
		if (!r.is_syncing && clock_now_ms() >= r.resume_ms)
			(r.watcher ? advance : open_watch)(&r);
		consume(&r);
		if (is_uploading(&r) && upload_poll(&r.upload, r.schedule)) {
			upload_close(&r.upload);
			r.heartbeat_ms = 0;
		}
		if (clock_now_ms() >= r.heartbeat_ms)
			heartbeat(&r);
	}
	upload_close(&r.upload);
	close_watch(&r, "", "");
	cairn_close(r.client);
	return feedback_fail(o, CTL_EXIT_NOT_FOUND, ERROR_SCHEDULE_UNAVAILABLE,
			     "run cairnctl backups schedule --continuous 10s",
			     "the schedule is not continuous");
}
