/* SPDX-License-Identifier: Apache-2.0 */
/* basics.h: PING, ECHO, SELECT, RESET, QUIT and WAIT. */
#ifndef CAIRN_MGMT_REDIS_GATEWAY_BASICS_H
#define CAIRN_MGMT_REDIS_GATEWAY_BASICS_H

#include "mgmt/redis/gateway/request.h"

/* Clients choose features by this version. Valkey reports the same one. */
#define BASICS_REDIS_VERSION "7.2.4"

request_function basics_ping, basics_echo, basics_select, basics_quit, basics_reset, basics_wait,
	basics_ok, basics_not_busy;

/*
 * Find the database that a SELECT chooses. Both return false if it changes nothing, because it is
 * invalid or was sent to a cluster port. Neither changes the connection.
 */
bool basics_find_selected(const struct request *r, uint8_t *ret_db);
bool basics_reply_to_select(struct request *r, uint8_t *ret_db);

#endif
