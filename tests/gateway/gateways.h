/* SPDX-License-Identifier: Apache-2.0 */
/*
 * gateways.h: production gateways with their libcairn handles and direct reads. This module
 * replaces only the event loop and the node's runtime directory. Gateway n belongs to node n.
 */
#ifndef CAIRN_TESTS_GATEWAY_GATEWAYS_H
#define CAIRN_TESTS_GATEWAY_GATEWAYS_H

#include "mgmt/redis/gateway/gateway.h"
#include "tests/gateway/run.h"

void gateways_begin(void);
void gateways_end(void);

/* Run one loop iteration of each gateway that would have woken up. */
void gateways_step(void);

/* Stop the gateways in the bitmap, as SIGSTOP does, and resume the others. */
void gateways_pause(uint8_t gateways);

/* Return the gateway with its clocks updated, or NULL while it is paused. */
struct gateway *gateways_enter(uint8_t index);

/* These return NULL once all gateways serve, and once they hold nothing for any client. */
const char *gateways_unready(void);
const char *gateways_leftover(void);

#endif
