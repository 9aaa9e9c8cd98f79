/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Collects the messages of DPDK, libbpf and libxdp. A polling thread may cause one, so only the
 * thread that opened the stream passes them on, at a limited rate. Internal to the netdev sources.
 */
#ifndef CAIRN_DATAPLANE_PORT_NETDEV_LOG_H
#define CAIRN_DATAPLANE_PORT_NETDEV_LOG_H

#include <stdbool.h>
#include <stdio.h>

#define NETDEV_LOG_BYTES 400u
#define NETDEV_LOG_NO_REASON "no reason given" /* if the driver has logged nothing */
#define NETDEV_LOG_BURST 200u /* lines; after that, one per second */

/*
 * Returns the process's stream, or NULL if memory is short. `sink` may be NULL. `verbose` includes
 * debug messages, and raises the rate limit.
 */
FILE *netdev_log_open(void (*sink)(const char *line), bool verbose);

/* Passes the waiting lines to the sink. */
void netdev_log_flush(void);

/* Makes netdev_log_last ignore the lines so far. */
void netdev_log_clear(void);

/* Return the latest line, or the one that explains why a NIC's probe failed, or a placeholder. */
const char *netdev_log_last(char text[NETDEV_LOG_BYTES]);
const char *netdev_log_probe_failure(const char *address, char text[NETDEV_LOG_BYTES]);

#endif
