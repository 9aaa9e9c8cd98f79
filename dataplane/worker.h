/* SPDX-License-Identifier: Apache-2.0 */
/*
 * worker.h: one polling core. A worker owns its shards entirely: their replicas, the store, one log
 * and one queue pair. One round of the loop is worker_poll(); the thread (dataplane/poller.c) only
 * reads the clock and calls it, and the simulator calls the same function with virtual time. One
 * thread calls everything here, one call after the other.
 */
#ifndef CAIRN_DATAPLANE_WORKER_H
#define CAIRN_DATAPLANE_WORKER_H

#include "dataplane/base/config.h"
#include "dataplane/service/view_board.h"
#include "dataplane/tx/confirm.h"

struct worker;

/*
 * worker_size, worker_init: mem (BLOCK_BYTES aligned) stays the caller's. disk is open and
 * formatted; *sb is its superblock after superblock_advance (the incarnation is durable).
 * stats: this worker's slot of the shared region, or private memory; the worker alone writes it.
 * Unless config->store_memory is set, the store is at the start of mem.
 */
uint64_t worker_size(const struct worker_config *config, const struct superblock *sb);
_Static_assert(WORKER_BATCH_BYTES_MIN > ACTIONS_MAX * RECORD_BYTES_MAX, "one step, one batch");

struct worker *worker_init(void *mem, const struct worker_config *config,
			   const struct superblock *sb, struct netdev *net, struct blockdev *disk,
			   struct worker_stats *stats);

/*
 * worker_recover: reads at most so many records of the log into the store; blocks. 1: there may be
 * more, 0: all of them, or a negative errno: -EBADMSG rot at *ret_offset, -ENOSPC the store is
 * smaller than the log's content, or the device's error. Call until it is not 1, before the first
 * poll.
 */
int worker_recover(struct worker *w, uint32_t records_max, uint64_t *ret_offset);

/*
 * worker_next_log: with old_count: worker_init was given log 0; when worker_recover has read a log,
 * here is the next one, and it can be called again. *sb: its superblock.
 */
void worker_next_log(struct worker *w, const struct superblock *sb, struct blockdev *disk);

/*
 * worker_move_log: writes all that counts into another log, formatted and blank, and goes on there;
 * blocks until all is durable, and last the superblock, which then has the incarnation of this life
 * and is *sb. After worker_recover, before the first poll. The logs before stay as they were. To
 * the other nodes it holds as much as they did, written by the same life. 0; -ENOSPC: it does not
 * fit; or the device's error.
 */
int worker_move_log(struct worker *w, struct superblock *sb, struct blockdev *disk);

/*
 * worker_poll: one round: receive burst, disk completions, step, actions, transmit burst, and
 * housekeeping when due. Never blocks. Returns how much it did (frames, completions, timers), 0
 * when idle.
 */
uint32_t worker_poll(struct worker *w, uint64_t now_ns);

/*
 * worker_end: the node stops in good order, and none of its workers is polled any more: the one
 * that has the view service tells the others, who then wait for no lease and no timeout. May be
 * called again, since a datagram may be lost.
 */
void worker_end(struct worker *w, uint64_t now_ns);

/* After the last poll of a clean shutdown, append the TTL clocks so that no elapsed time is lost.
 */
void worker_save_clocks(struct worker *w, uint64_t now_ns);

/*
 * Advance pending log writes without blocking, and return true when none remain. Touches only the
 * log, so another thread may run worker_end() meanwhile.
 */
bool worker_flush(struct worker *w, uint64_t now_ns);

/*
 * Views and leases, of all shards of this worker; after worker_recover.
 * What follows from a call has been sent and is on its way to the disk when it returns; a shadow
 * that must begin anew drops its entries in it, which takes the longer the more there are.
 *
 * worker_install_view: gives the view to each shard that has not got it, or a newer one; *view is
 * not kept. worker_set_lease: the node's lease for that epoch holds until lease_end_ns, 0 gives it
 * up. Both return false when some shard could not take it now, for want of room in the log: some
 * have it, some not; poll, and call again, with the same or something newer. Only after true is a
 * lease given up, or a view installed, at this worker.
 */
bool worker_install_view(struct worker *w, const struct view *view, uint64_t now_ns);
bool worker_set_lease(struct worker *w, uint32_t epoch, uint64_t lease_end_ns, uint64_t now_ns);

/* worker_disk_id: of a node, from the superblock of its worker 0: another disk, another id. */
uint32_t worker_disk_id(const struct superblock *sb);

/*
 * worker_membership: the view service at worker 0; NULL elsewhere, or without one.
 * worker_wants_restart: this incarnation is over: the process must stop, and start again with
 * superblock_advance(.., *ret_above + 1). Any thread may ask.
 */
const struct membership *worker_membership(const struct worker *w);
bool worker_wants_restart(const struct worker *w, uint32_t *ret_above);
/* worker_has_forgotten: then: the superblock must say so (forgot) before the next start speaks. */
bool worker_has_forgotten(const struct worker *w);

/* worker_epoch: the oldest epoch among the views its shards have installed; 0: none yet. */
uint32_t worker_epoch(const struct worker *w);

/* worker_joined: every shard holds, durably, everything committed (replica_status). */
bool worker_joined(const struct worker *w);

/* worker_deadline_ns: when the next poll is useful if nothing arrives; 0: the board has news. */
uint64_t worker_deadline_ns(const struct worker *w);

/*
 * For a thread that sleeps between polls. worker_has_news: since it was last asked it has written
 * something that the other workers of this node act on: wake them. worker_count_ends: what ended
 * its sleeps so far.
 */
struct worker_ends {
	uint64_t port, disk, bell, deadline, vain;
};
bool worker_has_news(struct worker *w);

/* Returns whether records have been submitted to the disk and are not yet durable. */
bool worker_is_writing(const struct worker *w);

/* Returns whether updates currently start in timed rounds (rx/gather.h). */
bool worker_is_gathering(const struct worker *w);
void worker_count_ends(struct worker *w, const struct worker_ends *ends);

/* Returns the free bytes of the log beyond those that compaction needs (log/space.c). */
int64_t worker_log_slack(const struct worker *w);

/*
 * After worker_recover, these return the bytes that the log lacks and the device size that provides
 * them, or 0. A log can be short if an old release wrote it, if it was small and full at a crash,
 * or if an unsafe recovery committed its tail, which makes those keys due for relocation at once.
 */
uint64_t worker_log_lacks(const struct worker *w);
uint64_t worker_log_required_bytes(const struct worker *w);

/* For tests, digests and checks; never called on the hot path. */
struct store *worker_store(struct worker *w);
const struct wal *worker_wal(const struct worker *w);
struct replica *worker_replica(struct worker *w, uint16_t shard); /* NULL: not ours */

#endif
