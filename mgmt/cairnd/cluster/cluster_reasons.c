/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/cluster/cluster_priv.h"

#include <stdarg.h>
#include <stdio.h>

#include "mgmt/common/ctl_proto.h"
#include "mgmt/telemetry/display.h"
#include "replication/core/wire/squeeze.h"
#include "replication/membership/stall.h"

#define FIND_OUT	4u /* silences that are noticed and told of one after the other */
#define FIND_OUT_HELLOS 8u
#define NODE_NAMES_BYTES (NODES_MAX * (NODE_TEXT_BYTES + 2))

struct reasons {
	cluster_warn *warn;
	void *context;
	uint8_t about; /* see cluster_warn */
};

__attribute__((format(printf, 3, 4))) static void tell(const struct reasons *r, enum problem_id id,
						       const char *format, ...)
{
	char text[PROBLEM_TEXT_BYTES];
	va_list args;

	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	r->warn(r->context, id, text, r->about);
}

/*
 * heard_elsewhere: this node has not heard that member for so long that all must have found out if
 * it were dead, and yet a living member hears it.
 */
static bool heard_elsewhere(const struct cluster_look *look, uint8_t node)
{
	uint64_t late_ns = FIND_OUT * cluster_patience_ns(look->config) +
			   FIND_OUT_HELLOS * 1000u * look->config->timers_hello_us;
	uint64_t age_ns = cluster_heard_age_ns(look, node);
	uint8_t others = cluster_living(look) & (uint8_t) ~(1u << look->service->node | 1u << node);

	if (!look->disconnected || !cluster_in(cluster_agreed(look)->members, node) ||
	    age_ns == CONTROL_NEVER || age_ns < late_ns)
		return false;
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (cluster_in(others, n) && !cluster_in(look->disconnected[n], node))
			return true;
	return false;
}

static uint8_t silent_voters(const struct cluster_look *look)
{
	return (look->service->conf.voters | look->service->conf.voters_old) &
	       (uint8_t)~cluster_heard_set(look);
}

/* tell_late: it lacks processor time, or was left out for that. false: neither. */
static bool tell_late(const struct cluster_look *look, const struct reasons *r, uint8_t node)
{
	const struct membership_state *s = cluster_agreed(look);
	uint8_t flags = s->node[node].flags;
	bool late = stall_share(look->service->peer[node].usage.late) >= STALL_HIGH;
	bool marked = (flags & MEMBER_LEFT_OUT) && (flags & MEMBER_LATE);
	const char *then = " and responds late";
	char name[NODE_TEXT_BYTES];

	if ((!late && !marked) || (flags & (MEMBER_DRAINED | MEMBER_LEAVING)))
		return false;
	if (s->node[node].want == WANT_DATA && !cluster_in(s->members | s->shadows, node))
		then = " and is excluded until it has been healthy for its hold-down period";
	else if (marked)
		then = " and leads no shard until it has been healthy for its hold-down period";
	tell(r, PROBLEM_SHORT_OF_CPU, "%s %s starved of CPU time%s",
	     cluster_node_text(s, node, name), late ? "is" : "was", then);
	return true;
}

static void tell_node(const struct cluster_look *look, const struct reasons *r, uint8_t node)
{
	const struct membership_state *s = cluster_agreed(look);
	const char *state = cluster_node_state(look, node);
	uint64_t age_ns = cluster_heard_age_ns(look, node);
	char name[NODE_TEXT_BYTES], age[48] = "has not responded yet";

	if (cluster_heard(look, node) && !cluster_quorum(look))
		return; /* nothing can be done about it before there is a majority */
	cluster_node_text(s, node, name);
	if (cluster_heard(look, node) && cluster_is_out_of_space(look, node)) {
		tell(r, PROBLEM_STORE_TOO_SMALL,
		     "%s has stopped replicating because the data does not fit its memory", name);
		return;
	}
	if (age_ns != CONTROL_NEVER)
		snprintf(age, sizeof(age), "has not responded for %s",
			 display_duration((age_ns / 1000000), (char[DISPLAY_BYTES]) { 0 }));
	if (!cluster_heard(look, node) && heard_elsewhere(look, node))
		tell(r, PROBLEM_LINK_CUT, "%s %s, but other nodes can reach it: the link is down",
		     name, age);
	else if (!cluster_heard(look, node))
		tell(r, PROBLEM_PEERS_NOT_LINKED, "%s %s%s", name, age,
		     cluster_in(s->members, node) ? "; it is still a member" : "");
	else if (strcmp(state, CTL_STATE_DISK_FAILED) == 0)
		tell(r, PROBLEM_NODE_OUT,
		     "the disk of %s failed, or its log or store is too small; see that node's "
		     "status%s",
		     name,
		     s->node[node].flags & MEMBER_UNCOUNTED
			     ? ". If it was formatted as a witness, add it again with --witness"
			     : "");
	else if (tell_late(look, r, node))
		return;
	else if (strcmp(state, CTL_NODE_OUT) == 0)
		tell(r, PROBLEM_NODE_OUT, "%s is excluded from the view%s%s", name,
		     s->node[node].flags & MEMBER_LEFT_OUT
			     ? ": it was slow or unreachable, or its log or store is too small"
			     : "",
		     look->service->peer[node].holddown_ns
			     ? "; it will rejoin after its hold-down period"
			     : "");
	else if (strcmp(state, CTL_NODE_DRAINED) == 0)
		tell(r, PROBLEM_NODE_DRAINED, "%s is drained%s", name,
		     cluster_lacks_shard_vote(look->service, node)
			     ? " and does not vote in every Raft shard, although it is counted as "
			       "a voter; undrain it before you stop another node"
			     : "");
	else if (strcmp(state, CTL_NODE_JOINING) == 0 || strcmp(state, CTL_NODE_LEARNER) == 0)
		tell(r, PROBLEM_NODE_JOINING,
		     s->node[node].want == WANT_WITNESS
			     ? "%s does not vote yet"
			     : "%s is catching up and is not a member yet",
		     name);
	else if (strcmp(state, CTL_NODE_LEAVING) == 0)
		tell(r, PROBLEM_NODE_JOINING, "%s is being removed%s", name,
		     silent_voters(look) ? "; unreachable voters may be blocking the removal, so "
					   "start or remove them"
					 : "");
	else if (strcmp(state, CTL_STATE_WAITING) == 0)
		tell(r, PROBLEM_NODE_JOINING, "%s is a member but cannot serve at the moment",
		     name);
	else if (cluster_in(s->members, node) && (s->node[node].flags & MEMBER_LEFT_OUT))
		tell(r, PROBLEM_NODE_OUT,
		     "%s is slow (disk or network) and leads no shard until it has been healthy "
		     "for its hold-down period",
		     name);
}

/* tell_frames: what does not get there keeps a node out, or is refused. */
static void tell_frames(const struct cluster_look *look, const struct reasons *r, uint8_t node)
{
	const struct control_peer *p = &look->service->peer[node];
	char name[NODE_TEXT_BYTES], refused[96] = "";

	if (p->mtu == 0 || p->mtu >= SQUEEZE_MTU)
		return;
	if (p->refused_bytes != 0)
		snprintf(refused, sizeof(refused), "; an update of %u bytes was too large to send",
			 p->refused_bytes);
	tell(r, PROBLEM_SMALL_FRAMES,
	     "the path MTU to %s is %u bytes, but the largest updates need %u%s",
	     cluster_node_text(cluster_agreed(look), node, name), p->mtu, SQUEEZE_MTU, refused);
}

static void tell_disconnected(const struct cluster_look *look, const struct reasons *r,
			      uint8_t node)
{
	char name[NODE_TEXT_BYTES], other[NODE_TEXT_BYTES];
	uint8_t disconnected = cluster_disconnected_from(look, node);

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (cluster_in(disconnected, n))
			tell(r, PROBLEM_LINK_CUT, "%s receives nothing from %s: the link is down",
			     cluster_node_text(cluster_agreed(look), node, name),
			     cluster_node_text(cluster_agreed(look), n, other));
}

static const char *node_names(const struct cluster_look *look, uint8_t nodes,
			      char out[NODE_NAMES_BYTES])
{
	char name[NODE_TEXT_BYTES];
	size_t at = 0;

	out[0] = 0;
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (cluster_in(nodes, n))
			at += (size_t)snprintf(out + at, NODE_NAMES_BYTES - at, "%s%s",
					       at ? ", " : "",
					       cluster_node_text(cluster_agreed(look), n, name));
	return out;
}

static void tell_awaited(const struct cluster_look *look, const struct reasons *r)
{
	char awaited[NODE_NAMES_BYTES], suspects[NODE_NAMES_BYTES], limit[48];
	uint64_t wait_ms = max_u64(CONFIG_SUSPECT_WAIT_MS, look->config->timers_recover_ms);

	if (look->config->cluster_lossy_disks)
		snprintf(limit, sizeof(limit), "without a time limit (lossy_disks = 1)");
	else if (look->service->wait_is_unlimited)
		snprintf(limit, sizeof(limit), "without a time limit");
	else
		snprintf(limit, sizeof(limit), "for up to %llu s",
			 (unsigned long long)(wait_ms / MSEC_PER_SEC));
	tell(r, PROBLEM_AWAITING_NODES,
	     "waiting for %s %s: %s may have stopped uncleanly and lost acknowledged writes",
	     node_names(look, look->service->awaited, awaited)[0] ? awaited : "an election", limit,
	     node_names(look, look->service->suspects, suspects));
}

static void tell_founders(const struct cluster_look *look, const struct reasons *r)
{
	char missing[NODE_NAMES_BYTES];

	node_names(look, silent_voters(look), missing);
	tell(r, PROBLEM_AWAITING_FOUNDERS, "waiting for %s: %s",
	     missing[0] ? missing : "the first election",
	     cluster_agreed(look)->revision > 1
		     ? "an initial member that has never joined cannot complete a majority"
		     : "nodes with new disks elect a leader only when every initial member votes");
}

static void tell_whole(const struct cluster_look *look, const struct reasons *r)
{
	const struct membership_state *s = cluster_agreed(look);
	uint8_t voters = look->service->conf.voters | look->service->conf.voters_old;
	enum cluster_state state = cluster_status(look);
	bool led = look->service->leader < NODES_MAX;
	char names[NODE_NAMES_BYTES];

	if (look->service->awaited == CONTROL_WAITS)
		tell_founders(look, r);
	else if (cluster_awaits_nodes(look))
		tell_awaited(look, r);
	else if (state == CLUSTER_NO_QUORUM)
		tell(r, PROBLEM_NO_QUORUM, "no quorum: this node can reach %u of %u voters%s%s",
		     raft_bits(voters & cluster_heard_set(look)), raft_bits(voters),
		     led ? "" : " and knows no leader",
		     led || !raft_conf_quorum(&look->service->conf, cluster_heard_set(look))
			     ? ""
			     : ". An election may be in progress, the voters may be unable to "
			       "reach each other, or the node with the newest log may be down. If "
			       "this node's disk was reformatted, its vote does not count");
	else if (state == CLUSTER_READ_ONLY && cluster_copies(look) >= s->copies_min)
		tell(r, PROBLEM_VIEW_STUCK,
		     "writes wait for %s, which the cluster has not excluded",
		     node_names(look, s->members & (uint8_t)~cluster_living(look), names));
	else if (state == CLUSTER_READ_ONLY)
		tell(r, PROBLEM_READ_ONLY,
		     "writes are rejected: %u members%s, but copies_min is %u",
		     cluster_copies(look), s->engine == ENGINE_RAFT ? " reachable" : "",
		     s->copies_min);
	else if (state == CLUSTER_RECOVERING && s->closed)
		tell(r, PROBLEM_UNRESTORED,
		     "the cluster was created with --for-backup and serves no clients until the "
		     "backup is restored");
	else if (state == CLUSTER_RECOVERING)
		tell(r, PROBLEM_RECOVERING,
		     "the cluster is recovering from its disks: %u of %u voters reachable",
		     raft_bits(voters & cluster_heard_set(look)), raft_bits(voters));
}

/* tell_rivals: two clusters have this id: one with data, and one that began without them. */
static void tell_rivals(const struct cluster_look *look, const struct reasons *r)
{
	char names[NODE_NAMES_BYTES];

	if (node_names(look, look->service->rivals, names)[0] == 0)
		return;
	if (look->service->rivals & CONTROL_WAITS)
		tell(r, PROBLEM_TWO_CLUSTERS,
		     "data from a cluster with this ID exists on %s, so this newly formatted node "
		     "will not bootstrap an empty cluster",
		     names);
	else if (cluster_is_apart(look))
		tell(r, PROBLEM_TWO_CLUSTERS,
		     "this node has data from a cluster unknown to the newly formatted %s; it "
		     "keeps its data and does not participate",
		     names);
	else
		tell(r, PROBLEM_TWO_CLUSTERS,
		     "data from an older cluster with this ID exists on %s; this cluster was "
		     "bootstrapped without that data and leaves it untouched",
		     names);
}

/* Disks that run twice, or were put back to an older copy. */
static void tell_copies(const struct cluster_look *look, const struct reasons *r)
{
	char name[NODE_TEXT_BYTES];

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (look->service->peer[n].twin)
			tell(r, PROBLEM_TWIN, "rejected a second process with the same disk as %s",
			     cluster_node_text(cluster_agreed(look), n, name));
	if (look->service->forgot)
		tell(r, PROBLEM_OLD_COPY,
		     "this node's data directory is an older copy that lacks acknowledged state; "
		     "the node will vote again after catching up");
}

/* Returns the nodes that this node refuses. */
static uint8_t tell_outdated(const struct cluster_look *look, const struct reasons *r)
{
	const struct membership_state *s = cluster_agreed(look);
	uint8_t logged = look->service->peer[look->service->node].version_logged;
	uint8_t required = (uint8_t)max_u32(max_u32(s->version, logged), RELEASE_FLOOR);
	char name[NODE_TEXT_BYTES];
	uint8_t refused = 0;

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		const struct control_peer *p = &look->service->peer[n];

		if (!p->outdated || (s->revision != 0 && s->node[n].want == WANT_NONE))
			continue;
		tell(r, PROBLEM_OUTDATED_NODE,
		     "%s is refused: it runs release %s, but %s or later is required",
		     cluster_node_text(s, n, name), release_name(p->release),
		     release_name(required));
		refused |= (uint8_t)(1u << n);
	}
	return refused;
}

void cluster_version_notice(const struct cluster_look *look, cluster_warn *warn, void *context)
{
	char names[NODES_MAX * (NODE_TEXT_BYTES + 2)] = "", name[NODE_TEXT_BYTES];
	struct reasons r = { warn, context, NODES_MAX };
	size_t at = 0;

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (cluster_in(cluster_version_holders(look), n))
			at += (size_t)snprintf(names + at, sizeof(names) - at, "%s%s",
					       at ? ", " : "",
					       cluster_node_text(cluster_agreed(look), n, name));
	if (at != 0)
		tell(&r, PROBLEM_UPGRADE_UNFINISHED,
		     "the cluster version stays at %s until these nodes run release %s: %s",
		     release_name(membership_version(cluster_agreed(look))),
		     release_name(RELEASE_CURRENT), names);
}

static void tell_evidence(const struct cluster_look *look, const struct reasons *r)
{
	char name[NODE_TEXT_BYTES];
	bool is_needed = !cluster_in(look->service->evidence, look->service->node) &&
			 (!cluster_quorum(look) ||
			  cluster_copies(look) < cluster_agreed(look)->copies_min);

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (cluster_in(look->service->evidence, n))
			tell(r, PROBLEM_WRITES_LOST,
			     "a disk lost acknowledged writes, and the cluster resumed without "
			     "them. %s still holds them, so it neither serves nor votes%s",
			     cluster_node_text(cluster_agreed(look), n, name),
			     is_needed ? ". Without it, the cluster cannot accept writes" : "");
}

void cluster_reasons(const struct cluster_look *look, cluster_warn *warn, void *context)
{
	struct reasons r = { warn, context, NODES_MAX };
	uint8_t refused;

	if (!look->service)
		return;
	refused = tell_outdated(look, &r);
	tell_evidence(look, &r);
	if (refused != 0 && !raft_conf_quorum(&look->service->conf, (uint8_t)~refused))
		return; /* the fix for a lost quorum would suggest an unsafe recovery */
	if (cluster_in(look->service->evidence, look->service->node))
		return; /* what it knows of the others is out of date */
	if (cluster_agreed(look)->revision == 0 && look->service->forgot) {
		tell(&r, PROBLEM_LOG_BEGUN_ANEW,
		     "this node's log was damaged; the node is waiting for a majority of the other "
		     "nodes to start a full state transfer");
		return;
	}
	if (cluster_agreed(look)->revision == 0) {
		tell(&r, PROBLEM_NOT_ADDED,
		     "this node was formatted with --join but has not been added to a cluster");
		return;
	}
	if (!cluster_known(look))
		return;
	if (strcmp(cluster_node_state(look, look->service->node), CTL_NODE_ENGINE) == 0) {
		char text[PROBLEM_TEXT_BYTES];

		cluster_other_engine_text(look, text);
		tell(&r, PROBLEM_OTHER_ENGINE, "%s", text);
		return;
	}
	if (cluster_is_apart(look)) {
		tell_rivals(look, &r);
		return;
	}
	if (strcmp(cluster_node_state(look, look->service->node), CTL_NODE_OTHER) == 0) {
		tell(&r, PROBLEM_OTHER_DISK,
		     "node %u is registered with a different disk; this disk was reformatted or is "
		     "outdated",
		     look->service->node);
		return;
	}
	if (strcmp(cluster_node_state(look, look->service->node), CTL_NODE_REMOVED) == 0) {
		tell(&r, PROBLEM_REMOVED, "this node was removed from the cluster%s",
		     cluster_is_of_another(look) ? ", and its ID now belongs to another disk" : "");
		return; /* what it knows of the others is of before */
	}
	if (look->service->self == LIFE_REFUSED) {
		tell(&r, PROBLEM_TWIN,
		     "another process with the same disk is already running as node %u, so the "
		     "cluster rejects this one",
		     look->service->node);
		return;
	}
	tell_whole(look, &r);
	tell_copies(look, &r);
	tell_rivals(look, &r);
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		if (cluster_agreed(look)->node[n].want != WANT_NONE &&
		    !look->service->peer[n].outdated && !cluster_in(look->service->evidence, n))
			tell_node(look, &(struct reasons) { warn, context, n }, n);
		tell_disconnected(look, &r, n);
		tell_frames(look, &r, n);
	}
}

void cluster_pauses(const struct cluster_look *look, cluster_warn *warn, void *context)
{
	struct reasons r = { warn, context, NODES_MAX };
	char name[NODE_TEXT_BYTES];

	for (uint8_t n = 0; cluster_quorum(look) && n < NODES_MAX; n++) {
		uint8_t late = look->service->peer[n].usage.late;
		uint64_t least_ns = stall_longest_ns(late) / 2;

		if (cluster_agreed(look)->node[n].want == WANT_NONE || !cluster_heard(look, n) ||
		    stall_share(late) >= STALL_HIGH ||
		    least_ns < look->config->timers_detect_us * 1000u)
			continue;
		tell(&r, PROBLEM_SHORT_OF_CPU,
		     "%s got no CPU time for at least %llu ms in the last few minutes; such pauses "
		     "can cause it to be presumed dead",
		     cluster_node_text(cluster_agreed(look), n, name),
		     (unsigned long long)(least_ns / 1000000u));
	}
}
