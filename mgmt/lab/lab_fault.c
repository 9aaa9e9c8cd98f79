/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/lab/lab_fault.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include "mgmt/lab/lab_state.h"
#include "mgmt/lab/switch_fault.h"

#define SWITCH_REPLY_BYTES 1024u

int lab_fault_check(const char *text)
{
	struct switch_fault_spec spec;
	const char *bad;
	uint32_t bytes;

	if (strlen(text) >= LAB_FAULT_BYTES)
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0519", NULL,
				   "the fault specification exceeds %u bytes", LAB_FAULT_BYTES - 1);
	if (strcmp(text, "off") == 0 || switch_fault_parse(text, &spec, &bad, &bytes) == 0)
		return CTL_EXIT_OK;
	return output_fail(
		CTL_EXIT_USAGE, "CAIRN-0519",
		"use off, or a list such as seed=7,drop=2%,dup=1%,delay=5%,hold=50-500,corrupt=1%",
		"fault '%s': '%.*s' is invalid", text, (int)bytes, bad);
}

/* One command line to the switch; its reply line, or a negative errno. */
static int switch_ask(const struct lab *lab, const char *command, char reply[SWITCH_REPLY_BYTES])
{
	struct sockaddr_un address = { .sun_family = AF_UNIX };
	char path[LAB_PATH_BYTES], line[LAB_FAULT_BYTES + 32];
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0), n, rc = 0;
	struct timeval limit = { .tv_sec = 5 };
	size_t got = 0;
	ssize_t bytes = 1;

	lab_state_path(lab, "switch.sock", path);
	n = snprintf(line, sizeof(line), "%s\n", command);
	snprintf(address.sun_path, sizeof(address.sun_path), "%.107s", path);
	if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit)) < 0 ||
	    connect(fd, (struct sockaddr *)&address, sizeof(address)) < 0 ||
	    write(fd, line, (size_t)n) != n)
		rc = -errno;
	while (!rc && bytes > 0 && got < SWITCH_REPLY_BYTES - 1 && !memchr(reply, '\n', got)) {
		bytes = read(fd, reply + got, SWITCH_REPLY_BYTES - 1 - got);
		got += bytes > 0 ? (size_t)bytes : 0;
		rc = bytes < 0 ? -errno : 0;
	}
	if (fd >= 0)
		close(fd);
	reply[got] = '\0';
	reply[strcspn(reply, "\n")] = '\0';
	return rc;
}

static int switch_command(const struct lab *lab, const char *command)
{
	char reply[SWITCH_REPLY_BYTES];
	int rc;

	if (!lab_state_has_switch(lab))
		return output_fail(CTL_EXIT_FAILED, "CAIRN-0521",
				   "create the lab with --links memif",
				   "fault injection needs the switch, which a %s lab does not have",
				   lab_state_links(lab));
	rc = switch_ask(lab, command, reply);
	if (rc)
		return output_fail(CTL_EXIT_UNREACHABLE, "CAIRN-0525", "cairnctl lab start",
				   "the switch is not responding: %s", strerror(-rc));
	if (strncmp(reply, "ok", 2) != 0)
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0519", "cairnctl help lab fault",
				   "the switch rejected '%s': %s", command, reply);
	if (lab->links == LAB_MESH)
		output_note(LAB_FAULT_MESH_NOTE);
	printf("%s\n", reply);
	return output_flush();
}

int lab_fault(const struct ctl_call *call)
{
	char command[LAB_FAULT_BYTES + 16];
	const char *text = call->argument_count ? call->argument[0] : NULL;
	struct lab lab;
	int rc = text ? lab_fault_check(text) : CTL_EXIT_OK;

	if (!rc)
		rc = lab_state_load_locked(call, &lab);
	if (rc)
		return rc;
	if (!text)
		return switch_command(&lab, "stats");
	snprintf(command, sizeof(command), "fault %s", text);
	rc = switch_command(&lab, command);
	if (rc)
		return rc;
	snprintf(lab.fault, sizeof(lab.fault), "%s", text);
	return lab_state_save(&lab);
}

int lab_partition(const struct ctl_call *call)
{
	char command[LAB_FAULT_BYTES + 16];
	const char *text = call->argument[0];
	struct lab lab;
	int rc = lab_state_load_locked(call, &lab);

	if (rc)
		return rc;
	if (strcmp(text, "off") == 0)
		return switch_command(&lab, "heal");
	snprintf(command, sizeof(command), "%s %.200s", strchr(text, '>') ? "block" : "partition",
		 text);
	return switch_command(&lab, command);
}
