/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/dataplane/port_restart.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "mgmt/os/file.h"
#include "replication/core/time_units.h"

#define FILE_NAME "dataplane.backoff"

enum port_condition port_restart_condition(const char *device,
					   const struct port_stats stats[PORT_STATS_MAX])
{
	if (stats[0].link == PORT_STALLED)
		return PORT_CONDITION_STALLED;
	if (stats[0].link != PORT_DOWN || strncmp(device, "pci:", 4) != 0)
		return PORT_CONDITION_GOOD;
	return port_stats_has_cable(stats) ? PORT_CONDITION_CABLES_ONLY : PORT_CONDITION_NIC_DOWN;
}

void port_restart_init(struct port_restart *r, const char *runtime_directory)
{
	char text[16];

	*r = (struct port_restart) { 0 };
	snprintf(r->path, sizeof(r->path), "%s/" FILE_NAME, runtime_directory);
	if (file_read_line(r->path, text, sizeof(text)))
		r->delay_s = (uint32_t)min_u64(strtoul(text, NULL, 10), PORT_RESTART_MAX_S);
}

static void save_next_delay(const struct port_restart *r)
{
	FILE *f = fopen(r->path, "we");

	if (!f)
		return;
	fprintf(f, "%u\n", max_u32(2 * r->delay_s, PORT_RESTART_FIRST_S));
	fclose(f);
}

bool port_restart_due(struct port_restart *r, enum port_condition condition, uint64_t now_ns)
{
	bool down = condition == PORT_CONDITION_NIC_DOWN;
	uint64_t elapsed_s;

	if (condition != r->condition || r->since_ns == 0)
		r->since_ns = now_ns;
	r->condition = condition;
	if (condition == PORT_CONDITION_CABLES_ONLY)
		return false;
	r->had_link |= !down;
	elapsed_s = (now_ns - r->since_ns) / NSEC_PER_SEC;
	if (condition == PORT_CONDITION_GOOD) {
		if (r->delay_s != 0 && elapsed_s >= PORT_RESTART_STABLE_S) {
			r->delay_s = 0;
			unlink(r->path);
		}
		return false;
	}
	if (!r->had_link || elapsed_s < r->delay_s + (down ? PORT_RESTART_DOWN_S : 0))
		return false;
	save_next_delay(r);
	return true;
}
