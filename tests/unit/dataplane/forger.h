/* SPDX-License-Identifier: Apache-2.0 */
/*
 * forger.h: frames that nobody meant to send, for the whole nodes of service_rig.h: each passes the
 * decoder, its checksum is right, and its header says what the receiver expects. Half of them were
 * on their way, and have other numbers now; half are made up, of every type there is. Numbers are
 * those at the edges of their range, those that were seen in real frames, and their neighbours.
 */
#ifndef CAIRN_TESTS_UNIT_DATAPLANE_FORGER_H
#define CAIRN_TESTS_UNIT_DATAPLANE_FORGER_H

#include "tests/sim/rng.h"
#include "tests/unit/dataplane/service_rig.h"

#define FORGER_SEEN 512u

/* What is forged: a cluster without a view or a leader has no use for anything else any more. */
#define FORGE_PEERS    0x01u
#define FORGE_REQUESTS 0x02u
#define FORGE_SHARDS   0x04u /* engine raft: Raft frames of shards */
#define FORGE_SERVICE  0x08u /* of the view service */
#define FORGE_PATHS    0x10u
#define FORGE_ALL      0x1fu

struct forger {
	struct rng rng;
	uint8_t kinds;		      /* FORGE_* */
	struct op_ts ts[FORGER_SEEN]; /* of real messages */
	uint32_t ts_count;
	uint64_t seen[FORGER_SEEN]; /* numbers of real frames */
	uint32_t seen_count;
	uint64_t count[256]; /* frames made, by the type of their first message */
};

/* forger_begin: the cluster runs, and its client has sessions. */
void forger_begin(struct forger *f, uint64_t seed, uint8_t kinds);

/* forger_send: a forged frame reaches that node, which runs. */
void forger_send(struct forger *f, uint8_t to);

/* forger_listen: what reaches that node is kept from now on, to be forged. */
void forger_listen(struct forger *f, uint8_t node);

#endif
