/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Lets the requests of clients before 0.2.0 wait for an unlock. Those clients give up after five
 * refusals, which is too few for a key that transactions lock continuously.
 *
 * A read waits at its node, and is served right after the unlock is applied. An update waits in the
 * leader's table of undecided entries (delete.c), and is appended right after the unlock. That
 * takes a search of the log, so it is done only for keys whose lock has recently refused an update.
 * Safety depends on none of this, because locks are checked when a request is applied.
 */
#include "replication/raft_shard/lock_wait.h"
#include "replication/core/crc.h"
#include "replication/raft_shard/raft_shard_priv.h"

#define CONTENDED_NS 10000000000ull

static uint64_t *contended_until(struct raft_shard *rs, const uint8_t *key, uint32_t bytes)
{
	return &rs->key_contended_ns[crc32c(key, bytes) % ARRAY_LEN(rs->key_contended_ns)];
}

static bool is_old_client(struct replica *r, const struct pending_request *k)
{
	const struct session *s = session_find(&r->sessions, k->session);

	return s && !release_supports(s->release, FEATURE_TRANSACTIONS);
}

bool lock_wait_start(struct replica *r, struct pending_request *k)
{
	if (!k->waits && r->locks.wait_slots != 0 && is_old_client(r, k)) {
		k->waits = true;
		r->locks.wait_slots--;
	}
	return k->waits;
}

void lock_wait_on_refusal(struct replica *r, const struct command *c)
{
	struct raft_shard *rs = raft_shard_of(r);
	const struct pending_request *k =
		pending_find(rs, c->request_id.client, c->request_id.request, false);

	if (k && is_old_client(r, k)) {
		rs->contended_ns = r->now_ns + CONTENDED_NS;
		*contended_until(rs, c->key, c->key_bytes) = rs->contended_ns;
	}
}

bool lock_wait_is_contended(struct replica *r, const struct wire_message *m)
{
	return r->now_ns < *contended_until(raft_shard_of(r), m->key, m->key_bytes) &&
	       !lock_is_step(m);
}

bool lock_wait_is_locked(const struct raft_shard *rs, const struct entry *e,
			 const struct command *update)
{
	uint64_t holder = e ? value_lock(value_of_entry(e)).holder & LOCK_NONCE_MASK : 0;

	for (uint64_t index = rs->applied + 1; index <= raft_last(rs->raft); index++) {
		struct raft_entry entry;
		struct command c;

		raft_peek(rs->raft, index, &entry);
		if (entry.kind != RAFT_ENTRY_DATA ||
		    !shard_apply_decode(entry.data, entry.bytes, &c) ||
		    !command_has_key(&c, update->key, update->key_bytes))
			continue;
		struct wire_message m = shard_apply_update(&c);
		struct edit edit = edit_of(&m);
		uint64_t id = (uint64_t)edit.number & LOCK_NONCE_MASK;

		if (holder == 0 && edit_locks(&edit))
			holder = id;
		else if (holder == id && edit.guard == EDIT_IF_HOLDER)
			holder = 0;
		else
			continue;
		raft_verify_entry(rs->raft, &entry);
	}
	return holder != 0;
}
