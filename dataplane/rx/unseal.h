/* SPDX-License-Identifier: Apache-2.0 */
/* Authentication and permission checks in the receive path. All functions require base.guard. */
#ifndef CAIRN_DATAPLANE_RX_UNSEAL_H
#define CAIRN_DATAPLANE_RX_UNSEAL_H

#include "dataplane/rx/rx.h"

/*
 * Parses `count` frames in the burst, handles handshakes, drops what is not authentic and turns
 * sealed frames into ordinary ones. Returns the number of frames that remain.
 */
uint32_t unseal_burst(struct rx *rx, uint32_t count);

enum unseal_client {
	UNSEAL_UNRESTRICTED,
	UNSEAL_NAMED,	/* each message must pass unseal_permits */
	UNSEAL_REFUSED, /* the frame's messages have been consumed */
};

/* Identifies the sender of the current request frame, and directs replies to its channel. */
enum unseal_client unseal_identify(struct rx *rx, struct burst_frame *f,
				   const struct inbound **ret_client);

/* Returns whether the frame names an existing session that is not this client's. */
bool unseal_foreign_session(struct rx *rx, const struct burst_frame *f,
			    const struct inbound *client);

/* Returns whether the caller should deliver a named client's message. Otherwise it is handled. */
bool unseal_permits(struct rx *rx, const struct burst_frame *f, const struct inbound *client,
		    struct keyed_message *in);

#endif
