/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The secrets of a new cluster, and the files in the current directory with which its administrator
 * connects: NAME.key, NAME.env and NAME.password. Functions that return an exit code have printed
 * its error.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_PROVISION_ACCESS_H
#define CAIRN_MGMT_CAIRNCTL_PROVISION_ACCESS_H

#include "mgmt/cairnctl/provision/fleet.h"

/* Fails if a file of this cluster name exists, because it then belongs to another cluster. */
int access_check_free(const char *name);

/* Makes the text of a key file that has the client "admin". */
int access_make_keys(bool encrypt, const char **ret_keys);

/* Gives the Redis user "default" a password, unless its access has been restricted already. */
int access_secure_redis(const struct fleet_host *host, const char *name);

/* Writes the credential and the environment file, and adds their paths to the report. */
int access_write(struct fleet_host *hosts, size_t count, const char *name, json_t *report);

/* Prints how to connect. */
void access_explain(const struct fleet_host *host, const char *name, const json_t *report);

#endif
