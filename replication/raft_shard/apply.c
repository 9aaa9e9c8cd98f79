/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Log entries of the raft engine: their bytes, and what each does to its key and to its client's
 * session. Everything that is decided here must come out the same at every replica: it may rest on
 * the entry, its index, the key's entry and the replicated session table, and on nothing else.
 */
#include "replication/core/number.h"
#include "replication/core/value_meta.h"
#include "replication/raft_shard/raft_shard_priv.h"

_Static_assert(WIRE_CASV - WIRE_GET < 16, "a type is four bits");

/* ---- bytes ----------------------------------------------------------------------------------- */

uint32_t shard_apply_encode(uint8_t *out, const struct command *c)
{
	uint64_t type = (uint64_t)(c->type - WIRE_GET);

	store_u64(out, type | (uint64_t)c->flags << 4 | c->expected << 8);
	store_u64(out + 8, c->request_id.client);
	store_u64(out + 16, c->request_id.request);
	store_u32(out + 24, c->seen);
	store_u16(out + 28, c->key_bytes);
	store_u16(out + 30, c->back);
	memcpy(out + RAFT_SHARD_HEAD_BYTES, c->key, c->key_bytes);
	if (c->value_bytes)
		memcpy(out + RAFT_SHARD_HEAD_BYTES + c->key_bytes, c->value, c->value_bytes);
	return RAFT_SHARD_HEAD_BYTES + c->key_bytes + c->value_bytes;
}

static bool lengths_ok(const struct command *c)
{
	if (c->key_bytes < 1 || c->key_bytes > KEY_BYTES_MAX || c->value_bytes > VALUE_BYTES_MAX)
		return false;
	if (c->type == WIRE_DEL)
		return c->value_bytes == 0;
	if (c->type == WIRE_INCR)
		return c->value_bytes == 8;
	return c->type != WIRE_CASV || c->expected <= c->value_bytes;
}

/* skipped: bytes of the value that are only compared. */
static uint16_t skipped(const struct command *c)
{
	return c->type == WIRE_CASV ? (uint16_t)c->expected : 0;
}

static bool meta_ok(const struct command *c)
{
	if (!(c->flags & RAFT_SHARD_META))
		return true;
	return c->type != WIRE_DEL && c->type != WIRE_INCR &&
	       value_meta_ok(c->value + skipped(c), c->value_bytes - skipped(c));
}

bool shard_apply_decode(const uint8_t *data, uint32_t bytes, struct command *ret_command)
{
	struct command *c = ret_command;
	uint64_t word;

	if (bytes < RAFT_SHARD_HEAD_BYTES || bytes > RAFT_ENTRY_BYTES_MAX)
		return false;
	word = load_u64(data);
	*c = (struct command) {
		.type = (enum wire_type)(WIRE_GET + (word & 0xf)),
		.flags = word >> 4 & 0xf,
		.expected = word >> 8,
		.request_id = { load_u64(data + 8), load_u64(data + 16) },
		.seen = load_u32(data + 24),
		.key_bytes = load_u16(data + 28),
		.back = load_u16(data + 30),
	};
	if (c->type <= WIRE_GET || c->type > WIRE_CASV ||
	    (c->flags & ~(RAFT_SHARD_OLD | RAFT_SHARD_BELOW | RAFT_SHARD_META)))
		return false;
	if (c->key_bytes > bytes - RAFT_SHARD_HEAD_BYTES || !c->request_id.client ||
	    !c->request_id.request)
		return false;
	c->value_bytes = (uint16_t)(bytes - RAFT_SHARD_HEAD_BYTES - c->key_bytes);
	if (!lengths_ok(c))
		return false;
	c->key = data + RAFT_SHARD_HEAD_BYTES;
	c->value = c->key + c->key_bytes;
	if (!meta_ok(c))
		return false;
	return true;
}

/* ---- sessions -------------------------------------------------------------------------------- */

/* seen_of: the index whose low half the command carries: at most 2^32 entries before its own. */
static uint64_t seen_of(const struct command *c, uint64_t index)
{
	return index - (uint32_t)((uint32_t)index - c->seen);
}

struct session_outcome *shard_apply_outcome(struct raft_shard *rs, struct request_id request_id,
					    bool *ret_old)
{
	struct session *s = session_of(&rs->sessions, request_id.client);
	struct session_outcome *o =
		s ? session_outcome_of(&rs->sessions, s, request_id.request) : NULL;

	*ret_old = o && o->request > request_id.request;
	return o && o->request == request_id.request && o->fate != OUTCOME_NONE ? o : NULL;
}

/* slot_for: where session_open will put a new session. */
static uint32_t slot_for(const struct session_table *t)
{
	uint32_t oldest = 0;

	for (uint32_t i = 0; i < t->count; i++) {
		if (t->list[i].client == 0)
			return i;
		if (t->list[i].used_ns < t->list[oldest].used_ns)
			oldest = i;
	}
	return oldest;
}

/* keep_here: what a session that makes room knew stays known at this node (r->sessions). */
static void keep_here(struct replica *r, const struct session *victim)
{
	for (uint32_t i = 0; i < raft_shard_of(r)->sessions.window; i++)
		if (victim->window[i].request != 0 && victim->window[i].fate != OUTCOME_NONE)
			session_keep(&r->sessions, victim->client, &victim->window[i], r->now_ns);
}

/*
 * make_session: of a client that has none. The least recently used one makes room: by the log, so
 * the same everywhere.
 */
static struct session *make_session(struct replica *r, const struct command *c, uint64_t index)
{
	struct raft_shard *rs = raft_shard_of(r);
	uint32_t slot = slot_for(&rs->sessions);
	uint64_t victim = rs->sessions.list[slot].client;
	uint64_t first = c->request_id.request - (c->back < c->request_id.request ? c->back : 0);
	struct session *s;
	bool evicted;

	snapshot_send_touch(rs, slot);
	if (victim != 0) {
		keep_here(r, &rs->sessions.list[slot]);
		rs->dropped = max_u64(rs->dropped, rs->sessions.list[slot].used_ns);
		r->counters.sessions_evicted++;
	}
	s = session_open(&rs->sessions, c->request_id.client, first, index, &evicted);
	must(s && (uint32_t)(s - rs->sessions.list) == slot && evicted == (victim != 0));
	s->id = index;
	if (rs->started)
		effects_note_session(rs, index, s, victim != 0);
	return s;
}

static bool table_full(const struct session_table *t)
{
	return t->list[slot_for(t)].client != 0;
}

enum verdict {
	VERDICT_RUN,	   /* first time; *ret_outcome: where its outcome goes */
	VERDICT_KNOWN,	   /* *ret_outcome is what became of it */
	VERDICT_FORGOTTEN, /* may have been executed and forgotten: never again */
};

/*
 * judge: has this request been here before? The table remembers all that was executed for a client
 * since its session was made. Whoever asked for the entry had no answer to it as of `seen`, and
 * knew a session with the client from after whatever was dropped of it by then, and the first
 * request not used at that time. So what was executed and forgotten was executed after `seen`, by
 * a session used after it; if none that was used since has had to make room, a client without a
 * session has executed nothing from that first one on. (Whether one has made room since is not the
 * question: with a full table every new client makes one, and a node a step behind the leader
 * would answer its own new clients EVICTED.) It rests on two things beside: the node asked knows
 * whether it has applied the request before, for longer than this table (request.c, fresh), or says
 * that it does not, OLD; and that is refused by a session that has a floor, which may be from
 * before.
 */
static enum verdict judge(struct replica *r, const struct command *c, uint64_t index,
			  struct session_outcome **ret_outcome)
{
	struct raft_shard *rs = raft_shard_of(r);
	struct session_table *t = &rs->sessions;
	struct session *s = session_of(t, c->request_id.client);
	uint64_t request = c->request_id.request;
	uint64_t seen = seen_of(c, index);
	bool since_then = s && s->id <= seen;
	struct session_outcome *o;

	*ret_outcome = NULL;
	if (s) {
		snapshot_send_touch(rs, (uint32_t)(s - t->list));
		s->used_ns = index;
		o = *ret_outcome = session_outcome_of(t, s, request);
		if (o->request == request && o->fate != OUTCOME_NONE)
			return VERDICT_KNOWN;
		if (o->request > request)
			return VERDICT_FORGOTTEN;
	}
	if (!since_then && rs->dropped > seen)
		return VERDICT_FORGOTTEN;
	if (!s) {
		if ((c->flags & RAFT_SHARD_BELOW) && (!t->complete || table_full(t)))
			return VERDICT_FORGOTTEN;
		s = make_session(r, c, index);
		*ret_outcome = session_outcome_of(t, s, request);
	}
	if (request < s->floor || (s->floor != 0 && (c->flags & RAFT_SHARD_OLD)))
		return VERDICT_FORGOTTEN;
	return VERDICT_RUN;
}

bool shard_apply_result(const struct session_outcome *o, struct wire_message *ret_result)
{
	struct wire_message m = { .type = WIRE_RESULT, .id = o->request, .ts = o->ts };

	m.status = o->fate == OUTCOME_DONE ? o->status : STATUS_UNKNOWN;
	if (o->fate == OUTCOME_DONE && o->has_number) {
		m.value = (const uint8_t *)&o->number;
		m.value_bytes = sizeof(o->number);
	}
	*ret_result = m;
	return o->fate == OUTCOME_DONE;
}

/* ---- keys ------------------------------------------------------------------------------------ */

static void set(struct entry *e, const uint8_t *value, uint16_t bytes, uint8_t flags,
		uint64_t index)
{
	must((uint32_t)e->key_bytes + bytes <= e->blob_capacity);
	if (bytes)
		memcpy(e->blob + e->key_bytes, value, bytes);
	e->value_bytes = bytes;
	e->flags = flags;
	e->version = index;
	e->writer = RAFT_SHARD_WRITER;
	e->persist_seq = 0;
	e->base = 0;
	e->outcome = 0;
}

/* write: the value of a PUT, CAS or CASV. */
static void write(struct entry *e, const struct command *c, uint64_t index)
{
	uint16_t skip = skipped(c);

	set(e, c->value + skip, (uint16_t)(c->value_bytes - skip),
	    c->flags & RAFT_SHARD_META ? ENTRY_META : 0, index);
}

static bool matches(const struct entry *e, const struct command *c)
{
	if (c->type == WIRE_CASV)
		return entry_exists(e) && !(e->flags & ENTRY_META) &&
		       e->value_bytes == c->expected &&
		       memcmp(entry_value(e), c->value, e->value_bytes) == 0;
	return entry_exists(e) ? e->version == c->expected : c->expected == 0;
}

bool shard_apply_may_change(const struct entry *e, const struct command *c)
{
	if (c->type == WIRE_DEL)
		return e && entry_exists(e);
	if (c->type == WIRE_PUT || c->type == WIRE_INCR)
		return true;
	return e ? matches(e, c) : c->type == WIRE_CAS && c->expected == 0;
}

static enum status increment(struct entry *e, const struct command *c, uint64_t index,
			     struct session_outcome *o)
{
	uint8_t text[INCR_BYTES_MAX];
	int64_t number = 0;

	if (entry_exists(e) && !number_parse(entry_value(e), e->value_bytes, &number))
		return STATUS_NOT_A_NUMBER;
	if (__builtin_add_overflow(number, (int64_t)load_u64(c->value), &number))
		return STATUS_OVERFLOW;
	set(e, text, number_print(text, number), 0, index);
	o->has_number = true;
	o->number = number;
	return STATUS_OK;
}

void shard_apply_known(struct entry *e, const struct command *c, uint64_t index, int64_t number)
{
	uint8_t text[INCR_BYTES_MAX];

	if (!e || e->version >= index)
		return; /* it came by copy, or was written again since */
	if (c->type == WIRE_DEL)
		set(e, NULL, 0, ENTRY_TOMBSTONE, index);
	else if (c->type == WIRE_INCR)
		set(e, text, number_print(text, number), 0, index);
	else
		write(e, c, index);
}

/* run: the command, at its place in the log. e is NULL for want of an entry (DEL). */
static enum status run(struct entry *e, const struct command *c, uint64_t index,
		       struct session_outcome *o)
{
	enum status status = STATUS_OK;

	if (c->type == WIRE_DEL && (!e || !entry_exists(e)))
		status = STATUS_NOT_FOUND;
	else if (c->type == WIRE_DEL)
		set(e, NULL, 0, ENTRY_TOMBSTONE, index);
	else if (c->type == WIRE_INCR)
		status = increment(e, c, index, o);
	else if (c->type != WIRE_PUT && !matches(e, c))
		status = STATUS_CONFLICT;
	else
		write(e, c, index);
	/* Of an absent key no version is told: a tombstone is not there at every replica. */
	if (e && (status == STATUS_OK || entry_exists(e)))
		o->ts = entry_ts(e);
	return status;
}

/*
 * skip: the key came by copy and holds this update already, or a later one. What the command
 * answered is known if it was the last one to change the key; else nobody here can tell, and a
 * client that asks this node is told so. That it was executed stands either way.
 */
static void skip(const struct entry *e, const struct command *c, uint64_t index,
		 struct session_outcome *o)
{
	bool known = e->version == index;

	if (known && c->type == WIRE_INCR)
		known = number_parse(entry_value(e), e->value_bytes, &o->number);
	o->has_number = known && c->type == WIRE_INCR;
	o->fate = known ? OUTCOME_DONE : OUTCOME_UNSURE;
	o->status = STATUS_OK;
	o->ts = entry_ts(e);
}

static void fail(struct replica *r)
{
	r->failed = true;
}

/* apply: the entry behind `applied`. False: there is no room for its key: this node must stop. */
static bool apply(struct replica *r, const struct command *c, struct entry *e, struct actions *a)
{
	struct raft_shard *rs = raft_shard_of(r);
	uint64_t index = rs->applied + 1;
	struct session_outcome *o;
	enum verdict verdict;

	if (rs->replay.first != 0) {
		if (!e && effects_replay_writes(rs, index))
			return false;
		effects_replay(r, c, e, index);
		return true;
	}
	if (!e && c->type != WIRE_DEL)
		return false;
	verdict = judge(r, c, index, &o);
	if (verdict == VERDICT_RUN) {
		*o = (struct session_outcome) { .request = c->request_id.request,
						.key = index,
						.fate = OUTCOME_DONE };
		if (e && e->version >= index)
			skip(e, c, index, o);
		else
			o->status = (uint8_t)run(e, c, index, o);
		r->counters.commits++;
		r->counters.conflicts += o->status == STATUS_CONFLICT;
		if (rs->started)
			effects_note_outcome(rs, index, o);
	} else if (rs->started) {
		effects_note_judged(rs, index, verdict == VERDICT_FORGOTTEN);
	}
	r->counters.duplicate_requests += verdict == VERDICT_KNOWN;
	if (verdict == VERDICT_FORGOTTEN) {
		struct session *s = session_of(&rs->sessions, c->request_id.client);

		o = NULL;
		r->counters.evicted_requests++;
		if (s)
			session_forget(&rs->sessions, s, c->request_id.request);
	}
	shard_request_answer(r, c->request_id, o, a);
	return true;
}

/* ---- in order -------------------------------------------------------------------------------- */

void shard_apply_advance(struct raft_shard *rs, uint64_t index, uint32_t bytes)
{
	must(index == rs->applied + 1);
	rs->applied = index;
	rs->size += bytes;
	rs->size_to[index & (rs->entries_max - 1)] = rs->size;
	/* With every tick the log in memory is shortened. Under load it would be full before. */
	rs->more |= (index & (rs->entries_max / LOG_LOOKS - 1)) == 0;
}

static uint32_t room_wanted(const struct command *c)
{
	return c->type == WIRE_INCR ? INCR_BYTES_MAX : (uint32_t)(c->value_bytes - skipped(c));
}

/* needs_entry: to be made if there is none. */
static bool needs_entry(const struct raft_shard *rs, const struct command *c, uint64_t index)
{
	return rs->replay.first != 0 ? effects_replay_writes(rs, index) : c->type != WIRE_DEL;
}

/* next_entry: of the log, up to limit, with a command; what has none is done. */
static bool next_entry(struct replica *r, uint64_t limit)
{
	struct raft_shard *rs = raft_shard_of(r);
	struct command *c = &rs->command;

	while (rs->applied < limit) {
		struct raft_entry re;

		raft_entry(rs->raft, rs->applied + 1, &re);
		/* A witness that leaves may still be sent data: it has no place for them. */
		if (re.kind == RAFT_ENTRY_DATA && !(re.flags & RAFT_STRIPPED) &&
		    !r->config.witness && shard_apply_decode(re.data, re.bytes, c)) {
			rs->wanted = (struct wire_message) {
				.type = needs_entry(rs, c, re.index) ? WIRE_PUT : WIRE_GET,
				.id = re.index,
				.key = c->key,
				.key_bytes = c->key_bytes,
				.value_bytes = (uint16_t)room_wanted(c),
			};
			return true;
		}
		shard_apply_advance(rs, re.index, re.bytes);
	}
	return false;
}

/* next_read: the next one that may be served. */
static bool next_read(struct replica *r)
{
	struct raft_shard *rs = raft_shard_of(r);
	const struct pending_request *k = shard_read_ready(r);

	if (!k)
		return false;
	rs->wanted = (struct wire_message) { .type = WIRE_GET,
					     .key = pending_data(rs, k),
					     .key_bytes = k->bytes };
	return true;
}

bool shard_apply_wanted(struct replica *r)
{
	struct raft_shard *rs = raft_shard_of(r);
	uint64_t limit = rs->recovering ? rs->recover_to : raft_commit(rs->raft);
	/* What is being written again tells of what had been applied before. */
	bool held = rs->log_held;

	rs->wants = rs->deciding_delete = false;
	if (rs->is_void || r->failed)
		return false;
	if (rs->applied < limit) {
		if (rs->applied < raft_base(rs->raft))
			return false;
		rs->wants = !held && next_entry(r, limit);
	}
	if (rs->wants || rs->recovering)
		return rs->wants;
	if (rs->deletes_count != 0 && !held)
		rs->deciding_delete = shard_delete_wanted(rs, &rs->wanted);
	rs->wants = rs->deciding_delete || (rs->reads_ready.first != OP_NONE && next_read(r));
	return rs->wants;
}

void shard_apply_entry(struct replica *r, struct entry *e, struct actions *a)
{
	struct raft_shard *rs = raft_shard_of(r);
	const struct command *c = &rs->command;

	if (!rs->wants)
		return;
	if (rs->deciding_delete) {
		shard_delete_decide(r, e, a);
		return;
	}
	if (rs->wanted.id == 0) {
		shard_read_serve(r, e, a);
		return;
	}
	if (!apply(r, c, e, a)) {
		fail(r);
		return;
	}
	shard_apply_advance(rs, rs->wanted.id,
			    RAFT_SHARD_HEAD_BYTES + (uint32_t)c->key_bytes + c->value_bytes);
	if (rs->started && effects_due(rs))
		effects_tell(r, a);
}
