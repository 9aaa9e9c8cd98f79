/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/credentials/key_file.h"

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
#include "mgmt/os/file.h"
#include "mgmt/os/quote.h"

#define BALLOTS	       "# Maintained by the node. Do not edit or copy. Ballots:"
#define SPARE	       ".spare"
#define HEADROOM_BYTES 4096u /* more than a full history, which is all that a revocation adds */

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
			     QUOTE_WORD(path));
	if (error == -EACCES)
		problem_cure(p, "run as root or as the file's owner");
	return -EINVAL;
}

int key_file_load_state(const char *path, struct keyring *k, struct key_ballots *ballots,
			struct problem *p)
{
	char *text = allocate(KEYRING_TEXT_BYTES + 1), *end;
	uint64_t stamp;
	ssize_t bytes;
	int rc, tries = 0;

	/* The node may turn the open file into its spare, and overwrite it. */
	do {
		stamp = secret_file_stamp(path);
		bytes = secret_file_read(path, text, KEYRING_TEXT_BYTES);
	} while (stamp != secret_file_stamp(path) && ++tries < 100);
	rc = bytes < 0 ? read_problem(path, bytes, p)
		       : key_file_parse(path, text, (size_t)bytes, k, p);
	*ballots = (struct key_ballots) { 0 };
	text[rc == 0 ? bytes : 0] = 0;
	if (strncmp(text, BALLOTS, strlen(BALLOTS)) == 0) {
		ballots->promised = strtoull(text + strlen(BALLOTS), &end, 10);
		ballots->accepted = strtoull(end, &end, 10);
		ballots->cluster = strtoull(end, &end, 10);
		ballots->incarnation = strtoull(end, &end, 10);
		ballots->ignored = strtoull(end, &end, 10);
		ballots->forgotten = strtoull(end, NULL, 10);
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

static int write_problem(const char *name, int error, struct problem *p)
{
	problem_set(p, PROBLEM_KEY_FILE, "cannot write %s: %s", name, strerror(error));
	return problem_cure(
		p, "%s",
		error == EEXIST
			? "keep the existing file, or choose another name"
			: "check that the directory exists, is writable and has free space");
}

static int save(const char *name, const char *text, mode_t mode, bool replace, struct problem *p)
{
	char resolved[PATH_MAX];
	const char *path = realpath(name, resolved) ? resolved : name;
	struct file_options options = {
		.mode = mode, .like = path, .like_mask = S_IRWXU | S_IRWXG, .exclusive = !replace
	};
	int rc = file_replace(path, text, options);

	return rc == 0 ? 0 : write_problem(name, -rc, p);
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

/* Opens the spare file, and tries to allocate more than `bytes` for it. */
static int open_spare(const char *spare, size_t bytes)
{
	int fd = open(spare, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);

	if (fd >= 0)
		(void)posix_fallocate(
			fd, 0, (off_t)min_u64(bytes + HEADROOM_BYTES, KEYRING_TEXT_BYTES - 1));
	return fd;
}

/* Pads the text, because truncating the file would free its blocks. Returns 0 or an errno. */
static int fill_spare(const char *spare, char *text, size_t bytes)
{
	int fd = open_spare(spare, bytes), error = 0;
	size_t size;

	if (fd < 0)
		return errno;
	size = max_u64(bytes, min_u64((uint64_t)lseek(fd, 0, SEEK_END), KEYRING_TEXT_BYTES - 1));
	memset(text + bytes, '\n', size - bytes);
	errno = ENOSPC; /* for a short write */
	if (pwrite(fd, text, size, 0) != (ssize_t)size || fsync(fd) < 0)
		error = errno;
	close(fd);
	return error;
}

int key_file_save_state(const char *path, const struct keyring *k, struct key_ballots ballots,
			struct problem *p)
{
	char *text = allocate(KEYRING_TEXT_BYTES), spare[PATH_MAX];
	size_t bytes = (size_t)snprintf(text, 256,
					BALLOTS " %" PRIu64 " %" PRIu64 " %" PRIu64 " %" PRIu64
						" %" PRIu64 " %" PRIu64 "\n",
					ballots.promised, ballots.accepted, ballots.cluster,
					ballots.incarnation, ballots.ignored, ballots.forgotten);
	int error, fd;

	bytes += keyring_format(k, text + bytes);
	snprintf(spare, sizeof(spare), "%s" SPARE, path);
	/* A previous process may have ended right after its exchange. */
	error = -file_sync_parent(path);
	if (error == 0)
		error = fill_spare(spare, text, bytes);
	release(text, KEYRING_TEXT_BYTES);
	/* There is nothing to exchange at first, and some file systems do not support it. */
	if (error == 0 && renameat2(AT_FDCWD, spare, AT_FDCWD, path, RENAME_EXCHANGE) < 0 &&
	    rename(spare, path) < 0)
		error = errno;
	if (error == 0)
		error = -file_sync_parent(path);
	if (error != 0)
		return write_problem(path, error, p);
	fd = open_spare(spare, bytes);
	if (fd >= 0)
		close(fd);
	return 0;
}

void key_file_remove_state(const char *path)
{
	char spare[PATH_MAX];

	snprintf(spare, sizeof(spare), "%s" SPARE, path);
	unlink(spare);
	unlink(path);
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
