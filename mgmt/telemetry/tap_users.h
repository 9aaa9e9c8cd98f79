/* SPDX-License-Identifier: Apache-2.0 */
/* The names of the users in a tap's records (struct tap_client). */
#ifndef CAIRN_MGMT_TELEMETRY_TAP_USERS_H
#define CAIRN_MGMT_TELEMETRY_TAP_USERS_H

#include "dataplane/telemetry/tap.h"
#include "dataplane/telemetry/usage.h"

/* Initially zero. Few of its pages are ever touched. */
struct tap_users {
	char name[UINT16_MAX][ACTIVITY_NAME_BYTES];
};

/* Call for each record. */
static inline void tap_users_add(struct tap_users *users, const struct tap_record *r)
{
	if (r->kind != TAP_NAME || r->client.user == TAP_LOCAL)
		return;
	char *name = users->name[r->client.user];

	memset(name, 0, ACTIVITY_NAME_BYTES);
	activity_set_text(name, r + 1, r->bytes);
}

/* Returns "" if the name was not captured. */
static inline const char *tap_users_name(const struct tap_users *users, struct tap_client client)
{
	if (client.role != WIRE_ROLE_APPLICATION)
		return USAGE_OWN;
	if (client.user == TAP_LOCAL)
		return USAGE_LOCAL;
	return client.user == TAP_ANONYMOUS ? ACTIVITY_ANONYMOUS : users->name[client.user];
}

#endif
