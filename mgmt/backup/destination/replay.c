/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Deltas are downloaded in batches and appended to a file of changes. Whenever that outgrows the
 * backup, the two are folded into a new backup, so a long chain needs no more space than a short
 * one.
 */
#include "mgmt/backup/destination/replay.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdlib.h>
#include <unistd.h>

#include "mgmt/backup/file/chain.h"
#include "mgmt/backup/file/crypt.h"
#include "mgmt/backup/file/disposable_keys.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/clock.h"

#define BATCH_FILES 8192u
#define BATCH_BYTES (64u << 20)

static int fail_merge(const struct backup_replay *r, int error)
{
	char reason[BACKUP_REASON_BYTES];

	backup_reason(&(struct backup_reader) { 0 }, error, reason);
	return feedback_fail(r->store->feedback, CTL_EXIT_FAILED, ERROR_OUTPUT_UNWRITABLE,
			     "set TMPDIR to a directory with space for three times the backup",
			     "cannot apply the deltas: %s", reason);
}

/* ---- folding --------------------------------------------------------------------------------- */

/* Deltas do not record expiries. */
static int copy_value(void *context, const struct backup_record *record)
{
	const struct cairn_bytes key = { record->key, record->key_bytes };
	struct backup_replay *r = context;

	if (record->kind != BACKUP_VALUE || (key_is_disposable(key) && !key_is_description(key)) ||
	    (record->expires_ms != 0 &&
	     record->expires_ms <= min_u64(r->head.begun_ms, clock_unix_ms())))
		return 0;
	return backup_add(&r->out, record);
}

static int copy_unchanged(struct backup_replay *r)
{
	struct backup_chain c = { 0 };
	struct backup_record record;
	int rc = lseek(r->fd, 0, SEEK_SET) < 0
			 ? -errno
			 : backup_chain_open(&c, (const char *[]) { "-" }, 1, r->fd);

	if (!rc)
		rc = backup_chain_check(&c);
	while (!rc && (rc = backup_chain_next(&c, &record)) == 1)
		rc = backup_set_find(&r->changes.last, record.key, record.key_bytes)
			     ? 0
			     : copy_value(r, &record);
	backup_chain_close(&c);
	return rc;
}

static int write_folded(struct backup_replay *r, FILE *out)
{
	const struct backup_head head = { r->head.cluster, r->head.id, .begun_ms = r->head.begun_ms,
					  .has_open_logs = true };
	int rc = backup_merge_finish(&r->changes);

	r->out = (struct backup_writer) { .end.label = { r->at.history, r->at.cut, true, true } };
	if (!rc)
		rc = backup_merge_index(&r->changes);
	if (!rc)
		rc = backup_begin(&r->out, out, &head);
	if (!rc)
		rc = copy_unchanged(r);
	if (!rc)
		rc = backup_merge_visit(&r->changes, copy_value, r);
	if (!rc)
		rc = backup_finish(&r->out, head.begun_ms);
	r->keys = r->out.keys;
	backup_writer_free(&r->out);
	return rc;
}

int backup_replay_finish(struct backup_replay *r)
{
	if (!r->changes.writer.out)
		return CTL_EXIT_OK;
	int fd = backup_crypt_temporary();

	if (fd < 0)
		return fail_merge(r, fd);
	FILE *out = fdopen(fd, "w");

	if (!out)
		feedback_no_memory();
	int rc = write_folded(r, out);

	if (!rc && dup3(fd, r->fd, O_CLOEXEC) < 0)
		rc = -errno;
	fclose(out);
	backup_merge_close(&r->changes);
	return rc ? fail_merge(r, rc) : CTL_EXIT_OK;
}

/* ---- deltas ---------------------------------------------------------------------------------- */

static int add_change(void *writer, const struct backup_record *record)
{
	return backup_add(writer, record);
}

static int apply(struct backup_replay *r, const struct backup_file *d, const char *directory)
{
	struct backup_file *listed = r->store->catalog.files + (d - r->store->catalog.files);
	char path[2 * PATH_MAX];
	struct backup_head head;
	int rc = 0;

	snprintf(path, sizeof(path), "%s/%s", directory, d->name);
	int sealed = open(path, O_RDONLY | O_CLOEXEC);
	int fd = sealed < 0 ? -errno : backup_crypt_decrypt(sealed);

	listed->is_opened = true;
	if (fd == -EKEYREJECTED || fd == -EACCES) {
		listed->is_unreadable = true;
		if (fd == -EACCES)
			feedback_warn(r->store->feedback, "permission to read %s is denied", path);
	} else if (fd < 0 && fd != -EUCLEAN && fd != -ENOENT) {
		rc = fd;
	} else if (fd < 0 || backup_merge_read(fd, NULL, NULL, &head) != 0 ||
		   head.cluster != d->cluster || head.base != d->from || head.after != d->cut ||
		   head.begun_ms != d->time_ms) {
		feedback_warn(r->store->feedback, "the delta %s is damaged", d->name);
		listed->is_complete = false;
	} else {
		must(d->from <= r->at.cut && r->at.cut < d->cut); /* X-COVER */
		if (!r->changes.writer.out)
			rc = backup_merge_open(&r->changes, backup_crypt_temporary());
		rc = rc ? rc : backup_merge_read(fd, add_change, &r->changes.writer, &r->head);
		r->at = *d;
	}
	if (fd >= 0)
		close(fd);
	if (sealed >= 0)
		close(sealed);
	return rc ? fail_merge(r, rc) : CTL_EXIT_OK;
}

static int remove_entry(const char *path, const struct stat *st, int kind, struct FTW *walk)
{
	(void)st;
	(void)kind;
	(void)walk;
	return remove(path);
}

static int apply_batch(struct backup_replay *r, const struct backup_file *const *batch,
		       size_t count)
{
	bool is_remote = backup_store_is_remote(r->store->location);
	char directory[PATH_MAX];

	snprintf(directory, sizeof(directory), "%s/cairn-deltas-XXXXXX", backup_crypt_directory());
	if (is_remote && !mkdtemp(directory))
		return fail_merge(r, -errno);
	int rc = is_remote ? backup_store_get(r->store, batch, count, directory) : CTL_EXIT_OK;

	for (size_t i = 0; i < count && !rc && (i == 0 || r->at.name == batch[i - 1]->name); i++)
		rc = apply(r, batch[i], is_remote ? directory : r->store->location);
	if (is_remote)
		(void)nftw(directory, remove_entry, 4, FTW_DEPTH | FTW_PHYS);
	if (!rc &&
	    r->changes.writer.written > max_u64((uint64_t)lseek(r->fd, 0, SEEK_END), BATCH_BYTES))
		rc = backup_replay_finish(r);
	return rc;
}

int backup_replay_apply(struct backup_replay *r, const struct backup_plan *plan,
			const struct backup_file *at)
{
	static const struct backup_file *batch[BATCH_FILES];
	int rc = CTL_EXIT_OK;

	while (!rc && at != plan->state && at->name == r->at.name) {
		size_t count = 0, bytes = 0;

		while (count < BATCH_FILES && bytes < BATCH_BYTES && at != plan->state) {
			batch[count++] = at = backup_plan_next(plan, at);
			must(at != NULL);
			bytes += at->bytes;
		}
		rc = apply_batch(r, batch, count);
	}
	return rc;
}
