/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/cluster_priv.h"

#include <stdarg.h>
#include <stdio.h>

#include "mgmt/common/ctl_proto.h"
#include "replication/core/squeeze.h"
#include "replication/membership/stall.h"

#define FIND_OUT	4u /* silences that are noticed and told of one after the other */
#define FIND_OUT_HELLOS 8u

struct reasons {
	cluster_warn *warn;
	void *context;
};

__attribute__((format(printf, 3, 4))) static void tell(const struct reasons *r, enum problem_id id,
						       const char *format, ...)
{
	char text[PROBLEM_TEXT_BYTES];
	va_list args;

	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	r->warn(r->context, id, text);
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
	const char *then = ": it answers late";
	char name[NODE_TEXT_BYTES];

	if ((!late && !marked) || (flags & (MEMBER_DRAINED | MEMBER_LEAVING)))
		return false;
	if (s->node[node].want == WANT_DATA && !cluster_in(s->members | s->shadows, node))
		then = ", and is left out: it comes back once it has been well for its hold-down";
	else if (marked)
		then = ": it leads no shard until it has been well for its hold-down";
	tell(r, PROBLEM_SHORT_OF_CPU, "%s %s too little processor time%s",
	     cluster_node_text(s, node, name), late ? "gets" : "got", then);
	return true;
}

static void tell_node(const struct cluster_look *look, const struct reasons *r, uint8_t node)
{
	const struct membership_state *s = cluster_agreed(look);
	const char *state = cluster_node_state(look, node);
	uint64_t age_ns = cluster_heard_age_ns(look, node);
	char name[NODE_TEXT_BYTES], age[48] = "was not heard yet";

	if (cluster_heard(look, node) && !cluster_quorum(look))
		return; /* nothing can be done about it before there is a majority */
	cluster_node_text(s, node, name);
	if (age_ns != CONTROL_NEVER)
		snprintf(age, sizeof(age), "is silent: not heard for %llu ms",
			 (unsigned long long)(age_ns / 1000000));
	if (!cluster_heard(look, node) && heard_elsewhere(look, node))
		tell(r, PROBLEM_LINK_CUT, "%s %s; others hear it: the link is cut", name, age);
	else if (!cluster_heard(look, node))
		tell(r, PROBLEM_PEERS_NOT_LINKED, "%s %s%s", name, age,
		     cluster_in(s->members, node) ? "; it is still a member" : "");
	else if (strcmp(state, CTL_STATE_DISK_FAILED) == 0)
		tell(r, PROBLEM_NODE_OUT,
		     "the disk of %s failed, or is too small, or its store: its status says", name);
	else if (tell_late(look, r, node))
		return;
	else if (strcmp(state, CTL_NODE_OUT) == 0)
		tell(r, PROBLEM_NODE_OUT, "%s is left out%s%s", name,
		     s->node[node].flags & MEMBER_LEFT_OUT
			     ? ": it was slow or unreachable, or its log or store is too small"
			     : "",
		     look->service->peer[node].holddown_ns ? "; comes back after its hold-down"
							   : "");
	else if (strcmp(state, CTL_NODE_DRAINED) == 0)
		tell(r, PROBLEM_NODE_DRAINED, "%s is drained", name);
	else if (strcmp(state, CTL_NODE_JOINING) == 0 || strcmp(state, CTL_NODE_LEARNER) == 0)
		tell(r, PROBLEM_NODE_JOINING,
		     s->node[node].want == WANT_WITNESS ? "%s does not vote yet"
							: "%s copies data and is no member yet",
		     name);
	else if (strcmp(state, CTL_NODE_LEAVING) == 0)
		tell(r, PROBLEM_NODE_JOINING, "%s is on its way out for good%s", name,
		     silent_voters(look) ? ": voters are silent, which may be what it waits for:"
					   " start them, or remove them"
					 : "");
	else if (strcmp(state, CTL_STATE_WAITING) == 0)
		tell(r, PROBLEM_NODE_JOINING, "%s is a member and cannot serve at the moment",
		     name);
	else if (cluster_in(s->members, node) && (s->node[node].flags & MEMBER_LEFT_OUT))
		tell(r, PROBLEM_NODE_OUT,
		     "%s is slow, its disk or its links: until it has been well for its hold-down"
		     " it leads no shard",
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
		snprintf(refused, sizeof(refused), ": an update of %u bytes was too large for them",
			 p->refused_bytes);
	tell(r, PROBLEM_SMALL_FRAMES,
	     "frames to %s carry %u bytes (MTU), the largest updates need %u%s",
	     cluster_node_text(cluster_agreed(look), node, name), p->mtu, SQUEEZE_MTU, refused);
}

static void tell_disconnected(const struct cluster_look *look, const struct reasons *r,
			      uint8_t node)
{
	char name[NODE_TEXT_BYTES], other[NODE_TEXT_BYTES];
	uint8_t disconnected = cluster_disconnected_from(look, node);

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (cluster_in(disconnected, n))
			tell(r, PROBLEM_LINK_CUT, "%s does not hear %s: their link is cut",
			     cluster_node_text(cluster_agreed(look), node, name),
			     cluster_node_text(cluster_agreed(look), n, other));
}

static void tell_whole(const struct cluster_look *look, const struct reasons *r)
{
	const struct membership_state *s = cluster_agreed(look);
	uint8_t voters = look->service->conf.voters | look->service->conf.voters_old;
	const char *state = cluster_status(look);
	bool led = look->service->leader < NODES_MAX;

	if (strcmp(state, CTL_CLUSTER_NO_QUORUM) == 0)
		tell(r, PROBLEM_NO_QUORUM, "no majority: this node hears %u of %u voters%s%s",
		     raft_bits(voters & cluster_heard_set(look)), raft_bits(voters),
		     led ? "" : ", and no leader",
		     led || !raft_conf_quorum(&look->service->conf, cluster_heard_set(look))
			     ? ""
			     : ": they elect one, or do not hear each other, or who has the newest"
			       " log is not there: start all nodes; or they do not count this"
			       " node: was its disk formatted anew?");
	else if (strcmp(state, CTL_CLUSTER_READ_ONLY) == 0)
		tell(r, PROBLEM_READ_ONLY, "%u members%s, copies_min is %u: updates are refused",
		     cluster_copies(look), s->engine == ENGINE_RAFT ? " live" : "", s->copies_min);
	else if (strcmp(state, CTL_CLUSTER_RECOVERING) == 0 && s->closed)
		tell(r, PROBLEM_UNRESTORED,
		     "the cluster was made for a backup: programs wait until that is restored");
	else if (strcmp(state, CTL_CLUSTER_RECOVERING) == 0)
		tell(r, PROBLEM_RECOVERING,
		     "the cluster starts from its disks: %u of %u voters heard",
		     raft_bits(voters & cluster_heard_set(look)), raft_bits(voters));
}

/* tell_rivals: two clusters have this id: one with data, and one that began without them. */
static void tell_rivals(const struct cluster_look *look, const struct reasons *r)
{
	char names[NODES_MAX * (NODE_TEXT_BYTES + 2)] = "", name[NODE_TEXT_BYTES];
	size_t at = 0;

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (cluster_in(look->service->rivals, n))
			at += (size_t)snprintf(names + at, sizeof(names) - at, "%s%s",
					       at ? ", " : "",
					       cluster_node_text(cluster_agreed(look), n, name));
	if (at == 0)
		return;
	if (look->service->rivals & CONTROL_WAITS)
		tell(r, PROBLEM_TWO_CLUSTERS,
		     "data of a cluster with this id are on %s, and the disk of this node is new:"
		     " it does not found an empty cluster beside them",
		     names);
	else if (cluster_is_apart(look))
		tell(r, PROBLEM_TWO_CLUSTERS,
		     "this node has data of a cluster that is unknown to %s, formatted as if there"
		     " had been none: it gives up nothing, and takes no part",
		     names);
	else
		tell(r, PROBLEM_TWO_CLUSTERS,
		     "data of an older cluster with this id are on %s: this cluster began without"
		     " them, and leaves them alone",
		     names);
}

/* Disks that run twice, or were put back to an older copy. */
static void tell_copies(const struct cluster_look *look, const struct reasons *r)
{
	char name[NODE_TEXT_BYTES];

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (look->service->peer[n].twin)
			tell(r, PROBLEM_TWIN,
			     "a second process with the same disk as %s wants to be that node:"
			     " it is refused",
			     cluster_node_text(cluster_agreed(look), n, name));
	if (look->service->forgot)
		tell(r, PROBLEM_OLD_COPY,
		     "the data folder of this node is an older copy: it lacks what the node had"
		     " promised, copies that, and votes again after it");
}

void cluster_reasons(const struct cluster_look *look, cluster_warn *warn, void *context)
{
	struct reasons r = { warn, context };

	if (!look->service)
		return;
	if (cluster_agreed(look)->revision == 0 && look->service->forgot) {
		tell(&r, PROBLEM_LOG_BEGUN_ANEW,
		     "the log of this node was damaged: it waits for a majority of the others, to "
		     "copy"
		     " everything from them");
		return;
	}
	if (cluster_agreed(look)->revision == 0) {
		tell(&r, PROBLEM_NOT_ADDED,
		     "this node was formatted to join, and no cluster knows it");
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
		     "the cluster knows node %u with another disk: this one was formatted anew, or"
		     " is an old one",
		     look->service->node);
		return;
	}
	if (strcmp(cluster_node_state(look, look->service->node), CTL_NODE_REMOVED) == 0) {
		tell(&r, PROBLEM_REMOVED, "this node was removed%s: it is none of the cluster's",
		     cluster_is_of_another(look) ? ", and its number is another disk's" : "");
		return; /* what it knows of the others is of before */
	}
	if (look->service->self == LIFE_REFUSED) {
		tell(&r, PROBLEM_TWIN,
		     "another process runs with the same disk as this one, as node %u: this one is"
		     " refused, and takes no part",
		     look->service->node);
		return;
	}
	tell_whole(look, &r);
	tell_copies(look, &r);
	tell_rivals(look, &r);
	for (uint8_t n = 0; n < NODES_MAX; n++) {
		if (cluster_agreed(look)->node[n].want != WANT_NONE)
			tell_node(look, &r, n);
		tell_disconnected(look, &r, n);
		tell_frames(look, &r, n);
	}
}

void cluster_pauses(const struct cluster_look *look, cluster_warn *warn, void *context)
{
	struct reasons r = { warn, context };
	char name[NODE_TEXT_BYTES];

	for (uint8_t n = 0; cluster_quorum(look) && n < NODES_MAX; n++) {
		uint8_t late = look->service->peer[n].usage.late;
		uint64_t least_ns = stall_longest_ns(late) / 2;

		if (cluster_agreed(look)->node[n].want == WANT_NONE || !cluster_heard(look, n) ||
		    stall_share(late) >= STALL_HIGH ||
		    least_ns < look->config->timers_detect_us * 1000u)
			continue;
		tell(&r, PROBLEM_SHORT_OF_CPU,
		     "%s got no processor time for %llu ms or more within the last minutes: others"
		     " may take it for dead then",
		     cluster_node_text(cluster_agreed(look), n, name),
		     (unsigned long long)(least_ns / 1000000u));
	}
}
