/* SPDX-License-Identifier: Apache-2.0 */
/* Flush latency, and the running node's write latency compared with its floor. */
#include <errno.h>
#include <inttypes.h>
#include <sched.h>
#include <stdlib.h>
#include <unistd.h>

#include "dataplane/port/disk_yield.h"
#include "mgmt/os/clock.h"
#include "perf/load/histogram.h"
#include "perf/qualify/qualify.h"
#include "replication/core/time_units.h"
#include "storage/blockdev_file.h"

#define FILE_BYTES   (4u << 20)
#define FLUSH_US_MAX 1000u
#define RATIO_MAX    3u

/* cairnd lists the buckets in ascending order, each under its upper bound. */
struct qualify_times qualify_stage(const struct qualify *q, const char *stage)
{
	json_t *buckets = json_object_get(json_object_get(q->latency, "stages"), stage);
	struct qualify_times t = { 0 };
	uint64_t below = 0;

	for (void *i = json_object_iter(buckets); i; i = json_object_iter_next(buckets, i))
		t.count += (uint64_t)json_integer_value(json_object_iter_value(i));
	for (void *i = json_object_iter(buckets); i; i = json_object_iter_next(buckets, i)) {
		uint64_t us = strtoull(json_object_iter_key(i), NULL, 10);

		if (below * 2 < t.count)
			t.p50_us = us;
		if (below * 100 < t.count * 99)
			t.p99_us = us;
		below += (uint64_t)json_integer_value(json_object_iter_value(i));
	}
	return t;
}

static void await_write(struct blockdev *disk, enum qualify_wait wait,
			struct blockdev_completion *ret_done)
{
	struct disk_yield y = { 0 };

	while (blockdev_poll(disk, ret_done, 1) == 0) {
		uint64_t now_ns = clock_now_ns();

		if (wait == QUALIFY_SLEEP)
			blockdev_wait(disk);
		if (wait != QUALIFY_YIELD || !disk_yield_due(&y, now_ns) ||
		    !disk_yield_wanted(&y, now_ns, true))
			continue;
		sched_yield();
		disk_yield_done(&y, now_ns, clock_now_ns());
	}
}

static int write_block(struct blockdev *disk, enum qualify_wait wait, struct histogram *h)
{
	static _Alignas(BLOCK_BYTES) uint8_t block[BLOCK_BYTES];
	struct blockdev_completion done;

	memset(block, (int)(h->count % 255) + 1, sizeof(block));
	uint64_t start_ns = clock_now_ns();
	int rc = blockdev_write(disk, 0, block, BLOCK_BYTES, h->count * BLOCK_BYTES % FILE_BYTES);

	if (rc < 0)
		return rc;
	await_write(disk, wait, &done);
	histogram_record(h, clock_now_ns() - start_ns);
	if (done.result < 0)
		return done.result;
	return done.result == (int32_t)BLOCK_BYTES ? 0 : -EIO;
}

int qualify_time_writes(const struct qualify *q, enum qualify_wait wait, double secs,
			struct qualify_times *ret_times)
{
	static struct histogram h;
	char path[PATH_MAX + 32];
	struct blockdev *disk;

	snprintf(path, sizeof(path), "%s/qualify-%d", q->scratch, (int)getpid());
	int rc = blockdev_file_create(path, FILE_BYTES);

	if (rc < 0)
		return rc;
	rc = blockdev_file_open(path, NULL, &disk);
	unlink(path);
	if (rc < 0)
		return rc;
	uint64_t end_ns = clock_now_ns() + (uint64_t)(secs * NSEC_PER_SEC);

	histogram_init(&h);
	do
		rc = write_block(disk, wait, &h);
	while (rc == 0 && clock_now_ns() < end_ns);
	blockdev_file_close(disk);
	*ret_times = (struct qualify_times) { h.count, histogram_percentile(&h, 50) / NSEC_PER_USEC,
					      histogram_percentile(&h, 99) / NSEC_PER_USEC };
	return rc;
}

void qualify_flush(struct qualify *q)
{
	struct qualify_times t = qualify_stage(q, "durable");
	int rc = q->scratch_elsewhere ? 0 : qualify_time_writes(q, QUALIFY_SLEEP, q->secs, &t);

	if (rc < 0) {
		qualify_add(q, "flush", "cannot write a temporary file in %s: %s", q->scratch,
			    strerror(-rc));
		qualify_flag(q, rc == -EIO ? QUALIFY_FAILED : QUALIFY_SKIPPED,
			     "check the disk, or pass --dir with a writable directory on it");
		return;
	}
	if (q->scratch_elsewhere && t.count < QUALIFY_SAMPLES_MIN) {
		qualify_add(q, "flush",
			    "%s is not on the log's disk, and the node has timed too few writes",
			    q->scratch);
		qualify_flag(q, QUALIFY_SKIPPED,
			     "repeat after clients have written to the running node, or pass --dir "
			     "with a directory on the log's disk");
		return;
	}
	q->flush_us = max_u64(t.p50_us, 1);
	qualify_add(q, "flush", "%s: p50 %" PRIu64 " us, p99 %" PRIu64 " us",
		    q->scratch_elsewhere ? "the node's log writes" : "durable 4 KiB writes",
		    t.p50_us, t.p99_us);
	qualify_figure(q, "samples", t.count);
	qualify_figure(q, "p50_us", t.p50_us);
	qualify_figure(q, "p99_us", t.p99_us);
	if (t.p50_us > FLUSH_US_MAX || t.p99_us > q->config->timers_election_us)
		qualify_flag(q, QUALIFY_WARNING,
			     "every write and election waits for a flush; use a dedicated SSD with "
			     "power-loss protection");
}

void qualify_ratio(struct qualify *q, uint64_t p50_us, uint64_t floor_us, const char *advice)
{
	qualify_figure(q, "p50_us", p50_us);
	qualify_figure(q, "floor_us", floor_us);
	if (p50_us > RATIO_MAX * floor_us)
		qualify_flag(q, QUALIFY_WARNING, "%s", advice);
}

void qualify_latency(struct qualify *q)
{
	struct qualify_times t = qualify_stage(q, "answered");
	uint64_t floor_us = q->flush_us + q->rtt_us;

	if (t.count < QUALIFY_SAMPLES_MIN) {
		qualify_add(q, "latency", "the node has timed too few client writes");
		qualify_flag(q, QUALIFY_SKIPPED,
			     "repeat after clients have written to the running node (with Raft, to "
			     "a shard that it leads)");
	} else if (q->flush_us == 0) {
		qualify_add(q, "latency", "client writes: p50 %" PRIu64 " us, floor unknown",
			    t.p50_us);
		qualify_flag(q, QUALIFY_SKIPPED, "follow the advice of the flush check");
	} else {
		qualify_add(q, "latency",
			    "client writes: p50 %" PRIu64 " us, %.1f times the floor of %" PRIu64
			    " us",
			    t.p50_us, (double)t.p50_us / (double)floor_us, floor_us);
		qualify_ratio(q, t.p50_us, floor_us,
			      "run cairnctl latency under load to find the slow stage");
	}
}
