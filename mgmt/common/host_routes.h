/* SPDX-License-Identifier: Apache-2.0 */
/* What the kernel's tables of addresses and routes hold about an IPv4 address in host byte order.
 */
#ifndef CAIRN_MGMT_COMMON_HOST_ROUTES_H
#define CAIRN_MGMT_COMMON_HOST_ROUTES_H

#include <stdbool.h>
#include <stdint.h>

#define HOST_ROUTES_SERVICE_LIFETIME_S 2u

/*
 * Returns whether the address is assigned as a service address, and is not one of the host's own.
 * Its prefix of 32 bits and its short lifetime mark it. A label would confuse tools such as
 * ifconfig, which take every label for an interface.
 */
bool host_routes_is_service(uint32_t ip);

/*
 * Returns how much the kernel prefers this interface for reaching the address without a gateway.
 * A longer prefix ranks higher, and then a lower metric. 0 means that it has no such route.
 */
uint64_t host_routes_rank(uint32_t ip, int interface_index);

#endif
