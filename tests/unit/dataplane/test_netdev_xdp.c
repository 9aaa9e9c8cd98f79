/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The buffers of an af_xdp: port. It uses the loopback interface of a private network, which needs
 * root, and which returns every frame that the port sends.
 */
#include <linux/if_xdp.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/socket.h>

#include <cmocka.h>
#include <rte_mbuf.h>

#include "dataplane/port/idle.h"
#include "dataplane/port/netdev_plan.h"
#include "dataplane/port/netdev_priv.h"

#define SKIPPED		77
#define DEVICE		"af_xdp:lo"
#define TIMEOUT_NS	(60 * NSEC_PER_SEC)
#define FILL_RING_SLOTS 4096u

static struct netdev *dev;

/* DPDK 22.11 closes a port without freeing this handle. A node exits at that point anyway. */
const char *__lsan_default_suppressions(void);
const char *__lsan_default_suppressions(void)
{
	return "leak:xsk_umem__create";
}

static int open_port(void **state)
{
	const char *const devices[] = { DEVICE };
	const struct netdev_dpdk_options options = { .devices = devices, .device_count = 1 };
	const struct netdev_dpdk_port port = { .device = DEVICE,
					       .queue_count = 1,
					       .is_on_trial = true };
	struct netdev_error error;

	(void)state;
	if (netdev_dpdk_start(&options, &error) < 0 || netdev_dpdk_open(&port, &dev, &error) < 0)
		fail_msg("%s", error.text);
	return 0;
}

static int close_port(void **state)
{
	(void)state;
	netdev_dpdk_stop();
	return 0;
}

/* Polls the port once, and returns its status. */
static struct port_stats poll_port(uint64_t start_ns)
{
	struct port_stats stats[PORT_STATS_MAX];
	struct netdev_buf bufs[NETDEV_BURST];
	uint32_t count;

	assert_true(idle_clock_ns() - start_ns < TIMEOUT_NS);
	(void)netdev_dpdk_watch();
	(void)netdev_maintain(dev, idle_clock_ns());
	while ((count = netdev_receive(dev, bufs, NETDEV_BURST)) > 0)
		netdev_free(dev, bufs, count);
	(void)netdev_dpdk_report(dev, stats);
	return stats[0];
}

static void check_block(struct rte_mempool *pool, void *unused, void *object, unsigned index)
{
	(void)unused, (void)index;
	assert_int_equal(((uintptr_t)object - pool->header_size) % NETDEV_XDP_BUFFER_BYTES, 0);
	assert_int_equal(pool->header_size + pool->elt_size, NETDEV_XDP_BUFFER_BYTES);
}

static void no_buffer_crosses_a_page(void **state)
{
	(void)state;
	assert_int_equal(rte_mempool_obj_iter(dev->pool, check_block, NULL), dev->pool->size);
}

static void count_unused(struct rte_mempool *pool, void *count, void *object, unsigned index)
{
	const struct rte_mbuf *frame = object;

	(void)pool, (void)index;
	*(uint32_t *)count += frame->pkt_len == 0;
}

static void a_trial_cycles_the_pool(void **state)
{
	uint64_t start_ns = idle_clock_ns();
	uint32_t unused = 0;

	(void)state;
	assert_true(poll_port(start_ns).is_on_trial);
	while (poll_port(start_ns).is_on_trial)
		continue;
	assert_int_equal(poll_port(start_ns).link, PORT_UP);
	/* Allocation clears the length of the buffers that now wait in the fill ring. */
	rte_mempool_obj_iter(dev->pool, count_unused, &unused);
	assert_in_range(unused, 0, NETDEV_XDP_FILL_FRAMES + 2 * NETDEV_CACHE_BUFFERS);
}

/* The kernel discards a buffer that lies outside the socket's memory. */
static void spoil_fill_ring(void)
{
	const struct xdp_socket *s = &dev->port->xdp.socket[0];
	struct xdp_mmap_offsets offsets;
	socklen_t bytes = sizeof(offsets);

	assert_int_equal(getsockopt(s->fd, SOL_XDP, XDP_MMAP_OFFSETS, &offsets, &bytes), 0);
	memset((void *)((uintptr_t)s->fill.producer - offsets.fr.producer + offsets.fr.desc), 0x7f,
	       FILL_RING_SLOTS * sizeof(uint64_t));
}

static void lost_buffers_are_reported(void **state)
{
	uint64_t start_ns = idle_clock_ns();
	struct port_stats stats;

	(void)state;
	while ((stats = poll_port(start_ns)).link != PORT_STALLED)
		spoil_fill_ring();
	assert_true(dev->port->xdp.is_faulty);
	assert_true(stats.rx_fill_empty > 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(no_buffer_crosses_a_page),
		cmocka_unit_test(a_trial_cycles_the_pool),
		cmocka_unit_test(lost_buffers_are_reported),
	};

	if (unshare(CLONE_NEWNET) < 0) {
		perror("cannot create a network namespace");
		return SKIPPED;
	}
	return cmocka_run_group_tests(tests, open_port, close_port);
}
