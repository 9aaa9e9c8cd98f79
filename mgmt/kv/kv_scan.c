/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/kv/kv_scan.h"

#include <inttypes.h>

#include "dataplane/client/handle/direct.h"
#include "mgmt/kv/kv_pipe.h"
#include "mgmt/kv/kv_record.h"
#include "mgmt/os/clock.h"
#include "replication/core/base.h"

#define RETRY_MS 20u
/* Cap per attempt; longer means that the process was suspended. */
#define ATTEMPT_NS 60000000000ull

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
			    p->left_ns / 1000000000);
	p->warned = true;
	clock_sleep_ms(RETRY_MS);
	return true;
}

/* The range continues after such a key, and ends with an error if it had to omit it. */
static bool note_undecided(const struct cairn_scan *scan)
{
	static uint64_t count;
	struct cairn_bytes key;

	if (!direct_scan_undecided(scan, &key))
		return false;
	kv_pipe_name(++count, 0, key, "undecided until the cluster accepts writes");
	return true;
}

enum cairn_status kv_scan_next(struct cairn_scan *scan, uint64_t patience_ns,
			       const struct cairn_found **ret_found)
{
	struct retry p = begin(patience_ns);
	enum cairn_status status;

	do
		status = cairn_scan_next(scan, ret_found);
	while (note_undecided(scan) || should_retry(&p, status));
	return status;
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
