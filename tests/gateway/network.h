/* SPDX-License-Identifier: Apache-2.0 */
/*
 * network.h: delays, reorders, duplicates and loses the frames between hosts. It replaces the
 * nodes' netdev_send() and the sockets of libcairn's handles. Hosts 0 to RUN_NODES - 1 are the
 * nodes, and the gateways follow.
 */
#ifndef CAIRN_TESTS_GATEWAY_NETWORK_H
#define CAIRN_TESTS_GATEWAY_NETWORK_H

#include "dataplane/client/include/cairn.h"
#include "tests/gateway/run.h"

#define NETWORK_HOSTS (2 * RUN_NODES)

void network_begin(void);
void network_end(void);

/* Deliver the frames that are due. */
void network_step(void);

void network_set_loss(uint32_t ppm);

/* The hosts in the bitmap receive nothing from the others and, unless `one_way`, send them nothing.
 */
void network_partition(uint8_t hosts, bool one_way);

/* Place a new handle on a host. Its server n is node n. Call network_detach() before closing it. */
void network_attach(struct cairn *handle, uint8_t host);
void network_detach(const struct cairn *handle);
bool network_is_readable(const struct cairn *handle);

#endif
