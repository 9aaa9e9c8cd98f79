/* SPDX-License-Identifier: Apache-2.0 */
/* `backups list` and `backups verify`, which read a destination from this machine. */
#include <dirent.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mgmt/backup/destination/moment.h"
#include "mgmt/backup/file/disposable_keys.h"
#include "mgmt/cairnctl/backups/backups_priv.h"
#include "mgmt/cairnctl/context/context.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/backup_argument.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/error_id.h"
#include "mgmt/hosted/hosted_catalog.h"
#include "mgmt/kv/log/log_access.h"
#include "replication/core/time_units.h"

struct contents {
	json_int_t keys;
	json_t *logs, *hosted;
	bool has_settings;
};

/* Scripts expect whole seconds wherever those suffice. */
static const char *time_text(uint64_t ms)
{
	char text[BACKUP_MOMENT_BYTES];

	backup_moment_text(ms, text);
	return ms % MSEC_PER_SEC != 0 ? pool_text("%s", text)
				      : pool_text("%.*sZ", (int)strcspn(text, "."), text);
}

/* A node must not choose rclone's options on this machine, which a connection string could. */
static bool is_readable_here(const char *destination)
{
	return destination[0] == '/'
		       ? access(destination, F_OK) == 0
		       : destination[0] != ':' && destination[strcspn(destination, ",:")] == ':';
}

static int check_destination(const char *destination)
{
	if (is_readable_here(destination))
		return CTL_EXIT_OK;
	return output_fail(
		CTL_EXIT_NOT_FOUND, ERROR_DESTINATION_FAILED,
		"mount it, or pass the directory or REMOTE:PATH that reaches it from here",
		"this machine cannot read the schedule's destination, '%s'", destination);
}

/* Finds the argument, or else the schedule's destination. Only the latter sets *ret_cluster. */
static int find_source(const struct ctl_call *call, const char **ret_source, uint64_t *ret_cluster)
{
	json_t *sockets;

	*ret_source = call->argument[0];
	int rc = call->argument_count > 0 ? CTL_EXIT_OK : ask_sockets(call, &sockets);

	if (rc || call->argument_count > 0)
		return rc;
	const struct status_set *answers = pool_keep_statuses(ask_statuses(pool_keep(sockets)));

	STATUS_SET_FOREACH (answer, answers) {
		*ret_source = ask_text(answer->backups, "destination", "");
		*ret_cluster = strtoull(answer->cluster.id, NULL, 16);
		if (**ret_source)
			return check_destination(*ret_source);
	}
	return answers->answered == 0 ? ask_fail_silent(call) : backups_fail_unscheduled();
}

/* ---- list ------------------------------------------------------------------------------------ */

/* A legacy name does not always show whether a backup is a snapshot. */
static json_t *make_row(const struct backup_file *f, uint64_t time_ms, const char *path,
			bool is_encrypted)
{
	bool is_full = f->kind == BACKUP_FULL;

	return json_pack("{s:s, s:s, s:o*, s:I, s:b, s:b, s:o?, s:o?, s:b}", "time",
			 time_text(time_ms), "cluster", pool_text("%016" PRIx64, f->cluster),
			 "keys", is_full ? json_integer((json_int_t)f->keys) : NULL, "bytes",
			 (json_int_t)f->bytes, "complete", f->is_complete, "encrypted",
			 is_encrypted, "path", json_string(path), "snapshot",
			 is_full && f->is_legacy && !f->is_snapshot
				 ? NULL
				 : json_boolean(!is_full || f->is_snapshot),
			 "restorable", f->is_held);
}

static bool read_export(const char *path, struct backup_file *ret)
{
	struct backup_reader r = { 0 };
	struct stat st;
	int fd =
		stat(path, &st) == 0 && S_ISREG(st.st_mode) ? open(path, O_RDONLY | O_CLOEXEC) : -1;
	bool is_export = fd >= 0 && backup_open(&r, fd) == 0;

	if (is_export) {
		bool is_complete = backup_read_end(fd, &r.end);
		uint64_t keys = r.end.values + r.end.unchanged;

		*ret = (struct backup_file) { .kind = BACKUP_FULL,
					      .is_legacy =
						      !r.end.label.exists && r.head.has_open_logs,
					      .is_snapshot = r.end.label.is_snapshot,
					      .is_complete = is_complete,
					      .cluster = r.head.cluster,
					      .time_ms =
						      r.head.begun_ms / MSEC_PER_SEC * MSEC_PER_SEC,
					      .keys = keys - min_u64(keys, r.end.corrected),
					      .bytes = (uint64_t)st.st_size,
					      .is_held = is_complete };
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
	struct backup_file f;

	if (!dir)
		return false;
	for (const struct dirent *e; (e = readdir(dir)) != NULL;) {
		const char *path = pool_text("%s/%s", directory, e->d_name);
		size_t at = json_array_size(rows);

		if (!read_export(path, &f))
			continue;
		const char *time = time_text(f.time_ms);

		while (at > 0 &&
		       strcmp(ask_text(json_array_get(rows, at - 1), "time", ""), time) > 0)
			at--;
		json_array_insert_new(rows, at, make_row(&f, f.time_ms, path, false));
		has_complete |= f.is_complete;
	}
	closedir(dir);
	return has_complete;
}

static void add_files(const struct backup_store *s, bool with_deltas, json_t *rows, json_t *periods)
{
	char path[PATH_MAX], from[BACKUP_MOMENT_BYTES], to[BACKUP_MOMENT_BYTES];
	const struct backup_catalog *c = &s->catalog;
	struct backup_period p;

	for (const struct backup_file *f = c->files; f < c->files + c->count; f++) {
		if (f->kind == BACKUP_FULL || (f->kind == BACKUP_DELTA && with_deltas))
			json_array_append_new(
				rows, make_row(f,
					       f->kind == BACKUP_FULL ? backup_plan_time_ms(c, f)
								      : f->time_ms,
					       backup_store_path(s, f->name, path), true));
		if (backup_plan_period(c, f, &p))
			json_array_append_new(
				periods, json_pack("{s:s, s:s, s:s, s:b}", "cluster",
						   pool_text("%016" PRIx64, f->cluster), "from",
						   backup_moment_text(p.from->time_ms, from), "to",
						   backup_moment_text(p.to->time_ms, to), "broken",
						   p.is_broken));
	}
}

static int print_list(const struct ctl_call *call, json_t *rows, json_t *periods)
{
	const char *columns[] = {
		"TIME", "KEYS", "COMPLETE", "PATH", args_option(call, "deltas") ? "BYTES" : NULL,
		NULL
	};
	static const char *const fields[] = { "time", "keys", "complete", "path", "bytes" };
	json_t *row;
	size_t i;

	if (call->format == CTL_JSON)
		return output_json("cairn.backup-list/1",
				   json_pack("{s:O, s:O}", "backups", rows, "periods", periods));
	json_array_foreach(rows, i, row)
	{
		for (size_t k = 0; columns[k]; k++)
			json_object_set(row, columns[k], json_object_get(row, fields[k]));
	}
	output_rows(call->format, call->no_header, columns, rows);
	int rc = output_flush();

	json_array_foreach(rows, i, row)
	{
		if (json_is_false(json_object_get(row, "snapshot")) &&
		    json_is_true(json_object_get(row, "complete")))
			output_note("warning: the backup of %s " BACKUP_NO_SNAPSHOT,
				    ask_text(row, "time", ""));
	}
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

bool backups_is_offline(const struct ctl_call *call)
{
	return call->argument_count > 0;
}

int backups_list(const struct ctl_call *call)
{
	json_t *rows = pool_keep(json_array()), *periods = pool_keep(json_array());
	struct backup_store s = { .feedback = output_feedback() };
	uint64_t cluster = 0;
	int rc = find_source(call, &s.location, &cluster);

	/* A directory of exports needs no rclone. */
	if (!rc && (access(s.location, R_OK) < 0 || backup_source_is_encrypted(s.location)))
		rc = backup_store_list_all(&s);
	add_files(&s, args_option(call, "deltas") != NULL, rows, periods);
	bool has_export = !rc && add_exports(s.location, rows) && cluster == 0;

	if (!rc)
		rc = print_list(call, rows, periods);
	if (s.stranger[0])
		output_note("warning: '%s' is not listed, because it was renamed", s.stranger);
	if (!rc && !has_export && !backup_catalog_last(&s.catalog, cluster))
		rc = output_fail(CTL_EXIT_NOT_FOUND, ERROR_BACKUP_INVALID,
				 "check the destination in cairnctl backups status",
				 "'%s' contains no complete backup%s", s.location,
				 cluster ? " of this cluster" : "");
	backup_store_free(&s);
	return rc;
}

/* ---- verify ---------------------------------------------------------------------------------- */

static void note_record(void *context, const struct backup_record *r)
{
	const struct cairn_bytes key = { r->key, r->key_bytes };
	size_t bytes = strlen(HOSTED_LOG_PREFIX);
	struct contents *c = context;
	char name[CLOG_NAME_BYTES];
	struct clog_key part;

	c->has_settings |= key_is_description(key);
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

static int print_contents(const struct ctl_call *call, const struct backup_link *file,
			  const struct contents *c)
{
	const struct backup_fetched *fetched = backup_argument_fetched();
	const struct backup_head *head = &file->head;
	const char *cluster = pool_text("%016" PRIx64, head->cluster);
	const char *time =
		time_text(fetched->time_ms != 0 ? fetched->time_ms
			  : fetched->fd >= 0	? (file->end.ended_ms + MSEC_PER_SEC - 1) /
						       MSEC_PER_SEC * MSEC_PER_SEC
					     : head->begun_ms / MSEC_PER_SEC * MSEC_PER_SEC);
	bool is_known = file->end.label.exists || !head->has_open_logs;

	if (call->format == CTL_JSON)
		return output_json(
			"cairn.backup/1",
			json_pack("{s:s, s:s, s:I, s:O, s:O, s:b, s:o?}", "time", time, "cluster",
				  cluster, "keys", c->keys, "logs", c->logs, "hosted", c->hosted,
				  "settings", c->has_settings, "snapshot",
				  is_known ? json_boolean(file->end.label.is_snapshot) : NULL));
	output_note("the backup is complete and intact");
	printf("time      %s\ncluster   %s\nkeys      %" JSON_INTEGER_FORMAT "\n", time, cluster,
	       c->keys);
	print_names("logs", c->logs);
	print_names("hosted", c->hosted);
	printf("settings  %s\n", c->has_settings ? "included" : "none");
	return output_flush();
}

/* Another cluster's backup at the schedule's destination proves nothing about this one's. */
int backups_verify(const struct ctl_call *call)
{
	struct contents contents = { .logs = pool_keep(json_array()),
				     .hosted = pool_keep(json_array()) };
	struct backup_chain c = { .visit = note_record, .context = &contents };
	struct backup_request *request = backup_argument_request();
	const char *source;
	int fd = -1, rc = find_source(call, &source, &request->cluster);

	request->is_explicit |= request->cluster != 0;
	if (!rc && request->cluster != 0 &&
	    (rc = backup_argument_decrypt(source, &fd)) == CTL_EXIT_OK)
		close(fd);
	if (!rc)
		rc = backup_argument_open(&c, &source, 1, true);
	if (!rc && backup_argument_fetched()->is_broken)
		rc = output_fail(CTL_EXIT_FAILED, ERROR_BACKUP_DELTA_BROKEN,
				 "run cairnctl backups take",
				 "a file of the continuous backup is missing or damaged");
	if (!rc) {
		rc = backup_chain_check(&c);
		rc = rc ? backup_source_fail(&c, rc, output_feedback())
			: print_contents(call, backup_chain_newest(&c), &contents);
	}
	backup_chain_close(&c);
	return rc;
}
