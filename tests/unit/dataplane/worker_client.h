/* SPDX-License-Identifier: Apache-2.0 */
/* worker_client.h: a client of the workers in worker_rig.h, which sends and waits for answers. */
#ifndef CAIRN_TESTS_UNIT_DATAPLANE_WORKER_CLIENT_H
#define CAIRN_TESTS_UNIT_DATAPLANE_WORKER_CLIENT_H

#include "tests/unit/dataplane/worker_rig.h"

extern uint16_t ask_shard; /* that all of this goes to; 0 unless a test changes it */

/* ask: so many requests in one frame; their answers come to rig.reply. */
void ask(uint8_t n, uint64_t session, const struct wire_message *m, uint32_t count);
struct wire_message message(enum wire_type type, uint64_t id, const char *key, const char *value);

/* call: one request, until it is answered; the result holds the answer until the next one. */
const struct reply *call(uint8_t n, uint64_t session, const struct wire_message *m);
uint64_t open_session(uint8_t n, uint64_t client, uint64_t first);
uint64_t open_with_role(uint8_t n, uint64_t client, enum wire_role role);
/* open_at_once: the same for a test that opens many: it goes on as soon as there is an answer. */
uint64_t open_at_once(uint8_t n, uint64_t client, uint64_t first);
void expect_status(uint8_t n, uint64_t session, const struct wire_message *m, enum status status);
/* expect_get: value NULL: there is no such key. */
void expect_get(uint8_t n, uint64_t session, const char *key, const char *value);

/* find: the key as that node has it; NULL: it has none. */
struct entry *find(uint8_t n, const char *key);

#endif
