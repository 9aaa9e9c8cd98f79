/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/file/crypt.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "mgmt/backup/file/age.h"
#include "mgmt/backup/file/format.h"
#include "mgmt/os/file.h"
#include "mgmt/os/process.h"
#include "mgmt/os/saved_text.h"

#define KEY_NAME    "backup-key.txt"
#define KEY_BYTES   16384u
#define SMALL_BYTES (1u << 20) /* such a file is decrypted in memory */

/* The backup key, which is read once. */
static struct {
	bool is_loaded, has_others; /* lines that only the program age understands */
	struct age_identities identities;
} key;

bool backup_crypt_is_encrypted(int fd)
{
	char start[sizeof(BACKUP_AGE_MAGIC)] = "";

	return pread(fd, start, sizeof(start) - 1, 0) > 0 && strcmp(start, BACKUP_AGE_MAGIC) == 0;
}

const char *backup_crypt_key_path(void)
{
	static char path[PATH_MAX];

	if (process_variable("CAIRN_BACKUP_KEY", NULL))
		snprintf(path, sizeof(path), "%s", process_variable("CAIRN_BACKUP_KEY", ""));
	else if (process_variable("CAIRN_CONFIG_DIR", NULL))
		snprintf(path, sizeof(path), "%s/" KEY_NAME,
			 process_variable("CAIRN_CONFIG_DIR", ""));
	else if (process_variable("XDG_CONFIG_HOME", NULL))
		snprintf(path, sizeof(path), "%s/cairn/" KEY_NAME,
			 process_variable("XDG_CONFIG_HOME", ""));
	else
		snprintf(path, sizeof(path), "%s/.config/cairn/" KEY_NAME,
			 process_variable("HOME", "."));
	return path;
}

/* A key that a passphrase protects is binary, and is copied as it is. */
static bool copy_key(int fd, char *text, size_t bytes)
{
	char *rest = NULL;

	if (strncmp(text, BACKUP_AGE_MAGIC, strlen(BACKUP_AGE_MAGIC)) == 0)
		return write(fd, text, bytes) >= 0;
	for (char *line = strtok_r(text, "\r\n", &rest); line; line = strtok_r(NULL, "\r\n", &rest))
		if (dprintf(fd, "%s\n", saved_text_trim(line)) < 0)
			return false;
	return true;
}

/* The descriptor stays open in children, which name it as /dev/fd/N. */
int backup_crypt_open_key(void)
{
	char text[KEY_BYTES];
	ssize_t bytes = file_read_text(backup_crypt_key_path(), text, sizeof(text));
	int fd = bytes < 0 ? -ENOKEY : saved_text_is_utf16(text, (size_t)bytes) ? -EILSEQ : 0;

	if (fd == 0)
		fd = memfd_create("backup-key", 0);
	if (fd >= 0 && !copy_key(fd, text, (size_t)bytes)) {
		close(fd);
		fd = -1;
	}
	explicit_bzero(text, sizeof(text));
	return fd == -1 ? -ENOMEM : fd;
}

const char *backup_crypt_directory(void)
{
	return process_variable("TMPDIR", "/var/tmp");
}

int backup_crypt_temporary(void)
{
	return file_create_temporary(backup_crypt_directory(), "cairn-backup");
}

/* Without an identity, age asks for a passphrase. */
static int run_age(int identity, int from, int to)
{
	char path[32];

	snprintf(path, sizeof(path), "/dev/fd/%d", identity);
	lseek(from, 0, SEEK_SET);
	pid_t age = process_start(
		(const char *[]) { "age", "--decrypt", identity < 0 ? NULL : "-i", path, NULL },
		(const int[]) { from, to, PROCESS_NULL },
		(struct process_options) { .death_signal = SIGTERM });

	if (age < 0)
		return age == -ENOENT ? -ENOPKG : age;
	return process_wait(age) == 0 ? 0 : -EKEYREJECTED;
}

static int load_key(void)
{
	char text[KEY_BYTES] = "", *rest = NULL;
	int fd = backup_crypt_open_key(), plain = memfd_create("backup-key", MFD_CLOEXEC);
	bool is_locked = fd >= 0 && backup_crypt_is_encrypted(fd);
	int rc = fd < 0 ? fd : is_locked ? run_age(-1, fd, plain) : 0;

	if (!rc && pread(is_locked ? plain : fd, text, sizeof(text) - 1, 0) < 0)
		rc = -errno;
	for (char *line = strtok_r(text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest))
		key.has_others |= line[0] != '#' && !age_add_identity(&key.identities, line);
	explicit_bzero(text, sizeof(text));
	if (plain >= 0)
		close(plain);
	if (fd >= 0)
		close(fd);
	key.is_loaded = rc == 0;
	return rc == -EKEYREJECTED ? -ENOKEY : rc; /* a wrong passphrase is not the file's fault */
}

static int decrypt(int from, int to, bool probes)
{
	int rc = key.is_loaded ? 0 : load_key();

	if (!rc)
		rc = age_decrypt(&key.identities, from, probes ? -1 : to);
	if (rc != -EKEYREJECTED || !key.has_others)
		return rc;
	int identity = backup_crypt_open_key();

	if (identity < 0)
		return identity;
	rc = run_age(identity, from, to);
	close(identity);
	return rc;
}

int backup_crypt_decrypt(int fd)
{
	int plain = lseek(fd, 0, SEEK_END) < SMALL_BYTES ? memfd_create("backup", MFD_CLOEXEC) : -1;

	if (plain < 0 && (plain = backup_crypt_temporary()) < 0)
		return plain;
	int rc = decrypt(fd, plain, false);

	lseek(plain, 0, SEEK_SET);
	if (rc < 0)
		close(plain);
	return rc < 0 ? rc : plain;
}

/* age writes each chunk of 64 KiB once it is authenticated, and only then notices a truncation. */
bool backup_crypt_probe(int fd)
{
	int plain = memfd_create("probe", MFD_CLOEXEC);
	bool fits = decrypt(fd, plain, true) == 0 || lseek(plain, 0, SEEK_END) > 0;

	if (plain >= 0)
		close(plain);
	return fits;
}

bool backup_crypt_key_is_damaged(void)
{
	return key.identities.has_bad_checksum;
}

int backup_crypt_open(const char *path)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC), plain;

	if (fd < 0)
		return -errno;
	if (!backup_crypt_is_encrypted(fd))
		return fd;
	plain = backup_crypt_decrypt(fd);
	close(fd);
	return plain;
}
