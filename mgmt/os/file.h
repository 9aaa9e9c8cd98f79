/* SPDX-License-Identifier: Apache-2.0 */
/* Operations on files. Unless noted, an int result is 0 or a negative errno. */
#ifndef CAIRN_MGMT_OS_FILE_H
#define CAIRN_MGMT_OS_FILE_H

#include <stdbool.h>
#include <sys/types.h>

struct file_options {
	mode_t mode; /* applied exactly; 0 means 0666 less the umask */

	/*
	 * A file from which to inherit the permission bits in `like_mask` and, as far as this
	 * process may, the owner and group. If the group cannot be kept, the new group gets no more
	 * access than other users. If the file is missing, `mode` applies and must not be 0.
	 */
	const char *like;
	mode_t like_mask;

	/*
	 * The temporary file, which must be in the same directory. By default its name is random. A
	 * caller that excludes other writers can fix it, so that crashes leave at most one behind.
	 */
	const char *temporary;

	bool exclusive; /* fail with -EEXIST instead of replacing a file */
	bool transient; /* do not flush, because the file need not survive a power failure */
};

/*
 * Creates or replaces a file atomically and durably. A symbolic link is replaced, not followed.
 * After a failure the file is unchanged, unless only the directory's flush failed. In that case
 * it has the new text, but a power failure may restore the old one.
 */
int file_replace(const char *path, const char *text, struct file_options options);

/* Renames a file within its directory, durably. */
int file_rename(const char *from, const char *to);

/* Renames a file unless `to` exists (-EEXIST). The caller flushes the directory. */
int file_rename_exclusive(const char *from, const char *to);

/*
 * Flush the entries of a directory, or of the one that contains `path`. Both succeed on a file
 * system that has no such operation.
 */
int file_sync_directory(const char *directory);
int file_sync_parent(const char *path);

/*
 * Reads the first `bytes` - 1 bytes of a file, or all of a shorter one, and appends a NUL. Returns
 * the number of bytes read. On failure, returns a negative errno and makes `out` empty.
 */
ssize_t file_read_text(const char *path, char *out, size_t bytes);

/* Reads the first line without its newline. Returns false if the file is empty or unreadable. */
bool file_read_line(const char *path, char *out, size_t bytes);

/* Creates a directory with mode 0750, and any missing parents with mode 0755. */
int file_make_directories(const char *path);

/* Returns the descriptor of a new file that has no name, or sets errno and returns it negated. */
int file_create_temporary(const char *directory, const char *prefix);

/* Creates a file if necessary, allocates `bytes` and maps them. Returns NULL and sets errno. */
void *file_map_shared(const char *path, int open_flags, mode_t mode, size_t bytes, int map_flags);

#endif
