/* SPDX-License-Identifier: Apache-2.0 */
/* Binds a NIC to the driver that kernel bypass needs, with the commands that `nic list` prints. */
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#include "mgmt/cairnctl/nic/nic.h"
#include "mgmt/cairnctl/provision/child.h"
#include "mgmt/cairnctl/provision/pool.h"
#include "mgmt/cairnctl/provision/provision.h"
#include "mgmt/cairnctl/provision/step.h"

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
	struct child shell = { .errors = "" };

	/* An NVIDIA card may need its driver, and then a module. */
	for (uint32_t round = 0;; round++) {
		const struct nic *nic = find_nic(device);

		if (!nic)
			return pool_text("'%s' is not a pci: or vmbus: NIC of this machine",
					 device);
		const struct nic_lack *lack = &nic->lack[0];

		if (nic->lack_count == 0 || strcmp(lack->what, "huge pages") == 0)
			return NULL;
		if (strncmp(lack->what, "driver ", 7) != 0 &&
		    strncmp(lack->what, "module ", 7) != 0)
			return pool_text("%s needs %s: %s", device, lack->what, lack->cure);
		if (round == NIC_LACKS_MAX)
			return pool_text("%s does not work with the %s: %s", device, lack->what,
					 shell.errors);
		child_run(&shell, (const char *[]) { "/bin/sh", "-c", lack->cure, NULL });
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
	const struct nic *nic = strncmp(device, "pci:", 4) == 0 ? find_nic(device) : NULL;

	if (!nic || nic->interface[0])
		return;
	write_sysfs(pool_text("/sys/bus/pci/devices/%s/driver_override", nic->address), "");
	write_sysfs(pool_text("/sys/bus/pci/devices/%s/driver/unbind", nic->address), nic->address);
	write_sysfs("/sys/bus/pci/drivers_probe", nic->address);
}

int provision_nic_bind(const struct ctl_call *call)
{
	const char *failure = step_bind_nic(call->argument[0]);

	if (failure)
		return output_fail(CTL_EXIT_FAILED, "CAIRN-0925",
				   "run the command as root; cairnctl nic list shows the NICs",
				   "%s", failure);
	return CTL_EXIT_OK;
}
