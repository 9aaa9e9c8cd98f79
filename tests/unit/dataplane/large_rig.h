/* SPDX-License-Identifier: Apache-2.0 */
/* One client on worker_rig.h that writes and checks generated values of any size. */
#ifndef CAIRN_TESTS_UNIT_DATAPLANE_LARGE_RIG_H
#define CAIRN_TESTS_UNIT_DATAPLANE_LARGE_RIG_H

#include "dataplane/client/core/core.h"
#include "storage/body.h"
#include "tests/unit/dataplane/worker_rig.h"

#define LARGEST BODY_BYTES_MAX
#define OPS	16u

extern struct client_core *core;
extern uint8_t value[LARGEST], read_buffer[LARGEST];
extern struct client_completion done;
extern uint8_t stalled; /* bitmap of the nodes that receive nothing from the client */

void take(uint8_t from, const uint8_t *payload, uint32_t bytes);
void send_all(void);

/* Runs one operation to completion. */
const struct client_completion *run(const struct client_op *op);

/* Steps all nodes and the client. Returns true if an operation has ended, into `done`. */
bool turn(void);

void fill(uint64_t seed, uint32_t bytes);
struct client_op op_of(enum wire_type type, const char *key);
enum status put(const char *key, uint64_t seed, uint32_t bytes);
void expect(uint8_t server, const char *key, uint64_t seed, uint32_t bytes);

/* `stores` and `logs` scale their sizes, and `ops_max` limits concurrent operations. */
void begin_ops(uint8_t nodes, uint8_t engine, uint32_t stores, uint32_t logs, uint32_t ops_max);

void begin_at(uint8_t nodes, uint8_t engine, uint32_t scale);
void begin(uint8_t nodes, uint8_t engine);
void end(void);

#endif
