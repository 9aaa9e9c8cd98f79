/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/hosted/log_copy.h"

#include <stdlib.h>
#include <unistd.h>

#include "mgmt/backup/file/chain.h"
#include "mgmt/backup/restore/log_end.h"
#include "mgmt/cli/backup_argument.h"
#include "mgmt/common/error_id.h"
#include "mgmt/import/redis/rdb_server.h"
#include "mgmt/kv/log/log_access.h"

#define PIN_NS	     10000000000ull
#define PATIENCE_NS  30000000000ull
#define ATTEMPTS_MAX 5u

static int flush(FILE *file)
{
	return fflush(file) == 0 && !ferror(file) ? CTL_EXIT_OK : rdb_server_fail_temporary();
}

/* ---- from the cluster ------------------------------------------------------------------------ */

/* Returns false if the log has stopped, or the cluster does not respond. */
static bool read_log(struct log_copy *c, struct log_access *a)
{
	while (log_access_is_patient(a)) {
		const struct cairn_log_event *event;
		enum cairn_status status = cairn_log_read(a->log, LOG_STEP_NS, &event);

		if (status == CAIRN_NOT_FOUND && !cairn_log_status(a->log)->restoring)
			continue;
		if (status != CAIRN_OK)
			break;
		c->end = event->position;
		if (event->kind == CAIRN_LOG_EVENT_SYNCED)
			return true;
		if (event->kind == CAIRN_LOG_EVENT_START)
			c->first = event->position;
		else
			fwrite(event->data.data, 1, event->data.bytes, c->file);
	}
	return false;
}

int log_copy_from_cluster(struct log_copy *c, struct manager *m)
{
	const struct cairn_log_options options = { .instance = "export", .pin_ns = PIN_NS };
	char name[HOSTED_TEXT_BYTES];
	struct log_access a = { m->target.client, hosted_log_name(m->name, name),
				.patience_ns = PATIENCE_NS };
	bool is_complete = false;
	int rc = CTL_EXIT_OK;

	for (uint32_t attempts = 0; !rc && attempts < ATTEMPTS_MAX; attempts++) {
		rewind(c->file);
		rc = ftruncate(fileno(c->file), 0) == 0
			     ? log_access_open(&a, options, CLOG_FOR_APPLICATION)
			     : rdb_server_fail_temporary();
		is_complete = !rc && read_log(c, &a);
		if (rc || is_complete || cairn_log_status(a.log)->stop != CAIRN_LOG_TRIMMED)
			break;
	}
	if (!rc)
		rc = log_access_require(&a);
	if (!rc) {
		const struct cairn_log_status *log = cairn_log_status(a.log);

		c->writers = writers_decode((struct text) { log->note, log->note_bytes });
		rc = is_complete ? flush(c->file) : log_access_fail(&a);
	}
	log_access_close(&a);
	return rc;
}

/* ---- from a backup --------------------------------------------------------------------------- */

/* A backup has a log's keys in any order, so their values are collected in a spool first. */
struct stored {
	struct clog_key key;
	uint64_t offset; /* in the spool */
	uint32_t bytes;
	uint32_t header_bytes; /* of an entry */
};

struct collection {
	FILE *spool;
	uint64_t bytes;
	struct stored *keys;
	size_t count, capacity;
	bool has_head;
	struct clog_head head;
	uint8_t value[CLOG_CHUNK_BYTES_MAX];
};

static void collect(struct collection *all, const char *log, const struct backup_record *r)
{
	char name[CLOG_NAME_BYTES];
	struct clog_key key;

	if (!clog_key_parse((struct cairn_bytes) { r->key, r->key_bytes }, name, &key) ||
	    strcmp(name, log) != 0 || r->value_bytes > sizeof(all->value))
		return;
	if (key.kind == CLOG_KEY_HEAD)
		all->has_head = clog_head_parse(r->value, r->value_bytes, &all->head) &&
				all->head.phase != CLOG_RESTORING;
	if (all->count == all->capacity) {
		all->capacity = 2 * all->capacity + 64;
		all->keys = reallocarray(all->keys, all->capacity, sizeof(*all->keys));
		if (!all->keys)
			output_no_memory();
	}
	all->keys[all->count++] =
		(struct stored) { key, all->bytes, r->value_bytes, sizeof(struct clog_part) };
	all->bytes += fwrite(r->value, 1, r->value_bytes, all->spool);
}

static int read_backup(struct collection *all, const char *path, const char *log)
{
	struct backup_chain chain = { 0 };
	struct backup_record record;
	int fd = -1, rc = backup_source_is_encrypted(path) ? backup_argument_decrypt(path, &fd)
							   : CTL_EXIT_OK;

	if (rc)
		return rc;
	rc = backup_source_open(&chain, &path, 1, fd, true, output_feedback());
	int more = rc ? 0 : backup_chain_check(&chain);

	while (!rc && more >= 0 && (more = backup_chain_next(&chain, &record)) == 1)
		collect(all, log, &record);
	if (more < 0)
		rc = backup_source_fail(&chain, more, output_feedback());
	backup_chain_close(&chain);
	return rc ? CTL_EXIT_FAILED : flush(all->spool);
}

static int compare_keys(const void *left, const void *right)
{
	const struct clog_key *a = left, *b = right;
	const uint64_t pairs[][2] = { { a->kind, b->kind },
				      { a->position, b->position },
				      { a->token, b->token },
				      { a->serial, b->serial },
				      { a->number, b->number } };

	for (size_t i = 0; i < ARRAY_LEN(pairs); i++)
		if (pairs[i][0] != pairs[i][1])
			return pairs[i][0] < pairs[i][1] ? -1 : 1;
	return 0;
}

/* Reads the key's value into all->value. Returns NULL if it is missing. */
static struct stored *load(struct collection *all, struct clog_key key)
{
	struct stored *s = bsearch(&key, all->keys, all->count, sizeof(*s), compare_keys);

	return s && pread(fileno(all->spool), all->value, s->bytes, (off_t)s->offset) == s->bytes
		       ? s
		       : NULL;
}

static struct cairn_bytes load_value(void *context, struct clog_key key)
{
	struct collection *all = context;
	const struct stored *s = load(all, key);

	return (struct cairn_bytes) { all->value, s ? s->bytes : 0 };
}

static bool copy_snapshot(struct log_copy *c, struct collection *all)
{
	const struct clog_snapshot *snapshot = &all->head.snapshot;
	uint64_t bytes = 0;

	for (uint64_t number = 0; number < clog_chunk_count(snapshot); number++) {
		const struct stored *chunk = load(all, clog_chunk_key(snapshot, number));

		if (!chunk)
			return false;
		fwrite(all->value, 1, chunk->bytes, c->file);
		bytes += chunk->bytes;
	}
	return bytes == snapshot->bytes;
}

/* Follows the links between the segments backwards, and fills `order` with the entries. */
static bool find_entries(struct collection *all, struct stored *order, uint64_t count)
{
	struct clog_segment segment = all->head.previous;

	while (count-- > 0) {
		uint64_t number = all->head.trimmed.entry + count;
		struct stored *entry =
			load(all, (struct clog_key) { CLOG_KEY_ENTRY, .token = segment.id,
						      .number = number });

		if (!entry)
			return false;
		order[count] = *entry;
		if (number != segment.first)
			continue;
		memcpy(&segment, all->value + entry->header_bytes, sizeof(segment));
		order[count].header_bytes += (uint32_t)sizeof(segment);
	}
	return true;
}

static bool copy_records(struct log_copy *c, struct collection *all, const struct stored *order,
			 uint64_t count)
{
	uint64_t position = all->head.trimmed.position, left = 0;

	for (const struct stored *entry = order; entry < order + count; entry++) {
		if (!load(all, entry->key))
			return false;
		for (uint64_t at = entry->header_bytes; at < entry->bytes;) {
			if (left == 0 && at + CLOG_LENGTH_BYTES > entry->bytes)
				return false;
			if (left == 0) {
				left = load_u32(all->value + at);
				at += CLOG_LENGTH_BYTES;
			}
			uint64_t bytes = min_u64(left, entry->bytes - at);
			uint64_t covered = min_u64(bytes, c->first - min_u64(position, c->first));

			fwrite(all->value + at + covered, 1, bytes - covered, c->file);
			at += bytes;
			left -= bytes;
			position += bytes;
		}
	}
	return left == 0 && position == c->end;
}

static bool assemble(struct log_copy *c, struct collection *all)
{
	qsort(all->keys, all->count, sizeof(*all->keys), compare_keys);
	log_end_close(&all->head, load_value, all);
	const struct clog_head *h = &all->head;
	uint64_t count = h->committed.entry - h->trimmed.entry;
	struct stored *order = count <= all->count ? calloc(count + 1, sizeof(*order)) : NULL;

	c->writers = writers_decode((struct text) { h->note, h->note_bytes });
	c->first = h->snapshot.position;
	c->end = h->committed.position;
	bool is_complete = order && copy_snapshot(c, all) && find_entries(all, order, count) &&
			   copy_records(c, all, order, count);

	free(order);
	return is_complete;
}

int log_copy_from_backup(struct log_copy *c, const char *path, const char *database)
{
	static struct collection all;
	char log[HOSTED_TEXT_BYTES];

	all = (struct collection) { .spool = fdopen(rdb_server_temporary_file(), "w+") };
	if (!all.spool)
		return rdb_server_fail_temporary();
	int rc = read_backup(&all, path, hosted_log_name(database, log));

	if (!rc && !all.has_head)
		rc = output_fail(CTL_EXIT_NOT_FOUND, ERROR_HOSTED_NOT_FOUND,
				 "check the name and the backup", "'%s' has no hosted database %s",
				 path, database);
	if (!rc && !assemble(c, &all))
		rc = output_fail(CTL_EXIT_FAILED, ERROR_LOG_COPY_INCOMPLETE, "use another backup",
				 "keys of log '%s' are missing from '%s', or invalid", log, path);
	fclose(all.spool);
	free(all.keys);
	return rc ? rc : flush(c->file);
}
