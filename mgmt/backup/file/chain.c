/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/file/chain.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mgmt/backup/file/crypt.h"
#include "replication/core/crc.h"

#define LARGE_BYTES_MIN (16u << 10)
#define MARK_FOUND	1ull /* flag in a key's mark: its value has been located */

/* ---- files ----------------------------------------------------------------------------------- */

static int add(struct backup_chain *c, const char *path, int fd, const struct backup_head *head)
{
	struct backup_link *more = realloc(c->link, (c->link_count + 1) * sizeof(*more));

	if (!more)
		return -ENOMEM;
	c->link = more;
	c->link[c->link_count] =
		(struct backup_link) { .path = strdup(path), .fd = fd, .head = *head };
	if (!c->link[c->link_count].path)
		return -ENOMEM;
	c->link_count++;
	return 0;
}

/* Returns true if the file starts like a backup, whether or not it can be used. */
static bool is_backup(int fd)
{
	char start[sizeof(BACKUP_MAGIC)] = "";

	return backup_crypt_is_encrypted(fd) ||
	       (pread(fd, start, sizeof(start) - 1, 0) > 0 && strcmp(start, BACKUP_MAGIC) == 0);
}

static void note_skipped(struct backup_chain *c, const char *name, uint64_t begun_ms)
{
	if (begun_ms < c->skipped_ms)
		return;
	snprintf(c->skipped, sizeof(c->skipped), "%s", name);
	c->skipped_ms = begun_ms;
}

/* Add every complete backup in a directory. */
static int add_directory(struct backup_chain *c, const char *directory, bool named)
{
	DIR *dir = opendir(directory);
	const struct dirent *e;
	char path[PATH_MAX];
	int rc = dir ? 0 : -errno;

	while (!rc && (e = readdir(dir))) {
		struct backup_reader r = { 0 };
		const char *end = strrchr(e->d_name, '.');
		struct stat st;
		int fd;

		if ((end && strcmp(end, ".partial") == 0) ||
		    snprintf(path, sizeof(path), "%s/%s", directory, e->d_name) >= PATH_MAX)
			continue;
		fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
		if (fd < 0)
			continue;
		if (fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && backup_open(&r, fd) == 0 &&
		    backup_read_end(fd, &r.end)) {
			rc = add(c, path, -1, &r.head);
			if (!rc) {
				c->link[c->link_count - 1].named = named;
				c->link[c->link_count - 1].end = r.end;
			}
		} else if (named && is_backup(fd)) {
			note_skipped(c, e->d_name, r.head.begun_ms ? r.head.begun_ms : UINT64_MAX);
		}
		backup_reader_free(&r);
		close(fd);
	}
	if (dir)
		closedir(dir);
	return rc;
}

/* Add a file or directory that the user specified. */
static int add_named(struct backup_chain *c, const char *path, int fd)
{
	bool ours = fd < 0;
	struct stat st;
	int rc;

	c->path = path;
	if (ours)
		fd = backup_crypt_open(path);
	if (fd < 0)
		return fd;
	if (fstat(fd, &st) < 0)
		return -errno;
	if (S_ISREG(st.st_mode) && st.st_nlink == 0)
		ours = false; /* a decrypted file cannot be opened again, so it stays open */
	if (S_ISDIR(st.st_mode)) {
		if (ours)
			close(fd);
		c->directory = true;
		return add_directory(c, path, true);
	}
	c->reader = (struct backup_reader) { 0 };
	rc = backup_open(&c->reader, fd);
	if (!rc)
		rc = add(c, path, ours ? -1 : fd, &c->reader.head);
	if (!rc)
		c->link[c->link_count - 1].named = true;
	/* A pipe cannot be rewound, so keep its reader open after the header. */
	c->piped |= !rc && lseek(fd, 0, SEEK_CUR) < 0;
	if (!rc && !c->piped) /* backup_chain_check() reports a truncated file */
		(void)backup_read_end(fd, &c->link[c->link_count - 1].end);
	if (!c->piped)
		backup_reader_free(&c->reader);
	if (ours && !c->piped)
		close(fd);
	return rc;
}

/* ---- selecting the chain --------------------------------------------------------------------- */

/* Find a backup by ID. A merged full backup is preferred to the incremental one with its ID. */
static struct backup_link *find(const struct backup_chain *c, uint64_t id)
{
	struct backup_link *found = NULL;

	for (uint32_t i = 0; id && i < c->link_count; i++) {
		struct backup_link *l = &c->link[i];

		if (l->head.id == id && (!found || (found->head.base && !l->head.base)))
			found = l;
	}
	return found;
}

static struct backup_link *before(const struct backup_chain *c, const struct backup_link *l)
{
	return find(c, l->head.base ? l->head.base : l->head.after);
}

/* Find the newest of the backups that the user specified. */
static int newest(struct backup_chain *c, struct backup_link **ret)
{
	struct backup_link *l;

	*ret = NULL;
	for (uint32_t i = 0; i < c->link_count; i++)
		for (l = before(c, &c->link[i]); c->link[i].named && l && !l->older;
		     l = before(c, l))
			l->older = true;
	for (uint32_t i = 0; i < c->link_count; i++) {
		l = find(c, c->link[i].head.id);
		if (!c->link[i].named || l->older || l == *ret)
			continue;
		if (*ret && !c->directory) {
			c->path = l->path;
			return -ENOTUNIQ;
		}
		if (!*ret || l->head.begun_ms > (*ret)->head.begun_ms)
			*ret = l;
	}
	return *ret ? 0 : -ENOENT;
}

/* Move the newest backup and its bases to the front of c->link, oldest first. */
static int choose(struct backup_chain *c)
{
	struct backup_link *l, *chain;
	uint32_t count = 1;
	int rc = newest(c, &l);

	if (rc)
		return rc;
	for (const struct backup_link *k = l; k->head.base; count++) {
		c->path = k->path;
		k = find(c, k->head.base);
		if (!k || count > c->link_count)
			return -ENOLINK;
	}
	chain = calloc(c->link_count, sizeof(*chain));
	if (!chain)
		return -ENOMEM;
	c->count = count;
	for (;; l = find(c, chain[count].head.base)) {
		chain[--count] = *l;
		l->path = NULL;
		if (count == 0)
			break;
	}
	count = c->count;
	for (uint32_t i = 0; i < c->link_count; i++)
		if (c->link[i].path)
			chain[count++] = c->link[i];
	free(c->link);
	c->link = chain;
	return 0;
}

/* Add the other backups in the directories of the specified files. */
static int add_siblings(struct backup_chain *c)
{
	char last[PATH_MAX] = "", path[PATH_MAX];
	uint32_t count = c->link_count;
	const char *directory;
	int rc = 0;

	for (uint32_t i = 0; !rc && i < count; i++) {
		c->link[i].older = false;
		if (c->link[i].fd >= 0 && strcmp(c->link[i].path, "-") == 0)
			continue;
		snprintf(path, sizeof(path), "%s", c->link[i].path);
		directory = dirname(path);
		if (strcmp(directory, last) == 0)
			continue;
		snprintf(last, sizeof(last), "%s", directory);
		rc = add_directory(c, last, false);
	}
	return rc;
}

int backup_chain_open(struct backup_chain *c, const char *const *names, uint32_t count, int fd)
{
	int rc = 0;

	for (uint32_t i = 0; !rc && i < count; i++)
		rc = add_named(c, names[i], i == 0 ? fd : -1);
	if (rc)
		return rc;
	if (c->piped && count > 1)
		return -ESPIPE;
	rc = choose(c);
	if ((rc == -ENOLINK || rc == -ENOTUNIQ) && !c->piped && !c->directory) {
		rc = add_siblings(c);
		if (!rc)
			rc = choose(c);
	}
	return c->piped && rc == -ENOLINK ? -ESPIPE : rc;
}

const struct backup_link *backup_chain_newest(const struct backup_chain *c)
{
	return &c->link[c->count - 1];
}

static void leave(struct backup_chain *c)
{
	if (c->reader.chunk && c->link[c->at].fd < 0)
		close(c->reader.fd);
	backup_reader_free(&c->reader);
	c->reader = (struct backup_reader) { 0 };
}

void backup_chain_close(struct backup_chain *c)
{
	if (c->reader.chunk)
		leave(c);
	for (uint32_t i = 0; i < c->link_count; i++)
		free(c->link[i].path);
	free(c->link);
	backup_set_free(&c->wanted);
	backup_set_free(&c->deleted);
	free(c->large);
	free(c->large_buffer);
	c->large = NULL;
	c->large_buffer = NULL;
	c->link = NULL;
	c->link_count = 0;
}

/* ---- largest values first -------------------------------------------------------------------- */

static bool is_read_first(const struct backup_chain *c, const struct backup_record *r)
{
	return c->largest_first && r->value_bytes >= LARGE_BYTES_MIN;
}

static int remember_large(struct backup_chain *c, const struct backup_record *r)
{
	struct backup_large *all = c->large;

	if ((c->large_count & (c->large_count - 1)) == 0) /* grow at each power of two */
		all = reallocarray(all, 2 * c->large_count + 1, sizeof(*all));
	if (!all)
		return -ENOMEM;
	c->large = all;
	all[c->large_count++] = (struct backup_large) {
		.record = *r,
		.offset = c->reader.offset + (uint64_t)(r->key - c->reader.chunk),
		.link = c->at,
		.key_crc = crc32c(r->key, r->key_bytes),
	};
	return 0;
}

/* Values of equal size are read in file order. */
static int by_size(const void *a, const void *b)
{
	const struct backup_large *x = a, *y = b;

	if (x->record.value_bytes != y->record.value_bytes)
		return x->record.value_bytes < y->record.value_bytes ? -1 : 1;
	return (x->offset < y->offset) - (x->offset > y->offset);
}

static int next_large(struct backup_chain *c, struct backup_record *r)
{
	const struct backup_large *large = &c->large[--c->large_count];
	const struct backup_link *link = &c->link[large->link];
	size_t bytes = large->record.key_bytes + large->record.value_bytes;
	ssize_t got;
	int fd, rc;

	c->path = link->path;
	if (!c->large_buffer)
		c->large_buffer = malloc(BACKUP_CHUNK_MAX);
	if (!c->large_buffer)
		return -ENOMEM;
	fd = link->fd >= 0 ? link->fd : open(link->path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return -errno;
	got = pread(fd, c->large_buffer, bytes, (off_t)large->offset);
	rc = got < 0 ? -errno : -ESTALE;
	if (fd != link->fd)
		close(fd);
	*r = large->record;
	r->key = c->large_buffer;
	r->value = r->key + r->key_bytes;
	if (got != (ssize_t)bytes || crc32c(r->key, r->key_bytes) != large->key_crc ||
	    crc32c(r->value, r->value_bytes) != r->value_crc)
		return rc;
	c->path = c->link[c->at].path;
	return 1;
}

uint32_t backup_chain_peek_large(const struct backup_chain *c)
{
	return c->large_count ? c->large[c->large_count - 1].record.value_bytes : 0;
}

/* ---- records --------------------------------------------------------------------------------- */

/* Position the reader at the first record of link i. */
static int enter(struct backup_chain *c, uint32_t i)
{
	struct backup_link *l = &c->link[i];
	int fd = l->fd, rc;

	leave(c);
	c->at = i;
	c->path = l->path;
	if (fd >= 0 ? lseek(fd, 0, SEEK_SET) < 0 : (fd = open(l->path, O_RDONLY | O_CLOEXEC)) < 0)
		return -errno;
	rc = backup_open(&c->reader, fd);
	if (rc && l->fd < 0)
		close(fd);
	return !rc && c->reader.head.id != l->head.id ? -ESTALE : rc;
}

/* Load c->deleted. A position is the number of DELETED records up to that point. */
static int index_deleted(struct backup_chain *c)
{
	int rc = backup_set_init(&c->deleted);
	struct backup_record r;
	uint64_t *mark;

	if (!rc)
		rc = enter(c, c->count - 1);
	while (!rc && (rc = backup_next(&c->reader, &r)) == 1) {
		rc = 0;
		if (r.kind == BACKUP_DELETED && (rc = backup_set_add(&c->deleted, &r, &mark)) == 0)
			*mark = c->reader.seen.deleted;
	}
	return rc;
}

static bool is_cancelled(const struct backup_chain *c, const struct backup_record *r)
{
	const uint64_t *mark = c->deleted.count != 0 && c->at == c->count - 1
				       ? backup_set_find(&c->deleted, r->key, r->key_bytes)
				       : NULL;

	return mark && *mark > c->reader.seen.deleted;
}

/* Read a record from the current file, and verify the checksum taken when the value was read. */
static int next(struct backup_chain *c, struct backup_record *r)
{
	int rc;

	do
		rc = backup_next(&c->reader, r);
	while (rc == 1 && is_cancelled(c, r));
	if (rc == 1 && r->kind == BACKUP_VALUE && crc32c(r->value, r->value_bytes) != r->value_crc)
		return -EBADMSG;
	return rc;
}

static void add_up(struct backup_chain *c, const struct backup_record *r)
{
	c->values++;
	c->key_bytes += r->key_bytes;
	c->value_bytes += r->value_bytes;
	if (c->visit)
		c->visit(c->context, r);
}

/* Record which values the newest backup needs from its bases, and which of them are present. */
static int index_record(struct backup_chain *c, const struct backup_record *r)
{
	bool is_newest = c->at == c->count - 1;
	uint64_t *mark;
	int rc = 0;

	if (is_newest && r->kind == BACKUP_UNCHANGED) {
		rc = backup_set_add(&c->wanted, r, &mark);
		if (!rc)
			*mark = backup_set_value(&c->wanted, r);
	} else if (r->kind == BACKUP_VALUE) {
		mark = backup_set_find(&c->wanted, r->key, r->key_bytes);
		if (is_newest && mark)
			*mark = MARK_FOUND; /* changed during the backup; this value is newer */
		else if (mark && *mark == backup_set_value(&c->wanted, r))
			*mark |= MARK_FOUND;
		else if (!is_newest)
			return 0;
		add_up(c, r);
		if (is_read_first(c, r))
			rc = remember_large(c, r);
	}
	return rc;
}

static int check(struct backup_chain *c, uint32_t i)
{
	struct backup_record record;
	int rc = enter(c, i);

	while (!rc && (rc = next(c, &record)) == 1)
		rc = index_record(c, &record);
	c->link[i].end = c->reader.end;
	return rc;
}

/* Read the newest backup first, because it determines which values are needed from the others. */
int backup_chain_check(struct backup_chain *c)
{
	int rc = backup_set_init(&c->wanted);

	if (!rc && backup_chain_newest(c)->end.deleted != 0)
		rc = index_deleted(c);
	for (uint32_t i = c->count; !rc && i > 0; i--)
		rc = check(c, i - 1);
	for (uint64_t i = 0; !rc && i <= c->wanted.mask; i++)
		c->missing += c->wanted.slots[i].key[0] && !(c->wanted.slots[i].mark & MARK_FOUND);
	if (c->missing) {
		c->path = backup_chain_newest(c)->path;
		return -ENXIO;
	}
	if (c->large_count != 0)
		qsort(c->large, c->large_count, sizeof(*c->large), by_size);
	return rc ? rc : enter(c, 0);
}

static bool is_wanted(struct backup_chain *c, const struct backup_record *r)
{
	uint64_t *mark;

	if (r->kind != BACKUP_VALUE || c->at == c->count - 1)
		return r->kind == BACKUP_VALUE || (r->kind == BACKUP_DELETED && c->piped);
	mark = backup_set_find(&c->wanted, r->key, r->key_bytes);
	if (!mark || *mark != (backup_set_value(&c->wanted, r) | MARK_FOUND))
		return false;
	*mark = 0;
	return true;
}

int backup_chain_next(struct backup_chain *c, struct backup_record *ret_record)
{
	int rc;

	if (c->large_count != 0)
		return next_large(c, ret_record);
	for (;;) {
		rc = next(c, ret_record);
		if (rc == 1 && is_wanted(c, ret_record) && !is_read_first(c, ret_record))
			return 1;
		if (rc == 0 && c->at + 1 < c->count)
			rc = enter(c, c->at + 1);
		else if (rc <= 0)
			return rc;
		if (rc < 0)
			return rc;
	}
}

int backup_chain_split(struct backup_chain *c, FILE *const *out, uint32_t count,
		       uint32_t (*part_of)(void *context, const struct backup_record *r),
		       void *context)
{
	const struct backup_link *last = backup_chain_newest(c);
	struct backup_head head = last->head;
	struct backup_writer w[BACKUP_CHAIN_PARTS_MAX] = { 0 };
	struct backup_record record;
	int rc = 0, error = 0;

	must(count <= BACKUP_CHAIN_PARTS_MAX);
	head.base = 0;
	head.after = c->link[0].head.after;
	for (uint32_t i = 0; !error && i < count; i++)
		error = backup_begin(&w[i], out[i], &head);
	while (!error && (rc = backup_chain_next(c, &record)) == 1)
		error = backup_add(&w[part_of ? part_of(context, &record) : 0], &record);
	for (uint32_t i = count; i-- > 0;) {
		w[i].end.label = last->end.label;
		if (!error && !rc)
			error = backup_finish(&w[i], last->end.ended_ms);
		backup_writer_free(&w[i]);
	}
	if (error)
		c->path = NULL;
	return error ? error : rc;
}

int backup_chain_join(struct backup_chain *c, FILE *out)
{
	return backup_chain_split(c, &out, 1, NULL, NULL);
}

void backup_chain_reason(const struct backup_chain *c, int rc, char text[BACKUP_CHAIN_REASON_BYTES])
{
	char reason[BACKUP_REASON_BYTES];
	const size_t bytes = BACKUP_CHAIN_REASON_BYTES;

	backup_reason(&c->reader, rc, reason);
	if (rc == -ENOLINK)
		snprintf(text, bytes,
			 "'%s' is incremental, and its base is neither among the specified files "
			 "nor in their directories",
			 c->path);
	else if (rc == -ENOTUNIQ)
		snprintf(text, bytes, "'%s' and another specified backup are not in the same chain",
			 c->path);
	else if (rc == -ESPIPE)
		snprintf(text, bytes,
			 "a pipe can be read only once, so it must supply a single full backup");
	else if (rc == -ENXIO)
		snprintf(text, bytes,
			 "'%s': the values of %" PRIu64 " keys are missing from the backup chain",
			 c->path, c->missing);
	else if (rc == -ESTALE)
		snprintf(text, bytes, "'%s' changed while it was being read", c->path);
	else if (rc == -ENOENT && c->directory)
		snprintf(text, bytes, "'%s' contains no complete backup", c->path);
	else
		snprintf(text, bytes, "'%s': %s", c->path, reason);
}
