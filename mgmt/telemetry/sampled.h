/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the busiest Redis clients and keys from samples of their commands (activity.h). */
#ifndef CAIRN_MGMT_TELEMETRY_SAMPLED_H
#define CAIRN_MGMT_TELEMETRY_SAMPLED_H

#include <jansson.h>

#include "dataplane/telemetry/activity.h"

/* Zero-initialise before use. */
struct sampled {
	json_t *clients, *keys; /* rows by their identity, or NULL */
};

/* `sampled` is a struct sampled. */
void sampled_add(void *sampled, const char *interface, const struct activity_record *r);

/*
 * Appends the busiest rows to a report of busiest_report, which may be NULL, and forgets all rows.
 * Counts are multiplied by per_second to obtain rates.
 */
void sampled_report(struct sampled *s, double per_second, json_t *report);

#endif
