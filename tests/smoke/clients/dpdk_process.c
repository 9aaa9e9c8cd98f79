/* SPDX-License-Identifier: Apache-2.0 */
/*
 * dpdk_process LIBRARY DEVICE ADDRESS: describes this process three times for dpdk.py: at the
 * start, after loading libcairn-dpdk, and after opening a port.
 */
#include <dlfcn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <syslog.h>
#include <unistd.h>

#include "dataplane/client/include/cairn_dpdk.h"

#define INHERITED                                                       \
	"env | cksum; ls /proc/self/fd; umask; cat /proc/self/limits; " \
	"grep -E '^(SigBlk|SigIgn|Cpus_allowed|Mems_allowed):' /proc/self/status"

static void describe(const char *separator)
{
	(void)!write(STDOUT_FILENO, separator, strlen(separator));
	syslog(LOG_DEBUG, "logged");
	pid_t child = fork();

	if (child == 0)
		_exit(execl("/bin/sh", "sh", "-c", INHERITED, NULL));
	waitpid(child, NULL, 0);
}

int main(int argc, char **argv)
{
	if (argc != 4)
		return 2;
	char error[CAIRN_DPDK_ERROR_BYTES];
	struct cairn_dpdk_options nic = { .device = argv[2], .address = argv[3], .error = error };
	__typeof__(cairn_dpdk_open) *open_port;
	struct cairn_dpdk *port;
	struct rlimit files;

	getrlimit(RLIMIT_NOFILE, &files);
	files.rlim_cur = 512;
	setrlimit(RLIMIT_NOFILE, &files);
	openlog("billing", LOG_PERROR, LOG_LOCAL3);
	describe("");
	void *library = dlopen(argv[1], RTLD_NOW);

	if (!library) {
		puts(dlerror());
		return 1;
	}
	describe("----\n");
	*(void **)&open_port = dlsym(library, "cairn_dpdk_open");
	if (open_port(&nic, &port) != 0) {
		puts(error);
		return 1;
	}
	describe("----\n");
	return 0;
}
