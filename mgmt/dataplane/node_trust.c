/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Carries the trust in the disk (replication/membership/trust.h) from one process to the next. A
 * disk is suspect unless one of two files vouches for it, so a file that is lost or torn costs only
 * time:
 *
 * - The runtime directory has "DISK_ID BOOT_ID" if the disk was trusted since the machine booted.
 * - The data directory has "DISK_ID INCARNATION MARK" if that incarnation stopped cleanly with a
 *   trusted disk. The mark is the length of its logs, which the next start must find again.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "mgmt/common/ctl_proto.h"
#include "mgmt/dataplane/node_priv.h"

#define LINE_BYTES 96u

static void read_line(const char *path, char out[LINE_BYTES])
{
	FILE *f = fopen(path, "re");

	if (!f || !fgets(out, LINE_BYTES, f))
		out[0] = 0;
	if (f)
		(void)fclose(f);
}

static void write_line(const char *path, const char *line)
{
	FILE *f = fopen(path, "we");

	if (!f)
		return;
	(void)fputs(line, f);
	(void)fclose(f);
}

/* Returns false if the kernel provides no boot ID. */
static bool boot_line(const struct node *node, char out[LINE_BYTES])
{
	char boot[NODE_BOOT_BYTES];

	node_boot_name(boot);
	snprintf(out, LINE_BYTES, "%016" PRIx64 " %s\n", node->worker[0].sb.disk_id, boot);
	return boot[0] != 0;
}

static void clean_stop_path(const struct node *node, char out[CONFIG_PATH_BYTES + 32])
{
	snprintf(out, CONFIG_PATH_BYTES + 32, "%s/%s", node->config->node_data,
		 CTL_FILE_CLEAN_STOP);
}

/* Returns the length of the text, which the mark follows. */
static size_t clean_stop_prefix(const struct node *node, uint32_t incarnation, char out[LINE_BYTES])
{
	return (size_t)snprintf(out, LINE_BYTES, "%016" PRIx64 " %" PRIu32 " ",
				node->worker[0].sb.disk_id, incarnation);
}

static uint64_t read_clean_mark(const struct node *node, uint32_t incarnation)
{
	char path[CONFIG_PATH_BYTES + 32], prefix[LINE_BYTES], line[LINE_BYTES], *end;
	size_t bytes = clean_stop_prefix(node, incarnation, prefix);
	uint64_t mark;

	clean_stop_path(node, path);
	read_line(path, line);
	if (strncmp(line, prefix, bytes) != 0)
		return 0;
	mark = strtoull(line + bytes, &end, 10);
	return *end == '\n' ? mark : 0;
}

static void record_trust(struct node *node)
{
	char path[CONFIG_PATH_BYTES + 32], line[LINE_BYTES];

	node->is_trust_recorded = true;
	config_runtime_path(node->config, CTL_FILE_TRUSTED, path);
	if (boot_line(node, line))
		write_line(path, line);
}

void node_trust_begin(struct node *node)
{
	char path[CONFIG_PATH_BYTES + 32], expected[LINE_BYTES], line[LINE_BYTES];
	uint32_t previous = node->incarnation - 1;

	config_runtime_path(node->config, CTL_FILE_TRUSTED, path);
	read_line(path, line);
	node->is_trust_recorded = boot_line(node, expected) && strcmp(line, expected) == 0;
	if (previous == 0) /* a new disk has nothing to lose */
		record_trust(node);
	node->is_suspect = !node->is_trust_recorded;
	node->clean_mark = node->is_suspect ? read_clean_mark(node, previous) : 0;
}

void node_trust_watch(struct node *node)
{
	struct control_status status;

	if (!node->is_trust_recorded && control_status(node->control, &status) &&
	    !(status.suspects & 1u << status.node))
		record_trust(node);
}

void node_trust_end(struct node *node)
{
	char path[CONFIG_PATH_BYTES + 32], line[LINE_BYTES];
	size_t bytes = clean_stop_prefix(node, node->incarnation, line);
	uint64_t mark = 0;

	node_trust_watch(node);
	if (!node->is_trust_recorded || node->region->state == DATAPLANE_DISK_FAILED)
		return;
	for (uint16_t i = 0; i < node->worker_count; i++)
		mark += wal_extent(worker_wal(node->worker[i].worker));
	snprintf(line + bytes, sizeof(line) - bytes, "%" PRIu64 "\n", mark);
	clean_stop_path(node, path);
	write_line(path, line);
}
