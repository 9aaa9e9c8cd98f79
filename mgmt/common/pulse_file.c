/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/pulse_file.h"

#include <fcntl.h>
#include <sys/mman.h>

#include "mgmt/common/ctl_proto.h"
#include "mgmt/os/file.h"

/* The file is never replaced, because a confined host could not open another for writing. */
struct pulse_region *pulse_file_map(const struct config *c)
{
	char path[CONFIG_PATH_BYTES + 32];

	config_runtime_path(c, CTL_FILE_PULSES, path);
	return file_map_shared(path, O_NOFOLLOW, 0600, sizeof(struct pulse_region), MAP_POPULATE);
}
