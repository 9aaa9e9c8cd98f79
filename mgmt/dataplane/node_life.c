/* SPDX-License-Identifier: Apache-2.0 */
/*
 * node_life.c: the number that a process draws for itself, and that of the one before it. The
 * others of the cluster tell by them whether one process came after another on this machine, or
 * whether two run with copies of one disk (replication/membership/identity.c). So the word for the
 * next process lies in the runtime folder, not with the data, and counts until this machine is
 * booted.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>

#include "mgmt/common/ctl_proto.h"
#include "mgmt/dataplane/node_priv.h"
#include "mgmt/os/file.h"

#define BOOT_FILE  "/proc/sys/kernel/random/boot_id"
#define BOOT_BYTES NODE_BOOT_BYTES

/* "" when the kernel does not say: then no process is known to have been here. */
void node_boot_name(char out[BOOT_BYTES])
{
	file_read_line(BOOT_FILE, out, BOOT_BYTES);
}

static uint32_t read_heir(const char *path, const char *boot)
{
	char line[BOOT_BYTES + 16] = "", named[BOOT_BYTES] = "";
	unsigned life = 0;

	if (file_read_line(path, line, sizeof(line)) && sscanf(line, "%u %39s", &life, named) != 2)
		life = 0;
	return boot[0] && strcmp(named, boot) == 0 && life <= INCARNATION_MAX ? life : 0;
}

void node_life_begin(struct node *node)
{
	char path[CONFIG_PATH_BYTES + 32], boot[BOOT_BYTES];

	config_runtime_path(node->config, CTL_FILE_LIFE, path);
	node_boot_name(boot);
	node->previous_life = read_heir(path, boot);
	must(getrandom(&node->life, sizeof(node->life), 0) == sizeof(node->life));
	node->life = membership_life(node->life);
	/* Not durable: without it the others wait until they are sure of the last one's end. */
	FILE *f = fopen(path, "we");
	if (!f)
		return;
	fprintf(f, "%u %s\n", node->life, boot);
	fclose(f);
}
