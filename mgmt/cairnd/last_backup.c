/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/last_backup.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static FILE *open_record(const struct config *c, const char *mode)
{
	char path[CONFIG_PATH_BYTES + 32];

	snprintf(path, sizeof(path), "%s/last-backup", c->node_data);
	return fopen(path, mode);
}

uint64_t last_backup_load(const struct config *c)
{
	FILE *f = open_record(c, "re");
	char line[64], *rest;
	uint64_t unix_s = 0;

	if (!f)
		return 0;
	if (fgets(line, sizeof(line), f) && strtoull(line, &rest, 16) == c->cluster_id)
		unix_s = strtoull(rest, NULL, 10);
	fclose(f);
	return unix_s;
}

int last_backup_save(const struct config *c, uint64_t unix_s)
{
	FILE *f = open_record(c, "we");

	if (!f)
		return -errno;
	fprintf(f, "%" PRIx64 " %" PRIu64 "\n", c->cluster_id, unix_s);
	return fclose(f) == 0 ? 0 : -errno;
}
