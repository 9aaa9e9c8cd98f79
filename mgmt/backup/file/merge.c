/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/file/merge.h"

#include <errno.h>
#include <unistd.h>

#include "replication/core/crc.h"

struct pass {
	struct backup_merge *merge;
	uint64_t position;
	backup_merge_visitor *visit;
	void *context;
};

int backup_merge_open(struct backup_merge *m, int fd)
{
	if (fd < 0)
		return fd;
	FILE *out = fdopen(fd, "w");

	if (out)
		return backup_begin(&m->writer, out, &(struct backup_head) { .is_delta = true });
	close(fd);
	return -ENOMEM;
}

int backup_merge_finish(struct backup_merge *m)
{
	return backup_finish(&m->writer, 0);
}

int backup_merge_read(int fd, backup_merge_visitor *visit, void *context,
		      struct backup_head *ret_head)
{
	struct backup_reader reader = { .wants_delta = true };
	int rc = lseek(fd, 0, SEEK_SET) < 0 ? -errno : backup_open(&reader, fd);
	struct backup_record r;

	while (!rc && (rc = backup_next(&reader, &r)) == 1) {
		if (r.kind == BACKUP_UNCHANGED ||
		    (r.kind == BACKUP_VALUE && crc32c(r.value, r.value_bytes) != r.value_crc))
			rc = -EBADMSG;
		else
			rc = visit ? visit(context, &r) : 0;
	}
	if (!rc && ret_head)
		*ret_head = reader.head;
	backup_reader_free(&reader);
	return rc;
}

static int note_position(void *context, const struct backup_record *r)
{
	struct pass *p = context;
	uint64_t *mark;
	int rc = backup_set_add(&p->merge->last, r, &mark);

	if (!rc)
		*mark = ++p->position;
	return rc;
}

int backup_merge_index(struct backup_merge *m)
{
	int rc = backup_set_init(&m->last);

	return rc ? rc
		  : backup_merge_read(fileno(m->writer.out), note_position,
				      &(struct pass) { .merge = m }, NULL);
}

static int visit_if_last(void *context, const struct backup_record *r)
{
	struct pass *p = context;
	const uint64_t *mark = backup_set_find(&p->merge->last, r->key, r->key_bytes);

	if (!mark)
		return -EBADMSG;
	return *mark == ++p->position ? p->visit(p->context, r) : 0;
}

int backup_merge_visit(struct backup_merge *m, backup_merge_visitor *visit, void *context)
{
	return backup_merge_read(fileno(m->writer.out), visit_if_last,
				 &(struct pass) { m, 0, visit, context }, NULL);
}

void backup_merge_close(struct backup_merge *m)
{
	if (m->writer.out)
		fclose(m->writer.out);
	backup_writer_free(&m->writer);
	backup_set_free(&m->last);
	*m = (struct backup_merge) { 0 };
}
