/* SPDX-License-Identifier: Apache-2.0 */
/*
 * chain.c: offline commands for backup chains. `join` merges a chain into one file, `verify
 * --restore` rehearses a restore without a cluster, and `get` extracts one key.
 */
#include "mgmt/backup/file/chain.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include <jansson.h>

#include "mgmt/backup/destination/source.h"
#include "mgmt/backup/file/output.h"
#include "mgmt/cairnutil/cairnutil.h"
#include "mgmt/common/error_id.h"
#include "mgmt/common/escape.h"
#include "mgmt/common/terminal_text.h"
#include "mgmt/os/clock.h"
#include "replication/core/time_units.h"

static void on_note(const char *line)
{
	terminal_text_print(stderr, line, strlen(line));
	fputc('\n', stderr);
}

static int print_failure(const struct feedback *o, bool is_denied)
{
	const struct failure *f = &o->failure;

	return cairnutil_fail(is_denied ? CAIRNUTIL_DENIED : (enum cairnutil_exit)f->code, f->id,
			      f->fix[0] ? f->fix : NULL, "%s", f->text);
}

static int fail(const struct backup_chain *c, int rc)
{
	struct feedback o = { 0 };

	(void)backup_source_fail(c, rc, &o);
	return print_failure(&o, rc == -EACCES);
}

static int open_all(struct backup_chain *c, const struct cairnutil_options *options, uint32_t from)
{
	const char *const *names = options->name + from;
	struct backup_request request = { .now_ms = clock_unix_ms() };
	struct backup_fetched fetched = { .fd = -1 };
	struct feedback o = { .on_note = on_note };
	bool is_encrypted = backup_source_is_encrypted(names[0]);
	int rc = backup_source_parse_time(options->until, &request, &o);

	if (!rc && options->until && !is_encrypted)
		return cairnutil_fail(CAIRNUTIL_USAGE, ERROR_RESTORE_TIME_INVALID,
				      "specify the destination of cairnctl backups schedule",
				      "--until needs encrypted backups, but '%s' has none",
				      names[0]);
	if (!rc && is_encrypted)
		rc = backup_source_fetch(names[0], &request, &fetched, &o);
	if (!rc)
		rc = backup_source_open(c, names, options->name_count - from, fetched.fd, true, &o);
	if (rc)
		return print_failure(&o, c->path && access(c->path, R_OK) < 0 && errno == EACCES);
	rc = c->piped ? -ESPIPE : backup_chain_check(c);
	return rc ? fail(c, rc) : CAIRNUTIL_DONE;
}

int cairnutil_join(const struct cairnutil_options *o)
{
	struct backup_output out = { 0 };
	struct backup_chain c = { 0 };
	int rc, error;

	if (o->name_count < 2)
		return cairnutil_fail(CAIRNUTIL_USAGE, ERROR_UTIL_USAGE,
				      "cairnutil join TO BACKUP ...",
				      "join requires an output file and a backup");
	rc = open_all(&c, o, 1);
	error = rc ? 0 : backup_output_open(&out, o->name[0]);
	if (!rc && !error)
		error = backup_chain_join(&c, out.file);
	if (!rc && error && out.file && c.path)
		rc = fail(&c, error);
	if (!rc && !error)
		error = backup_output_keep(&out);
	if (!rc && error == -EEXIST && out.file)
		rc = cairnutil_fail(CAIRNUTIL_CONFLICT, ERROR_OUTPUT_EXISTS, "rename it",
				    "another process created %s in the meantime; the merged backup "
				    "was saved as %s",
				    o->name[0], out.path);
	else if (!rc && error)
		rc = cairnutil_fail(
			error == -EEXIST || error == -EBUSY ? CAIRNUTIL_CONFLICT : CAIRNUTIL_FAILED,
			ERROR_OUTPUT_UNWRITABLE,
			"specify a new file in a writable directory with enough free space",
			"%s: %s", out.path, strerror(-error));
	if (!rc)
		printf("%s: %" PRIu64 " values from %u files\n", out.path, c.values, c.count);
	backup_output_close(&out);
	backup_chain_close(&c);
	return rc;
}

static void print_json(const struct backup_chain *c)
{
	json_t *files = json_array(), *o;

	for (uint32_t i = 0; i < c->count; i++)
		json_array_append_new(files, json_string(c->link[i].path));
	o = json_pack("{si ss so sI sI sI}", "schema", 1, "state", "clean", "files", files,
		      "values", (json_int_t)c->values, "key_bytes", (json_int_t)c->key_bytes,
		      "value_bytes", (json_int_t)c->value_bytes);
	json_dumpf(o, stdout, JSON_INDENT(2));
	putchar('\n');
	json_decref(o);
}

int cairnutil_rehearse(const struct cairnutil_options *o)
{
	struct backup_chain c = { 0 };
	struct backup_record record;
	uint64_t values = 0;
	int rc = open_all(&c, o, 0), next = 1;

	while (!rc && (next = backup_chain_next(&c, &record)) == 1)
		values++;
	if (!rc && (next < 0 || values != c.values))
		rc = fail(&c, next < 0 ? next : -ESTALE);
	if (!rc && o->json) {
		print_json(&c);
	} else if (!rc) {
		for (uint32_t i = 0; i < c.count; i++)
			printf("%s: clean\n", c.link[i].path);
		printf("restores %" PRIu64 " values, %" PRIu64 " bytes; keys %" PRIu64 " bytes\n",
		       c.values, c.value_bytes, c.key_bytes);
	}
	backup_chain_close(&c);
	return rc;
}

/* Print the value to standard output, and any expiry time to standard error. */
static int print_value(const uint8_t *value, const struct backup_record *r)
{
	time_t seconds = (time_t)(r->expires_ms / MSEC_PER_SEC);
	struct tm tm;
	char text[32];

	if (r->expires_ms != 0 && gmtime_r(&seconds, &tm) &&
	    strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%SZ", &tm) != 0)
		fprintf(stderr, "the key expires at %s\n", text);
	if (isatty(STDOUT_FILENO))
		terminal_text_print(stdout, value, r->value_bytes);
	else
		fwrite(value, 1, r->value_bytes, stdout);
	if (fflush(stdout) == 0 && !ferror(stdout))
		return CAIRNUTIL_DONE;
	return cairnutil_fail(CAIRNUTIL_FAILED, ERROR_OUTPUT_UNWRITABLE,
			      "redirect the output to a disk with free space",
			      "standard output: %s", strerror(errno));
}

/* A key may appear twice, in which case the later value is newer. */
int cairnutil_get(const struct cairnutil_options *o)
{
	static char buf[4 * KEY_BYTES_MAX + sizeof(ESCAPE_MARK)];
	static uint8_t value[BACKUP_VALUE_MAX];
	struct backup_record record, found = { .key_bytes = 0 };
	struct backup_chain c = { 0 };
	const char *key;
	size_t bytes;
	int rc, next = 0;

	if (o->name_count < 2)
		return cairnutil_fail(CAIRNUTIL_USAGE, ERROR_UTIL_USAGE, "cairnutil get KEY BACKUP",
				      "get requires a key and a backup");
	bytes = strlen(o->name[0]);
	key = bytes < sizeof(buf) ? escape_argument(o->name[0], buf, &bytes) : o->name[0];
	if (!key)
		return cairnutil_fail(CAIRNUTIL_USAGE, ERROR_TOO_LARGE,
				      "pass a complete, unmodified line from kv list",
				      "'%s' is not a valid escaped key", o->name[0]);
	rc = open_all(&c, o, 1);
	if (rc == CAIRNUTIL_NOT_FOUND)
		rc = CAIRNUTIL_FAILED; /* NOT_FOUND is reserved for a missing key */
	while (!rc && (next = backup_chain_next(&c, &record)) == 1) {
		if (record.key_bytes != bytes || memcmp(record.key, key, bytes) != 0)
			continue;
		found = record;
		memcpy(value, record.value, record.value_bytes);
	}
	if (!rc && next < 0)
		rc = fail(&c, next);
	backup_chain_close(&c);
	if (!rc && found.key_bytes == 0)
		return cairnutil_fail(CAIRNUTIL_NOT_FOUND, ERROR_KEY_NOT_FOUND,
				      "try an earlier backup", "the backup has no key '%s'",
				      o->name[0]);
	return rc ? rc : print_value(value, &found);
}
