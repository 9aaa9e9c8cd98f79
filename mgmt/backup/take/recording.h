/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The record through which the nodes' recorders agree on which of them uploads, and on how far the
 * chain of deltas reaches (docs/design/backups.md). It changes by compare-and-set. This code does
 * no I/O.
 */
#ifndef CAIRN_MGMT_BACKUP_RECORDING_H
#define CAIRN_MGMT_BACKUP_RECORDING_H

#include "replication/core/hidden.h"

#define RECORDING_KEY HIDDEN_CUTS "recording"

#define RECORDING_TAKEOVER_MS 3000u /* without a heartbeat */
#define RECORDING_RESTART_MS  8000u /* likewise, for a recorder that cannot continue the chain */

enum recording_mode {
	RECORDING_UPLOADS,
	RECORDING_YIELDS,   /* the owner's upload is failing, so a standby may try */
	RECORDING_RESTARTS, /* the owner's next cut starts a new history */
};

/* Is stored as it is, and is all zeros if the key is absent. */
struct recording {
	uint64_t history;	      /* random */
	uint64_t stored;	      /* the cut of the last delta, or the history's first */
	uint64_t current, current_ms; /* the last cut, which has the same data, and its Unix time */
	uint64_t keys_crc;	      /* identifies the settings and credentials in that cut */
	uint64_t wanted;	      /* a new standby waits for a cut after this number */
	uint64_t owner;		      /* the active recorder, or 0 */
	uint64_t mode;
	uint64_t heartbeats;
};

/* A cut that a recorder has taken. */
struct recording_cut {
	uint64_t history;
	uint64_t from, to; /* `from` as watch_cut_from had it; `to` is 0 if there is no cut */
	uint64_t time_ms, keys_crc;
	bool is_empty; /* it needs no delta */
	bool is_first; /* of a new history */
};

struct recording_member {
	uint64_t id;
	uint64_t from;	    /* the earliest cut from which it can continue, or UINT64_MAX */
	uint64_t silent_ms; /* for which it has seen no heartbeat */
	bool is_failing;    /* its upload */
};

/* Returns false for a record that no recorder can have written. */
bool recording_is_valid(const struct recording *r);

/* Returns whether the cut would extend the chain. */
bool recording_accepts(const struct recording *r, const struct recording_cut *cut);

/* Adds a cut of the recorder `id`, whose delta is at the destination, unless it is superseded. */
void recording_publish(struct recording *r, uint64_t id, const struct recording_cut *cut);

/* Renews, takes or gives up the ownership, or requests a cut. */
void recording_step(struct recording *r, const struct recording_member *m);

#endif
