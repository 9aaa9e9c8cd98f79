/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/kv/kv_scan.h"

#include <inttypes.h>

#include "dataplane/client/handle/direct.h"
#include "mgmt/kv/kv_pipe.h"
#include "mgmt/kv/kv_record.h"
#include "mgmt/os/clock.h"
#include "replication/core/base.h"
#include "replication/core/time_units.h"

#define RETRY_MS 20u
/* Cap per attempt; longer means that the process was suspended. */
#define ATTEMPT_NS (60 * NSEC_PER_SEC)

struct retry {
	uint64_t left_ns;
	uint64_t attempt_ns; /* start of the current attempt */
	bool warned;
};

static struct retry begin(uint64_t patience_ns)
{
	return (struct retry) { .left_ns = patience_ns, .attempt_ns = kv_record_now() };
}

/* If the failure is temporary and time remains, pause briefly and return true. */
static bool should_retry(struct retry *p, enum cairn_status status)
{
	uint64_t now_ns, took_ns;

	if (status != CAIRN_NOT_SERVING && status != CAIRN_BUSY)
		return false;
	now_ns = kv_record_now();
	took_ns = min_u64(now_ns - p->attempt_ns, ATTEMPT_NS);
	if (took_ns >= p->left_ns)
		return false;
	p->left_ns -= took_ns;
	p->attempt_ns = now_ns;
	if (!p->warned)
		output_note("no node is serving; waiting up to %" PRIu64 " s",
			    p->left_ns / NSEC_PER_SEC);
	p->warned = true;
	clock_sleep_ms(RETRY_MS);
	return true;
}

static bool skip_undecided(struct cairn_scan *scan)
{
	struct cairn_bytes key;

	if (!cairn_range_skip(scan, &key))
		return false;
	kv_pipe_name(direct_scan_skipped(scan), 0, key,
		     "undecided until the cluster accepts writes");
	return true;
}

/* The cluster may accept writes again soon, so the first undecided key gets the full patience. */
static bool may_wait(const struct cairn_scan *scan)
{
	return !direct_scan_is_undecided(scan) || direct_scan_skipped(scan) == 0;
}

enum cairn_status kv_scan_next(struct cairn_scan *scan, uint64_t patience_ns,
			       const struct cairn_found **ret_found)
{
	struct retry p = begin(patience_ns);
	enum cairn_status status;

	do
		status = cairn_scan_next(scan, ret_found);
	while ((may_wait(scan) && should_retry(&p, status)) || skip_undecided(scan));
	return status == CAIRN_NOT_FOUND && direct_scan_skipped(scan) != 0 ? CAIRN_NOT_SERVING
									   : status;
}

enum cairn_status kv_scan_count(struct cairn *client, uint64_t patience_ns,
				struct cairn_sum *ret_sum)
{
	struct retry p = begin(patience_ns);
	enum cairn_status status;

	do
		status = cairn_count(client, cairn_text(""), ret_sum);
	while (should_retry(&p, status));
	return status;
}

bool kv_scan_record(const struct cairn_scan *scan, const struct cairn_found *found,
		    struct kv_record *ret)
{
	uint64_t ttl_ms;

	if (direct_scan_is_complete(scan, &ttl_ms))
		return kv_record_set_known(ret, found, ttl_ms * NSEC_PER_MSEC);
	return kv_record_set(ret, 0, found->key, (struct cairn_bytes) { 0 });
}
