/* SPDX-License-Identifier: Apache-2.0 */
/*
 * down_notice.h: a down notice is the datagram by which one node's cairnd tells the others that its
 * dataplane has ended. Who believes it does not wait for that dataplane's lease to run out. So it
 * is a promise: that process, in that incarnation, on that disk, will never send another frame.
 * cairnd may give it only when it has seen the end of all polling threads (liveness.h). What they
 * sent before may still arrive, as from any network.
 *
 * Nothing depends on its arrival: without it the others wait for the lease. One that arrives twice,
 * or late, says what is known already. A receiver believes only what fits what it knows by itself:
 * the cluster, the sender's address, the disk, and an incarnation that lived.
 */
#ifndef CAIRN_MGMT_CAIRND_DOWN_NOTICE_H
#define CAIRN_MGMT_CAIRND_DOWN_NOTICE_H

#include "dataplane/auth/down_datagram.h"
#include "dataplane/telemetry/control.h"
#include "mgmt/common/config.h"

enum down_notice_verdict {
	DOWN_NOTICE_TAKEN,
	DOWN_NOTICE_FOREIGN,  /* another cluster; nobody who may say so; about this node itself */
	DOWN_NOTICE_STRANGER, /* another disk than was agreed on, or a node that is none */
	DOWN_NOTICE_STALE,    /* an incarnation that is over anyway, or was never heard of */
};

/*
 * down_notice_make: about the process whose view service last published *status. false: there is
 * nothing to tell: that is not this node's, no cluster has taken it in, or it was never known as
 * the node (another process with a copy of its disk may be that).
 */
bool down_notice_make(const struct config *c, const struct control_status *status,
		      struct down_notice *ret_notice);

/* down_notice_judge: one that came from *source, at a node whose view service publishes *status. */
enum down_notice_verdict down_notice_judge(const struct config *c,
					   const struct control_status *status,
					   const struct config_endpoint *source,
					   const struct down_notice *o);

#endif
