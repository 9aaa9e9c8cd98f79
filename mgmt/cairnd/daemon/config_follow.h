/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Makes the node follow the cluster's shared configuration. Each change is applied once, so a
 * node's own certificate or schedule lasts until the cluster's next change of that file.
 */
#ifndef CAIRN_MGMT_CAIRND_DAEMON_CONFIG_FOLLOW_H
#define CAIRN_MGMT_CAIRND_DAEMON_CONFIG_FOLLOW_H

#include "mgmt/cairnd/node/followed.h"

struct daemon;

/* Call in every event loop iteration. */
void config_follow_poll(struct daemon *d, uint64_t now_ns);

#endif
