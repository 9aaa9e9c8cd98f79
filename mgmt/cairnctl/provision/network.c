/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnctl/provision/network.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "mgmt/cairnctl/provision/admit.h"
#include "mgmt/cairnctl/provision/plan.h"
#include "mgmt/cairnctl/provision/step.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/members.h"
#include "mgmt/cli/pool.h"
#include "mgmt/cli/user.h"
#include "mgmt/common/error_id.h"

#define PREFIX_BITS 24u

/* ---- addresses ------------------------------------------------------------------------------- */

/* Parses ADDRESS[/BITS]. The address is 0 if the text is invalid. */
static struct config_net_address parse(const char *text)
{
	const char *slash = strchr(text, '/');
	uint64_t bits = PREFIX_BITS;
	struct in_addr in;

	if (inet_pton(AF_INET, pool_text("%.*s", (int)strcspn(text, "/"), text), &in) != 1 ||
	    !config_ip_is_host(ntohl(in.s_addr)) || (slash && !args_u64(slash + 1, &bits)) ||
	    bits < 1 || bits > 32)
		return (struct config_net_address) { 0, 32 };
	return (struct config_net_address) { ntohl(in.s_addr), (uint32_t)bits };
}

static uint32_t mask_of(struct config_net_address a)
{
	return ~0u << (32 - a.prefix_bits);
}

static bool in_subnet(struct config_net_address subnet, uint32_t ip)
{
	return ((subnet.ip ^ ip) & mask_of(subnet)) == 0;
}

static const char *format(uint32_t ip, uint32_t bits)
{
	char text[16];

	return pool_text("%s/%u", config_ip_text(ip, text), bits);
}

/* Returns the host's first kernel address in the subnet, or NULL. */
static const char *kernel_address(const struct fleet_host *host, struct config_net_address subnet)
{
	const json_t *addresses = json_object_get(host->facts, "addresses");

	for (size_t i = 0; i < json_array_size(addresses); i++) {
		const char *text = json_string_value(json_array_get(addresses, i));

		if (text && (subnet.ip == 0 || in_subnet(subnet, parse(text).ip)))
			return text;
	}
	return NULL;
}

static bool kernel_has(const struct fleet_host *host, const char *address)
{
	return kernel_address(host, (struct config_net_address) { parse(address).ip, 32 }) != NULL;
}

static int check_address(const char *text)
{
	if (parse(text).ip != 0)
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_USAGE, ERROR_PLAN_INVALID,
			   "use an address such as 10.77.0.1/24",
			   "'%s' is not an IPv4 host address", text);
}

/* Without a given address, takes the one at which SSH reached the host. */
static int use_udp(struct fleet_host *host, const char *given)
{
	host->device = NETWORK_UDP;
	host->address = kernel_address(
		host, (struct config_net_address) { given ? parse(given).ip : 0, 32 });
	if (host->address)
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_CONFLICT, ERROR_HOST_NETWORK,
			   "the udp: device needs an IPv4 address of the host itself",
			   "%s does not have %s; nothing was changed", fleet_name(host),
			   given ? given : "an IPv4 address");
}

const char *network_client_address(const struct fleet_host *host)
{
	struct config_net_address subnet = parse(host->address);
	bool attached = strcmp(host->device, NETWORK_UDP) == 0 || subnet.prefix_bits > 28 ||
			json_object_get(host->settings, "net.gateway");
	struct ifaddrs *all;

	if (attached || getifaddrs(&all) < 0)
		return NULL;
	for (const struct ifaddrs *a = all; a; a = a->ifa_next) {
		struct sockaddr_in in;

		if (!a->ifa_addr || a->ifa_addr->sa_family != AF_INET)
			continue;
		memcpy(&in, a->ifa_addr, sizeof(in));
		attached |= in_subnet(subnet, ntohl(in.sin_addr.s_addr));
	}
	freeifaddrs(all);
	return attached ? NULL : format((subnet.ip | ~mask_of(subnet)) - 1, subnet.prefix_bits);
}

/* ---- probing --------------------------------------------------------------------------------- */

/* Returns the ports to consider. A --device without a kernel interface cannot be probed. */
static json_t *candidates(const struct fleet_host *host, const char *device)
{
	json_t *spare = json_object_get(host->facts, "ports"), *port;
	size_t i;

	if (!device)
		return spare;
	if (strncmp(device, "af_", 3) == 0 && strchr(device, ':'))
		return pool_keep(json_pack("[{s:s, s:s}]", "device", device, "interface",
					   strchr(device, ':') + 1));
	json_array_foreach(spare, i, port)
	{
		if (strcmp(ask_text(port, "device", ""), device) == 0)
			return pool_keep(json_pack("[O]", port));
	}
	return NULL;
}

/* Returns the VLAN of the `existing` settings, which may be NULL, unless --set overrides it. */
static uint16_t vlan_of(const struct ctl_call *call, const json_t *existing)
{
	json_t *settings = pool_keep(existing ? json_deep_copy(existing) : json_object());

	(void)plan_read_overrides(call, settings); /* the command has validated them */
	return (uint16_t)plan_parsed(settings)->net_vlan;
}

/* Afterwards each host's response lists its ports with their devices and what they saw. */
static int probe(struct fleet_host *hosts, size_t count, const char *device, json_t *targets,
		 size_t expected)
{
	json_t *port;
	size_t i;
	int rc;

	for (i = 0; i < count; i++)
		if (admit_device(&hosts[i], device))
			return CTL_EXIT_CONFLICT;
	output_note("probing the data network, for up to a minute");
	for (struct fleet_host *h = hosts; h < hosts + count; h++) {
		json_t *interfaces = json_array();

		json_array_foreach(candidates(h, device), i, port)
		{
			json_array_append(interfaces, json_object_get(port, "interface"));
		}
		h->request = pool_keep(json_pack("{s:i, s:o, s:O, s:i}", "vlan", h->vlan,
						 "interfaces", interfaces, "targets", targets,
						 "expected", (int)expected));
	}
	rc = fleet_step(hosts, count, "probe");
	for (struct fleet_host *h = hosts; h < hosts + count && !rc; h++) {
		json_array_foreach(json_object_get(h->response, "ports"), i, port)
		{
			json_object_update_missing(port, json_array_get(candidates(h, device), i));
		}
	}
	return rc;
}

static bool saw(const json_t *port, const char *set, const char *what)
{
	return json_object_get(json_object_get(port, set), what) != NULL;
}

static int fail_in_use(const char *address, const char *option)
{
	return output_fail(CTL_EXIT_CONFLICT, ERROR_HOST_NETWORK,
			   pool_text("choose another with --%s", option),
			   "the address %s is in use on the data network; nothing was changed",
			   address);
}

/* ---- a new cluster --------------------------------------------------------------------------- */

/* Sets each host's device to the port that shares a network with `first`, if all have one. */
static bool connect_to(const json_t *first, struct fleet_host *hosts, size_t count)
{
	const json_t *port;
	size_t i;

	hosts[0].device = ask_text(first, "device", NULL);
	for (struct fleet_host *h = hosts + 1; h < hosts + count; h++) {
		h->device = NULL;
		json_array_foreach(json_object_get(h->response, "ports"), i, port)
		{
			if (!h->device && saw(first, "heard", ask_text(port, "mac", "")) &&
			    saw(port, "heard", ask_text(first, "mac", "")))
				h->device = ask_text(port, "device", NULL);
		}
		if (!h->device)
			return false;
	}
	return hosts[0].device && json_is_true(json_object_get(first, "link"));
}

/* Returns the exit code, and in *ret_obstacle why kernel bypass is not possible, or NULL. */
static int try_bypass(struct fleet_host *hosts, size_t count, const char *device,
		      const char **ret_obstacle)
{
	json_t *targets = pool_keep(json_array()), *first;
	size_t i;
	int rc;

	*ret_obstacle = NULL;
	for (struct fleet_host *h = hosts; h < hosts + count; h++) {
		h->device = device;
		json_array_append_new(targets, json_string(plan_ip(h)));
		if (json_array_size(candidates(h, device)) == 0)
			*ret_obstacle =
				pool_text("%s has no spare NIC that supports it", fleet_name(h));
	}
	if (*ret_obstacle) {
		*ret_obstacle = device ? NULL : *ret_obstacle;
		return CTL_EXIT_OK;
	}
	rc = probe(hosts, count, device, targets, count - 1);
	if (rc)
		return rc;
	json_array_foreach(json_object_get(hosts[0].response, "ports"), i, first)
	{
		void *in_use = json_object_iter(json_object_get(first, "answered"));

		if (connect_to(first, hosts, count))
			return in_use ? fail_in_use(json_object_iter_key(in_use), "addresses")
				      : CTL_EXIT_OK;
	}
	*ret_obstacle = "the NICs are not connected to one network";
	return CTL_EXIT_OK;
}

/*
 * Derives a subnet of 10.128.0.0/9 from the first host. A dry run therefore shows the real plan,
 * and two clusters on one switch are unlikely to collide.
 */
static void invent_addresses(struct fleet_host *hosts, size_t count)
{
	const char *seed = pool_text("%s%s", pool_dump(json_object_get(hosts->facts, "ports")),
				     pool_dump(json_object_get(hosts->facts, "addresses")));
	struct config_net_address subnet = { 0, PREFIX_BITS };
	uint32_t hash = 0;
	bool taken = true;

	while (*seed)
		hash = hash * 31 + (unsigned char)*seed++;
	for (uint32_t tries = 0; taken && tries <= 0x7fff; tries++) {
		subnet.ip = 0x0a800000u | ((hash + tries) & 0x7fff) << 8;
		taken = false;
		for (size_t i = 0; i < count; i++)
			taken |= kernel_address(&hosts[i], subnet) != NULL;
	}
	for (uint32_t i = 0; i < count; i++)
		hosts[i].address = format(subnet.ip + i + 1, PREFIX_BITS);
}

/* Sets *ret_kernel if the hosts themselves have any of the addresses. */
static int read_addresses(const char *list, struct fleet_host *hosts, size_t count,
			  bool *ret_kernel)
{
	for (size_t i = 0; i < count; i++) {
		size_t bytes = strcspn(list, ",");
		const char *text = pool_text("%.*s", (int)bytes, list);

		if ((list[bytes] == ',') != (i + 1 < count))
			return output_fail(CTL_EXIT_USAGE, ERROR_PLAN_INVALID,
					   "list one address per host, in the same order",
					   "--addresses must have %zu comma-separated addresses",
					   count);
		if (check_address(text))
			return CTL_EXIT_USAGE;
		hosts[i].address = format(parse(text).ip, parse(text).prefix_bits);
		*ret_kernel |= kernel_has(&hosts[i], text);
		list += bytes + 1;
	}
	return CTL_EXIT_OK;
}

static int check_distinct(const struct fleet_host *hosts, size_t count)
{
	for (size_t i = 0; i < count; i++)
		for (size_t j = 0; j < i; j++)
			if (strcmp(plan_ip(&hosts[i]), plan_ip(&hosts[j])) == 0)
				return output_fail(
					CTL_EXIT_USAGE, ERROR_HOST_NETWORK,
					"list each machine once, or choose with --addresses",
					"%s and %s have the same address, %s; nothing was changed",
					hosts[j].name, hosts[i].name, plan_ip(&hosts[i]));
	return CTL_EXIT_OK;
}

/* Returns the device that --device names, or NULL if any spare NIC will do. */
static const char *named_device(const struct ctl_call *call)
{
	const char *device = args_option(call, "device");

	return device && strcmp(device, NETWORK_BYPASS) != 0 ? device : NULL;
}

/* Even the probe brings a NIC up, so the question comes first. */
static bool may_take_spare_nics(const struct fleet_host *hosts, size_t count)
{
	const char *list = "";
	char line[16];

	for (const struct fleet_host *h = hosts; h < hosts + count; h++) {
		const json_t *ports = json_object_get(h->facts, "ports");

		if (json_array_size(ports) == 0)
			return true; /* try_bypass reports this, and takes nothing */
		list = pool_text("%s\n  %s:", list, fleet_name(h));
		for (size_t i = 0; i < json_array_size(ports); i++)
			list = pool_text("%s %s", list,
					 ask_text(json_array_get(ports, i), "interface", "?"));
	}
	output_note("these NICs appear to be unused, and support kernel bypass:%s", list);
	if (!user_is_terminal(STDIN_FILENO)) {
		output_note("using udp:; to take one of them on each host, pass --device bypass");
		return false;
	}
	fprintf(stderr, "take one of them away from the kernel on each host? [y/N] ");
	return fgets(line, sizeof(line), stdin) && (line[0] == 'y' || line[0] == 'Y');
}

int network_choose(const struct ctl_call *call, struct fleet_host *hosts, size_t count)
{
	const char *device = args_option(call, "device"), *list = args_option(call, "addresses");
	const char *obstacle = NULL;
	bool udp = false;
	int rc = list ? read_addresses(list, hosts, count, &udp) : CTL_EXIT_OK;

	udp = device ? strcmp(device, NETWORK_UDP) == 0 : udp;
	if (!device && !list)
		udp = !may_take_spare_nics(hosts, count);
	if (!list)
		invent_addresses(hosts, count);
	for (size_t i = 0; i < count; i++)
		hosts[i].vlan = vlan_of(call, NULL);
	if (!rc && !udp)
		rc = try_bypass(hosts, count, named_device(call), &obstacle);
	if (!rc && obstacle && (device || list))
		return output_fail(
			CTL_EXIT_CONFLICT, ERROR_HOST_NETWORK,
			"check cairnctl nic list, the cables and net.vlan, or omit --device and "
			"--addresses to use the hosts' own addresses",
			"cannot use a dedicated data network: %s; nothing was changed", obstacle);
	if (!rc && obstacle)
		output_note("using udp: instead of kernel bypass, because %s", obstacle);
	for (size_t i = 0; i < count && !rc && (udp || obstacle); i++)
		rc = use_udp(&hosts[i], list ? hosts[i].address : NULL);
	return rc ? rc : check_distinct(hosts, count);
}

/* ---- a joining node -------------------------------------------------------------------------- */

/* Returns the address after the highest one that a member has in the subnet. */
static const char *next_address(struct config_net_address subnet, const struct node_status *status)
{
	uint32_t highest = subnet.ip;

	MEMBER_STATUS_FOREACH (member, status) {
		uint32_t ip = parse(member->address).ip;

		if (in_subnet(subnet, ip) && ip > highest)
			highest = ip;
	}
	return format(highest + 1, subnet.prefix_bits);
}

/* Sets the device to a port on which a member answers, or to NULL. */
static int find_members(struct fleet_host *host, const char *device, json_t *addresses,
			bool is_new_address)
{
	json_t *targets = pool_keep(json_pack("[s*]", is_new_address ? plan_ip(host) : NULL)),
	       *port;
	size_t i;
	int rc;

	host->device = device;
	if (json_array_size(candidates(host, device)) == 0)
		return CTL_EXIT_OK;
	json_array_extend(targets, addresses);
	host->device = NULL;
	rc = probe(host, 1, device, targets, 1);
	json_array_foreach(json_object_get(host->response, "ports"), i, port)
	{
		if (is_new_address && saw(port, "answered", plan_ip(host)))
			return fail_in_use(plan_ip(host), fleet_state_is(host, STEP_CONFIGURED)
								  ? "addresses"
								  : "address");
		if (!host->device && json_object_size(json_object_get(port, "answered")) > 0)
			host->device = ask_text(port, "device", NULL);
	}
	return rc;
}

static json_t *member_addresses(const struct node_status *status)
{
	json_t *addresses = pool_keep(json_array());

	MEMBER_STATUS_FOREACH (member, status)
		json_array_append_new(addresses, json_string(member->address));
	return addresses;
}

int network_choose_joining(const struct ctl_call *call, struct fleet_host *host,
			   const struct fleet_host *model, const struct node_status *status)
{
	const char *device = args_option(call, "device"), *given = args_option(call, "address");
	struct config_net_address subnet = parse(model->address);
	const char *nearby = kernel_address(host, subnet);
	bool udp = given ? kernel_has(host, given) : strcmp(model->device, NETWORK_UDP) == 0;
	int rc = given ? check_address(given) : CTL_EXIT_OK;

	if (rc)
		return rc;
	if (device ? strcmp(device, NETWORK_UDP) == 0 : udp)
		return use_udp(host, given ? given : nearby);
	if (given)
		host->address =
			strchr(given, '/') ? given : format(parse(given).ip, subnet.prefix_bits);
	else
		host->address = next_address(subnet, status);
	host->vlan = vlan_of(call, model->settings);
	rc = find_members(host, named_device(call), member_addresses(status), true);
	if (rc || host->device)
		return rc;
	if (nearby && !device && !given)
		return use_udp(host, nearby);
	return output_fail(CTL_EXIT_CONFLICT, ERROR_HOST_NETWORK,
			   "connect a spare NIC to the data network, or pass an --address of the "
			   "host from which the nodes are reachable",
			   "%s has no NIC that reaches the other nodes; nothing was changed",
			   fleet_name(host));
}

/* ---- a node that changes its device ---------------------------------------------------------- */

static int fail_address(const struct fleet_host *host, const char *device)
{
	return output_fail(
		CTL_EXIT_USAGE, ERROR_HOST_NETWORK,
		"pass --addresses with an unused address for each node, in the order of their IDs, "
		"as in 10.0.1.51/24,10.0.1.52/24,10.0.1.53/24",
		"with %s, the node on %s cannot share the host's address %s; nothing was changed",
		device, fleet_name(host), plan_ip(host));
}

/* Returns the host's own interface, or NULL if af_xdp: cannot share it. */
static const char *shared_interface(const struct fleet_host *host)
{
	return json_is_true(json_object_get(host->facts, "shares_nics"))
		       ? ask_text(host->facts, "interface", NULL)
		       : NULL;
}

static int offer_sharing(const struct fleet_host *host)
{
	return output_fail(
		CTL_EXIT_CONFLICT, ERROR_HOST_NETWORK,
		pool_text("to share the host's NIC, run 'cairnctl cluster device af_xdp:%s' with "
			  "--addresses and an unused address for each node",
			  shared_interface(host)),
		"%s has no spare NIC; nothing was changed", fleet_name(host));
}

/* Returns whether the one port that the last probe examined has a link. */
static bool has_link(const struct fleet_host *host)
{
	const json_t *port = json_array_get(json_object_get(host->response, "ports"), 0);

	return json_is_true(json_object_get(port, "link"));
}

int network_choose_moving(struct fleet_host *host, const char *device, const char *given,
			  const struct node_status *status)
{
	const char *router = plan_text(host->settings, "net.gateway", "");
	bool any = strcmp(device, NETWORK_BYPASS) == 0;
	bool stays = any ? config_is_nic(host->device) : strcmp(device, host->device) == 0;
	struct config_net_address old = parse(host->address);
	json_t *neighbours = member_addresses(status);
	int rc = given ? check_address(given) : CTL_EXIT_OK;

	if (rc || (stays && !given))
		return rc;
	if (strcmp(device, NETWORK_UDP) == 0)
		return use_udp(host, given ? given : kernel_address(host, old));
	if (any && !stays && json_array_size(candidates(host, NULL)) == 0 && shared_interface(host))
		return offer_sharing(host);
	if (!stays && !any && admit_device(host, device))
		return CTL_EXIT_CONFLICT;
	if (given)
		host->address =
			strchr(given, '/') ? given : format(parse(given).ip, old.prefix_bits);
	if (kernel_has(host, host->address))
		return fail_address(host, device);
	if (stays || strcmp(strchrnul(device, ':'), strchrnul(host->device, ':')) == 0) {
		host->device = any ? host->device : device;
		return CTL_EXIT_OK; /* the node is using that port, so it needs no probe */
	}
	if (router[0])
		json_array_append_new(neighbours, json_string(router));
	host->vlan = (uint16_t)plan_parsed(host->settings)->net_vlan;
	rc = find_members(host, any ? NULL : device, neighbours, parse(host->address).ip != old.ip);
	/* A single node without a router has no neighbour that could answer the probe. */
	if (!rc && !any && json_array_size(neighbours) == 1 && has_link(host))
		host->device = device;
	if (rc || host->device)
		return rc;
	return output_fail(CTL_EXIT_CONFLICT, ERROR_HOST_NETWORK,
			   "check cairnctl nic list, and connect the NIC to the nodes' present "
			   "network or pass --set net.gateway=ROUTER or net.vlan=ID",
			   "%s has no %s that reaches the other nodes; nothing was changed",
			   fleet_name(host), any ? "spare NIC" : device);
}

/* An outdated [[peer]] block could have the node's new address, or lie outside its new subnet. */
void network_update_peers(const struct node_status *status, const struct member_status *moved,
			  const char *ip, const json_t *config, json_t *settings)
{
	const json_t *peer;
	size_t i;

	json_array_foreach(json_object_get(config, "peers"), i, peer)
	{
		uint64_t id = ask_number(peer, "id");
		const struct member_status *member = members_at(status, id);
		const char *addr = member == moved ? ip : member_status_or_empty(member)->address;

		if (status && !member)
			json_object_set_new(settings, pool_text("peer.%" PRIu64, id), json_null());
		else if (member && strcmp(addr, ask_text(peer, "addr", "")) != 0)
			json_object_set_new(settings, pool_text("peer.%" PRIu64 ".addr", id),
					    json_string(addr));
	}
}

/* ---- firewalls ------------------------------------------------------------------------------- */

/* Returns the addresses of the other hosts among the first `count`. */
static json_t *others(const struct fleet_host *hosts, size_t count, size_t own)
{
	json_t *addresses = json_array();

	for (size_t i = 0; i < count; i++)
		if (i != own)
			json_array_append_new(addresses, json_string(plan_ip(&hosts[i])));
	return addresses;
}

int network_check_firewall(struct fleet_host *hosts, size_t count, const struct fleet_host *model)
{
	struct fleet_host all[NODES_MAX + 1];
	size_t total = count + (model != NULL);
	uint64_t port = 0, shards = 1;

	memcpy(all, hosts, count * sizeof(*hosts));
	if (model)
		all[count] = *model;
	args_u64(plan_text(hosts->settings, "net.port", "7400"), &port);
	args_u64(plan_text(hosts->settings, "cluster.shards", "1"), &shards);
	for (size_t i = 0; i < total; i++) {
		if (total == 1 || strcmp(all[i].device, NETWORK_UDP) != 0)
			return CTL_EXIT_OK;
		all[i].request = pool_keep(json_pack(
			"{s:s, s:I, s:I, s:o, s:o}", "address", plan_ip(&all[i]), "port",
			(json_int_t)port, "count", (json_int_t)shards, "targets",
			others(all, count, i), "sources", others(all, i < count ? total : 0, i)));
	}
	output_note("probing the UDP ports");
	int rc = fleet_step(all, total, "reach");

	for (size_t i = 0; i < count && !rc; i++) {
		const json_t *blocked = json_object_get(all[i].response, "blocked");

		if (blocked)
			return output_fail(
				CTL_EXIT_CONFLICT, ERROR_PROBE_LOST,
				pool_text("allow UDP ports %" PRIu64 " to %" PRIu64 " between the "
					  "nodes, in their firewalls and in any security group",
					  port, port + shards - 1),
				"a firewall or a missing route blocks UDP from %s to port %" PRIu64
				" of %s (%s); nothing was changed",
				ask_text(blocked, "from", "?"), ask_number(blocked, "port"),
				fleet_name(&all[i]), plan_ip(&all[i]));
	}
	return rc;
}
