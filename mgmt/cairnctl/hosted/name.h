/* SPDX-License-Identifier: Apache-2.0 */
/*
 * name.h: keeps the Sentinel names of hosted databases apart from those of the gateway.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_HOSTED_NAME_H
#define CAIRN_MGMT_CAIRNCTL_HOSTED_NAME_H

#include "mgmt/cairnctl/hosted/manager.h"
#include "mgmt/hosted/service_names.h"

/* Returns true if a node on this machine has the name in [redis] service_names. */
bool name_is_configured(const struct manager *m, const char *name);

/*
 * Both fail if Sentinel clients may be using m->name for the gateway. After name_claim, no gateway
 * starts to serve it. They need a connection, return an exit code and print any error.
 */
int name_check(struct manager *m);
int name_claim(struct manager *m);

/* Records the meaning of m->name without a check. It prints any error, which is not fatal. */
void name_assign(struct manager *m, enum service_kind kind);

#endif
