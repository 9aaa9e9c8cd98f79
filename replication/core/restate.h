/* SPDX-License-Identifier: Apache-2.0 */
/*
 * restate.h: what a start must know of a shard beside its keys. The log on disk is a ring, so this
 * is written again before it is lost: a state, what the shard's Raft core says, then what is known
 * about clients. Each piece is one record.
 *
 * A start may begin to read anywhere in the ring. So it meets records of a shard before it knows
 * the shard's state: these only tell of keys. From the state on all is as it was when it was
 * written, and what follows adds to that.
 *
 * A node may die before it has told all. The next life goes on with the sessions that are missing:
 * of the others the log has all that came later, as if nobody had died.
 */
#ifndef CAIRN_REPLICATION_CORE_RESTATE_H
#define CAIRN_REPLICATION_CORE_RESTATE_H

#include "replication/core/raft_types.h"

/* log_kind: what a start reads. */
enum log_kind {
	LOG_WHOLE,  /* all that was ever written */
	LOG_PARTLY, /* the oldest part is gone */
	LOG_OLD,    /* all; of releases whose raft engine did not write down what entries did */
};

enum restated {
	RESTATED_STATE,	  /* data: the engine's */
	RESTATED_RAFT,	  /* raft */
	RESTATED_SESSION, /* data: a part of what is known about one client */
};

#define RESTATED_BYTES RAFT_ENTRY_BYTES_MAX

struct restatement {
	bool entries; /* the caller's: engine raft: also those that are not applied */
	bool goes_on; /* the caller's: without sessions that a start found told already */
	enum restated kind;
	uint32_t bytes;
	uint8_t data[RESTATED_BYTES];
	struct raft_record raft; /* its data lies in the replica */
};

#endif
