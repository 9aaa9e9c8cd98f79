/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Makes the node follow the cluster's shared configuration. Each change is applied once, so a
 * node's own certificate or schedule lasts until the cluster's next change of that file.
 */
#ifndef CAIRN_MGMT_CAIRND_CONFIG_CONFIG_FOLLOW_H
#define CAIRN_MGMT_CAIRND_CONFIG_CONFIG_FOLLOW_H

#include "mgmt/shared/shared_config.h"

/* Zero-initialise it. It belongs to cairnd's only thread. */
struct config_follow {
	bool is_active;
	bool has_merged;	     /* the event schedule_merged has been logged */
	struct shared_config shared; /* as last read */
	json_int_t revision;	     /* whose files the node has written */
	uint64_t digest;	     /* of that revision */
	uint64_t polled_ns;
	uint64_t excused_ns; /* when the node was last current, or not serving */
	json_t *tried;	     /* the missed change of settings that was last started */
	json_t *changed_ms;  /* for each setting that a request has changed, the Unix time */
	struct problem problem;
};

struct daemon;

/* Call in every event loop iteration. */
void config_follow_poll(struct daemon *d, uint64_t now_ns);

/* Records a request for these settings, which an earlier, missed change must not undo. */
void config_follow_note_request(struct config_follow *f, json_t *settings);

/* Returns a new object for the node's status. It has no secrets. */
json_t *config_follow_status(const struct config_follow *f);

#endif
