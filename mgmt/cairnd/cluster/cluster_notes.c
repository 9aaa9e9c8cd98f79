/* SPDX-License-Identifier: Apache-2.0 */
/* What the view service notes, and what it answers to commands, as sentences. */
#include "mgmt/cairnd/cluster/cluster_priv.h"

#include <stdio.h>

#include "mgmt/cairnd/http/command.h"
#include "mgmt/telemetry/display.h"

const char *cluster_node_text(const struct membership_state *s, uint8_t node,
			      char out[NODE_TEXT_BYTES])
{
	if (node < NODES_MAX && s->node[node].name[0])
		snprintf(out, NODE_TEXT_BYTES, "node %u (%.15s)", node, s->node[node].name);
	else
		snprintf(out, NODE_TEXT_BYTES, "node %u", node);
	return out;
}

static const struct {
	const char *name, *text; /* %s: the node; %llu: the value */
	bool has_node, has_value;
} notes[NOTE_COUNT] = {
	[NOTE_VIEW] = { "view", "new view committed: epoch %llu", false, true },
	[NOTE_LEADER] = { "leader", "%s leads the view service, term %llu", true, true },
	[NOTE_DEAD] = { "dead", "%s stopped responding and is presumed dead", true, false },
	[NOTE_RESTARTED] = { "restarted", "%s restarted as incarnation %llu", true, true },
	[NOTE_UNREACHABLE] = { "unreachable", "%s cannot be reached by other members", true,
			       false },
	[NOTE_SLOW_DISK] = { "slow", "%s is slow: a durable write takes %llu us", true, true },
	[NOTE_DISK_STALLED] = { "slow", "the disk of %s has been stalled for %s", true, true },
	[NOTE_DISK_RESUMED] = { "disk_resumed", "the disk of %s resumed after a stall of %s", true,
				true },
	[NOTE_SLOW_LINK] = { "slow", "%s is slow: its shortest round trip takes %llu us", true,
			     true },
	[NOTE_LATE] = { "slow",
			"%s is slow: it is starved of CPU time and stalls for %llu ms per second",
			true, true },
	[NOTE_DISK_FAILED] = { "disk_failed",
			       "the log of %s failed: disk error, or the log or store is too "
			       "small; see that node's status",
			       true, false },
	[NOTE_SHADOW] = { "shadow", "%s is joining and catching up", true, false },
	[NOTE_MEMBER] = { "member", "%s is now a member", true, false },
	[NOTE_RECOVERED] = { "recovered", "the cluster is recovering from %llu disks", false,
			     true },
	[NOTE_COMMAND] = { "command", "operator command applied to %s: %llu", true, true },
	[NOTE_READ_ONLY] = { "read_only",
			     "writes are disabled: %llu members, fewer than copies_min", false,
			     true },
	[NOTE_TWIN] = { "twin", "rejected a second process with the same disk as %s", true, false },
	[NOTE_OLD_COPY] = { "old_copy",
			    "%s started from an older copy of its disk and is catching up", true,
			    false },
	[NOTE_EVIDENCE] = { "writes_lost",
			    "CAIRN-0178: %s holds acknowledged writes that the cluster has lost",
			    true, false },
	[NOTE_RIVAL] = { "other_cluster", "%s has data from another cluster with the same ID", true,
			 false },
	[NOTE_LEFT_OUT] = { "left_out", "%s was excluded from the view and is restarting", true,
			    false },
	[NOTE_VERSION] = { .name = "version" },
	[NOTE_OUTDATED] = { .name = "outdated" },
	[NOTE_OUTDATED_CLIENT] = { .name = "outdated_client" },
	[NOTE_MOVED] = { "moved", "%s has a new address", true, false },
	[NOTE_NAMED] = { "named", "%s has a new name", true, false },
	[NOTE_FRAMES] = { "frames", "the path MTU to %s is %llu bytes", true, true },
	[NOTE_TOO_LARGE] = { "too_large",
			     "the path MTU to %s is too small for an update of %llu bytes "
			     "including headers",
			     true, true },
	[NOTE_STOPPED_WAITING] = { "stopped_waiting",
				   "no longer waiting for %s: the cluster may resume without it",
				   true, false },
	[NOTE_REMOVAL_CANCELLED] = { "removal_cancelled",
				     "the removal of %s was cancelled: no other member is alive",
				     true, false },
	[NOTE_STRAY] = { "stray", "no other address claims to be %s any more", true, false },
};

const char *cluster_note_name(uint8_t note)
{
	return note < NOTE_COUNT && notes[note].name ? notes[note].name : "unknown";
}

/* place_text: of notes whose value is an address. */
static void place_text(const struct control_event *e, const char *node, char *out, size_t bytes)
{
	char now[16], before[16];

	config_ip_text((uint32_t)e->value, now);
	config_ip_text((uint32_t)(e->value >> 32), before);
	if (e->note == NOTE_MOVED)
		snprintf(out, bytes, "%s has a new address: %s (previously %s)", node, now, before);
	else
		snprintf(out, bytes, "ignoring a sender at %s that claims to be %s", now, node);
}

void cluster_outdated_client_text(uint32_t ip, char *out, size_t bytes)
{
	char address[16];

	config_ip_text(ip, address);
	snprintf(out, bytes,
		 "refused a client at %s that is older than release %s: upgrade its libcairn or "
		 "cairnctl",
		 address, release_name(RELEASE_FLOOR));
}

/* Only the leader notes why a node was excluded, so the view's own event names the node. */
static void view_text(const struct membership_state *s, char *out, size_t bytes)
{
	size_t at = (size_t)snprintf(out, bytes, "new view committed: epoch %u", s->epoch);
	const char *separator = ", which excludes ";
	char node[NODE_TEXT_BYTES];

	for (uint32_t n = 0; n < NODES_MAX && at < bytes; n++) {
		if (s->node[n].want != WANT_DATA || ((s->members | s->shadows) & (1u << n)))
			continue;
		at += (size_t)snprintf(out + at, bytes - at, "%s%s", separator,
				       cluster_node_text(s, (uint8_t)n, node));
		separator = ", ";
	}
}

/* Converts a time in nanoseconds to the unit that the note's text names. */
static uint64_t shown_value(const struct control_event *e)
{
	if (e->note == NOTE_SLOW_DISK || e->note == NOTE_SLOW_LINK)
		return e->value / 1000;
	if (e->note == NOTE_DISK_STALLED || e->note == NOTE_DISK_RESUMED)
		return e->value / 1000000;
	return e->value;
}

const char *cluster_note_text(const struct membership_state *state, const struct control_event *e,
			      char *out, size_t bytes)
{
	unsigned long long value = shown_value(e);
	char node[NODE_TEXT_BYTES], duration[DISPLAY_BYTES];

	cluster_node_text(state, e->node, node);
	if (e->note >= NOTE_COUNT || !notes[e->note].name)
		snprintf(out, bytes, "note %u about %s: %llu", e->note, node, value);
	else if (e->note == NOTE_VIEW && value == state->epoch)
		view_text(state, out, bytes);
	else if (e->note == NOTE_VERSION)
		snprintf(out, bytes, "the cluster version is now %s", release_name((uint8_t)value));
	else if (e->note == NOTE_OUTDATED)
		snprintf(out, bytes, "refusing %s, which runs release %s: upgrade that node", node,
			 release_name((uint8_t)value));
	else if (e->note == NOTE_OUTDATED_CLIENT)
		cluster_outdated_client_text((uint32_t)value, out, bytes);
	else if (e->note == NOTE_COMMAND)
		snprintf(out, bytes, "operator command applied: %s %s",
			 command_name((uint8_t)value),
			 value == VERB_COPIES || value >= VERB_OPEN ? "" : node);
	else if ((e->note == NOTE_MOVED || e->note == NOTE_STRAY) && value != 0)
		place_text(e, node, out, bytes);
	else if (e->note == NOTE_DEAD && value != 0)
		snprintf(out, bytes, "%s is dead: incarnation %llu has exited", node, value);
	else if (e->note == NOTE_DISK_STALLED || e->note == NOTE_DISK_RESUMED)
		snprintf(out, bytes, notes[e->note].text, node, display_duration(value, duration));
	else if (notes[e->note].has_node && notes[e->note].has_value)
		snprintf(out, bytes, notes[e->note].text, node, value);
	else if (notes[e->note].has_node)
		snprintf(out, bytes, notes[e->note].text, node);
	else
		snprintf(out, bytes, notes[e->note].text, value);
	return out;
}

const char *cluster_result_text(uint8_t code)
{
	static const char *const texts[COMMAND_CODE_COUNT] = {
		[COMMAND_DONE] = "done",
		[COMMAND_NO_LEADER] = "no leader is known, so the cluster cannot commit changes",
		[COMMAND_BUSY] = "another change is in progress",
		[COMMAND_UNKNOWN] =
			"the leader changed, so the command may or may not have been applied",
		[COMMAND_NO_SUCH_NODE] = "refused: the cluster has no such node",
		[COMMAND_EXISTS] = "refused: the ID, name or address is already in use",
		[COMMAND_LAST_MEMBER] =
			"refused: the node is the last member and holds the only replica",
		[COMMAND_TOO_FEW] = ("refused: there would be fewer members than copies_min, and "
				     "updates would stop"),
		[COMMAND_QUORUM] =
			"refused: a majority of the remaining voters would not be reachable",
		[COMMAND_NOT_READY] = "refused: the node has not caught up yet, or is a witness",
		[COMMAND_BAD] = "refused: a value is out of range",
	};

	return code < COMMAND_CODE_COUNT ? texts[code]
					 : "unrecognised result from a different release";
}

enum problem_id cluster_result_problem(uint8_t code)
{
	static const enum problem_id ids[COMMAND_CODE_COUNT] = {
		[COMMAND_DONE] = PROBLEM_NONE,
		[COMMAND_NO_LEADER] = PROBLEM_COMMAND_NO_LEADER,
		[COMMAND_BUSY] = PROBLEM_COMMAND_BUSY,
		[COMMAND_UNKNOWN] = PROBLEM_COMMAND_UNKNOWN,
		[COMMAND_NO_SUCH_NODE] = PROBLEM_COMMAND_NO_SUCH_NODE,
		[COMMAND_EXISTS] = PROBLEM_COMMAND_EXISTS,
		[COMMAND_LAST_MEMBER] = PROBLEM_COMMAND_LAST_MEMBER,
		[COMMAND_TOO_FEW] = PROBLEM_COMMAND_TOO_FEW,
		[COMMAND_QUORUM] = PROBLEM_COMMAND_QUORUM,
		[COMMAND_NOT_READY] = PROBLEM_COMMAND_NOT_READY,
		[COMMAND_BAD] = PROBLEM_COMMAND_BAD,
	};

	return code < COMMAND_CODE_COUNT ? ids[code] : PROBLEM_INTERNAL;
}
