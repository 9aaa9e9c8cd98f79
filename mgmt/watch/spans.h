/* SPDX-License-Identifier: Apache-2.0 */
/*
 * spans.h: makes spans (span.h) of what is in a node's tap (dataplane/watch/tap.h), and keeps the
 * longest: of requests that programs sent here, and of this node's part in those sent elsewhere. No
 * node knows which the others will find slow. But a write that is slow anywhere lasts long at all
 * of them, from its update to its commit, so they keep much the same ones.
 */
#ifndef CAIRN_MGMT_WATCH_SPANS_H
#define CAIRN_MGMT_WATCH_SPANS_H

#include "mgmt/watch/packet.h"
#include "mgmt/watch/span.h"

#define SPANS_REQUESTS 100u  /* are kept */
#define SPANS_PARTS    1000u /* likewise */

struct spans_filter {
	uint64_t slower_us; /* requests that take at least so long */
	uint32_t key_bytes; /* 0: of any key */
	uint8_t key[KEY_BYTES_MAX];
};

/* Where records come from. That worker's waits for a processor, in all: before them, and after. */
struct spans_source {
	uint32_t worker;
	uint64_t before_us, after_us;
};

struct spans;

/* spans_new: NULL: no memory. It is given back with free(). */
struct spans *spans_new(const struct packet_owner *owner, const struct spans_filter *filter);

void spans_add(struct spans *s, const struct spans_source *from, const struct tap_record *r);

/* spans_gap: something of that worker was left out: what is under way there is forgotten. */
void spans_gap(struct spans *s, uint32_t worker);

/*
 * spans_tell: the end. A new object: {"matched": so many requests, "requests": [..], "parts":
 * [..]}, the longest first. Requests also have "op", "key", "program", "unix_us" and "status",
 * which is null without an answer. unix_ns: what the wall clock says at now_ns.
 */
json_t *spans_tell(struct spans *s, uint64_t now_ns, uint64_t unix_ns);

#endif
