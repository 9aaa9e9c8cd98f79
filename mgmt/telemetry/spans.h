/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Builds spans (span.h) from a node's tap (dataplane/telemetry/tap.h). It keeps the longest
 * requests that clients sent to this node, and the longest parts that this node played in requests
 * sent elsewhere.
 *
 * Nodes do not coordinate their selection. A write that is slow anywhere takes long from update to
 * commit on every node, so they keep largely the same requests.
 */
#ifndef CAIRN_MGMT_TELEMETRY_SPANS_H
#define CAIRN_MGMT_TELEMETRY_SPANS_H

#include "mgmt/telemetry/packet.h"
#include "mgmt/telemetry/span.h"

#define SPANS_REQUESTS 100u  /* client requests kept */
#define SPANS_PARTS    1000u /* parts of other nodes' requests kept */

struct spans_filter {
	uint64_t slower_us; /* minimum request duration */
	uint32_t key_bytes; /* 0 matches any key */
	uint8_t key[KEY_BYTES_MAX];
};

/* The worker that produced a batch of records, and its total CPU wait before and after. */
struct spans_source {
	uint32_t worker;
	uint64_t before_us, after_us;
};

struct spans;

/* Returns NULL if out of memory. Release with free(). */
struct spans *spans_new(const struct packet_owner *owner, const struct spans_filter *filter);

void spans_add(struct spans *s, const struct spans_source *from, const struct tap_record *r);

/* The worker's tap dropped records, so discard its in-flight spans. */
void spans_gap(struct spans *s, uint32_t worker);

/*
 * Finish the trace. Returns a new object {"matched": request count, "requests": [..], "parts":
 * [..]}, sorted longest first. Requests also have "op", "key", "program", "user", "interface",
 * "database", which is null except for a Redis key, "unix_us", and "status", which is null if there
 * was no response. unix_ns is the wall-clock time at now_ns.
 */
json_t *spans_report(struct spans *s, uint64_t now_ns, uint64_t unix_ns);

#endif
