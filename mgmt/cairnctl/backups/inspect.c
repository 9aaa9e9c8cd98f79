/* SPDX-License-Identifier: Apache-2.0 */
/* `backups list` and `backups verify`, which read a destination from this machine. */
#include <inttypes.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "mgmt/backup/disposable_keys.h"
#include "mgmt/backup/restore_source.h"
#include "mgmt/cairnctl/backups/backups_priv.h"
#include "mgmt/cairnctl/context/context.h"
#include "mgmt/cairnctl/provision/pool.h"
#include "mgmt/cli/ask.h"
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

	return rc || backup_store_list(s) ? rc : backup_store_fail(s);
}

static int fail_empty(const struct backup_store *s, uint64_t cluster)
{
	return output_fail(CTL_EXIT_NOT_FOUND, "CAIRN-0433",
			   "check the destination in cairnctl backups status",
			   "'%s' contains no complete encrypted backup%s", s->location,
			   cluster ? " of this cluster" : "");
}

/* ---- list ------------------------------------------------------------------------------------ */

static int by_time(const void *left, const void *right)
{
	const struct backup_copy *a = left, *b = right;

	return (a->time_s > b->time_s) - (a->time_s < b->time_s);
}

static json_t *make_row(const struct ctl_call *call, const struct backup_store *s,
			const struct backup_copy *c)
{
	char path[PATH_MAX];

	backup_store_path(s, c, path);
	if (call->format == CTL_JSON)
		return json_pack("{s:s, s:s, s:I, s:I, s:b, s:o?}", "time", time_text(c->time_s),
				 "cluster", pool_text("%016" PRIx64, c->cluster), "keys",
				 (json_int_t)c->keys, "bytes", (json_int_t)c->bytes, "complete",
				 c->complete, "path", json_string(path));
	return json_pack("{s:s, s:I, s:b, s:o?}", "TIME", time_text(c->time_s), "KEYS",
			 (json_int_t)c->keys, "COMPLETE", c->complete, "PATH", json_string(path));
}

static int print_list(const struct ctl_call *call, struct backup_store *s)
{
	static const char *const columns[] = { "TIME", "KEYS", "COMPLETE", "PATH", NULL };
	json_t *rows = pool_keep(json_array());

	if (s->copies.count != 0)
		qsort(s->copies.all, s->copies.count, sizeof(*s->copies.all), by_time);
	for (size_t i = 0; i < s->copies.count; i++)
		json_array_append_new(rows, make_row(call, s, &s->copies.all[i]));
	if (call->format == CTL_JSON)
		return output_json("cairn.backup-list/1", json_pack("{s:O}", "backups", rows));
	output_rows(call->format, call->no_header, columns, rows);
	return output_flush();
}

int backups_list(const struct ctl_call *call)
{
	struct backup_store s = { 0 };
	uint64_t cluster = 0;
	int rc = list(call, &s, &cluster);

	if (!rc)
		rc = print_list(call, &s);
	if (!rc && !backup_copies_newest(&s.copies, cluster, UINT64_MAX))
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
	if (!rc)
		output_note("using %s", backup_store_path(&s, newest, path));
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
	if (!rc) {
		rc = backup_chain_check(&c);
		rc = rc ? restore_source_fail(&c, rc)
			: print_contents(call, &backup_chain_newest(&c)->head, &contents);
	}
	backup_chain_close(&c);
	return rc;
}
