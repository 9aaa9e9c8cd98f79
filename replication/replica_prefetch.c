/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/replica_prefetch.h"

#include "replication/core/wire/list.h"
#include "replication/hermes/hermes_priv.h"
#include "replication/membership/membership.h"

static inline __attribute__((always_inline)) void prefetch_outcome(const struct replica *r,
								   uint32_t link)
{
	uintptr_t end = (uintptr_t)r->sessions.outcomes + link * sizeof(struct session_outcome);

	if ((int32_t)link <= 0)
		return;
	__builtin_prefetch((const void *)(end - sizeof(struct session_outcome)));
	__builtin_prefetch((const void *)(end - 1));
}

void replica_prefetch_update(const struct replica *r, const struct entry *e)
{
	if (r->config.engine == ENGINE_HERMES)
		prefetch_outcome(r, e->outcome);
}

/* A commit reads the op, its outcome, its entry and the key, which have aged during the write. */
void replica_prefetch_acks(const struct replica *r, struct wire_message acks)
{
	const struct op *ops[1 + LIST_BYTES_MAX / LIST_ACK_BYTES];
	uint32_t count = 0, committing = 0;

	if (r->config.engine != ENGINE_HERMES)
		return;
	do {
		if ((acks.id & WIRE_OP_NONE) >= r->config.ops_max)
			continue;
		ops[count] = &hermes_of(r)->ops[acks.id & WIRE_OP_NONE];
		op_prefetch(ops[count++]);
	} while (list_next(&acks));
	for (uint32_t i = 0; i < count; i++) {
		uint32_t missing = replica_others(r) & ~ops[i]->acks;

		if (!ops[i]->entry || (missing & (missing - 1)) != 0)
			continue;
		__builtin_prefetch(ops[i]->entry);
		prefetch_outcome(r, ops[i]->link);
		ops[committing++] = ops[i];
	}
	for (uint32_t i = 0; i < committing; i++)
		__builtin_prefetch(ops[i]->entry->blob);
}
