/* SPDX-License-Identifier: Apache-2.0 */
/*
 * path.h: path MTU discovery: how large a frame to one peer may be, in bytes of UDP payload.
 * Sans-I/O: the caller (links.c) sends the probes and brings the answers. A probe is as
 * large as the frame that it stands for; its answer is short, and tells what the peer's own port
 * carries.
 *
 * A path is taken to carry what the two ports do until it shows otherwise: small probes are
 * answered and large ones are not. So a peer that never answers is sent what
 * our own port carries. What was learned is looked at every tenth beat (a HELLO's interval), and
 * now and then whether more goes through again.
 */
#ifndef CAIRN_DATAPLANE_LINKS_PATH_H
#define CAIRN_DATAPLANE_LINKS_PATH_H

#include "replication/core/types.h"

#define PATH_PROBES    8u
#define PATH_PROBE_MIN 48u /* bytes of the smallest probe */
#define PATH_HEADERS   28u /* IPv4 and UDP: what an MTU counts and a payload does not */

/* A round: probes sent together, and the time their answers are given. */
struct path {
	uint64_t beat_ns;     /* all times are multiples of it */
	uint64_t due_ns;      /* the round ends, or the next one begins */
	uint64_t wait_ns;     /* for answers */
	uint64_t idle_ns;     /* between rounds, while nobody answers */
	uint64_t answered_ns; /* last answer; 0: none, or too long ago to mean anything */
	uint64_t raise_ns;    /* when to try again whether more goes through */
	uint64_t raise_wait_ns;
	uint32_t round;	     /* number of the last one */
	uint16_t port, peer; /* what the two ports carry; peer 0: not told */
	uint16_t size;	     /* this much goes through, as far as known */
	uint16_t high;	     /* while searching: this does not */
	uint16_t best;	     /* largest answered in this round; 0: none */
	uint16_t asked[PATH_PROBES];
	uint8_t probe_count;
	uint8_t misses; /* rounds in which only the small one was answered */
	uint8_t proofs; /* searches that found no more than `size` */
	bool known;	/* size has been seen to get through, or nobody answers */
	bool asking;	/* a round is under way */
	bool searching;
};

struct path_probes {
	uint32_t round;
	uint32_t count;
	uint16_t bytes[PATH_PROBES];
};

void path_init(struct path *p, uint64_t beat_ns);

/* path_set_port: what our port carries now. path_told: what the peer says of its own. */
void path_set_port(struct path *p, uint32_t bytes, uint64_t now_ns);
void path_told(struct path *p, uint32_t bytes, uint64_t now_ns);

/* Returns whether an idle cluster may skip path_tick, because the path was recently proven. */
bool path_can_wait(const struct path *p, uint64_t now_ns);

/* path_tick: true: send these. Call whenever due_ns has come. */
bool path_tick(struct path *p, uint64_t now_ns, struct path_probes *ret_probes);

/* path_answer: a probe of that size in that round came through. */
void path_answer(struct path *p, uint32_t round, uint32_t bytes, uint64_t now_ns);

/*
 * path_carries: it is certain that nothing larger comes through: a port's own limit, or a search
 * that came to the same end again and again. Until then what is larger is worth a try.
 * FRAME_PAYLOAD_MAX: no limit below that is certain.
 */
uint32_t path_carries(const struct path *p);

/*
 * path_sure: so much surely comes through. When a peer turns up that is little, for some ms: until
 * its answers have shown more.
 */
uint32_t path_sure(const struct path *p);

static inline bool path_answers(const struct path *p)
{
	return p->answered_ns != 0;
}

/* path_knows: the peer has sent probes, or answers ours. */
static inline bool path_knows(const struct path *p)
{
	return p->peer != 0;
}

#endif
