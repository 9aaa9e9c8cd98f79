/* SPDX-License-Identifier: Apache-2.0 */
/*
 * dpdk_api DEVICE ADDRESS ENDPOINTS MTU: checks cairn_dpdk.h for dpdk.py. After its own checks, it
 * executes one command per input line: "status" or "incr".
 */
#include <errno.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "dataplane/client/include/cairn_dpdk.h"

#define CHECK(condition) check(condition, #condition, __LINE__)
#define HANDLES		 3
#define THREADS		 200 /* more than DPDK can register at a time */

static char error[CAIRN_DPDK_ERROR_BYTES];
static struct cairn_options options = { .timeout_ns = 30000000000 };
static struct cairn_dpdk *port;

static void check(int condition, const char *text, int line)
{
	if (condition)
		return;
	fprintf(stderr, "dpdk_api.c:%d: %s failed; last error: %s\n", line, text, error);
	_exit(1);
}

static struct cairn *attached(int expected)
{
	struct cairn *c = NULL;

	CHECK(cairn_connect(&options, &c) == 0);
	CHECK(cairn_dpdk_attach(port, c) == expected);
	return c;
}

static int64_t increment(struct cairn *c)
{
	struct cairn_result result;

	CHECK(cairn_incr(c, cairn_text("dpdk-counter"), 1, &result) == CAIRN_OK);
	return result.number;
}

static void invalid_options(struct cairn_dpdk_options good)
{
	struct cairn_dpdk_options bad[] = { good, good, good, good, good, good, good, good };
	const char *named[] = { "device", "udp:",     "address", "10.0.0.5",
				"/33",	  "10.9.9.9", "17",	 "576" };

	bad[0].device = NULL;
	bad[1].device = "udp:";
	bad[2].address = NULL;
	bad[3].address = "10.0.0.5";
	bad[4].address = "10.0.0.5/33";
	bad[5].gateway = "10.9.9.9";
	bad[6].handles = 17;
	bad[7].mtu = 576;
	for (size_t i = 0; i < sizeof(bad) / sizeof(*bad); i++)
		CHECK(cairn_dpdk_open(&bad[i], &port) == -EINVAL && strstr(error, named[i]));
	good.device = "af_packet:absent0";
	CHECK(cairn_dpdk_open(&good, &port) == -ENODEV && strstr(error, "absent0"));
}

static void large_value(struct cairn *c)
{
	static uint8_t written[CAIRN_LARGE_BYTES_MAX], received[sizeof(written)];
	struct cairn_bytes key = cairn_text("dpdk-large"), value = { written, sizeof(written) };
	struct cairn_result result;

	for (size_t i = 0; i < sizeof(written); i++)
		written[i] = (uint8_t)(i % 251);
	CHECK(cairn_put(c, key, value, &result) == CAIRN_OK);
	CHECK(cairn_read(c, key, received, sizeof(received), &result) == CAIRN_OK);
	CHECK(memcmp(written, received, sizeof(written)) == 0);
}

static void *increment_once(void *unused)
{
	struct cairn *c = attached(0);

	increment(c);
	cairn_close(c);
	return unused;
}

static void short_lived_threads(void)
{
	for (int i = 0; i < THREADS; i++) {
		pthread_t thread;

		CHECK(pthread_create(&thread, NULL, increment_once, NULL) == 0);
		pthread_join(thread, NULL);
	}
}

static void forked_child(struct cairn *c)
{
	pid_t child = fork();
	int status;

	if (child == 0) {
		increment(c);
		cairn_close(attached(-EPERM));
		cairn_close(c);
		exit(cairn_dpdk_close(port));
	}
	CHECK(waitpid(child, &status, 0) == child && status == 0);
}

int main(int argc, char **argv)
{
	CHECK(argc == 5);
	struct cairn_dpdk_options nic = { .device = argv[1],
					  .address = argv[2],
					  .handles = HANDLES,
					  .mtu = (uint32_t)strtoul(argv[4], NULL, 10),
					  .idle = CAIRN_DPDK_ADAPTIVE,
					  .error = error };
	char line[16];

	options.endpoints = argv[3];
	invalid_options(nic);
	CHECK(cairn_dpdk_open(&nic, &port) == 0);
	CHECK(cairn_dpdk_open(&nic, &port) == -EALREADY);
	/* The first handle never polls, although its queue receives frames for the others. */
	struct cairn *idle = attached(0), *c = attached(0), *last = attached(0);
	int64_t before = increment(c);

	cairn_close(attached(-ENOSPC));
	cairn_close(last);
	CHECK(cairn_dpdk_attach(port, c) == -EBUSY);
	large_value(c);
	short_lived_threads();
	forked_child(c);
	CHECK(increment(c) == before + THREADS + 2);
	while (fgets(line, sizeof(line), stdin)) {
		printf("%d\n",
		       strcmp(line, "incr\n") == 0 ? (int)increment(c) : cairn_dpdk_status(port));
		fflush(stdout);
	}
	cairn_close(c);
	CHECK(cairn_dpdk_close(port) == -EBUSY);
	cairn_close(idle);
	return cairn_dpdk_close(port);
}
