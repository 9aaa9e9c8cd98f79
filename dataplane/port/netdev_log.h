/* SPDX-License-Identifier: Apache-2.0 */
/*
 * netdev_log.h: DPDK prints where it likes; this stream keeps its last line, for our error text,
 * instead. Once per process. Internal to netdev_dpdk.c.
 */
#ifndef CAIRN_DATAPLANE_PORT_NETDEV_LOG_H
#define CAIRN_DATAPLANE_PORT_NETDEV_LOG_H

#include <stdio.h>

#define NETDEV_LOG_BYTES 400u

/* netdev_log_open: the stream, the same at each call; NULL: no memory. */
FILE *netdev_log_open(void);

void netdev_log_clear(void);

/* netdev_log_last: the last line into text, or a word of ours when DPDK said nothing. */
const char *netdev_log_last(char text[NETDEV_LOG_BYTES]);

#endif
