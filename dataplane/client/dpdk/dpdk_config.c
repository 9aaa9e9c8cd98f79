/* SPDX-License-Identifier: Apache-2.0 */
/* Validates the options of cairn_dpdk_open. */
#include "dataplane/client/dpdk/dpdk_priv.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define UDP_PORT_DEFAULT 7500u
#define VLAN_MAX	 4094u

_Static_assert(CAIRN_DPDK_HANDLES_MAX == WORKERS_MAX, "a handle takes the place of a worker");
_Static_assert((int)CAIRN_DPDK_SPIN == IDLE_SPIN && (int)CAIRN_DPDK_ADAPTIVE == IDLE_ADAPTIVE &&
		       (int)CAIRN_DPDK_WAIT == IDLE_WAIT,
	       "same numbers");

/* Returns 0 unless the text is a unicast address that can appear on a network. */
static uint32_t parse_host(const char *text, size_t bytes)
{
	char host[INET_ADDRSTRLEN];
	struct in_addr address;

	snprintf(host, sizeof(host), "%.*s", bytes < sizeof(host) ? (int)bytes : 0, text);
	if (inet_pton(AF_INET, host, &address) != 1)
		return 0;
	uint32_t ip = ntohl(address.s_addr);

	return ip >> 24 == 0 || ip >> 24 == IN_LOOPBACKNET || ip >= INADDR_UNSPEC_GROUP ? 0 : ip;
}

static int parse_addresses(const struct cairn_dpdk_options *o, struct dpdk_config *config,
			   struct netdev_error *error)
{
	const char *address = o->address ? o->address : "", *slash = strchr(address, '/');
	char *end = NULL;
	unsigned long prefix = slash ? strtoul(slash + 1, &end, 10) : 0;

	config->ip = parse_host(address, strcspn(address, "/"));
	if (config->ip == 0 || prefix == 0 || prefix > 32 || *end)
		return netdev_fail(error, -EINVAL,
				   "address '%.60s': expected an unused unicast IPv4 address and "
				   "its prefix length, such as 10.0.0.50/24",
				   address);
	config->netmask = UINT32_MAX << (32 - prefix);
	if (!o->gateway || !o->gateway[0])
		return 0;
	config->gateway = parse_host(o->gateway, strlen(o->gateway));
	/* Some clouds assign a /32 address, whose gateway is necessarily outside the subnet. */
	if (config->gateway == 0 || config->gateway == config->ip ||
	    (prefix < 32 && ((config->gateway ^ config->ip) & config->netmask) != 0))
		return netdev_fail(
			error, -EINVAL,
			"gateway '%.60s': expected a router's address in the subnet of %s",
			o->gateway, address);
	return 0;
}

static int check_numbers(const struct cairn_dpdk_options *o, struct netdev_error *error)
{
	const struct {
		const char *name;
		uint32_t value, min, max;
	} numbers[] = {
		{ "handles", o->handles, 1, CAIRN_DPDK_HANDLES_MAX },
		{ "udp_port", o->udp_port, 1, UINT16_MAX - CAIRN_DPDK_HANDLES_MAX + 1 },
		{ "mtu", o->mtu, CAIRN_TRANSPORT_MTU_MIN, CAIRN_TRANSPORT_MTU_MAX },
		{ "vlan", o->vlan, 1, VLAN_MAX },
		{ "idle", o->idle, CAIRN_DPDK_SPIN, CAIRN_DPDK_WAIT },
	};

	for (size_t i = 0; i < ARRAY_LEN(numbers); i++) {
		uint32_t value = numbers[i].value;

		if (value != 0 && (value < numbers[i].min || value > numbers[i].max))
			return netdev_fail(error, -EINVAL, "%s %u: must be %u to %u",
					   numbers[i].name, value, numbers[i].min, numbers[i].max);
	}
	return 0;
}

int dpdk_config_parse(const struct cairn_dpdk_options *o, struct dpdk_config *config,
		      struct netdev_error *error)
{
	const char *device = o->device ? o->device : "";

	*config = (struct dpdk_config) {
		.handles = (uint16_t)(o->handles ? o->handles : 1),
		.udp_port = (uint16_t)(o->udp_port ? o->udp_port : UDP_PORT_DEFAULT),
		.mtu = (uint16_t)(o->mtu ? o->mtu : NETDEV_MTU_MAX),
		.vlan = (uint16_t)o->vlan,
		.idle = (enum idle_policy)o->idle,
	};
	if (!strchr(device, ':'))
		return netdev_fail(error, -EINVAL,
				   "device '%s': expected KIND:NAME, such as pci:0000:3b:00.0",
				   device);
	if (netdev_device_parse(device, &config->device, error) < 0 ||
	    check_numbers(o, error) < 0 || parse_addresses(o, config, error) < 0)
		return -EINVAL;
	if (config->device.kind == NETDEV_UDP)
		return netdev_fail(error, -EINVAL,
				   "device '%s': a handle uses kernel sockets by default, so it "
				   "needs no device for them",
				   device);
	snprintf(config->device_text, sizeof(config->device_text), "%s", device);
	/* A sleeping handle would miss the frames that arrive on an idle handle's device queue. */
	if (config->idle == IDLE_WAIT && config->handles > 1)
		config->idle = IDLE_ADAPTIVE;
	return 0;
}
