/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A cut is the state of all keys at one instant (docs/design/backups.md). A cut watch collects the
 * names of all changed keys, and delivers their states only during watch_cut. The last state that
 * it has delivered for each key, applied to an earlier cut that the watch covers, yields the new
 * cut.
 *
 * watch_cut and watch_cut_mark each end with a SYNCED event, and may be called only after the
 * previous one, the first of which follows watch_open.
 */
#ifndef CAIRN_DATAPLANE_CLIENT_CORE_WATCH_WATCH_CUT_H
#define CAIRN_DATAPLANE_CLIENT_CORE_WATCH_WATCH_CUT_H

#include "dataplane/client/core/watch/watch.h"
#include "replication/core/hidden.h"

/* The versions of this key number the cuts and marks of all watches in the order of real time. */
#define WATCH_CUT_COUNTER HIDDEN_CUTS "counter"

struct watch_cut_options {
	uint32_t gaps;	  /* the attempt fails unless the watch has had exactly this many */
	bool numbered;	  /* needs write permission */
	bool delays_txns; /* as watch_drain does, from the start of the attempt */
};

/* Describes the latest attempt. */
struct watch_cut_result {
	uint64_t number; /* of a successful cut, if it is numbered */
	uint64_t paused_ns;
	enum status counter; /* other than STATUS_OK if the counter could not be written */
};

/*
 * Attempts a cut, and pauses the cluster's writes if necessary. The SYNCED event is `quiet` after a
 * success. Otherwise keep the delivered states, and try again.
 */
void watch_cut(struct watch *w, struct watch_cut_options options);
const struct watch_cut_result *watch_cut_result(const struct watch *w);

/* Takes a number from which the watch covers all cuts. It reads no value, but scans all keys. */
void watch_cut_mark(struct watch *w);

/*
 * The watch covers every cut with at least this number, which is that of its last cut or of a mark.
 * Returns UINT64_MAX if there is none, or if the watch has had a gap since.
 */
uint64_t watch_cut_from(const struct watch *w);

/*
 * Reports that the cut with this number has been stored, so that the watch may drop the names from
 * before an earlier mark. Returns false while a mark still waits for that.
 */
bool watch_cut_stored(struct watch *w, uint64_t number);

/* Returns the number of names that the watch holds. */
uint32_t watch_cut_names(const struct watch *w);

#endif
