/* SPDX-License-Identifier: Apache-2.0 */
/*
 * busiest.h: which programs send most to a node, and which keys they ask for most, counted from its
 * tap (dataplane/watch/tap.h). Memory is fixed: of many who send little some are not counted; who
 * sends much always is.
 */
#ifndef CAIRN_MGMT_WATCH_BUSIEST_H
#define CAIRN_MGMT_WATCH_BUSIEST_H

#include <jansson.h>

#include "mgmt/watch/packet.h"

#define BUSIEST_TOLD 20u /* programs, and keys; and as many programs that wait longest */

struct busiest;

/* busiest_new: NULL: no memory. It is given back with free(). */
struct busiest *busiest_new(const struct packet_owner *owner);

void busiest_add(struct busiest *b, const struct tap_record *r);

/* busiest_gap: something was left out: perhaps answers, so nothing counts as open any more. */
void busiest_gap(struct busiest *b);

/*
 * busiest_tell: what has come since it told last, a new object: {"programs": [{"address",
 * "requests_s", "bytes_s", "oldest_us"}], "keys": [{"hash", "key", "requests_s", "writes_s"}]}, the
 * busiest first. key: its beginning; hash: of all of it; bytes: both ways; oldest: open request, as
 * far as it has seen. per_second: what makes a rate of a count.
 */
json_t *busiest_tell(struct busiest *b, uint64_t now_ns, double per_second);

#endif
