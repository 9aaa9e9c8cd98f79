/* SPDX-License-Identifier: Apache-2.0 */
/* report.h: publishes an event loop's health and counters for cairnd. */
#ifndef CAIRN_MGMT_REDIS_SERVER_REPORT_H
#define CAIRN_MGMT_REDIS_SERVER_REPORT_H

#include "mgmt/common/redis_report.h"
#include "mgmt/redis/gateway/gateway.h"
#include "mgmt/redis/net/tls.h"
#include "mgmt/redis/server/listener.h"

struct reporter {
	struct redis_report_slot *slot;
	struct gateway *gateway;
	/* These are NULL except in the first loop, which reports for the whole process. */
	const struct listener *listeners; /* LISTENERS_MAX entries */
	const struct tls *tls;
	bool is_unverifiable; /* as in the report; the caller keeps it current */
	struct alarm alarm;
};

/*
 * Create the file, which stays mapped until the process exits. Call this after taking the gateway's
 * lock and before entering the sandbox. Returns 0, or -EINVAL with *p set.
 */
int report_open(const struct config *config, uint32_t loop_count,
		struct redis_report_region **ret_region, struct problem *p);

/* Publish a report now and then periodically. The caller sets every field except `alarm`. */
void report_start(struct reporter *r);

#endif
