/* SPDX-License-Identifier: Apache-2.0 */
/*
 * DPDK assumes that it owns its process, but the process of libcairn-dpdk.so belongs to an
 * application. The linker redirects the calls that would change it here (--wrap in meson.build).
 * The application's own calls are unaffected.
 */
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <bpf/libbpf.h>
#include <xdp/libxdp.h>

#include "dataplane/client/dpdk/dpdk_priv.h"

#define VARIABLES_MAX 16u

/* Declares both sides of a redirected function, and starts the definition of the replacement. */
#define WRAP(type, name, ...)            \
	type __real_##name(__VA_ARGS__); \
	type __wrap_##name(__VA_ARGS__); \
	type __wrap_##name(__VA_ARGS__)

/* ---- descriptors are closed on exec ---------------------------------------------------------- */

static bool takes_mode(int flags)
{
	return (flags & O_CREAT) || (flags & O_TMPFILE) == O_TMPFILE;
}

WRAP(int, openat64, int directory, const char *path, int flags, ...)
{
	va_list args;

	va_start(args, flags);
	mode_t mode = takes_mode(flags) ? va_arg(args, mode_t) : 0;

	va_end(args);
	return __real_openat64(directory, path, flags | O_CLOEXEC, mode);
}

WRAP(int, open64, const char *path, int flags, ...)
{
	va_list args;

	va_start(args, flags);
	mode_t mode = takes_mode(flags) ? va_arg(args, mode_t) : 0;

	va_end(args);
	return __real_open64(path, flags | O_CLOEXEC, mode);
}

WRAP(int, socket, int domain, int type, int protocol)
{
	return __real_socket(domain, type | SOCK_CLOEXEC, protocol);
}

WRAP(int, accept, int fd, struct sockaddr *address, socklen_t *bytes)
{
	return accept4(fd, address, bytes, SOCK_CLOEXEC);
}

WRAP(int, pipe, int ends[2])
{
	return pipe2(ends, O_CLOEXEC);
}

WRAP(int, eventfd, unsigned count, int flags)
{
	return __real_eventfd(count, flags | EFD_CLOEXEC);
}

WRAP(int, epoll_create, int size)
{
	(void)size;
	return epoll_create1(EPOLL_CLOEXEC);
}

WRAP(int, timerfd_create, int clock, int flags)
{
	return __real_timerfd_create(clock, flags | TFD_CLOEXEC);
}

WRAP(int, memfd_create, const char *name, unsigned flags)
{
	return __real_memfd_create(name, flags | MFD_CLOEXEC);
}

/* ---- settings that DPDK does not need -------------------------------------------------------- */

/* DPDK's messages go to netdev_log.c. */
WRAP(void, openlog, const char *name, int options, int facility)
{
	(void)name;
	(void)options;
	(void)facility;
}

/* DPDK raises the limit on open files, which can break an application that uses select. */
WRAP(int, setrlimit64, int resource, const void *limit)
{
	(void)resource;
	(void)limit;
	return 0;
}

/* ---- settings that some drivers need --------------------------------------------------------- */

/*
 * The drivers' constructors run when the library is loaded, whatever the device. What they request
 * is postponed to dpdk_process_enter, and granted only for a device that needs it.
 */
static struct {
	bool is_entered;
	bool wants_fork_init;
	uint32_t variable_count;
	struct {
		char name[48], value[16];
		bool was_added;
	} variable[VARIABLES_MAX];
	libbpf_print_fn_t bpf_print;
	libxdp_print_fn_t xdp_print;
} process;

static atomic_bool uses_port_io;

WRAP(int, setenv, const char *name, const char *value, int overwrite)
{
	if (process.is_entered)
		return __real_setenv(name, value, overwrite);
	uint32_t i = process.variable_count++;

	must(i < VARIABLES_MAX);
	snprintf(process.variable[i].name, sizeof(process.variable[i].name), "%s", name);
	snprintf(process.variable[i].value, sizeof(process.variable[i].value), "%s", value);
	return 0;
}

WRAP(int, ibv_fork_init, void)
{
	process.wants_fork_init = true;
	return process.is_entered ? __real_ibv_fork_init() : 0;
}

static int request_port_io(void)
{
#ifdef SYS_iopl
	return (int)syscall(SYS_iopl, 3);
#else
	return 0;
#endif
}

/* A legacy virtio NIC with a UIO driver requests port I/O again when it is opened. */
WRAP(int, iopl, int level)
{
	(void)level;
	if (!process.is_entered)
		return 0;
	int rc = request_port_io();

	uses_port_io = rc == 0;
	return rc;
}

void dpdk_process_use_device(void)
{
	static _Thread_local bool has_port_io;

	if (atomic_load_explicit(&uses_port_io, memory_order_relaxed) && !has_port_io)
		has_port_io = request_port_io() == 0;
}

void dpdk_process_enter(const struct netdev_device *device)
{
	process.is_entered = true;
	process.bpf_print = libbpf_set_print(NULL);
	process.xdp_print = libxdp_set_print(NULL);
	if (device->kind != NETDEV_VMBUS_NIC && !netdev_nic_uses_verbs(device))
		return;
	for (uint32_t i = 0; i < process.variable_count; i++) {
		process.variable[i].was_added = !getenv(process.variable[i].name);
		(void)__real_setenv(process.variable[i].name, process.variable[i].value, 0);
	}
	if (process.wants_fork_init)
		(void)__real_ibv_fork_init();
}

void dpdk_process_leave(void)
{
	for (uint32_t i = 0; i < process.variable_count; i++)
		if (process.variable[i].was_added)
			(void)unsetenv(process.variable[i].name);
	(void)libbpf_set_print(process.bpf_print);
	(void)libxdp_set_print(process.xdp_print);
	dpdk_process_use_device();
}
