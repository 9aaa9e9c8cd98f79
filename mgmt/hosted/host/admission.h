/* SPDX-License-Identifier: Apache-2.0 */
/*
 * admission.h: decides when the server's users are recent enough for a client's input. The rule is
 * that of the gateway (redis/gateway/acl/acl.h).
 *
 * Input waits until the server has the users from a read that started after the input arrived. One
 * read serves all waiting input. If the clock cannot stop, a read that started within ACL_LEASE_NS
 * before the input suffices, because a change is acknowledged only after that interval.
 *
 * Reads are numbered from 1, and only one is in flight. Times are on CLOCK_BOOTTIME.
 */
#ifndef CAIRN_MGMT_HOSTED_HOST_ADMISSION_H
#define CAIRN_MGMT_HOSTED_HOST_ADMISSION_H

#include "replication/core/base.h"

struct admission_read {
	uint64_t number, started_ns;
};

/* Set `clock_may_stop`, and zero the rest. */
struct admission {
	bool clock_may_stop;
	uint64_t wanted; /* the latest read for which input has waited */
	struct admission_read started, answered;
	struct admission_read installed; /* the latest whose users the server has */
};

/* Call this after receiving input, with a later time. Returns the read that it needs, or 0. */
uint64_t admission_request(struct admission *a, uint64_t now_ns);

static inline bool admission_allows(const struct admission *a, uint64_t read)
{
	return read <= a->installed.number;
}

/* Return true if input waits for a read that has not succeeded yet. */
static inline bool admission_wants_read(const struct admission *a)
{
	return a->wanted > a->answered.number;
}

/* Call these before a read is sent, and when it has succeeded. */
void admission_start_read(struct admission *a, uint64_t now_ns);
void admission_end_read(struct admission *a);

/* Call this if the server has the users of the latest answer. Returns true once per answer. */
bool admission_install(struct admission *a);

#endif
