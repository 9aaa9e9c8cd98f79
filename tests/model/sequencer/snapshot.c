/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Returns the model to its initial state before each schedule. That state takes many megabytes, but
 * schedules change few of its pages. The arena is therefore write-protected, and a page is saved
 * when some schedule first writes to it.
 */
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "tests/model/sequencer/model.h"

#define ARENA_BYTES   (128u << 20)
#define PAGES_MAX     (ARENA_BYTES / 4096u)
#define VARIABLES_MAX 8u

struct variable {
	void *address, *copy;
	size_t bytes;
};

static struct snapshot {
	uint8_t *arena, *copies;
	size_t used_bytes, page_bytes;
	uint32_t variable_count;
	volatile uint32_t page_count;
	struct sigaction previous;
	struct variable variables[VARIABLES_MAX];
	uint8_t *pages[PAGES_MAX]; /* those that `copies` holds */
} s;

static uint8_t *map(void)
{
	void *memory = mmap(NULL, ARENA_BYTES, PROT_READ | PROT_WRITE,
			    MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

	must(memory != MAP_FAILED);
	return memory;
}

void *snapshot_allocate(size_t bytes)
{
	size_t offset = s.used_bytes;

	if (!s.arena)
		s.arena = map();
	s.used_bytes += round_up(bytes, BLOCK_BYTES);
	must(s.used_bytes <= ARENA_BYTES);
	return s.arena + offset;
}

void snapshot_include(void *address, size_t bytes)
{
	must(s.variable_count < VARIABLES_MAX);
	s.variables[s.variable_count++] =
		(struct variable) { address, snapshot_allocate(bytes), bytes };
}

/* Any other fault recurs under the previous handler. */
static void on_fault(int signal, siginfo_t *info, void *context)
{
	size_t offset = (uintptr_t)info->si_addr - (uintptr_t)s.arena;
	uint8_t *page;

	(void)context;
	if (offset >= s.used_bytes) {
		sigaction(signal, &s.previous, NULL);
		return;
	}
	page = s.arena + offset / s.page_bytes * s.page_bytes;
	memcpy(s.copies + s.page_count * s.page_bytes, page, s.page_bytes);
	s.pages[s.page_count++] = page;
	if (mprotect(page, s.page_bytes, PROT_READ | PROT_WRITE) != 0)
		abort();
}

void snapshot_take(void)
{
	const struct sigaction action = { .sa_sigaction = on_fault, .sa_flags = SA_SIGINFO };

	for (const struct variable *v = s.variables; v < s.variables + s.variable_count; v++)
		memcpy(v->copy, v->address, v->bytes);
	s.page_bytes = (size_t)sysconf(_SC_PAGESIZE);
	s.copies = map();
	must(sigaction(SIGSEGV, &action, &s.previous) == 0);
	must(mprotect(s.arena, ARENA_BYTES, PROT_READ) == 0);
}

void snapshot_restore(void)
{
	for (const struct variable *v = s.variables; v < s.variables + s.variable_count; v++)
		memcpy(v->address, v->copy, v->bytes);
	for (uint32_t i = 0; i < s.page_count; i++)
		memcpy(s.pages[i], s.copies + i * s.page_bytes, s.page_bytes);
}
