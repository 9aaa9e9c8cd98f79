/* SPDX-License-Identifier: Apache-2.0 */
/* backup.c: `cairnutil inspect` and `cairnutil verify` for a single backup file. */
#include "mgmt/backup/file/format.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include <jansson.h>

#include "mgmt/backup/destination/moment.h"
#include "mgmt/backup/file/crypt.h"
#include "mgmt/cairnutil/cairnutil.h"
#include "mgmt/common/error_id.h"
#include "replication/core/time_units.h"

static void print_key(const struct backup_record *r)
{
	printf("  deleted      ");
	for (uint32_t i = 0; i < r->key_bytes; i++)
		printf(r->key[i] > ' ' && r->key[i] < 0x7f && r->key[i] != '\\' ? "%c" : "\\x%02x",
		       r->key[i]);
	putchar('\n');
}

static void print_head(const char *path, const struct backup_head *h)
{
	time_t seconds = (time_t)(h->begun_ms / MSEC_PER_SEC);
	struct tm tm;
	char text[32] = "?";

	if (gmtime_r(&seconds, &tm))
		strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%SZ", &tm);
	printf("%s: a backup of cluster %016" PRIx64 ", started %s\n", path, h->cluster, text);
	printf("  id           %016" PRIx64 "\n", h->id);
	if (h->base)
		printf("  builds on    %016" PRIx64 " (required for a restore)\n", h->base);
}

static void print_end(const struct backup_end *e)
{
	char time[BACKUP_MOMENT_BYTES];

	if (e->ended_ms != 0)
		printf("  state as of  %s\n", backup_moment_text(e->ended_ms, time));
	if (e->label.history != 0)
		printf("  history      %" PRIx64 ", cut %" PRIu64 "\n", e->label.history,
		       e->label.cut);
	printf("  values       %" PRIu64 ", with %" PRIu64 " bytes; keys %" PRIu64 " bytes\n",
	       e->values, e->value_bytes, e->key_bytes);
	printf("  unchanged    %" PRIu64 "\n", e->unchanged);
	printf("  highest version %" PRIu64 "\n", e->version_max);
}

static void print_json(const char *path, const struct backup_reader *r, const char *state)
{
	char id[17], base[17], cluster[17], version[24];
	json_t *o;

	snprintf(id, sizeof(id), "%016" PRIx64, r->head.id);
	snprintf(base, sizeof(base), "%016" PRIx64, r->head.base);
	snprintf(cluster, sizeof(cluster), "%016" PRIx64, r->head.cluster);
	snprintf(version, sizeof(version), "%" PRIu64, r->seen.version_max);
	o = json_pack("{si ss ss ss ss ss* sI sI sI sI ss sI}", "schema", 1, "file", path, "state",
		      state, "cluster", cluster, "id", id, "base", r->head.base ? base : NULL,
		      "values", (json_int_t)r->seen.values, "value_bytes",
		      (json_int_t)r->seen.value_bytes, "unchanged", (json_int_t)r->seen.unchanged,
		      "deleted", (json_int_t)r->seen.deleted, "version_max", version, "begun_ms",
		      (json_int_t)r->head.begun_ms);
	if (r->seen.label.exists || !r->head.has_open_logs)
		json_object_set_new(o, "snapshot", json_boolean(r->seen.label.is_snapshot));
	json_dumpf(o, stdout, JSON_INDENT(2));
	putchar('\n');
	json_decref(o);
}

static void print_state(const char *path, const struct backup_reader *r, int rc, bool json)
{
	char reason[BACKUP_REASON_BYTES];

	backup_reason(r, rc, reason);
	if (json)
		print_json(path, r, rc == 0 ? "clean" : rc == -ENODATA ? "void" : "damaged");
	else if (rc == 0)
		printf("%s: clean\n", path);
	else
		printf("%s: %s\n", path, reason);
}

int cairnutil_backup(const struct cairnutil_options *o, bool all)
{
	struct backup_reader r = { 0 };
	struct backup_record record;
	int fd = backup_crypt_open(o->backup);
	int rc = fd < 0 ? fd : backup_open(&r, fd);
	char reason[BACKUP_REASON_BYTES];

	if (backup_crypt_key_is_damaged())
		fprintf(stderr, "warning: the backup key %s " BACKUP_CRYPT_DAMAGED_KEY "\n",
			backup_crypt_key_path());
	if (rc != 0) {
		backup_reason(&r, rc, reason);
		if (fd >= 0)
			close(fd);
		return cairnutil_fail(rc == -ENOENT   ? CAIRNUTIL_NOT_FOUND
				      : rc == -EACCES ? CAIRNUTIL_DENIED
						      : CAIRNUTIL_FAILED,
				      ERROR_BACKUP_INVALID,
				      "specify a file created by cairnctl backups", "%s: %s",
				      o->backup, reason);
	}
	if (all && !o->json)
		print_head(o->backup, &r.head);
	while ((rc = backup_next(&r, &record)) == 1)
		if (all && !o->json && record.kind == BACKUP_DELETED)
			print_key(&record);
	if (all && !o->json)
		print_end(&r.seen);
	if (rc == 0 && backup_is_no_snapshot(&r.head, &r.end))
		fputs("warning: this backup " BACKUP_NO_SNAPSHOT "\n", stderr);
	print_state(o->backup, &r, rc, o->json);
	backup_reader_free(&r);
	close(fd);
	return rc == 0 ? CAIRNUTIL_DONE : CAIRNUTIL_FAILED;
}
