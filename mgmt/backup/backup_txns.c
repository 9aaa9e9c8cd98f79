/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/backup_txns.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

#include "dataplane/client/handle/direct.h"
#include "mgmt/backup/file/key_set.h"
#include "mgmt/kv/kv_record.h"
#include "mgmt/kv/kv_scan.h"
#include "mgmt/kv/kv_ttl.h"
#include "replication/core/crc.h"

#define NS_PER_MS	1000000u
#define WAIT_NS		1000000000ull
#define UNPAUSED_ROUNDS 3u /* read most keys before transactions are paused */
#define RESCANS_MAX	20u
#define POLL_RECORDS	256u
#define JOURNAL_HEAD	14u /* u64 version (0 if deleted), u32 writer, u16 key length */

/* ---- records --------------------------------------------------------------------------------- */

struct backup_record backup_txns_record(const struct cairn_event *state)
{
	return (struct backup_record) {
		.kind = BACKUP_VALUE,
		.key_bytes = (uint16_t)state->key.bytes,
		.value_bytes = (uint32_t)state->value.bytes,
		.version = state->version.number,
		.writer = writer_make((uint8_t)state->version.node, state->version.incarnation),
		.value_crc = crc32c(state->value.data, state->value.bytes),
		.expires_ms = state->ttl_ns != 0 ? kv_ttl_now_ms() + state->ttl_ns / NS_PER_MS : 0,
		.key = state->key.data,
		.value = state->value.data,
	};
}

static void correct(struct backup_txns *t, const struct cairn_event *state)
{
	struct backup_record r = { .kind = BACKUP_DELETED,
				   .key = state->key.data,
				   .key_bytes = (uint16_t)state->key.bytes };

	t->file->end.corrected++;
	if (!t->file_error)
		t->file_error = backup_add(t->file, &r);
	backup_txns_note(t, &r);
	if (t->file_error || state->kind != CAIRN_EVENT_PUT)
		return;
	r = backup_txns_record(state);
	t->file_error = backup_add(t->file, &r);
	backup_txns_note(t, &r);
}

/* ---- the journal ----------------------------------------------------------------------------- */

static void open_journal(struct backup_txns *t)
{
	const char *const directories[] = { getenv("TMPDIR"), "/var/tmp", "/tmp", "/dev/shm" };
	char path[PATH_MAX];
	int fd = -1;

	for (size_t i = directories[0] ? 0 : 1; fd < 0 && i < ARRAY_LEN(directories); i++) {
		snprintf(path, sizeof(path), "%s/cairn-backup-XXXXXX", directories[i]);
		fd = mkstemp(path);
	}
	if (fd >= 0 && unlink(path) == 0)
		t->journal = fdopen(fd, "a+");
	t->journal_error = t->journal ? 0 : -errno;
	if (fd >= 0 && !t->journal)
		close(fd);
}

void backup_txns_note(struct backup_txns *t, const struct backup_record *r)
{
	uint8_t item[JOURNAL_HEAD + KEY_BYTES_MAX];

	store_u64(item, r->version);
	store_u32(item + 8, r->writer);
	store_u16(item + 12, r->key_bytes);
	memcpy(item + JOURNAL_HEAD, r->key, r->key_bytes);
	if (t->journal_error || fwrite(item, JOURNAL_HEAD + r->key_bytes, 1, t->journal) == 1)
		return;
	t->journal_error = -errno;
	fclose(t->journal); /* returns the space */
	t->journal = NULL;
}

static void seek_journal(struct backup_txns *t, int whence)
{
	if (!t->journal_error && (ferror(t->journal) || fseek(t->journal, 0, whence) != 0))
		t->journal_error = errno != 0 ? -errno : -EIO;
}

/* The record has only a key, which is valid until the next call, and a version. */
static bool read_journal(struct backup_txns *t, struct backup_record *r)
{
	static uint8_t item[JOURNAL_HEAD + UINT16_MAX];

	if (++t->journal_reads % POLL_RECORDS == 0) /* avoids another gap */
		cairn_poll(t->client, NULL, 0);
	if (t->journal_error || fread(item, JOURNAL_HEAD, 1, t->journal) != 1)
		return false;
	*r = (struct backup_record) { .version = load_u64(item),
				      .writer = load_u32(item + 8),
				      .key_bytes = load_u16(item + 12),
				      .key = item + JOURNAL_HEAD };
	return fread(item + JOURNAL_HEAD, r->key_bytes, 1, t->journal) == 1;
}

/* ---- gaps ------------------------------------------------------------------------------------ */

/* A key that the backup holds with two versions gets a mark that matches neither. */
static void load_journal(struct backup_txns *t, struct backup_set *held)
{
	struct backup_record r;
	uint64_t *mark;

	seek_journal(t, SEEK_SET);
	while (read_journal(t, &r) && (t->journal_error = backup_set_add(held, &r, &mark)) == 0) {
		uint64_t value = r.version != 0 ? backup_set_value(held, &r) : 0;

		*mark = value == 0 || *mark == 0 || *mark == value ? value : 1;
	}
}

/* Adds new and changed keys to the watch, and clears the marks of unchanged ones. */
static enum cairn_status find_changed(struct backup_txns *t, const struct backup_set *held)
{
	const struct cairn_found *f;
	enum cairn_status status;
	struct cairn_scan *scan;

	if (cairn_scan_open(t->client, &(struct cairn_scan_options) { 0 }, &scan) != 0)
		return CAIRN_BUSY;
	while ((status = kv_scan_next(scan, t->patience_ns, &f)) == CAIRN_OK) {
		struct backup_record r = { .version = f->version.number,
					   .writer = writer_make((uint8_t)f->version.node,
								 f->version.incarnation) };
		uint64_t *mark = backup_set_find(held, f->key.data, f->key.bytes);

		if (mark && *mark == backup_set_value(held, &r))
			*mark = 0;
		else
			direct_watch_add(t->watcher, f->key);
	}
	cairn_scan_close(scan);
	return status;
}

/* The watch has missed locks. Add every key whose state differs from that in the backup to it. */
static int compare_all(struct backup_txns *t)
{
	enum cairn_status status = CAIRN_NOT_FOUND;
	struct backup_set held = { 0 };
	struct backup_record r;

	if (!t->journal_error)
		t->journal_error = backup_set_init(&held);
	load_journal(t, &held);
	if (!t->journal_error)
		status = find_changed(t, &held);
	seek_journal(t, SEEK_SET);
	while (status == CAIRN_NOT_FOUND && read_journal(t, &r)) {
		const uint64_t *mark = backup_set_find(&held, r.key, r.key_bytes);

		if (!mark || *mark != 0)
			direct_watch_add(t->watcher, (struct cairn_bytes) { r.key, r.key_bytes });
	}
	seek_journal(t, SEEK_END);
	backup_set_free(&held);
	if (t->journal_error)
		return output_fail(CTL_EXIT_FAILED, "CAIRN-0432",
				   "set TMPDIR to a directory with free space, then retry",
				   "cannot resume the backup from its temporary list of keys: %s",
				   strerror(-t->journal_error));
	return status == CAIRN_NOT_FOUND ? CTL_EXIT_OK : kv_scan_fail(status);
}

/* ---- rounds ---------------------------------------------------------------------------------- */

/* Writes corrections until the SYNCED event. Counting waits excludes time spent suspended. */
static enum cairn_status await_sync(struct backup_txns *t, struct watch_event *ret_synced)
{
	for (uint64_t waited_ns = 0; waited_ns < t->patience_ns;) {
		uint64_t start_ns = kv_record_now();
		const struct cairn_event *event;
		enum cairn_status status = cairn_watch_next(t->watcher, WAIT_NS, &event);

		if (status == CAIRN_NOT_FOUND || status == CAIRN_NOT_SERVING) {
			waited_ns += min_u64(kv_record_now() - start_ns, WAIT_NS);
		} else if (status != CAIRN_OK) {
			return status;
		} else if (event->kind == CAIRN_EVENT_SYNCED) {
			*ret_synced = *(const struct watch_event *)event;
			return CAIRN_OK;
		} else {
			correct(t, event);
			waited_ns = 0;
		}
	}
	return CAIRN_NOT_SERVING;
}

/* Closes the watch if a node's release is too old for it. No transaction has run in that case. */
static int check_status(struct backup_txns *t, enum cairn_status status)
{
	if (status != CAIRN_OLD_RELEASE)
		return status == CAIRN_OK ? CTL_EXIT_OK : kv_scan_fail(status);
	cairn_watch_close(t->watcher);
	t->watcher = NULL;
	t->gaps = 0;
	return CTL_EXIT_OK;
}

int backup_txns_begin(struct backup_txns *t)
{
	enum cairn_status status = direct_watch_locks(t->client, &t->watcher);
	struct watch_event synced = { 0 };

	open_journal(t);
	if (status == CAIRN_OK)
		status = await_sync(t, &synced);
	t->gaps = synced.gaps;
	return check_status(t, status);
}

/* Runs rounds until one is quiet and no gap has occurred since the last scan. */
static int converge(struct backup_txns *t)
{
	uint64_t spent_ns = 0;
	uint32_t round = 0, rescans = 0;

	while (!t->file_error && spent_ns < t->patience_ns && rescans <= RESCANS_MAX) {
		uint64_t start_ns = kv_record_now();
		struct watch_event synced = { 0 };
		int rc;

		direct_watch_drain(t->watcher, round++ >= UNPAUSED_ROUNDS);
		rc = check_status(t, await_sync(t, &synced));
		if (rc || !t->watcher || (synced.quiet && synced.gaps == t->gaps))
			return rc;
		if (synced.quiet) {
			t->gaps = synced.gaps;
			round = 0;
			rescans++;
			rc = compare_all(t);
		}
		if (rc)
			return rc;
		spent_ns += min_u64(kv_record_now() - start_ns, WAIT_NS);
	}
	return t->file_error ? CTL_EXIT_OK
			     : output_fail(kv_exit(CAIRN_BUSY), "CAIRN-0430",
					   "run the backup on a node, or under less load",
					   "transactions changed keys faster than the backup could "
					   "copy them");
}

/* An older node may have been upgraded since it refused the watch, so try a new one. */
int backup_txns_finish(struct backup_txns *t)
{
	int rc = t->watcher ? converge(t) : CTL_EXIT_OK;

	if (rc || t->watcher)
		return rc;
	rc = check_status(t, direct_watch_locks(t->client, &t->watcher));
	return rc ? rc : converge(t);
}

void backup_txns_free(struct backup_txns *t)
{
	cairn_watch_close(t->watcher);
	if (t->journal)
		fclose(t->journal);
}
