/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Installs a release: Debian packages, the RPM or the archive on a server, or a system image on an
 * appliance. A server is managed through its shell, because its cairnctl may be missing or broken.
 * Functions that return an exit code have printed its error.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_PROVISION_INSTALLER_H
#define CAIRN_MGMT_CAIRNCTL_PROVISION_INSTALLER_H

#include "mgmt/cairnctl/provision/fleet.h"

enum installer_state {
	INSTALLER_OUTDATED,
	INSTALLER_UNFINISHED, /* an earlier installation was interrupted or has failed */
	INSTALLER_CURRENT,
};

struct installer {
	struct fleet_host host;

	/* Set by installer_inspect. */
	bool appliance;
	enum installer_state state;
	const char *from, *to; /* versions */
	json_t *files;	       /* those that apply to this machine */
};

/* If the command has --install, installs that release on those of the servers that lack Cairn. */
int installer_supply(const struct ctl_call *call, const struct fleet_host *hosts, size_t count);

/*
 * Selects from the result of release_files_read, and changes nothing. Waits for an installation
 * that an interrupted command has left running.
 */
int installer_inspect(struct installer *i, const json_t *files);

bool installer_is_downgrade(const struct installer *i);

/* Uploads a server's packages and checks their dependencies, without affecting the node. */
int installer_prepare(const struct installer *i);

struct installer_wait {
	uint64_t timeout_ms;	     /* for an appliance to boot and pass its trial */
	void (*tick)(void *context); /* called regularly meanwhile; may be NULL */
	void *context;
};

/*
 * Uploads an appliance's image, or waits until no other program is installing packages on a server.
 * Either can take minutes, so check the cluster's health afterwards.
 */
int installer_stage(const struct installer *i, struct installer_wait wait);

/*
 * After installer_stage, installs the release and restarts the node, whatever the cluster's health.
 * It continues on the host if this process dies.
 */
int installer_install(const struct installer *i, struct installer_wait wait);

#endif
