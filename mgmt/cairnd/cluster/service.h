/* SPDX-License-Identifier: Apache-2.0 */
/*
 * service.h: cairnd's end of the file that the view service of its dataplane is seen and told
 * through (dataplane/telemetry/control.h). Follows the dataplane from process to process.
 */
#ifndef CAIRN_MGMT_CAIRND_SERVICE_H
#define CAIRN_MGMT_CAIRND_SERVICE_H

#include "dataplane/telemetry/stats.h"
#include "mgmt/cairnd/cluster/events.h"
#include "mgmt/common/liveness.h"

struct service {
	const struct config *config;
	struct control_region *region; /* NULL: none */
	struct liveness_watch watch;   /* of region; the caller polls watch.fd for input */
	uint64_t seen;		       /* newest event taken from it */
	struct control_status status;
	bool known;   /* status is of the process that runs */
	bool foreign; /* that is of another release, whose region this one cannot read */
	uint8_t unsafe;
	uint32_t command;     /* number of the last command, 0: none */
	uint64_t command_ns;
	/*
	 * Since when the first has not heard the second; and, bitmaps, for longer than is normal.
	 */
	uint64_t disconnected_ns[NODES_MAX][NODES_MAX];
	uint8_t disconnected[NODES_MAX];
	uint32_t stray[NODES_MAX]; /* who says to be that node speaks from there; 0: nobody */
	uint32_t former_ip;	   /* this node had that address before; 0: none is known */
	struct control_event outdated_client; /* the last NOTE_OUTDATED_CLIENT, or zeros */
	uint64_t leaderless_ns;	   /* engine raft: since when some shard here has no leader; 0 */
	bool leaderless;	   /* for longer than an election takes */
	uint64_t quorum_since_ns;  /* 0 without a quorum */
	uint64_t stuck_ns;	   /* Hermes: since when the view has had a failed member, or 0 */
	bool view_is_stuck;	   /* for longer than a failover takes */
	uint32_t peer_down[NODES_MAX]; /* newest incarnation handed to this region */
	struct {
		uint64_t from_ns, to_ns;
	} silence[NODES_MAX]; /* the last period in which each node did not respond */
	uint64_t mismatches; /* HELLO messages with other cluster parameters, at the last poll */
	uint64_t mismatch_end_ns; /* until when they are reported; 0 before the first poll */
	struct events events;
};

void service_init(struct service *s, const struct config *config);

/*
 * service_look: takes over status and events of the dataplane whose counters are *region (NULL:
 * none runs). Returns the status, NULL when there is none.
 */
const struct control_status *service_look(struct service *s, const struct stats_region *region,
					  uint64_t now_ns);

/*
 * service_ended: watch.fd is readable. true: no worker of the dataplane that service_look followed
 * last will ever send anything again; its process may take a while to end.
 */
bool service_ended(struct service *s);

/* service_leave: when cairnd stops; the dataplane may live on. */
void service_leave(struct service *s);

/*
 * service_command: hands it over. Its number, or 0 and *p: another one is open, or no service.
 * service_answer: of that command. false: not answered yet; *ret_known: it is the last one.
 */
uint32_t service_command(struct service *s, const struct membership_command *command,
			 uint64_t now_ns, struct problem *p);
bool service_answer(const struct service *s, uint32_t number, struct control_answer *ret_answer,
		    bool *ret_known);

/* service_peer_down: that process has ended, says its cairnd; once more changes nothing. */
void service_peer_down(struct service *s, uint8_t node, uint32_t incarnation);

#endif
