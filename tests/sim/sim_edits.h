/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sim_edits.h: EDITs and deadlines, with the switch "edits": keys of their own, beside those of the
 * load, and wall clocks that are wrong. Clients take locks, count in windows, splice, and send the
 * older kinds of updates, too. A key is left for a new one before its history gets long.
 *
 * D-LIN: each history is linearizable (tests/check/check_edit.h): no key is seen again after it was
 * seen gone, and none is gone before its time, less the drift. D-GONE: in the end all keys with
 * deadlines go, though nobody asks for them. D-EQUAL: all nodes hold the same then.
 * D-OVERDUE: no node returns a key whose TTL had ended on its clocks before the read began.
 */
#ifndef CAIRN_TESTS_SIM_SIM_EDITS_H
#define CAIRN_TESTS_SIM_SIM_EDITS_H
#include "dataplane/client/core/core.h"

#define SIM_EDITS_SLOTS 5u /* operations open at once, of all clients together */
#define SIM_EDITS_KEYS	32u
#define SIM_EDITS_TAG	(1ull << 34) /* no other operation has it */

struct sim;
struct sim_edits;
struct view;

/* sim_edits_create: NULL when out of memory. One serves many seeds. */
struct sim_edits *sim_edits_create(void);
void sim_edits_destroy(struct sim_edits *e);
void sim_edits_reset(struct sim *s);

/* sim_edits_is: it is the name of such a key. */
bool sim_edits_is(const struct sim *s, const uint8_t *key, uint32_t key_bytes);

/* sim_edits_wall_ms: what that node's wall clock shows now. */
uint64_t sim_edits_wall_ms(const struct sim *s, uint8_t node);

/* Returns true if the mended wall clocks show a date from which an outage counts. */
bool sim_edits_wall_is_set(const struct sim *s);

/* Returns by how much the wall clocks of a majority may overstate an outage. */
uint64_t sim_edits_wall_error_ms(const struct sim *s);

/* sim_edits_view: each new view is told, since it says whose wall clocks count. */
void sim_edits_view(struct sim *s, const struct view *v);

/* As for ballast (sim_ballast.h). */
void sim_edits_turn(struct sim *s, uint32_t client);
void sim_edits_done(struct sim *s, const struct client_completion *done);
uint64_t sim_edits_due_ns(const struct sim *s, uint32_t client);

/* sim_edits_gone: no node has a key with a deadline. sim_edits_quiet, _verify: after that. */
bool sim_edits_gone(struct sim *s);
void sim_edits_quiet(struct sim *s);
void sim_edits_verify(struct sim *s);

#endif
