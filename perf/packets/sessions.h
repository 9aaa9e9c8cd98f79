/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Authenticated sessions with shard 0 of node 0. They never reopen, so a lost session ends the
 * program, as does any other failure.
 */
#ifndef CAIRN_PERF_PACKETS_SESSIONS_H
#define CAIRN_PERF_PACKETS_SESSIONS_H

#include "dataplane/auth/handshake.h"
#include "perf/packets/link.h"

#define SESSIONS_COUNT_MAX 512u
#define SESSIONS_FIRST_ID  1u /* of each session's requests */

struct sessions;

/* Opens `count` sessions with the credential in that file. */
struct sessions *sessions_open(struct link *link, uint64_t cluster, const char *credential_path,
			       uint32_t count);

/* Starts a datagram, and returns the place of its first message. sessions_send queues it. */
uint8_t *sessions_begin(struct sessions *s, uint32_t index);
void sessions_send(struct sessions *s, uint32_t index, const uint8_t *end);

/* Verifies and removes a datagram's tag. Returns the index of its session, or -1 if it has none. */
int sessions_receive(struct sessions *s, struct link_datagram *d);

#endif
