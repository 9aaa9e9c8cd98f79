/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/port/hugepage.h"

#include <dirent.h>
#include <limits.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#define PAGES_LOOKED_AT 4096u /* ordinary pages, in one call */
#define SIZE_SHIFT	26    /* MAP_HUGE_SHIFT: where mmap's flags tell log2 of the size */

static bool all_present(uint8_t *mem, uint64_t bytes)
{
	unsigned char present[PAGES_LOOKED_AT];
	uint64_t ordinary = (uint64_t)sysconf(_SC_PAGESIZE);

	for (uint64_t at = 0; at < bytes; at += PAGES_LOOKED_AT * ordinary) {
		uint64_t part = min_u64(bytes - at, PAGES_LOOKED_AT * ordinary);

		if (mincore(mem + at, part, present) != 0)
			return false;
		for (uint64_t i = 0; i < part / ordinary; i++)
			if (!(present[i] & 1))
				return false;
	}
	return true;
}

uint64_t hugepage_default_bytes(const char *root)
{
	char path[PATH_MAX], line[128];
	unsigned long long kib = 0;

	snprintf(path, sizeof(path), "%s/proc/meminfo", root);
	FILE *f = fopen(path, "re");

	while (f && fgets(line, sizeof(line), f))
		if (sscanf(line, "Hugepagesize: %llu kB", &kib) == 1)
			break;
	if (f)
		fclose(f);
	return (kib != 0 ? kib : 2048) << 10;
}

static void *map_at(void *address, uint64_t bytes, uint64_t page_bytes, int flags)
{
	int size = page_bytes ? __builtin_ctzll(page_bytes) << SIZE_SHIFT : 0;

	bytes = round_up(bytes, page_bytes ? page_bytes : hugepage_default_bytes(""));
	/* MAP_POPULATE touches each page on our behalf, and is silent about what it did not get. */
	void *mem = mmap(address, bytes, PROT_READ | PROT_WRITE,
			 MAP_PRIVATE | MAP_ANONYMOUS | MAP_HUGETLB | MAP_POPULATE | size | flags,
			 -1, 0);

	if (mem == MAP_FAILED)
		return NULL;
	if (all_present(mem, bytes))
		return mem;
	munmap(mem, bytes);
	return NULL;
}

void *hugepage_map(uint64_t bytes, uint64_t page_bytes, int flags)
{
	return map_at(NULL, bytes, page_bytes, flags);
}

void *hugepage_map_mixed(uint64_t bytes, uint64_t huge_bytes)
{
	uint64_t page_bytes = hugepage_default_bytes("");
	uint8_t *range =
		mmap(NULL, bytes + page_bytes, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

	if (range == MAP_FAILED)
		return NULL;
	uint8_t *mem = range + (round_up((uintptr_t)range, page_bytes) - (uintptr_t)range);

	if (mprotect(mem + huge_bytes, bytes - huge_bytes, PROT_READ | PROT_WRITE) == 0 &&
	    (huge_bytes == 0 || map_at(mem, huge_bytes, page_bytes, MAP_FIXED)))
		return mem;
	/* The failure may have unmapped the first part, which another thread could own by now. */
	munmap(mem + huge_bytes, bytes - huge_bytes);
	return NULL;
}

static uint64_t read_number(const char *root, const char *folder, const char *file)
{
	char path[PATH_MAX];
	unsigned long long v = 0;

	snprintf(path, sizeof(path), "%s/sys/kernel/mm/hugepages/%.200s/%s", root, folder, file);
	FILE *f = fopen(path, "re");
	if (!f)
		return 0;
	if (fscanf(f, "%llu", &v) != 1)
		v = 0;
	fclose(f);
	return v;
}

uint64_t hugepage_available_bytes(const char *root)
{
	uint64_t page_bytes = hugepage_default_bytes(root);
	char size[48];

	snprintf(size, sizeof(size), "hugepages-%llukB", (unsigned long long)(page_bytes >> 10));
	uint64_t idle = read_number(root, size, "free_hugepages");
	uint64_t extra = read_number(root, size, "nr_overcommit_hugepages");

	idle -= min_u64(idle, read_number(root, size, "resv_hugepages"));
	extra -= min_u64(extra, read_number(root, size, "surplus_hugepages"));
	return (idle + min_u64(extra, UINT32_MAX)) * page_bytes;
}

/* The most of these pages that can be had, to a sixteenth of them. */
static uint64_t usable(uint64_t pages, uint64_t page_bytes)
{
	uint64_t step = pages / 16 + 1;

	for (; pages > 0; pages -= min_u64(pages, step)) {
		void *mem = hugepage_map(pages * page_bytes, page_bytes, 0);

		if (!mem)
			continue;
		munmap(mem, pages * page_bytes);
		break;
	}
	return pages;
}

uint64_t hugepage_free_bytes(uint64_t wanted)
{
	DIR *dir = opendir("/sys/kernel/mm/hugepages");
	uint64_t bytes = 0;
	struct dirent *d;

	while (dir && bytes < wanted && (d = readdir(dir))) {
		unsigned long kib;

		if (sscanf(d->d_name, "hugepages-%lukB", &kib) != 1)
			continue;
		uint64_t page_bytes = (uint64_t)kib * 1024;
		uint64_t idle = read_number("", d->d_name, "free_hugepages");
		uint64_t reserved = read_number("", d->d_name, "resv_hugepages");

		if (idle <= reserved)
			continue;
		uint64_t pages =
			min_u64(idle - reserved, (wanted - bytes + page_bytes - 1) / page_bytes);

		bytes += usable(pages, page_bytes) * page_bytes;
	}
	if (dir)
		closedir(dir);
	return bytes;
}
