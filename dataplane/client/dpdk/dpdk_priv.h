/* SPDX-License-Identifier: Apache-2.0 */
/* The internals of libcairn-dpdk, which gives each handle the netdev that a node gives a worker. */
#ifndef CAIRN_DATAPLANE_CLIENT_DPDK_PRIV_H
#define CAIRN_DATAPLANE_CLIENT_DPDK_PRIV_H

#include <semaphore.h>

#include "dataplane/client/dpdk/stack.h"
#include "dataplane/client/include/cairn_dpdk.h"
#include "dataplane/port/netdev_device.h"
#include "dataplane/port/sleeper.h"

#define DPDK_TICK_NS	       10000000u
#define DPDK_CACHES_PER_HANDLE 2u /* threads beyond this work without a buffer cache */

/* Validated options, with their defaults filled in. */
struct dpdk_config {
	char device_text[NETDEV_DEVICE_BYTES];
	struct netdev_device device;
	uint32_t ip, netmask, gateway;
	uint16_t handles, udp_port, mtu, vlan;
	enum idle_policy idle;
};

/* One handle's share of the port. The thread that has set `locked` owns the stack. */
struct dpdk_queue {
	struct cairn_dpdk *port;
	atomic_bool attached;
	/* Private to the attached handle. */
	uint32_t helped; /* the other queue that it polled last */
	bool was_empty;	 /* its last receive returned nothing */
	bool has_sleeper;
	struct sleeper sleeper;

	_Alignas(THREAD_LINE_BYTES) atomic_bool locked;
	struct stack stack;
};

struct cairn_dpdk {
	/* Constant once the port is open. */
	struct dpdk_config config;
	uint32_t shared_queues; /* device queues that carry other handles' frames */
	pid_t pid;
	pthread_t monitor;
	pthread_key_t cache_key;
	sem_t started;
	struct netdev_error error;

	_Atomic uint64_t tick_ns; /* the monitor thread's clock, which the queues use */
	atomic_int status;
	atomic_bool stopping;
	_Atomic uint32_t cache_count;
	struct resolver resolver;
	struct dpdk_queue queue[CAIRN_DPDK_HANDLES_MAX];
};

/* Returns 0, or -EINVAL with *error set. */
int dpdk_config_parse(const struct cairn_dpdk_options *options, struct dpdk_config *config,
		      struct netdev_error *error);

/* Polls the queue on its handle's behalf, unless a thread has used it since the last tick. */
void dpdk_queue_poll_if_idle(struct dpdk_queue *q);

/* The destructor of cache_key. It passes the exiting thread's buffer cache on to a later thread. */
void dpdk_cache_release(void *port);

/*
 * dpdk_process.c, which only the shared library has. DPDK starts between `enter` and `leave`. A
 * thread calls dpdk_process_use_device before it drives the device.
 */
__attribute__((weak)) void dpdk_process_enter(const struct netdev_device *device);
__attribute__((weak)) void dpdk_process_leave(void);
__attribute__((weak)) void dpdk_process_use_device(void);

#endif
