/* SPDX-License-Identifier: Apache-2.0 */
/*
 * session.h: what one shard at one node remembers about clients, so that a request that arrives
 * twice, here or elsewhere, takes effect once (S-ONCE, S-CACHE; docs/design/hermes.md, Clients).
 *
 * A client has a number of its own, the same at every node, and numbers its requests. Where it
 * opened a session it also has a session id, made up by that node: unguessable, it proves that the
 * client receives at the address it claims. Of every update that passes through this node, as
 * coordinator or as replica, the table keeps what is known about it.
 *
 * Sessions are bounded: one that has long not been used makes room. What may have been forgotten is
 * never executed again (S-EVICT), so the table knows since when it has forgotten nothing
 * (session_remembers_ns): an update that was first sent later and is not here never was here.
 *
 * A table of up to SESSIONS_MAX sessions keeps a whole window of outcomes for each. A larger one
 * keeps OWN_PLACES for each, and windows for those who ask for more at once, or quickly.
 */
#ifndef CAIRN_REPLICATION_CORE_SESSION_H
#define CAIRN_REPLICATION_CORE_SESSION_H

#include "replication/core/step.h"

enum outcome_fate {
	OUTCOME_NONE = 0, /* nothing took effect as far as this node knows */
	OUTCOME_SEEN,	  /* an update with this ts is, or was, the key's newest: fate open */
	OUTCOME_TOOK,	  /* took effect at ts */
	OUTCOME_DEAD,	  /* the update at ts has lost for ever: it may be tried again */
	OUTCOME_UNSURE,	  /* overtaken in a way that leaves it open: never try again */
	OUTCOME_DONE,	  /* this node has answered: status, ts, number */
};

struct session_outcome {
	uint64_t request; /* 0: never used */
	uint64_t key;	  /* entry->hash: a timestamp is unique among those of one key only */
	struct op_ts ts;
	union {
		int64_t number;	      /* has_number: INCR's result */
		uint64_t view_count;  /* lease: the replica's, when it was answered */
		uint64_t persist_seq; /* neither: of its note in the log */
	};
	uint8_t fate;	/* enum outcome_fate */
	uint8_t status; /* DONE: enum status */
	bool has_number;
	bool running;	/* this node has an op for it */
	bool noted;	/* the log has it: with the key's update, or as a note */
	bool forgotten; /* answered EVICTED: whatever is heard of it later, it stays UNSURE */
	bool lease;	/* DONE: refused after a look at the key: stands while the lease holds */
};

struct session {
	uint64_t id;	 /* this node's number for it; 0: not opened here */
	uint64_t client; /* 0: free */
	uint64_t floor;	 /* lower requests may have been forgotten before it was made */
	uint64_t lost;	 /* lower ones that were here may have been forgotten since: others took
			  * their place */
	uint64_t used_ns;
	uint64_t since_ns;	 /* has its id since then */
	uint64_t sure_ns;	 /* session_forgot_ns at that time */
	uint64_t widened;	 /* wide: its newest request then; else when it last came round */
	uint32_t running;	 /* outcomes that run here */
	uint32_t opened_ip;	 /* where its client surely receives */
	uint8_t release;	 /* opened here: its client's (enum release) */
	bool told : 1;		 /* session_was_told */
	uint8_t narrowed : 5;	 /* counts how often it has lost its window */
	uint16_t wide;		 /* its window is this one, less 1; 0: its own places have to do */
	struct client_addr addr; /* newest one it was heard from */
	struct session_outcome *window; /* its own places */
	/* Which requests were here: a bitmap up to the newest one (session_lost). */
	uint64_t newest, here[SESSION_WINDOW / 64];
};

/* stray: an update of this key (entry->hash) came, and nobody knew any more whose request it was.
 */
struct stray {
	uint64_t key, ns;
};
#define STRAYS 64u

struct session_table {
	uint64_t secret[2];    /* of session ids: nobody else has it */
	uint64_t seed, opened; /* ids given */
	uint32_t count, window, index_mask;
	uint32_t dropped; /* sessions since it was cleared that had to make room, or found none */
	bool complete;	  /* none was ever dropped: a client that is not here was never here */
	bool lossy;	  /* of one that is here something was (struct session: lost) */
	bool whole;	  /* a start: complete it is once the log has told of all */
	bool midst;	  /* a start: the log may have begun in the midst of a session */
	uint64_t ticks;	  /* uses while a node reads its log */
	uint64_t began_ns, newest_ns;  /* first and last time of which it heard */
	uint64_t forgot_ns;	       /* nothing that came later was forgotten */
	uint64_t stray_ns, strayed_ns; /* newest stray; newest that is not in the list any more */
	uint32_t strays;	       /* free running */
	struct stray stray[STRAYS];
	uint32_t window_shift, own_shift; /* window is 1 << this; so many places has each session */
	uint32_t own_mask;
	uint32_t filled, hand; /* large table: slots ever used; where to look for room */
	uint32_t wides, wides_used, wide_hand;
	uint32_t wide_at; /* outcomes from here on are windows that sessions share */
	uint64_t
		told_max; /* bytes that the log gets of a large table, at most; see session_bytes */
	struct session *list;
	struct session *telling; /* a start: the log told of it last */
	struct session_outcome *outcomes;
	uint16_t *index;      /* hash of client to slot + 1; open addressing */
	uint16_t *wide_owner; /* slot + 1 */
};

enum session_verdict {
	SESSION_NEW,	 /* nothing known: execute it */
	SESSION_RUNNING, /* a copy is being executed: drop this one, the answer will come */
	SESSION_DONE,	 /* answer from *ret_outcome */
	SESSION_KNOWN,	 /* seen as somebody's update: resolve *ret_outcome first */
	SESSION_OLD,	 /* left the window long ago: drop */
	SESSION_FULL,	 /* its place belongs to another update: drop */
};

#define OWN_SHIFT  2u
#define OWN_PLACES (1u << OWN_SHIFT)

/* session_table_size: bytes; window: outcomes per session, a power of two, 4..SESSION_WINDOW. */
uint64_t session_table_size(uint32_t count, uint32_t window);

/* session_table_init: in mem (8-byte aligned, the caller's), empty and complete. */
void session_table_init(struct session_table *t, void *mem, uint32_t count, uint32_t window,
			uint64_t seed);

/* session_table_clear: forgets everything; complete: nothing was forgotten by that. */
void session_table_clear(struct session_table *t, bool complete);

/*
 * session_forgot_ns: of what came later nothing was forgotten. What an earlier life has, it had
 * before this one began.
 */
static inline uint64_t session_forgot_ns(const struct session_table *t)
{
	return t->complete ? 0 : max_u64(t->forgot_ns, t->began_ns);
}

/* session_began: a life that began then has forgotten nothing that came later. */
static inline void session_began(struct session_table *t, uint64_t now_ns)
{
	if (t->began_ns == 0)
		t->began_ns = now_ns;
}

/*
 * session_remembers_ns: of what this node has seen in that time, up to now, nothing was forgotten,
 * with a margin for clocks that differ and threads that were held up. UINT64_MAX: nothing ever was.
 */
uint64_t session_remembers_ns(const struct session_table *t, uint64_t now_ns);

/*
 * session_stray: an update of this key came, and nobody knows whose. session_may_be_stray: it may
 * have been one that was first sent at that time, or later.
 */
void session_stray(struct session_table *t, uint64_t key, uint64_t now_ns);
bool session_may_be_stray(const struct session_table *t, uint64_t key, uint64_t since_ns);

/* session_blind: what came until now may be anybody's: a copy, or the log, does not say which. */
void session_blind(struct session_table *t, uint64_t now_ns);

/* session_tells_all: a copy, or the log, gets all that is known, not only what is recent. */
static inline bool session_tells_all(const struct session_table *t)
{
	return t->filled <= SESSIONS_MAX;
}

/* session_is_whole: who gets it knows of every update that was ever seen here, and whose it was. */
static inline bool session_is_whole(const struct session_table *t)
{
	return t->complete && !t->lossy && t->stray_ns == 0 && session_tells_all(t);
}

/*
 * session_open: the session of this client, made if new: `first` is the lowest request id it has
 * not used. The least recently used session that runs nothing makes room (*ret_evicted), in a large
 * table the least recently used of some. NULL when every session runs something.
 */
struct session *session_open(struct session_table *t, uint64_t client, uint64_t first,
			     uint64_t now_ns, bool *ret_evicted);

/* session_put: a session of this client, empty, in that place; whoever had it is forgotten. */
struct session *session_put(struct session_table *t, uint32_t slot, uint64_t client);

/* session_find: by this node's number. session_of: by the client's. NULL when not known. */
struct session *session_find(struct session_table *t, uint64_t id);
struct session *session_of(const struct session_table *t, uint64_t client);

/* session_check: what to do with update `request` (> 0). */
enum session_verdict session_check(struct session_table *t, struct session *s, uint64_t request,
				   struct session_outcome **ret_outcome);

/* session_link: to an outcome of the table (see session_seen). */
static inline uint32_t session_link(const struct session_table *t, const struct session_outcome *o)
{
	return (uint32_t)(o - t->outcomes) + 1;
}

/* session_is_over: so many came after it that its client has heard of it, or given up. */
static inline bool session_is_over(const struct session_table *t, const struct session_outcome *o,
				   uint64_t request)
{
	return o->request > request && o->request - request >= t->window;
}

/*
 * session_outcome_of: where this request's outcome belongs; an older or newer one may be there. Who
 * has got a window keeps what was known before where it was: also that a request is long over.
 */
static inline struct session_outcome *session_outcome_of(const struct session_table *t,
							 const struct session *s, uint64_t request)
{
	struct session_outcome *own = &s->window[request & t->own_mask];

	if (s->wide == 0 || (request <= s->widened &&
			     (own->request == request || session_is_over(t, own, request))))
		return own;
	return &t->outcomes[t->wide_at + ((s->wide - 1u) << t->window_shift) +
			    (request & (t->window - 1))];
}

/*
 * session_came: this request was here. Not needed while its session has a window: that remembers.
 * session_lost: it was, and may have been forgotten. What only the network has lost was not.
 */
void session_came(struct session *s, uint64_t request);

static inline bool session_lost(const struct session *s, uint64_t request)
{
	if (request >= s->lost || request > s->newest)
		return false;
	return s->newest - request >= SESSION_WINDOW ||
	       (s->here[request % SESSION_WINDOW / 64] >> request % 64 & 1) != 0;
}

/*
 * session_forgot: this update, of which nothing is known, may have been here: before this session
 * was made, unless its client is sure (WIRE_SURE), or since.
 */
static inline bool session_forgot(const struct session *s, const struct wire_message *m)
{
	if (session_lost(s, m->id))
		return true;
	return !(m->flags & WIRE_SURE) &&
	       (m->id < s->floor || (s->floor != 0 && (m->flags & WIRE_OLD)));
}

/*
 * session_free_place: of a request that is not here, if an older one had it that does not run any
 * more, and that its client has long heard of. NULL: ask session_check. session_start: it runs
 * there.
 */
static inline struct session_outcome *session_free_place(const struct session_table *t,
							 const struct session *s, uint64_t request)
{
	struct session_outcome *o = session_outcome_of(t, s, request);

	if (o->running || (o->request + t->window > request && o->request != 0))
		return NULL;
	return o;
}

static inline void session_start(struct session *s, struct session_outcome *o, uint64_t request)
{
	*o = (struct session_outcome) { .request = request, .running = true };
	s->running++;
	if (s->wide == 0)
		session_came(s, request);
}

/* session_begin: this node runs a NEW or KNOWN update. */
struct session_outcome *session_begin(struct session_table *t, struct session *s, uint64_t request);

/*
 * session_forget: an update answered EVICTED: should it come again, even after news of it has, it
 * is still not to be executed.
 */
void session_forget(struct session_table *t, struct session *s, uint64_t request);

/* session_stop: it runs no more; what is known about it stays. */
void session_stop(struct session *s, struct session_outcome *o);

/*
 * session_seen: this request's update is the key's newest at this node (fate SEEN), or was
 * overtaken at once (UNSURE). Makes the session when there is room. Returns a link for
 * entry->outcome, 0 when it could not be kept (then the table is no longer complete). *ret_outcome:
 * the place, NULL without one.
 */
uint32_t session_seen(struct session_table *t, const struct request_id *request_id, uint64_t key,
		      struct op_ts ts, enum outcome_fate fate, uint64_t now_ns,
		      struct session_outcome **ret_outcome);

/* session_keep: what became of an update, from another table; noted marks it there. */
void session_keep(struct session_table *t, uint64_t client, const struct session_outcome *outcome,
		  uint64_t now_ns);

/*
 * session_at: what a link leads to now, NULL when it is 0. The place may have been given away:
 * compare request, or key and ts. session_with: the session that has it; session_request_id: whose
 * it is; their links are not 0.
 */
static inline struct session_outcome *session_at(const struct session_table *t, uint32_t link)
{
	must_dbg((int32_t)link <= (int32_t)(t->wide_at + (t->wides << t->window_shift)));
	return (int32_t)link <= 0 ? NULL : &t->outcomes[link - 1];
}

static inline struct session *session_with(const struct session_table *t, uint32_t link)
{
	if (link <= t->wide_at)
		return &t->list[(link - 1) >> t->own_shift];
	return &t->list[t->wide_owner[(link - 1 - t->wide_at) >> t->window_shift] - 1];
}

static inline struct request_id session_request_id(const struct session_table *t, uint32_t link)
{
	return (struct request_id) { session_with(t, link)->client, t->outcomes[link - 1].request };
}

/*
 * Bulk copy to a shadow. session_pack: outcomes from *cursor on into out (SESSION_PACK_BYTES),
 * returns bytes, 0 when there are none left; moves *cursor. session_unpack: merges such bytes;
 * false when they are malformed.
 */
#define SESSION_PACK_HEAD  24u
#define SESSION_PACK_ONE   32u
#define SESSION_PACK_MAX   24u
#define SESSION_PACK_ALL   0x8000u /* of a cursor: what the log is told when it is told all; */
#define SESSION_PACK_REST  0x4000u /* without sessions that a start found told */
#define SESSION_PACK_PLACE 0x3fffu /* where in a session it is; 0: at the next one */
#define SESSION_PACK_MORE  (UINT64_MAX - 1) /* a floor, in the log: more of this one follows */
#define SESSION_PACK_BYTES (SESSION_PACK_HEAD + SESSION_PACK_MAX * SESSION_PACK_ONE)

uint32_t session_pack(const struct session_table *t, uint32_t *cursor, uint8_t *out);
bool session_unpack(struct session_table *t, const uint8_t *in, uint32_t bytes, uint64_t now_ns);

/*
 * session_bytes: how much the log takes for what session_pack gives, or a raft shard's packs.
 * session_bytes_max: more of a large table is not told. session_fits_log: all of it is.
 * session_is_counted: session_bytes takes no time.
 */
#define SESSION_RECORD_BYTES 96u	     /* of a pack: its record's head and its own */
#define SESSIONS_TOLD_BYTES  (1024u * 1024u) /* of a large table that does not tell all */
uint64_t session_bytes(const struct session_table *t);
bool session_fits_log(const struct session_table *t);
static inline uint64_t session_bytes_max(const struct session_table *t)
{
	return session_tells_all(t) ? t->told_max : min_u64(t->told_max, SESSIONS_TOLD_BYTES);
}

static inline bool session_is_counted(const struct session_table *t)
{
	return t->wides != 0;
}

/*
 * session_restore: such bytes of this very node, from its log: the floor is what it was. Before the
 * last ones of a session it is not known what is missing: the log may end there, or go on with
 * others. session_pack_gap: bytes for it that say: a session has made room while all were told of.
 */
bool session_restore(struct session_table *t, const uint8_t *in, uint32_t bytes);
uint32_t session_pack_gap(uint8_t *out);

/*
 * When a node starts: session_tells: what the log has from here on is told of all sessions;
 * goes_on: but for those told before. session_was_told: the log has all of this one, from a telling
 * (checkpoint.h) that a death ended. session_told_bytes: what those are of session_bytes.
 */
void session_tells(struct session_table *t, bool goes_on);
static inline void session_told(struct session_table *t, struct session *s)
{
	t->telling = s;
	s->told = true;
}

static inline bool session_was_told(const struct session_table *t, const struct session *s)
{
	return s->told && s != t->telling; /* of the last one some may be missing */
}

uint64_t session_told_bytes(const struct session_table *t);

/* session_told_all: the log has told of all sessions there were, as far as it was to. */
void session_told_all(struct session_table *t);

/* session_unpacked: all has been copied; complete: the donor's table was. */
void session_unpacked(struct session_table *t, bool complete, uint64_t now_ns);

/* session_make, session_use, session_place_for: for bulk copies, as session_seen does it. */
struct session *session_make(struct session_table *t, uint64_t client, uint64_t floor,
			     bool *ret_evicted);
void session_use(struct session_table *t, struct session *s, uint64_t now_ns);
/* NULL: it cannot be kept. */
struct session_outcome *session_place_for(struct session_table *t, struct session *s,
					  uint64_t request);

#endif
