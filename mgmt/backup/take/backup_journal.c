/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/take/backup_journal.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "replication/core/types.h"

#define HEAD_BYTES 14u	   /* u64 version (0 if deleted), u32 writer, u16 key length */
#define WRITTEN	   0x8000u /* added to the key length */

void backup_journal_open(struct backup_journal *j, int fd)
{
	j->file = fd < 0 ? NULL : fdopen(fd, "a+");
	j->error = j->file ? 0 : fd < 0 ? fd : -errno;
	if (fd >= 0 && !j->file)
		close(fd);
}

void backup_journal_close(struct backup_journal *j)
{
	if (j->file)
		fclose(j->file);
	j->file = NULL;
}

static void fail(struct backup_journal *j)
{
	j->error = errno != 0 ? -errno : -EIO;
	backup_journal_close(j); /* returns the space */
}

void backup_journal_note(struct backup_journal *j, const struct backup_record *r, bool written)
{
	uint8_t item[HEAD_BYTES + KEY_BYTES_MAX];

	store_u64(item, r->version);
	store_u32(item + 8, r->writer);
	store_u16(item + 12, r->key_bytes | (written ? WRITTEN : 0));
	memcpy(item + HEAD_BYTES, r->key, r->key_bytes);
	if (!j->error && fwrite(item, HEAD_BYTES + r->key_bytes, 1, j->file) != 1)
		fail(j);
}

void backup_journal_rewind(struct backup_journal *j)
{
	if (!j->error && fseek(j->file, 0, SEEK_SET) != 0)
		fail(j);
}

bool backup_journal_next(struct backup_journal *j, struct backup_record *r, bool *ret_written)
{
	static uint8_t item[HEAD_BYTES + WRITTEN];

	if (j->error)
		return false;
	if (fread(item, HEAD_BYTES, 1, j->file) != 1) {
		if (ferror(j->file) || fseek(j->file, 0, SEEK_END) != 0)
			fail(j);
		return false;
	}
	*r = (struct backup_record) { .version = load_u64(item),
				      .writer = load_u32(item + 8),
				      .key_bytes = load_u16(item + 12) % WRITTEN,
				      .key = item + HEAD_BYTES };
	*ret_written = load_u16(item + 12) >= WRITTEN;
	if (fread(item + HEAD_BYTES, r->key_bytes, 1, j->file) != 1)
		fail(j);
	return !j->error;
}
