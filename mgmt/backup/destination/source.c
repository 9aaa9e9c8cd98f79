/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/destination/source.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "dataplane/client/core/watch/watch_cut.h"
#include "mgmt/backup/destination/moment.h"
#include "mgmt/backup/destination/replay.h"
#include "mgmt/backup/file/crypt.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/quote.h"
#include "replication/core/time_units.h"

#define KEPT_PATTERN  "*Z.kept" /* the stored name of the last backup before a loss of keys */
#define TIME(ms)      backup_moment_text(ms, (char[BACKUP_MOMENT_BYTES]) { 0 })
#define PATH(f, file) backup_store_path(&(f)->store, (file)->name, (char[PATH_MAX]) { 0 })

struct fetch {
	struct backup_store store;
	struct backup_request request;
	struct backup_plan plan;
	struct backup_replay replay;
	const char *base; /* the name of the full backup that the replay has, or NULL */
	int error;	  /* why the first unreadable full backup is so, or 0 */
	struct feedback *feedback;
};

static bool has_copies(const char *directory)
{
	DIR *dir = opendir(directory);
	const struct dirent *e;
	bool found = false;

	while (dir && !found && (e = readdir(dir)))
		found = fnmatch(BACKUP_FULL_PATTERN, e->d_name, 0) == 0;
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

int backup_source_parse_time(const char *text, struct backup_request *r, struct feedback *o)
{
	r->is_explicit = text != NULL;
	r->until_ms = BACKUP_LATEST;
	if (!text || backup_moment_parse(text, r->now_ms, &r->until_ms))
		return CTL_EXIT_OK;
	return feedback_fail(
		o, CTL_EXIT_USAGE, ERROR_RESTORE_TIME_INVALID,
		"write it like 2027-01-31T14:05:00Z, '2027-01-31 15:05 +01:00', 14:05 or "
		"'10 minutes ago'",
		"--until '%s' is not a valid time, or needs a zone because daylight "
		"saving time changes then",
		text);
}

/* ---- refusals -------------------------------------------------------------------------------- */

static int fail_file(struct feedback *o, const char *path, int error, const char *alternative)
{
	char reason[BACKUP_REASON_BYTES], fix[PATH_MAX + 256];

	backup_reason(&(struct backup_reader) { 0 }, error, reason);
	snprintf(fix, sizeof(fix),
		 "check that %s is the backup key, and that TMPDIR has space for the backup%s%s",
		 backup_crypt_key_path(),
		 alternative ? ". To accept the loss of all later writes, pass --until " : "",
		 alternative ? alternative : "");
	return feedback_fail(o, CTL_EXIT_FAILED, ERROR_BACKUP_ENCRYPTION,
			     error == -ENOPKG ? NULL : fix, "'%s': %s", path, reason);
}

static int fail_unreadable(struct fetch *f)
{
	const struct backup_file *file = f->plan.wanted, *state = f->plan.state;

	while (!file->is_unreadable)
		file--;
	return fail_file(f->feedback, PATH(f, file),
			 file->kind == BACKUP_FULL ? f->error : -EKEYREJECTED,
			 state ? TIME(state->time_ms) : NULL);
}

static const struct backup_file *full_of(const struct fetch *f, const struct backup_file *state)
{
	const struct backup_catalog *c = &f->store.catalog;

	return backup_catalog_last(
		&(struct backup_catalog) { c->files, .count = (size_t)(state - c->files) + 1 },
		state->cluster);
}

static int fail_choice(struct fetch *f, const char *reason)
{
	const struct backup_file *wanted = full_of(f, f->plan.wanted),
				 *rival = full_of(f, f->plan.rival);
	char fix[FEEDBACK_TEXT_BYTES];

	if (f->plan.verdict == BACKUP_SHRUNK)
		snprintf(fix, sizeof(fix),
			 "specify the file to restore without --until, or pass --until with a time "
			 "before the loss; cairnctl events lists bulk deletions");
	else
		snprintf(fix, sizeof(fix),
			 "specify one of these files instead of the directory, with --until %s",
			 f->request.until_ms == BACKUP_LATEST ? "now" : TIME(f->request.until_ms));
	return feedback_fail(f->feedback, CTL_EXIT_USAGE, ERROR_BACKUP_CHAIN_BROKEN, fix,
			     "the newest backup is '%s', but '%s' %s", PATH(f, wanted),
			     PATH(f, rival), reason);
}

static int refuse(struct fetch *f)
{
	const struct backup_plan *p = &f->plan;
	struct feedback *o = f->feedback;

	switch (p->verdict) {
	case BACKUP_EMPTY:
		return feedback_fail(o, CTL_EXIT_NOT_FOUND, ERROR_BACKUP_INVALID,
				     "specify the destination that cairnctl backups wrote to",
				     "'%s' contains no complete backup%s", f->store.location,
				     f->request.cluster ? " of this cluster" : "");
	case BACKUP_TOO_EARLY:
		return feedback_fail(o, CTL_EXIT_NOT_FOUND, ERROR_RESTORE_TIME_INVALID,
				     "cairnctl backups list shows the restorable periods",
				     "'%s' has no backup as of %s or earlier", f->store.location,
				     TIME(f->request.until_ms));
	case BACKUP_IN_FUTURE:
		return feedback_fail(o, CTL_EXIT_USAGE, ERROR_RESTORE_TIME_INVALID,
				     "add the date and the time zone, or use --until now",
				     "--until is %s, which is in the future",
				     TIME(f->request.until_ms));
	case BACKUP_AMBIGUOUS:
		return feedback_fail(
			o, CTL_EXIT_USAGE, ERROR_BACKUP_CHAIN_BROKEN,
			"pass one of these dates to --until",
			"the time is ambiguous, because the cluster's clocks were wrong: it "
			"may mean the state dated %s or the one dated %s",
			TIME((p->rival < p->wanted ? p->rival : p->wanted)->time_ms),
			TIME((p->rival < p->wanted ? p->wanted : p->rival)->time_ms));
	case BACKUP_CONCURRENT:
		return fail_choice(f, "is from another cluster that ran at the same time");
	case BACKUP_FOREIGN:
		return fail_choice(f, "is the newest of this cluster");
	case BACKUP_SHRUNK:
		return fail_choice(f, "has far more keys");
	case BACKUP_UNREADABLE:
		return fail_unreadable(f);
	case BACKUP_PLANNED:
		break;
	}
	return CTL_EXIT_OK;
}

/* ---- following a plan ------------------------------------------------------------------------ */

/* Before labels, a record gave the number of the cut. */
static int read_label(int fd, struct backup_end *ret_end)
{
	struct backup_reader r = { 0 };
	struct backup_record record;
	uint64_t cut = 0;

	if (backup_read_end(fd, ret_end) && ret_end->label.exists)
		return 0;
	int rc = lseek(fd, 0, SEEK_SET) < 0 ? -errno : backup_open(&r, fd);

	while (rc >= 0 && (rc = backup_next(&r, &record)) == 1)
		if (hidden_match(record.key, record.key_bytes, WATCH_CUT_COUNTER) ==
		    record.key_bytes)
			cut = record.version;
	*ret_end = r.end;
	ret_end->label = (struct backup_label) { .cut = cut, .is_snapshot = cut != 0 };
	backup_reader_free(&r);
	return rc;
}

/* The contents override the name, because legacy backups of the same second share their anchors. */
static void learn(struct backup_file *base, const struct backup_end *end)
{
	base->is_opened = true;
	base->cut = end->label.cut;
	base->is_snapshot = end->label.is_snapshot;
	if (!base->is_legacy)
		return;
	base->time_ms = end->ended_ms;
	if (!base->is_snapshot || (end->label.exists && end->label.history == 0))
		base->history = 0;
}

/* Once a key has failed, trying the start of a file spares a download in vain. */
static int open_base(struct fetch *f, struct backup_file *base)
{
	int sealed = -1, plain = -EKEYREJECTED, rc = CTL_EXIT_OK;
	struct backup_end end;
	bool fits = true;

	if (f->error == -EKEYREJECTED &&
	    !(rc = backup_store_open(&f->store, PATH(f, base), BACKUP_CRYPT_PROBE_BYTES,
				     &sealed))) {
		fits = backup_crypt_probe(sealed);
		close(sealed);
	}
	if (!rc && fits && !(rc = backup_store_open(&f->store, PATH(f, base), 0, &sealed))) {
		feedback_note(f->feedback, "using %s", PATH(f, base));
		plain = backup_crypt_decrypt(sealed);
		close(sealed);
	}
	if (rc || (plain < 0 && plain != -EKEYREJECTED && plain != -EUCLEAN))
		return rc ? rc : fail_file(f->feedback, PATH(f, base), plain, NULL);
	int error = plain < 0 ? plain : read_label(plain, &end);

	if (error) {
		f->error = f->error ? f->error : error;
		base->is_unreadable = true;
		if (plain >= 0)
			close(plain);
		return CTL_EXIT_OK;
	}
	learn(base, &end);
	backup_merge_close(&f->replay.changes);
	if (f->base)
		close(f->replay.fd);
	f->replay = (struct backup_replay) { &f->store, plain, .at = *base };
	f->base = base->name;
	return CTL_EXIT_OK;
}

/* Returns the replay's position in the catalogue if it is on the plan's way, or else NULL. */
static const struct backup_file *find_position(const struct fetch *f)
{
	const struct backup_file *at = f->plan.base->name == f->base ? f->plan.base : NULL;

	while (at && at->name != f->replay.at.name)
		at = backup_plan_next(&f->plan, at);
	return at;
}

/*
 * Each file that turns out to differ from its name changes the plan. Even if the wanted state is
 * unreadable, this finds the last readable one, so that the advice to restore that is true.
 */
static int follow_plan(struct fetch *f)
{
	struct backup_catalog *c = &f->store.catalog;
	int rc = CTL_EXIT_OK;

	c->restored_ms = f->request.until_ms;
	while (!rc) {
		backup_catalog_sort(c);
		f->plan = backup_plan_make(c, &f->request);
		if (!f->plan.state ||
		    (f->plan.verdict != BACKUP_PLANNED && f->plan.verdict != BACKUP_UNREADABLE))
			break;
		const struct backup_file *at = find_position(f);

		if (at == f->plan.state)
			break;
		rc = at ? backup_replay_apply(&f->replay, &f->plan, at)
			: open_base(f, c->files + (f->plan.base - c->files));
	}
	rc = rc ? rc : refuse(f);
	return rc ? rc : backup_replay_finish(&f->replay);
}

static void warn_of_dates(const struct fetch *f)
{
	const struct backup_request *r = &f->request;
	const struct backup_file *state = f->plan.state, *last = state;

	for (const struct backup_file *o = state;
	     o < f->store.catalog.files + f->store.catalog.count; o++)
		last = o->cluster == state->cluster && o->kind != BACKUP_ANCHOR ? o : last;
	if (last->time_ms > r->now_ms + BACKUP_FUTURE_MS)
		feedback_warn(f->feedback,
			      "the latest state is dated in the future, so this machine's clock or "
			      "the cluster's is wrong");
	else if (f->plan.has_wrong_dates)
		feedback_warn(f->feedback,
			      "the cluster's clocks were set back, so some dates are wrong");
	else if (last == state && state->history != 0 && r->until_ms != BACKUP_LATEST &&
		 r->until_ms > state->time_ms + BACKUP_FUTURE_MS)
		feedback_warn(f->feedback,
			      "--until is after the last recorded change, so it excludes nothing; "
			      "check this machine's clock and time zone");
	if (state->time_ms > r->until_ms)
		feedback_warn(f->feedback,
			      "that backup started at the requested time, and has later writes");
}

static int fail_loss(const struct fetch *f, const char *id, const char *reason, const char *name)
{
	char fix[256];

	snprintf(fix, sizeof(fix),
		 "take a new backup if the cluster is running; to accept this state, pass --until "
		 "%s",
		 TIME(f->plan.state->time_ms));
	return feedback_fail(f->feedback, CTL_EXIT_FAILED, id, fix, "'%s' %s", name, reason);
}

/* A last delta that is incomplete is still being uploaded, or was when the cluster stopped. */
static bool awaits_upload(const struct backup_plan *p)
{
	return p->unused && !p->is_broken && p->unused->kind == BACKUP_DELTA &&
	       p->unused->history == p->state->history;
}

static int check_exports(const struct fetch *f)
{
	struct backup_chain exports = { 0 };
	int rc = CTL_EXIT_OK;

	if (backup_chain_open(&exports, &f->store.location, 1, -1) == 0 &&
	    backup_chain_newest(&exports)->end.ended_ms > f->plan.state->time_ms &&
	    backup_chain_newest(&exports)->end.ended_ms <= f->request.until_ms)
		rc = fail_loss(f, ERROR_BACKUP_CHAIN_BROKEN,
			       "is a later, unencrypted export; specify that file to restore it",
			       backup_chain_newest(&exports)->path);
	backup_chain_close(&exports);
	return rc;
}

/* Fails if the state is less than the destination should hold, unless the user has named it. */
static int check_state(const struct fetch *f, bool has_named_base)
{
	const struct backup_plan *p = &f->plan;

	if (p->is_exact)
		return CTL_EXIT_OK;
	if (p->is_broken || (p->unused && !awaits_upload(p) && !has_named_base))
		return fail_loss(f, ERROR_BACKUP_DELTA_BROKEN,
				 p->unused->is_complete
					 ? "and all later writes cannot be restored, because an "
					   "earlier file is missing, incomplete or damaged"
					 : "is incomplete or damaged, so its writes and all later "
					   "ones cannot be restored",
				 PATH(f, p->unused));
	if (has_named_base)
		return CTL_EXIT_OK;
	if (backup_file_is_no_snapshot(p->state))
		return fail_loss(f, ERROR_BACKUP_NO_SNAPSHOT, BACKUP_NO_SNAPSHOT,
				 PATH(f, p->state));
	return check_exports(f);
}

static void warn_of_files(const struct fetch *f)
{
	const struct backup_plan *p = &f->plan;

	if (f->error)
		feedback_warn(f->feedback,
			      "a later full backup is unreadable, but an earlier one and its "
			      "deltas reach the same instant");
	if (awaits_upload(p))
		feedback_note(f->feedback, "the upload of the next delta has not finished");
	else if (p->unused)
		feedback_warn(f->feedback,
			      "the later file '%s' does not continue the specified backup",
			      p->unused->name);
	else if (p->is_interrupted)
		feedback_warn(f->feedback,
			      "the continuous backup was interrupted after that instant; cairnctl "
			      "backups list shows the restorable periods");
	if (f->store.stranger[0])
		feedback_warn(f->feedback,
			      "'%s' is not used, because it was renamed; specify it to restore it",
			      f->store.stranger);
}

static int conclude(struct fetch *f, struct backup_fetched *ret)
{
	const struct backup_file *state = f->plan.state, *base = f->plan.base;
	uint64_t until_ms = f->request.until_ms, ms = state->time_ms;
	bool has_shrunk = state != base && base->keys > 2 * f->replay.keys;

	if (has_shrunk && !f->request.is_explicit)
		return feedback_fail(f->feedback, CTL_EXIT_USAGE, ERROR_BACKUP_CHAIN_BROKEN,
				     "pass --until with a time before the keys were deleted, or "
				     "--until now; cairnctl events lists bulk deletions",
				     "the latest state, of %s, has %" PRIu64
				     " keys, but the last full backup has %" PRIu64,
				     TIME(ms), f->replay.keys, base->keys);
	if (until_ms != BACKUP_LATEST && until_ms > ms)
		feedback_note(f->feedback,
			      "using the state as of %s, %.1f s before the requested time",
			      TIME(ms), (double)(until_ms - ms) / MSEC_PER_SEC);
	else
		feedback_note(f->feedback, "using the state as of %s", TIME(ms));
	if (has_shrunk)
		feedback_warn(f->feedback,
			      "that state has %" PRIu64 " keys, but its full backup has %" PRIu64,
			      f->replay.keys, base->keys);
	warn_of_dates(f);
	warn_of_files(f);
	if (state != base)
		feedback_note(f->feedback,
			      "to resume or repeat with the same state, pass --until %s", TIME(ms));
	*ret = (struct backup_fetched) { f->replay.fd,
					 backup_plan_time_ms(&f->store.catalog, state),
					 f->plan.is_broken || f->error };
	for (size_t i = 0; i < f->store.catalog.count; i++)
		ret->is_broken |= f->store.catalog.files[i].is_opened &&
				  !f->store.catalog.files[i].is_complete;
	f->base = NULL;
	return CTL_EXIT_OK;
}

/* ---- sources --------------------------------------------------------------------------------- */

/* `named` is the only full backup that may be used, or NULL. */
static int fetch_state(struct fetch *f, const char *named, struct backup_fetched *ret)
{
	struct backup_catalog *c = &f->store.catalog;
	int rc = backup_store_list_all(&f->store);

	for (size_t i = c->count; named && i-- > 0;) {
		if (c->files[i].kind != BACKUP_FULL || strcmp(c->files[i].name, named) == 0)
			continue;
		free((void *)(uintptr_t)c->files[i].name);
		c->files[i] = c->files[--c->count];
	}
	if (!rc)
		rc = follow_plan(f);
	if (!rc)
		rc = check_state(f, named != NULL);
	return rc ? rc : conclude(f, ret);
}

static int fetch_file(struct fetch *f, struct backup_fetched *ret)
{
	int sealed, rc = backup_store_open(&f->store, f->store.location, 0, &sealed);

	if (rc)
		return rc;
	int plain = backup_crypt_decrypt(sealed);

	close(sealed);
	if (plain < 0)
		return fail_file(f->feedback, f->store.location, plain, NULL);
	*ret = (struct backup_fetched) { .fd = plain };
	return CTL_EXIT_OK;
}

/* The file itself is all that the user asked for, so a failed listing is not an error. */
static void warn_of_later_state(const char *directory, const struct backup_file *named,
				struct feedback *o)
{
	struct feedback ignored = { 0 };
	struct backup_store s = { directory, .feedback = &ignored };
	const struct backup_file *later = NULL;
	size_t last = SIZE_MAX;
	bool follows = false;
	int rc = backup_store_list(&s);

	for (size_t i = 0; i < s.segment_count; i++)
		if (s.segments[i].cluster == named->cluster &&
		    s.segments[i].history == named->history)
			last = i;
	if (!rc && last != SIZE_MAX) {
		s.segments[last].is_wanted = true;
		(void)backup_store_list_deltas(&s);
	}
	for (size_t i = 0; i < s.catalog.count; i++) {
		const struct backup_file *f = &s.catalog.files[i];

		if (follows && f->cluster == named->cluster && f->kind != BACKUP_ANCHOR)
			later = f;
		follows |= strcmp(f->name, named->name) == 0;
	}
	if (later)
		feedback_warn(o,
			      "this file is not the latest state; to include the later writes, up "
			      "to %s, specify '%s' instead",
			      TIME(later->time_ms), directory);
	backup_store_free(&s);
}

static int fetch(struct fetch *f, char directory[PATH_MAX], struct backup_fetched *ret)
{
	const char *source = f->store.location, *name = source + strlen(source);
	struct backup_file named;
	struct stat st;
	bool exists = stat(source, &st) == 0;

	/* The user may have meant a local file whose name contains a colon. */
	if (!exists && !backup_store_is_known(&f->store))
		return feedback_fail(
			f->feedback, CTL_EXIT_NOT_FOUND, ERROR_BACKUP_INVALID,
			"check the name; for a remote, install rclone and run rclone config",
			"'%s' is neither a file nor on a known remote", source);
	if (exists ? S_ISDIR(st.st_mode) : fnmatch("*.age", source, 0) != 0)
		return fetch_state(f, NULL, ret);
	if (!exists && access(backup_crypt_key_path(), R_OK) < 0) /* before a long download */
		return fail_file(f->feedback, source, -ENOKEY, NULL);
	while (name > source && name[-1] != '/' && (exists || name[-1] != ':'))
		name--;
	bool has_own_name = backup_file_parse(name, 0, &named);

	snprintf(directory, PATH_MAX, "%.*s", (int)(name - source), source);
	if (!f->request.is_explicit && has_own_name)
		warn_of_later_state(directory[0] ? directory : ".", &named, f->feedback);
	if (!f->request.is_explicit)
		return fetch_file(f, ret);
	if (!has_own_name)
		return feedback_fail(
			f->feedback, CTL_EXIT_USAGE, ERROR_RESTORE_TIME_INVALID,
			"specify the destination, or a path from cairnctl backups list",
			"--until cannot start from '%s'", source);
	f->store.location = directory[0] ? directory : ".";
	f->request.cluster = named.cluster;
	return fetch_state(f, name, ret);
}

int backup_source_fetch(const char *source, const struct backup_request *request,
			struct backup_fetched *ret, struct feedback *o)
{
	struct fetch f = { { source, .feedback = o }, *request, .feedback = o };
	char directory[PATH_MAX];
	int rc = fetch(&f, directory, ret);

	if (backup_crypt_key_is_damaged())
		feedback_warn(o, "the backup key %s " BACKUP_CRYPT_DAMAGED_KEY,
			      backup_crypt_key_path());
	if (!rc)
		lseek(ret->fd, 0, SEEK_SET);
	if (f.base)
		close(f.replay.fd);
	backup_merge_close(&f.replay.changes);
	backup_store_free(&f.store);
	return rc;
}

int backup_source_fail(const struct backup_chain *c, int error, struct feedback *o)
{
	const char *fix =
		"put the full backup and its incremental backups in one directory and "
		"specify the newest; cairnutil inspect FILE shows a file's base";
	char text[BACKUP_CHAIN_REASON_BYTES];

	if (error == -ENOTUNIQ)
		fix = "specify only the backup to restore";
	else if (error == -ESPIPE)
		fix = "merge the chain into one file with cairnutil join TO FILE";
	backup_chain_reason(c, error, text);
	if (error == -ENOLINK || error == -ENOTUNIQ || error == -ESPIPE)
		return feedback_fail(o, CTL_EXIT_USAGE, ERROR_BACKUP_CHAIN_BROKEN, fix, "%s", text);
	return feedback_fail(
		o, error == -ENOENT ? CTL_EXIT_NOT_FOUND : CTL_EXIT_FAILED, ERROR_BACKUP_INVALID,
		"use a different backup; check it with cairnctl backups verify FILE", "%s", text);
}

/* Fails if the newest usable backup of a directory is less than the directory should hold. */
static int check_directory(const struct backup_chain *c, struct feedback *o)
{
	const struct backup_link *newest = backup_chain_newest(c);
	char fix[FEEDBACK_TEXT_BYTES + 64];

	snprintf(fix, sizeof(fix), "to accept that, specify %s instead of the directory",
		 QUOTE_WORD(newest->path));
	if (c->skipped[0] && c->skipped_ms >= newest->head.begun_ms)
		return feedback_fail(o, CTL_EXIT_FAILED, ERROR_BACKUP_DELTA_BROKEN, fix,
				     "'%s' may have later writes, but is truncated, encrypted or "
				     "from a newer release",
				     c->skipped);
	if (newest->end.label.exists && !newest->end.label.is_snapshot)
		return feedback_fail(o, CTL_EXIT_FAILED, ERROR_BACKUP_NO_SNAPSHOT, fix,
				     "the newest backup " BACKUP_NO_SNAPSHOT);
	return CTL_EXIT_OK;
}

static uint64_t key_count(const struct backup_link *link)
{
	uint64_t records = link->end.values + link->end.unchanged;

	return records - min_u64(records, link->end.corrected);
}

/*
 * For a chain opened from a directory, returns a much larger backup there which suggests that the
 * newest one was taken after the data had been lost, or NULL.
 */
static const char *find_before_loss(const struct backup_chain *c)
{
	const struct backup_link *newest = backup_chain_newest(c), *found = NULL;

	for (uint32_t i = 0; c->directory && i < c->link_count; i++) {
		const struct backup_link *link = &c->link[i];
		bool is_suspect = fnmatch(KEPT_PATTERN, link->path, 0) == 0 ||
				  link->head.cluster != newest->head.cluster ||
				  key_count(newest) == 0;

		if (is_suspect && key_count(link) > 2 * key_count(newest) &&
		    (!found || link->head.begun_ms > found->head.begun_ms))
			found = link;
	}
	return found ? found->path : NULL;
}

int backup_source_open(struct backup_chain *c, const char *const *names, uint32_t count, int fd,
		       bool accepts_loss, struct feedback *o)
{
	int rc = backup_chain_open(c, names, count, fd);

	if (rc)
		return backup_source_fail(c, rc, o);
	const struct backup_link *newest = backup_chain_newest(c);
	const char *before_loss = find_before_loss(c);

	if (before_loss && !accepts_loss)
		return feedback_fail(o, CTL_EXIT_USAGE, ERROR_BACKUP_CHAIN_BROKEN,
				     "specify the file to restore instead of the directory",
				     "the newest backup, '%s', has far fewer keys than '%s' and "
				     "may have been taken after the data was lost",
				     newest->path, before_loss);
	if (c->directory && (rc = check_directory(c, o)) != CTL_EXIT_OK)
		return rc;
	if (before_loss)
		feedback_warn(o, "'%s' has far more keys than the newest backup", before_loss);
	if (c->count > 1)
		feedback_note(o, "using '%s' and %u earlier backups in its chain", newest->path,
			      c->count - 1);
	else if (c->directory)
		feedback_note(o, "using '%s'", newest->path);
	if (c->skipped[0])
		feedback_warn(o,
			      "'%s' is not used, because it is truncated, encrypted or from a "
			      "newer release",
			      c->skipped);
	if (backup_is_no_snapshot(&newest->head, &newest->end))
		feedback_warn(o, "this backup " BACKUP_NO_SNAPSHOT);
	return CTL_EXIT_OK;
}
