/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/store_share.h"

#include <sys/mman.h>
#include <time.h>

#include "mgmt/os/clock.h"

bool store_share_address(const struct config *config, struct sockaddr_un *ret)
{
	char path[CONFIG_PATH_BYTES + 32];

	config_runtime_path(config, STORE_SHARE_SOCKET, path);
	if (strlen(path) >= sizeof(ret->sun_path))
		return false;
	*ret = (struct sockaddr_un) { .sun_family = AF_UNIX };
	memcpy(ret->sun_path, path, strlen(path));
	return true;
}

void *store_share_map(int fd, uint64_t bytes, int protection)
{
	const uint64_t align = STORE_SHARE_ALIGN_BYTES;
	uint8_t *memory = mmap(NULL, bytes, protection, MAP_SHARED, fd, 0), *reserved;

	if (memory == MAP_FAILED || (uintptr_t)memory % align == 0)
		return memory == MAP_FAILED ? NULL : memory;
	munmap(memory, bytes);
	reserved = mmap(NULL, bytes + align, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	if (reserved == MAP_FAILED)
		return NULL;
	uint64_t before = align - (uintptr_t)reserved % align;

	memory = mmap(reserved + before, bytes, protection, MAP_SHARED | MAP_FIXED, fd, 0);
	if (memory == MAP_FAILED) {
		munmap(reserved, bytes + align);
		return NULL;
	}
	munmap(reserved, before);
	if (before != align)
		munmap(memory + bytes, align - before);
	return memory;
}

uint64_t store_share_clock_ns(void *unused)
{
	(void)unused;
	return clock_read_ns(CLOCK_BOOTTIME);
}
