/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The steps of `cairnctl cluster device`. The old and the new NICs stay bound throughout the
 * change, so that cairnd can roll it back without help.
 */
#include <arpa/inet.h>
#include <ctype.h>
#include <fnmatch.h>
#include <ifaddrs.h>
#include <limits.h>
#include <net/if.h>
#include <stdlib.h>
#include <unistd.h>

#include "mgmt/cairnctl/config/config_node.h"
#include "mgmt/cairnctl/nic/nic.h"
#include "mgmt/cairnctl/provision/step.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/error_id.h"
#include "mgmt/os/file.h"

/* The set of devices to release unless the node uses them. A reboot releases them anyway. */
#define HELD_FILE "/run/cairn-provision.devices"
#define LEASES	  "/run/systemd/netif/leases"

static json_t *read_node(struct step_machine *m)
{
	json_t *error = step_read_state(m, STEP_DATA_DEFAULT);

	if (error || strcmp(m->state, STEP_CONFIGURED) == 0)
		return error;
	return step_error(CTL_EXIT_CONFLICT, ERROR_HOST_IN_USE, "check the list of hosts",
			  "the machine has no node");
}

static json_t *read_held(void)
{
	json_t *held = pool_keep(json_load_file(HELD_FILE, 0, NULL));

	return json_is_object(held) ? held : pool_keep(json_object());
}

static const char *port_of(const char *device)
{
	return strchr(device, ':') ? strchr(device, ':') + 1 : "";
}

static bool uses_port(const struct config *c, const char *port)
{
	const char *devices[CONFIG_DEVICES_MAX];

	for (uint32_t i = config_devices(c, devices); i-- > 0;)
		if (strcmp(port_of(devices[i]), port) == 0)
			return true;
	return false;
}

static bool mentions(const char *text, const char *address)
{
	for (const char *at = text; (at = strstr(at, address)); at++)
		if (!isdigit((unsigned char)at[strlen(address)]))
			return true;
	return false;
}

bool step_has_surplus_lease(const struct step_machine *m, const json_t *request,
			    const char *interface)
{
	const char *config = m->appliance ? pool_read_file(m->config_path) : NULL;
	bool is_surplus = true;
	struct in_addr ssh;
	struct ifaddrs *all;
	char text[16];

	if (!config || access(pool_text(LEASES "/%u", if_nametoindex(interface)), F_OK) < 0 ||
	    inet_pton(AF_INET, ask_text(request, "reached_at", ""), &ssh) != 1 ||
	    getifaddrs(&all) < 0)
		return false;
	for (const struct ifaddrs *a = all; a; a = a->ifa_next) {
		struct sockaddr_in own, mask;

		if (!a->ifa_addr || a->ifa_addr->sa_family != AF_INET ||
		    strcmp(a->ifa_name, interface) != 0)
			continue;
		memcpy(&own, a->ifa_addr, sizeof(own));
		memcpy(&mask, a->ifa_netmask, sizeof(mask));
		is_surplus &= own.sin_addr.s_addr != ssh.s_addr &&
			      ((own.sin_addr.s_addr ^ ssh.s_addr) & mask.sin_addr.s_addr) == 0 &&
			      !mentions(config, config_ip_text(ntohl(own.sin_addr.s_addr), text));
	}
	freeifaddrs(all);
	return is_surplus;
}

/* Returns why taking the device would disconnect the host or the running node, or NULL. */
static const char *find_obstacle(const struct step_machine *m, const json_t *request,
				 const char *device)
{
	static struct nic nics[NIC_PORTS_MAX];
	uint32_t count = nic_scan("", nics);
	/* An appliance with several NICs removes the host's addresses from the node's. */
	bool is_shared = !config_is_nic(device) && count == 1;

	for (uint32_t i = count; i-- > 0;) {
		const struct nic *nic = &nics[i];
		const char *other_name = config_is_nic(device) ? nic->interface : nic->address;

		if (strcmp(config_is_nic(device) ? nic->address : nic->interface,
			   port_of(device)) != 0)
			continue;
		if (nic->carries[0] && !is_shared &&
		    !step_has_surplus_lease(m, request, nic->interface))
			return pool_text("the host is using %s (%s)", device, nic->carries);
		if (other_name[0] && uses_port(&m->config, other_name))
			return pool_text("the node is using %s as %s, so move it to udp: first",
					 device, other_name);
		return NULL;
	}
	return pool_text("%s is not a NIC of this machine", device);
}

static const char *hold(json_t *held, const char *device)
{
	json_object_set_new(held, device, json_true());
	int rc = file_replace(HELD_FILE, pool_dump(held), (struct file_options) { .mode = 0600 });

	return rc < 0 ? pool_text("cannot write " HELD_FILE ": %s", strerror(-rc)) : NULL;
}

static const char *take(const struct step_machine *m, const json_t *request, json_t *held,
			const char *device)
{
	struct process port = { 0 };
	const char *failure;

	if (!port_of(device)[0] || (!m->appliance && !config_is_nic(device)))
		return NULL;
	failure = uses_port(&m->config, port_of(device)) ? NULL : find_obstacle(m, request, device);
	if (!failure)
		failure = hold(held, device);
	if (failure || !m->appliance)
		return failure ? failure : step_bind_nic(device);
	return pool_run(&port, (const char *[]) { STEP_APPLIANCE_PORT, "take", device, NULL }) == 0
		       ? NULL
		       : port.output;
}

json_t *step_take(struct step_machine *m, const json_t *request)
{
	json_t *error = read_node(m), *held = read_held();
	const char *devices[CONFIG_DEVICES_MAX], *failure = NULL, *name;
	json_t *value;

	if (error)
		return error;
	for (uint32_t i = config_devices(&m->config, devices); i-- > 0 && !failure;)
		failure = hold(held, devices[i]);
	json_object_foreach(json_object_get(request, "settings"), name, value)
	{
		if (!failure && json_is_string(value) && fnmatch("*device", name, 0) == 0)
			failure = take(m, request, held, json_string_value(value));
	}
	return failure ? step_error(CTL_EXIT_CONFLICT, ERROR_HOST_NETWORK,
				    "cairnctl nic list shows the NICs", failure)
		       : pool_keep(json_object());
}

static bool is_on_trial(const struct step_machine *m)
{
	char real[PATH_MAX];

	return realpath(m->config_path, real) && access(pool_text("%s.trial", real), F_OK) == 0;
}

json_t *step_release(struct step_machine *m, const json_t *request)
{
	bool on_trial = is_on_trial(m); /* a trial may end or begin while the file is read */
	json_t *error = read_node(m), *held = read_held(), *unused;
	const char *devices[CONFIG_DEVICES_MAX], *device;
	struct process reload = { 0 };

	(void)request;
	if (error || on_trial || is_on_trial(m))
		return error ? error : pool_keep(json_object());
	for (uint32_t i = config_devices(&m->config, devices); i-- > 0;)
		json_object_del(held, devices[i]);
	if (unlink(STEP_OLD_NIC_UNIT) == 0)
		pool_run(&reload, (const char *[]) { "systemctl", "daemon-reload", NULL });
	json_object_foreach(held, device, unused)
	{
		step_release_device(m, device);
	}
	unlink(HELD_FILE);
	return pool_keep(json_object());
}

/* An appliance's operator reaches this step, and must not choose files or servers with it. */
static bool is_allowed(const char *name, const char *value)
{
	if (strcmp(name, "net.driver_args") == 0)
		return !value || !strpbrk(value, "/\\");
	return fnmatch("@(net|cpu|peer).*", name, FNM_EXTMATCH) == 0 ||
	       strcmp(name, "storage.wal_bytes") == 0;
}

json_t *step_configure(struct step_machine *m, const json_t *request)
{
	static const struct ctl_call as_root;
	const json_t *change = json_object_get(request, "change");
	char text[HTTP_CLIENT_ERROR_BYTES] = "the request is incomplete";
	json_t *error = read_node(m), *value, *reply;
	const char *name;

	if (error)
		return error;
	json_object_foreach(json_object_get(change, "settings"), name, value)
	{
		if (!is_allowed(name, json_string_value(value)))
			return pool_keep(json_pack(
				"{s:O}", "reply",
				step_error(CTL_EXIT_USAGE, ERROR_PLAN_INVALID,
					   "use cairnctl config set",
					   pool_text("this command cannot set %s", name))));
	}
	reply = json_is_object(change)
			? config_node_post(&as_root, m->config.control_socket, change, text)
			: NULL;
	return reply ? pool_keep(json_pack("{s:o}", "reply", reply))
		     : step_error(CTL_EXIT_UNREACHABLE, ERROR_DAEMON_NO_RESPONSE, "cairnctl status",
				  text);
}
