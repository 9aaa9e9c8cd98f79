/* SPDX-License-Identifier: Apache-2.0 */
/*
 * node_damage.c: what a node does when its log or its memory is damaged.
 *
 * If the cluster has another data node, the node quarantines the log (common/quarantine.h) and
 * restarts on an empty one. The peers treat it like a disk restored from an old copy: the node must
 * catch up before its votes count. It deletes the quarantined log only when it has caught up.
 *
 * The only data node of a cluster has no peer to catch up from. It leaves its log untouched and
 * refuses to start. The damage may hide the membership record that made it the only data node, so a
 * marker file in the data directory records that fact too.
 */
#include <errno.h>
#include <stdio.h>
#include <sys/random.h>
#include <unistd.h>

#include "mgmt/common/ctl_proto.h"
#include "mgmt/common/log.h"
#include "mgmt/common/logged_view.h"
#include "mgmt/common/quarantine.h"
#include "mgmt/common/wal_scan.h"
#include "mgmt/dataplane/node_priv.h"
#include "replication/membership/data_peers.h"
#include "storage/blockdev_file.h"

#define SOLE_MARKER "sole-data-node"

static void sole_marker_path(const struct node *node, char path[STREAMS_PATH_BYTES])
{
	snprintf(path, STREAMS_PATH_BYTES, "%s/" SOLE_MARKER, node->config->node_data);
}

static void update_sole_marker(struct node *node)
{
	char path[STREAMS_PATH_BYTES];
	struct control_status status;
	bool retrying = node->marker_failed;
	int rc;

	if (!control_status(node->control, &status) ||
	    (status.state.revision == node->marked_revision && !retrying))
		return;
	node->marked_revision = status.state.revision;
	sole_marker_path(node, path);
	if (membership_has_data_peers(&status.state, (uint8_t)node->config->node_id))
		rc = unlink(path) == 0 || errno == ENOENT ? 0 : -errno;
	else
		rc = blockdev_file_create(path, BLOCK_BYTES);
	node->marker_failed = rc < 0 && rc != -EEXIST;
	if (node->marker_failed && !retrying)
		log_event(LOG_LEVEL_WARNING, "marker_not_updated",
			  "file=\"%s\" error=\"%s\" cure=\"check the free space and permissions of "
			  "the data directory\"",
			  path, strerror(-rc));
}

static bool is_marked_sole(const struct node *node)
{
	char path[STREAMS_PATH_BYTES];

	sole_marker_path(node, path);
	return access(path, F_OK) == 0;
}

static void visit_view(void *view, const struct wal_scan_item *item)
{
	if (item->kind != WAL_SCAN_GAP)
		(void)logged_view_add(view, &item->record);
}

/*
 * The configuration lists the initial members, which may have been removed since. It is used only
 * if the log holds no readable membership state. If the scan itself fails, the result is
 * `if_unknown`.
 */
static bool has_data_peers(const struct node *node, bool if_unknown)
{
	struct logged_view view = { .state = node->first };
	char path[CONFIG_PATH_BYTES + 32];
	struct wal_scan scan;

	config_stream_path(node->config, 0, path);
	if (wal_scan_open(&scan, path) < 0)
		return if_unknown;
	wal_scan_walk(&scan, visit_view, &view);
	wal_scan_close(&scan);
	if (view.index == 0 && (scan.sb.flags & SUPERBLOCK_JOINING))
		return true;
	return membership_has_data_peers(&view.state, (uint8_t)node->config->node_id);
}

/*
 * A new disk ID invalidates every batch on the device. The folded ID that the peers know
 * (superblock_disk) stays the same. Generations restart at 1, so the old superblock remains in
 * force until both copies are overwritten.
 */
static int replace_device(const struct node_worker *w, const char *path, struct superblock *sb,
			  char *kept)
{
	_Alignas(BLOCK_BYTES) uint8_t scratch[BLOCK_BYTES];
	uint32_t mask;
	int rc = kept ? quarantine_add(w->node->config->node_data, path, kept) : 0;

	if (rc < 0)
		return rc;
	if (getrandom(&mask, sizeof(mask), 0) != sizeof(mask))
		return -EIO;
	mask |= 1;
	sb->disk_id ^= (uint64_t)mask << 32 | mask;
	sb->generation = 0;
	rc = superblock_advance(w->disk, scratch, sb, 0);
	return rc == 0 ? superblock_advance(w->disk, scratch, sb, 0) : rc;
}

static int replace_file(const struct node_worker *w, const char *path, struct superblock *sb,
			char *kept)
{
	_Alignas(BLOCK_BYTES) uint8_t scratch[BLOCK_BYTES];
	char next[CONFIG_PATH_BYTES + 40];
	struct blockdev *disk = NULL;
	int rc;

	snprintf(next, sizeof(next), "%s.tmp", path);
	rc = node_log_make(next, w->node->config->storage_wal_bytes, sb, &disk);
	if (rc == 0)
		rc = superblock_advance(disk, scratch, sb, w->sb.incarnation);
	blockdev_file_close(disk);
	if (rc == 0 && kept)
		rc = quarantine_add(w->node->config->node_data, path, kept);
	if (rc == 0)
		rc = blockdev_file_replace(next, path);
	if (rc < 0)
		unlink(next);
	return rc;
}

int node_damage_empty_log(const struct node_worker *w, const char *path, char *ret_kept)
{
	struct superblock sb = w->sb;

	sb.forgot = true;
	sb.flags |= SUPERBLOCK_JOINING; /* an empty log must not bootstrap a cluster */
	sb.features &= ~FEATURE_EVIDENCE;
	return node_log_is_device(path) ? replace_device(w, path, &sb, ret_kept)
					: replace_file(w, path, &sb, ret_kept);
}

int node_damage_replace_log(const struct node_worker *w, const char *path, uint64_t offset)
{
	const bool device = node_log_is_device(path);
	char kept[STREAMS_PATH_BYTES];
	int rc;

	if (w->node->has_evidence || is_marked_sole(w->node) || !has_data_peers(w->node, false))
		return -EBADMSG;
	rc = node_damage_empty_log(w, path, kept);
	if (rc < 0)
		log_event(LOG_LEVEL_ERROR, "damaged_log_stays",
			  "file=\"%s\" error=\"%s\" meaning=\"the node cannot keep the damaged log "
			  "and"
			  " create an empty one\" cure=\"free space for a second log in the data"
			  " directory, then restart the node\"",
			  path, strerror(-rc));
	else
		log_event(LOG_LEVEL_ERROR, "log_damaged",
			  "%s=\"%s\" offset=%llu action=\"restarting with an empty log to catch up"
			  " from the other nodes\" kept=\"%s\" cure=\"if no other node has the "
			  "data, use cairnutil recover --salvage\"",
			  device ? "device" : "file", path, (unsigned long long)offset, kept);
	return rc;
}

static int restart_as_suspect(const struct node_worker *w, const char *path, uint64_t missing)
{
	log_event(LOG_LEVEL_WARNING, "log_replaced",
		  "file=\"%s\" batches=%llu meaning=\"the log is shorter than when the node "
		  "stopped, so it is probably an older copy\" action=\"restarting to compare it "
		  "with the other nodes\"",
		  path, (unsigned long long)missing);
	node_trust_revoke(w->node);
	/* The file also tells cairnd that this is no crash. */
	node_floor_write(w->node, w->node->incarnation, false);
	return -ERESTART;
}

/* Flushed writes have vanished although the machine has not stopped (node_evidence.c). */
static int check_extent(const struct node_worker *w, const char *path)
{
	uint64_t missing = node_evidence_missing_batches(w);
	bool peers;

	if (missing == 0 || w->sb.forgot || w->node->forgot)
		return 0;
	peers = has_data_peers(w->node, true);
	if (node_evidence_take_clean_stop(w))
		return peers ? restart_as_suspect(w, path, missing) : 0;
	log_event(peers ? LOG_LEVEL_WARNING : LOG_LEVEL_ERROR, "log_shortened",
		  "file=\"%s\" batches=%llu meaning=\"the log lacks writes that the previous "
		  "process had flushed\" action=\"%s\" cure=\"check the disk. To restore older "
		  "copies of all nodes' logs, first delete %s/" CTL_FILE_EXTENTS " on each node\"",
		  path, (unsigned long long)missing,
		  peers ? "restarting to catch up from the other nodes"
			: "continuing without them, because there is no other data node",
		  w->node->config->node_runtime);
	if (!peers)
		return 0;
	/* If the log is an older copy, so is the incarnation in its superblock. */
	node_floor_write(w->node, w->node->incarnation + UNHEARD_STARTS, true);
	return -ERESTART;
}

int node_damage_check_tail(struct node_worker *w, const char *path)
{
	uint64_t offset = wal_recovered_doubt(worker_wal(w->worker));
	bool forgot = w->sb.forgot || w->node->forgot;

	if (offset == 0)
		return check_extent(w, path);
	if (!has_data_peers(w->node, true))
		return problem_set(&w->problem, PROBLEM_LOG_ROT,
				   "%s: the end of the log is unreadable at offset %llu, and no "
				   "other node has the writes that it may hold",
				   path, (unsigned long long)offset);
	log_event(
		LOG_LEVEL_WARNING, "log_end_unreadable",
		"file=\"%s\" offset=%llu meaning=\"the end of the log is unreadable, so the latest"
		" writes may be missing\" action=\"%s\" cure=\"check the disk\"",
		path, (unsigned long long)offset,
		forgot ? "catching up from the other nodes"
		       : "restarting to catch up from the other nodes");
	if (forgot)
		return 0;
	node_floor_write(w->node, w->node->incarnation, true);
	return -ERESTART;
}

static void report_scrub(struct node_worker *w)
{
	const struct wal_counters *c = &w->node->region->worker[w->index].wal;
	uint64_t damaged = __atomic_load_n(&c->damaged, __ATOMIC_RELAXED);
	uint64_t mended = __atomic_load_n(&c->mended, __ATOMIC_RELAXED);
	char path[CONFIG_PATH_BYTES + 32];

	if (damaged == w->damaged_told && mended == w->mended_told)
		return;
	config_stream_path(w->node->config, w->index, path);
	if (damaged != w->damaged_told)
		log_event(
			LOG_LEVEL_WARNING, "log_damage_found",
			"file=\"%s\" offset=%llu action=\"rewriting the affected data from memory\""
			" cure=\"check the disk\"",
			path,
			(unsigned long long)__atomic_load_n(&c->damage_offset, __ATOMIC_RELAXED));
	if (mended != w->mended_told)
		log_event(LOG_LEVEL_INFO, "log_damage_mended", "file=\"%s\" places=%llu", path,
			  (unsigned long long)(mended - w->mended_told));
	w->damaged_told = damaged;
	w->mended_told = mended;
}

/*
 * Only the process that saw the catch-up finish may delete. A superblock without the `forgot` flag
 * proves nothing at startup: an operator may have put an older log in its place.
 */
static bool is_replaced(const struct node *node, const char *path)
{
	for (uint16_t i = 0; node->forgot && i < node->worker_count; i++)
		if (quarantine_is_replaced_by(path, &node->worker[i].sb))
			return true;
	return false;
}

static void delete_replaced_logs(struct node *node)
{
	char path[STREAMS_PATH_BYTES] = "";
	struct control_status status;

	if (node->quarantine_checked || !control_status(node->control, &status) || status.forgot)
		return;
	node->quarantine_checked = true;
	while (quarantine_next(node->config->node_data, path))
		if (is_replaced(node, path) && unlink(path) == 0)
			log_event(LOG_LEVEL_INFO, "damaged_log_removed",
				  "file=\"%s\" reason=\"the node has caught up\"", path);
		else
			log_event(LOG_LEVEL_WARNING, "damaged_log_kept",
				  "file=\"%s\" cure=\"delete it after you have checked your data\"",
				  path);
}

void node_damage_watch(struct node *node)
{
	for (uint16_t i = 0; i < node->worker_count; i++)
		report_scrub(&node->worker[i]);
	update_sole_marker(node);
	delete_replaced_logs(node);
}

void node_leave_error(const struct config *c, const struct problem *p)
{
	char path[CONFIG_PATH_BYTES + 32], code[16];

	config_runtime_path(c, CTL_FILE_ERROR, path);
	if (!p) {
		unlink(path);
		return;
	}
	FILE *f = fopen(path, "we");
	if (!f)
		return;
	fprintf(f, "%s\t%s\t%s\n", problem_code(p->id, code), p->text, p->cure);
	fclose(f);
}

void node_damage_in_memory(const void *context, const void *address)
{
	const struct node_worker *w = context;
	struct problem p;

	problem_set(&p, PROBLEM_MEMORY_DAMAGED,
		    "stored data in the memory of worker %u, near address %p, fails its checksum",
		    w->index, address);
	log_problem(LOG_LEVEL_ERROR, "memory_damaged", &p);
	node_leave_error(w->node->config, &p);
	log_queue_flush();
	_exit(CTL_EXIT_FAILED); /* an orderly stop would write to the log */
}
