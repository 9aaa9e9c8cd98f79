/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sim_ballast.h: keys that fill the logs, in some seeds: thousands of them, beside the few that the
 * load works on. Clients write all of them as fast as they can. Then they rest, but for some that
 * are written over or deleted now and then, so that the log goes round; what rests must be moved
 * each time. A key has one writer at a time, and what it writes follows from its number, so what a
 * node may hold in the end is known without a history.
 */
#ifndef CAIRN_TESTS_SIM_SIM_BALLAST_H
#define CAIRN_TESTS_SIM_SIM_BALLAST_H

#include "dataplane/client/core/core.h"

#define SIM_BALLAST_MAX	       8192u
#define SIM_BALLAST_NAME_BYTES 28u
#define SIM_BALLAST_SLOTS_MAX  64u
#define SIM_BALLAST_LARGE_MAX  (1u << 20)   /* all that a client writes at once */
#define SIM_BALLAST_TAG	       (1ull << 33) /* no operation of the load has it, nor a scan */

struct plan;
struct sim;
struct sim_ballast;

/* sim_ballast_create: NULL when out of memory. One serves many seeds. */
struct sim_ballast *sim_ballast_create(void);
void sim_ballast_destroy(struct sim_ballast *b);
void sim_ballast_reset(struct sim *s);

/* sim_ballast_bytes: of the value that the write with this number gives the key. */
uint32_t sim_ballast_bytes(const struct plan *plan, uint64_t seed, uint32_t key, uint32_t number);

/* Estimate the bytes of these keys that one pass of a state transfer copies for one shard. */
uint64_t sim_ballast_transfer_bytes(const struct plan *p);

/* Write the name of a key to out and return its length. */
uint32_t sim_ballast_name(const struct plan *p, uint32_t key, char out[SIM_BALLAST_NAME_BYTES]);

/* sim_ballast_is: it is the name of such a key. */
bool sim_ballast_is(const struct sim *s, const uint8_t *key, uint32_t key_bytes);

/*
 * What a client does for it: submits what is due; has an answer, to an operation with the tag; is
 * to be asked again then. sim_ballast_filled: each key has been written, or refused;
 * sim_ballast_over: and all is written that was to be after that.
 */
void sim_ballast_turn(struct sim *s, uint32_t client);
void sim_ballast_done(struct sim *s, const struct client_completion *done);
uint64_t sim_ballast_due_ns(const struct sim *s, uint32_t client);
bool sim_ballast_filled(const struct sim *s);
bool sim_ballast_over(const struct sim *s);

/*
 * Call before and after each poll iteration of a worker. One iteration can refuse a write because
 * of a peer's report, and then receive the HELLO that withdraws the report.
 */
void sim_ballast_note_reports(struct sim *s, uint8_t node, uint16_t worker);
void sim_ballast_note_shortage(struct sim *s, uint8_t node, uint16_t worker);

/*
 * sim_ballast_quiet: B-KEPT: every node has what was acknowledged last, to the byte, or what an
 * update of unknown outcome has made of it since, and all have the same.
 */
void sim_ballast_quiet(struct sim *s);

#endif
