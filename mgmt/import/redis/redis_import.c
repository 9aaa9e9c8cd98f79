/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/import/redis/redis_import.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>

#include "mgmt/cli/user.h"
#include "mgmt/common/error_id.h"
#include "mgmt/import/redis/rdb_server.h"
#include "mgmt/import/redis/redis_copy.h"
#include "mgmt/import/redis/redis_settings.h"
#include "mgmt/import/redis/redis_usage.h"
#include "mgmt/kv/kv_signal.h"
#include "mgmt/redis/data/call.h"
#include "replication/core/time_units.h"

#define SILENCE_NS (10 * NSEC_PER_SEC)

/* ---- options ---- */

static int reject(const struct ctl_call *call, const char *const *names, const char *reason)
{
	for (; *names; names++)
		if (args_option(call, *names))
			return output_fail(CTL_EXIT_USAGE, ERROR_ARGUMENTS_CONFLICT,
					   "see cairnctl help kv import",
					   "--%s %s; nothing was imported", *names, reason);
	return CTL_EXIT_OK;
}

#define NAMES(...) ((const char *const[]) { __VA_ARGS__, NULL })

int redis_import_reject_options(const struct ctl_call *call)
{
	return reject(call,
		      NAMES("data-only", "skipped", "db", "into-db", "prune", "keep-extra",
			    "cluster-node", "cacert", "server-name", "cert", "key"),
		      "needs a Redis URL or an RDB file");
}

static int check_options(const struct ctl_call *call, const struct redis_url *url, bool is_file)
{
	const char *name = args_option(call, "server-name");
	int rc = reject(
		call,
		NAMES("acked", "record", "drop-fields", "drop-ttl", "skip-leased", "redis-users"),
		"does not apply to an import from Redis");

	if (!rc && !is_file)
		rc = reject(call, NAMES("format"), "does not apply to a URL");
	if (!rc && !url->tls)
		rc = reject(call, NAMES("cacert", "server-name", "cert", "key"),
			    "needs a rediss:// URL");
	/* OpenSSL does not check an empty name, and treats a leading dot as a wildcard. */
	if (!rc && name && (name[0] == '\0' || name[0] == '.'))
		rc = output_fail(CTL_EXIT_USAGE, ERROR_VALUE_INVALID,
				 "specify the host name or address in the server's certificate",
				 "--server-name '%s' is not a host name", name);
	if (!rc && args_option(call, "prune"))
		rc = reject(call, NAMES("cluster-node", "dry-run"),
			    "cannot be combined with --prune");
	if (!rc && url->db != REDIS_URL_ALL_DATABASES)
		rc = reject(call, NAMES("db"), "cannot be combined with a database in the URL");
	else if (!rc && !args_option(call, "db"))
		rc = reject(call, NAMES("into-db"), "needs --db or a database in the URL");
	return rc;
}

static int read_options(struct redis_copy *c, const struct ctl_call *call)
{
	struct kv_pipe *pipe = &c->target.pipe;
	uint64_t db = c->link.url.db;
	int rc = args_number(call, "db", (struct ctl_range) { 0, INT32_MAX }, &db);

	c->link.url.db = (uint32_t)db;
	if (!rc)
		rc = args_number(call, "into-db", (struct ctl_range) { 0, CALL_DATABASES - 1 },
				 &db);
	c->into_db = (uint32_t)db;
	*pipe = (struct kv_pipe) { .window = KV_PIPE_WINDOW,
				   .retry_unknown = true,
				   .record_ns = KV_PIPE_PATIENCE_NS };
	if (!rc)
		rc = kv_pipe_options(pipe, call);
	pipe->silence_ns = args_option(call, "patience") ? pipe->record_ns : SILENCE_NS;
	c->link.timeout_ms = pipe->record_ns / NSEC_PER_MSEC;
	c->link.ca_file = args_option(call, "cacert");
	c->link.server_name = args_option(call, "server-name");
	c->link.cert_file = args_option(call, "cert");
	c->link.key_file = args_option(call, "key");
	c->info.cluster_node = args_option(call, "cluster-node") != NULL;
	c->dry_run = args_option(call, "dry-run") != NULL;
	c->prune = args_option(call, "prune") != NULL;
	return rc ? rc
		  : args_number(call, "prune", (struct ctl_range) { 0, INT64_MAX }, &c->prune_max);
}

static int receive_login(struct redis_login *login)
{
	uint32_t unused;

	/* A remote user's input always arrives on standard input. */
	if (user_open(REDIS_URL_LOGIN_INPUT, &unused) < 0 ||
	    fread(login, sizeof(*login), 1, stdin) != 1)
		return output_fail(CTL_EXIT_FAILED, ERROR_SOURCE_DENIED,
				   "check the SSH connection, and try again",
				   "the credentials for the source were not received");
	login->user[sizeof(login->user) - 1] = '\0';
	login->password[sizeof(login->password) - 1] = '\0';
	return CTL_EXIT_OK;
}

static int fail_list(const struct ctl_call *call)
{
	return output_fail(CTL_EXIT_FAILED, ERROR_IMPORT_LIST_UNWRITABLE,
			   "specify a writable file on a disk with free space",
			   "cannot write '%s': %s", args_option(call, "skipped"), strerror(errno));
}

static int prepare(struct redis_copy *c, const struct ctl_call *call, bool is_file)
{
	const char *list = args_option(call, "skipped");

	/* Loading an untrusted RDB file is not safe enough for a key that grants no shell. */
	if (call->by)
		return output_fail(
			CTL_EXIT_DENIED, ERROR_SSH_KEY_RESTRICTED,
			"run the import on your own machine, with --endpoints instead of --host",
			"this SSH key is not allowed to import from Redis");
	c->link.url.db = REDIS_URL_ALL_DATABASES;
	int rc = is_file ? CTL_EXIT_OK : redis_url_parse(call->argument[0], &c->link.url);

	if (!rc)
		rc = check_options(call, &c->link.url, is_file);
	if (!rc)
		rc = read_options(c, call);
	if (!rc && !is_file && user_is_remote())
		rc = receive_login(&c->link.url.login);
	if (!rc && !c->dry_run)
		rc = kv_pipe_connect(&c->target.pipe, call);
	if (rc || !list)
		return rc;
	c->skipped = user_append(list);
	return c->skipped ? CTL_EXIT_OK : fail_list(call);
}

/* ---- results ---- */

static void describe_source(const struct redis_copy *c, bool is_file)
{
	uint32_t only = c->link.url.db;
	struct redis_database db;
	uint64_t others = 0;
	int64_t expired;

	for (uint32_t from = 0; redis_info_database(&c->info, from, &db); from = db.number + 1)
		others += db.number == only ? 0 : db.keys;
	if (others && only != REDIS_URL_ALL_DATABASES)
		output_note("importing only database %u; other databases hold %" PRIu64 " keys",
			    only, others);
	if (redis_info_field(&c->info, "master_link_status").bytes)
		output_note("warning: the source is a replica and may lag behind its primary");
	if (is_file &&
	    text_integer(redis_info_field(&c->info, "rdb_last_load_keys_expired"), &expired) &&
	    expired > 0)
		output_note("%" PRId64 " keys in the file have expired by this machine's clock",
			    expired);
}

/* Returns the number of settings that applications depend on, and that the gateway lacks. */
static uint32_t describe_settings(struct redis_copy *c)
{
	struct redis_settings s = redis_settings_review(&c->link, &c->info);

	if (s.maxmemory != 0)
		output_note("not copied: maxmemory %" PRIu64
			    "; set it with cairnctl redis config set",
			    s.maxmemory);
	if (s.policy[0])
		output_note("not copied: maxmemory-policy '%s'; only a hosted database evicts keys",
			    s.policy);
	if (s.events[0])
		output_note(
			"not copied: notify-keyspace-events '%s'; only a hosted database sends "
			"them",
			s.events);
	return (s.policy[0] != 0) + (s.events[0] != 0);
}

static void set_count(json_t *o, const char *name, uint64_t count)
{
	json_object_set_new(o, name, json_integer((json_int_t)count));
}

static int report(const struct ctl_call *call, const struct redis_copy *c, bool complete)
{
	static const char *const copy_columns[] = { "keys",    "copied",   "unchanged", "expired",
						    "skipped", "verified", "different", "extra",
						    "pruned",  "seconds",  NULL };
	static const char *const dry_columns[] = { "keys",	  "importable", "bytes",
						   "unsupported", "too_large",	"field_ttl",
						   "high_db",	  "denied",	NULL };
	const struct redis_counts *n = &c->counts;
	double seconds =
		(double)max_i64(redis_entry_now_ms() - c->target.started_ms, 1) / MSEC_PER_SEC;
	json_t *o = json_pack("{s:b, s:b, s:f}", "dry_run", c->dry_run, "complete", complete,
			      "seconds", seconds);

	set_count(o, "per_second", (uint64_t)((double)n->keys / seconds));
	set_count(o, "keys", n->keys);
	set_count(o, "bytes", n->bytes);
	set_count(o, c->dry_run ? "importable" : "copied", n->copied);
	set_count(o, "unchanged", n->unchanged);
	set_count(o, "expired", n->expired);
	set_count(o, "unknown", n->unknown);
	set_count(o, "failed", n->failed);
	set_count(o, "skipped", n->skipped);
	set_count(o, "unsupported", n->skipped_for[REDIS_UNSUPPORTED]);
	set_count(o, "too_large", n->skipped_for[REDIS_TOO_LARGE]);
	set_count(o, "field_ttl", n->skipped_for[REDIS_FIELD_TTL]);
	set_count(o, "high_db", n->skipped_for[REDIS_DATABASE]);
	set_count(o, "denied", n->skipped_for[REDIS_DENIED]);
	set_count(o, "verified", n->verified);
	set_count(o, "different", n->different);
	set_count(o, "extra", n->extra);
	set_count(o, "pruned", n->pruned);
	set_count(o, "unlisted", n->unlisted);
	set_count(o, "unchecked", n->unchecked);
	if (call->format == CTL_JSON)
		return output_json("cairn.import-redis/1", o);
	json_t *rows = json_pack("[o]", o);

	return output_table(call, c->dry_run ? dry_columns : copy_columns, rows);
}

static int fail_interrupted(void)
{
	return output_fail(CTL_EXIT_FAILED, ERROR_INTERRUPTED, "run the import again",
			   "interrupted by a signal; the import is incomplete");
}

static int fail_incomplete(const struct redis_copy *c)
{
	enum cairn_status failure = c->target.failure;
	int rc = c->link.rc ? c->link.rc : c->target.rc;

	if (failure == CAIRN_NO_SPACE)
		rc = output_fail(CTL_EXIT_FAILED, ERROR_NO_SPACE,
				 "run cairnctl health to see which, add capacity and import again",
				 "a node's store or log is nearly full; the import is incomplete");
	if (c->counts.unknown)
		return output_fail(CTL_EXIT_UNKNOWN, ERROR_OUTCOME_UNKNOWN,
				   "check cairnctl health, then import again",
				   "the import is incomplete, and %" PRIu64
				   " keys may or may not have been stored",
				   c->counts.unknown);
	if (kv_signal_caught())
		return fail_interrupted();
	if (!rc)
		rc = output_fail(kv_exit(failure), ERROR_IMPORT_INCOMPLETE,
				 kv_fix(failure, "check cairnctl health, then import again"),
				 "the import is incomplete: %s", kv_reason_of(failure).text);
	/* The more specific exit codes imply that nothing was changed. */
	return !c->dry_run && c->counts.copied + c->counts.pruned > 0 ? CTL_EXIT_FAILED : rc;
}

static int verdict(const struct ctl_call *call, const struct redis_copy *c)
{
	const struct redis_counts *n = &c->counts;
	uint64_t excused = args_option(call, "skip-large") ? n->skipped_for[REDIS_TOO_LARGE] : 0;
	int rc = CTL_EXIT_OK;

	if (n->extra && !args_option(call, "keep-extra"))
		rc = output_fail(
			CTL_EXIT_WARNINGS, ERROR_IMPORT_DIFFERS,
			"delete them, for example with --prune, if they remain from an earlier "
			"import; if they belong to other applications, pass --keep-extra",
			"the copy is complete, but %" PRIu64 " keys exist only in the cluster",
			n->extra);
	if (n->unchecked)
		output_note("warning: %" PRIu64
			    " keys in the cluster were not checked; they come from other sources "
			    "or remain from an earlier import",
			    n->unchecked);
	if (n->unlisted)
		rc = output_fail(
			CTL_EXIT_WARNINGS, ERROR_SOURCE_CHANGING,
			"import from a primary that is not paused, as a user who can list every "
			"key",
			"SCAN did not return %" PRIu64
			" of the source's keys; unless they have expired, the copy is incomplete",
			n->unlisted);
	if (n->skipped > excused)
		rc = output_fail(CTL_EXIT_FAILED, ERROR_KEYS_SKIPPED,
				 "convert or delete the listed keys, or load the data into a "
				 "hosted database with cairnctl hosted create --from",
				 "%" PRIu64 " keys %s skipped", n->skipped,
				 c->dry_run ? "would be" : "were");
	if (n->different)
		rc = output_fail(CTL_EXIT_CONFLICT, ERROR_IMPORT_DIFFERS,
				 "stop the clients that write to either side, then import again",
				 "verification found %" PRIu64
				 " keys that differ between the source and the cluster",
				 n->different);
	return rc;
}

static int run(struct redis_copy *c, const struct ctl_call *call, const struct kv_reader *rdb)
{
	struct rdb_server server = { 0 };
	uint32_t lacking = 0;
	bool complete = false;

	signal(SIGPIPE, SIG_IGN);
	kv_signal_catch();
	int rc =
		rdb ? rdb_server_start(&server, call->argument[0], rdb, &c->link.url) : CTL_EXIT_OK;

	if (!rc && !(redis_link_open(&c->link) && redis_info_refresh(&c->info, &c->link)))
		rc = c->link.rc;
	if (!rc) {
		describe_source(c, rdb != NULL);
		if (!rdb)
			lacking = describe_settings(c) + redis_usage_review(&c->link);
		complete = redis_copy_run(c);
	}
	redis_link_close(&c->link);
	free(c->info.text);
	if (rdb)
		rdb_server_stop(&server);
	if (rc)
		return kv_signal_caught() ? fail_interrupted() : rc;
	rc = report(call, c, complete);
	int code = complete ? verdict(call, c) : fail_incomplete(c);

	if (complete && c->dry_run && lacking != 0 && !args_option(call, "data-only"))
		code = output_fail(
			CTL_EXIT_FAILED, ERROR_SOURCE_NEEDS_MORE,
			"use cairnctl hosted create --from; if no application needs them, "
			"pass --data-only",
			"the source uses %u commands or settings that the gateway lacks", lacking);
	return code ? code : rc;
}

int redis_import(const struct ctl_call *call, const struct kv_reader *rdb)
{
	struct redis_copy c = { 0 };
	int rc = prepare(&c, call, rdb != NULL);

	if (!rc)
		rc = run(&c, call, rdb);
	cairn_close(c.target.pipe.target.client);
	if (!c.skipped)
		return rc;
	bool broken = ferror(c.skipped);
	int list_rc = fclose(c.skipped) != 0 || broken ? fail_list(call) : CTL_EXIT_OK;

	return rc ? rc : list_rc;
}
