/* SPDX-License-Identifier: Apache-2.0 */
/*
 * runtime.h: the memory and the limits of a Lua interpreter.
 *
 * The runtime owns all memory of the interpreter and its libraries. It takes a snapshot of the
 * initialized interpreter and restores it after every run, so no run can affect the next one.
 *
 * A run can therefore be abandoned at any instruction. When it exceeds a limit, the runtime jumps
 * out of it, past pcall() and coroutines. The time limit is a CPU timer whose signal handler makes
 * that jump, so it also applies inside the pattern matcher, the compiler and other C functions.
 * Code that changes any other state, or calls a function that takes a lock or uses malloc(), must
 * run between runtime_hold() and runtime_release().
 */
#ifndef CAIRN_MGMT_REDIS_SCRIPT_RUNTIME_H
#define CAIRN_MGMT_REDIS_SCRIPT_RUNTIME_H

#include "replication/core/base.h"

enum runtime_result {
	RUNTIME_COMPLETED,
	RUNTIME_CANCELLED, /* the caller has its own reason to end the run */
	RUNTIME_TIME,
	RUNTIME_MEMORY,
	RUNTIME_STACK,
	RUNTIME_PATTERN,
	RUNTIME_REPLY_DEPTH,
	RUNTIME_REPLY_SIZE,
};

/* The caller sets the limits. runtime_run() adds to spent_ns, which counts towards cpu_ns. */
struct runtime_budget {
	size_t memory_bytes;
	uint64_t cpu_ns, spent_ns;
};

struct runtime;

/*
 * Call `initialize` and take the snapshot. Only the calling thread may use the runtime. Returns
 * NULL and sets errno if the timer cannot be created.
 */
struct runtime *runtime_new(void (*initialize)(void *context), void *context);
void runtime_free(struct runtime *r);

/* Call `run`, then restore the snapshot. Runs do not nest. */
enum runtime_result runtime_run(struct runtime *r, struct runtime_budget *budget,
				void (*run)(void *context), void *context);

/* The remaining functions apply to this thread's current run. */
_Noreturn void runtime_abort(enum runtime_result reason);

/* Defer the time limit. These calls nest, and the outermost release may abort the run. */
void runtime_hold(void);
void runtime_release(void);

/* Abort the run if it uses too much of the C stack. */
void runtime_check_stack(void);

/*
 * Allocate memory, or abort the run. The build links cjson's calls of malloc(), realloc() and
 * free() to these functions (mgmt/meson.build).
 */
void *runtime_alloc(size_t bytes) __asm__("__wrap_malloc");
void *runtime_realloc(void *memory, size_t bytes) __asm__("__wrap_realloc");
void runtime_dealloc(void *memory) __asm__("__wrap_free");

#endif
