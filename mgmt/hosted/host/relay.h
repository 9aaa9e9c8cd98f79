/* SPDX-License-Identifier: Apache-2.0 */
/*
 * relay.h: the owner's client connections. Each has its own connection to the server, which
 * only the reads of mux.h bypass. Input is forwarded when admission.h allows it, and output when
 * hold.h releases it.
 *
 * The relay stops reading from a peer whose data cannot be delivered. The replies for a slow client
 * therefore accumulate in the server, which disconnects the client at its own limit.
 */
#ifndef CAIRN_MGMT_HOSTED_HOST_RELAY_H
#define CAIRN_MGMT_HOSTED_HOST_RELAY_H

#include "mgmt/common/deletion_event.h"
#include "mgmt/hosted/host/admission.h"
#include "mgmt/hosted/host/child.h"
#include "mgmt/hosted/host/dialog.h"
#include "mgmt/hosted/host/hold.h"
#include "mgmt/hosted/host/mux.h"
#include "mgmt/redis/net/stream.h"

enum relay_mode {
	RELAY_SERVING,
	RELAY_PAUSED,	/* reads no commands, but passes on disconnections */
	RELAY_DRAINING, /* reads no commands */
	RELAY_CLOSING,	/* holds nothing, and closes each connection after its last reply */
};

struct relay {
	const struct child *child;
	struct hold *hold;
	struct admission admission; /* the caller performs its reads */
	struct dialog_shared dialogs;
	struct activity activity; /* the caller sets its slot */
	struct mux mux;
	struct account memory;
	enum relay_mode mode;
	uint64_t now_ns;
	uint64_t admitted; /* the caller's changes.admitted; set it before relay_step() */
	struct list all, holding;
	struct list delivering; /* with an early reply that is partly sent, oldest first */
	struct list ready;	/* relay_step() has work; pass this list to socket_poll() */
	struct list parked;	/* examined again at the next tick */
	uint64_t count, count_max;
	uint64_t accepted, rejected, bytes_in, bytes_out;
	struct stream_handshakes handshakes;
	uint8_t *buffers;
};

void relay_init(struct relay *r, const struct child *child, struct hold *hold, uint64_t count_max);

/* Take ownership of an accepted socket. `tls` may be NULL. */
void relay_accept(struct relay *r, int fd, SSL_CTX *tls);

/* Serve each ready connection once. */
void relay_step(struct relay *r, uint64_t now_ns);

/*
 * Return the position up to which changes may be appended. Later ones may include a pop whose early
 * reply is still being sent. A client can delay them only for a limited time.
 */
uint64_t relay_append_limit(struct relay *r);

/* Call this after hold_advance() has released a round. */
void relay_release(struct relay *r);

/* Handle timeouts and retries. Call it regularly, and after admission_install(). */
void relay_tick(struct relay *r);

/* RELAY_CLOSING is final. Use it only when the server's state is committed and cannot change. */
void relay_set_mode(struct relay *r, enum relay_mode mode);

/* Return true if the server has read all input that the relay will forward. */
bool relay_has_forwarded_all(const struct relay *r);

/* Append who has sent the flush that has just appeared in the replication stream. */
void relay_name_flusher(const struct relay *r, struct deletion_event *e);

/* Close all connections and discard their output. */
void relay_drop_all(struct relay *r);

#endif
