/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cli/backup_source.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mgmt/backup/file/crypt.h"
#include "mgmt/backup/file/format.h"
#include "mgmt/backup/file/moment.h"
#include "mgmt/cli/backup_replay.h"
#include "mgmt/cli/output.h"
#include "mgmt/os/clock.h"
#include "replication/core/base.h"

#define FUTURE_MS 60000u /* a later --until probably has the wrong time zone */

static uint64_t target_cluster, only_cluster, until_ms = UINT64_MAX;
static bool has_until, is_broken;

void backup_source_set_cluster(uint64_t cluster)
{
	only_cluster = cluster;
	has_until = true;
}

bool backup_source_is_broken(void)
{
	return is_broken;
}

void backup_source_set_target(uint64_t cluster)
{
	target_cluster = cluster;
}

static bool has_copies(const char *directory)
{
	DIR *dir = opendir(directory);
	const struct dirent *e;
	bool found = false;

	while (dir && !found && (e = readdir(dir)))
		found = fnmatch(BACKUP_COPY_PATTERN, e->d_name, 0) == 0;
	if (dir)
		closedir(dir);
	return found;
}

bool backup_source_is_encrypted(const char *source)
{
	struct stat st;

	if (stat(source, &st) < 0)
		return backup_store_is_remote(source);
	if (!S_ISREG(st.st_mode))
		return S_ISDIR(st.st_mode) && has_copies(source);
	int fd = open(source, O_RDONLY | O_CLOEXEC);
	bool encrypted = fd >= 0 && backup_crypt_is_encrypted(fd);

	if (fd >= 0)
		close(fd);
	return encrypted;
}

static const char *source_of(const struct ctl_call *call)
{
	static const char *const options[] = { "from-backup", "for-backup", "backup" };

	for (size_t i = 0; i < sizeof(options) / sizeof(*options); i++)
		if (args_option(call, options[i]))
			return args_option(call, options[i]);
	return strstr(call->command->path, "backups ") && call->argument_count == 1
		       ? call->argument[0]
		       : NULL;
}

static bool is_future(void)
{
	return until_ms != UINT64_MAX && until_ms > clock_unix_ms() + FUTURE_MS;
}

static int fail_future(void)
{
	char time[BACKUP_MOMENT_BYTES];

	return output_fail(
		CTL_EXIT_USAGE, "CAIRN-0680", "add the date and the time zone, or use --until now",
		"--until is %s, which is in the future", backup_moment_text(until_ms, time));
}

int backup_source_read_until(const struct ctl_call *call)
{
	const char *text = args_option(call, "until"), *source = source_of(call);
	char time[BACKUP_MOMENT_BYTES];

	if (!text)
		return CTL_EXIT_OK;
	has_until = true;
	if (!backup_moment_parse(text, clock_unix_ms(), &until_ms))
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0680",
				   "write it like 2027-01-31T14:05:00Z, '2027-01-31 15:05 +01:00', "
				   "14:05 or '10 minutes ago'",
				   "--until '%s' is not a valid time, or needs a zone because "
				   "daylight saving time changes then",
				   text);
	/* An instant that a command has printed may stem from clocks that were ahead. */
	if (is_future() && strcmp(text, backup_moment_text(until_ms, time)) != 0)
		return fail_future();
	if (source ? backup_source_is_encrypted(source)
		   : strcmp(call->command->path, "backups verify") == 0)
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_USAGE, "CAIRN-0680",
			   "specify the destination of cairnctl backups schedule",
			   source ? "--until needs encrypted backups, but '%s' has none"
				  : "--until '%s' needs one source of backups",
			   source ? source : text);
}

/* The user may have meant a local file whose name contains a colon. */
static int fail_store(const struct backup_store *s)
{
	if (!s->is_unknown || !backup_store_is_remote(s->location))
		return backup_store_fail(s);
	return output_fail(CTL_EXIT_NOT_FOUND, "CAIRN-0433",
			   "check the name; for a remote, install rclone and run rclone config",
			   "'%s' is neither a file nor on a known remote: %s", s->location,
			   s->error);
}

static int fail_too_early(const struct backup_store *s)
{
	char time[BACKUP_MOMENT_BYTES];

	return output_fail(CTL_EXIT_NOT_FOUND, "CAIRN-0680",
			   "cairnctl backups list shows the restorable periods",
			   "'%s' has no backup as of %s or earlier", s->location,
			   backup_moment_text(until_ms, time));
}

/* Hides the copies that --until and the choice of a cluster or file rule out. */
static void restrict_copies(struct backup_copies *l, const struct backup_copy *named)
{
	const struct backup_copy *last = backup_copies_newest(l, only_cluster, until_ms / 1000);

	for (size_t i = 0; i < l->count; i++) {
		struct backup_copy *c = &l->all[i];

		if (last &&
		    !backup_copies_newest(l, c->cluster, last->time_s)) /* a later cluster */
			c->complete = false;
		if ((only_cluster && c->cluster != only_cluster) ||
		    (named && c->time_s != named->time_s))
			c->complete = false;
	}
}

/* Returns false if another cluster has stored a backup since the first one of this cluster. */
static bool is_only_writer(const struct backup_copies *l, const struct backup_copy *newest)
{
	for (size_t i = 0; i < l->count; i++)
		if (l->all[i].complete && l->all[i].cluster != newest->cluster &&
		    backup_copies_newest(l, newest->cluster, l->all[i].time_s))
			return false;
	return true;
}

/* The cluster before the newest backup's may still be uploading deltas. */
static int check_predecessor(struct backup_store *s, const struct backup_copy *newest,
			     const char *fix)
{
	const struct backup_copy *other = newest;
	char path[PATH_MAX];

	while (other && other->cluster == newest->cluster && other->time_s != 0)
		other = backup_copies_newest(&s->copies, 0, other->time_s - 1);
	if (!other)
		return CTL_EXIT_OK;
	if (!backup_store_list_deltas(s, other->cluster))
		return fail_store(s);
	for (size_t i = 0; i < s->deltas.count; i++)
		if (s->deltas.all[i].time_ms > newest->time_s * 1000)
			return output_fail(CTL_EXIT_USAGE, "CAIRN-0435", fix,
					   "two clusters were writing there, and '%s' has deltas "
					   "after the newest backup",
					   backup_store_path(s, other, path));
	return CTL_EXIT_OK;
}

static int choose_cluster(struct backup_store *s, uint64_t *ret_cluster)
{
	static const char fix[] =
		"specify a file from cairnctl backups list instead of the directory; --until adds "
		"its deltas";
	char path[PATH_MAX], other_path[PATH_MAX];
	const struct backup_copy *newest = backup_copies_newest(&s->copies, 0, UINT64_MAX);

	if (!newest)
		return output_fail(CTL_EXIT_NOT_FOUND, "CAIRN-0433",
				   "specify the destination that cairnctl backups wrote to",
				   "'%s' contains no complete backup", s->location);
	const struct backup_copy *other = backup_copies_alternative(&s->copies, newest);

	backup_store_path(s, newest, path);
	if (until_ms == UINT64_MAX && !only_cluster &&
	    newest->time_s > clock_unix_ms() / 1000 + BACKUP_COPY_SKEW_S)
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0435", fix,
				   "'%s' is dated in the future, and may not be the newest backup",
				   path);
	if (other &&
	    !(has_until && other->cluster == newest->cluster && is_only_writer(&s->copies, newest)))
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0435", fix,
				   "the newest backup is '%s', but '%s' %s", path,
				   backup_store_path(s, other, other_path),
				   other->keys > 2 * newest->keys
					   ? "has far more keys"
					   : "is from another cluster that ran at the same time");
	const struct backup_copy *own =
		backup_copies_newest(&s->copies, target_cluster, UINT64_MAX);

	if (own && own->cluster != newest->cluster)
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0435", fix,
				   "the newest backup, '%s', is from another cluster; this "
				   "cluster's newest is '%s'",
				   path, backup_store_path(s, own, other_path));
	*ret_cluster = newest->cluster;
	return check_predecessor(s, newest, fix);
}

static int fail_file(const char *path, int error)
{
	char reason[BACKUP_REASON_BYTES], fix[PATH_MAX + 96];

	backup_reason(&(struct backup_reader) { 0 }, error, reason);
	snprintf(fix, sizeof(fix),
		 "check that %s is the backup key, and that TMPDIR has space for the backup",
		 backup_crypt_key_path());
	return output_fail(CTL_EXIT_FAILED, "CAIRN-0941", error == -ENOPKG ? NULL : fix, "'%s': %s",
			   path, reason);
}

static int fetch_file(struct backup_store *s, const char *path, int *ret_fd)
{
	bool is_local = access(path, F_OK) == 0;
	int rc = CTL_EXIT_OK;

	if (access(backup_crypt_key_path(), R_OK) < 0) /* before a long download */
		return fail_file(path, -ENOKEY);
	int fd = is_local ? open(path, O_RDONLY | O_CLOEXEC) : backup_crypt_temporary();

	if (fd < 0)
		return fail_file(path, is_local ? -errno : fd);
	if (!is_local && !backup_store_get(s, path, fd))
		rc = fail_store(s);
	int plain = rc ? -1 : backup_crypt_decrypt(fd);

	close(fd);
	if (plain < 0)
		return rc ? rc : fail_file(path, plain);
	*ret_fd = plain;
	return CTL_EXIT_OK;
}

/* Only the file itself has the instant of a copy without an anchor. */
static int fetch_base(struct backup_replay *r, const struct backup_copy **ret_copy,
		      uint64_t *ret_ms)
{
	struct backup_store *s = r->store;
	const struct backup_copy *c;
	char path[PATH_MAX];

	while ((c = backup_deltas_base(&s->deltas, &s->copies, r->until_ms, ret_ms)) != NULL) {
		struct backup_end end = { 0 };
		uint64_t ms = 0;

		*ret_copy = c;
		output_note("using %s", backup_store_path(s, c, path));
		int rc = fetch_file(s, path, &r->fd);

		if (!rc &&
		    (!backup_read_end(r->fd, &end) || (*ret_ms = end.ended_ms) <= r->until_ms))
			return rc;
		s->copies.all[c - s->copies.all].complete = false;
		if (rc &&
		    (is_broken || !backup_deltas_base(&s->deltas, &s->copies, r->until_ms, &ms) ||
		     ms < *ret_ms))
			return rc;
		output_note(rc ? "warning: trying an earlier backup, whose deltas reach the same "
				 "instant"
			       : "that backup ended after the time of --until");
		if (rc)
			is_broken = true;
		else
			close(r->fd);
	}
	return fail_too_early(s);
}

static void warn_of_clocks(const struct backup_deltas *l, uint64_t last_ms)
{
	if (last_ms > clock_unix_ms() + FUTURE_MS)
		output_note(
			"warning: a delta is dated in the future, so this machine's clock or the "
			"cluster's is wrong");
	else if (backup_deltas_go_back(l))
		output_note("warning: the cluster's clocks were set back, so some dates are wrong");
	else if (last_ms != 0 && until_ms > last_ms + FUTURE_MS)
		output_note(
			"warning: --until is after the last recorded change, so it excludes "
			"nothing; check this machine's clock and time zone");
}

static int check_dates(struct backup_replay *r)
{
	struct backup_store *s = r->store;
	const struct backup_choice c = backup_deltas_choose(&s->deltas, until_ms);
	const struct backup_copy *newest =
		backup_copies_newest(&s->copies, s->deltas.cluster, until_ms / 1000);
	char earlier[BACKUP_MOMENT_BYTES], later[BACKUP_MOMENT_BYTES];
	uint64_t last_ms = 0;

	for (size_t i = 0; i < s->deltas.count; i++)
		last_ms = max_u64(last_ms, s->deltas.all[i].time_ms);
	if (newest && newest->time_s * 1000 > last_ms && !backup_deltas_anchor(&s->deltas, newest))
		return CTL_EXIT_OK; /* it follows all deltas */
	if (c.rival)
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0435",
				   "pass one of these dates to --until",
				   "the time is ambiguous, probably because the cluster's clocks "
				   "were set back: the state dated %s precedes the one dated %s",
				   backup_moment_text(c.rival->time_ms, earlier),
				   backup_moment_text(c.cut->time_ms, later));
	if (until_ms != UINT64_MAX)
		warn_of_clocks(&s->deltas, last_ms);
	if (c.cut) {
		backup_deltas_end_at(&s->deltas, &s->copies, *c.cut);
		r->until_ms = UINT64_MAX;
	}
	return CTL_EXIT_OK;
}

/* Otherwise the time between two histories would look like a time without writes. */
static void warn_of_interruption(const struct backup_deltas *l, const struct backup_delta *at)
{
	bool has_later = false;

	for (size_t i = 0; i < l->count; i++) {
		if (l->all[i].to > at->to && l->all[i].history == at->history)
			return;
		has_later |= l->all[i].to > at->to;
	}
	if (has_later && at->time_ms != until_ms)
		output_note(
			"warning: the continuous backup was interrupted after that instant; "
			"cairnctl backups list shows the restorable periods");
}

static int fetch_instant(struct backup_store *s, const struct backup_copy *named, int *ret_fd)
{
	struct backup_replay r = { s, .until_ms = until_ms };
	const struct backup_copy *base = NULL;
	char time[BACKUP_MOMENT_BYTES];
	uint64_t cluster = 0, ms = 0;

	if (!backup_store_list(s))
		return fail_store(s);
	restrict_copies(&s->copies, named);
	int rc = choose_cluster(s, &cluster);

	if (!rc)
		rc = backup_store_list_deltas(s, cluster) ? check_dates(&r) : fail_store(s);
	if (!rc)
		rc = fetch_base(&r, &base, &ms);
	if (!rc && (r.at = backup_deltas_anchor(&s->deltas, base)) != NULL)
		rc = backup_replay(&r);
	if (rc)
		return rc;
	ms = r.at ? r.at->time_ms : ms;
	if (is_future() && ms != until_ms)
		return fail_future();
	backup_moment_text(ms, time);
	if (r.applied != 0 && ms != until_ms &&
	    ms / 1000 > clock_unix_ms() / 1000 + BACKUP_COPY_SKEW_S)
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0435",
				   "correct this machine's clock, or pass that date to --until",
				   "the last delta is dated in the future, %s", time);
	if (!has_until && r.applied != 0 && base->keys > 2 * r.keys)
		return output_fail(
			CTL_EXIT_USAGE, "CAIRN-0435",
			"pass --until with a time before the keys were deleted, or --until now",
			"the latest state, of %s, has %" PRIu64
			" keys, but the last full backup has %" PRIu64,
			time, r.keys, base->keys);
	if (until_ms != UINT64_MAX && until_ms > ms)
		output_note("using the state as of %s, %.1f s before the requested time", time,
			    (double)(until_ms - ms) / 1000);
	else
		output_note("using the state as of %s", time);
	if (r.at)
		warn_of_interruption(&s->deltas, r.at);
	if (r.applied != 0)
		output_note("to resume or repeat with the same state, pass --until %s", time);
	is_broken |= r.is_broken;
	*ret_fd = r.fd;
	return CTL_EXIT_OK;
}

static int fetch(struct backup_store *s, int *ret_fd)
{
	static char directory[PATH_MAX];
	const char *name = s->location + strlen(s->location);
	struct backup_copy named;
	struct stat st;

	if (stat(s->location, &st) == 0 ? S_ISDIR(st.st_mode)
					: fnmatch("*.age", s->location, 0) != 0)
		return fetch_instant(s, NULL, ret_fd);
	if (!has_until)
		return fetch_file(s, s->location, ret_fd);
	while (name > s->location && !strchr("/:", name[-1]))
		name--;
	if (!backup_copy_parse(name, 0, &named))
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0680",
				   "specify the destination, or a path from cairnctl backups list",
				   "--until cannot start from '%s'", s->location);
	snprintf(directory, sizeof(directory), "%.*s", (int)(name - s->location), s->location);
	s->location = directory[0] ? directory : ".";
	only_cluster = named.cluster;
	return fetch_instant(s, &named, ret_fd);
}

int backup_source_decrypt(const char *source, int *ret_fd)
{
	static int plain = -1;
	struct backup_store s = { .location = source };
	int rc = plain < 0 ? fetch(&s, &plain) : CTL_EXIT_OK;

	backup_store_free(&s);
	if (rc)
		return rc;
	int fd = lseek(plain, 0, SEEK_SET) < 0 ? -1 : fcntl(plain, F_DUPFD_CLOEXEC, 0);

	if (fd < 0)
		return fail_file(source, -errno);
	*ret_fd = fd;
	return CTL_EXIT_OK;
}
