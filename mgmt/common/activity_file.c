/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/activity_file.h"

#include <fcntl.h>
#include <unistd.h>

#include "mgmt/os/file.h"

struct activity_region *activity_file_create(const char *path, uint32_t slot_count)
{
	struct activity_region *region;

	unlink(path); /* truncating the file would crash a cairnd that still maps it */
	region = file_map_shared(path, O_EXCL, 0600,
				 sizeof(*region) + slot_count * sizeof(*region->slot), 0);
	if (!region)
		return NULL;
	region->pid = getpid();
	atomic_thread_fence(memory_order_release);
	region->magic = ACTIVITY_MAGIC;
	return region;
}
