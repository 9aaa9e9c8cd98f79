/* SPDX-License-Identifier: Apache-2.0 */
#include <unistd.h>

#include "dataplane/port/netdev_dpdk.h"
#include "perf/paced/drive.h"

#define FRAME_BYTES 192u /* about the size of the response to a GET */
#define TIME_OFFSET 16u	 /* after the Ethernet header */
#define CONNECT_NS  20000000000ull

static struct netdev *open_device(const char *device)
{
	const struct netdev_dpdk_options options = { .devices = &device,
						     .device_count = 1,
						     .memory = NETDEV_MEMORY_NORMAL };
	const struct netdev_dpdk_port port = { .device = device,
					       .queue_count = 1,
					       .mac = { 2, 0, 0, 0, 0, 1 } };
	uint64_t end_ns = outcome_clock_ns() + CONNECT_NS;
	struct netdev_error error;
	struct netdev *net;

	if (netdev_dpdk_start(&options, &error) < 0 || netdev_dpdk_open(&port, &net, &error) < 0)
		outcome_fail("%s", error.text);
	for (; !netdev_maintain(net, outcome_clock_ns()); usleep(2000))
		if (outcome_clock_ns() > end_ns)
			outcome_fail("%s has no link", device);
	return net;
}

/* A memif link has no buffers until the other end has polled it, so the first send may fail. */
static bool send_frame(struct netdev *net, uint64_t arrival_ns)
{
	struct netdev_buf buf;

	must(netdev_alloc(net, &buf));
	buf.bytes = FRAME_BYTES;
	memset(buf.data, 0xff, FRAME_BYTES);
	store_u64(buf.data + TIME_OFFSET, arrival_ns);
	return netdev_send(net, &buf, 1) == 1;
}

void drive_echo(const struct drive *d, struct schedule *s)
{
	struct netdev *net = open_device(d->address);
	struct schedule_request request;
	bool is_unsent = false;
	struct netdev_buf buf;

	for (schedule_start(s); schedule_advance(s);) {
		if (is_unsent || schedule_take(s, SCHEDULE_READ, &request))
			is_unsent = !send_frame(net, request.arrival_ns);
		if (netdev_receive(net, &buf, 1) == 0)
			continue;
		schedule_finish(s, SCHEDULE_READ, load_u64(buf.data + TIME_OFFSET),
				outcome_clock_ns());
		netdev_free(net, &buf, 1);
	}
}

_Noreturn void drive_reflect(const struct drive *d, struct schedule *s)
{
	struct netdev *net = open_device(d->address);
	struct netdev_buf buf;

	(void)s;
	for (;;)
		if (netdev_receive(net, &buf, 1) == 1)
			(void)netdev_send(net, &buf, 1);
}
