/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The expirer, which ends leases on behalf of a node (docs/design/leases.md). It advances in
 * lease_client_poll. Its client must be unrestricted.
 */
#ifndef CAIRN_DATAPLANE_CLIENT_LEASE_EXPIRER_H
#define CAIRN_DATAPLANE_CLIENT_LEASE_EXPIRER_H

#include "dataplane/client/core/lease/lease.h"

/* The production settings. */
#define LEASE_TICK_NS 100000000ull
#define LEASE_IDLE_NS 10000000000ull /* without a lease, before the expirer becomes dormant */

struct lease_expirer;

struct lease_expirer_counts {
	uint64_t leases; /* 0 unless this expirer is the active one */
	uint64_t expired, revoked;
};

/* Returns a dormant expirer, or NULL without memory. Only lease_client_destroy frees it. */
struct lease_expirer *lease_expirer_create(struct lease_client *c, uint64_t tick_ns,
					   uint64_t idle_ns);

/* Call it for a dormant expirer if a lease may have been created since the last call. */
void lease_expirer_wake(struct lease_expirer *x);
bool lease_expirer_is_dormant(const struct lease_expirer *x);

struct lease_expirer_counts lease_expirer_counts(const struct lease_expirer *x);

#endif
