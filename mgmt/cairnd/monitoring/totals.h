/* SPDX-License-Identifier: Apache-2.0 */
/*
 * totals.h: what the counters of a dataplane say, over all its workers.
 */
#ifndef CAIRN_MGMT_CAIRND_TOTALS_H
#define CAIRN_MGMT_CAIRND_TOTALS_H

#include "dataplane/telemetry/stats.h"

/*
 * Live data in thousandths of a log's usable capacity. From LOG_REFUSES on, growth is refused until
 * usage is below LOG_TIGHT (dataplane/space/log_capacity.c).
 */
#define LOG_TIGHT   820u
#define LOG_REFUSES 850u

struct totals {
	uint64_t keys, tombstones, keys_max, blob_used, blob_bytes, log_remaining, log_bytes,
		ops_open;
	uint64_t updated_ns;	     /* of the worker that is furthest behind */
	uint32_t space;		     /* worst */
	uint32_t log_permille;	     /* see above; of the worker that has least room */
	uint32_t store_permille;     /* key slots or value memory in use, at the fullest worker */
	uint32_t log_wait_ds;	     /* worker_stats.log_wait_ds, the longest; 0: none waits */
	bool store_low;		     /* some worker's store is nearly full */
	struct replica_counters replica;
	struct worker_extra extra; /* only the EXTRA_COUNTERS */
};

void totals_sum(const struct stats_region *r, struct totals *ret_totals);

/* totals_log_permille: see above; of one worker. */
uint32_t totals_log_permille(const struct worker_stats *w);

/* totals_workers: how many there are, for loops over r->worker. */
uint16_t totals_workers(const struct stats_region *r);

/* totals_polling: the workers go round, whatever they do there. */
bool totals_polling(const struct stats_region *r);

/* totals_busy_rounds: of the workers' loops, those that found something to do. */
uint64_t totals_busy_rounds(const struct stats_region *r);

/* totals_leader: engine raft: who leads a shard, as the worker that has it knows. */
uint8_t totals_leader(const struct stats_region *r, uint16_t shard);

/* totals_copying: engine raft: shards that a member copies since it was away for long. */
uint32_t totals_copying(const struct stats_region *r);

#endif
