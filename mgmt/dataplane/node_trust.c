/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Carries the trust in the disk (replication/membership/trust.h) from one process to the next. A
 * process whose disk is trusted writes "DISK_ID INCARNATION BOOT_ID MARK" to a file in the data
 * directory. The mark is 0 until the process stops cleanly, and then the length of its logs.
 *
 * The next process trusts the disk if the machine has not booted since, or if it finds logs of that
 * length. In any other case the disk is suspect, so the file needs no flush. A process that finds
 * a shortened log (node_evidence.c) empties the file and restarts.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/common/ctl_proto.h"
#include "mgmt/dataplane/node_priv.h"

struct trust_file {
	uint64_t disk_id, incarnation, mark;
	char boot[NODE_BOOT_BYTES];
};

static FILE *open_file(const struct node *node, const char *mode)
{
	char path[CONFIG_PATH_BYTES + 32];

	snprintf(path, sizeof(path), "%s/%s", node->config->node_data, CTL_FILE_TRUSTED);
	return fopen(path, mode);
}

static bool read_file(const struct node *node, struct trust_file *ret_file)
{
	FILE *f = open_file(node, "re");
	char line[128] = "", *at;
	size_t bytes;

	if (!f)
		return false;
	at = fgets(line, sizeof(line), f);
	(void)fclose(f);
	if (!at)
		return false;
	ret_file->disk_id = strtoull(at, &at, 16);
	ret_file->incarnation = strtoull(at, &at, 10);
	at += strspn(at, " ");
	bytes = strcspn(at, " ");
	snprintf(ret_file->boot, sizeof(ret_file->boot), "%.*s", (int)bytes, at);
	ret_file->mark = strtoull(at + bytes, &at, 10);
	return *at == '\n';
}

static void write_file(struct node *node, uint64_t mark)
{
	FILE *f = open_file(node, "we");
	char boot[NODE_BOOT_BYTES];

	node->is_trust_recorded = true;
	if (!f)
		return;
	node_boot_name(boot);
	fprintf(f, "%016" PRIx64 " %" PRIu32 " %s %" PRIu64 "\n", node->worker[0].sb.disk_id,
		node->incarnation, boot[0] ? boot : "unknown", mark);
	(void)fclose(f);
}

void node_trust_begin(struct node *node)
{
	const struct superblock *sb = &node->worker[0].sb;
	char boot[NODE_BOOT_BYTES];
	struct trust_file file;
	/* A later incarnation than the file's was suspect, or its file has been lost. */
	bool is_current = read_file(node, &file) && file.disk_id == sb->disk_id &&
			  file.incarnation >= sb->incarnation;
	bool is_new = node->incarnation == 1, is_watched;

	node_boot_name(boot);
	/* The published lengths would show a shortened log, unless the number of logs changes. */
	is_watched = is_current && strcmp(file.boot, boot) == 0 && !node_workers_change(node);
	node->is_suspect = !is_new && !is_watched;
	node->clean_mark = is_current ? file.mark : 0;
	if (!node->is_suspect)
		write_file(node, 0);
}

void node_trust_watch(struct node *node)
{
	struct control_status status;

	if (!node->is_trust_recorded && control_status(node->control, &status) &&
	    !(status.suspects & 1u << status.node))
		write_file(node, 0);
}

void node_trust_revoke(const struct node *node)
{
	FILE *f = open_file(node, "we");

	if (f)
		(void)fclose(f);
}

void node_trust_end(struct node *node)
{
	uint64_t mark = 0;

	node_trust_watch(node);
	if (!node->is_trust_recorded || node->region->state == DATAPLANE_DISK_FAILED)
		return;
	for (uint16_t i = 0; i < node->worker_count; i++)
		mark += wal_extent(worker_wal(node->worker[i].worker));
	write_file(node, mark);
}
