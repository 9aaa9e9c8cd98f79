/* SPDX-License-Identifier: Apache-2.0 */
#include "perf/rigs/memory_disk.h"

struct blockdev {
	_Alignas(THREAD_LINE_BYTES) uint64_t bytes; /* 0: free */
	uint32_t count; /* completions not yet taken */
	struct blockdev_completion done[BLOCKDEV_DEPTH];
};

static struct blockdev disks[MEMORY_DISKS_MAX];

/* The real side, and what is called in its place. */
__typeof__(blockdev_bytes) __real_blockdev_bytes, __wrap_blockdev_bytes;
__typeof__(blockdev_cached) __real_blockdev_cached, __wrap_blockdev_cached;
__typeof__(blockdev_write) __real_blockdev_write, __wrap_blockdev_write;
__typeof__(blockdev_read) __real_blockdev_read, __wrap_blockdev_read;
__typeof__(blockdev_poll) __real_blockdev_poll, __wrap_blockdev_poll;
__typeof__(blockdev_wait) __real_blockdev_wait, __wrap_blockdev_wait;

static inline bool is_ours(const struct blockdev *dev)
{
	return (uintptr_t)dev - (uintptr_t)disks < sizeof(disks);
}

struct blockdev *memory_disk_create(uint64_t bytes)
{
	for (uint32_t i = 0; i < MEMORY_DISKS_MAX; i++) {
		if (disks[i].bytes != 0)
			continue;
		disks[i] = (struct blockdev) { .bytes = bytes };
		return &disks[i];
	}
	return NULL;
}

void memory_disk_destroy(struct blockdev *dev)
{
	dev->bytes = 0;
}

uint64_t __wrap_blockdev_bytes(const struct blockdev *dev)
{
	return is_ours(dev) ? dev->bytes : __real_blockdev_bytes(dev);
}

bool __wrap_blockdev_cached(const struct blockdev *dev)
{
	return !is_ours(dev) && __real_blockdev_cached(dev);
}

static void complete(struct blockdev *dev, uint64_t token, uint32_t bytes, uint64_t offset)
{
	must(offset + bytes <= dev->bytes && dev->count < BLOCKDEV_DEPTH);
	dev->done[dev->count++] = (struct blockdev_completion) { token, (int32_t)bytes };
}

int __wrap_blockdev_write(struct blockdev *dev, uint64_t token, const void *data, uint32_t bytes,
			  uint64_t offset)
{
	if (!is_ours(dev))
		return __real_blockdev_write(dev, token, data, bytes, offset);
	complete(dev, token, bytes, offset);
	return 0;
}

int __wrap_blockdev_read(struct blockdev *dev, uint64_t token, void *data, uint32_t bytes,
			 uint64_t offset)
{
	if (!is_ours(dev))
		return __real_blockdev_read(dev, token, data, bytes, offset);
	memset(data, 0, bytes);
	complete(dev, token, bytes, offset);
	return 0;
}

uint32_t __wrap_blockdev_poll(struct blockdev *dev, struct blockdev_completion *out, uint32_t max)
{
	uint32_t n;

	if (!is_ours(dev))
		return __real_blockdev_poll(dev, out, max);
	n = dev->count < max ? dev->count : max;
	memcpy(out, dev->done, n * sizeof(*out));
	memmove(dev->done, dev->done + n, (dev->count - n) * sizeof(*out));
	dev->count -= n;
	return n;
}

void __wrap_blockdev_wait(struct blockdev *dev)
{
	if (is_ours(dev))
		must(dev->count > 0);
	else
		__real_blockdev_wait(dev);
}
