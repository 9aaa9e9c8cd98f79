/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The file is a sequence of slots, each a struct slot followed by the key and the value. A record
 * that outgrows its slot moves to a new one. A slot is live if the key's mark refers to it.
 */
#include "mgmt/backup/take/backup_spool.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "mgmt/common/machine.h"
#include "mgmt/os/file.h"
#include "replication/core/crc.h"

#define UNIT_BYTES	     8u
#define INDEX_BYTES_PER_KEY  96u /* while the index grows */
#define UNKNOWN_MEMORY_BYTES (256u << 20)
#define FREE_BYTES	     (16u << 20)

/* A mark consists of the slot's offset and size, both in units, and the key's flags. */
#define FLAG_BITS 2u
#define SIZE_BITS 18u

struct slot {
	uint64_t bytes;
	struct backup_record record; /* its pointers are meaningless */
};

#define SLOT_BYTES_MAX (sizeof(struct slot) + BACKUP_CHUNK_MAX)
_Static_assert(SLOT_BYTES_MAX * 9 / 8 / UNIT_BYTES < 1u << SIZE_BITS, "a size fits in a mark");

static uint64_t offset_of(uint64_t mark)
{
	return (mark >> (SIZE_BITS + FLAG_BITS)) * UNIT_BYTES;
}

static uint64_t size_of(uint64_t mark)
{
	return (mark >> FLAG_BITS & ((1u << SIZE_BITS) - 1)) * UNIT_BYTES;
}

/* ---- the directory --------------------------------------------------------------------------- */

int backup_spool_temporary(const struct backup_spool *s)
{
	return file_create_temporary(s->directory, "cairn-backup");
}

/* Takes the file if it can grow larger than the spool's current one. Closes the other. */
static bool consider(struct backup_spool *s, int fd, uint64_t bytes)
{
	struct rlimit size = { RLIM_INFINITY, RLIM_INFINITY };
	bool better;

	getrlimit(RLIMIT_FSIZE, &size);
	bytes = min_u64(bytes, size.rlim_cur);
	better = fd >= 0 && (s->fd < 0 || bytes > s->bytes_max);
	if ((better ? s->fd : fd) >= 0)
		close(better ? s->fd : fd);
	if (better) {
		s->fd = fd;
		s->bytes_max = bytes;
	}
	return better;
}

/* On an appliance, temporary files compete with the node for memory. */
static void consider_directory(struct backup_spool *s, const char *directory, uint64_t memory_bytes)
{
	int fd = directory && *directory ? file_create_temporary(directory, "cairn-backup") : -1;
	uint64_t bytes = 0;
	struct statfs fs;

	if (fd >= 0 && fstatfs(fd, &fs) == 0)
		bytes = min_u64((uint64_t)fs.f_bavail * (uint64_t)fs.f_bsize / 2,
				fs.f_type == TMPFS_MAGIC ? memory_bytes : UINT64_MAX);
	if (consider(s, fd, bytes))
		snprintf(s->directory, sizeof(s->directory), "%s", directory);
}

int backup_spool_open(struct backup_spool *s, const char *other, uint64_t wanted_bytes)
{
	const char *const usual[] = { "/var/tmp", "/tmp", other, "/dev/shm" };
	uint64_t memory_bytes = machine_memory_available("");

	memory_bytes = memory_bytes == MACHINE_UNLIMITED ? UNKNOWN_MEMORY_BYTES : memory_bytes / 4;
	s->fd = -1;
	s->keys_max = memory_bytes / INDEX_BYTES_PER_KEY;
	s->buffer = malloc(SLOT_BYTES_MAX);
	if (!s->buffer)
		return -ENOMEM;
	snprintf(s->directory, sizeof(s->directory), "%s", usual[0]);
	consider_directory(s, getenv("TMPDIR"), memory_bytes);
	for (size_t i = s->fd < 0 ? 0 : ARRAY_LEN(usual); i < ARRAY_LEN(usual); i++)
		if (s->bytes_max <= wanted_bytes)
			consider_directory(s, usual[i], memory_bytes);
	if (s->bytes_max <= wanted_bytes)
		consider(s, memfd_create("cairn-backup", MFD_CLOEXEC), memory_bytes);
	return 0;
}

void backup_spool_close(struct backup_spool *s)
{
	if (s->buffer && s->fd >= 0)
		close(s->fd);
	backup_set_free(&s->index);
	free(s->buffer);
	s->buffer = NULL;
}

/* ---- records --------------------------------------------------------------------------------- */

static uint64_t *find(const struct backup_spool *s, const struct backup_record *r)
{
	return s->index.slots ? backup_set_find(&s->index, r->key, r->key_bytes) : NULL;
}

static bool add_key(struct backup_spool *s, const struct backup_record *r, uint64_t **ret_mark)
{
	return s->index.count < s->keys_max &&
	       (s->index.slots || backup_set_init(&s->index) == 0) &&
	       backup_set_add(&s->index, r, ret_mark) == 0;
}

static uint32_t stored_bytes(const struct backup_record *r)
{
	return r->kind == BACKUP_VALUE ? r->value_bytes : 0;
}

bool backup_spool_put(struct backup_spool *s, const struct backup_record *r, uint32_t flags)
{
	const uint64_t bytes = sizeof(struct slot) + r->key_bytes + stored_bytes(r);
	uint64_t *mark = find(s, r), previous = mark ? *mark : 0, offset = offset_of(previous);
	const struct slot slot = {
		/* A value that has grown once is likely to grow again. */
		bytes <= size_of(previous) ? size_of(previous)
					   : round_up(bytes + (mark ? bytes / 8 : 0), UNIT_BYTES),
		*r,
	};

	if (mark)
		*mark = 0;
	if (bytes > size_of(previous))
		offset = s->bytes;
	if (offset + slot.bytes > s->bytes_max || (!mark && !add_key(s, r, &mark)))
		return false;
	memcpy(s->buffer, &slot, sizeof(slot));
	memcpy(s->buffer + sizeof(slot), r->key, r->key_bytes);
	if (stored_bytes(r) != 0)
		memcpy(s->buffer + sizeof(slot) + r->key_bytes, r->value, r->value_bytes);
	if (pwrite(s->fd, s->buffer, bytes, (off_t)offset) != (ssize_t)bytes)
		return false;
	s->bytes = max_u64(s->bytes, offset + slot.bytes);
	*mark = (offset / UNIT_BYTES << SIZE_BITS | slot.bytes / UNIT_BYTES) << FLAG_BITS | flags;
	return true;
}

void backup_spool_note_written(struct backup_spool *s, const struct backup_record *r)
{
	uint64_t *mark = find(s, r);

	if (mark && *mark != 0)
		*mark |= SPOOL_WRITTEN;
}

static int read_at(const struct backup_spool *s, void *data, size_t bytes, uint64_t offset)
{
	ssize_t got = pread(s->fd, data, bytes, (off_t)offset);

	return got < 0 ? -errno : (size_t)got == bytes ? 0 : -EIO;
}

/* Returns 1 for a live slot, 0 for another, or a negative errno. */
static int read_slot(struct backup_spool *s, struct backup_record *r, uint32_t *ret_flags)
{
	uint64_t offset = s->next;
	const uint64_t *mark;
	struct slot slot;
	int rc = read_at(s, &slot, sizeof(slot), offset);

	if (rc)
		return rc;
	*r = slot.record;
	if (slot.bytes == 0 || (uint64_t)r->key_bytes + r->value_bytes > BACKUP_CHUNK_MAX)
		return -EIO;
	rc = read_at(s, s->buffer, r->key_bytes + stored_bytes(r), offset + sizeof(slot));
	if (rc)
		return rc;
	s->next += slot.bytes;
	r->key = s->buffer;
	r->value = r->key + r->key_bytes;
	mark = find(s, r);
	if (!mark)
		return -EIO;
	if (*mark == 0 || offset_of(*mark) != offset)
		return 0;
	*ret_flags = *mark & ((1u << FLAG_BITS) - 1);
	return r->kind != BACKUP_VALUE || crc32c(r->value, r->value_bytes) == r->value_crc ? 1
											   : -EIO;
}

/* Releasing space early matters if the backup goes to the same file system. It may fail. */
static void release(struct backup_spool *s)
{
	if (s->next > s->freed)
		(void)!fallocate(s->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)s->freed,
				 (off_t)(s->next - s->freed));
	s->freed = s->next;
}

int backup_spool_next(struct backup_spool *s, struct backup_record *ret_record, uint32_t *ret_flags)
{
	int rc = 0;

	while (rc == 0 && s->next < s->bytes)
		rc = read_slot(s, ret_record, ret_flags);
	if (rc == 0 || s->next - s->freed >= FREE_BYTES)
		release(s);
	if (rc != 0)
		return rc;
	backup_set_free(&s->index);
	s->index = (struct backup_set) { 0 };
	s->bytes = s->next = s->freed = 0;
	return 0;
}
