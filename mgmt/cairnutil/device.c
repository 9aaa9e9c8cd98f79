/* SPDX-License-Identifier: Apache-2.0 */
/* device.c: checks that a block device is unused and empty before it is formatted as a log. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mgmt/cairnutil/cairnutil.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/waiter.h"
#include "storage/superblock.h"

/* File systems, partition tables, volumes and logs all write to the first MiB. */
#define HEAD_BYTES (1u << 20)

#define BUSY_MS 500u

static const char *describe_content(const uint8_t *head, char text[80])
{
	struct superblock sb;
	int rc = superblock_parse(head, &sb);

	if (rc == -ENODATA) /* the first copy is blank */
		rc = superblock_parse(head + BLOCK_BYTES, &sb);
	if (rc == 0)
		snprintf(text, 80, "the log of node %u of cluster %016" PRIx64, sb.node,
			 sb.cluster);
	else if (rc == -EPROTONOSUPPORT)
		snprintf(text, 80, "a log of another release");
	else if (memcmp(head + 512, "EFI PART", 8) == 0 || memcmp(head + 4096, "EFI PART", 8) == 0)
		snprintf(text, 80, "a partition table");
	else if (head[510] == 0x55 && head[511] == 0xaa)
		snprintf(text, 80, "a partition table or a file system");
	else
		snprintf(text, 80, "data, perhaps a file system");
	return text;
}

static int check_content(const char *device, int fd)
{
	static uint8_t head[HEAD_BYTES];
	size_t done = 0;
	char text[80];
	ssize_t n = 1;

	while (done < sizeof(head) && n > 0) {
		n = pread(fd, head + done, sizeof(head) - done, (off_t)done);
		done += n > 0 ? (size_t)n : 0;
	}
	if (done < sizeof(head))
		return cairnutil_fail(CAIRNUTIL_FAILED, ERROR_UTIL_CREATE_FAILED, "check the disk",
				      "%s: cannot read: %s", device, strerror(n < 0 ? errno : EIO));
	if (head[0] == 0 && memcmp(head, head + 1, sizeof(head) - 1) == 0)
		return 0;
	return cairnutil_fail(CAIRNUTIL_CONFLICT, ERROR_DEVICE_IN_USE,
			      "choose another device; to discard this one's contents, erase its "
			      "first MiB with: dd if=/dev/zero of=DEVICE bs=1M count=1",
			      "%s: the device contains %s", device, describe_content(head, text));
}

static int check_open(const char *device, int fd, uint64_t *ret_number)
{
	struct stat st;
	off_t end;

	if (fstat(fd, &st) < 0 || !S_ISBLK(st.st_mode))
		return cairnutil_fail(
			CAIRNUTIL_USAGE, ERROR_UTIL_OPTIONS_CONFLICT,
			"specify a partition or disk, preferably by its path in /dev/disk/by-id/",
			"%s: not a block device", device);
	*ret_number = st.st_rdev;
	end = lseek(fd, 0, SEEK_END);
	if (end < (off_t)WAL_BYTES_MIN)
		return cairnutil_fail(CAIRNUTIL_USAGE, ERROR_UTIL_OPTIONS_CONFLICT,
				      "use a device of at least 8 MiB",
				      "%s: the device is too small (%lld bytes)", device,
				      (long long)end);
	return check_content(device, fd);
}

/*
 * O_EXCL fails on a device that is mounted or part of a volume. Retry briefly, because the kernel
 * may hold a log for some milliseconds after it was closed.
 */
static int open_exclusive(const char *device)
{
	struct waiter waiter = waiter_start(BUSY_MS, WAITER_BACKOFF);
	int fd;

	do {
		fd = open(device, O_RDONLY | O_EXCL | O_CLOEXEC | O_NONBLOCK);
		fd = fd < 0 ? -errno : fd;
	} while (fd == -EBUSY && waiter_pause(&waiter));
	return fd;
}

int cairnutil_check_device(const char *device, uint64_t *ret_number)
{
	int fd, rc;

	if (device[0] != '/')
		return cairnutil_fail(CAIRNUTIL_USAGE, ERROR_UTIL_OPTIONS_CONFLICT,
				      "use an absolute path, preferably in /dev/disk/by-id/",
				      "--device %s: not an absolute path", device);
	fd = open_exclusive(device);
	if (fd == -EBUSY)
		return cairnutil_fail(
			CAIRNUTIL_CONFLICT, ERROR_DEVICE_IN_USE,
			"choose another device; 'lsblk' shows what uses this one",
			"%s: the device is in use by a file system, a volume or a node", device);
	if (fd < 0)
		return cairnutil_fail(fd == -ENOENT   ? CAIRNUTIL_NOT_FOUND
				      : fd == -EACCES ? CAIRNUTIL_DENIED
						      : CAIRNUTIL_FAILED,
				      fd == -EACCES ? ERROR_UTIL_DENIED : ERROR_UTIL_CREATE_FAILED,
				      "run 'lsblk' to list the available devices", "%s: %s", device,
				      strerror(-fd));
	rc = check_open(device, fd, ret_number);
	close(fd);
	return rc;
}

void cairnutil_blank_device(const char *device)
{
	static const uint8_t zeros[LOG_OFFSET];
	int fd = open(device, O_WRONLY | O_CLOEXEC);

	if (fd < 0)
		return;
	if (pwrite(fd, zeros, sizeof(zeros), 0) == (ssize_t)sizeof(zeros))
		(void)fsync(fd);
	close(fd);
}
