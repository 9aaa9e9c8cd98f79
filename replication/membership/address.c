/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Where the nodes are, and what they are called. A node is its disk, not its address: what is
 * agreed on says where it was, and it may come back elsewhere:
 *
 * - One life has one address. Who speaks from another one is believed when it names the disk agreed
 *   on, in a newer life, and nothing has come from the old place for longer than any promise lasts.
 *   So the clone of a disk whose owner lives is not heard, and no lease is void because of it.
 * - Who hears no majority tries the addresses of its configuration, too: all may have moved.
 * - The leader writes down where it hears a node, and what that calls itself. Others that have
 *   found one elsewhere tell it, or each other while there is no leader.
 *
 * Nothing here says who counts: that is what conf and disks are for, wherever a frame was sent.
 */
#include "replication/membership/membership_priv.h"

#define TRY_MIN		2u /* of detect_ns: so long frames go to one address before the next */
#define TRY_MAX		32u
#define TRY_SHARE	8u /* of the silence so far: whatever a way needs to open gets its time */
#define STRAY_TRIES	8u /* of quiet_ns: who is not believed for longer is worth a word */
#define PLACES		4u /* where a node is sought */
#define CONTACT_BEATS	8u /* one report in so many brings a MEMBERSHIP_CONTACT */
#define CONTACT_NAME_AT 16u
#define STUCK_QUESTIONS 64u /* more identity questions than a normal start needs */

_Static_assert(CONTACT_BEATS > NODES_MAX, "each node has its turn");
_Static_assert(CONTACT_NAME_AT + MEMBERSHIP_NAME_BYTES == MEMBERSHIP_CONTACT_BYTES,
	       "the name is last");

/* quiet_ns: whoever was silent for so long serves on nobody's word any more, and seems dead. */
static uint64_t quiet_ns(const struct membership *m)
{
	return max_u64(m->config.detect_ns, lease_promise_ns(m));
}

static void move(struct membership *m, uint8_t node, uint32_t ip)
{
	struct membership_address *p = &m->address[node];

	m->peers_changed |= p->ip != ip;
	p->ip = ip;
	p->since_ns = m->now_ns;
}

/*
 * newest_of: as the end of the log has it: who starts again does not know yet that this is agreed
 * on, and an address is no promise.
 */
static const struct membership_node *newest_of(const struct membership *m, uint8_t node)
{
	return m->latest.node[node].want != WANT_NONE ? &m->latest.node[node]
						      : &m->agreed.node[node];
}

void address_follow(struct membership *m)
{
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		const struct membership_node *node = newest_of(m, n);
		struct membership_address *p = &m->address[n];

		/* Who was removed has to be told so: it stays where it was. */
		if (n == m->config.node || node->want == WANT_NONE || node->ip == p->told)
			continue;
		p->told = node->ip;
		p->reported_ip = 0;
		if (p->ip == 0 || !watch_alive(m, n))
			move(m, n, p->told);
	}
}

/* tell_own: it comes back elsewhere; alone it would never learn that this was not agreed on yet. */
static void tell_own(struct membership *m)
{
	const struct membership_node *node = newest_of(m, m->config.node);
	uint32_t ip = m->config.ip[m->config.node];

	if (m->latest.revision > 1 && node->want != WANT_NONE &&
	    node->disk_id == m->config.disk_id && node->ip != ip)
		membership_note(m, NOTE_MOVED, m->config.node, (uint64_t)node->ip << 32 | ip);
}

void address_start(struct membership *m)
{
	for (uint8_t n = 0; n < NODES_MAX; n++)
		m->address[n].ip = n == m->config.node ? 0 : m->config.ip[n];
	address_follow(m);
	tell_own(m);
}

/* ---- who speaks from where ------------------------------------------------------------------- */

/*
 * Whether the sender names the registered disk. If this node knows of no such disk, the sender
 * must use the configured address, unless that address is silent and no leader can supply a newer
 * one. A node that knows no state yet accepts every sender.
 */
static bool is_proven(const struct membership *m, const struct membership_sender *from)
{
	uint32_t disk_id = membership_disk_id_of(m, from->node);
	bool is_unguided = !identity_is_known(m) || raft_leader(m->raft) == RAFT_NODE_NONE;
	bool lost = is_unguided && membership_is_quiet(m, from->node);
	bool expected = disk_id == 0 && (from->ip == m->config.ip[from->node] || lost);

	return membership_believes_all(m) || expected ||
	       (disk_id != 0 && disk_id == from->disk_id) ||
	       identity_knows_disk(m, from->node, from->disk_id);
}

void address_shown(struct membership *m, const struct membership_state *s)
{
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		if (n == m->config.node || s->node[n].want == WANT_NONE)
			continue;
		m->address[n].reported_ip = s->node[n].ip;
		m->address[n].shown = s->node[n].disk_id;
	}
}

bool membership_is_quiet(const struct membership *m, uint8_t node)
{
	uint64_t heard_ns = max_u64(m->peer[node].heard_ns, max_u64(m->start_ns, m->awake_ns));

	return watch_is_down(m, node) || m->now_ns - heard_ns > quiet_ns(m);
}

static uint32_t newest_life(const struct membership *m, uint8_t node)
{
	return max_u32(m->peer[node].incarnation, m->address[node].incarnation);
}

/* stray: somebody says to be that node, and is not believed: people should know. */
static void stray(struct membership *m, const struct membership_sender *from)
{
	struct membership_address *p = &m->address[from->node];

	if (p->stray != from->ip)
		p->stray_ns = m->now_ns;
	p->stray = from->ip;
	p->strayed_ns = m->now_ns;
}

/*
 * A reused ID has no registered disk at first, so only the address that the operator gave tells the
 * new node from the removed one. A response would raise the removed node's incarnation above the
 * floor, and let it take the ID back.
 */
static bool is_former_owner(const struct membership *m, const struct membership_sender *from)
{
	const struct membership_node *node = newest_of(m, from->node);

	return !membership_is_settled(node) && from->incarnation <= node->floor &&
	       from->ip != node->ip;
}

bool membership_locate(struct membership *m, const struct membership_sender *from)
{
	struct membership_address *p = &m->address[from->node];
	bool proven = is_proven(m, from);
	bool same_life = proven && from->incarnation == p->incarnation;
	/* An older copy, or one whose place a clone had: what it is told takes it further. */
	bool may_ask = from->asks && proven && membership_is_quiet(m, from->node);

	if (is_former_owner(m, from) || (same_life && from->ip != p->home && !may_ask)) {
		stray(m, from);
		return false;
	}
	if (from->ip != p->ip && p->ip != 0 && !same_life && !may_ask) {
		/* An older life: a frame that the network kept, or an older copy of the disk. */
		if (!proven || from->incarnation < newest_life(m, from->node) ||
		    !membership_is_quiet(m, from->node)) {
			stray(m, from);
			return false;
		}
	}
	if (from->ip != p->ip)
		move(m, from->node, from->ip);
	if (proven && from->incarnation > p->incarnation) {
		p->home = from->ip;
		p->incarnation = from->incarnation;
	}
	return true;
}

/* ---- looking for them ------------------------------------------------------------------------ */

/*
 * next_ip: where else the node may be; where it is sought now: nowhere else. Who is not lost has
 * the word of others: what was tried before counts for nothing any more.
 */
static uint32_t next_ip(const struct membership *m, uint8_t node, bool lost)
{
	const struct membership_address *p = &m->address[node];
	uint32_t list[PLACES] = { p->told, p->reported_ip, lost ? m->agreed.node[node].ip : 0,
				  lost ? m->config.ip[node] : 0 };
	uint32_t at = PLACES - 1;

	/* The rotation would skip every address between two equal ones. */
	for (uint32_t i = 0; i < PLACES; i++)
		for (uint32_t later = i + 1; later < PLACES; later++)
			if (list[later] == list[i])
				list[later] = 0;
	while (at > 0 && list[at] != p->ip)
		at--;
	for (uint32_t i = 1; i <= PLACES; i++)
		if (list[(at + i) % PLACES] != 0 && list[(at + i) % PLACES] != p->ip)
			return list[(at + i) % PLACES];
	return p->ip;
}

/* try_ns: for so long an address is tried. */
static uint64_t try_ns(const struct membership *m, uint8_t node)
{
	uint64_t silent_ns = m->now_ns - max_u64(m->start_ns, m->peer[node].heard_ns);
	uint64_t least_ns = TRY_MIN * m->config.detect_ns;

	return min_u64(max_u64(silent_ns / TRY_SHARE, least_ns), TRY_MAX * m->config.detect_ns);
}

static void seek(struct membership *m)
{
	bool lost = !watch_hears_majority(m) || membership_awaits_founders(m);

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		struct membership_address *p = &m->address[n];
		uint64_t since_ns = max_u64(p->since_ns, m->peer[n].heard_ns);

		if (n == m->config.node || m->agreed.node[n].want == WANT_NONE ||
		    watch_alive(m, n) || m->now_ns - since_ns < try_ns(m, n))
			continue;
		if (next_ip(m, n, lost) != p->ip)
			move(m, n, next_ip(m, n, lost));
	}
}

/* tell_strays: once when it begins, once when it is over (value 0). */
static void tell_strays(struct membership *m)
{
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		struct membership_address *p = &m->address[n];

		if (p->stray == 0)
			continue;
		if (m->now_ns - p->strayed_ns > STRAY_TRIES * quiet_ns(m) || p->stray == p->ip) {
			if (p->stray_told)
				membership_note(m, NOTE_STRAY, n, 0);
			p->stray = 0;
			p->stray_told = false;
		} else if (!p->stray_told &&
			   p->strayed_ns - p->stray_ns > STRAY_TRIES * quiet_ns(m)) {
			membership_note(m, NOTE_STRAY, n, p->stray);
			p->stray_told = true;
		}
	}
}

/* ---- contacts -------------------------------------------------------------------------------- */

/* found_at: where that node surely is; 0: not known. */
static uint32_t found_at(const struct membership *m, uint8_t node)
{
	const struct membership_address *p = &m->address[node];

	if (node == m->config.node)
		return m->config.ip[node];
	return p->home == p->ip && watch_alive(m, node) ? p->ip : 0;
}

/* name_of: as the node calls itself; "": it has not said. */
static const char *name_of(const struct membership *m, uint8_t node)
{
	return node == m->config.node ? m->config.name : m->called[node];
}

static bool is_news(const struct membership *m, uint8_t node)
{
	const struct membership_node *n = &m->agreed.node[node];
	uint32_t ip = found_at(m, node);
	const char *name = m->config.name;

	return n->want != WANT_NONE &&
	       ((ip != 0 && ip != n->ip) || (node == m->config.node && name[0] != 0 &&
					     strncmp(name, n->name, MEMBERSHIP_NAME_BYTES) != 0));
}

/*
 * Returns the nodes to tell where `node` is. Without a leader, two nodes that have both moved may
 * need each other's vote, and only a third node knows both addresses. One that has lost its log
 * cannot tell which addresses are new.
 */
static uint8_t contact_recipients(const struct membership *m, uint8_t node)
{
	uint8_t leader = raft_leader(m->raft), set = 0;

	if (leader < NODES_MAX)
		return leader != m->config.node && leader != node && is_news(m, node)
			       ? membership_bit(leader)
			       : 0;
	if (node == m->config.node || found_at(m, node) == 0 ||
	    !(is_news(m, node) || (m->self.forgot && raft_last(m->raft) == 0)))
		return 0;
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (n != node && n != m->config.node && watch_alive(m, n))
			set |= membership_bit(n);
	return set;
}

static void send_contact(struct membership *m, struct membership_actions *a, uint8_t to,
			 uint8_t node, uint32_t ip)
{
	memset(m->contact_out, 0, sizeof(m->contact_out));
	m->contact_out[0] = node;
	store_u32(m->contact_out + 4, ip);
	if (node == m->config.node)
		memcpy(m->contact_out + CONTACT_NAME_AT, m->config.name, MEMBERSHIP_NAME_BYTES);
	membership_send(a, to, MEMBERSHIP_CONTACT, m->contact_out, sizeof(m->contact_out));
}

/* Reports one node at a time. */
static void report_contact(struct membership *m, struct membership_actions *a)
{
	/* A node without a state sends no reports. */
	uint64_t beat =
		m->agreed.revision != 0 ? m->report_seq : m->now_ns / m->config.heartbeat_ns;
	uint8_t node = (uint8_t)(beat % CONTACT_BEATS);
	uint8_t to = node < NODES_MAX ? contact_recipients(m, node) : 0;

	if (to != 0)
		send_contact(m, a, to, node, found_at(m, node));
}

/* Whether the node has recently sent a report or an identity question from a proven address. */
static bool is_heard(const struct membership *m, uint8_t node)
{
	const struct membership_address *p = &m->address[node];
	bool is_at_proven_address = p->home != 0 && p->home == p->ip;
	bool is_asking = p->stuck_ns != 0 && m->now_ns - p->stuck_ns <= m->config.detect_ns;

	return is_at_proven_address && (is_asking || watch_alive(m, node));
}

/*
 * A starting node sends no reports until a majority has accepted it, so report_contact() neither
 * mentions nor reaches it. If it needs the consent of a voter whose address it lacks, only a third
 * node can introduce the two. Each question therefore gets the address of one other node, in turn.
 * For the same reason, report_contact() never uses contact_out in the same step.
 */
void address_on_question(struct membership *m, uint8_t asker, uint32_t count,
			 struct membership_actions *a)
{
	uint8_t heard[NODES_MAX], node;
	uint32_t heard_count = 0;

	if (count < STUCK_QUESTIONS)
		return;
	m->address[asker].stuck_ns = m->now_ns;
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (n != asker && n != m->config.node && is_heard(m, n))
			heard[heard_count++] = n;
	if (heard_count == 0)
		return;
	node = heard[count % heard_count];
	send_contact(m, a, membership_bit(asker), node, m->address[node].home);
}

static bool is_name(const uint8_t *name)
{
	uint32_t bytes = 0;

	while (bytes < MEMBERSHIP_NAME_BYTES && name[bytes] > ' ' && name[bytes] < 0x7f)
		bytes++;
	for (uint32_t i = bytes; i < MEMBERSHIP_NAME_BYTES; i++)
		if (name[i] != 0)
			return false;
	return bytes != 0 && bytes < MEMBERSHIP_NAME_BYTES;
}

void address_on_contact(struct membership *m, const struct membership_event *ev)
{
	const uint8_t *p = ev->message->payload;

	if (ev->message->payload_bytes != MEMBERSHIP_CONTACT_BYTES || p[0] >= NODES_MAX ||
	    p[0] == m->config.node)
		return;
	if (p[0] != ev->from)
		m->address[p[0]].reported_ip = load_u32(p + 4);
	else if (identity_is_known(m) && is_name(p + CONTACT_NAME_AT))
		memcpy(m->called[ev->from], p + CONTACT_NAME_AT, MEMBERSHIP_NAME_BYTES);
}

void address_look(struct membership *m, struct membership_actions *a)
{
	seek(m);
	tell_strays(m);
	report_contact(m, a);
}

/* ---- at the leader --------------------------------------------------------------------------- */

static bool is_renamed(const struct membership *m, uint8_t node, const char *name)
{
	return strncmp(name, m->agreed.node[node].name, MEMBERSHIP_NAME_BYTES) != 0;
}

/* yielding: of two nodes with one name who stays what it was; NODES_MAX: there are no such two. */
static uint8_t yielding(const struct membership *m, const char *const name[NODES_MAX])
{
	for (uint8_t a = 0; a < NODES_MAX; a++)
		for (uint8_t b = a + 1; b < NODES_MAX; b++) {
			if (!name[a] || !name[b] ||
			    strncmp(name[a], name[b], MEMBERSHIP_NAME_BYTES) != 0)
				continue;
			if (is_renamed(m, b, name[b]))
				return b;
			if (is_renamed(m, a, name[a]))
				return a;
		}
	return NODES_MAX;
}

/*
 * settle_names: everybody what it calls itself, unless another one is called that and stays so. Two
 * may change names. NULL: no such node.
 */
static void settle_names(const struct membership *m, const char *ret_name[NODES_MAX])
{
	uint8_t node;

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		const struct membership_node *now = &m->agreed.node[n];

		ret_name[n] = now->want == WANT_NONE  ? NULL
			      : name_of(m, n)[0] != 0 ? name_of(m, n)
						      : now->name;
	}
	while ((node = yielding(m, ret_name)) < NODES_MAX)
		ret_name[node] = m->agreed.node[node].name;
}

bool address_plan(struct membership *m)
{
	struct membership_state *s = NULL;
	const char *name[NODES_MAX];

	settle_names(m, name);
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		uint32_t before = m->agreed.node[n].ip, ip = found_at(m, n);
		bool moved = ip != 0 && ip != before;

		if (!name[n] || (!moved && !is_renamed(m, n, name[n])))
			continue;
		s = s ? s : plan_edit(m);
		if (moved) {
			s->node[n].ip = ip;
			membership_note(m, NOTE_MOVED, n, (uint64_t)before << 32 | ip);
		}
		if (is_renamed(m, n, name[n])) {
			memcpy(s->node[n].name, name[n], MEMBERSHIP_NAME_BYTES);
			membership_note(m, NOTE_NAMED, n, 0);
		}
	}
	return s != NULL;
}

uint8_t address_command(const struct membership *m, struct membership_state *s,
			const struct membership_command *c)
{
	uint32_t ip = found_at(m, c->node);

	if (c->ip == 0)
		return COMMAND_BAD;
	/* It is heard elsewhere: that is where it is. */
	if (ip != 0 && ip != c->ip)
		return COMMAND_EXISTS;
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (n != c->node && s->node[n].want != WANT_NONE && s->node[n].ip == c->ip)
			return COMMAND_EXISTS;
	s->node[c->node].ip = c->ip;
	return COMMAND_DONE;
}
