/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Decides whether a key file may replace another. cairnctl records each revision that it writes in
 * the file's history. A copy that has missed a revision does not name it, whatever its serial, and
 * so cannot undo it. Revisions that record no history are ordered by serial only.
 */
#ifndef CAIRN_MGMT_CREDENTIALS_KEY_HISTORY_H
#define CAIRN_MGMT_CREDENTIALS_KEY_HISTORY_H

#include "dataplane/auth/keyring.h"

enum key_order {
	KEY_SAME,     /* it has the same secrets, rules and settings */
	KEY_NEWER,    /* it may replace the current revision */
	KEY_ANCESTOR, /* the current revision was derived from it */
	KEY_OBSOLETE, /* it is related, but older than the history */
	KEY_DIVERGED, /* it has changes of its own, but lacks others */
};

/*
 * Compares `file` with `current`. With `mixed`, some running peer may have no key file, and a file
 * without a history needs only a higher serial. Otherwise such a file may only revoke.
 */
enum key_order key_history_compare(const struct keyring *file, const struct keyring *current,
				   bool mixed);

/* Returns true if the files have a nodes' secret or a revision in common. */
bool key_history_is_related(const struct keyring *a, const struct keyring *b);

/* Returns true if the file is as cairnctl wrote it, and so appears in its successors' histories. */
bool key_history_is_recorded(const struct keyring *k);

/* Adds the keys' own revision to their history, unless it is there. Requires keyring_finish. */
void key_history_record(struct keyring *k);

/* Makes `file` a successor of `current`, without changing its secrets, rules or settings. */
void key_history_supersede(struct keyring *file, const struct keyring *current);

#endif
