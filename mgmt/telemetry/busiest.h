/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Finds a node's busiest clients and keys from its tap (dataplane/telemetry/tap.h). Memory is
 * fixed, so infrequent clients and keys may be missed, but heavy hitters are always counted.
 */
#ifndef CAIRN_MGMT_TELEMETRY_BUSIEST_H
#define CAIRN_MGMT_TELEMETRY_BUSIEST_H

#include <jansson.h>

#include "mgmt/telemetry/packet.h"

#define BUSIEST_REPORTED 20u /* limit for each of: busiest clients, waiting clients, keys */

struct busiest;

/* Returns NULL if out of memory. Release with free(). */
struct busiest *busiest_new(const struct packet_owner *owner);

void busiest_add(struct busiest *b, const struct tap_record *r);

/* The tap dropped records, possibly responses, so discard all requests in flight. */
void busiest_gap(struct busiest *b);

/*
 * Report and reset the counters. Returns a new object, sorted busiest first: {"programs":
 * [{"id", "address", "user", "interface", "requests_s", "bytes_s", "oldest_us"}], "keys":
 * [{"hash", "key", "user", "interface", "requests_s", "writes_s"}]}. Cairn's own clients share one
 * row, and their keys are omitted.
 *
 * "key" is a prefix, while "hash" covers the whole key. "bytes_s" counts both directions.
 * "oldest_us" is the age of the oldest observed request in flight. Counts are multiplied by
 * per_second to obtain rates.
 */
json_t *busiest_report(struct busiest *b, uint64_t now_ns, double per_second);

#endif
