/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The checks of `cairn-bench qualify`. Each appends findings to a struct qualify. None writes to
 * the cluster or opens a log for writing. docs/design/qualification.md lists the thresholds.
 */
#ifndef CAIRN_PERF_QUALIFY_QUALIFY_H
#define CAIRN_PERF_QUALIFY_QUALIFY_H

#include <jansson.h>
#include <limits.h>

#include "mgmt/common/config.h"

#define QUALIFY_SAMPLES_MIN 20u /* fewer of the node's latency samples are ignored */

enum qualify_result { QUALIFY_OK, QUALIFY_SKIPPED, QUALIFY_WARNING, QUALIFY_FAILED };

struct qualify {
	/* Set by the caller. */
	const struct config *config;
	const char *root; /* the directory that contains sys/ and proc/, normally "" */
	const json_t *status, *latency; /* cairnd's responses, or NULL if the node is stopped */
	double secs;			/* duration of each measurement */
	char scratch[PATH_MAX]; /* directory for temporary files; if empty, qualify_disks sets it */
	json_t *findings;	/* an array */

	json_t *inventory; /* set by qualify_inventory; the caller releases it */
	enum qualify_result worst;
	bool scratch_elsewhere; /* the scratch directory is not on the log's disk */
	uint64_t flush_us;	/* median, or 0 if unknown */
	uint64_t rtt_us;	/* to the last peer that a write must wait for */
};

/* Run the checks in this order, because later ones use earlier results. */
void qualify_inventory(struct qualify *q);
void qualify_ports(struct qualify *q);
void qualify_cpus(struct qualify *q);
void qualify_disks(struct qualify *q);
void qualify_flush(struct qualify *q);
void qualify_polling(struct qualify *q);
void qualify_peers(struct qualify *q);
void qualify_latency(struct qualify *q);
void qualify_lab(struct qualify *q); /* runs `cairn-bench latency` on a temporary lab */

/* Add a disk, given by its sysfs directory, to the inventory if there is one. */
void qualify_inventory_disk(struct qualify *q, const char *disk);

/* Append a finding with the result QUALIFY_OK. */
__attribute__((format(printf, 3, 4))) void qualify_add(struct qualify *q, const char *check,
						       const char *format, ...);

/* Give the latest finding another result, and the advice that goes with it. */
__attribute__((format(printf, 3, 4))) void
qualify_flag(struct qualify *q, enum qualify_result result, const char *format, ...);

/* Attach a measurement to the latest finding. */
void qualify_figure(struct qualify *q, const char *name, uint64_t value);

const char *qualify_result_name(enum qualify_result result);

struct qualify_times {
	uint64_t count, p50_us, p99_us;
};

/* How a thread waits for the disk. QUALIFY_YIELD polls as a worker does. */
enum qualify_wait { QUALIFY_SLEEP, QUALIFY_POLL, QUALIFY_YIELD, QUALIFY_WAITS };

/* Time durable writes to a temporary file. Returns 0 or a negative errno. */
int qualify_time_writes(const struct qualify *q, enum qualify_wait wait, double secs,
			struct qualify_times *ret_times);

/* Summarise a stage of the node's latency histograms. The count is 0 if the node is stopped. */
struct qualify_times qualify_stage(const struct qualify *q, const char *stage);

/* Compare the median write latency with its floor, in the latest finding. */
void qualify_ratio(struct qualify *q, uint64_t p50_us, uint64_t floor_us, const char *advice);

#endif
