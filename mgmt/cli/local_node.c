/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cli/local_node.h"

#include <stdio.h>
#include <string.h>
#include <sys/sysinfo.h>
#include <unistd.h>

#include "mgmt/common/ctl_proto.h"

/* The last and the in-progress report of mgmt/image/files/usr/lib/cairn/setup. */
#define SETUP_DIR    "/run/cairn-setup"
#define SETUP_REPORT SETUP_DIR "/report"
#define SETUP_NOW    SETUP_DIR "/report.new"
#define SETUP_BYTES  160u
#define BOOT_S	     180 /* a machine may still be booting up to this uptime */

static bool exists(const char *path)
{
	return access(path, F_OK) == 0;
}

/* Read the first or last non-empty line of a file, or "" if there is none. */
static void read_line(const char *path, bool last, char out[SETUP_BYTES])
{
	char line[SETUP_BYTES];
	FILE *f = fopen(path, "re");

	out[0] = 0;
	while (f && (last || !out[0]) && fgets(line, sizeof(line), f)) {
		line[strcspn(line, "\n")] = 0;
		if (line[0])
			memcpy(out, line, sizeof(line));
	}
	if (f)
		fclose(f);
}

static bool diagnose_appliance(struct local_node_diagnosis *diagnosis)
{
	char line[SETUP_BYTES];

	read_line(SETUP_NOW, true, line);
	if (line[0] || !exists(SETUP_REPORT)) {
		snprintf(diagnosis->text, sizeof(diagnosis->text), "this machine is starting%s%s",
			 line[0] ? ": " : "", line);
		diagnosis->cure = "wait";
		return true;
	}
	if (exists(CTL_CONFIG_PACKAGED))
		return false;
	read_line(SETUP_REPORT, false, line);
	snprintf(diagnosis->text, sizeof(diagnosis->text), "this machine has no node yet: %s",
		 line);
	diagnosis->cure =
		"run cairnctl cluster create, attach a disk with a configuration, or use "
		"the appliance console";
	return true;
}

bool local_node_diagnose(struct local_node_diagnosis *ret_diagnosis)
{
	bool appliance = exists(SETUP_DIR);
	struct sysinfo machine = { 0 };

	if (appliance && diagnose_appliance(ret_diagnosis))
		return true;
	if (!exists(CTL_CONFIG_PACKAGED))
		return false;
	if (sysinfo(&machine) == 0 && machine.uptime < BOOT_S) {
		snprintf(ret_diagnosis->text, sizeof(ret_diagnosis->text),
			 "the local node is not running yet; the machine booted %ld s ago",
			 machine.uptime);
		ret_diagnosis->cure =
			appliance ? "wait; if this persists, check the appliance console"
				  : "wait; if this persists, check systemctl status cairn";
		return true;
	}
	snprintf(ret_diagnosis->text, sizeof(ret_diagnosis->text), "the local node is not running");
	ret_diagnosis->cure =
		appliance ? "check the appliance console for the cause, then run: "
			    "cairnctl system restart"
			  : "check journalctl -u cairn for the cause, then run: systemctl "
			    "start cairn";
	return true;
}
