/* SPDX-License-Identifier: Apache-2.0 */
/*
 * down_sender.h: sends and receives down notices (down_notice.h): tells the other nodes' cairnd
 * when the dataplane of this node has ended, and the view service of this node when another one's
 * has. With a key file, it also sends its notices to the peers' data ports, which needs no
 * configuration. A datagram may be lost, so each is sent a few times within a tenth of a second.
 * Time is a parameter; the caller polls fd for input.
 */
#ifndef CAIRN_MGMT_CAIRND_DOWN_SENDER_H
#define CAIRN_MGMT_CAIRND_DOWN_SENDER_H

#include "mgmt/cairnd/cluster/down_notice.h"
#include "mgmt/cairnd/cluster/service.h"
#include "mgmt/credentials/key_file.h"

struct down_sender {
	const struct config *config;
	int fd;			/* -1: [control] listen is empty, or cannot be used */
	struct problem problem; /* why not; id NONE */
	struct down_notice last;
	uint32_t instance_id;	     /* of the process that it names */
	uint32_t data_ip[NODES_MAX]; /* of the dataplanes that also get it; otherwise 0 */
	uint32_t left;		     /* how often it is still to be sent */
	uint64_t next_ns;
	struct key_watch file; /* of [cluster] keys, for its problems */
	struct key_watch keys;
	uint64_t rejected; /* notices that were not authentic */
};

/*
 * down_sender_open: without a socket cairnd goes on all the same; the status tells of the problem.
 */
void down_sender_open(struct down_sender *s, const struct config *config);

/* Reloads the key file if it has changed, and returns why it is unusable, if it is. */
const struct problem *down_sender_refresh_keys(struct down_sender *s);

/*
 * down_sender_tell: to be called when the dataplane that *service knows has surely ended, or its
 * workers have. Another call about the same one sends nothing.
 */
void down_sender_tell(struct down_sender *s, const struct service *service, uint64_t now_ns);

/*
 * down_sender_tick: sends the notice again when that is due. down_sender_deadline_ns: when that is;
 * UINT64_MAX: not any more.
 */
void down_sender_tick(struct down_sender *s, uint64_t now_ns);
uint64_t down_sender_deadline_ns(const struct down_sender *s);

/* down_sender_receive: fd is readable: what the others say goes to the view service, once each. */
void down_sender_receive(struct down_sender *s, struct service *service);

#endif
