/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/storage/fuse_rig.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#define FILE_NODE     2u
#define REQUEST_BYTES (256u << 10)

static char folder[] = "/tmp/cairn-fuse-XXXXXX";
static pid_t server;

static void reply(int fd, uint64_t unique, int error, const void *data, size_t bytes)
{
	struct fuse_out_header head = { .len = (uint32_t)(sizeof(head) + bytes),
					.error = -error,
					.unique = unique };
	struct iovec parts[] = { { &head, sizeof(head) }, { (void *)(uintptr_t)data, bytes } };

	(void)!writev(fd, parts, 2);
}

static struct fuse_attr attributes(uint64_t node)
{
	struct fuse_attr a = { .ino = node, .nlink = 1, .blksize = BLOCK_BYTES };

	a.mode = node == FILE_NODE ? S_IFREG | 0600 : S_IFDIR | 0700;
	a.size = node == FILE_NODE ? FUSE_RIG_BYTES : 0;
	return a;
}

static void take_write(struct fuse_rig *rig, int fd, const struct fuse_in_header *in)
{
	const struct fuse_write_in *w = (const void *)(in + 1);
	struct fuse_write_out out = { .size = w->size };

	if (rig->direct_error != 0 && (w->flags & O_DIRECT)) {
		reply(fd, in->unique, rig->direct_error, NULL, 0);
		return;
	}
	must(w->offset + w->size <= FUSE_RIG_BYTES);
	memcpy(rig->file + w->offset, w + 1, w->size);
	rig->writes++;
	reply(fd, in->unique, 0, &out, sizeof(out));
}

static void take_flush(struct fuse_rig *rig, int fd, const struct fuse_in_header *in)
{
	rig->flushes++;
	if (rig->flush_error == 0)
		memcpy(rig->durable, rig->file, FUSE_RIG_BYTES);
	reply(fd, in->unique, rig->flush_error, NULL, 0);
}

static void take_read(const struct fuse_rig *rig, int fd, const struct fuse_in_header *in)
{
	const struct fuse_read_in *r = (const void *)(in + 1);
	uint64_t left = r->offset < FUSE_RIG_BYTES ? FUSE_RIG_BYTES - r->offset : 0;

	reply(fd, in->unique, 0, rig->file + FUSE_RIG_BYTES - left, min_u64(left, r->size));
}

/* answer: everything but the file's data. */
static void answer(int fd, const struct fuse_in_header *in)
{
	const struct fuse_init_in *init = (const void *)(in + 1);
	struct fuse_init_out begin = { .major = FUSE_KERNEL_VERSION,
				       .minor = FUSE_KERNEL_MINOR_VERSION,
				       .max_write = 32 * BLOCK_BYTES };
	struct fuse_entry_out entry = { .nodeid = FILE_NODE, .attr = attributes(FILE_NODE) };
	struct fuse_attr_out attr = { .attr = attributes(in->nodeid) };
	struct fuse_open_out opened = { 0 };
	struct fuse_statfs_out space = { .st = { .bsize = BLOCK_BYTES, .namelen = 255 } };

	if (in->opcode == FUSE_INIT) {
		begin.minor = (uint32_t)min_u64(begin.minor, init->minor);
		reply(fd, in->unique, 0, &begin, sizeof(begin));
	} else if (in->opcode == FUSE_LOOKUP) {
		bool found = strcmp((const char *)(in + 1), "file") == 0;
		reply(fd, in->unique, found ? 0 : ENOENT, &entry, found ? sizeof(entry) : 0);
	} else if (in->opcode == FUSE_GETATTR) {
		reply(fd, in->unique, 0, &attr, sizeof(attr));
	} else if (in->opcode == FUSE_OPEN) {
		reply(fd, in->unique, 0, &opened, sizeof(opened));
	} else if (in->opcode == FUSE_STATFS) {
		reply(fd, in->unique, 0, &space, sizeof(space));
	} else if (in->opcode == FUSE_FLUSH || in->opcode == FUSE_RELEASE) {
		reply(fd, in->unique, 0, NULL, 0);
	} else if (in->opcode != FUSE_FORGET && in->opcode != FUSE_BATCH_FORGET) {
		reply(fd, in->unique, ENOSYS, NULL, 0);
	}
}

/* serve: until the file system is unmounted. */
static _Noreturn void serve(struct fuse_rig *rig, int fd)
{
	static _Alignas(8) uint8_t request[REQUEST_BYTES];
	const struct fuse_in_header *in = (const void *)request;
	ssize_t n;

	while ((n = read(fd, request, sizeof(request))) > 0 || errno == EINTR || errno == ENOENT) {
		if (n <= 0)
			continue;
		if (in->opcode == FUSE_WRITE)
			take_write(rig, fd, in);
		else if (in->opcode == FUSE_FSYNC)
			take_flush(rig, fd, in);
		else if (in->opcode == FUSE_READ)
			take_read(rig, fd, in);
		else
			answer(fd, in);
	}
	_exit(0);
}

static struct fuse_rig *refuse(const char *what)
{
	fprintf(stderr, "no FUSE file system: %s: %s\n", what, strerror(errno));
	return NULL;
}

struct fuse_rig *fuse_rig_start(void)
{
	struct fuse_rig *rig;
	char data[80];
	int fd;

	if (unshare(CLONE_NEWNS) < 0 || mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL) < 0)
		return refuse("mounts of its own");
	fd = open("/dev/fuse", O_RDWR | O_CLOEXEC);
	if (fd < 0)
		return refuse("/dev/fuse");
	rig = mmap(NULL, sizeof(*rig), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	must(rig != MAP_FAILED && mkdtemp(folder) != NULL);
	snprintf(rig->path, sizeof(rig->path), "%s/file", folder);
	snprintf(data, sizeof(data), "fd=%d,rootmode=40000,user_id=0,group_id=0", fd);
	if (mount("cairn", folder, "fuse", MS_NOSUID | MS_NODEV, data) < 0) {
		refuse("mount");
		rmdir(folder);
		return NULL;
	}
	server = fork();
	must(server >= 0);
	if (server == 0)
		serve(rig, fd);
	close(fd);
	return rig;
}

void fuse_rig_stop(struct fuse_rig *rig)
{
	umount2(folder, MNT_DETACH);
	kill(server, SIGKILL);
	waitpid(server, NULL, 0);
	rmdir(folder);
	munmap(rig, sizeof(*rig));
}
