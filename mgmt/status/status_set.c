/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/status/status_set.h"

#include <stdlib.h>

/* Returns 0 if the node knows nothing about a cluster. */
static uint64_t weight(const struct node_status *status)
{
	if (!status || status->cluster.revision == 0)
		return 0;
	bool is_leader = status->cluster.leader == status->node.id;

	return (uint64_t)status->cluster.has_quorum << 62 | status->cluster.revision << 1 |
	       is_leader;
}

struct status_set *status_set_new(void)
{
	struct status_set *set = calloc(1, sizeof(*set));

	must(set != NULL);
	set->node = calloc(1, sizeof(const struct node_status *));
	must(set->node != NULL);
	return set;
}

void status_set_add(struct status_set *set, const struct node_status *status)
{
	must(status != NULL);
	set->node = reallocarray(set->node, set->count + 2, sizeof(const struct node_status *));
	must(set->node != NULL);
	set->node[set->count++] = node_status_ref(status);
	set->node[set->count] = NULL;
	set->answered += !status->unreachable_reason;
	if (weight(status) > weight(set->best))
		set->best = status;
}

struct status_set *status_set_parse(const json_t *responses)
{
	struct status_set *set = status_set_new();

	for (size_t i = 0; i < json_array_size(responses); i++) {
		const struct node_status *status = node_status_parse(json_array_get(responses, i));

		status_set_add(set, status);
		node_status_unref(status);
	}
	return set;
}

struct status_set *status_set_of(const struct node_status *status)
{
	struct status_set *set = status_set_new();

	status_set_add(set, status);
	return set;
}

void status_set_free(const struct status_set *set)
{
	if (!set)
		return;
	STATUS_SET_FOREACH (status, set)
		node_status_unref(status);
	free(set->node);
	free((struct status_set *)set);
}

json_t *status_set_json(const struct status_set *set)
{
	json_t *responses = json_array();

	STATUS_SET_FOREACH (status, set)
		json_array_append(responses, status->json);
	return responses;
}
