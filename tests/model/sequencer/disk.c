/* SPDX-License-Identifier: Apache-2.0 */
/* A disk in memory, whose writes complete when the schedule says so. Reads complete immediately. */
#include "storage/superblock.h"
#include "tests/model/sequencer/model.h"

struct write {
	uint64_t token, offset;
	const void *data;
	uint32_t bytes;
};

struct blockdev {
	uint8_t node, worker;
	uint32_t write_count, done_count, last_bytes;
	uint64_t last_offset;
	struct write writes[BLOCKDEV_DEPTH];
	struct blockdev_completion done[BLOCKDEV_DEPTH];
	uint8_t replaced[BLOCKDEV_TRANSFER_MAX]; /* by the last write */
	uint8_t image[DISK_BYTES];
};

struct blockdev *disk_create(uint8_t node, uint8_t worker)
{
	struct blockdev *dev = snapshot_allocate(sizeof(*dev));

	dev->node = node;
	dev->worker = worker;
	return dev;
}

static void complete(struct blockdev *dev, uint64_t token, uint32_t bytes)
{
	must(dev->done_count < BLOCKDEV_DEPTH);
	dev->done[dev->done_count++] = (struct blockdev_completion) { token, (int32_t)bytes };
}

void disk_flush(struct blockdev *dev)
{
	const struct write w = dev->writes[0];

	must(dev->write_count != 0);
	memmove(dev->writes, dev->writes + 1, --dev->write_count * sizeof(w));
	dev->last_offset = w.offset;
	dev->last_bytes = w.offset >= LOG_OFFSET ? w.bytes : 0;
	memcpy(dev->replaced, dev->image + w.offset, dev->last_bytes);
	memcpy(dev->image + w.offset, w.data, w.bytes);
	complete(dev, w.token, w.bytes);
}

void disk_crash(struct blockdev *dev)
{
	dev->write_count = dev->done_count = 0;
}

void disk_revert(struct blockdev *dev)
{
	memcpy(dev->image + dev->last_offset, dev->replaced, dev->last_bytes);
}

uint64_t blockdev_bytes(const struct blockdev *dev)
{
	return sizeof(dev->image);
}

bool blockdev_cached(const struct blockdev *dev)
{
	(void)dev;
	return false;
}

int blockdev_write(struct blockdev *dev, uint64_t token, const void *data, uint32_t bytes,
		   uint64_t offset)
{
	must(dev->write_count < BLOCKDEV_DEPTH && offset + bytes <= sizeof(dev->image));
	dev->writes[dev->write_count++] = (struct write) { token, offset, data, bytes };
	if (cluster_worker(dev->node, dev->worker))
		events_flush(dev->node, dev->worker);
	return 0;
}

int blockdev_read(struct blockdev *dev, uint64_t token, void *data, uint32_t bytes, uint64_t offset)
{
	must(offset + bytes <= sizeof(dev->image));
	memcpy(data, dev->image + offset, bytes);
	complete(dev, token, bytes);
	return 0;
}

uint32_t blockdev_poll(struct blockdev *dev, struct blockdev_completion *out, uint32_t max)
{
	uint32_t count = min_u32(dev->done_count, max);

	memcpy(out, dev->done, count * sizeof(*out));
	dev->done_count -= count;
	memmove(dev->done, dev->done + count, dev->done_count * sizeof(*out));
	return count;
}

/* Only a node that is starting waits. */
void blockdev_wait(struct blockdev *dev)
{
	must(!cluster_worker(dev->node, dev->worker));
	if (dev->done_count == 0)
		disk_flush(dev);
}
