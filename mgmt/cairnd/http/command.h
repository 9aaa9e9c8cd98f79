/* SPDX-License-Identifier: Apache-2.0 */
/*
 * command.h: an operator's command on its way from an HTTP request to the view service: verb=add,
 * promote, drain, undrain, remove, transfer, copies, address; node=0..6, or any (transfer); for add
 * also name, address, want=data|witness, learner=1, replaces=NODE; for copies: value; for address:
 * address; force=1.
 */
#ifndef CAIRN_MGMT_CAIRND_COMMAND_H
#define CAIRN_MGMT_CAIRND_COMMAND_H

#include "mgmt/cairnd/http/http.h"
#include "mgmt/common/config.h"
#include "replication/membership/membership.h"

/*
 * command_read: 0; -EINVAL and *p: an argument is missing or out of its range. An address must
 * satisfy config_is_node_ip.
 */
int command_read(const struct http_request *request, const struct config *config,
		 struct membership_command *ret_command, struct problem *p);

/* command_name: of a verb: "add". */
const char *command_name(uint8_t verb);

#endif
