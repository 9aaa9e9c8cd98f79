/* SPDX-License-Identifier: Apache-2.0 */
/*
 * notify.h: tells a service manager how the service is, in systemd's protocol (sd_notify): one
 * datagram of NAME=VALUE lines to the socket that NOTIFY_SOCKET names: a path, or with @ in front
 * one without a file. Where that is unset, or nobody listens, nothing happens; it never blocks.
 */
#ifndef CAIRN_MGMT_CAIRND_NOTIFY_H
#define CAIRN_MGMT_CAIRND_NOTIFY_H

#include <stdint.h>

#define NOTIFY_TEXT_BYTES 768u

struct notify {
	char status[NOTIFY_TEXT_BYTES]; /* as last told */
};

/* notify_ready: requests are answered. notify_stopping: it ends, by request. */
void notify_ready(void);
void notify_stopping(void);

/* notify_reloading: from now_ns (CLOCK_MONOTONIC) to notify_ready it reads its configuration. */
void notify_reloading(uint64_t now_ns);

/* notify_status: one line for people, told when it has changed. reason may be "". */
void notify_status(struct notify *n, const char *state, const char *reason);

#endif
