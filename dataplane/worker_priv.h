/* SPDX-License-Identifier: Apache-2.0 */
/*
 * worker_priv.h: the worker itself, and what its sources are for one another. worker.c has the
 * loop; each of the others does one job in it.
 */
#ifndef CAIRN_DATAPLANE_WORKER_PRIV_H
#define CAIRN_DATAPLANE_WORKER_PRIV_H

#include "dataplane/follow.h"
#include "dataplane/transfer.h"
#include "dataplane/worker.h"
#include "dataplane/worker_body_log.h"
#include "dataplane/worker_ring.h"
#include "dataplane/worker_rx.h"
#include "dataplane/worker_session.h"
#include "dataplane/worker_watch.h"
#include "replication/core/raft_wire.h"
#include "replication/core/scan.h"
#include "replication/membership/late.h"
#include "storage/body.h"

#define CLIENT_FRAMES	   8u	 /* replies to as many clients are gathered at once */
#define CLIENT_PATHS	   1024u /* clients with a narrow path that are remembered; a power of 2 */
#define FRAME_MESSAGES_MAX (FRAME_PAYLOAD_MAX / WIRE_MESSAGE_BYTES)

_Static_assert(FRAME_MESSAGES_MAX <= 64, "reads of a frame are one word");
_Static_assert(SHARDS_MAX <= 64, "stalled is one word");

/* tx_frame: a frame being filled; bytes counts its payload. */
struct tx_frame {
	struct netdev_buf buf;
	uint32_t bytes; /* 0: not open */
	uint16_t shard;
	uint16_t messages; /* client frames: how many are in it */
	uint64_t session;  /* client frames */
	uint64_t reads;	   /* client frames: bitmap of messages that rest on the lease */
	struct client_addr client;
	uint32_t epoch; /* peer frames: what its header says */
};

/* leased_frame: a closed frame, tx[index], with answers that rest on its shard's lease. */
struct leased_frame {
	struct frame_addr target;
	uint64_t reads;
	uint32_t index;
	uint32_t bytes;
	uint16_t shard;
};

/*
 * worker_service: at worker 0 the view service; at every worker what it has ordered last, and how
 * far this worker has followed. Versions are those of the board.
 */
struct worker_service {
	struct membership *membership; /* NULL: not hosted here */
	struct membership_actions actions;
	struct membership_state first;
	struct membership_health health; /* as last reported */
	struct view_board_order order;
	uint32_t version;   /* of order */
	uint32_t done;	    /* version carried out, all of it */
	uint64_t health_ns; /* when to report, or to tell the board, how this worker is */
	uint64_t began;	    /* wal_extent then */
	struct late late;   /* this worker's rounds */
	uint64_t round_ns;  /* when this round began */
	uint64_t busy_ns;   /* with disk_blocks: since it was looked at, its rounds took so long */

	/* Of the host. */
	bool waiting;	    /* some worker has not confirmed the newest order yet */
	bool more;	    /* it has more to say than the log had room for */
	bool failed;	    /* it knows that the disk failed */
	bool commanded;	    /* command has not been given to it yet */
	uint64_t durable;   /* as it was told */
	uint64_t down_told; /* sequence of the last down notice it was told */
	uint32_t command_number;
	struct membership_command command;
	struct view_board_health heard_of[WORKERS_MAX]; /* by worker, as last read */
	uint8_t silent[WORKERS_MAX]; /* reports of ours since it last went round */
	_Atomic bool forgot;	     /* then: its disk lacks what it had promised */
	_Atomic uint64_t restart;    /* 1 << 32 | above; 0: no. The main thread looks at it */
};

/* worker_confirm: positions free running; numbered: those below have a number. */
struct worker_confirm {
	struct worker_held *held; /* NULL: nothing is ever kept */
	uint32_t head, numbered, tail;
};

/* worker_logs: what was read when the node started: one log, or, with old_count, one after another.
 */
struct worker_logs {
	uint16_t read;	   /* to the end */
	bool begun;	   /* the one at hand has shown its first record */
	uint32_t segment;  /* the newest of them all */
	uint32_t wrote;	   /* wal_last_incarnation of the first */
	uint64_t extent;   /* wal_extent of them all: worker 0 answers for the others */
	uint32_t features; /* of any of them */
};

/*
 * worker_ahead: keys of records that recovery has still to handle. The store is larger than any
 * cache: what it reads for them is fetched meanwhile.
 */
#define AHEAD_MAX 16u /* a power of two */
struct worker_ahead {
	uint64_t hash[AHEAD_MAX];
	uint32_t seen, done; /* records, ever */
};

struct worker {
	struct worker_config config;
	struct superblock sb;
	struct netdev *net;
	struct worker_stats *stats;
	struct store *store;
	struct wal *wal;
	struct replica *replica[SHARDS_MAX]; /* by shard; NULL: another worker's */
	uint16_t shards[SHARDS_MAX];	     /* the owned ones */
	uint16_t shard_count;
	struct frame_addr self;

	uint64_t now_ns;
	uint64_t housekeeping_ns;    /* next one due */
	uint64_t low_blob, low_keys; /* less left than this: SPACE_LOW */
	enum space log_space;	     /* what the log alone would say */
	uint32_t makes;	 /* new keys that may be begun before the next look (count_room) */
	uint32_t begins; /* updates that may be under way, for the log's sake */
	uint32_t takes;	 /* clients' updates that may begin to wait in this burst */
	uint32_t spare;	 /* engine raft: of those, what no shard has under way, shared among them */
	uint64_t durable;		   /* the log is, up to */
	uint64_t durable_told[SHARDS_MAX]; /* by index in shards[] */
	uint32_t view_told[SHARDS_MAX];	   /* likewise: epoch */
	uint32_t sweep;			   /* store index the search for old tombstones is at */
	uint32_t tombstones;		   /* that it has left there since it began anew */
	uint64_t sweep_ns, sweep_seq;	   /* when it went on last; the log's next record then */
	uint64_t stalled;  /* bitmap of shards with more to say than the log had room for */
	uint64_t fits_seq; /* up to this record the log surely has room in this round */
	uint32_t reserve;  /* records the log keeps free for the view service */
	bool failed;
	bool apart; /* not known as the node yet: its shards neither speak nor listen */
	bool link_up;
	bool news;	  /* worker_has_news */
	bool burst_timed; /* the clock was read after this burst came in */

	struct frame_addr peer[NODES_MAX];
	bool peer_known[NODES_MAX];
	bool gateway_known;
	uint8_t gateway_mac[6];
	struct burst burst;
	struct links_path path[NODES_MAX];
	uint16_t port_bytes;		     /* payload that our own port carries */
	uint64_t measured_ns;		     /* no path that an update needs was in doubt then */
	uint16_t client_bytes[CLIENT_PATHS]; /* worker_links_client */
	uint32_t client_ip[CLIENT_PATHS];
	struct session_place session_places[SESSION_PLACES];
	struct links_board *links; /* what all this comes from */
	uint32_t links_version;
	struct links_board own_links;	  /* of a node with one worker */
	struct links_keeper keeper;	  /* worker 0 */
	uint32_t peer_disk_id[NODES_MAX]; /* of its disk, as its last frame said; 0: not known */

	_Alignas(64) struct tx_frame to_peer[NODES_MAX];
	struct tx_frame to_raft[NODES_MAX];
	uint8_t raft_open; /* bitmap: frames in to_raft that are open */
	_Alignas(64) struct tx_frame to_client[CLIENT_FRAMES];
	uint32_t client_turn;
	struct tx_frame *client_last; /* in to_client: where the last answer went */
	struct netdev_buf tx[NETDEV_BURST];
	uint32_t tx_count;
	struct leased_frame leased[NETDEV_BURST];
	uint32_t leased_count;
	struct actions actions; /* none once they are carried out */
	struct entry *shrink;	/* of this event: its blob may be too large now */
	struct entry *walk[WALK_STUBS_MAX];
	struct scan_answer scan; /* likewise: what a SCAN is answered with */

	struct worker_logs logs;
	struct worker_ring ring;
	struct worker_ahead ahead;
	struct worker_service service;
	struct worker_confirm confirm;
	struct worker_body body;
	struct worker_body_log body_log;
	struct follow follow;
	struct worker_tap tap;
	uint32_t gossip_sent; /* version of this node's slot */

	/* Counted here and copied out at housekeeping. */
	struct worker_stats count;

	struct worker_wait wait; /* last: most of it is seldom used, and not cleared */
	struct queue_message queued[QUEUE_MAX];	  /* likewise: of body.queue */
	struct body_log_place held[BODY_LOG_MAX]; /* likewise: of body_log */
};

/* worker_shown_ns: now, for whoever reads it outside this process. */
static inline uint64_t worker_shown_ns(const struct worker *w)
{
	return w->config.shown_ns ? w->config.shown_ns(w->config.clock_context) : w->now_ns;
}

/* worker_clock_ns: now, for all that is promised and relied on. */
static inline uint64_t worker_clock_ns(const struct worker *w)
{
	return w->config.clock_ns(w->config.clock_context);
}

/* ---- worker.c: the loop ---------------------------------------------------------------------- */

/* worker_take_view, .._lease: as worker_install_view, .._set_lease; nothing is sent yet. */
bool worker_take_view(struct worker *w, const struct view *view);
bool worker_take_lease(struct worker *w, uint32_t epoch, uint64_t lease_ns);

/* ---- worker_step.c: events to replicas, and what they want done ------------------------------ */

/* worker_fail: no more promises; what was promised stands. */
void worker_fail(struct worker *w);

/*
 * worker_step: one event to the shard's replica, then whatever else it has to say. What the log has
 * no room for now stays with the replica: the shard is stalled. False: the event, or its second
 * half, could not be given. It looks for room in the log; a message between nodes may need more,
 * and is given only if worker_step_fits.
 */
bool worker_step(struct worker *w, uint16_t shard, struct event *ev);
void worker_step_stalled(struct worker *w);

/*
 * worker_step_fits: the step can be made; what could not be acknowledged must not be adopted. A
 * walk in the midst of a step acknowledges nothing, and must not wait for what another step makes
 * room for.
 */
bool worker_step_fits(struct worker *w, uint16_t shard, struct event *ev);

/* worker_apply: engine raft: gives the entry asked for by STEP_APPLY. */
void worker_apply(struct worker *w, uint16_t shard, struct event *ev);

/* ---- worker_log.c: records of the shards ----------------------------------------------------- */

void worker_log_update(struct worker *w, uint16_t shard, const struct action *a);
void worker_log_note(struct worker *w, uint16_t shard, const struct action *a);
void worker_log_raft(struct worker *w, uint16_t shard, const struct action *a);

/*
 * worker_log_reset: what this shard holds may lack what was committed without it: it begins anew.
 * _rejoin: it keeps all that until a member has said whether it still stands. _void: the log must
 * not bring back this key: it never was, or is no more. _forget: a tombstone goes; the log is told,
 * or a start would bring back more keys than there is room for.
 */
void worker_log_reset(struct worker *w, uint16_t shard, const struct action *a);
void worker_log_rejoin(struct worker *w, uint16_t shard, const struct action *a);
void worker_log_void(struct worker *w, uint16_t shard, const struct action *a);
void worker_log_forget(struct worker *w, uint16_t shard, struct entry *e);

/* ---- transfer.c: which bodies are on their way here ------------------------------------------ */

/* transfer_of, _of_request: of the body with that name; of a client's request; NULL: none. */
struct transfer *transfer_of(struct worker *w, struct op_ts name);
struct transfer *transfer_of_request(struct worker *w, const struct wire_header *h,
				     uint64_t request);

/*
 * transfer_has_place: one more may be under way for this reason. transfer_sends_enough: with so
 * many more bytes too much would be under way from there.
 */
bool transfer_has_place(const struct worker *w, enum need need);
bool transfer_sends_enough(const struct worker *w, const struct wire_header *h, uint32_t more);

/*
 * transfer_begin: a body is to come; NULL: there is no room for it now. transfer_drop: what has
 * come of it is of no use. transfer_move: into another state. transfer_room: more of the store must
 * be free for a body of so many bytes.
 */
struct transfer *transfer_begin(struct worker *w, const struct frame_info *info,
				const struct wire_header *h, const struct reference *r,
				enum need need);
void transfer_drop(struct worker *w, struct transfer *t);
void transfer_move(struct worker *w, struct transfer *t, enum transfer_state to);
uint64_t transfer_room(const struct worker *w, uint32_t bytes, enum need need);

/* ---- worker_body.c: large values, on their way here --------------------------------------------
 */

/*
 * worker_body_awaits: the message has metadata, and refers to a body that is not here: it goes on
 * by itself when that has come, or is lost. worker_body_is_here: likewise of a Raft message, but
 * who has that keeps it; term: of who sends an entry of its log, 0: it is another message.
 * worker_body_will_do: the same, and nothing is asked for.
 */
bool worker_body_will_do(struct worker *w, const struct wire_header *h, const struct reference *r,
			 uint32_t term);
bool worker_body_awaits(struct worker *w, const struct frame_info *info,
			const struct wire_header *h, const struct wire_message *m);
bool worker_body_is_here(struct worker *w, const struct frame_info *info,
			 const struct wire_header *h, const struct reference *r, uint32_t term);

/* worker_body_receive: a message about a body (wire_moves_body). */
void worker_body_receive(struct worker *w, const struct frame_info *info,
			 const struct wire_header *h, const struct wire_message *m);

/* worker_body_turn: its part of a round. */
void worker_body_turn(struct worker *w);
uint64_t worker_body_deadline_ns(const struct worker *w);

/* worker_body_is_coming: a message waits for this body. */
bool worker_body_is_coming(const struct worker *w, uint32_t body);

/*
 * For worker_body_client.c: worker_body_ask: for pieces, as many as may be under way.
 * worker_body_keep_message: it goes on when the body is here; the last one that names it.
 */
void worker_body_ask(struct worker *w, struct transfer *t);
void worker_body_keep_message(struct transfer *t, const struct frame_info *info,
			      const struct wire_header *h, const struct wire_message *m);

/*
 * worker_body_client.c: worker_body_client_awaits: as worker_body_awaits, a client's update.
 * worker_body_call: its part of a round: those whose turn has come. worker_body_reply: to a client.
 */
bool worker_body_client_awaits(struct worker *w, const struct frame_info *info,
			       const struct wire_header *h, const struct wire_message *m,
			       struct reference *r);
void worker_body_call(struct worker *w);
void worker_body_reply(struct worker *w, uint16_t shard, uint64_t session,
		       const struct frame_addr *to, const struct wire_message *m);

/* worker_body_serve.c: a WANT; its answers, once all other frames have left: returns how many. */
void worker_body_wanted(struct worker *w, const struct frame_info *info,
			const struct wire_header *h, const struct wire_message *m);
uint32_t worker_body_serve(struct worker *w);

/* ---- worker_body_keep.c: large values, in store and log -----------------------------------------
 */

void worker_body_init(struct worker *w);

/*
 * worker_body_forget: bodies that nothing needs go when no key has referred to them for so long
 * (left), or they have never been of use for so long (new). worker_body_drop: this one goes.
 */
void worker_body_forget(struct worker *w, uint64_t left_ns, uint64_t new_ns);

/* worker_body_has: what the entry's value refers to is here; true if it refers to nothing. */
bool worker_body_has(const struct worker *w, const struct entry *e);
void worker_body_drop(struct worker *w, uint32_t body);

/*
 * Recovery: a RECORD_BODY; an entry that has just got a value: 0 or -ENOSPC. worker_body_recovered:
 * at its end: 0; -ENOSPC: a value may lack what there was no room for; -EBADMSG: the log lacks it.
 */
int worker_body_recover(struct worker *w, const struct record *record);
int worker_body_recover_entry(struct worker *w, uint16_t shard, const struct entry *e);
int worker_body_recovered(struct worker *w);

/*
 * Recovery: where bodies lie (worker_body_place.c). worker_body_place: a piece stands in the
 * segment at hand. worker_body_settle: a key follows, which counts where its body does.
 * worker_body_placed: the log was read. worker_body_resume: then: of a body that is whole some was
 * written again: that goes on where it stopped.
 */
void worker_body_place(struct worker *w, uint32_t body, uint32_t piece);
void worker_body_settle(struct worker *w, uint32_t body);
void worker_body_placed(struct worker *w);
void worker_body_resume(struct worker *w);

/*
 * worker_body_half_moved: the large value of which some was written again, perhaps in the last
 * life: it is finished before others, whoever refers to it by now. BODY_NONE: there is none.
 * worker_body_move: writes the body's next piece again; true: that was the last one.
 * worker_body_clear: nothing of what no key refers to lies in segments up to this one; false: some
 * more of it has been moved, call again.
 */
uint32_t worker_body_half_moved(const struct worker *w);
bool worker_body_move(struct worker *w, uint32_t body);
bool worker_body_clear(struct worker *w, uint32_t upto);

/*
 * worker_body_free_idle: after recovery: the log gives up all segments below this one, and with
 * them bodies that nobody waits for: nothing may refer to them any more.
 */
void worker_body_free_idle(struct worker *w, uint32_t below);

/*
 * worker_body_half: the body of which some has been written again: bytes of that, and of all. It
 * counts in segment `from` until all has, and then in `to`. from 0: there is none.
 */
struct body_half {
	uint64_t moved, bytes;
	uint32_t from, to;
};
struct body_half worker_body_half(const struct worker *w);

/* ---- housekeeping ---------------------------------------------------------------------------- */

/*
 * worker_space.c: worker_look_after_space: once a round: says what room is left, and gives shares
 * of it. worker_space_bears: the log has room for a client's large value beside all that is under
 * way; alone: or at least when that is over.
 */
void worker_look_after_space(struct worker *w);
bool worker_space_bears(const struct worker *w, uint32_t bytes, bool alone);

/*
 * worker_sweep.c: removes tombstones that nothing older can meet any more, and entries made for an
 * update that then was refused.
 */
void worker_sweep(struct worker *w);

/* ---- worker_links.c -------------------------------------------------------------------------- */

void worker_links_init(struct worker *w);

/* worker_set_peers: where the nodes are now; 0: not known. */
void worker_set_peers(struct worker *w, const uint32_t *ip);

/* worker_links_look: takes over what is new on the board; one load when nothing is. */
void worker_links_look(struct worker *w);

/* worker_links_keep: housekeeping; worker 0: asks, and writes the board. */
void worker_links_keep(struct worker *w);

/* worker_links_claim: ARP says where somebody is. worker_links_frame: a peer's frame shows it. */
void worker_links_claim(struct worker *w, const struct frame_addr *source);
void worker_links_frame(struct worker *w, uint8_t from, const struct frame_addr *source);

/* worker_links_asked: worker 0: likewise, and the answer goes where the frame came from already. */
void worker_links_asked(struct worker *w, uint8_t from, const struct frame_addr *source);

/* worker_links_receive: a frame of WIRE_PATH. */
void worker_links_receive(struct worker *w, const struct frame_info *info,
			  const struct wire_header *h);

/* worker_links_mtu: worker 0: the largest IP packet that gets to that node; 0: any does. */
uint16_t worker_links_mtu(const struct worker *w, uint8_t node);

/* worker_links_mac: where frames for a client go: to->mac, or the gateway's. */
const uint8_t *worker_links_mac(const struct worker *w, const struct frame_addr *to);

/*
 * worker_links_client: the client at that address said what it can receive, 0: nothing.
 * worker_links_client_bytes: what a reply to it may be. A client that shares its place in the table
 * with another one may be forgotten; it says so again when answers fail to come.
 */
void worker_links_client(struct worker *w, uint32_t ip, uint32_t bytes);
uint32_t worker_links_client_bytes(const struct worker *w, uint32_t ip);

/* ---- worker_service.c: with config.service --------------------------------------------------- */

uint64_t worker_service_size(const struct worker_config *config);
void worker_service_init(struct worker *w, void *mem);
/* worker_service_recover: false: a record of the view service in a log where none belongs. */
bool worker_service_recover(struct worker *w, const struct record *record);
void worker_service_start(struct worker *w);
/*
 * worker_service_owns: shards may listen to who speaks as this node, and with this disk; 0: the
 * frame names none.
 */
bool worker_service_owns(const struct worker *w, uint8_t node, uint32_t disk_id);
/* worker_service_receive: a frame for WIRE_SHARD_VIEW, address checked. */
void worker_service_receive(struct worker *w, const struct frame_info *info,
			    const struct wire_header *h);
/* worker_service_turn: its part of a round; returns how much it did. */
uint32_t worker_service_turn(struct worker *w);
void worker_service_housekeep(struct worker *w);
/* worker_service_end: worker_end, of the one that has the service. */
void worker_service_end(struct worker *w);
uint64_t worker_service_deadline_ns(const struct worker *w);

/* ---- worker_confirm.c: with config.confirm --------------------------------------------------- */

uint64_t worker_confirm_size(const struct worker_config *config, const struct superblock *sb);
void worker_confirm_init(struct worker *w, void *mem);
/* worker_confirm_hold: keeps the answer; or says BUSY at once. */
void worker_confirm_hold(struct worker *w, uint16_t shard, const struct action *a);
/* worker_confirm_turn: its part of a round, before that of the service; returns how much it did. */
uint32_t worker_confirm_turn(struct worker *w);
uint64_t worker_confirm_deadline_ns(const struct worker *w);

/* ---- worker_tx.c ----------------------------------------------------------------------------- */

/* worker_tx_peers: into the frames for the nodes in `to`; they leave when full, or at the end. */
void worker_tx_peers(struct worker *w, uint16_t shard, uint32_t to, const struct wire_message *m);

/* worker_tx_raft: likewise a Raft message: of a shard, or WIRE_SHARD_VIEW. */
void worker_tx_raft(struct worker *w, uint16_t shard, uint8_t node, const struct raft_message *m);

/* worker_tx_introduce: a Raft frame leaves for that node, if need be without messages. */
void worker_tx_introduce(struct worker *w, uint16_t shard, uint8_t node);

/* worker_tx_client: likewise an answer. worker_tx_buf: a whole frame; the buffer is given away. */
void worker_tx_client(struct worker *w, uint16_t shard, const struct action *a);
void worker_tx_buf(struct worker *w, const struct netdev_buf *buf);

/* worker_tx_room: how large a frame to that node may be. */
uint32_t worker_tx_room(const struct worker *w, uint8_t node);

/* worker_tx_end: everything leaves now. */
void worker_tx_end(struct worker *w);

#endif
