/* SPDX-License-Identifier: Apache-2.0 */
/* The state of a request for a lock (lease_lock.c), which lease_check.c also examines. */
#ifndef CAIRN_DATAPLANE_CLIENT_LEASE_LOCK_H
#define CAIRN_DATAPLANE_CLIENT_LEASE_LOCK_H

#include "dataplane/client/core/lease/lease_queue.h"

struct lease_lock {
	struct lease_queue queue; /* once enqueued, it ends with `self` */
	struct lease_session *session;
	LIST_ENTRY(lease_lock) link;
	struct lease_entry self;
	struct lease_lock_report report;
	uint64_t verified_until_ns; /* the session's until_ns before the check in flight */
	uint32_t earlier_serial;    /* of the request whose waiter record this one took over */
	bool only_try, is_cancelled, is_closed;
	bool has_record; /* the waiter record may exist */
	bool is_unsure;	 /* an attempt to enqueue may still take effect */
	bool is_first;	 /* all earlier entries are dead */
	bool is_lingering;
	bool saw_predecessor, has_tidied;
	uint32_t key_bytes, value_bytes;
	uint8_t key[KEY_BYTES_MAX];
	uint8_t value[LEASE_WAITER_HEAD_BYTES + CAIRN_LOCK_VALUE_BYTES_MAX];
	uint8_t handed_over[LEASE_WAITER_HEAD_BYTES];
};

#endif
