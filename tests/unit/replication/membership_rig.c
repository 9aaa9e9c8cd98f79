/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/unit/replication/membership_rig.h"

#include <stdlib.h>

#include "replication/core/wire/raft_wire.h"
#include "replication/membership/founding.h"

#define JOIN_NS	   (3 * RIG_MS)
#define RESTART_NS (2 * RIG_MS)

static uint64_t rig_random(struct rig *r)
{
	r->random ^= r->random << 13;
	r->random ^= r->random >> 7;
	r->random ^= r->random << 17;
	return r->random;
}

/* number: the node that the machine in this place is, or says to be. */
static uint8_t number(const struct rig *r, uint8_t place)
{
	return r->node[place].plays != 0 ? (uint8_t)(r->node[place].plays - 1) : place;
}

/* is_at: the machine in this place is that node, or says so, and has that address. */
static bool is_at(const struct rig *r, uint8_t place, uint8_t node, uint32_t ip)
{
	return number(r, place) == node && r->node[place].ip == ip;
}

static bool has_clone(const struct rig *r, uint8_t node, uint32_t ip)
{
	for (uint8_t n = 0; n < RIG_NODES; n++)
		if (r->node[n].plays != 0 && is_at(r, n, node, ip))
			return true;
	return false;
}

/* ---- checks ---------------------------------------------------------------------------------- */

static bool is_member(const struct view *v, uint8_t node, uint32_t incarnation)
{
	return (v->members >> node & 1) != 0 && v->incarnation[node] == incarnation;
}

/* M-LEASE-GAP: nobody has installed a view without a member whose lease still runs. */
static void check_leases(const struct rig *r)
{
	for (uint8_t n = 0; n < RIG_NODES && !r->several; n++) {
		const struct rig_node *holder = &r->node[n];

		if (!holder->up || holder->lease_ns <= r->now_ns || holder->view.epoch == 0)
			continue;
		for (uint8_t i = 0; i < RIG_NODES; i++) {
			const struct view *v = &r->node[i].view;

			if (r->node[i].up && v->epoch > holder->view.epoch)
				must(is_member(v, number(r, n), holder->incarnation));
		}
	}
}

/* M-INCARN: a life that is over is never taken for the newest one. */
static void check_incarnations(struct rig *r, uint8_t node)
{
	struct rig_node *n = &r->node[node];

	for (uint8_t i = 0; i < RIG_NODES; i++) {
		uint32_t incarnation = membership_peer(n->service, i)->incarnation;

		must(incarnation >= n->heard[i] || incarnation == 0); /* 0: another disk */
		n->heard[i] = incarnation;
	}
}

static void check_view(struct rig *r, const struct view *v)
{
	struct view *known = &r->view[v->epoch % RIG_VIEWS];
	struct view agreed = *v;

	agreed.first_disk = false; /* each one's own */
	if (known->epoch == v->epoch && !r->several)
		must(view_same(known, &agreed));
	*known = agreed;
}

/* ---- what a node asks for -------------------------------------------------------------------- */

static void rig_send(struct rig *r, uint8_t from, uint8_t to, const struct raft_message *m)
{
	struct rig_packet *p;
	uint32_t copies = 1 + (rig_random(r) % 1000 < r->double_permille);

	uint32_t to_ip = membership_ip(r->node[from].service, to);

	if (!is_at(r, to, to, to_ip) && !has_clone(r, to, to_ip))
		return;
	if (r->cut[from][to] || rig_random(r) % 1000 < r->loss_permille)
		return;
	while (copies-- > 0 && r->packets < RIG_PACKETS) {
		p = &r->packet[r->packets++];
		p->due_ns = r->now_ns + r->delay_ns + r->slow_ns[from] + r->slow_ns[to] +
			    rig_random(r) % (r->delay_ns + 1);
		p->from = number(r, from);
		p->to = to;
		p->from_incarnation = r->node[from].incarnation;
		p->disk_id = r->node[from].disk_id;
		p->ip = r->node[from].ip;
		p->to_ip = to_ip;
		p->bytes = raft_message_bytes(m);
		must(p->bytes <= sizeof(p->data));
		raft_message_encode(p->data, m);
		if (!r->replay)
			r->old[r->olds++ % RIG_OLD] = *p;
	}
}

/* replay: something that was sent long ago arrives once more. */
static void replay(struct rig *r)
{
	uint64_t kept = min_u64(r->olds, RIG_OLD);
	const struct rig_packet *p = &r->old[rig_random(r) % kept];

	r->replay_ns = r->now_ns + RIG_MS / 10;
	if (r->packets < RIG_PACKETS && !r->cut[p->from][p->to]) {
		r->packet[r->packets] = *p;
		r->packet[r->packets++].due_ns = r->now_ns + r->delay_ns;
	}
}

struct rig_packet rig_last_packet(const struct rig *r, uint8_t from, uint8_t type)
{
	for (uint64_t age = 1;; age++) {
		const struct rig_packet *p = &r->old[(r->olds - age) % RIG_OLD];

		must(age <= min_u64(r->olds, RIG_OLD));
		if (p->from == from && p->data[0] == type)
			return *p;
	}
}

void rig_inject(struct rig *r, struct rig_packet packet)
{
	must(r->packets < RIG_PACKETS);
	packet.due_ns = r->now_ns;
	r->packet[r->packets++] = packet;
}

static void keep(struct rig_node *n, const struct membership_action *a)
{
	struct rig_record *k = &n->record[n->records++];

	must(n->records < RIG_RECORDS && a->persist_seq == n->seq_next);
	k->record = a->record;
	k->seq = n->seq_next++;
	k->incarnation = n->incarnation;
	if (a->record.entry.bytes)
		memcpy(k->data, a->record.entry.data, a->record.entry.bytes);
	k->record.entry.data = k->data;
}

static void installed(struct rig *r, uint8_t node)
{
	struct rig_node *n = &r->node[node];
	uint8_t bit = (uint8_t)(1u << number(r, node));

	n->view = *membership_installed(n->service);
	n->lease_ns = 0;
	check_view(r, &n->view);
	/* A life takes part once: on the disk it began on (R19). */
	if ((view_write_set(&n->view) & bit) &&
	    n->view.incarnation[number(r, node)] == n->incarnation) {
		uint32_t *disk_id = &r->lived[number(r, node)][n->incarnation % RIG_LIVES];

		must(*disk_id == 0 || *disk_id == n->disk_id);
		*disk_id = n->disk_id;
	}
	if (((n->view.shadows | (r->first.engine == ENGINE_RAFT ? n->view.members : 0)) & bit) &&
	    n->view.incarnation[number(r, node)] == n->incarnation && n->joined_ns == UINT64_MAX)
		n->joined_ns = r->now_ns + JOIN_NS;
}

static void start_write(const struct rig *r, struct rig_node *n)
{
	if (n->durable_due_ns != UINT64_MAX)
		return;
	n->pending_ns = r->now_ns;
	n->durable_due_ns = max_u64(r->now_ns, n->stalled_ns) + n->disk_ns;
}

void rig_stall_disk(struct rig *r, uint8_t node, uint64_t ns, bool is_busy)
{
	struct rig_node *n = &r->node[node];

	n->stalled_ns = r->now_ns + ns;
	if (n->durable_due_ns != UINT64_MAX)
		n->durable_due_ns = max_u64(n->durable_due_ns, n->stalled_ns);
	if (is_busy)
		start_write(r, n);
}

static void execute(struct rig *r, uint8_t node, const struct membership_actions *actions)
{
	struct rig_node *n = &r->node[node];

	for (uint32_t i = 0; i < actions->count; i++) {
		const struct membership_action *a = &actions->list[i];

		switch (a->kind) {
		case MEMBERSHIP_ACTION_SEND:
			for (uint8_t to = 0; to < RIG_NODES; to++)
				if (a->to >> to & 1)
					rig_send(r, node, to, &a->message);
			break;
		case MEMBERSHIP_ACTION_PERSIST:
			keep(n, a);
			start_write(r, n);
			break;
		case MEMBERSHIP_ACTION_INSTALL:
			installed(r, node);
			break;
		case MEMBERSHIP_ACTION_LEASE:
			n->unleased = a->lease_end_ns == 0;
			if (a->epoch == n->view.epoch)
				n->lease_ns = a->lease_end_ns;
			break;
		case MEMBERSHIP_ACTION_RESULT:
			n->result_id = a->id;
			n->result_code = a->code;
			break;
		case MEMBERSHIP_ACTION_NOTE:
			n->notes[a->code]++;
			n->note_value[a->code] = a->value;
			break;
		case MEMBERSHIP_ACTION_RESTART:
			n->restart_ns = r->now_ns + RESTART_NS;
			if (a->value > n->incarnation)
				n->incarnation = (uint32_t)a->value;
			n->forgot |= a->code != 0;
			break;
		case MEMBERSHIP_ACTION_WHOLE:
			n->forgot = false;
			break;
		case MEMBERSHIP_ACTION_PEERS:
		case MEMBERSHIP_ACTION_KNOWN:
		case MEMBERSHIP_ACTION_EVIDENCE:
		case MEMBERSHIP_ACTION_PEER_DOWN:
			break;
		}
	}
}

/* hurry: false: nothing is to be told. */
static bool hurry(struct rig *r, struct rig_node *n, struct membership_event *ev)
{
	if (!r->hasty || n->durable == n->seq_next - 1)
		return false;
	n->durable_due_ns = UINT64_MAX;
	n->durable = n->seq_next - 1;
	ev->kind = MEMBERSHIP_EVENT_DURABLE;
	ev->durable_seq = n->durable;
	return true;
}

static void step(struct rig *r, uint8_t node, struct membership_event *ev)
{
	static struct membership_actions actions;
	struct rig_node *n = &r->node[node];
	uint32_t rounds = 0;
	bool again;

	do {
		ev->now_ns = r->now_ns;
		ev->persist_seq_next = n->seq_next;
		again = membership_step(n->service, ev, &actions);
		execute(r, node, &actions);
		ev->kind = MEMBERSHIP_EVENT_TICK;
		must(++rounds < 200);
	} while (hurry(r, n, ev) || again);
	r->steps++;
	membership_check(n->service);
	check_leases(r);
	check_incarnations(r, node);
}

/* ---- life and death -------------------------------------------------------------------------- */

void rig_start(struct rig *r, uint8_t node)
{
	struct rig_node *n = &r->node[node];
	struct membership_config c = r->config;

	n->incarnation++;
	c.node = number(r, node);
	c.incarnation = n->incarnation;
	c.disk_id = n->disk_id;
	c.seed = r->config.seed + node * 77u + n->incarnation;
	c.joining = n->joining;
	memcpy(c.ip, n->file, sizeof(c.ip));
	c.ip[number(r, node)] = n->ip;
	memcpy(c.name, n->name, sizeof(c.name));
	c.engine = n->odd ? ENGINE_HERMES + ENGINE_RAFT - r->first.engine : r->first.engine;
	if (r->lives) {
		n->previous_life = n->life;
		n->life = membership_life((uint32_t)rig_random(r));
		c.life = n->life;
		c.previous_life = n->previous_life;
		c.forgot = n->forgot;
	}
	if (n->own_lease_ns != 0)
		c.lease_ns = n->own_lease_ns;
	free(n->mem);
	n->mem = calloc(1, membership_size(&c));
	must(n->mem != NULL);
	n->service = membership_init(n->mem, &c);
	for (uint32_t i = 0; i < n->records; i++)
		membership_recover(n->service, &n->record[i].record);
	membership_start(n->service, &r->first, r->now_ns);
	n->up = n->exists = true;
	n->seq_next = 1;
	n->durable = 0;
	n->durable_due_ns = UINT64_MAX;
	n->restart_ns = 0;
	n->paused_ns = 0;
	n->joined_ns = UINT64_MAX;
	n->health_ns = 0;
	memset(&n->view, 0, sizeof(n->view));
	memset(n->heard, 0, sizeof(n->heard));
	n->lease_ns = 0;
	n->unleased = false;
}

void rig_kill(struct rig *r, uint8_t node)
{
	struct rig_node *n = &r->node[node];
	uint32_t kept = 0;

	must(n->up);
	n->up = false;
	/* What was appended and is not durable is lost; sequences begin anew with every start. */
	for (uint32_t i = 0; i < n->records; i++)
		if (n->record[i].seq <= n->durable)
			kept = i + 1;
	n->records = kept;
	for (uint32_t i = 0; i < n->records; i++)
		n->record[i].seq = 0;
}

void rig_goodbye(struct rig *r, uint8_t node)
{
	struct membership_event ev = { .kind = MEMBERSHIP_EVENT_END };

	step(r, node, &ev);
}

void rig_confirm(struct rig *r, uint8_t node)
{
	step(r, node, &(struct membership_event) { .kind = MEMBERSHIP_EVENT_CONFIRM });
}

void rig_stop(struct rig *r, uint8_t node)
{
	rig_goodbye(r, node);
	rig_kill(r, node);
}

void rig_life_down(struct rig *r, uint8_t node, uint8_t told, uint32_t incarnation)
{
	struct membership_event ev = {
		.kind = MEMBERSHIP_EVENT_PEER_DOWN,
		.from = node,
		.incarnation = incarnation,
	};

	must(!r->node[node].up || incarnation < r->node[node].incarnation);
	if (r->node[told].up)
		step(r, told, &ev);
}

void rig_peer_down(struct rig *r, uint8_t node, uint8_t told)
{
	rig_life_down(r, node, told, r->node[node].incarnation);
}

void rig_new_disk(struct rig *r, uint8_t node)
{
	struct rig_node *n = &r->node[node];

	must(!n->up);
	if (!n->record)
		n->record = calloc(RIG_RECORDS, sizeof(*n->record));
	n->records = 0;
	n->incarnation = 0;
	n->disk_id += 100;
	n->joining = true;
	n->disk_ns = 50000;
}

void rig_format(struct rig *r, uint8_t node)
{
	rig_new_disk(r, node);
	r->node[node].joining = false;
	memset(r->view, 0, sizeof(r->view)); /* another cluster may count anew */
	memset(r->lived, 0, sizeof(r->lived));
}

struct rig_copy rig_copy(const struct rig *r, uint8_t node)
{
	const struct rig_node *n = &r->node[node];
	struct rig_copy copy = { .incarnation = n->incarnation, .forgot = n->forgot };

	for (uint32_t i = 0; i < n->records; i++)
		if (n->record[i].seq <= n->durable)
			copy.records = i + 1;
	return copy;
}

void rig_put_back(struct rig *r, uint8_t node, struct rig_copy copy, bool reboot)
{
	struct rig_node *n = &r->node[node];

	must(!n->up && copy.records <= n->records);
	n->records = copy.records;
	n->incarnation = copy.incarnation;
	n->forgot = copy.forgot;
	if (reboot)
		n->life = 0;
}

void rig_clone(struct rig *r, uint8_t place, uint8_t node, struct rig_copy copy)
{
	const struct rig_node *from = &r->node[node];
	struct rig_node *n = &r->node[place];

	must(!n->exists && from->records >= copy.records);
	n->record = calloc(RIG_RECORDS, sizeof(*n->record));
	must(n->record != NULL);
	memcpy(n->record, from->record, copy.records * sizeof(*n->record));
	for (uint32_t i = 0; i < copy.records; i++) {
		n->record[i].record.entry.data = n->record[i].data;
		n->record[i].seq = 0;
	}
	n->records = copy.records;
	n->plays = (uint8_t)(node + 1);
	n->disk_id = from->disk_id;
	n->ip = from->ip;
	n->incarnation = copy.incarnation;
	n->joining = from->joining;
	n->forgot = copy.forgot;
}

void rig_pause(struct rig *r, uint8_t node, uint64_t ns)
{
	r->node[node].paused_ns = r->now_ns + ns;
}

void rig_cut(struct rig *r, uint8_t a, uint8_t b, bool is_cut)
{
	r->cut[a][b] = r->cut[b][a] = is_cut;
}

void rig_isolate(struct rig *r, uint8_t node, bool is_cut)
{
	for (uint8_t n = 0; n < RIG_NODES; n++)
		rig_cut(r, node, n, is_cut);
}

/* ---- time ------------------------------------------------------------------------------------ */

static void give_health(struct rig *r, uint8_t node)
{
	struct rig_node *n = &r->node[node];
	struct membership_health h = {
		.epoch = n->view.epoch,
		.joined = r->now_ns >= n->joined_ns,
		.progress = true,
		.unleased = n->unleased,
		.heard = 0x7f,
		.stuck = n->stuck,
		.space = n->space,
		.raft_nodes = n->raft_nodes,
		.raft_voters = n->raft_voters,
		.late = n->late,
		.reads = n->reads,
		.stale_disk = n->stale_disk,
		.unverified = n->unverified,
		.disk_ns = n->disk_ns + r->now_ns / r->config.heartbeat_ns % 2,
	};
	struct membership_event ev = { .kind = MEMBERSHIP_EVENT_HEALTH, .health = &h };

	if (n->wrote_ns != 0) { /* as wal_latency_ns has it, of two workers */
		uint64_t idle_ns = r->now_ns - n->wrote_ns;
		uint64_t less_ns = idle_ns - min_u64(idle_ns, 500 * RIG_MS);

		h.disk_ns = max_u64(n->disk_ns >> idle_ns / 1000000000u,
				    n->disk_ns / 10 * 9 >> less_ns / 1000000000u);
	}
	for (uint32_t i = 0; i < n->records; i++) {
		if (n->record[i].seq <= n->durable)
			h.mark = i + 1;
		if (n->record[i].seq == 0)
			h.wrote = n->record[i].incarnation;
	}

	if (n->durable_due_ns != UINT64_MAX)
		h.disk_wait_us = (uint32_t)((r->now_ns - n->pending_ns) / 1000);
	n->health_wait_us = h.disk_wait_us;
	h.began = h.mark; /* only the first one counts */
	n->health_ns = r->now_ns + r->config.heartbeat_ns;
	step(r, node, &ev);
}

static void turn(struct rig *r, uint8_t node)
{
	struct rig_node *n = &r->node[node];
	struct membership_event ev = { .kind = MEMBERSHIP_EVENT_TICK };

	if (n->durable_due_ns <= r->now_ns) {
		n->durable_due_ns = UINT64_MAX;
		n->durable = n->seq_next - 1;
		ev.kind = MEMBERSHIP_EVENT_DURABLE;
		ev.durable_seq = n->durable;
		step(r, node, &ev);
	}
	if (n->health_ns <= r->now_ns)
		give_health(r, node);
	ev.kind = MEMBERSHIP_EVENT_TICK;
	if (membership_deadline_ns(n->service) <= r->now_ns)
		step(r, node, &ev);
	if (n->restart_ns != 0 && n->restart_ns <= r->now_ns) {
		rig_stop(r, node);
		rig_start(r, node);
	}
}

static void deliver(struct rig *r, uint32_t index)
{
	struct rig_packet p = r->packet[index];
	struct rig_node *n = &r->node[p.to];
	struct raft_message m;
	struct membership_event ev = {
		.kind = MEMBERSHIP_EVENT_MESSAGE,
		.from = p.from,
		.incarnation = p.from_incarnation,
		.disk_id = p.disk_id,
		.message = &m,
	};
	const struct membership_sender sender = {
		.ip = p.ip,
		.incarnation = p.from_incarnation,
		.disk_id = p.disk_id,
		.node = p.from,
		.asks = membership_asks(p.data, p.bytes),
	};
	uint32_t offset = 0;

	r->packet[index] = r->packet[--r->packets];
	must(raft_message_decode(p.data, p.bytes, &offset, &m) == WIRE_OK);
	if (n->up && is_at(r, p.to, p.to, p.to_ip) &&
	    membership_accepts(n->service, p.from, p.from_incarnation) &&
	    membership_locate(n->service, &sender))
		step(r, p.to, &ev);
	for (uint8_t i = 0; i < RIG_NODES; i++) {
		ev.kind = MEMBERSHIP_EVENT_MESSAGE;
		if (r->node[i].up && i != p.to && is_at(r, i, p.to, p.to_ip) &&
		    membership_locate(r->node[i].service, &sender))
			step(r, i, &ev);
	}
}

static uint64_t due_of(const struct rig_node *n)
{
	uint64_t due_ns = min_u64(n->durable_due_ns, n->health_ns);

	due_ns = min_u64(due_ns, membership_deadline_ns(n->service));
	if (n->restart_ns != 0)
		due_ns = min_u64(due_ns, n->restart_ns);
	return max_u64(due_ns, n->paused_ns);
}

/* next: one thing happens, at its time, but not after `end`. false: nothing until then. */
static bool next(struct rig *r, uint64_t end_ns)
{
	uint64_t best_ns = UINT64_MAX;
	uint32_t packet = UINT32_MAX;
	uint8_t node = 0;

	for (uint8_t n = 0; n < RIG_NODES; n++) {
		if (r->node[n].up && due_of(&r->node[n]) < best_ns) {
			best_ns = due_of(&r->node[n]);
			node = n;
		}
	}
	for (uint32_t i = 0; i < r->packets; i++) {
		const struct rig_node *to = &r->node[r->packet[i].to];
		uint64_t due_ns = max_u64(r->packet[i].due_ns, to->paused_ns);

		if (due_ns < best_ns) {
			best_ns = due_ns;
			packet = i;
		}
	}
	if (r->replay && max_u64(r->replay_ns, r->now_ns) < min_u64(best_ns, end_ns)) {
		r->now_ns = max_u64(r->replay_ns, r->now_ns);
		replay(r);
		return true;
	}
	if (best_ns > end_ns)
		return false;
	r->now_ns = max_u64(r->now_ns, best_ns);
	if (packet != UINT32_MAX)
		deliver(r, packet);
	else
		turn(r, node);
	return true;
}

void rig_run(struct rig *r, uint64_t ns)
{
	uint64_t end_ns = r->now_ns + ns;

	while (next(r, end_ns))
		continue;
	r->now_ns = end_ns;
}

bool rig_until(struct rig *r, bool (*condition)(struct rig *r, uint32_t argument),
	       uint32_t argument, uint64_t ns)
{
	uint64_t end_ns = r->now_ns + ns;

	while (!condition(r, argument)) {
		if (!next(r, end_ns))
			return false;
	}
	return true;
}

void rig_ask(struct rig *r, uint8_t node, const struct membership_command *c)
{
	struct membership_event ev = { .kind = MEMBERSHIP_EVENT_COMMAND, .command = c };

	step(r, node, &ev);
}

uint8_t rig_command(struct rig *r, uint8_t node, struct membership_command c)
{
	uint64_t end_ns = r->now_ns + 5000 * RIG_MS;

	c.id = ++r->command_id;
	rig_ask(r, node, &c);
	while (r->node[node].result_id != c.id)
		if (!next(r, end_ns))
			return UINT8_MAX;
	return r->node[node].result_code;
}

/* ---- making ---------------------------------------------------------------------------------- */

struct rig *rig_prepare(uint32_t data, uint32_t witnesses, enum membership_engine engine)
{
	struct rig *r = calloc(1, sizeof(*r));

	must(r != NULL && data + witnesses <= RIG_NODES);
	r->packet = calloc(RIG_PACKETS, sizeof(*r->packet));
	r->old = calloc(RIG_OLD, sizeof(*r->old));
	must(r->packet != NULL && r->old != NULL);
	r->random = 88172645463325252ull;
	r->delay_ns = 20000;
	r->now_ns = RIG_MS;
	r->config = (struct membership_config) {
		.seed = 1,
		.heartbeat_ns = 2 * RIG_MS,
		.election_ns = 20 * RIG_MS,
		.lease_ns = 60 * RIG_MS,
		.detect_ns = 30 * RIG_MS,
		.recover_ns = 1000 * RIG_MS,
		.holddown_ns = 2000 * RIG_MS,
		.slow_ns = 250 * RIG_MS,
		.slow_floor_ns = 5 * RIG_MS,
		.slow_factor = 20,
		.drift_ppm = 500,
	};
	r->first.revision = r->first.epoch = 1;
	r->first.engine = (uint8_t)engine;
	r->first.copies_min = data > 2 ? 2 : 1;
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		r->node[n].disk_id = n + 1u;
		r->node[n].disk_ns = 50000;
		r->node[n].ip = 0x0a000001u + n;
		if (n >= data + witnesses)
			continue;
		r->first.node[n].want = n < data ? WANT_DATA : WANT_WITNESS;
		r->first.node[n].ip = 0x0a000001u + n;
		r->first.node[n].name[0] = (char)('a' + n);
		r->node[n].record = calloc(RIG_RECORDS, sizeof(*r->node[n].record));
		must(r->node[n].record != NULL);
	}
	return r;
}

void rig_found(struct rig *r)
{
	for (uint8_t n = 0; n < RIG_NODES; n++)
		if (r->first.node[n].want != WANT_NONE)
			rig_start(r, n);
}

struct rig *rig_create(uint32_t data, uint32_t witnesses, enum membership_engine engine)
{
	struct rig *r = rig_prepare(data, witnesses, engine);

	rig_found(r);
	return r;
}

struct rig *rig_served(uint32_t data, uint32_t witnesses)
{
	struct rig *r = rig_create(data, witnesses, ENGINE_HERMES);

	must(rig_until(r, rig_members, (1u << data) - 1, 2000 * RIG_MS));
	must(rig_until(r, rig_leased, (1u << data) - 1, 1000 * RIG_MS));
	return r;
}

void rig_destroy(struct rig *r)
{
	for (uint8_t n = 0; n < RIG_NODES; n++) {
		free(r->node[n].mem);
		free(r->node[n].record);
	}
	free(r->packet);
	free(r->old);
	free(r);
}

/* ---- conditions ------------------------------------------------------------------------------ */

uint8_t rig_leader(const struct rig *r)
{
	uint8_t leader = RAFT_NODE_NONE;
	uint32_t term = 0;

	for (uint8_t n = 0; n < RIG_NODES; n++) {
		const struct raft *raft;

		if (!r->node[n].up)
			continue;
		raft = membership_raft(r->node[n].service);
		if (raft_role(raft) != RAFT_LEADER || raft_term(raft) < term)
			continue;
		term = raft_term(raft);
		leader = n;
	}
	return leader;
}

const struct membership_state *rig_newest(const struct rig *r)
{
	const struct membership_state *newest = &r->first;

	for (uint8_t n = 0; n < RIG_NODES; n++) {
		const struct membership_state *s;

		if (!r->node[n].up)
			continue;
		s = membership_state(r->node[n].service);
		if (s->revision > newest->revision)
			newest = s;
	}
	return newest;
}

bool rig_members(struct rig *r, uint32_t members)
{
	const struct membership_state *s = rig_newest(r);

	if (s->members != members || s->shadows != 0)
		return false;
	for (uint8_t n = 0; n < RIG_NODES; n++)
		if ((members >> n & 1) && r->node[n].view.epoch != s->epoch)
			return false;
	return true;
}

bool rig_led(struct rig *r, uint32_t ignored)
{
	(void)ignored;
	return rig_leader(r) != RAFT_NODE_NONE;
}

bool rig_leased(struct rig *r, uint32_t nodes)
{
	for (uint8_t n = 0; n < RIG_NODES; n++)
		if ((nodes >> n & 1) && (!r->node[n].up || r->node[n].lease_ns <= r->now_ns))
			return false;
	return true;
}

bool rig_voters(struct rig *r, uint32_t voters)
{
	uint8_t leader = rig_leader(r);
	const struct raft_conf *conf;

	if (leader == RAFT_NODE_NONE)
		return false;
	conf = raft_conf(membership_raft(r->node[leader].service));
	return conf->voters == voters && conf->voters_old == 0 &&
	       !raft_configuring(membership_raft(r->node[leader].service));
}

static bool awaits_founders(struct rig *r, uint32_t node)
{
	return membership_awaits_founders(r->node[node].service);
}

void rig_skip_founders(struct rig *r, uint8_t node)
{
	const struct membership_command resume = { .verb = VERB_RESUME, .flags = COMMAND_FORCE };

	must(rig_until(r, awaits_founders, node, 2000 * RIG_MS));
	rig_run(r, r->config.detect_ns); /* until it has heard all running founders */
	must(rig_command(r, node, resume) == COMMAND_DONE);
}

struct membership_command rig_add_command(uint8_t node, enum membership_want want)
{
	return (struct membership_command) { .verb = VERB_ADD,
					     .node = node,
					     .want = (uint8_t)want,
					     .ip = 0x0a000001u + node,
					     .name = { 'n', 'e', 'w', (char)('a' + node) } };
}
