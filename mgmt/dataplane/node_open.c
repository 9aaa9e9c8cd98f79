/* SPDX-License-Identifier: Apache-2.0 */
/* node_open.c: what a node takes from the machine: folders, locks, log files, memory. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "dataplane/background.h"
#include "dataplane/space/quota.h"
#include "mgmt/common/config_reads.h"
#include "mgmt/common/config_timers.h"
#include "mgmt/common/ctl_proto.h"
#include "mgmt/common/footprint.h"
#include "mgmt/common/lock.h"
#include "mgmt/common/log.h"
#include "mgmt/dataplane/node_priv.h"
#include "mgmt/os/clock.h"
#include "mgmt/os/file.h"
#include "replication/core/transfer/fetch_stream.h"
#include "storage/blockdev_file.h"

/* Timing that no one has needed to change yet. */
#define NODE_HOUSEKEEPING_NS 2000000u
#define NODE_LAZY_NS	     30000000u
#define NODE_SEAL_NS	     100000000u
#define NODE_BUSY_TRIES	     300   /* of 10 ms */
#define NODE_DRIFT_PPM	     1000u /* crystals are ten times better, virtual clocks may not be */
#define NODE_JOIN_QUESTIONS  64u
#define NODE_JOIN_FLOOR	     (16u << 20) /* bytes per second */

static int lock_folder(const char *folder, enum problem_id unusable, int *ret_fd, struct problem *p)
{
	char path[CONFIG_PATH_BYTES + 32];
	int pid = 0;

	snprintf(path, sizeof(path), "%s/" CTL_FILE_LOCK, folder);
	int rc = lock_take(path, ret_fd, &pid);
	if (rc == 0)
		return 0;
	if (rc == -EBUSY) {
		problem_set(p, PROBLEM_ALREADY_RUNNING, "%s is in use by process %d", folder, pid);
		return problem_cure(
			p, "stop process %d first, or give this node its own directories", pid);
	}
	return problem_set(p, rc == -ENOSPC ? PROBLEM_DISK_FULL : unusable, "%s: cannot lock: %s",
			   path, strerror(-rc));
}

int node_lock(struct node *node, struct problem *p)
{
	const struct config *c = node->config;
	int rc = file_make_directories(c->node_runtime);

	if (rc < 0)
		return problem_set(p, PROBLEM_RUNTIME_UNUSABLE,
				   "%s: cannot create the directory: %s", c->node_runtime,
				   strerror(-rc));
	/* Data first: two nodes on one log is the mistake that matters. */
	rc = lock_folder(c->node_data, PROBLEM_DATA_UNUSABLE, &node->data_lock, p);
	if (rc < 0)
		return rc;
	return lock_folder(c->node_runtime, PROBLEM_RUNTIME_UNUSABLE, &node->runtime_lock, p);
}

uint32_t node_floor_read(const struct node *node, bool *ret_forgot)
{
	char path[CONFIG_PATH_BYTES + 32];
	unsigned floor = 0, forgot = 0;

	config_runtime_path(node->config, CTL_FILE_RESTART, path);
	FILE *f = fopen(path, "re");
	if (f && (fscanf(f, "%u %u", &floor, &forgot) < 1 || floor > INCARNATION_MAX))
		floor = forgot = 0;
	if (f)
		fclose(f);
	*ret_forgot = forgot != 0;
	return floor;
}

/* Not durable: without it the next incarnation only has to end once more, and leaves it again. */
void node_floor_write(const struct node *node, uint32_t floor, bool forgot)
{
	char path[CONFIG_PATH_BYTES + 32];

	config_runtime_path(node->config, CTL_FILE_RESTART, path);
	if (floor == 0) {
		unlink(path);
		return;
	}
	FILE *f = fopen(path, "we");
	if (!f)
		return;
	fprintf(f, "%u %u\n", floor, forgot);
	fclose(f);
}

static int not_formatted(struct node_worker *w, const char *path, const char *what)
{
	const struct config *c = w->node->config;

	problem_set(&w->problem, PROBLEM_NOT_FORMATTED, "%s: %s", path, what);
	return problem_cure(&w->problem,
			    "check that the disk is mounted, then run: cairnctl node start %s. If "
			    "the disk is lost and a majority is running, run: cairnctl node "
			    "replace %s. Otherwise see docs/guides/disaster-recovery.md. "
			    "Format a new node with cairnctl cluster init -c %s, adding --join if "
			    "the cluster exists",
			    c->node_name, c->node_name, c->file);
}

/* A log file only ever has the size it was formatted with, so waiting cures nothing. */
static int cut(struct node_worker *w, const char *path)
{
	struct stat st = { 0 };

	(void)stat(path, &st);
	if (w->sb.device_bytes == 0)
		return problem_set(&w->problem, PROBLEM_LOG_ROT,
				   "%s: the file was truncated to %lld bytes", path,
				   (long long)st.st_size);
	return problem_set(&w->problem, PROBLEM_LOG_ROT,
			   "%s: the file was truncated to %lld of its %llu bytes", path,
			   (long long)st.st_size, (unsigned long long)w->sb.device_bytes);
}

static int other_format(struct node_worker *w, const char *path)
{
	bool newer = w->sb.format > SUPERBLOCK_FORMAT;

	return problem_set(
		&w->problem, newer ? PROBLEM_FORMAT_NEWER : PROBLEM_FORMAT_OLDER,
		"%s: the log has format %u, written by %s release; this release uses format %u",
		path, w->sb.format, newer ? "a newer" : "an older", SUPERBLOCK_FORMAT);
}

int node_log_problem(struct node_worker *w, int error, const char *doing)
{
	char path[CONFIG_PATH_BYTES + 32];
	enum problem_id id = PROBLEM_DISK_ERROR;

	config_stream_path(w->node->config, w->log, path);
	switch (error) {
	case -ENOENT:
		return not_formatted(w, path, "no such file; the node is not formatted");
	case -ENODATA:
		return not_formatted(w, path, "not formatted");
	case -ENXIO:
		return cut(w, path);
	case -EBADMSG:
		id = PROBLEM_LOG_ROT;
		break;
	case -EPROTONOSUPPORT:
		return other_format(w, path);
	case -EOVERFLOW:
		id = PROBLEM_INCARNATIONS_USED;
		break;
	case -EISDIR:
	case -ENOTBLK:
		return problem_set(&w->problem, PROBLEM_WRONG_DATA,
				   "%s: not a regular file or block device", path);
	case -EACCES:
	case -EPERM:
	case -EROFS:
		id = PROBLEM_DATA_UNUSABLE;
		break;
	case -EAGAIN:
	case -EBUSY:
		id = PROBLEM_ALREADY_RUNNING;
		break;
	case -ENOSPC:
		id = PROBLEM_DISK_FULL;
		break;
	default:
		break;
	}
	return problem_set(&w->problem, id, "%s: %s: %s", path, doing,
			   error == -EBADMSG ? "damaged" : strerror(-error));
}

static int check_owner(struct node_worker *w, const char *path)
{
	int rc = config_owns_log(w->node->config, &w->sb, w->log, path, &w->problem);

	if (rc == 0 && w->sb.fingerprint != superblock_shape(&w->sb))
		return problem_set(&w->problem, PROBLEM_WRONG_DATA,
				   "%s: the superblock's fingerprint does not match its settings",
				   path);
	return rc;
}

/*
 * A killed process's disk queue lives on in the kernel for some ms and keeps the file locked. Our
 * own lock says that no node runs on this folder, so it is worth waiting.
 */
int node_open_file(const struct node *node, const char *path, struct blockdev_file_options options,
		   struct blockdev **ret_disk)
{
	const struct config *c = node->config;
	struct timespec pause = { .tv_nsec = 10000000 };

	options.io_core = node->io_core;
	for (uint32_t i = 0; i < c->cpu_cores.count; i++)
		CPU_SET(c->cpu_cores.core[i], &options.avoided_cores);
	int rc = blockdev_file_open(path, &options, ret_disk);

	for (int i = 0; rc == -EBUSY && i < NODE_BUSY_TRIES && !node->stop; i++) {
		nanosleep(&pause, NULL);
		rc = blockdev_file_open(path, &options, ret_disk);
	}
	return rc;
}

static int open_patiently(const char *path, struct node_worker *w, bool read_only)
{
	struct blockdev_file_options options = { .shared = w->node->idle != IDLE_SPIN,
						 .read_only = read_only };

	return node_open_file(w->node, path, options, &w->disk);
}

int node_disk_reopen(struct node_worker *w, const char *path, bool read_only)
{
	int rc = open_patiently(path, w, read_only);

	return rc < 0 ? node_log_problem(w, rc, "cannot open") : 0;
}

int node_disk_look(struct node_worker *w)
{
	_Alignas(BLOCK_BYTES) uint8_t scratch[BLOCK_BYTES];
	char path[CONFIG_PATH_BYTES + 32];

	config_stream_path(w->node->config, w->log, path);
	int rc = open_patiently(path, w, false);
	if (rc < 0)
		return node_log_problem(w, rc, "cannot open");
	rc = superblock_read(w->disk, scratch, &w->sb);
	if (rc < 0)
		return node_log_problem(w, rc, "cannot read the superblock");
	rc = superblock_damaged_copy(w->disk, scratch);
	if (rc >= 0)
		log_event(LOG_LEVEL_WARNING, "superblock_copy_damaged",
			  "file=\"%s\" copy=%d data=intact cure=\"this start rewrites it\"", path,
			  rc);
	rc = superblock_log_is_used(w->disk, scratch);
	if (rc < 0 && rc != -EIO) /* format had written there */
		return node_log_problem(w, rc, "cannot read");
	w->used = rc != 0;
	return check_owner(w, path);
}

int node_disk_open(struct node_worker *w)
{
	char path[CONFIG_PATH_BYTES + 32];
	int rc = node_disk_look(w);

	config_stream_path(w->node->config, w->index, path);
	return rc == 0 ? node_log_grow(w, path) : rc;
}

/*
 * one_is_new: a log file that never was in use among others that were: it was lost, and formatted
 * by itself. It would vote in its shards as if they had never promised anything. All files get the
 * incarnation of a start before any of them is written.
 */
static int one_is_new(const struct node *node, struct problem *p)
{
	bool used = false;

	for (uint16_t i = 0; i < node->log_count; i++)
		used |= node->worker[i].used;
	for (uint16_t i = 0; used && i < node->log_count; i++)
		if (node->worker[i].sb.incarnation == 0)
			return problem_set(p, PROBLEM_LOG_ROT,
					   "%s: log file %u was reformatted without the others, so "
					   "its data is lost",
					   node->config->node_data, i);
	return 0;
}

int node_disks_agree(const struct node *node, struct problem *p)
{
	const struct superblock *first = &node->worker[0].sb;

	for (uint16_t i = 1; i < node->log_count; i++) {
		const struct superblock *sb = &node->worker[i].sb;
		/* One that took the place of a damaged log is formatted to join, whatever they are.
		 */
		bool witness = ((sb->flags ^ first->flags) & SUPERBLOCK_WITNESS) != 0;

		if (sb->fingerprint != first->fingerprint || witness ||
		    sb->shard_count != first->shard_count ||
		    sb->stream_count != first->stream_count)
			return problem_set(p, PROBLEM_WRONG_DATA,
					   "%s: log files 0 and %u come from different clusters",
					   node->config->node_data, i);
		if (sb->disk_id == first->disk_id)
			return problem_set(p, PROBLEM_WRONG_DATA,
					   "%s: log files 0 and %u have the same disk ID",
					   node->config->node_data, i);
	}
	if (node->worker_count > first->shard_count) {
		problem_set(p, PROBLEM_CONFIG_CONFLICT,
			    "%u workers are configured, but this node was formatted for %u shards",
			    node->worker_count, first->shard_count);
		return problem_cure(p, "set [cpu] workers to %u at most", first->shard_count);
	}
	return one_is_new(node, p);
}

/* This is a system call, so it suits only diagnosis. */
static uint64_t cpu_ns(void *context)
{
	(void)context;
	return clock_read_ns(CLOCK_THREAD_CPUTIME_ID);
}

static uint64_t clock_ns(void *context)
{
	(void)context;
	return idle_clock_ns();
}

static uint64_t shown_ns(void *context)
{
	(void)context;
	return idle_shown_ns();
}

static uint64_t wall_ms(void *context)
{
	(void)context;
	return clock_unix_ms();
}

static void membership_settings(const struct config *c, struct membership_config *m)
{
	/* A node without a name of its own keeps what it was added under. */
	if (c->node_named)
		memcpy(m->name, c->node_name, sizeof(m->name));
	m->heartbeat_ns = c->timers_heartbeat_us * 1000u;
	m->idle_ns = config_timers_idle_us(c) * 1000u;
	m->election_ns = c->timers_election_us * 1000u;
	m->lease_ns = c->timers_lease_us * 1000u;
	m->detect_ns = c->timers_detect_us * 1000u;
	m->recover_ns = c->timers_recover_ms * 1000000u;
	m->suspect_wait_ns = max_u64(CONFIG_SUSPECT_WAIT_MS, c->timers_recover_ms) * 1000000u;
	m->lossy_disk = c->cluster_lossy_disks != 0;
	m->holddown_ns = c->timers_holddown_ms * 1000000u;
	m->slow_ns = c->timers_slow_ms * 1000000u;
	m->slow_floor_ns = c->timers_slow_floor_us * 1000u;
	m->stall_ns = config_timers_stall_us(c) * 1000u;
	m->slow_factor = (uint32_t)c->timers_slow_factor;
	m->drift_ppm = NODE_DRIFT_PPM;
}

/* Of the raft shards. Times like those of the view service. */
static void raft_settings(const struct config *c, struct raft_config *raft)
{
	raft->heartbeat_ns = c->timers_heartbeat_us * 1000u;
	raft->election_ns = c->timers_election_us * 1000u;
	raft->disk_ns = c->timers_slow_ms * 1000000u;
	raft->drift_ppm = NODE_DRIFT_PPM;
}

/* A request costs a worker microseconds, so this pause keeps verification below 2% of its time. */
#define VERIFY_STEP_NS	  6000000ull
#define VERIFY_TIMEOUT_NS 5000000000ull

/* How this node takes part: what it was formatted for, and founds. */
static void service_settings(const struct node_worker *w, struct worker_config *ret)
{
	struct node *node = w->node;
	const struct superblock *first = &node->worker[0].sb;
	const char *loop_clock = getenv("CAIRN_LOOP_CLOCK");

	ret->service = true;
	ret->cpu_ns = loop_clock && strcmp(loop_clock, "cpu") == 0 ? cpu_ns : NULL;
	ret->clock_ns = clock_ns;
	ret->shown_ns = shown_ns;
	ret->wall_ms = wall_ms;
	membership_settings(node->config, &ret->membership);
	raft_settings(node->config, &ret->raft);
	ret->membership.seed = ret->seed;
	ret->membership.disk_id = worker_disk_id(first);
	ret->membership.suspect = node->is_suspect;
	ret->membership.clean_mark = node->clean_mark;
	ret->membership.life = node->life;
	ret->membership.previous_life = node->previous_life;
	ret->membership.forgot = first->forgot || node->forgot;
	/* A log that took the place of a damaged one founds nothing. */
	ret->first = (first->flags | w->sb.flags) & SUPERBLOCK_JOINING ? NULL : &node->first;
	ret->board = node->board;
	ret->extent = node_evidence_extent(w);
	if (config_confirms_reads(node->config))
		ret->confirm = &node->confirm;
	ret->control = w->index == 0 ? node->control : NULL;
	ret->gossip = w->index == 0 ? node->gossip : NULL;
	ret->pulses = w->index == 0 ? node->pulses : NULL;
	ret->verify = (struct verify_config) {
		.slot = &node->verify->worker[w->index],
		.interval_ns = node->config->storage_verify_interval_s * 1000000000u,
		.step_ns = VERIFY_STEP_NS,
		.timeout_ns = VERIFY_TIMEOUT_NS,
	};
	ret->latency = &node->latency->worker[w->index];
	ret->latency_ops = &node->latency->ops[w->index];
	ret->extra = &node->region->extra[w->index].stats;
	ret->activity = node->activity ? &node->activity->slot[w->index] : NULL;
	ret->tap = node->tap ? &node->tap->ring[w->index] : NULL;
}

/* join_rate: of one shard, so that all of them together copy what the node may. */
static uint64_t join_rate(const struct config *c, uint16_t shard_count)
{
	uint64_t bytes = c->net_join_mib_s << 20;

	return bytes == 0 ? 0 : bytes / shard_count + 1;
}

/* join_streams: likewise, with so many questions under way. */
static uint32_t join_streams(uint16_t shard_count)
{
	uint32_t streams = NODE_JOIN_QUESTIONS / shard_count;

	return streams == 0 ? 1 : streams < FETCH_STREAMS_MAX ? streams : FETCH_STREAMS_MAX;
}

void node_worker_config(const struct node_worker *w, struct worker_config *ret_config)
{
	const struct config *c = w->node->config;
	uint64_t seed[4];

	/* Session ids and the key hash must not be predictable, nor repeat over restarts. */
	must(getrandom(seed, sizeof(seed), 0) == sizeof(seed));
	*ret_config = (struct worker_config) {
		.seed = seed[0],
		.keys = w->node->key_board,
		.retransmit_ns = c->timers_retransmit_us * 1000u,
		.replay_ns = c->timers_replay_us * 1000u,
		.hello_ns = c->timers_hello_us * 1000u,
		.queue_ns = min_u64(CONGESTION_QUEUE_NS, c->timers_detect_us * 1000u / 4),
		.join_delta = true,
		.join_bytes_per_s = join_rate(c, w->sb.shard_count),
		.join_floor_bytes_per_s = NODE_JOIN_FLOOR / w->sb.shard_count,
		.join_streams = join_streams(w->sb.shard_count),
		.housekeeping_ns = NODE_HOUSEKEEPING_NS,
		.lazy_ns = w->node->idle == IDLE_WAIT ? NODE_LAZY_NS : 0,
		.slice_keys = w->node->idle == IDLE_SPIN ? SLICE_KEYS_SPIN : SLICE_KEYS_DEFAULT,
		.scrub_ns = c->storage_scrub_hours * 3600 * 1000000000u,
		.store = node_memory_store(w),
		.wal = { .seal_ns = NODE_SEAL_NS,
			 .interval_ns = c->storage_batch_interval_us * 1000u },
		.secret = { seed[2], seed[3] },
		.port_base = (uint16_t)c->net_port,
		.bundle_mtu = (uint16_t)c->net_mtu,
		.bundle_timing = BUNDLE_TIMING,
		.netmask = ~0u << (32 - c->net_address.prefix_bits),
		.gateway = (uint32_t)c->net_gateway,
		.worker_index = w->index,
		.worker_count = w->node->worker_count,
		.old_count = node_workers_change(w->node) ? w->node->log_count : 0,
		.space_low_permille = QUOTA_RESERVE_PERMILLE,
		.report_lock = node_resolver_report,
		.resolver_context = w->node,
		.on_memory_damage = node_damage_in_memory,
		.damage_context = w,
		.space = w->node->worker_count > 1 ? w->node->space : NULL,
		.locks_resolved = &w->node->locks_resolved,
		.leases = &w->node->leases,
	};
	footprint_set_tables(ret_config);
	ret_config->store.seed = seed[1];
	must(getrandom(ret_config->key_seed, sizeof(ret_config->key_seed), 0) ==
	     sizeof(ret_config->key_seed));
	memcpy(ret_config->ip, c->ip, sizeof(c->ip));
	service_settings(w, ret_config);
}
