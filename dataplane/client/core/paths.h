/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Measures the paths to the servers (docs/design/network.md, Congestion control), to limit the
 * requests in flight and to find the nearest server. The probe is an OPEN, which a node answers
 * without waiting for its disk or its peers. Internal to the client core.
 */
#ifndef CAIRN_DATAPLANE_CLIENT_CORE_PATHS_H
#define CAIRN_DATAPLANE_CLIENT_CORE_PATHS_H

#include "dataplane/client/core/core.h"
#include "replication/core/transfer/congestion.h"

struct op;
struct server_session;

struct session_timing {
	uint64_t probe_ns; /* when the oldest unanswered OPEN was sent */
	uint64_t gaps_ns;  /* that of struct client_paths at that time */
	uint32_t probes;   /* unanswered OPENs */
	bool is_timed;	   /* the next OPENED answers the OPEN of probe_ns */
	/* For reads and for updates: the latest response, and the newest request answered. */
	uint64_t answered_ns[2], answered_sent_ns[2];
};

struct client_path {
	struct congestion congestion;
	uint64_t probe_ns; /* earliest time of the next probe */
	uint64_t sampled_ns;
	uint64_t least_ns; /* the shortest response time of this survey, or 0 */
	uint32_t samples;  /* probes answered in this survey */
};

struct client_paths {
	struct client_path server[CLIENT_SERVERS_MAX];
	uint32_t window; /* for each shard's reads, and for its updates; 0 for no limit */
	uint64_t polled_ns, gaps_ns; /* the latest poll, and the sum of the long gaps before it */
	uint64_t slow_until_ns;	     /* responses were slow shortly before this time */
	uint32_t survey_rounds;
	uint64_t survey_ns; /* earliest time of the next round */
	uint16_t far;	    /* bitmap of the servers that are clearly farther than `nearest` */
	uint8_t nearest;
};

/* Call this whenever the application has looked for responses. */
void paths_on_poll(struct client_core *c);

/* Call these when an OPEN has been sent, and when the server has accepted one. */
void paths_on_open(const struct client_core *c, struct server_session *ss);
void paths_on_opened(struct client_core *c, struct server_session *ss);

/* Call this for the response to a request that was first sent at sent_ns. */
void paths_on_response(struct client_core *c, struct server_session *ss, bool is_update,
		       uint64_t sent_ns);

/* Call this when an operation leaves a server that is silent or cannot serve. */
void paths_on_failure(struct client_core *c, uint8_t server);

/*
 * Call this when an operation's timer expires. While its server keeps answering earlier requests,
 * it is probably queued and not lost. In that case, this sets the timer again and returns true.
 * Under congestion, it also postpones the failover from a server that responds.
 */
bool paths_defer(struct client_core *c, struct op *op);

#endif
