/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/restore/restore_leftovers.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "mgmt/common/error_id.h"
#include "mgmt/formats/kv_text.h"
#include "mgmt/kv/kv_scan.h"
#include "replication/core/crc.h"

#define MARK_CORRECTED (1ull << 63) /* the key has had a DELETED record */

struct cancelled_value {
	struct cancelled_value *next;
	uint64_t mark;
	uint16_t key_bytes;
	uint8_t key[];
};

/* A nonzero fingerprint without MARK_CORRECTED. */
static uint64_t mark_of(const void *value, uint32_t bytes)
{
	return (uint64_t)(bytes + 1) << 32 | crc32c(value, bytes);
}

/* A key may have several values before its correction, and any of them may have been restored. */
static int note(struct restore_leftovers *l, const struct backup_record *r)
{
	int rc = l->latest.slots ? 0 : backup_set_init(&l->latest);
	uint64_t next =
		r->kind == BACKUP_VALUE ? mark_of(r->value, r->value_bytes) : MARK_CORRECTED;
	uint64_t *mark, previous;

	if (!rc)
		rc = backup_set_add(&l->latest, r, &mark);
	if (rc)
		return rc;
	previous = *mark & ~MARK_CORRECTED;
	if (previous != 0 && previous != next) {
		struct cancelled_value *c = malloc(sizeof(*c) + r->key_bytes);

		if (!c)
			return -ENOMEM;
		*c = (struct cancelled_value) { l->cancelled, previous, r->key_bytes };
		memcpy(c->key, r->key, r->key_bytes);
		l->cancelled = c;
	}
	*mark = (*mark & MARK_CORRECTED) | next;
	return 0;
}

int restore_leftovers_note(struct restore_leftovers *l, const struct backup_record *r,
			   bool conflict)
{
	bool tracked = l->latest.slots && backup_set_find(&l->latest, r->key, r->key_bytes);

	return conflict || tracked ? note(l, r) : 0;
}

int restore_leftovers_load(struct restore_leftovers *l, const struct backup_link *file)
{
	struct backup_reader reader = { 0 };
	struct backup_record r;
	off_t position;
	int fd, rc;

	if (file->end.corrected == 0)
		return 0;
	fd = file->fd >= 0 ? file->fd : open(file->path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return -errno;
	position = lseek(fd, 0, SEEK_CUR);
	rc = lseek(fd, 0, SEEK_SET) < 0 ? -errno : backup_open(&reader, fd);
	while (!rc && (rc = backup_next(&reader, &r)) == 1)
		rc = note(l, &r);
	backup_reader_free(&reader);
	if (file->fd < 0)
		close(fd);
	else if (lseek(fd, position, SEEK_SET) < 0) /* the chain shares the descriptor */
		rc = -errno;
	return rc;
}

static bool is_corrected(const struct restore_leftovers *l, const struct cancelled_value *c)
{
	uint64_t latest = *backup_set_find(&l->latest, c->key, c->key_bytes);

	return (latest & MARK_CORRECTED) && latest != (c->mark | MARK_CORRECTED);
}

void restore_leftovers_each(const struct restore_leftovers *l,
			    void (*visit)(void *context, const struct backup_record *r),
			    void *context)
{
	for (const struct cancelled_value *c = l->cancelled; c; c = c->next) {
		const struct backup_record r = { .key = c->key,
						 .key_bytes = c->key_bytes,
						 .value_bytes = (uint32_t)(c->mark >> 32) - 1,
						 .value_crc = (uint32_t)c->mark };

		if (is_corrected(l, c))
			visit(context, &r);
	}
}

int restore_leftovers_check(const struct restore_leftovers *l, const struct kv_pipe *pipe,
			    const struct existing_keys *replaceable,
			    const struct restore_marker *marker)
{
	static uint8_t value[CAIRN_LARGE_BYTES_MAX];
	bool found = false;
	char fix[320];

	for (const struct cancelled_value *c = l->cancelled; c; c = c->next) {
		struct cairn_bytes key = { c->key, c->key_bytes };
		struct cairn_result r;

		if (!is_corrected(l, c) || cairn_read(pipe->target.client, key, value,
						      sizeof(value), &r) == CAIRN_NOT_FOUND)
			continue;
		if (r.status != CAIRN_OK)
			return kv_scan_report(pipe->target.feedback, r.status);
		if (mark_of(value, r.value_bytes) != c->mark)
			continue;
		if (replaceable && cairn_version_compare(existing_keys_version(replaceable, key),
							 r.version) == 0) {
			if (cairn_del_version(pipe->target.client, key, r.version, &r) !=
				    CAIRN_OK &&
			    r.status != CAIRN_CONFLICT)
				return kv_scan_report(pipe->target.feedback, r.status);
			continue;
		}
		if (!marker)
			continue;
		feedback_note(pipe->target.feedback,
			      "'%s' has a value that changed during the backup", kv_text_show(key));
		found = true;
	}
	if (!found)
		return CTL_EXIT_OK;
	if (marker->unwritable)
		return feedback_fail(
			pipe->target.feedback, CTL_EXIT_CONFLICT, ERROR_RESTORE_INCOMPLETE,
			"if no restore from a pipe was interrupted, the listed keys need no "
			"action. Otherwise, run the restore again with --force if no client has "
			"written, or compare them with cairnutil get KEY BACKUP",
			"cannot write the marker key '%s', so an interrupted restore may have left "
			"half of a transaction in the listed keys; they were not overwritten, and "
			"all others were restored",
			marker->key);
	snprintf(fix, sizeof(fix),
		 "if no client has written to the cluster, run the restore again with --force. "
		 "Otherwise, cairnutil get KEY BACKUP prints the value for a listed key that no "
		 "client wrote. Once you have checked them, remove the marker key '%s'",
		 marker->key);
	return feedback_fail(
		pipe->target.feedback, CTL_EXIT_CONFLICT, ERROR_RESTORE_INCOMPLETE, fix,
		"a restore from a pipe was interrupted, so the listed keys may hold half of "
		"a transaction; they were not overwritten, and all others were restored");
}

void restore_leftovers_free(struct restore_leftovers *l)
{
	while (l->cancelled) {
		struct cancelled_value *next = l->cancelled->next;

		free(l->cancelled);
		l->cancelled = next;
	}
	backup_set_free(&l->latest);
}
