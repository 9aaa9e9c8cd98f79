/* SPDX-License-Identifier: Apache-2.0 */
/* The progress of a node's catch-up, and an estimate of the remaining time. */
#ifndef CAIRN_MGMT_TELEMETRY_CATCH_UP_H
#define CAIRN_MGMT_TELEMETRY_CATCH_UP_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

struct stats_region;

/* Part of the summary that the daemons exchange. All zero unless the node is catching up. */
struct catch_up_summary {
	uint8_t active;
	uint8_t percent;      /* of the current pass through the donor's store */
	uint16_t remaining_s; /* 0: unknown; UINT16_MAX: at least that long */
};

/* Zero-initialise before use. */
struct catch_up {
	uint64_t at_ns;	   /* of the previous sample; 0 if the node was not catching up */
	double done;	   /* at that sample, from 0 to 1 */
	double per_second; /* moving average */
};

/* Samples the node's statistics. Call about once per second. */
struct catch_up_summary catch_up_measure(struct catch_up *c, const struct stats_region *r,
					 uint64_t now_ns);

/* Returns a new object with "percent" and "remaining_s", or null if the node is not catching up. */
json_t *catch_up_json(struct catch_up_summary s);

/* Formats such an object, as in "42% done, about 3 min left". Returns false if it is null. */
#define CATCH_UP_TEXT_BYTES 64u
bool catch_up_text(const json_t *catch_up, char ret_text[CATCH_UP_TEXT_BYTES]);

#endif
