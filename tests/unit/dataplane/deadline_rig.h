/* SPDX-License-Identifier: Apache-2.0 */
/* One client on worker_rig.h, whose nodes have wall clocks that a test can set. */
#ifndef CAIRN_TESTS_UNIT_DATAPLANE_DEADLINE_RIG_H
#define CAIRN_TESTS_UNIT_DATAPLANE_DEADLINE_RIG_H

#include "dataplane/client/core/core.h"
#include "tests/unit/dataplane/worker_rig.h"

#define MS	 1000000ull
#define TODAY_MS 1800000000000ull
#define YEAR_MS	 (365 * 86400000ull)
#define LARGE	 5000u

/* Runs a case with each engine. The caller defines `raft`. */
#define BOTH(test) cmocka_unit_test(test), cmocka_unit_test_prestate(test, &raft)

extern struct client_core *core;
extern struct client_completion done;
extern uint8_t body[LARGE], room[LARGE];
extern uint64_t wall_at_0_ms[RIG_NODES];
extern uint8_t server;
extern uint32_t epoch, narrow_mtu;

struct replica *replica_at(uint8_t node);
void send_all(void);

/* Runs one operation at `server` to completion. */
enum status run(const char *key, struct client_op op);

enum status edit(const char *key, struct edit e, const char *compare, const char *value);
enum status put_for(const char *key, uint8_t timing, uint64_t ms);
enum status get(const char *key);
void expect(const char *key, const char *value, uint32_t bytes, int64_t least_ms, int64_t most_ms);

/* Starts a cluster, with the Raft engine if *state is set. */
void begin(void **state);

void end(void);

/* Stops all nodes for this long. */
void power_cut(uint64_t ns);

#endif
