/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/raft/tally.h"

bool raft_tally_blocks(const struct raft_conf *conf, uint8_t nodes)
{
	return !raft_is_majority((uint8_t)~nodes, conf->voters) &&
	       !raft_is_majority((uint8_t)~nodes, conf->voters_old);
}

enum raft_verdict raft_tally_decide(const struct raft_tally *t, const struct raft_conf *conf,
				    uint8_t self, uint8_t flags)
{
	uint8_t missing = (conf->voters | conf->voters_old) & (uint8_t) ~(t->granted | self);
	/*
	 * A blank node may be the successor of a removed voter, and the candidate's disk may have
	 * lost that removal. Any absent voter could know of it, so blank votes need unanimity.
	 */
	uint8_t votes = t->granted | self | (missing & ~t->blank ? 0 : missing);
	/* Once all data nodes have voted, no further node could supply a witness's lost data. */
	uint8_t abstained = missing & ~conf->witnesses ? 0 : t->abstained & (uint8_t)~votes;
	uint8_t suspect = t->suspect | abstained | (flags & RAFT_SUSPECT ? self : 0);
	uint8_t cold = votes & (t->cold | (flags & RAFT_COLD ? self : 0));
	/* If the only other old voter lacks the joint configuration, that entry is uncommitted. */
	uint8_t partner = conf->voters_old ^ self;
	bool is_pair = (conf->voters_old & self) && raft_bits(partner) == 1 && (t->pair & partner);

	must(raft_bits(self) == 1);
	must(!((t->granted | t->blank) & self));
	if (!raft_conf_quorum(conf, votes))
		return RAFT_NO_QUORUM;
	/* A stale candidate's own vote does not prove that its log is complete. */
	if ((flags & RAFT_OLD_COPY) && !is_pair && !raft_tally_blocks(conf, votes ^ self))
		return RAFT_NO_QUORUM;
	if (!raft_conf_is_covered(conf, votes | abstained, suspect, t->stale))
		return RAFT_UNCOVERED;
	if (cold == 0 || (missing & ~votes) == 0)
		return RAFT_WON;
	return cold == votes ? RAFT_WON_ALL_COLD : RAFT_WON_SOME_COLD;
}
