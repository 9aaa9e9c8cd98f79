/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/core/session/session.h"

#include "replication/core/session/session_id.h"

#define LOOKS	      64u	   /* sessions of a large table, one of which makes room */
#define WINDOWS_SHARE 128u	   /* so many sessions of it share one window */
#define WIDE_IDLE_NS  100000000ull /* whose window another session may get */
#define HURRY_NS      20000000ull  /* OWN_PLACES updates in less: a window is of use */

/* ---- memory and the index by client ---------------------------------------------------------- */

static uint32_t index_slots(uint32_t count)
{
	uint32_t slots = 4;

	while (slots < 2 * count)
		slots *= 2;
	return slots;
}

static bool is_large(uint32_t count)
{
	return count > SESSIONS_MAX;
}

static uint32_t windows(uint32_t count)
{
	return is_large(count) ? count / WINDOWS_SHARE : 0;
}

static uint64_t outcomes(uint32_t count, uint32_t window)
{
	return (uint64_t)count * (is_large(count) ? OWN_PLACES : window) +
	       (uint64_t)windows(count) * window;
}

uint64_t session_table_size(uint32_t count, uint32_t window)
{
	return outcomes(count, window) * sizeof(struct session_outcome) +
	       (uint64_t)count * sizeof(struct session) +
	       round_up((index_slots(count) + windows(count)) * sizeof(uint16_t), 8);
}

/* A large table does not touch a slot until a client needs it. */
static struct session *init_slot(struct session_table *t, uint32_t slot)
{
	t->list[slot] = (struct session) { .window = t->outcomes + ((size_t)slot << t->own_shift) };
	return &t->list[slot];
}

void session_table_init(struct session_table *t, void *mem, uint32_t count, uint32_t window,
			uint64_t seed)
{
	uint32_t window_shift = (uint32_t)__builtin_ctz(window | 1u << 31);
	uint32_t own_shift = is_large(count) ? OWN_SHIFT : window_shift;

	must(count >= 1 && count <= CLIENTS_MAX);
	must(window >= 4 && window <= SESSION_WINDOW && (window & (window - 1)) == 0);
	*t = (struct session_table) {
		.seed = seed,
		.count = count,
		.window = window,
		.window_shift = window_shift,
		.own_shift = own_shift,
		.own_mask = (1u << own_shift) - 1,
		.wides = windows(count),
		.wide_at = count << own_shift,
		.index_mask = index_slots(count) - 1,
		.outcomes = mem,
		.filled = is_large(count) ? 0 : count,
		.told_max = UINT64_MAX,
	};
	t->list = (struct session *)(void *)(t->outcomes + outcomes(count, window));
	t->index = (uint16_t *)(void *)(t->list + count);
	t->wide_owner = t->index + index_slots(count);
	memset(t->wide_owner, 0, t->wides * sizeof(*t->wide_owner));
	for (uint32_t i = 0; i < t->filled; i++)
		init_slot(t, i);
	session_table_clear(t, true);
}

static struct session_outcome *wide_window(const struct session_table *t, uint32_t wide)
{
	return t->outcomes + t->wide_at + ((size_t)wide << t->window_shift);
}

/* clear_places: links may still lead there. */
static void clear_places(struct session_table *t, struct session *s)
{
	memset(s->window, 0, sizeof(*s->window) << t->own_shift);
	if (s->wide == 0)
		return;
	memset(wide_window(t, s->wide - 1u), 0, sizeof(*s->window) << t->window_shift);
	t->wide_owner[s->wide - 1] = 0;
	t->wides_used--;
	s->wide = 0;
}

void session_table_clear(struct session_table *t, bool complete)
{
	t->complete = complete;
	t->dropped = 0;
	t->lossy = t->whole = false;
	t->telling = NULL;
	t->stray_ns = t->strayed_ns = 0;
	t->strays = 0;
	memset(t->stray, 0, sizeof(t->stray));
	memset(t->index, 0, (t->index_mask + 1) * sizeof(*t->index));
	for (uint32_t i = 0; i < t->filled; i++) {
		if (t->list[i].client != 0)
			clear_places(t, &t->list[i]);
		t->list[i] = (struct session) { .window = t->list[i].window };
	}
	t->filled = is_large(t->count) ? 0 : t->count;
}

static uint32_t index_home(const struct session_table *t, uint64_t client)
{
	return (uint32_t)(client * 0x9e3779b97f4a7c15ull >> 32) & t->index_mask;
}

struct session *session_of(const struct session_table *t, uint64_t client)
{
	for (uint32_t i = index_home(t, client);; i = (i + 1) & t->index_mask) {
		struct session *s;

		if (t->index[i] == 0)
			return NULL;
		s = &t->list[t->index[i] - 1];
		if (s->client == client)
			return s;
	}
}

static void index_add(struct session_table *t, const struct session *s)
{
	uint32_t i = index_home(t, s->client);

	while (t->index[i] != 0)
		i = (i + 1) & t->index_mask;
	t->index[i] = (uint16_t)(s - t->list + 1);
}

/* index_remove: closes the gap, so that no probe stops early. */
static void index_remove(struct session_table *t, const struct session *s)
{
	uint32_t gap = index_home(t, s->client);

	while (t->index[gap] != (uint16_t)(s - t->list + 1))
		gap = (gap + 1) & t->index_mask;
	for (uint32_t i = (gap + 1) & t->index_mask; t->index[i] != 0;
	     i = (i + 1) & t->index_mask) {
		uint32_t home = index_home(t, t->list[t->index[i] - 1].client);

		if (((i - home) & t->index_mask) < ((i - gap) & t->index_mask))
			continue; /* it may not move in front of its home */
		t->index[gap] = t->index[i];
		gap = i;
	}
	t->index[gap] = 0;
}

/* ---- sessions -------------------------------------------------------------------------------- */

/* note_time: while a node reads its log there is none yet. */
static void note_time(struct session_table *t, uint64_t now_ns)
{
	if (now_ns == 0)
		return;
	session_began(t, now_ns);
	t->newest_ns = now_ns;
}

/* session_use: without a time, order is enough to choose whom to forget. */
void session_use(struct session_table *t, struct session *s, uint64_t now_ns)
{
	note_time(t, now_ns);
	s->used_ns = now_ns != 0 ? now_ns : ++t->ticks;
}

/* older_of: that has a place, runs nothing, and was used longer ago. */
static struct session *older_of(struct session *s, struct session *victim)
{
	return s->running == 0 && (!victim || s->used_ns < victim->used_ns) ? s : victim;
}

/* room_in_large: to look at all of them would take too long. */
static struct session *room_in_large(struct session_table *t)
{
	struct session *victim = NULL;

	if (t->filled < t->count)
		return init_slot(t, t->filled++);
	for (uint32_t i = 0; i < t->count && (i < LOOKS || !victim); i++) {
		victim = older_of(&t->list[t->hand], victim);
		t->hand = t->hand + 1 == t->count ? 0 : t->hand + 1;
	}
	return victim;
}

static struct session *room(struct session_table *t)
{
	struct session *victim = NULL;

	if (is_large(t->count))
		return room_in_large(t);
	for (uint32_t i = 0; i < t->count; i++) {
		if (t->list[i].client == 0)
			return &t->list[i];
		victim = older_of(&t->list[i], victim);
	}
	return victim;
}

/* session_make: of a client not in the table; NULL when every session runs something. */
struct session *session_make(struct session_table *t, uint64_t client, uint64_t floor,
			     bool *ret_evicted)
{
	struct session *victim = room(t);

	*ret_evicted = false;
	if (!victim || victim->client != 0) {
		t->complete = false;
		t->dropped++;
		t->forgot_ns = max_u64(t->forgot_ns, victim ? victim->used_ns : t->newest_ns);
	}
	if (!victim)
		return NULL;
	if (victim->client != 0) {
		*ret_evicted = true;
		index_remove(t, victim);
	}
	clear_places(t, victim);
	/* A client that never was here was never here before either: nothing to be forgotten. */
	*victim = (struct session) { .client = client,
				     .floor = t->complete ? 0 : floor,
				     .window = victim->window };
	index_add(t, victim);
	return victim;
}

struct session *session_open(struct session_table *t, uint64_t client, uint64_t first,
			     uint64_t now_ns, bool *ret_evicted)
{
	struct session *s = session_of(t, client);

	*ret_evicted = false;
	note_time(t, now_ns);
	if (!s)
		s = session_make(t, client, first, ret_evicted);
	if (!s)
		return NULL;
	if (s->id == 0) /* from here on it hears of everything itself */
		s->floor = min_u64(s->floor, first);
	if (s->id == 0) { /* the slot sits in the low bits, never 0; the rest nobody can guess */
		s->since_ns = now_ns;
		s->sure_ns = session_forgot_ns(t);
		s->id = (session_id_of(t->secret, t->seed, ++t->opened) & ~(uint64_t)0xffff) |
			(uint64_t)(s - t->list + 1);
	}
	session_use(t, s, now_ns);
	return s;
}

static void empty(struct session_table *t, struct session *s)
{
	if (s->client == 0)
		return;
	index_remove(t, s);
	*s = (struct session) { .window = s->window };
}

struct session *session_put(struct session_table *t, uint32_t slot, uint64_t client)
{
	struct session *s = &t->list[slot], *elsewhere = session_of(t, client);

	must(slot < t->count && client != 0 && t->wides == 0);
	if (elsewhere)
		empty(t, elsewhere);
	empty(t, s);
	clear_places(t, s);
	s->client = client;
	index_add(t, s);
	return s;
}

struct session *session_find(struct session_table *t, uint64_t id)
{
	uint64_t slot = (id & 0xffff) - 1;

	if (id == 0 || slot >= t->filled || t->list[slot].id != id)
		return NULL;
	return &t->list[slot];
}

/* ---- windows that sessions share ------------------------------------------------------------- */

void session_came(struct session *s, uint64_t request)
{
	uint64_t next = max_u64(s->newest + 1, request - min_u64(request, SESSION_WINDOW - 1));

	if (s->newest > request && s->newest - request >= SESSION_WINDOW)
		return;
	for (; next < request; next++)
		s->here[next % SESSION_WINDOW / 64] &= ~(1ull << next % 64);
	s->here[request % SESSION_WINDOW / 64] |= 1ull << request % 64;
	s->newest = max_u64(s->newest, request);
}

/* lose: the outcome of this request; its client may not have heard of it yet. */
static void lose(struct session_table *t, struct session *s, uint64_t request)
{
	t->lossy = true;
	s->lost = max_u64(s->lost, request + 1);
	session_came(s, request);
}

/* narrow: another session needs the window more: the newest outcomes get this one's own places. */
static void narrow(struct session_table *t, struct session *s)
{
	struct session_outcome *wide = wide_window(t, s->wide - 1u);

	for (uint32_t i = 0; i < t->window; i++) {
		struct session_outcome *own = &s->window[wide[i].request & (OWN_PLACES - 1)];

		if (wide[i].request != 0)
			session_came(s, wide[i].request);
		if (wide[i].request != 0 && own->request != 0)
			lose(t, s, min_u64(own->request, wide[i].request));
		if (own->request < wide[i].request)
			*own = wide[i];
	}
	t->wides_used--;
	s->wide = 0;
	s->widened = 0;
	s->narrowed++;
}

/* widen: a window for this session, if there is one that nobody has used lately. */
static bool widen(struct session_table *t, struct session *s)
{
	uint32_t at, owner;

	do {
		at = t->wide_hand;
		owner = t->wide_owner[at];
		t->wide_hand = at + 1 == t->wides ? 0 : at + 1;
	} while (owner != 0 && t->wides_used < t->wides);
	if (owner != 0) {
		struct session *other = &t->list[owner - 1];

		if (other->running != 0 || s->used_ns < other->used_ns + WIDE_IDLE_NS)
			return false;
		narrow(t, other);
	}
	memset(wide_window(t, at), 0, sizeof(*s->window) << t->window_shift);
	t->wide_owner[at] = (uint16_t)(s - t->list + 1);
	t->wides_used++;
	s->wide = (uint16_t)(at + 1);
	s->widened = 0;
	for (uint32_t i = 0; i < OWN_PLACES; i++)
		s->widened = max_u64(s->widened, s->window[i].request);
	return true;
}

/* hurries: its places came round in a short time: it may well have more open than they hold. */
static bool hurries(struct session *s, uint64_t request)
{
	bool hurry = s->used_ns < s->widened + HURRY_NS;

	if ((request & (OWN_PLACES - 1)) != 0)
		return false;
	s->widened = s->used_ns;
	return hurry;
}

/* place: where this request's outcome belongs. A session that needs a window for it may get one. */
static inline struct session_outcome *place(struct session_table *t, struct session *s,
					    uint64_t request)
{
	struct session_outcome *o = session_outcome_of(t, s, request);

	if (t->wides == 0 || s->wide != 0 || o->request == request || o->request == 0)
		return o;
	if (t->wides_used == t->wides && !o->running && o->request < request &&
	    !hurries(s, request))
		return o;
	return widen(t, s) ? session_outcome_of(t, s, request) : o;
}

/* give: the place to this request; whoever asked for the one that had it may not have heard yet. */
static inline void give(struct session_table *t, struct session *s, const struct session_outcome *o,
			uint64_t request)
{
	uint64_t apart = max_u64(o->request, request) - min_u64(o->request, request);

	if (o->request != 0 && apart != 0 && apart < t->window)
		lose(t, s, o->request);
	session_came(s, request);
}

/* is_settled: its client has heard of the request, or given up: it has asked for so many since. */
static bool is_settled(const struct session_table *t, const struct session *s, uint64_t request)
{
	return session_is_over(t, session_outcome_of(t, s, request), request);
}

/* take_place: the place for the outcome of this request; NULL: another one needs it more. */
static struct session_outcome *take_place(struct session_table *t, struct session *s,
					  uint64_t request)
{
	struct session_outcome *o = place(t, s, request);

	/* What still runs there its client may have given up on. */
	if (o->request > request || (o->request != request && o->running))
		return NULL;
	give(t, s, o, request);
	return o;
}

struct session_outcome *session_place_for(struct session_table *t, struct session *s,
					  uint64_t request)
{
	struct session_outcome *o = take_place(t, s, request);

	if (!o && !is_settled(t, s, request))
		lose(t, s, request);
	return o;
}

/* ---- outcomes -------------------------------------------------------------------------------- */

enum session_verdict session_check(struct session_table *t, struct session *s, uint64_t request,
				   struct session_outcome **ret_outcome)
{
	struct session_outcome *o = place(t, s, request);

	*ret_outcome = o;
	if (o->request == request) {
		if (o->running)
			return SESSION_RUNNING;
		if (o->fate == OUTCOME_DONE)
			return SESSION_DONE;
		return SESSION_KNOWN;
	}
	if (session_is_over(t, o, request))
		return SESSION_OLD;
	if (session_lost(s, request)) /* it is not to be begun */
		return SESSION_NEW;
	return o->running ? SESSION_FULL : SESSION_NEW;
}

struct session_outcome *session_begin(struct session_table *t, struct session *s, uint64_t request)
{
	struct session_outcome *o = session_outcome_of(t, s, request);

	must(!o->running);
	must(!session_is_over(t, o, request));
	give(t, s, o, request);
	if (o->request != request || o->fate == OUTCOME_DONE)
		*o = (struct session_outcome) { .request = request };
	o->running = true;
	s->running++;
	return o;
}

void session_forget(struct session_table *t, struct session *s, uint64_t request)
{
	struct session_outcome *o = session_outcome_of(t, s, request);

	if (o->running || o->request > request) {
		lose(t, s, request);
		return;
	}
	give(t, s, o, request);
	*o = (struct session_outcome) { .request = request, .fate = OUTCOME_UNSURE };
}

void session_stop(struct session *s, struct session_outcome *o)
{
	must(o->running && s->running > 0);
	o->running = false;
	s->running--;
}

uint32_t session_seen(struct session_table *t, const struct request_id *request_id, uint64_t key,
		      struct op_ts ts, enum outcome_fate fate, uint64_t now_ns,
		      struct session_outcome **ret_outcome)
{
	struct session *s = session_of(t, request_id->client);
	struct session_outcome *o;
	bool evicted;

	*ret_outcome = NULL;
	note_time(t, now_ns);
	/* Nobody here knows how far its requests had got; when it opens a session it will say. */
	if (!s)
		s = session_make(t, request_id->client, UINT64_MAX, &evicted);
	if (!s)
		return 0;
	session_use(t, s, now_ns);
	o = take_place(t, s, request_id->request);
	if (!o && !is_settled(t, s, request_id->request)) {
		if (key != 0)
			session_stray(t, key, now_ns);
		else /* the log does not tell which */
			lose(t, s, request_id->request);
	}
	if (!o)
		return 0;
	*ret_outcome = o;
	if (o->request != request_id->request) {
		*o = (struct session_outcome) {
			.request = request_id->request, .key = key, .ts = ts, .fate = (uint8_t)fate
		};
		return session_link(t, o);
	}
	/*
	 * A refusal here is not the last word on a try from elsewhere, and is neither copied nor
	 * logged. A late copy of what was refused must still not run.
	 */
	if (o->fate == OUTCOME_DONE && o->status != STATUS_OK)
		*o = (struct session_outcome) { .request = o->request, .fate = OUTCOME_UNSURE };
	/* The same update once more, perhaps settled, or an older try of it: nothing new. */
	if (o->ts.version == 0 || op_ts_compare(ts, o->ts) > 0) {
		bool unsure = o->fate == OUTCOME_UNSURE;

		if (unsure)
			o->forgotten |= o->ts.version == 0;
		o->ts = ts;
		o->key = key;
		if (o->fate != OUTCOME_DONE && !(unsure && o->forgotten))
			o->fate = (uint8_t)fate;
	}
	if (o->key == 0 && op_ts_compare(ts, o->ts) == 0)
		o->key = key; /* copied from another node, whose hashes are others */
	return session_link(t, o);
}

void session_keep(struct session_table *t, uint64_t client, const struct session_outcome *outcome,
		  uint64_t now_ns)
{
	struct session *s = session_of(t, client);
	struct session_outcome *o;
	bool evicted;

	note_time(t, now_ns);
	if (!s)
		s = session_make(t, client, UINT64_MAX, &evicted);
	if (!s)
		return;
	session_use(t, s, now_ns);
	o = session_place_for(t, s, outcome->request);
	if (!o || o->running)
		return;
	*o = *outcome;
	o->noted = true;
}
