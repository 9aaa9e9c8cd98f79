/* SPDX-License-Identifier: Apache-2.0 */
/* The settings [redis] address and [hosted] addresses (docs/design/service-addresses.md). */
#ifndef CAIRN_MGMT_COMMON_SERVICE_ADDRESS_H
#define CAIRN_MGMT_COMMON_SERVICE_ADDRESS_H

#include "mgmt/common/config.h"
#include "replication/core/space/hosted_space.h"

#define SERVICE_ADDRESSES_MAX (HOSTED_MAX + 1u)

struct service_address {
	uint32_t ip;	   /* host byte order */
	char database[32]; /* empty for the gateway */
};

/* Lists the addresses, with the gateway's first. Returns their number, or -1 for invalid syntax. */
int service_address_list(const struct config *c,
			 struct service_address ret_list[SERVICE_ADDRESSES_MAX]);

/* Returns the address of a hosted database, or 0. */
uint32_t service_address_of(const struct config *c, const char *database);

/* The rule for config_validate. */
struct config_check;
int service_address_validate(const struct config_check *k);

#endif
