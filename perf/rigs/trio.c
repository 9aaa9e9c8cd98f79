/* SPDX-License-Identifier: Apache-2.0 */
#include "perf/rigs/trio.h"

#include <stdlib.h>

#include "replication/replica.h"

#define NODES	3u
#define STEPS	16u /* of one request, that have something to say */
#define TICK_NS 1000000u

struct node {
	struct replica *replica;
	struct store *store;
	struct event event; /* the next one */
	void *replica_mem, *store_mem;
	uint32_t bit;		   /* 1 << its number */
	uint64_t request_id;	   /* of its client's session: 1, 2, ... */
	struct wire_header client; /* of the frames of that session */
	struct wire_header peer;   /* of the frames that it sends to the others */
};

struct packet {
	const struct node *from;
	const struct action *action;
};

struct trio {
	struct node nodes[NODES];
	struct node *node[NODES]; /* each of them */
	uint64_t now_ns;
	enum status status; /* of the first reply; UNKNOWN: none yet */
	struct packet queue[STEPS * ACTIONS_MAX];
	struct packet *end;	 /* of the queue */
	uint32_t writing;	 /* bitmap of nodes that have something for their logs */
	struct actions *actions; /* room for what the next step has to say */
	struct actions room[STEPS];
};

static struct replica_config config_of(uint8_t node)
{
	return (struct replica_config) { .cluster = 1,
					 .fingerprint = 2,
					 .seed = 3 + node,
					 .incarnation = 1,
					 .shard_count = 1,
					 .node = node,
					 .node_count = NODES,
					 .ops_max = 256,
					 .held_max = 1024,
					 .sessions_max = 4,
					 .clients_max = 16384, /* as many as a node knows */
					 .session_window = SESSION_WINDOW,
					 .retransmit_ns = 1000000000,
					 .replay_ns = 1000000000,
					 .hello_ns = 1000000000 };
}

static bool make_node(struct node *node, uint8_t number, uint32_t keys_max)
{
	struct replica_config config = config_of(number);
	struct store_config store = { .keys_max = keys_max,
				      .blob_bytes = keys_max * 2048ull,
				      .seed = 7 };

	node->replica_mem = aligned_alloc(64, round_up(replica_size(&config), 64));
	node->store_mem = aligned_alloc(64, round_up(store_size(&store), 64));
	if (!node->replica_mem || !node->store_mem)
		return false;
	memset(node->replica_mem, 0, replica_size(&config));
	memset(node->store_mem, 0, store_size(&store));
	node->bit = 1u << number;
	node->replica = replica_init(node->replica_mem, &config);
	node->store = store_init(node->store_mem, &store);
	return true;
}

static void reply(struct trio *t, struct node *node, const struct wire_message *m)
{
	if (t->status != STATUS_UNKNOWN)
		return;
	t->status = (enum status)m->status;
	if (m->type == WIRE_OPENED)
		node->client.session = load_u64(m->value);
}

/*
 * step: one step for the node's event. Messages stay where it has put them, and what they point at
 * is as it was when they are delivered: the next request comes later. So the rig costs little
 * beside what it measures.
 */
static inline enum step_next step(struct trio *t, struct node *node, enum event_kind kind)
{
	struct actions *said = t->actions;
	const struct action *a = said->list;
	enum step_next next;

	node->event.kind = kind;
	next = replica_step(node->replica, &node->event, said);
	if (said->count == 0)
		return next;
	for (const struct action *end = a + said->count; a != end; a++) {
		if (a->kind == ACTION_SEND) {
			*t->end++ = (struct packet) { node, a };
		} else if (a->kind == ACTION_REPLY) {
			reply(t, node, &a->message);
		} else {
			node->event.persist_seq_next++;
			t->writing |= node->bit;
		}
	}
	t->actions++;
	must(t->actions < t->room + STEPS);
	return next;
}

static __attribute__((noinline)) void go_on(struct trio *t, struct node *node, enum step_next next)
{
	while (next != STEP_DONE)
		next = step(t, node, next == STEP_TICK ? EVENT_TICK : node->event.kind);
}

/* run: the node's event, and what follows from it there. */
static inline void run(struct trio *t, struct node *node, enum event_kind kind)
{
	enum step_next next = step(t, node, kind);

	if (next != STEP_DONE)
		go_on(t, node, next);
}

/* entry_for: the entry a message needs, as the worker finds it (step.h). */
static struct entry *entry_for(struct store *s, const struct wire_message *m)
{
	uint64_t hash = store_hash(s, m->key, m->key_bytes);
	struct entry *e = store_find(s, hash, m->key, m->key_bytes);

	if (m->type == WIRE_GET || m->type == WIRE_VAL)
		return e;
	if (!e)
		return store_insert(s, hash, m->key, m->key_bytes, m->value_bytes);
	return store_reserve(s, e, m->value_bytes) ? e : NULL;
}

static void deliver(struct trio *t, const struct packet *p)
{
	const struct wire_message *m = &p->action->message;

	for (uint32_t left = p->action->to; left != 0; left &= left - 1) {
		struct node *to = t->node[__builtin_ctz(left)];

		to->event.header = &p->from->peer;
		to->event.message = m;
		to->event.entry = m->key_bytes ? entry_for(to->store, m) : NULL;
		run(t, to, EVENT_PEER);
	}
}

/* settle: until nothing is on its way, and all logs are written. */
static void settle(struct trio *t)
{
	const struct packet *p = t->queue;
	uint32_t left;

	do {
		for (; p != t->end; p++)
			deliver(t, p);
		left = t->writing;
		t->writing = 0;
		for (; left != 0; left &= left - 1) {
			struct node *n = t->node[__builtin_ctz(left)];

			n->event.durable_seq = n->event.persist_seq_next - 1;
			run(t, n, EVENT_DURABLE);
		}
	} while (p != t->end);
}

/* begin: nothing is under way. */
static void begin(struct trio *t)
{
	t->end = t->queue;
	t->actions = t->room;
	t->now_ns += 1000;
	for (struct node *n = t->nodes; n < t->nodes + NODES; n++)
		n->event.now_ns = t->now_ns;
}

enum status trio_request(struct trio *t, uint8_t node, struct wire_message *m)
{
	struct node *n = &t->nodes[node];

	begin(t);
	if (m->type != WIRE_OPEN)
		m->id = ++n->request_id;
	t->status = STATUS_UNKNOWN;
	n->event.header = &n->client;
	n->event.crowded = false;
	n->event.scan = NULL;
	n->event.message = m;
	n->event.entry = m->key_bytes ? entry_for(n->store, m) : NULL;
	run(t, n, EVENT_REQUEST);
	if (t->status == STATUS_UNKNOWN) /* what is answered at once has told nobody else */
		settle(t);
	return t->status;
}

/* install_view: the only one: all are members, with leases without end. */
static void install_view(struct trio *t)
{
	struct view view = { .epoch = 1 };

	for (uint8_t n = 0; n < NODES; n++) {
		view.members |= (uint8_t)(1u << n);
		view.incarnation[n] = view.since[n] = 1;
		t->nodes[n].peer = (struct wire_header) { .kind = WIRE_PEER,
							  .cluster = 1,
							  .epoch = view.epoch,
							  .from_incarnation = 1,
							  .to_incarnation = 1,
							  .from = n };
	}
	view.recovered = view.members;
	begin(t);
	for (struct node *n = t->nodes; n < t->nodes + NODES; n++) {
		n->event.persist_seq_next = 1;
		n->event.view = &view;
		run(t, n, EVENT_VIEW);
		n->event.lease_epoch = view.epoch;
		n->event.lease_end_ns = UINT64_MAX;
		run(t, n, EVENT_LEASE);
		run(t, n, EVENT_TICK); /* says HELLO */
	}
	settle(t);
}

static void open_sessions(struct trio *t)
{
	static const uint8_t first_request[WIRE_OPEN_BYTES] = {
		1, [WIRE_OPEN_RELEASE] = RELEASE_CURRENT
	};

	for (uint8_t n = 0; n < NODES; n++) {
		struct wire_header *client = &t->nodes[n].client;
		struct wire_message open = { .type = WIRE_OPEN,
					     .id = 100u + n, /* one client per node */
					     .value = first_request,
					     .value_bytes = WIRE_OPEN_BYTES };

		*client = (struct wire_header) {
			.kind = WIRE_REQUEST, .cluster = 1, .from = WIRE_NODE_CLIENT, .to = n
		};
		must(trio_request(t, n, &open) == STATUS_OK);
		must(client->session != 0);
		client->to_incarnation = 1;
	}
}

struct trio *trio_create(uint32_t keys_max)
{
	struct trio *t = calloc(1, sizeof(*t));

	if (!t)
		return NULL;
	t->now_ns = TICK_NS;
	for (uint8_t n = 0; n < NODES; n++) {
		t->node[n] = &t->nodes[n];
		if (!make_node(&t->nodes[n], n, keys_max)) {
			trio_destroy(t);
			return NULL;
		}
	}
	install_view(t);
	open_sessions(t);
	return t;
}

void trio_destroy(struct trio *t)
{
	for (uint32_t n = 0; n < NODES; n++) {
		free(t->nodes[n].replica_mem);
		free(t->nodes[n].store_mem);
	}
	free(t);
}
