/* SPDX-License-Identifier: Apache-2.0 */
/* The file systems and disks that hold the logs. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "perf/qualify/cpus.h"
#include "perf/qualify/interrupts.h"
#include "perf/qualify/sysfs.h"
#include "storage/medium.h"

#define LAYERS_MAX 4u /* of mapped devices */

/* Remove the last component of a path. Returns false if none is left. */
static bool to_parent(char *path)
{
	char *slash = strrchr(path, '/');

	if (strcmp(path, "/") == 0 || strcmp(path, ".") == 0)
		return false;
	if (slash)
		slash[slash == path] = '\0';
	else
		memcpy(path, ".", 2);
	return true;
}

/* Add the sysfs directories of the physical disks below a block device to a set. */
static void add_disks(json_t *set, const char *device, unsigned depth)
{
	char path[PATH_MAX];

	if (depth > LAYERS_MAX || !realpath(device, path))
		return;
	if (sysfs_read("%s/partition", path).text[0])
		to_parent(path);
	glob_t lower = sysfs_glob("%s/slaves/*", path);

	if (lower.gl_pathc == 0)
		json_object_set_new(set, path, json_true());
	for (size_t i = 0; i < lower.gl_pathc; i++)
		add_disks(set, lower.gl_pathv[i], depth + 1);
	globfree(&lower);
}

static void add_disks_of(const struct qualify *q, json_t *set, dev_t device)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/sys/dev/block/%u:%u", q->root, major(device),
		 minor(device));
	add_disks(set, path, 0);
}

static int numa_node_of(const char *disk)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s", disk);
	do {
		struct sysfs_line node = sysfs_read("%s/numa_node", path);

		if (node.text[0])
			return (int)strtol(node.text, NULL, 10);
	} while (to_parent(path));
	return -1;
}

static void check_interrupts(struct qualify *q, const char *disk)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s", disk);
	while (path[0] && !sysfs_read("%s/irq", path).text[0])
		if (!to_parent(path))
			path[0] = '\0';
	interrupts_check(q, disk, path);
}

static void check_cache(struct qualify *q, const char *disk)
{
	struct sysfs_line cache = sysfs_read("%s/queue/write_cache", disk);
	glob_t scsi = sysfs_glob("%s/device/scsi_disk/*/cache_type", disk);
	const char *name = basename(disk);
	/* Writing to queue/write_cache changes only the kernel's view, not the device's setting. */
	struct sysfs_line actual = scsi.gl_pathc ? sysfs_read("%s", scsi.gl_pathv[0])
						 : sysfs_read("%s/cache_type", disk);

	globfree(&scsi);
	if (strcmp(cache.text, "write back") == 0) {
		qualify_add(q, "write_cache", "%s has a volatile write cache, which Cairn flushes",
			    name);
	} else if (!cache.text[0]) {
		qualify_add(q, "write_cache", "%s does not report its write cache", name);
		qualify_flag(q, QUALIFY_SKIPPED, "check that the disk honours flushes");
	} else if (strstr(actual.text, "write back")) {
		qualify_add(q, "write_cache",
			    "%s has a volatile write cache, but the kernel sends it no flushes",
			    name);
		qualify_flag(q, QUALIFY_FAILED,
			     "echo 'write back' > /sys/block/%s/queue/write_cache", name);
	} else {
		qualify_add(q, "write_cache",
			    "%s reports no volatile write cache, so it receives no flushes", name);
	}
}

static void check_disk(struct qualify *q, const char *disk)
{
	const char *name = basename(disk);
	bool card = medium_is_sd_card(disk);

	/* Virtio disks claim to rotate regardless of their storage. */
	if (card || (sysfs_read("%s/queue/rotational", disk).text[0] == '1' &&
		     strncmp(name, "vd", 2) != 0)) {
		qualify_add(q, "disk", "%s is %s", name, card ? "an SD card" : "a rotating disk");
		qualify_flag(q, QUALIFY_WARNING,
			     "move the log to an SSD with power-loss protection");
	}
	qualify_inventory_disk(q, disk);
	check_cache(q, disk);
	cpus_check_numa(q, name, numa_node_of(disk));
	check_interrupts(q, disk);
}

static void check_medium(struct qualify *q, const char *path, bool formatted)
{
	int fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	struct medium m;

	if (fd < 0) {
		qualify_add(q, "file_system", "%s: %s", path, strerror(errno));
		qualify_flag(q, QUALIFY_FAILED,
			     "check that the disk is attached, and run this command as root");
		return;
	}
	medium_find(fd, true, &m);
	close(fd);
	qualify_add(q, "file_system", "%s: %s%s", path, m.type, formatted ? "" : " (no log yet)");
	if (m.note == MEDIUM_FORGETS)
		qualify_flag(q, QUALIFY_FAILED,
			     "move [node] data to a disk; a reboot erases this file system");
	else if (m.note == MEDIUM_UNSAFE)
		qualify_flag(q, QUALIFY_FAILED,
			     "remove the mount option %s, which disables flushes", m.option);
	else if (m.note == MEDIUM_UNCHECKED_MIRROR && formatted)
		qualify_flag(q, QUALIFY_FAILED,
			     "the log has no checksums on a btrfs mirror; see cairnctl health");
	else if (m.note == MEDIUM_COPIES && formatted)
		qualify_flag(q, QUALIFY_WARNING,
			     "copy-on-write slows the log; use ext4, XFS or a block device");
}

/* Choose the first log's directory, or the data directory if that log is a block device. */
static void choose_scratch(struct qualify *q, const char *log, const struct stat *st, json_t *disks)
{
	json_t *own = json_object();
	struct stat scratch = { 0 };

	if (!q->scratch[0] && (S_ISBLK(st->st_mode) || !realpath(log, q->scratch)))
		snprintf(q->scratch, sizeof(q->scratch), "%s", q->config->node_data);
	if (stat(q->scratch, &scratch) == 0 && !S_ISDIR(scratch.st_mode))
		to_parent(q->scratch);
	add_disks_of(q, own, scratch.st_dev);
	q->scratch_elsewhere = (S_ISBLK(st->st_mode) || scratch.st_dev != st->st_dev) &&
			       (json_object_size(own) == 0 || !json_equal(own, disks));
	json_decref(own);
}

void qualify_disks(struct qualify *q)
{
	json_t *disks = json_object();

	for (uint32_t i = 0; i < q->config->cpu_workers; i++) {
		char path[CONFIG_PATH_BYTES + 32];
		struct stat st = { 0 };
		bool formatted = true;

		config_stream_path(q->config, i, path);
		while (lstat(path, &st) < 0 && errno == ENOENT && to_parent(path))
			formatted = false;
		if (formatted || i == 0)
			check_medium(q, path, formatted);
		if (stat(path, &st) < 0)
			st = (struct stat) { 0 };
		add_disks_of(q, disks, S_ISBLK(st.st_mode) ? st.st_rdev : st.st_dev);
		if (i == 0)
			choose_scratch(q, path, &st, disks);
	}
	for (void *i = json_object_iter(disks); i; i = json_object_iter_next(disks, i))
		check_disk(q, json_object_iter_key(i));
	if (json_object_size(disks) == 0) {
		qualify_add(q, "write_cache",
			    "the disk that holds the log could not be identified");
		qualify_flag(q, QUALIFY_SKIPPED,
			     "check that the underlying storage honours flushes");
	}
	json_decref(disks);
}
