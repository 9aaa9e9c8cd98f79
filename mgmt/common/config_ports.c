/* SPDX-License-Identifier: Apache-2.0 */
/* Validates the network devices in a configuration. */
#include "mgmt/common/config_keys.h"

#define STANDARD_MTU  1500u
#define JUMBO_MTU_MIN 3000u /* holds two standard datagrams */

#define DEVICE_FORMS \
	"memif:SOCKET:ID, af_packet:IFNAME, af_xdp:IFNAME, pci:DDDD:BB:DD.F or vmbus:UUID"

bool config_is_nic(const char *device)
{
	return string_starts_with(device, "pci:") || string_starts_with(device, "vmbus:");
}

uint32_t config_devices(const struct config *c, const char *ret_devices[CONFIG_DEVICES_MAX])
{
	uint32_t count = 0;

	ret_devices[count++] = c->net_device;
	if (c->net_bond_device[0] != 0)
		ret_devices[count++] = c->net_bond_device;
	for (uint32_t i = 0; i < c->peer_count; i++)
		if (c->peer[i].device[0] != 0)
			ret_devices[count++] = c->peer[i].device;
	return count;
}

static bool is_printable(const char *device)
{
	for (const char *at = device; *at; at++)
		if ((unsigned char)*at <= ' ' || (unsigned char)*at > '~')
			return false;
	return true;
}

/* The name becomes a part of sysfs paths. */
static bool is_port_name(const char *name)
{
	static const char allowed[] =
		"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
		"0123456789._-@:";

	return name[0] != 0 && name[0] != '.' && name[0] != '-' && name[strspn(name, allowed)] == 0;
}

static bool is_device(const char *device)
{
	static const char *const kinds[] = { "af_packet:", "af_xdp:", "pci:", "vmbus:" };

	for (size_t i = 0; i < ARRAY_LEN(kinds); i++)
		if (string_starts_with(device, kinds[i]))
			return is_port_name(device + strlen(kinds[i]));
	return string_starts_with(device, "memif:") && device[strlen("memif:")] != 0;
}

/* Ignores the type, because af_packet and af_xdp can name the same interface. */
static bool same_port(const char *a, const char *b)
{
	const char *name_a = strchr(a, ':'), *name_b = strchr(b, ':');

	return name_a && name_b && strcmp(name_a, name_b) == 0;
}

static int check_device(const struct config_check *k)
{
	const char *device = k->c->net_device;

	if (!is_printable(device))
		return config_check_fail(k, "net.device", PROBLEM_CONFIG_OUT_OF_RANGE,
					 "\"device\" may contain only printable ASCII");
	if (is_device(device) || config_is_udp(k->c))
		return 0;
	config_check_fail(k, "net.device", PROBLEM_CONFIG_OUT_OF_RANGE,
			  "\"device\" = \"%s\" is not a valid device", device);
	return problem_cure(k->p, "use udp: (without a name), " DEVICE_FORMS);
}

static int fail_cable(const struct config_check *k, const struct config_peer *peer,
		      const char *what, const char *fix)
{
	problem_set(k->p, PROBLEM_CONFIG_CONFLICT,
		    "%s:%u:%u: [[peer]] with id %u: device \"%s\" %s", k->file, peer->pos.line,
		    peer->pos.column, (unsigned)peer->id,
		    is_printable(peer->device) ? peer->device : "?", what);
	return problem_cure(k->p, "%s", fix);
}

static int check_cables(const struct config_check *k)
{
	const struct config *c = k->c;

	for (uint32_t i = 0; i < c->peer_count; i++) {
		const struct config_peer *peer = &c->peer[i];
		const char *device = peer->device;
		bool used =
			same_port(device, c->net_device) || same_port(device, c->net_bond_device);

		if (device[0] == 0)
			continue;
		if (!is_printable(device) || strpbrk(device, "\"\\") ||
		    !(is_device(device) || string_starts_with(device, "memif-server:")))
			return fail_cable(k, peer, "is not a valid device", "use " DEVICE_FORMS);
		if (config_is_udp(c))
			return fail_cable(k, peer,
					  "cannot be combined with [net] device = \"udp:\"",
					  "remove it, and add a kernel route over the cable");
		if (peer->id == c->node_id)
			return fail_cable(k, peer, "would connect this node to itself",
					  "set device only in the blocks of other nodes");
		if ((peer->ip ^ c->net_address.ip) >> (32 - c->net_address.prefix_bits) != 0)
			return fail_cable(k, peer, "leads to another subnet",
					  "give directly connected nodes addresses in one subnet");
		for (uint32_t j = 0; j < i; j++)
			used |= same_port(device, c->peer[j].device);
		if (used)
			return fail_cable(k, peer, "is used twice", "give each cable its own port");
	}
	return 0;
}

static int check_bond(const struct config_check *k)
{
	const char *first = k->c->net_device, *second = k->c->net_bond_device;

	if (second[0] == 0 && k->c->net_bond_mode == CONFIG_BOND_LACP) {
		config_check_fail(k, "net.bond_mode", PROBLEM_CONFIG_MISSING,
				  "\"bond_mode\" = \"lacp\" needs \"bond_device\"");
		return problem_cure(k->p, "set [net] bond_device to the second NIC");
	}
	if (second[0] == 0 ||
	    (string_starts_with(first, "pci:") && string_starts_with(second, "pci:") &&
	     is_device(second) && !same_port(first, second)))
		return 0;
	config_check_fail(k, "net.bond_device", PROBLEM_CONFIG_CONFLICT,
			  "\"bond_device\" = \"%s\" cannot form a bond with \"%s\"",
			  is_printable(second) ? second : "?", first);
	return problem_cure(k->p,
			    "name two different pci: devices, or create a kernel bond and set "
			    "device = \"af_packet:bond0\"");
}

static int check_mtu(const struct config_check *k)
{
	const struct config *c = k->c;

	if (c->net_mtu == STANDARD_MTU)
		return 0;
	if (c->net_mtu < JUMBO_MTU_MIN)
		return config_check_fail(k, "net.mtu", PROBLEM_CONFIG_OUT_OF_RANGE,
					 "\"mtu\" = %u is out of range: %u, or %u to 9000",
					 (unsigned)c->net_mtu, STANDARD_MTU, JUMBO_MTU_MIN);
	for (uint32_t i = 0; i <= c->peer_count; i++) {
		const char *device = i == 0 ? c->net_device : c->peer[i - 1].device;

		if (!string_starts_with(device, "af_xdp:") && !string_starts_with(device, "vmbus:"))
			continue;
		config_check_fail(k, "net.mtu", PROBLEM_CONFIG_CONFLICT,
				  "\"mtu\" = %u, but \"%s\" does not support jumbo frames",
				  (unsigned)c->net_mtu, device);
		return problem_cure(k->p, "remove mtu, or use a pci: or af_packet: device");
	}
	return 0;
}

static int check_driver_args(const struct config_check *k)
{
	for (const char *word = k->c->net_driver_args; *(word += strspn(word, " "));) {
		size_t bytes = strcspn(word, " ");
		size_t driver = strspn(word, "abcdefghijklmnopqrstuvwxyz0123456789_");

		if (driver == 0 || word[driver] != ':' || !memchr(word, '=', bytes)) {
			config_check_fail(k, "net.driver_args", PROBLEM_CONFIG_OUT_OF_RANGE,
					  "\"driver_args\": \"%.*s\" is not DRIVER:NAME=VALUE",
					  (int)bytes, word);
			return problem_cure(k->p,
					    "use a form such as \"mlx5:mprq_en=1,rx_vec_en=0\"");
		}
		word += bytes;
	}
	return 0;
}

static int fail_udp(const struct config_check *k, const char *name, const char *fix)
{
	config_check_fail(k, name, PROBLEM_CONFIG_CONFLICT,
			  "\"%s\" cannot be combined with \"device\" = \"udp:\"",
			  strchr(name, '.') + 1);
	return problem_cure(k->p, "remove it, and %s", fix);
}

/* With udp:, the kernel is responsible for everything below UDP. */
static int check_udp(const struct config_check *k)
{
	const struct config *c = k->c;

	if (!config_is_udp(c))
		return 0;
	if (c->net_gateway != 0)
		return fail_udp(k, "net.gateway", "the node will follow the host's routes");
	if (c->net_vlan != 0)
		return fail_udp(k, "net.vlan", "use the address of a kernel VLAN interface");
	if (c->net_bond_device[0] != 0)
		return fail_udp(k, "net.bond_device", "use the address of a kernel bond");
	return 0;
}

int config_check_ports(const struct config_check *k)
{
	static const config_rule rules[] = { check_device, check_udp, check_bond,
					     check_cables, check_mtu, check_driver_args };

	return config_check_all(k, rules, ARRAY_LEN(rules));
}
