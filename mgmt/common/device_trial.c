/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/device_trial.h"

#include <stdio.h>
#include <unistd.h>

#include "mgmt/os/file.h"

#define PATH_BYTES (CONFIG_PATH_BYTES + 16)

static const char *path_of(const struct config *c, char path[PATH_BYTES])
{
	snprintf(path, PATH_BYTES, "%s/device.trial", c->node_runtime);
	return path;
}

void device_trial_request(const struct config *c, bool is_wanted)
{
	char path[PATH_BYTES];

	if (is_wanted)
		(void)file_replace(path_of(c, path), "",
				   (struct file_options) { .transient = true });
	else
		(void)unlink(path_of(c, path));
}

bool device_trial_is_requested(const struct config *c)
{
	char path[PATH_BYTES];

	return access(path_of(c, path), F_OK) == 0;
}
