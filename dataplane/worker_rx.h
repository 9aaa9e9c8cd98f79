/* SPDX-License-Identifier: Apache-2.0 */
/*
 * worker_rx.h: frames in, and for which of them the log has room.
 *
 * A worker takes frames always: whoever takes none hears nobody, is left out by the others, and
 * keeps back what came in at its queue for other workers. Only messages that bring records of their
 * own need room in the log: updates, and what is copied. Without room they wait in memory, in
 * order; the rest of their frame is handled at once.
 *
 * All else may still log a little: an acknowledgement lets the next update of its key begin, a vote
 * is written down. So what brings records, and what nobody waits for, leave some of the log's
 * batches free for it (worker_rx_spares). Otherwise it would stand still, too, when a disk does.
 */
#ifndef CAIRN_DATAPLANE_WORKER_RX_H
#define CAIRN_DATAPLANE_WORKER_RX_H

#include "dataplane/worker_burst.h"

/* Frames that may wait: a power of two; as many as a port's queue has places for. */
#define WAIT_FRAMES 1024u

/* worker_wait: copies of them. What finds no place is lost, as on the network: it is sent again. */
struct worker_wait {
	uint64_t since_ns;   /* there has been room for none of them since; 0: there is */
	uint32_t head, tail; /* free running */
	uint32_t spared;     /* see worker_rx_spares */
	uint32_t vain;	     /* times that the first one found no room */
	struct wait_frame {
		uint32_t bytes;
		bool whole; /* nothing of it has been handled */
		uint8_t data[NETDEV_FRAME_MAX];
	} frame[WAIT_FRAMES];
};

void worker_rx_init(struct worker *w);

/* worker_rx: takes what the port has; returns how many frames. */
uint32_t worker_rx(struct worker *w);

/* worker_rx_room: how many frames the log has room for, whatever is in them. */
uint32_t worker_rx_room(const struct worker *w);

/* worker_rx_due: there is room now for some of the frames that wait. */
bool worker_rx_due(const struct worker *w);

/* worker_rx_spares: so many records leave enough of the log's batches to all that must go on. */
bool worker_rx_spares(const struct worker *w, uint32_t records);

/* worker_rx_count: how many clients' updates may begin to wait now: w->takes. */
void worker_rx_count(struct worker *w);

/* worker_rx_resume: a message that has waited for its body; false: there is no room for it now. */
bool worker_rx_resume(struct worker *w, const struct frame_info *info, const struct wire_header *h,
		      const struct wire_message *m);

/*
 * worker_addressed: a Raft frame, its source checked, is for this very disk. One for a disk that
 * had this node's number before is not: the network may have kept it, and who is blank believes
 * what it is told first. Its sender is told of this disk, by a frame without messages.
 */
bool worker_addressed(struct worker *w, const struct frame_info *info, const struct wire_header *h);

#endif
