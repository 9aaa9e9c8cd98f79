/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/key_file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "dataplane/auth/secret_file.h"

#define BALLOTS "# Maintained by the node. Do not edit or copy. Ballots:"

static void *allocate(size_t bytes)
{
	void *memory = malloc(bytes);

	must(memory != NULL);
	return memory;
}

static void release(void *memory, size_t bytes)
{
	explicit_bzero(memory, bytes);
	free(memory);
}

static int load_library(struct problem *p)
{
	if (crypto_portable())
		return 0;
	problem_set(p, PROBLEM_KEY_FILE,
		    "cannot load " CRYPTO_LIBRARY ", which authentication needs");
	return problem_cure(p, "install the package libnettle8");
}

int key_file_parse(const char *name, const char *text, size_t bytes, struct keyring *k,
		   struct problem *p)
{
	const char *reason;
	uint32_t line;

	if (load_library(p) < 0)
		return -EINVAL;
	reason = keyring_parse(text, bytes, k, &line);
	if (!reason)
		return 0;
	problem_set(p, PROBLEM_KEY_FILE, "key file %s:%u: %s", name, line, reason);
	return problem_cure(p, "correct the file, or copy it again from another node");
}

static int read_problem(const char *path, ssize_t error, struct problem *p)
{
	problem_set(p, PROBLEM_KEY_FILE, "key file %s: %s", path, secret_file_error(error));
	if (error == -EPERM)
		problem_cure(p, "chmod 600 %s; if other users may have read it, rotate its secrets",
			     path);
	if (error == -EACCES)
		problem_cure(p, "run as root or as the file's owner");
	return -EINVAL;
}

int key_file_load_state(const char *path, struct keyring *k, struct key_ballots *ballots,
			struct problem *p)
{
	char *text = allocate(KEYRING_TEXT_BYTES + 1), *end;
	ssize_t bytes = secret_file_read(path, text, KEYRING_TEXT_BYTES);
	int rc = bytes < 0 ? read_problem(path, bytes, p)
			   : key_file_parse(path, text, (size_t)bytes, k, p);

	*ballots = (struct key_ballots) { 0 };
	text[rc == 0 ? bytes : 0] = 0;
	if (strncmp(text, BALLOTS, strlen(BALLOTS)) == 0) {
		ballots->promised = strtoull(text + strlen(BALLOTS), &end, 10);
		ballots->accepted = strtoull(end, NULL, 10);
	}
	release(text, KEYRING_TEXT_BYTES);
	return rc;
}

int key_file_load(const char *path, struct keyring *k, struct problem *p)
{
	return key_file_load_state(path, k, &(struct key_ballots) { 0 }, p);
}

int key_file_lock(const char *path, bool wait)
{
	char copy[PATH_MAX];
	int fd;

	snprintf(copy, sizeof(copy), "%s", path);
	fd = open(dirname(copy), O_RDONLY | O_CLOEXEC);
	if (fd < 0 || flock(fd, LOCK_EX | (wait ? 0 : LOCK_NB)) == 0 || errno != EWOULDBLOCK)
		return fd;
	close(fd);
	errno = EWOULDBLOCK;
	return -1;
}

void key_file_add_secret(struct credential *c)
{
	must(c->secret_count < KEYRING_SECRETS);
	memmove(c->secret[1], c->secret[0], c->secret_count++ * sizeof(c->secret[0]));
	must(TEMP_FAILURE_RETRY(getrandom(c->secret[0], CRYPTO_SECRET_BYTES, 0)) ==
	     CRYPTO_SECRET_BYTES);
}

/* ---- writing --------------------------------------------------------------------------------- */

/* Fills the temporary file for `path`. Returns false and sets errno on failure. */
static bool fill(int fd, const char *path, const char *text, mode_t mode)
{
	struct stat old;
	bool exists = stat(path, &old) == 0;

	if (exists) {
		mode = old.st_mode & (S_IRWXU | S_IRWXG);
		/* Never grant access to a different group. */
		if (fchown(fd, (uid_t)-1, old.st_gid) < 0)
			mode &= S_IRWXU;
	}
	if (fchmod(fd, mode) < 0)
		return false;
	/* Last, because the service may not change the mode of another user's file. */
	if (exists && fchown(fd, old.st_uid, (gid_t)-1) < 0 && errno != EPERM && errno != EINVAL)
		return false;
	return dprintf(fd, "%s", text) >= 0 && fsync(fd) == 0;
}

static void sync_directory(char *path)
{
	int fd = open(dirname(path), O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (fd < 0)
		return;
	(void)fsync(fd);
	close(fd);
}

static int save(const char *name, const char *text, mode_t mode, bool replace, struct problem *p)
{
	char resolved[PATH_MAX], temporary[PATH_MAX + 8];
	const char *path = realpath(name, resolved) ? resolved : name;
	int fd, error = 0;

	snprintf(temporary, sizeof(temporary), "%s.XXXXXX", path);
	fd = mkostemp(temporary, O_CLOEXEC);
	if (fd < 0 || !fill(fd, path, text, mode))
		error = errno;
	else if (renameat2(AT_FDCWD, temporary, AT_FDCWD, path, replace ? 0 : RENAME_NOREPLACE) < 0)
		error = errno == EINVAL && link(temporary, path) == 0 ? 0 : errno; /* for NFS */
	if (fd >= 0) {
		close(fd);
		unlink(temporary);
		sync_directory(temporary);
	}
	if (error == 0)
		return 0;
	problem_set(p, PROBLEM_KEY_FILE, "cannot write %s: %s", name, strerror(error));
	return problem_cure(
		p, "%s",
		error == EEXIST
			? "keep the existing file, or choose another name"
			: "check that the directory exists, is writable and has free space");
}

int key_file_save(const char *path, struct keyring *k, bool replace, struct problem *p)
{
	char *text;
	int rc = load_library(p);

	if (rc < 0)
		return rc;
	keyring_finish(k);
	text = allocate(KEYRING_TEXT_BYTES);
	keyring_format(k, text);
	rc = save(path, text, 0600, replace, p);
	release(text, KEYRING_TEXT_BYTES);
	return rc;
}

int key_file_save_state(const char *path, const struct keyring *k, struct key_ballots ballots,
			struct problem *p)
{
	char *text = allocate(KEYRING_TEXT_BYTES);
	int rc;

	keyring_format(k, text + snprintf(text, 128, BALLOTS " %" PRIu64 " %" PRIu64 "\n",
					  ballots.promised, ballots.accepted));
	rc = save(path, text, 0600, true, p);
	release(text, KEYRING_TEXT_BYTES);
	return rc;
}

int key_file_save_credential(const char *path, const struct credential *c, mode_t mode,
			     bool replace, struct problem *p)
{
	char text[CREDENTIAL_TEXT_BYTES];
	int rc;

	credential_format(c, text);
	rc = save(path, text, mode, replace, p);
	explicit_bzero(text, sizeof(text));
	return rc;
}

/* ---- watching -------------------------------------------------------------------------------- */

bool key_watch_poll(struct key_watch *w, const char *path)
{
	struct keyring *next;
	uint64_t stamp;
	bool changed;

	if (!path[0]) {
		changed = w->loaded;
		w->loaded = false;
		w->problem.id = PROBLEM_NONE;
		return changed;
	}
	stamp = secret_file_stamp(path);
	if (w->loaded && w->problem.id == PROBLEM_NONE && stamp == w->stamp)
		return false;
	w->stamp = stamp;
	w->problem.id = PROBLEM_NONE;
	next = allocate(sizeof(*next));
	changed = false;
	if (key_file_load(path, next, &w->problem) == 0) {
		changed = !w->loaded || next->fingerprint != w->keys.fingerprint;
		w->keys = *next;
		w->loaded = true;
	}
	release(next, sizeof(*next));
	return changed;
}
