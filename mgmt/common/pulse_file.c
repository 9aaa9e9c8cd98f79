/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/pulse_file.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include "mgmt/common/ctl_proto.h"

/* The file is never replaced, because a confined host could not open another for writing. */
struct pulse_region *pulse_file_map(const struct config *c)
{
	const size_t bytes = sizeof(struct pulse_region);
	char path[CONFIG_PATH_BYTES + 32];
	void *map = MAP_FAILED;

	config_runtime_path(c, CTL_FILE_PULSES, path);
	int fd = open(path, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);

	if (fd < 0)
		return NULL;
	if (posix_fallocate(fd, 0, (off_t)bytes) == 0)
		map = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_POPULATE, fd, 0);
	close(fd);
	return map == MAP_FAILED ? NULL : map;
}
