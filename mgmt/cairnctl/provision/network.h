/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Chooses the device and address of new nodes. A spare NIC is used only if a probe shows that it
 * reaches the other nodes and that the address is free. The functions return an exit code, and have
 * printed its error.
 */
#ifndef CAIRN_MGMT_CAIRNCTL_PROVISION_NETWORK_H
#define CAIRN_MGMT_CAIRNCTL_PROVISION_NETWORK_H

#include "mgmt/cairnctl/provision/fleet.h"
#include "mgmt/status/node_status.h"

#define NETWORK_UDP    "udp:"
#define NETWORK_BYPASS "bypass" /* as --device: any spare NIC */

/*
 * For the initial members. Reads --device and --addresses. Without either, it takes spare NICs only
 * if the user agrees on a terminal.
 */
int network_choose(const struct ctl_call *call, struct fleet_host *hosts, size_t count);

/*
 * For a node that joins. `model` is an existing node, and `status` is from that node. Reads
 * --device and --address.
 */
int network_choose_joining(const struct ctl_call *call, struct fleet_host *host,
			   const struct fleet_host *model, const struct node_status *status);

/*
 * For a running node, whose recalled plan it changes. `device` may be NETWORK_BYPASS, and `given`
 * is the new address or NULL. The host's settings must have the new VLAN and router.
 */
int network_choose_moving(struct fleet_host *host, const char *device, const char *given,
			  const struct node_status *status);

/* Adds the changes that update the [[peer]] blocks in `config` of the member that moves to `ip`. */
void network_update_peers(const struct node_status *status, const struct member_status *moved,
			  const char *ip, const json_t *config, json_t *settings);

/*
 * Checks that the planned udp: nodes receive datagrams on their ports from each other, and from the
 * existing node `model` unless that is NULL.
 */
int network_check_firewall(struct fleet_host *hosts, size_t count, const struct fleet_host *model);

/* Returns an address for a client in the host's subnet, or NULL if this machine is already there.
 */
const char *network_client_address(const struct fleet_host *host);

#endif
