/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/dataplane/port_suspension.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "mgmt/os/file.h"

#define PATH_BYTES (CONFIG_PATH_BYTES + CONFIG_DEVICE_BYTES + 16)

static const char *path_of(const struct config *c, const char *device, const char *mark,
			   char path[PATH_BYTES])
{
	snprintf(path, PATH_BYTES, "%s/%s.%s", c->node_runtime, device, mark);
	return path;
}

static bool has_mark(const struct config *c, const char *device, const char *mark)
{
	char path[PATH_BYTES];
	struct stat st;

	return stat(path_of(c, device, mark, path), &st) == 0 &&
	       llabs(time(NULL) - st.st_mtime) < PORT_SUSPENSION_S;
}

static bool set_mark(const struct config *c, const char *device, const char *mark)
{
	char path[PATH_BYTES];

	return file_replace(path_of(c, device, mark, path), "",
			    (struct file_options) { .transient = true }) == 0;
}

void port_suspension_count_failure(const struct config *c, const char *device)
{
	set_mark(c, device, has_mark(c, device, "failed") ? "suspended" : "failed");
}

bool port_suspension_try_next_member(const struct config *c)
{
	bool tried_first = port_suspension_applies(c, c->net_bond_device);
	bool tried_second = port_suspension_applies(c, c->net_device);

	port_suspension_clear(c);
	return c->net_bond_device[0] != 0 && !tried_second &&
	       set_mark(c, tried_first ? c->net_device : c->net_bond_device, "suspended");
}

bool port_suspension_applies(const struct config *c, const char *device)
{
	const char *partner = strcmp(device, c->net_device) == 0	? c->net_bond_device
			      : strcmp(device, c->net_bond_device) == 0 ? c->net_device
									: NULL;

	if (partner && (partner[0] == 0 || has_mark(c, partner, "suspended")))
		return false;
	return has_mark(c, device, "suspended");
}

void port_suspension_suspend_zero_copy(const struct config *c, const char *device)
{
	set_mark(c, device, "copies");
}

bool port_suspension_avoids_zero_copy(const struct config *c, const char *device)
{
	return has_mark(c, device, "copies");
}

void port_suspension_clear(const struct config *c)
{
	const char *devices[CONFIG_DEVICES_MAX];
	char path[PATH_BYTES];

	for (uint32_t i = config_devices(c, devices); i-- > 0;) {
		if (!config_is_nic(devices[i]))
			continue;
		unlink(path_of(c, devices[i], "failed", path));
		unlink(path_of(c, devices[i], "suspended", path));
	}
}
