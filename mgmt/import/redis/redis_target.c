/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/import/redis/redis_target.h"

#include "mgmt/kv/kv_signal.h"
#include "replication/core/time_units.h"

#define WRITE_ATTEMPTS	    3
#define COPY_TOLERANCE_MS   1000
#define VERIFY_TOLERANCE_MS 2000
#define PERMILLE	    1000

int64_t redis_target_tolerance_ms(const struct redis_target *t, int64_t expires_ms)
{
	/* The nodes' allowance for clock drift is proportional to the TTL. */
	return VERIFY_TOLERANCE_MS + max_i64(expires_ms - t->started_ms, 0) * 3 / PERMILLE;
}

static void fill_record(const struct redis_target *t, const struct redis_entry *e,
			struct kv_record *r)
{
	uint8_t name_buf[LAYOUT_NAME_BYTES];
	struct buffer buf = { 0 };
	struct text name = redis_entry_name(e, name_buf), value = redis_entry_encode(e, &buf);

	/* For a read, a large value only reserves a buffer of the expected size. */
	if (t->pipe.kind == CAIRN_GET && value.bytes <= CAIRN_VALUE_BYTES_MAX)
		value.bytes = 0;
	bool allocated = kv_record_set(r, (uint64_t)(e - t->entries),
				       (struct cairn_bytes) { name.data, name.bytes },
				       (struct cairn_bytes) { value.data, value.bytes });

	must(allocated);
	buffer_free(&buf);
	if (t->pipe.kind == CAIRN_GET)
		return;
	r->expected = e->version;
	/* A key that has just expired must still replace an older value. */
	if (e->expires_ms != 0)
		r->ttl_ns = (uint64_t)max_i64(e->expires_ms - e->requested_ms, 1) * NSEC_PER_MSEC;
}

static bool next_record(void *user, struct kv_record *r)
{
	struct redis_target *t = user;
	enum redis_status wanted = t->pipe.kind == CAIRN_GET ? REDIS_PENDING : REDIS_DIFFERENT;

	while (t->next < t->count) {
		struct redis_entry *e = &t->entries[t->next++];

		if (e->status != wanted)
			continue;
		e->requested_ms = redis_entry_now_ms();
		fill_record(t, e, r);
		return true;
	}
	return false;
}

static bool read_done(void *user, const struct kv_record *r, const struct cairn_result *result)
{
	struct redis_target *t = user;
	struct redis_entry *e = &t->entries[r->line];
	struct cairn_bytes value = kv_record_value(r, result);

	if (result->status != CAIRN_OK && result->status != CAIRN_NOT_FOUND) {
		t->failure = result->status;
		return false;
	}
	struct redis_stored stored = { .exists = result->status == CAIRN_OK,
				       .value = { value.data, value.bytes },
				       .ttl_ms =
					       (result->number + NSEC_PER_MSEC - 1) / NSEC_PER_MSEC,
				       .now_ms = redis_entry_now_ms() };
	int64_t tolerance_ms =
		t->verifying ? redis_target_tolerance_ms(t, e->expires_ms) : COPY_TOLERANCE_MS;
	const char *difference = redis_entry_difference(e, &stored, tolerance_ms);
	/* A key may expire up to 0.1% early in the cluster. */
	int64_t early_ms =
		t->verifying ? (stored.now_ms - t->started_ms) / PERMILLE + COPY_TOLERANCE_MS : 0;

	e->version = stored.exists ? result->version : (struct cairn_version) { 0 };
	if (!stored.exists && e->expires_ms != 0 && e->expires_ms <= stored.now_ms + early_ms)
		e->status = REDIS_GONE;
	else if (difference)
		redis_entry_mark(e, REDIS_DIFFERENT, "%s", difference);
	else
		e->status = REDIS_SAME;
	return true;
}

static bool write_done(void *user, const struct kv_record *r, const struct cairn_result *result)
{
	struct redis_target *t = user;
	struct redis_entry *e = &t->entries[r->line];

	if (result->status == CAIRN_OK) {
		/* A TTL starts when the write is executed, so check it after a slow write. */
		bool slow = redis_entry_now_ms() - e->requested_ms > COPY_TOLERANCE_MS;

		e->written = true;
		e->status = e->expires_ms != 0 && slow ? REDIS_PENDING : REDIS_SAME;
	} else if (result->status == CAIRN_CONFLICT) { /* possibly with its own earlier attempt */
		e->written = true;
		e->status = REDIS_PENDING;
	} else if (result->status == CAIRN_TOO_LARGE) {
		redis_entry_mark(
			e, REDIS_TOO_LARGE,
			"the value (%u bytes) is too large for this cluster's store or log",
			r->value_bytes);
	} else {
		bool unknown = result->status == CAIRN_UNKNOWN || result->status == CAIRN_EVICTED;

		redis_entry_mark(e, unknown ? REDIS_UNKNOWN : REDIS_FAILED, "%s",
				 cairn_status_name(result->status));
		/* With Raft, writes in flight can time out when the cluster becomes full. */
		if (t->failure != CAIRN_NO_SPACE)
			t->failure = result->status;
	}
	return t->failure == CAIRN_OK;
}

bool redis_target_run(struct redis_target *t, enum cairn_kind kind)
{
	t->pipe.kind = kind;
	int rc = kv_pipe_run(&t->pipe);

	if (!t->rc) /* a callback may have set it */
		t->rc = rc;
	if (t->pipe.gave_up_ns && t->failure == CAIRN_OK)
		t->failure = CAIRN_NOT_SERVING;
	return !t->rc && t->failure == CAIRN_OK && !kv_signal_caught();
}

static bool run(struct redis_target *t, enum cairn_kind kind, struct redis_entry *entries,
		size_t count)
{
	enum redis_status wanted = kind == CAIRN_GET ? REDIS_PENDING : REDIS_DIFFERENT;

	t->entries = entries;
	t->count = count;
	t->next = 0;
	while (t->next < count && entries[t->next].status != wanted)
		t->next++;
	t->pipe.user = t;
	t->pipe.next = next_record;
	t->pipe.done = kind == CAIRN_GET ? read_done : write_done;
	return t->next == count || redis_target_run(t, kind);
}

/* If a key still conflicts after the last attempt, the verification pass reports it. */
bool redis_target_copy(struct redis_target *t, struct redis_entry *entries, size_t count)
{
	t->verifying = false;
	for (int i = 0; i < WRITE_ATTEMPTS; i++)
		if (!run(t, CAIRN_GET, entries, count) || !run(t, CAIRN_CAS, entries, count))
			return false;
	return true;
}

bool redis_target_verify(struct redis_target *t, struct redis_entry *entries, size_t count)
{
	t->verifying = true;
	return run(t, CAIRN_GET, entries, count);
}
