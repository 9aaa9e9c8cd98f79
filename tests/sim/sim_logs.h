/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The switch "log" runs the production replicated log on three clients. They follow it, compete for
 * it, append, take snapshots, pin, trim and hand it over. They also pause and restart.
 *
 * LOG-AGREE: all committed records, delivered records and snapshots agree with one history.
 * LOG-FRESH: a SYNCED event or a confirmation covers everything that was committed before it began.
 * LOG-PIN: a pinned reader is not trimmed. LOG-STOP: a log stops only for a reason that exists.
 * LOG-CLEAN: after the faults, a writer commits, and trimming and deletion leave no key behind.
 */
#ifndef CAIRN_TESTS_SIM_SIM_LOGS_H
#define CAIRN_TESTS_SIM_SIM_LOGS_H

#include <stdbool.h>
#include <stdint.h>

#define SIM_LOGS_OPS 24u /* that a client's core needs for this workload */

struct sim;
struct sim_logs;
struct sim_totals;

struct sim_logs *sim_logs_create(void);
void sim_logs_destroy(struct sim_logs *l);

/* Call it when the clients exist. */
void sim_logs_reset(struct sim *s);

bool sim_logs_is_actor(const struct sim *s, uint32_t client);

/* Runs the client's share of the workload. Returns the time of its next turn. */
uint64_t sim_logs_turn(struct sim *s, uint32_t client);

/* Like client_core_deadline_ns, but without the work of a log that is paused. */
uint64_t sim_logs_core_deadline_ns(struct sim *s, uint32_t client);

bool sim_logs_is(const uint8_t *key, uint32_t key_bytes);

/* Returns what the workload still waits for after the faults, or NULL. */
const char *sim_logs_unfinished(const struct sim *s);
void sim_logs_count(const struct sim *s, struct sim_totals *totals);

#endif
