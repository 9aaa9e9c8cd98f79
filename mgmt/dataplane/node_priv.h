/* SPDX-License-Identifier: Apache-2.0 */
/*
 * node_priv.h: what the sources of a node share: node.c (order of events), node_open.c (files,
 * memory), node_log.c (logs made anew), node_workers.c (another number of them), node_life.c (which
 * process this is), node_local.c (programs of this machine).
 */
#ifndef CAIRN_MGMT_DATAPLANE_NODE_PRIV_H
#define CAIRN_MGMT_DATAPLANE_NODE_PRIV_H

#include <pthread.h>

#include "dataplane/base/lease_board.h"
#include "dataplane/local/local.h"
#include "dataplane/local/shm_server.h"
#include "dataplane/poller.h"
#include "dataplane/service/view_board.h"
#include "dataplane/telemetry/control.h"
#include "dataplane/telemetry/verify_region.h"
#include "dataplane/worker.h"
#include "mgmt/dataplane/node.h"
#include "mgmt/dataplane/node_store.h"
#include "mgmt/dataplane/populator.h"
#include "mgmt/dataplane/port_restart.h"
#include "storage/superblock.h"

/* Where a worker's thread is; each step is a meeting with the main thread. */
enum node_step {
	NODE_STEP_OPEN = 1,    /* its log file is open, its superblock read */
	NODE_STEP_RECOVER = 2, /* incarnation durable, log read */
	NODE_STEP_RUN = 3,     /* polling, until stop */
};

struct node_worker {
	struct node *node;
	uint16_t index;
	pthread_t thread;
	bool thread_started;
	struct blockdev *disk;
	struct blockdev *spill_disk; /* may be NULL */
	struct superblock sb;
	bool used;    /* the log holds something */
	uint16_t log; /* number of the log file at hand: its own, but see node_workers.c */
	struct netdev *net;
	struct worker *worker;
	void *mem;
	uint64_t mem_bytes;
	uint64_t memory_share; /* bytes of normal pages available to this worker */
	uint64_t huge_share;   /* the same for reserved huge pages */
	struct node_store store;
	struct populator populator; /* unused with reserved huge pages */
	int memory_node;      /* NUMA node of its core; -1: there is only one, or it has no core */
	uint64_t recovery_ns; /* how long reading the log took */
	uint64_t damaged_told, mended_told; /* of what the scrub has found in the log */
	struct poller poller;
	int rc; /* of the step just done; problem filled when < 0 */
	struct problem problem;
};

/* Programs of this machine: all zeros where the port has nothing for them. */
struct node_local {
	struct local local;
	struct local_region *region;
	struct sleeper sleeper; /* the thread's */
	pthread_t thread;
	int stop_fd; /* read by the thread, to end */
	bool started;
};

struct node_shm {
	struct shm_server server;
	pthread_t thread;
	int stop_fd;
	bool started;
};

struct node {
	const struct config *config;
	bool (*should_stop)(void);
	int runtime_lock, data_lock;
	struct stats_region *region;
	struct control_region *control;
	struct latency_region *latency;
	struct gossip_region *gossip;
	struct pulse_region *pulses; /* may be NULL */
	struct verify_region *verify;
	struct activity_region *activity;
	struct tap_region *tap;
	struct view_board *board;
	struct node_keys *keys; /* both NULL without a key file */
	const struct key_board *key_board;
	struct confirm_board confirm;
	struct space_share space[WORKERS_MAX];
	struct membership_state first; /* of founding nodes */
	uint64_t locked_ns;	       /* no earlier process of this node has run since then */
	bool spills;		       /* see node_spill_prepare */
	bool net_started;
	atomic_bool memory_huge; /* any worker may clear it */
	bool has_local;		 /* the port has a netdev for programs of this machine */
	bool port_missing;
	uint64_t port_failing_ns[PORT_STATS_MAX]; /* when each port stopped working, or 0 */
	bool port_lost;				  /* only a new process can open the port again */
	struct port_restart port_restart;
	enum idle_policy idle;
	struct io_core *io_core; /* may be NULL */
	uint32_t incarnation;
	uint32_t life, previous_life; /* of this process and of the one before; 0: not known */
	bool forgot; /* the one before was told that its disk lacks what it had promised */
	bool is_suspect, is_trust_recorded; /* node_trust.c */
	uint64_t clean_mark;
	struct node_extent *extents; /* node_evidence.c: by worker; NULL if unavailable */
	bool has_evidence;	     /* as the superblock recorded at startup */
	bool is_alarmed, must_rejoin;
	bool quarantine_checked;
	bool marker_failed;	  /* the last update of the sole-data-node marker must be retried */
	uint64_t marked_revision; /* membership state that the sole-data-node marker reflects */
	uint32_t floor; /* the incarnation before had to end: this one must be above; 0: no */
	uint16_t worker_count;
	uint16_t log_count; /* files there are; not worker_count: the workers write new ones */
	struct node_worker worker[WORKERS_MAX];
	struct superblock old[WORKERS_MAX]; /* of those files, then */
	struct node_local local;
	struct node_resolver *resolver; /* changes only while the workers do not poll */
	_Atomic uint64_t locks_resolved;
	struct lease_board leases;
	struct node_shm shm;
	int store_socket; /* see node_store_listen; -1 if there is none */

	pthread_mutex_t mutex; /* of the three below */
	pthread_cond_t moved;
	uint32_t arrived; /* workers that have done `step` */
	int step;	  /* the step workers may do; 0: go home */

	_Alignas(THREAD_LINE_BYTES) atomic_bool stop; /* pollers read it in each round */
	atomic_uint done;			      /* workers that poll no more */
};

/* node_lock: makes the runtime folder, takes both locks. 0 or -EINVAL and *p. */
int node_lock(struct node *node, struct problem *p);

/*
 * node_regions_create: the files of counters, view service, latencies, gossip and tap, of zeros but
 * for identity, and the workers' board (node_regions.c). 0 or -EINVAL and *p.
 */
int node_regions_create(struct node *node, struct problem *p);

/*
 * node_region_map: a file of zeros for others to read, under a temporary name, so that a reader of
 * the old one keeps what it mapped. node_region_publish: under its own, when it says whose it is. 0
 * or a negative errno.
 */
int node_region_map(const char *path, size_t bytes, void **ret_region);
int node_region_publish(const char *path);

/*
 * Starts DPDK and opens the node's ports, waiting for the main port if it is missing. Returns 0,
 * -EINTR if the node was told to stop, or -EINVAL with *p set.
 */
int node_ports_open(struct node *node, struct problem *p);

/* Checks the ports. The main thread calls this periodically. */
void node_ports_watch(struct node *node);

/* node_local_start: when the workers are there. node_local_stop: while the port is still open. */
void node_local_start(struct node *node);
void node_local_stop(struct node *node);

/*
 * The resolver thread, which node_shm_start and node_shm_stop control. node_resolver_start returns
 * 0 or a negative errno. node_resolver_report is the workers' report_lock, with the node as
 * context.
 */
int node_resolver_start(struct node *node);
void node_resolver_stop(struct node *node);
void node_resolver_report(void *context, const struct abandoned_lock *lock);

/* Start before the logs are opened, and report after each has been written. */
void node_io_core_start(struct node *node);
void node_io_core_report(const struct node *node);

/* Keeps the calling thread off the cores that are dedicated to workers. */
void node_avoid_worker_cores(const struct config *c);

/* Start after node_local_start and before the workers poll. Stop after the workers have exited. */
void node_shm_start(struct node *node);
void node_shm_stop(struct node *node);

/*
 * node_floor_read, node_floor_write: the word an incarnation that had to end leaves for the next
 * one, and for cairnd, in the runtime folder: its floor, and whether the disk has forgotten
 * something. write with 0 takes it away.
 */
uint32_t node_floor_read(const struct node *node, bool *ret_forgot);
void node_floor_write(const struct node *node, uint32_t floor, bool forgot);

/* node_keys_start loads the key file and returns 0, or -EINVAL and *p. _watch reloads it. */
int node_keys_start(struct node *node, struct problem *p);
void node_keys_watch(struct node *node);
bool node_keys_need_restart(const struct node *node); /* see key_sync_has_missed_revision */

/* Ends the thread that renews the key file's lease, if any. Call before the workers stop. */
void node_keys_stop(struct node *node);

/* node_trust.c. Begin before the superblocks advance, and end after the workers have stopped. */
void node_trust_begin(struct node *node);
void node_trust_watch(struct node *node);
void node_trust_revoke(const struct node *node);
void node_trust_end(struct node *node);

/* Returns the kernel's boot ID, or "". */
#define NODE_BOOT_BYTES 40u
void node_boot_name(char out[NODE_BOOT_BYTES]);

/*
 * node_evidence.c. Call node_evidence_begin() once the superblocks have been read, and
 * node_evidence_recovered() once the logs have. node_evidence_set_aside() returns -ERESTART if it
 * has replaced the worker's log. node_evidence_end() needs stopped workers.
 */
int node_evidence_begin(struct node *node, struct problem *p);
int node_evidence_set_aside(struct node_worker *w);
int node_evidence_recovered(struct node *node, struct problem *p);
void node_evidence_watch(struct node *node);
void node_evidence_end(struct node *node);
_Atomic uint64_t *node_evidence_extent(const struct node_worker *w);
uint64_t node_evidence_missing_batches(const struct node_worker *w);
/* Returns whether batches went missing after a clean stop. If so, the next start accepts that. */
bool node_evidence_take_clean_stop(const struct node_worker *w);

/* Replaces a log with an empty, stale one. It is quarantined first, unless ret_kept is NULL. */
int node_damage_empty_log(const struct node_worker *w, const char *path, char *ret_kept);

/* node_life_begin: draws node->life, finds node->previous_life. With both locks held. */
void node_life_begin(struct node *node);

/* Waits until longer leases from before the restart have expired. Returns 0 or -EINTR. */
int node_timers_settle(const struct node *node);

/*
 * node_disk_look: opens the log file of the number w->log, and checks whose it is. node_disk_open:
 * in the worker's thread: likewise its own, which grows if it must.
 */
int node_disk_look(struct node_worker *w);
int node_disk_open(struct node_worker *w);
/* node_disk_reopen: the same file, closed meanwhile; read_only: beside others that read it. */
int node_disk_reopen(struct node_worker *w, const char *path, bool read_only);

/* node_disks_agree: all log files are of one node and one format. 0 or -EINVAL and *p. */
int node_disks_agree(const struct node *node, struct problem *p);

/* Divides the machine's free memory among the workers, according to the sizes of their stores. */
void node_memory_divide(struct node *node);

/* Returns the size of the worker's store. */
struct store_config node_memory_store(const struct node_worker *w);

/* Reports in w->problem that the worker's log does not fit its store. Returns -EINVAL. */
int node_memory_fail_store(struct node_worker *w);

/*
 * Returns zeroed memory for worker_init, and sets config->on_growth. It uses what remains of the
 * worker's share of huge pages first, and then normal pages. Without any huge pages, the memory is
 * not populated yet. On failure, returns NULL and sets *p.
 */
void *node_memory(struct node_worker *w, struct worker_config *config, struct idle *idle,
		  struct problem *p);

/* node_worker_config: what a worker is told. */
void node_worker_config(const struct node_worker *w, struct worker_config *ret_config);

/* node_log_problem: says what a negative errno of superblock or log means for file w. -EINVAL. */
int node_log_problem(struct node_worker *w, int error, const char *doing);

/* ---- node_log.c ------------------------------------------------------------------------------ */

/*
 * node_log_make: a new file, formatted for what *sb says, which then has all of its superblock. It
 * has `wanted` bytes; where there is no room for them, sb->device_bytes. 0, or a negative errno;
 * *ret_disk may be open then, too.
 */
int node_log_make(const char *path, uint64_t wanted, struct superblock *sb,
		  struct blockdev **ret_disk);
/* node_log_grow: the log has the size that is configured, if there is room for it. */
int node_log_grow(struct node_worker *w, const char *path);
/*
 * node_log_extend_if_full: after recovery: a log that is full for good gets longer. 0: it need not.
 * -EINVAL and w->problem: there is no room. -ERESTART: it is, and the process must start again to
 * use it.
 */
int node_log_extend_if_full(struct node_worker *w, const char *path);
/* node_log_convert: after recovery: the log has today's format. 0, or a negative errno. */
int node_log_convert(struct node_worker *w, const char *path);
bool node_log_is_device(const char *path);

/* ---- node_damage.c --------------------------------------------------------------------------- */

/*
 * node_damage_replace_log: quarantines a log that is damaged at `offset` and creates an empty one.
 * Returns 0 if the process must now restart, -EBADMSG if the cluster has no other data node, or
 * another negative errno.
 */
int node_damage_replace_log(const struct node_worker *w, const char *path, uint64_t offset);
/*
 * node_damage_check_tail: after recovery, reports an unreadable end of the log. Returns 0,
 * -ERESTART if the process must restart to catch up from its peers, or -EINVAL with w->problem set
 * if it has none.
 */
int node_damage_check_tail(struct node_worker *w, const char *path);
/*
 * node_damage_watch: reports scrub results, records whether this is the only data node, and deletes
 * quarantined logs after the catch-up.
 */
void node_damage_watch(struct node *node);
/* The workers' on_memory_damage, with a node_worker as context. Ends the process. */
void node_damage_in_memory(const void *context, const void *address);

/* ---- node_workers.c -------------------------------------------------------------------------- */

/* node_workers_change: the log files are for another number of workers. */
static inline bool node_workers_change(const struct node *node)
{
	return node->log_count != 0 && node->log_count != node->worker_count;
}

/*
 * node_workers_detect: with the folders locked, before there are threads: how many log files there
 * are; if not one for each worker, all are looked at. _plan: once the incarnation is known: what
 * the workers begin with then. _take: when all new logs are whole: they count from now on. 0, or
 * -EINVAL and *p. _end: whatever was left unfinished is gone.
 */
int node_workers_detect(struct node *node, struct problem *p);
void node_workers_plan(struct node *node);
int node_workers_commit(struct node *node, struct problem *p);
void node_workers_end(struct node *node);

/*
 * In the worker's thread. node_workers_read: opens the old log of that number, in place of the one
 * before. _write: all is read: makes the worker's own log. 0, or -EINVAL and w->problem.
 */
int node_workers_read(struct node_worker *w, uint16_t log);
int node_workers_write(struct node_worker *w);

/* Returns the minimum size of a new log. Each shard keeps its part of the log that held it. */
uint64_t node_workers_least_bytes(const struct node_worker *w);

/* ---- node_spill.c ---------------------------------------------------------------------------- */

/* Decides whether the node spills, and removes unused files. Call it before the workers start. */
void node_spill_prepare(struct node *node);

/* Adds the worker's spill file, if it has one, to `config`. Returns 0, or -EINVAL and w->problem.
 */
int node_spill_open(struct node_worker *w, struct worker_config *config);

/* Like blockdev_file_open, but with the node's cores, and it waits for a killed predecessor. */
struct blockdev_file_options;
int node_open_file(const struct node *node, const char *path, struct blockdev_file_options options,
		   struct blockdev **ret_disk);

#endif
