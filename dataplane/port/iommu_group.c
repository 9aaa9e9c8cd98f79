/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/port/iommu_group.h"

#include <dirent.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* These drivers perform no DMA of their own. */
static bool is_harmless(const char *driver)
{
	return strstr(driver, "vfio") || strcmp(driver, "pcieport") == 0 ||
	       strcmp(driver, "pci-stub") == 0 || strcmp(driver, "shpchp") == 0;
}

bool iommu_group_is_shared(const char *root, const char *address,
			   char ret_other[IOMMU_GROUP_TEXT_BYTES])
{
	char path[PATH_MAX];
	const struct dirent *entry;
	bool shared = false;

	snprintf(path, sizeof(path), "%s/sys/bus/pci/devices/%s/iommu_group/devices", root,
		 address);
	DIR *group = opendir(path);

	while (group && !shared && (entry = readdir(group))) {
		char target[PATH_MAX] = "";

		snprintf(path, sizeof(path), "%s/driver", entry->d_name);
		if (entry->d_name[0] == '.' || strcmp(entry->d_name, address) == 0 ||
		    readlinkat(dirfd(group), path, target, sizeof(target) - 1) < 0)
			continue;
		shared = !is_harmless(basename(target));
		if (shared)
			snprintf(ret_other, IOMMU_GROUP_TEXT_BYTES, "%.30s (%.30s)", entry->d_name,
				 basename(target));
	}
	if (group)
		closedir(group);
	return shared;
}
