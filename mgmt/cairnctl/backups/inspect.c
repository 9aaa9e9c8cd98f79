/* SPDX-License-Identifier: Apache-2.0 */
/* `backups list` and `backups verify`, which read a destination from this machine. */
#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "mgmt/backup/file/disposable_keys.h"
#include "mgmt/backup/file/moment.h"
#include "mgmt/backup/restore_source.h"
#include "mgmt/cairnctl/backups/backups_priv.h"
#include "mgmt/cairnctl/context/context.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/backup_source.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/backup_schedule.h"
#include "mgmt/hosted/hosted_catalog.h"
#include "mgmt/kv/log/log_access.h"

struct contents {
	json_int_t keys;
	json_t *logs, *hosted;
	bool has_settings;
};

static const char *time_text(uint64_t time_s)
{
	time_t seconds = (time_t)time_s;
	char text[32] = "?";
	struct tm tm;

	if (gmtime_r(&seconds, &tm))
		strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%SZ", &tm);
	return pool_text("%s", text);
}

/* A node must not choose rclone's options on this machine, which a connection string could. */
bool backups_is_readable_here(const char *destination)
{
	return destination[0] == '/'
		       ? access(destination, F_OK) == 0
		       : destination[0] != ':' && destination[strcspn(destination, ",:")] == ':';
}

static int check_destination(const char *destination)
{
	if (backups_is_readable_here(destination))
		return CTL_EXIT_OK;
	return output_fail(
		CTL_EXIT_NOT_FOUND, "CAIRN-0940",
		"mount it, or pass the directory or REMOTE:PATH that reaches it from here",
		"this machine cannot read the schedule's destination, '%s'", destination);
}

static int find_destination(const struct ctl_call *call, struct backup_store *s,
			    uint64_t *ret_cluster)
{
	json_t *sockets, *answer;
	uint32_t answered;
	size_t i;
	int rc = ask_sockets(call, &sockets);

	if (rc)
		return rc;
	const json_t *answers = pool_keep(ask_all(pool_keep(sockets), CTL_PATH_STATUS, &answered));

	json_array_foreach(answers, i, answer)
	{
		s->location =
			ask_text(json_object_get(answer, BACKUP_SCHEDULE_FIELD), "destination", "");
		*ret_cluster = strtoull(context_cluster_of(answer), NULL, 16);
		if (s->location[0])
			return check_destination(s->location);
	}
	return answered == 0 ? ask_fail_silent(call) : backups_fail_unscheduled();
}

/* Lists the argument, or else the schedule's destination. Only the latter sets *ret_cluster. */
static int list(const struct ctl_call *call, struct backup_store *s, uint64_t *ret_cluster)
{
	s->location = call->argument[0];
	int rc = call->argument_count > 0 ? CTL_EXIT_OK : find_destination(call, s, ret_cluster);

	if (!rc && access(s->location, R_OK) == 0 && !backup_source_is_encrypted(s->location))
		return CTL_EXIT_OK; /* a directory of exports needs no rclone */
	return rc || backup_store_list(s) ? rc : backup_store_fail(s);
}

static int fail_empty(const struct backup_store *s, uint64_t cluster)
{
	return output_fail(CTL_EXIT_NOT_FOUND, "CAIRN-0433",
			   "check the destination in cairnctl backups status",
			   "'%s' contains no complete backup%s", s->location,
			   cluster ? " of this cluster" : "");
}

/* ---- list ------------------------------------------------------------------------------------ */

static int by_time(const void *left, const void *right)
{
	const struct backup_copy *a = left, *b = right;

	return (a->time_s > b->time_s) - (a->time_s < b->time_s);
}

static json_t *make_row(const struct backup_copy *c, const char *path, bool is_encrypted)
{
	return json_pack("{s:s, s:s, s:I, s:I, s:b, s:b, s:o?}", "time", time_text(c->time_s),
			 "cluster", pool_text("%016" PRIx64, c->cluster), "keys",
			 (json_int_t)c->keys, "bytes", (json_int_t)c->bytes, "complete",
			 c->complete, "encrypted", is_encrypted, "path", json_string(path));
}

static bool read_export(const char *path, struct backup_copy *ret_copy)
{
	struct backup_reader r = { 0 };
	struct stat st;
	int fd =
		stat(path, &st) == 0 && S_ISREG(st.st_mode) ? open(path, O_RDONLY | O_CLOEXEC) : -1;
	bool is_export = fd >= 0 && backup_open(&r, fd) == 0;

	if (is_export) {
		bool complete = backup_read_end(fd, &r.end);
		uint64_t keys = r.end.values + r.end.unchanged;

		*ret_copy = (struct backup_copy) { r.head.begun_ms / 1000, r.head.cluster,
						   keys - min_u64(keys, r.end.corrected),
						   (uint64_t)st.st_size, complete };
	}
	backup_reader_free(&r);
	if (fd >= 0)
		close(fd);
	return is_export;
}

/* Inserts the unencrypted backups of a local directory. Returns whether one is complete. */
static bool add_exports(const char *directory, json_t *rows)
{
	DIR *dir = opendir(directory);
	bool has_complete = false;
	struct backup_copy c;

	if (!dir)
		return false;
	for (const struct dirent *e; (e = readdir(dir)) != NULL;) {
		const char *path = pool_text("%s/%s", directory, e->d_name);
		size_t at = json_array_size(rows);

		if (!read_export(path, &c))
			continue;
		const char *time = time_text(c.time_s);

		while (at > 0 &&
		       strcmp(ask_text(json_array_get(rows, at - 1), "time", ""), time) > 0)
			at--;
		json_array_insert_new(rows, at, make_row(&c, path, false));
		has_complete |= c.complete;
	}
	closedir(dir);
	return has_complete;
}

/* A full backup within a period, or just after its last delta, extends that period. */
static void add_periods(const struct backup_store *s, json_t *periods)
{
	const struct backup_delta *end = NULL;
	char time[BACKUP_MOMENT_BYTES];
	json_t *period = NULL;

	for (size_t i = 0; i < s->copies.count; i++) {
		const struct backup_delta *anchor =
			backup_deltas_anchor(&s->deltas, &s->copies.all[i]);

		if (!anchor)
			continue;
		if (!end || end->history != anchor->history ||
		    (end->to < anchor->to && backup_deltas_stranded(&s->deltas, end))) {
			period = json_pack("{s:s, s:s}", "cluster",
					   pool_text("%016" PRIx64, s->deltas.cluster), "from",
					   backup_moment_text(anchor->time_ms, time));
			json_array_append_new(periods, period);
		}
		end = backup_deltas_end(&s->deltas, anchor, UINT64_MAX);
		json_object_set_new(period, "to",
				    json_string(backup_moment_text(end->time_ms, time)));
		json_object_set_new(period, "broken",
				    json_boolean(backup_deltas_stranded(&s->deltas, end)));
	}
}

static int add_copies(struct backup_store *s, json_t *rows, json_t *periods)
{
	char path[PATH_MAX];

	if (s->copies.count != 0)
		qsort(s->copies.all, s->copies.count, sizeof(*s->copies.all), by_time);
	for (size_t i = 0; i < s->copies.count; i++) {
		const struct backup_copy *c = &s->copies.all[i];

		json_array_append_new(rows, make_row(c, backup_store_path(s, c, path), true));
		if (c != backup_copies_newest(&s->copies, c->cluster, UINT64_MAX))
			continue;
		if (!backup_store_list_deltas(s, c->cluster))
			return backup_store_fail(s);
		add_periods(s, periods);
	}
	return CTL_EXIT_OK;
}

static int print_list(const struct ctl_call *call, json_t *rows, json_t *periods)
{
	static const char *const columns[] = { "TIME", "KEYS", "COMPLETE", "PATH", NULL };
	static const char *const fields[] = { "time", "keys", "complete", "path" };
	json_t *row;
	size_t i;

	if (call->format == CTL_JSON)
		return output_json("cairn.backup-list/1",
				   json_pack("{s:O, s:O}", "backups", rows, "periods", periods));
	json_array_foreach(rows, i, row)
	{
		for (size_t k = 0; k < ARRAY_LEN(fields); k++)
			json_object_set(row, columns[k], json_object_get(row, fields[k]));
	}
	output_rows(call->format, call->no_header, columns, rows);
	int rc = output_flush();

	json_array_foreach(periods, i, row)
	{
		output_note("restorable from %s to %s (cluster %s)%s", ask_text(row, "from", ""),
			    ask_text(row, "to", ""), ask_text(row, "cluster", ""),
			    json_is_true(json_object_get(row, "broken"))
				    ? "; the next delta is missing or incomplete"
				    : "");
	}
	return rc;
}

int backups_list(const struct ctl_call *call)
{
	json_t *rows = pool_keep(json_array()), *periods = pool_keep(json_array());
	struct backup_store s = { 0 };
	uint64_t cluster = 0;
	int rc = list(call, &s, &cluster);

	if (!rc)
		rc = add_copies(&s, rows, periods);
	bool has_export = !rc && add_exports(s.location, rows) && cluster == 0;

	if (!rc)
		rc = print_list(call, rows, periods);
	if (!rc && !has_export && !backup_copies_newest(&s.copies, cluster, UINT64_MAX))
		rc = fail_empty(&s, cluster);
	backup_store_free(&s);
	return rc;
}

/* ---- verify ---------------------------------------------------------------------------------- */

/* Another cluster's backup at the same destination proves nothing about this one's. */
static int find_newest(const struct ctl_call *call, char path[PATH_MAX])
{
	struct backup_store s = { 0 };
	uint64_t cluster = 0;
	int rc = list(call, &s, &cluster);
	const struct backup_copy *newest = backup_copies_newest(&s.copies, cluster, UINT64_MAX);

	if (!rc && !newest)
		rc = fail_empty(&s, cluster);
	if (!rc) {
		snprintf(path, PATH_MAX, "%s", s.location);
		backup_source_set_cluster(cluster);
	}
	backup_store_free(&s);
	return rc;
}

static void note_record(void *context, const struct backup_record *r)
{
	const struct cairn_bytes key = { r->key, r->key_bytes };
	size_t bytes = strlen(HOSTED_LOG_PREFIX);
	struct contents *c = context;
	char name[CLOG_NAME_BYTES];
	struct clog_key part;

	c->has_settings |= hidden_match(r->key, r->key_bytes, RESTORE_DESCRIPTION_KEY) != 0;
	c->keys += !key_is_disposable(key) && hidden_prefix_bytes(r->key, r->key_bytes) == 0;
	if (!clog_key_parse(key, name, &part) || part.kind != CLOG_KEY_HEAD)
		return;
	if (strncmp(name, HOSTED_LOG_PREFIX, bytes) == 0)
		json_array_append_new(c->hosted, json_string(name + bytes));
	else
		json_array_append_new(c->logs, json_string(name));
}

static void print_names(const char *label, const json_t *names)
{
	printf("%-9s", label);
	for (size_t i = 0; i < json_array_size(names); i++)
		printf(" %s", json_string_value(json_array_get(names, i)));
	puts(json_array_size(names) ? "" : " none");
}

static int print_contents(const struct ctl_call *call, const struct backup_head *head,
			  const struct contents *c)
{
	const char *cluster = pool_text("%016" PRIx64, head->cluster);
	const char *begun = time_text(head->begun_ms / 1000);

	if (call->format == CTL_JSON)
		return output_json("cairn.backup/1",
				   json_pack("{s:s, s:s, s:I, s:O, s:O, s:b}", "time", begun,
					     "cluster", cluster, "keys", c->keys, "logs", c->logs,
					     "hosted", c->hosted, "settings", c->has_settings));
	output_note("the backup is complete and intact");
	printf("time      %s\ncluster   %s\nkeys      %" JSON_INTEGER_FORMAT "\n", begun, cluster,
	       c->keys);
	print_names("logs", c->logs);
	print_names("hosted", c->hosted);
	printf("settings  %s\n", c->has_settings ? "included" : "none");
	return output_flush();
}

int backups_verify(const struct ctl_call *call)
{
	struct contents contents = { .logs = pool_keep(json_array()),
				     .hosted = pool_keep(json_array()) };
	struct backup_chain c = { .visit = note_record, .context = &contents };
	char path[PATH_MAX];
	const char *source = call->argument_count > 0 ? call->argument[0] : path;
	int rc = call->argument_count > 0 ? CTL_EXIT_OK : find_newest(call, path);

	if (!rc)
		rc = restore_source_open(&c, &source, 1, true);
	if (!rc && backup_source_is_broken())
		rc = output_fail(CTL_EXIT_FAILED, "CAIRN-0681", "run cairnctl backups take",
				 "a file of the continuous backup is missing or damaged");
	if (!rc) {
		rc = backup_chain_check(&c);
		rc = rc ? restore_source_fail(&c, rc)
			: print_contents(call, &backup_chain_newest(&c)->head, &contents);
	}
	backup_chain_close(&c);
	return rc;
}
