/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Keeps a failing bond member, cable port or zero-copy mode from restarting the dataplane again and
 * again. Files in the runtime directory tell the next process to start without it. They expire
 * after PORT_SUSPENSION_S.
 */
#ifndef CAIRN_MGMT_DATAPLANE_PORT_SUSPENSION_H
#define CAIRN_MGMT_DATAPLANE_PORT_SUSPENSION_H

#include "mgmt/common/config.h"

#define PORT_SUSPENSION_S 600

/* Suspends the device if this is its second recent failure. One reset may be routine. */
void port_suspension_count_failure(const struct config *c, const char *device);

/*
 * DPDK does not report which member has kept a bond from starting, so each is tried alone. Returns
 * true if the next process has another combination to try.
 */
bool port_suspension_try_next_member(const struct config *c);

/* Never returns true for all devices of the main port. */
bool port_suspension_applies(const struct config *c, const char *device);

/* After a failure in zero-copy mode, the next process makes an af_xdp: device copy its frames. */
void port_suspension_suspend_zero_copy(const struct config *c, const char *device);
bool port_suspension_avoids_zero_copy(const struct config *c, const char *device);

void port_suspension_clear(const struct config *c);

#endif
