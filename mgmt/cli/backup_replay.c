/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Deltas are downloaded in batches and appended to a file of changes. Whenever that outgrows the
 * backup, the two are folded into a new backup, so a long chain needs no more space than a short
 * one.
 */
#include "mgmt/cli/backup_replay.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "dataplane/client/core/watch/watch_cut.h"
#include "mgmt/backup/file/chain.h"
#include "mgmt/backup/file/crypt.h"
#include "mgmt/backup/file/disposable_keys.h"
#include "mgmt/backup/file/merge.h"
#include "mgmt/backup/file/moment.h"
#include "mgmt/cli/output.h"
#include "mgmt/os/clock.h"

#define BATCH_FILES 256u
#define BATCH_BYTES (64u << 20)

struct replay {
	struct backup_replay *r;
	struct backup_merge changes;
	struct backup_head head; /* of the last delta */
	uint64_t base_number;	 /* that the full backup must have, or 0 once that is confirmed */
	bool has_description;	 /* among the changes */
	struct backup_writer out;
};

static bool has_key(const struct backup_record *r, const char *key)
{
	return hidden_match(r->key, r->key_bytes, key) == r->key_bytes;
}

static int fail_merge(int error)
{
	char reason[BACKUP_REASON_BYTES];

	backup_reason(&(struct backup_reader) { 0 }, error, reason);
	if (error == -EXDEV)
		return output_fail(CTL_EXIT_FAILED, "CAIRN-0681",
				   "specify a file from cairnctl backups list",
				   "the deltas do not belong to this full backup");
	return output_fail(CTL_EXIT_FAILED, "CAIRN-0432",
			   "set TMPDIR to a directory with space for three times the backup",
			   "cannot apply the deltas: %s", reason);
}

/* ---- folding --------------------------------------------------------------------------------- */

static int copy_description(void *context, const struct backup_record *r)
{
	struct replay *p = context;

	return has_key(r, RESTORE_DESCRIPTION_KEY) ? backup_add(&p->out, r) : 0;
}

/* Deltas do not record expiries. */
static int copy_value(void *context, const struct backup_record *r)
{
	const struct cairn_bytes key = { r->key, r->key_bytes };
	struct replay *p = context;

	if (has_key(r, WATCH_CUT_COUNTER) && r->version == p->base_number)
		p->base_number = 0;
	if (r->kind != BACKUP_VALUE || key_is_disposable(key) ||
	    (r->expires_ms != 0 && r->expires_ms <= min_u64(p->head.begun_ms, clock_unix_ms())))
		return 0;
	p->r->keys += r->expires_ms == 0 && !key_is_of_log(key);
	return backup_add(&p->out, r);
}

static int copy_unchanged(struct replay *p)
{
	struct backup_chain c = { 0 };
	struct backup_record r;
	int rc = lseek(p->r->fd, 0, SEEK_SET) < 0
			 ? -errno
			 : backup_chain_open(&c, (const char *[]) { "-" }, 1, p->r->fd);

	if (!rc)
		rc = backup_chain_check(&c);
	while (!rc && (rc = backup_chain_next(&c, &r)) == 1) {
		rc = 0;
		if (!backup_set_find(&p->changes.last, r.key, r.key_bytes))
			rc = has_key(&r, RESTORE_DESCRIPTION_KEY) ? backup_add(&p->out, &r)
								  : copy_value(p, &r);
	}
	backup_chain_close(&c);
	return !rc && p->base_number != 0 ? -EXDEV : rc;
}

/* The description must be the first record. */
static int write_folded(struct replay *p, FILE *out)
{
	const struct backup_head head = { p->head.cluster, p->head.id, .begun_ms = p->head.begun_ms,
					  .has_open_logs = true };
	int rc = backup_merge_finish(&p->changes);

	p->r->keys = 0;
	p->out = (struct backup_writer) { 0 };
	if (!rc)
		rc = backup_merge_index(&p->changes);
	if (!rc)
		rc = backup_begin(&p->out, out, &head);
	if (!rc && p->has_description)
		rc = backup_merge_visit(&p->changes, copy_description, p);
	if (!rc)
		rc = copy_unchanged(p);
	if (!rc)
		rc = backup_merge_visit(&p->changes, copy_value, p);
	if (!rc)
		rc = backup_finish(&p->out, head.begun_ms);
	backup_writer_free(&p->out);
	return rc;
}

static int fold(struct replay *p)
{
	int fd = backup_crypt_temporary();

	if (fd < 0)
		return fail_merge(fd);
	FILE *out = fdopen(fd, "w");

	if (!out)
		output_no_memory();
	int rc = write_folded(p, out);

	if (!rc && dup3(fd, p->r->fd, O_CLOEXEC) < 0)
		rc = -errno;
	fclose(out);
	backup_merge_close(&p->changes);
	p->has_description = false;
	return rc ? fail_merge(rc) : CTL_EXIT_OK;
}

/* ---- deltas ---------------------------------------------------------------------------------- */

static int add_change(void *context, const struct backup_record *r)
{
	struct replay *p = context;

	p->has_description |= has_key(r, RESTORE_DESCRIPTION_KEY);
	return backup_add(&p->changes.writer, r);
}

/* age reports a full disk like a damaged file, but only damage may shorten a restore. */
static int decrypt(const struct backup_delta *d, int sealed)
{
	int fd = sealed < 0 ? sealed : backup_crypt_decrypt(sealed);
	struct statvfs fs;

	if (fd == -EKEYREJECTED && fstatvfs(sealed, &fs) == 0 &&
	    fs.f_bavail * fs.f_frsize < d->bytes + BATCH_BYTES)
		return -ENOSPC;
	return fd;
}

static int apply(struct replay *p, const struct backup_delta *d, int sealed)
{
	struct backup_deltas *l = &p->r->store->deltas;
	char name[BACKUP_COPY_NAME_BYTES];
	int fd = decrypt(d, sealed), rc = 0;
	struct backup_head head;

	if (fd < 0 && fd != -EKEYREJECTED && fd != -ENOENT)
		return fail_merge(fd);
	if (fd < 0 || backup_merge_read(fd, NULL, NULL, &head) != 0 || head.cluster != l->cluster ||
	    head.base != d->from || head.after != d->to || head.begun_ms != d->time_ms) {
		output_note("warning: the delta %s is damaged, or is encrypted for another key",
			    backup_delta_name(d, name));
		l->all[d - l->all].complete = false;
		p->r->is_broken = true;
	} else {
		if (!p->changes.writer.out)
			rc = backup_merge_open(&p->changes, backup_crypt_temporary());
		rc = rc ? rc : backup_merge_read(fd, add_change, p, &p->head);
		p->r->at = d;
		p->r->applied++;
	}
	if (fd >= 0)
		close(fd);
	return rc ? fail_merge(rc) : CTL_EXIT_OK;
}

/* Sets each element of `fds` to a file without a name, or to a negative errno. */
static int download(struct backup_store *s, const struct backup_delta *const *batch, size_t count,
		    int *fds)
{
	char directory[PATH_MAX], name[BACKUP_COPY_NAME_BYTES],
		path[sizeof(directory) + sizeof(name)];
	int rc = CTL_EXIT_OK;

	snprintf(directory, sizeof(directory), "%s/cairn-deltas-XXXXXX", backup_crypt_directory());
	if (!mkdtemp(directory))
		rc = fail_merge(-errno);
	else if (!backup_store_get_deltas(s, batch, count, directory))
		rc = backup_store_fail(s);
	for (size_t i = 0; i < count; i++) {
		snprintf(path, sizeof(path), "%s/%s", directory, backup_delta_name(batch[i], name));
		fds[i] = open(path, O_RDONLY | O_CLOEXEC);
		fds[i] = fds[i] < 0 ? -errno : fds[i];
		unlink(path);
	}
	rmdir(directory);
	return rc;
}

static const struct backup_delta *next(const struct backup_replay *r, const struct backup_delta *at)
{
	return backup_deltas_next(&r->store->deltas, at, r->until_ms);
}

static int apply_batch(struct replay *p)
{
	const struct backup_delta *batch[BATCH_FILES] = { 0 }, *d = p->r->at;
	size_t count = 0, bytes = 0;
	int fds[BATCH_FILES];

	while (count < BATCH_FILES && bytes < BATCH_BYTES && (d = next(p->r, d)) != NULL) {
		batch[count++] = d;
		bytes += d->bytes;
	}
	int rc = download(p->r->store, batch, count, fds);

	for (size_t i = 0; i < count; i++) {
		if (!rc && batch[i] == next(p->r, p->r->at))
			rc = apply(p, batch[i], fds[i]);
		if (fds[i] >= 0)
			close(fds[i]);
	}
	if (!rc && p->changes.writer.written >
			   max_u64((uint64_t)lseek(p->r->fd, 0, SEEK_END), BATCH_BYTES))
		rc = fold(p);
	return rc;
}

int backup_replay(struct backup_replay *r)
{
	struct replay p = { r, .base_number = r->at->to };
	char time[BACKUP_MOMENT_BYTES];
	int rc = CTL_EXIT_OK;

	while (!rc && next(r, r->at))
		rc = apply_batch(&p);
	if (!rc && p.changes.writer.out)
		rc = fold(&p);
	backup_merge_close(&p.changes);
	const struct backup_delta *last = backup_deltas_stranded(&r->store->deltas, r->at);

	if (rc || !last || r->at->time_ms == r->until_ms)
		return rc;
	r->is_broken |=
		last != r->at + 1 || last->complete; /* otherwise it may be an upload in progress */
	output_note(
		"warning: stopping at %s, because the next delta is missing, incomplete or damaged",
		backup_moment_text(r->at->time_ms, time));
	return CTL_EXIT_OK;
}
