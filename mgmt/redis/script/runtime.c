/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/script/runtime.h"

#include <link.h>
#include <setjmp.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/auxv.h>
#include <time.h>
#include <unistd.h>

#include "mgmt/redis/resp/list.h"
#include "replication/core/time_units.h"

#define IMAGE_BYTES_MAX (128u << 10)
#define STACK_BYTES_MAX (512u << 10) /* a thread's default stack has at least 2 MiB */
#define TIMER_SIGNAL	SIGVTALRM
#define RETRY_NS	NSEC_PER_MSEC

/* The header of every allocation. Lua and cjson need only 8-byte alignment. */
struct block {
	struct list link; /* unused in the image */
	size_t bytes;	  /* including this header */
};

struct runtime {
	timer_t timer;
	sigjmp_buf exit;
	volatile sig_atomic_t holds, expired, result;
	uintptr_t stack_top;
	uintptr_t linker_start, linker_end; /* the dynamic linker's address range */

	/* A run allocates from the heap. */
	struct list blocks;
	size_t bytes, bytes_max;

	/* Initialization allocates from the image, whose space is never reused. */
	bool has_snapshot;
	size_t image_bytes;
	uint8_t image[IMAGE_BYTES_MAX], snapshot[IMAGE_BYTES_MAX];
};

static _Thread_local struct runtime *volatile current;

/* ---- limits ---- */

void runtime_hold(void)
{
	current->holds++;
	atomic_signal_fence(memory_order_seq_cst);
}

void runtime_release(void)
{
	struct runtime *r = current;

	atomic_signal_fence(memory_order_seq_cst);
	if (--r->holds == 0 && r->expired)
		runtime_abort(RUNTIME_TIME);
}

void runtime_abort(enum runtime_result reason)
{
	runtime_hold();
	current->result = (sig_atomic_t)reason;
	siglongjmp(current->exit, 1);
}

void runtime_check_stack(void)
{
	if (current->stack_top - (uintptr_t)__builtin_frame_address(0) > STACK_BYTES_MAX)
		runtime_abort(RUNTIME_STACK);
}

/* Start the timer, or stop it if ns is 0. Returns the time that was left. */
static uint64_t set_timer(struct runtime *r, uint64_t ns)
{
	struct itimerspec next = { .it_value = { (time_t)(ns / NSEC_PER_SEC),
						 (long)(ns % NSEC_PER_SEC) } };
	struct itimerspec old;

	must(timer_settime(r->timer, 0, &next, &old) == 0);
	return (uint64_t)old.it_value.tv_sec * NSEC_PER_SEC + (uint64_t)old.it_value.tv_nsec;
}

/* A callback of dl_iterate_phdr. The simpler _dl_find_object would require glibc 2.35. */
static int locate_linker(struct dl_phdr_info *object, size_t bytes, void *runtime)
{
	struct runtime *r = runtime;

	(void)bytes;
	if (object->dlpi_addr == 0 || object->dlpi_addr != getauxval(AT_BASE))
		return 0;
	r->linker_start = object->dlpi_addr;
	for (unsigned i = 0; i < object->dlpi_phnum; i++) {
		const ElfW(Phdr) *segment = &object->dlpi_phdr[i];

		if (segment->p_type == PT_LOAD) /* these are in ascending order */
			r->linker_end = object->dlpi_addr + segment->p_vaddr + segment->p_memsz;
	}
	return 1;
}

/*
 * Any first call of a library function may enter the dynamic linker, which marks the thread as a
 * reader of the symbol tables. A jump would leave that mark set and block dlclose() in other
 * threads.
 */
static bool is_in_linker(const struct runtime *r, const ucontext_t *interrupted)
{
#ifdef __aarch64__
	uintptr_t address = interrupted->uc_mcontext.pc;
#else
	uintptr_t address = (uintptr_t)interrupted->uc_mcontext.gregs[REG_RIP];
#endif

	return address >= r->linker_start && address < r->linker_end;
}

static void timer_expired(int signal, siginfo_t *info, void *interrupted)
{
	struct runtime *r = current;

	(void)signal;
	(void)info;
	if (!r)
		return;
	r->expired = true;
	if (r->holds > 0)
		return;
	if (!is_in_linker(r, interrupted))
		runtime_abort(RUNTIME_TIME);
	set_timer(r, RETRY_NS);
}

static void unblock_signal(void)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, TIMER_SIGNAL);
	must(pthread_sigmask(SIG_UNBLOCK, &set, NULL) == 0);
}

static bool create_timer(struct runtime *r)
{
	/* The signal is blocked in its handler, so a retry always sees the interrupted code. */
	struct sigaction action = { .sa_sigaction = timer_expired,
				    .sa_flags = SA_SIGINFO | SA_RESTART };
	struct sigevent event = { .sigev_notify = SIGEV_THREAD_ID, .sigev_signo = TIMER_SIGNAL };

	event._sigev_un._tid = gettid();
	must(sigaction(TIMER_SIGNAL, &action, NULL) == 0);
	unblock_signal();
	return timer_create(CLOCK_THREAD_CPUTIME_ID, &event, &r->timer) == 0;
}

/* ---- memory ---- */

static struct block *take_from_image(struct runtime *r, size_t bytes)
{
	void *block = r->image + r->image_bytes;

	r->image_bytes += (sizeof(struct block) + bytes + 7) / 8 * 8;
	must(r->image_bytes <= IMAGE_BYTES_MAX);
	return block;
}

static struct block *take_from_heap(struct runtime *r, size_t bytes)
{
	if (bytes > r->bytes_max || r->bytes + bytes > r->bytes_max)
		runtime_abort(RUNTIME_MEMORY);
	runtime_hold();
	struct block *b = malloc(sizeof(*b) + bytes);

	if (!b)
		runtime_abort(RUNTIME_MEMORY);
	list_init(&b->link);
	list_add(&r->blocks, &b->link);
	r->bytes += sizeof(*b) + bytes;
	runtime_release();
	return b;
}

void *runtime_alloc(size_t bytes)
{
	struct runtime *r = current;
	struct block *b = r->has_snapshot ? take_from_heap(r, bytes) : take_from_image(r, bytes);

	b->bytes = sizeof(*b) + bytes;
	return b + 1;
}

void runtime_dealloc(void *memory)
{
	struct runtime *r = current;

	if (!memory || (uintptr_t)memory - (uintptr_t)r->image <= IMAGE_BYTES_MAX)
		return;
	struct block *b = (struct block *)memory - 1;

	runtime_hold();
	r->bytes -= b->bytes;
	list_remove(&b->link);
	free(b);
	runtime_release();
}

void *runtime_realloc(void *memory, size_t bytes)
{
	void *moved = runtime_alloc(bytes);

	if (memory) {
		const struct block *b = (struct block *)memory - 1;

		memcpy(moved, memory, min_u64(bytes, b->bytes - sizeof(*b)));
		runtime_dealloc(memory);
	}
	return moved;
}

static void restore_snapshot(struct runtime *r)
{
	for (struct list *link = r->blocks.next, *next; link != &r->blocks; link = next) {
		next = link->next;
		free(CONTAINER(link, struct block, link));
	}
	list_init(&r->blocks);
	r->bytes = 0;
	memcpy(r->image, r->snapshot, r->image_bytes);
}

/* ---- runs ---- */

struct runtime *runtime_new(void (*initialize)(void *context), void *context)
{
	struct runtime *r = calloc(1, sizeof(*r));

	if (!r || !create_timer(r)) {
		free(r);
		return NULL;
	}
	(void)dl_iterate_phdr(locate_linker, r);
	list_init(&r->blocks);
	r->holds = 1;
	current = r;
	initialize(context);
	current = NULL;
	memcpy(r->snapshot, r->image, r->image_bytes);
	r->has_snapshot = true;
	return r;
}

void runtime_free(struct runtime *r)
{
	timer_delete(r->timer);
	free(r);
}

enum runtime_result runtime_run(struct runtime *r, struct runtime_budget *budget,
				void (*run)(void *context), void *context)
{
	must(!current);
	if (budget->spent_ns >= budget->cpu_ns)
		return RUNTIME_TIME;
	r->bytes_max = budget->memory_bytes;
	r->stack_top = (uintptr_t)__builtin_frame_address(0);
	r->result = RUNTIME_COMPLETED;
	r->expired = false;
	r->holds = 1;
	current = r;
	if (sigsetjmp(r->exit, 0) == 0) {
		set_timer(r, budget->cpu_ns - budget->spent_ns);
		runtime_release();
		run(context);
		runtime_hold();
	}
	current = NULL;
	restore_snapshot(r);
	budget->spent_ns =
		budget->cpu_ns - min_u64(set_timer(r, 0), budget->cpu_ns - budget->spent_ns);
	if (r->expired) {
		budget->spent_ns = budget->cpu_ns; /* any time left belonged to a retry */
		unblock_signal();		   /* the handler may not have returned */
	}
	return (enum runtime_result)r->result;
}
