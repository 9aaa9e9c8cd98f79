/* SPDX-License-Identifier: Apache-2.0 */
/* Binds a NIC to the driver that kernel bypass needs, with the commands that `nic list` prints. */
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "mgmt/cairnctl/nic/nic.h"
#include "mgmt/cairnctl/provision/provision.h"
#include "mgmt/cairnctl/provision/step.h"
#include "mgmt/cli/pool.h"
#include "mgmt/common/error_id.h"

static const struct nic *find_nic(const char *device)
{
	static struct nic nics[NIC_PORTS_MAX];
	uint32_t count = nic_scan("", nics);

	for (const struct nic *nic = nics; nic < nics + count; nic++)
		if (strcmp(device, pool_text("pci:%s", nic->address)) == 0 ||
		    strcmp(device, pool_text("vmbus:%s", nic->address)) == 0)
			return nic;
	return NULL;
}

const char *step_bind_nic(const char *device)
{
	struct process shell = { .errors = "" };

	/* An NVIDIA card may need its driver, and then a module. */
	for (uint32_t round = 0;; round++) {
		const struct nic *nic = find_nic(device);

		if (!nic)
			return pool_text("'%s' is not a pci: or vmbus: NIC of this machine",
					 device);
		const struct nic_lack *lack = &nic->lack[0];

		if (nic->lack_count == 0 || strcmp(lack->what, NIC_LACK_PAGES) == 0 ||
		    strcmp(lack->what, NIC_LACK_GROUP) == 0 ||
		    strcmp(lack->what, NIC_LACK_FIRMWARE) == 0)
			return NULL;
		if (strncmp(lack->what, "driver ", 7) != 0 &&
		    strncmp(lack->what, "module ", 7) != 0)
			return pool_text("%s needs %s: %s", device, lack->what, lack->cure);
		if (round == NIC_LACKS_MAX)
			return pool_text("%s does not work with the %s: %s", device, lack->what,
					 shell.errors);
		pool_run(&shell, (const char *[]) { "/bin/sh", "-c", lack->cure, NULL });
	}
}

static void write_sysfs(const char *path, const char *text)
{
	int fd = open(path, O_WRONLY | O_CLOEXEC);

	if (fd < 0)
		return;
	dprintf(fd, "%s\n", text);
	close(fd);
}

void step_release_nic(const char *device)
{
	const struct nic *nic = config_is_nic(device) ? find_nic(device) : NULL;

	if (!nic || nic->interface[0])
		return;
	if (strncmp(device, "vmbus:", 6) == 0) {
		write_sysfs("/sys/bus/vmbus/drivers/uio_hv_generic/unbind", nic->address);
		write_sysfs("/sys/bus/vmbus/drivers/hv_netvsc/bind", nic->address);
		return;
	}
	write_sysfs(pool_text("/sys/bus/pci/devices/%s/driver_override", nic->address), "");
	write_sysfs(pool_text("/sys/bus/pci/devices/%s/driver/unbind", nic->address), nic->address);
	write_sysfs("/sys/bus/pci/drivers_probe", nic->address);
}

/* One failure does not stop the others, because a node can start without a redundant NIC. */
static int bind_all(const char *const *devices, uint32_t count)
{
	int rc = CTL_EXIT_OK;

	for (uint32_t i = 0; i < count; i++) {
		const char *failure = step_bind_nic(devices[i]);

		if (failure)
			rc = output_fail(
				CTL_EXIT_FAILED, ERROR_HOST_SETUP_FAILED,
				"run the command as root; cairnctl nic list shows the NICs", "%s",
				failure);
	}
	for (uint32_t i = 0; i < count && !rc; i++) {
		const struct nic *nic = find_nic(devices[i]);

		for (uint32_t k = 0; nic && k < nic->lack_count; k++)
			if (strcmp(nic->lack[k].what, NIC_LACK_PAGES) != 0)
				output_note("warning: %s still needs %s: %s", devices[i],
					    nic->lack[k].what, nic->lack[k].cure);
	}
	return rc;
}

static int bind_configured(const char *path)
{
	static struct config c;
	const char *devices[CONFIG_DEVICES_MAX];
	uint32_t nics = 0;
	struct problem p;
	char id[16];

	if (config_load(path, &c, &p) < 0)
		return output_fail(CTL_EXIT_USAGE, problem_code(p.id, id), p.cure, "%s", p.text);
	for (uint32_t i = 0, count = config_devices(&c, devices); i < count; i++)
		if (config_is_nic(devices[i]))
			devices[nics++] = devices[i];
	return bind_all(devices, nics);
}

int provision_nic_bind(const struct ctl_call *call)
{
	const char *path = args_option(call, "config");
	char real[PATH_MAX];

	if ((path != NULL) == (call->argument_count > 0))
		return output_fail(CTL_EXIT_USAGE, ERROR_PLAN_INVALID,
				   "cairnctl nic list shows the NICs",
				   "specify either devices or --config FILE");
	if (!path)
		return bind_all(call->argument, call->argument_count);
	/* cairnd is about to roll back a change that a reboot has interrupted (config_file.h). */
	if (realpath(path, real) && access(pool_text("%s.trial", real), F_OK) == 0) {
		const char *text = pool_read_file(real),
			   *tried = pool_read_file(pool_text("%s.trial", real));

		if (text && tried && strcmp(text, tried) == 0)
			path = pool_text("%s.previous", real);
	}
	return bind_configured(path);
}
