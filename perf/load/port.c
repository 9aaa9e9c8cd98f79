/* SPDX-License-Identifier: Apache-2.0 */
#include "perf/load/port.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>

#include "dataplane/port/netdev_dpdk.h"
#include "perf/cli/cairn_bench.h"

#define ENDPOINT_BYTES sizeof("gw:255.255.255.255:65535,")

static const char *ip_text(uint32_t ip, char text[INET_ADDRSTRLEN])
{
	return inet_ntop(AF_INET, &(struct in_addr) { htonl(ip) }, text, INET_ADDRSTRLEN);
}

int port_open_device(struct port *p, struct cairn_dpdk_options options)
{
	char error[CAIRN_DPDK_ERROR_BYTES];

	options.error = error;
	int rc = cairn_dpdk_open(&options, &p->dpdk);

	return rc < 0 ? bench_fail(rc, "%s", error) : 0;
}

int port_open_lab(struct port *p, uint32_t client, uint32_t handles, enum idle_policy idle)
{
	char device[NETDEV_DEVICE_BYTES + 16], address[ENDPOINT_BYTES], ip[INET_ADDRSTRLEN];
	struct cairn_dpdk_options options = { .device = device,
					      .address = address,
					      .handles = handles,
					      .idle = (enum cairn_dpdk_idle)idle };

	snprintf(device, sizeof(device), "memif:%s:%u", p->target->memif_socket,
		 p->target->memif_client_first + client);
	snprintf(address, sizeof(address), "%s/24", ip_text(target_client_addr(client, 0).ip, ip));
	p->in_lab = true;
	return port_open_device(p, options);
}

/* The trailing comma disables discovery. A full list has no space for it and needs none. */
static void list_endpoints(const struct port *p, uint32_t skipped, char *out)
{
	const struct target *t = p->target;
	char ip[INET_ADDRSTRLEN];

	for (uint32_t i = 0; i < t->node_count; i++) {
		struct target_server s = t->udp[i];

		s.relay |= !t->udp_port_per_shard;
		if (p->in_lab)
			s = (struct target_server) { target_node_addr(i, 0).ip, t->port_base,
						     false };
		if (!(skipped >> i & 1) && s.ip != 0)
			out += snprintf(out, ENDPOINT_BYTES, "%s%s:%u", s.relay ? "gw:" : "",
					ip_text(s.ip, ip), s.port);
		if (i + 1 < CAIRN_SERVERS_MAX)
			*out++ = ',';
	}
	*out = '\0';
}

int port_connect(const struct port *p, struct cairn_options options, uint32_t skipped,
		 struct cairn **ret)
{
	char endpoints[NODES_MAX * ENDPOINT_BYTES], error[CAIRN_ERROR_BYTES];

	list_endpoints(p, skipped, endpoints);
	options.endpoints = endpoints;
	options.preferred_server = (uint32_t)strspn(endpoints, ",");
	options.cluster = p->target->cluster;
	options.error = error;
	setenv("CAIRN_TRANSPORT", "udp", 1);
	int rc = cairn_connect(&options, ret);

	if (rc < 0)
		return bench_fail(rc, "%s", error);
	if (p->dpdk)
		must(cairn_dpdk_attach(p->dpdk, *ret) == 0);
	return 0;
}

void port_close(struct port *p)
{
	must(cairn_dpdk_close(p->dpdk) == 0);
}
