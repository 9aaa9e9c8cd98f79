/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Keeps checking what the node needs from its machine. Its memory grows with its data, so other
 * programs can take what it has not touched yet, and they can fill its disk.
 */
#ifndef CAIRN_MGMT_CAIRND_NODE_RESOURCES_H
#define CAIRN_MGMT_CAIRND_NODE_RESOURCES_H

#include "mgmt/cairnd/node/view.h"

/* Zero-initialise before use. A problem has the ID PROBLEM_NONE if nothing is lacking. */
struct resources {
	struct problem memory; /* the node cannot grow to its configured size */
	struct problem disk;   /* it could not replace a damaged log */
	struct problem pages;  /* huge pages are reserved, but nobody uses them */
	uint64_t checked_ns;
};

/* Call in every event loop iteration. It reads files only every few seconds. */
void resources_poll(struct resources *r, const struct api_view *view);

/* The part of resources_poll that sets r->pages. `root` is as in machine.h. */
void resources_check_pages(const char *root, const struct api_view *view, struct problem *p);

/* Returns the memory that appears free, but that the dataplane will take as its stores fill. */
uint64_t resources_unpopulated_bytes(const struct api_view *view);

/* Returns 0, or -EINVAL and *p if the running dataplane would lack the memory to start again. */
int resources_check_restart(const struct api_view *view, const struct config *next,
			    struct problem *p);

/* Returns true and sets *p if a limit of this process would throttle or stop a full node. */
bool resources_exceed_limit(const struct config *c, uint64_t total_bytes, struct problem *p);

#endif
