/* SPDX-License-Identifier: Apache-2.0 */
/*
 * step.h: what goes into the protocol (struct event) and what comes out (struct actions). The core
 * does nothing itself: the worker finds entries, executes actions in order, right after the step,
 * before anything else touches an entry. Pointers in actions live until the next step.
 */
#ifndef CAIRN_REPLICATION_CORE_STEP_H
#define CAIRN_REPLICATION_CORE_STEP_H

#include "replication/core/entry.h"
#include "replication/core/number.h"
#include "replication/core/raft_types.h"
#include "replication/core/txn/lock.h"
#include "replication/core/view.h"
#include "replication/core/wire/wire.h"

/* client_addr: where a session's replies go; opaque here, filled and read by the worker. */
struct client_addr {
	uint8_t mac[6];
	uint16_t port;
	uint32_t ip;
};

enum event_kind {
	EVENT_PEER,    /* a message of a peer frame */
	EVENT_REQUEST, /* a message of a client frame */
	EVENT_DURABLE, /* the log is durable up to a sequence */
	EVENT_TICK,    /* time passed: timers */
	EVENT_VIEW,    /* a view is installed at this node */
	EVENT_LEASE,   /* the node's lease for an epoch holds until lease_end_ns */
	EVENT_RAFT,    /* a message of a Raft frame (engine raft) */
	EVENT_APPLY,   /* the entry asked for by STEP_APPLY */
	EVENT_WALK,    /* entries of the own shard, asked for by STEP_WALK */
	EVENT_ASSURE,  /* of an entry that is TOMBSTONE_UNSURE, or see replica_can_assure */
	EVENT_EXPIRE,  /* of an entry whose deadline has passed: have it deleted, if that is ours to
			  do */
	EVENT_SEQUENCE, /* Hermes: a step of the sequencer (sequence.h) */
};

/* Entries of one chunk of the bulk copy to a shadow, at most. */
#define WALK_MAX       8u
#define WALK_STUBS_MAX 24u /* of a chunk without values */
#define WALK_END       UINT32_MAX

struct scan_answer;
struct sequence_step;

struct event {
	enum event_kind kind;
	uint64_t now_ns;	   /* monotonic; never goes back */
	uint64_t persist_seq_next; /* log sequence the next ACTION_PERSIST will get */
	/*
	 * PEER and REQUEST: the message, valid during the step, and the entry of its key:
	 * INV, and COPY if replica_takes_value: never NULL, with space for the message's value;
	 * PUT, CAS, CASV, INCR, EDIT: with room for the value (edit_room), NULL when there is none;
	 * engine raft: no room is needed, and of a PUT no entry; a COPY may lack either;
	 * GET, DEL, DELV, EDIT_DEL, VAL: NULL when the key has no entry; without a key: NULL.
	 * APPLY: see STEP_APPLY. RAFT: header alone, and raft instead of message.
	 */
	const struct wire_header *header;
	const struct wire_message *message;
	struct entry *entry;
	/* One is made for each message: what no kind needs together shares its place. */
	union {
		struct { /* REQUEST */
			struct client_addr from;
			bool crowded; /* enough updates wait here: another one is BUSY */
			bool paused;  /* with `crowded`: report that BUSY as if the key were locked
				       */
			/* With `crowded`: the status to return instead of BUSY, or 0. */
			uint8_t refusal;
			/* SCAN: what is there from its cursor on; NULL: replica_scan says no. */
			const struct scan_answer *scan;
		};
		/*
		 * PEER with FETCH whose cursor (wire.h) is below WALK_END: the entries of this
		 * shard at store index >= cursor, in order, and the index behind the last, WALK_END
		 * when there is none left. replica_walk says whether, which, and how many at most.
		 * WALK: likewise, from actions.walk_from on, at most WALK_MAX.
		 */
		struct {
			struct entry *const *walk;
			uint32_t walk_count;
			uint32_t walk_next;
			uint32_t walk_end; /* FETCH: the index after the store's last entry */
		};
		uint64_t durable_seq;		      /* DURABLE */
		const struct view *view;	      /* VIEW, valid during the step */
		const struct raft_message *raft;      /* RAFT, likewise */
		const struct sequence_step *sequence; /* SEQUENCE, likewise */
		struct {
			uint64_t lease_end_ns; /* LEASE: this node's clock; 0 gives it up */
			uint32_t lease_epoch;
			bool is_indispensable; /* see struct replica */
		};
	};
};

#define INCR_BYTES_MAX NUMBER_BYTES_MAX

enum action_kind {
	ACTION_SEND,	/* message to the peers in `to` */
	ACTION_PERSIST, /* append the entry's current state to the log */
	ACTION_REPLY,	/* message to a client */
	ACTION_RESET,	/* drop all entries of the shard, and log that: what came before is void */
	ACTION_NOTE,	/* append a record that changes no key: its request took effect at ts */
	ACTION_REJOIN,	/* log that what came before is unproven, and void about clients */
	ACTION_VOID,	/* log that the key's update at ts is void; remove entry, if not NULL */
	ACTION_RAFT_SEND,    /* raft message to the nodes in `to`, in Raft frames of the shard */
	ACTION_RAFT_PERSIST, /* append the Raft record to the log */
};

struct action {
	enum action_kind kind;
	uint8_t to; /* SEND: bitmap of nodes */
	bool lease; /* REPLY: a read; void if the clock, read after encoding, is past the lease */
	union {
		struct entry *entry;		  /* PERSIST, VOID */
		const struct raft_message *raft;  /* RAFT_SEND */
		const struct raft_record *record; /* RAFT_PERSIST */
	};
	union {
		struct {
			uint64_t persist_seq; /* all that log: the sequence the log must give it */
			struct request_id request_id; /* PERSIST, NOTE: goes into the record */
		};
		struct absence absence; /* REPLY: may hold the value of `message` */
	};
	struct wire_message message; /* SEND, REPLY; NOTE, VOID: key, ts, flags (ENTRY_*) */
	uint64_t session;	     /* REPLY: goes into the frame header */
	struct client_addr client;   /* REPLY */
};

/* step_next: what the caller does once it has executed the actions. */
enum step_next {
	STEP_DONE = 0,
	STEP_TICK, /* call again with EVENT_TICK: there is more to say */
	STEP_SAME, /* call again with this very event: its first half is done */
	/*
	 * Engine raft: call again with EVENT_APPLY and the entry that actions.apply asks for. When
	 * that cannot be done now, a later step says so again.
	 */
	STEP_APPLY,
	/*
	 * A shadow looks through what it holds: call again with EVENT_WALK. When that cannot be
	 * done now, a later EVENT_TICK says so again.
	 */
	STEP_WALK,
};

/* One step's output. */
#define ACTIONS_MAX 64u

struct actions {
	uint32_t count;
	uint32_t walk_from; /* STEP_WALK: the store index at which it goes on */
	/*
	 * STEP_APPLY: a key, and by type GET: its entry, NULL if there is none; else made when
	 * missing, with room for that update (edit_room), NULL only for want of room.
	 */
	const struct wire_message *apply;
	struct action list[ACTIONS_MAX];
};

#endif
