/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/client/handle/known_nodes.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "dataplane/client/handle/client_priv.h"
#include "dataplane/client/handle/direct.h"

#define IS_KNOWN (1ull << 48) /* above the address and the port */

static _Atomic(struct known_nodes *) records;

struct known_nodes *known_nodes_of(const char *endpoints)
{
	struct known_nodes *head = records, *created = NULL;
	size_t bytes = strlen(endpoints) + 1;

	do {
		for (struct known_nodes *k = head; k; k = k->next) {
			if (strcmp(k->endpoints, endpoints) == 0) {
				free(created);
				return k;
			}
		}
		if (!created)
			created = calloc(1, sizeof(*created) + bytes);
		if (!created)
			return NULL;
		memcpy(created->endpoints, endpoints, bytes);
		created->next = head;
	} while (!atomic_compare_exchange_weak(&records, &head, created));
	return created;
}

void known_nodes_forget(struct known_nodes *k)
{
	for (uint32_t i = 0; i < NODES_MAX; i++)
		k->node[i] = 0;
}

void known_nodes_add(struct known_nodes *k, uint64_t cluster, uint64_t resolved,
		     const struct client_peer *peer)
{
	uint64_t address = IS_KNOWN | (uint64_t)peer->ip << 16 | peer->port;

	if (atomic_exchange(&k->cluster, cluster) != cluster)
		known_nodes_forget(k);
	k->resolved = resolved;
	if (atomic_exchange(&k->node[peer->node], address) != address)
		k->changes++;
}

bool known_nodes_get(const struct known_nodes *k, uint8_t node, struct client_peer *ret_peer)
{
	uint64_t address = k->node[node];

	ret_peer->ip = (uint32_t)(address >> 16);
	ret_peer->port = (uint16_t)address;
	ret_peer->node = node;
	return address != 0;
}

int known_nodes_connect(const struct cairn_options *options, const char *local_credential,
			struct cairn **ret)
{
	int rc = direct_connect(options, local_credential, ret);
	const char *endpoints = endpoint_list_or_default(options->endpoints);

	if ((rc != -ENOENT && rc != -EAGAIN) || !endpoints)
		return rc;
	const struct known_nodes *k = known_nodes_of(endpoints);
	char list[NODES_MAX * sizeof(",255.255.255.255:65535")];
	struct cairn_options numeric = *options;
	struct client_peer p;
	size_t used = 0;

	for (uint8_t node = 0; k && node < NODES_MAX; node++)
		if (known_nodes_get(k, node, &p) && p.ip != 0)
			used += (size_t)snprintf(list + used, sizeof(list) - used,
						 ",%u.%u.%u.%u:%u", p.ip >> 24, p.ip >> 16 & 0xff,
						 p.ip >> 8 & 0xff, p.ip & 0xff, p.port);
	if (used == 0)
		return rc;
	numeric.endpoints = list + 1;
	numeric.preferred_server = 0;
	rc = direct_connect(&numeric, local_credential, ret);
	if (rc == 0)
		client_core_assume_cluster((*ret)->core, k->cluster);
	return rc;
}
