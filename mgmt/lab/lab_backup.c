/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/lab/lab_backup.h"

#include <inttypes.h>
#include <unistd.h>

#include "mgmt/cli/chosen.h"
#include "mgmt/cli/pool.h"
#include "mgmt/lab/lab_nodes.h"
#include "mgmt/os/fan_out.h"

/* Node 0 is never a witness, and all data nodes have its sizes. */
static bool fits(const struct lab *lab, const struct backup_load *load)
{
	static struct config c;
	char path[LAB_PATH_BYTES];
	struct problem p;

	lab_state_node_path(lab, 0, "node.toml", path);
	return config_load(path, &c, &p) == 0 && load_space_fits(load->space, &c);
}

int lab_backup_format(const struct lab *lab, struct backup_load *load)
{
	if (!fits(lab, load))
		return lab_nodes_format(lab, LAB_ALL_NODES);
	const char *option = pool_text("--load-as-of=%" PRIu64, backup_load_as_of_ms(load));
	struct lab_formatting formatting = { .option = option };
	struct fan_out pipes = { 0 };
	FILE *out = fan_out_open(&pipes);

	if (!out)
		output_no_memory();
	for (uint32_t i = 0; i < lab->nodes; i++)
		formatting.input[i] = lab->witnesses >> i & 1 ? 0 : fan_out_add(&pipes);
	int rc = lab_nodes_format_start(lab, LAB_ALL_NODES, &formatting);

	rc = rc ? rc : backup_load_split(load, out);
	fclose(out);
	for (size_t i = 0; i < pipes.count; i++)
		close(pipes.fd[i]);
	const int format_rc = lab_nodes_format_wait(lab, &formatting);

	return format_rc ? format_rc : rc;
}

int lab_backup_finish(const struct lab *lab, struct backup_load *load)
{
	const char *const argv[] = { "/proc/self/exe", "backups", "restore", "-",
				     "--missing",      "--spool", NULL };

	*chosen_cluster() = (struct chosen) { .lab = pool_text("%s", lab->dir) };
	return backup_load_finish(load, argv, "correct the cause shown above, and start a new lab");
}
