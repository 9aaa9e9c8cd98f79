/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lab_state.h: what a lab is and its file DIR/lab.json, which other programs (cairn-bench, tests)
 * read too. The file is written before anything is started, so that `lab down` can clean up
 * whatever came of it, and is what makes a folder a lab: nothing is ever removed from a folder
 * without one.
 *
 *   DIR/lab.json  switch.log  switch.sock
 *   DIR/node<i>/node.toml  cairnd.log  data/
 *   RUN/node<i>/cairnd.sock  stats  ...
 *
 * RUN is in memory (/dev/shm), or DIR/run where there is none: a node writes its counters there
 * every 2 ms, which is nothing for a disk.
 *
 * lab.json: "schema" "cairn.lab/1"; "state" "starting" or "up"; "dir"; "links" (LAB_LINKS_NAMES);
 * "nodes", "shards", "workers", "port_base"; "engine" "hermes" or "raft"; "reads"; "founders";
 * "witnesses": numbers of nodes; "timers": {"heartbeat_us", ..}; "cluster" (hex string); "idle";
 * "hugepages"; "keys"; "value_bytes"; "wal_bytes"; "fault" (the faults of the switch, or "off");
 * "run" (the folder RUN); "control": ["RUN/node0/cairnd.sock", ..]; "gateway": where a UDP client
 * reaches each node:
 * ["127.0.0.1:PORT", ..], one port for all shards with a switch; otherwise ["ADDRESS:PORT", ..],
 * shard s at PORT + s; with a switch only: "memif_socket" (abstract name), "memif_client_first",
 * "memif_clients": ids that are free for polled clients; "ports": of the switch, for nodes, and
 * "gateway_ports" of all of them; "metrics": ["ADDRESS:PORT", ..]; with namespaces only:
 * "bridge" (the host's interface), "netns": [..] and, if routed, "router" (a namespace); "redis":
 * ["ADDRESS:PORT", ..], with namespaces the paths of UNIX sockets.
 */
#ifndef CAIRN_MGMT_LAB_LAB_STATE_H
#define CAIRN_MGMT_LAB_LAB_STATE_H

#include <stdbool.h>
#include <stdint.h>

#include "mgmt/cli/lab_file.h"
#include "replication/core/types.h"

#define LAB_FAULT_BYTES	    256u
#define LAB_CLIENTS	    4u /* memif client ports */
#define LAB_VALUE_BYTES_MIN (64ull << 20)
#define LAB_LISTEN_PORT	    7390u /* of every cairnd, each at an address of its own */
#define LAB_METRICS_PORT    7391u /* likewise */
#define LAB_REDIS_PORT	    7379u /* not Redis' own, which may be taken at all addresses */

/* [timers] of the view service at every node. Slower than the defaults: cores are shared. */
#define LAB_TIMERS(X)           \
	X(heartbeat_us, 25000)  \
	X(election_us, 150000)  \
	X(lease_us, 300000)     \
	X(detect_us, 200000)    \
	X(recover_ms, 1000)     \
	X(holddown_ms, 2000)    \
	X(slow_ms, 2000)        \
	X(slow_floor_us, 50000) \
	X(slow_factor, 20)

#define LAB_TIMER_AUTO UINT64_MAX /* the node chooses it */

struct lab_timers {
#define LAB_TIMER(name, value) uint64_t name;
	LAB_TIMERS(LAB_TIMER)
#undef LAB_TIMER
};

enum lab_links {
	LAB_MEMIF,  /* shared memory, through cairn-switch */
	LAB_VETH,   /* af_packet: in network namespaces on a bridge */
	LAB_MESH,   /* memif, plus a direct link between each pair of initial members */
	LAB_UDP,    /* udp: on loopback addresses */
	LAB_ROUTED, /* udp: in network namespaces behind a router, without capabilities */
};

#define LAB_LINKS_NAMES "memif", "veth", "mesh", "udp", "routed"

struct lab {
	char dir[LAB_DIR_BYTES]; /* absolute, no symlinks */
	char run[LAB_DIR_BYTES]; /* made by lab_state_make_run */
	char tag[8];		 /* random hex: makes names unique per lab */
	char memif_socket[32];
	char idle[16];
	char fault[LAB_FAULT_BYTES];
	char engine[8];
	char reads[16]; /* [cluster] reads; empty if the lab does not set it */
	struct lab_timers timers;
	uint64_t cluster, keys, wal_bytes;
	bool for_backup;	 /* it may have the ID of the cluster that was backed up */
	uint64_t versions_above; /* while it is founded */
	uint64_t value_bytes;	 /* memory of each node for keys and values */
	uint32_t nodes, shards, workers;
	uint32_t ports;	    /* of the switch: room for nodes that are added */
	uint32_t founders;  /* nodes that founded the cluster; the others joined */
	uint32_t witnesses; /* bitmap of nodes */
	uint16_t port_base;
	uint16_t gateway[NODES_MAX];
	enum lab_links links;
	bool hugepages; /* use them when enough are free */
	bool redis;	/* its nodes have gateways: no older release has made it */
	bool up;
};

/* Returns the value of --links. */
static inline const char *lab_state_links(const struct lab *lab)
{
	return (const char *[]) { LAB_LINKS_NAMES }[lab->links];
}

/* Returns the links with this name, or LAB_MEMIF if there are none. */
enum lab_links lab_state_links_named(const char *name);

static inline bool lab_state_has_switch(const struct lab *lab)
{
	return lab->links == LAB_MEMIF || lab->links == LAB_MESH;
}

static inline bool lab_state_has_namespaces(const struct lab *lab)
{
	return lab->links == LAB_VETH || lab->links == LAB_ROUTED;
}

/* lab_state_load: CTL_EXIT_OK, or the exit code of its error, as lab_file_load. */
int lab_state_load(const char *dir, struct lab *ret_lab);

/* lab_state_value_bytes: memory for so many keys with values of average size. */
uint64_t lab_state_value_bytes(uint64_t keys);

/* lab_state_save: replaces lab.json as a whole. CTL_EXIT_OK or CTL_EXIT_FAILED. */
int lab_state_save(const struct lab *lab);

/* lab_state_json: the object that is saved; the caller's reference. */
json_t *lab_state_json(const struct lab *lab);

/*
 * lab_state_lock: locks the folder itself for a command that changes the lab; it must exist. The
 * lock ends with the process. CTL_EXIT_OK; CTL_EXIT_CONFLICT when another command holds it or has
 * just removed the folder; CTL_EXIT_DENIED or CTL_EXIT_FAILED when it cannot be opened.
 */
int lab_state_lock(const char *dir);

/* lab_state_load_locked: the lab that the command means, for a command that changes it. */
int lab_state_load_locked(const struct ctl_call *call, struct lab *ret_lab);

/* lab_state_make_run: makes and sets lab->run. CTL_EXIT_OK or CTL_EXIT_FAILED. */
int lab_state_make_run(struct lab *lab);

/* Paths of a lab. file: "" for the folder itself. */
void lab_state_path(const struct lab *lab, const char *file, char out[LAB_PATH_BYTES]);
void lab_state_node_path(const struct lab *lab, uint32_t node, const char *file,
			 char out[LAB_PATH_BYTES]);

/* lab_state_control: the control socket of a node. */
void lab_state_control(const struct lab *lab, uint32_t node, char out[LAB_PATH_BYTES]);

/*
 * lab_state_listen: where the cairnd of a node hears from the others: an address of the loopback
 * interface that no other lab has, so that no port need be found. Not for a lab with
 * namespaces.
 */
const char *lab_state_listen(const struct lab *lab, uint32_t node, char out[32]);

/* lab_state_metrics: likewise, where it has its metrics and its status page. */
const char *lab_state_metrics(const struct lab *lab, uint32_t node, char out[32]);

/* lab_state_redis: likewise, for clients of Redis; with namespaces, a UNIX socket. */
const char *lab_state_redis(const struct lab *lab, uint32_t node, char out[LAB_PATH_BYTES]);

/* Returns a node's [net] address, without a prefix. */
const char *lab_state_address(const struct lab *lab, uint32_t node, char out[16]);

/* lab_state_endpoint: "ADDRESS:PORT" of a node for UDP clients. */
void lab_state_endpoint(const struct lab *lab, uint32_t node, char out[32]);

#endif
