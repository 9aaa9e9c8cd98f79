/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/auth/secret_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "replication/core/time_units.h"

static ssize_t read_checked(int fd, char *out, size_t bytes)
{
	struct stat st;
	size_t used = 0;

	if (fstat(fd, &st) < 0)
		return -errno;
	if (!S_ISREG(st.st_mode))
		return -EINVAL;
	if (st.st_mode & (S_IROTH | S_IWOTH))
		return -EPERM;
	while (used < bytes) {
		ssize_t count = TEMP_FAILURE_RETRY(read(fd, out + used, bytes - used));

		if (count <= 0)
			return count < 0 ? -errno : (ssize_t)used;
		used += (size_t)count;
	}
	return -EFBIG;
}

ssize_t secret_file_read(const char *path, char *out, size_t bytes)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
	ssize_t result;

	if (fd < 0)
		return errno == EPERM ? -EACCES : -errno;
	result = read_checked(fd, out, bytes);
	close(fd);
	return result;
}

const char *secret_file_error(ssize_t error)
{
	if (error == -EPERM)
		return "the file is world-readable or world-writable";
	return error == -EINVAL ? "not a regular file" : strerror((int)-error);
}

uint64_t secret_file_stamp(const char *path)
{
	const uint64_t prime = 0x100000001b3ull;
	uint64_t stamp;
	struct stat st;

	if (stat(path, &st) < 0)
		return 0;
	stamp = (uint64_t)st.st_ctim.tv_sec * NSEC_PER_SEC + (uint64_t)st.st_ctim.tv_nsec;
	stamp = ((stamp * prime + st.st_ino) * prime + (uint64_t)st.st_size) * prime + st.st_mode;
	return stamp << 1 | 1;
}

int secret_file_credential(const char *path, struct credential *credential, char *error,
			   size_t error_bytes)
{
	char text[CREDENTIAL_TEXT_BYTES];
	ssize_t bytes = secret_file_read(path, text, sizeof(text));
	/* Shorten a long path, so that the reason fits the message. */
	const char *shown = path + strlen(path) - min_u64(strlen(path), 60), *reason;
	uint32_t line;

	if (bytes < 0) {
		snprintf(error, error_bytes, "credential %s: %s; %s", shown,
			 secret_file_error(bytes),
			 bytes == -EPERM ? "chmod 600 it, or mount it as 0440" : "check CAIRN_KEY");
		return (int)bytes;
	}
	reason = credential_parse(text, (size_t)bytes, credential, &line);
	explicit_bzero(text, sizeof(text));
	if (!reason)
		return 0;
	snprintf(error, error_bytes, "credential %s:%u: %s; see cairnctl client add", shown, line,
		 reason);
	return -EINVAL;
}
