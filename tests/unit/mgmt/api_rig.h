/* SPDX-License-Identifier: Apache-2.0 */
/* A simulated node for tests of the daemon's API, and assertions on its JSON responses. */
#ifndef CAIRN_TESTS_UNIT_MGMT_API_RIG_H
#define CAIRN_TESTS_UNIT_MGMT_API_RIG_H

#include "mgmt/cairnd/api/api.h"

/* Tests modify these, and pass `view`, which points to the others, to the API. */
extern struct config config;
extern struct supervisor supervisor;
extern struct stats_region region;
extern struct control_status service;
extern struct api_view view;

/* Resets them to a healthy node with two workers and four shards. */
int make_node(void **state);

/* Resets `service` to the status of node 1 among three reachable members. Node 2 leads. */
void make_service(void);

/* Returns the value at a path such as "store.keys", or NULL. */
json_t *at(json_t *root, const char *path);

void expect_number(json_t *root, const char *path, json_int_t value);
void expect_text(json_t *root, const char *path, const char *value);

/* `ids` lists the IDs of all warnings in order, separated by spaces. */
void expect_warnings(json_t *list, const char *ids);

/* The text of the last warning must contain `part`. */
void expect_last(json_t *warnings, const char *part);

#endif
