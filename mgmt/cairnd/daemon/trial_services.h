/* SPDX-License-Identifier: Apache-2.0 */
/* The services that answered before a configuration change, and that must therefore answer again.
 */
#ifndef CAIRN_MGMT_CAIRND_DAEMON_TRIAL_SERVICES_H
#define CAIRN_MGMT_CAIRND_DAEMON_TRIAL_SERVICES_H

#include "mgmt/cairnd/node/view.h"
#include "mgmt/common/service_address.h"

/* A zeroed structure requires nothing. */
struct trial_services {
	uint64_t recorded_ns;
	bool gateway;
	uint32_t database_count, address_count;
	uint64_t database_id[HOSTED_MAX];
	struct service_address address[SERVICE_ADDRESSES_MAX];
};

struct trial_services trial_services_record(const struct api_view *view);

/*
 * Returns a description of a recorded service that is still configured but does not answer, or
 * NULL. It also returns NULL while the node does not serve, because it cannot judge them then.
 */
const char *trial_services_missing(const struct trial_services *before,
				   const struct api_view *view);

#endif
