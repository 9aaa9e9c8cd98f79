/* SPDX-License-Identifier: Apache-2.0 */
/*
 * config.h: the settings of one node. One table (config_keys.c) is parser, default, range and
 * documentation of every key: example.toml is printed from it. A file holds only what differs
 * from the defaults. Reading has two steps: config_parse_text turns text into values and knows
 * syntax, names and types; config_validate knows every limit and touches nothing but the struct.
 */
#ifndef CAIRN_MGMT_COMMON_CONFIG_H
#define CAIRN_MGMT_COMMON_CONFIG_H

#include "mgmt/common/config_endpoint.h"
#include "mgmt/common/machine.h"
#include "mgmt/common/problem.h"
#include "mgmt/common/toml.h"
#include "replication/membership/membership.h"

/* With lossy_disks = 0, the least time for which a node with a suspect disk waits for its peers. */
#define CONFIG_SUSPECT_WAIT_MS 60000u

#define CONFIG_PATH_BYTES	 256u
#define CONFIG_NAME_BYTES	 MEMBERSHIP_NAME_BYTES
#define CONFIG_DEVICE_BYTES	 64u /* as NETDEV_DEVICE_BYTES */
#define CONFIG_KEYS_MAX		 96u
#define CONFIG_FILE_BYTES_MAX	 (1u << 20)
#define CONFIG_SHARDS_DEFAULT	 4u
#define CONFIG_REDIS_THREADS_MAX 8u
#define CONFIG_CORES_MAX	 WORKERS_MAX

enum config_idle {
	CONFIG_IDLE_ADAPTIVE = 0,
	CONFIG_IDLE_SPIN = 1,
	CONFIG_IDLE_AUTO = 2,
	CONFIG_IDLE_WAIT = 3,
};
/* AUTO: what the data folder was formatted with. The others are enum membership_engine, + 1. */
enum config_engine { CONFIG_ENGINE_AUTO = 0, CONFIG_ENGINE_HERMES = 1, CONFIG_ENGINE_RAFT = 2 };
enum config_reads { CONFIG_READS_LEASE = 0, CONFIG_READS_CONFIRMED = 1, CONFIG_READS_AUTO = 2 };
enum config_hugepages { CONFIG_HUGEPAGES_AUTO = 0, CONFIG_HUGEPAGES_NEVER = 1 };
enum config_timers { CONFIG_TIMERS_DEDICATED, CONFIG_TIMERS_SHARED, CONFIG_TIMERS_CONFIGURED };
enum config_bond { CONFIG_BOND_ACTIVE_BACKUP = 0, CONFIG_BOND_LACP = 1 };
enum config_steering { CONFIG_STEERING_AUTO = 0, CONFIG_STEERING_RSS = 1 };

struct config_cores {
	uint32_t count; /* 0: no pinning */
	uint16_t core[CONFIG_CORES_MAX];
};

struct config_net_address {
	uint32_t ip; /* host byte order */
	uint32_t prefix_bits;
};

struct config_peer {
	uint64_t id;
	uint32_t ip;
	bool witness;
	struct config_endpoint control;	  /* of its cairnd */
	char name[CONFIG_NAME_BYTES];	  /* "": none given */
	char device[CONFIG_DEVICE_BYTES]; /* local port of a direct cable to it, or "" */
	struct toml_pos pos;
};

/* Numbers are 64 bits wide whatever their range: the table reads and checks them all alike. */
struct config {
	char file[CONFIG_PATH_BYTES]; /* where it was read from; "" for text */

	char node_name[CONFIG_NAME_BYTES]; /* after config_finish: never empty */
	uint64_t node_id;
	char node_data[CONFIG_PATH_BYTES];
	char node_runtime[CONFIG_PATH_BYTES]; /* after config_finish: never empty */
	uint64_t node_witness;		      /* 0 or 1 */

	uint64_t cluster_id;
	char cluster_keys[CONFIG_PATH_BYTES]; /* empty: no authentication */
	char cluster_name[CONFIG_NAME_BYTES]; /* after config_finish: never empty */
	uint64_t cluster_shards;	      /* 0: as formatted */
	uint64_t cluster_engine;	      /* enum config_engine */
	uint64_t cluster_copies_min;	      /* 0: see config_founding */
	uint64_t cluster_lossy_disks;
	uint64_t cluster_reads; /* enum config_reads */

	uint64_t cpu_workers;
	uint64_t cpu_idle; /* enum config_idle */
	struct config_cores cpu_cores, cpu_io_core;

	uint64_t memory_keys_max; /* of the whole node; see worker_share.h */
	uint64_t memory_value_bytes;
	uint64_t memory_hugepages; /* enum config_hugepages */

	char net_device[CONFIG_DEVICE_BYTES];
	char net_bond_device[CONFIG_DEVICE_BYTES]; /* "" without a bond */
	uint64_t net_bond_mode;			   /* enum config_bond */
	uint64_t net_steering;			   /* enum config_steering */
	char net_driver_args[CONFIG_PATH_BYTES];
	uint64_t net_driver_debug; /* 0 or 1 */
	uint64_t net_mtu;
	struct config_net_address net_address;
	uint64_t net_port;
	uint64_t net_vlan;	 /* 0: none */
	uint64_t net_gateway;	 /* host byte order; 0: none */
	uint64_t net_join_mib_s; /* of the whole node; 0: adaptive */

	uint64_t storage_wal_bytes;   /* of each stream; a file that is shorter grows */
	uint64_t storage_scrub_hours; /* 0: never */
	uint64_t storage_spill;	      /* 0 or 1 */
	uint64_t storage_verify_interval_s;
	uint64_t storage_batch_interval_us;

	uint64_t timers_retransmit_us;
	uint64_t timers_replay_us;
	uint64_t timers_hello_us;
	uint64_t timers_heartbeat_us, timers_election_us, timers_lease_us, timers_detect_us;
	uint64_t timers_recover_ms, timers_holddown_ms;
	uint64_t timers_slow_ms, timers_slow_floor_us, timers_slow_factor;

	char control_socket[CONFIG_PATH_BYTES + 16]; /* after config_finish: never empty */
	uint64_t control_socket_mode;
	struct config_endpoint control_listen;

	struct config_endpoint metrics_listen;

	struct config_endpoint redis_listen, redis_tls_listen;
	char redis_tls_cert[CONFIG_PATH_BYTES], redis_tls_key[CONFIG_PATH_BYTES];
	char redis_tls_ca[CONFIG_PATH_BYTES], redis_socket[CONFIG_PATH_BYTES];
	uint64_t redis_socket_mode;
	uint64_t redis_open; /* 0 or 1 */
	uint64_t redis_threads, redis_timeout_ms, redis_connections_max, redis_commands_max;
	uint64_t redis_script_ms;
	uint64_t redis_query_bytes, redis_output_bytes, redis_memory_bytes;
	char redis_endpoints[CONFIG_PATH_BYTES];
	char redis_announce[CONFIG_PATH_BYTES], redis_tls_announce[CONFIG_PATH_BYTES];
	char redis_service_names[CONFIG_PATH_BYTES];
	uint64_t redis_address;				     /* host byte order; 0: none */
	uint64_t redis_cluster_port, redis_cluster_tls_port; /* the first of each range; 0: none */
	uint64_t redis_cluster_masters, redis_cluster_database;

	char hosted_listen[CONFIG_ENDPOINT_BYTES], hosted_server[CONFIG_PATH_BYTES];
	char hosted_addresses[CONFIG_PATH_BYTES];

	uint32_t peer_count; /* [[peer]] blocks */
	struct config_peer peer[NODES_MAX + 1u];

	/* Made by config_finish. */
	bool declines_keys;	  /* [cluster] keys is "none"; cluster_keys is then empty */
	bool node_named;	  /* node_name is of the file, not the usual one */
	uint32_t node_count;	  /* the peers and this node: who founds the cluster */
	uint32_t ip[NODES_MAX];	  /* by node id, host byte order; 0: no such node */
	uint8_t nodes, witnesses; /* bitmaps of them */

	enum config_timers timers_source; /* set by config_load (config_timers.h) */
	enum machine_kind machine;	  /* likewise (config_reads.h) */

	struct toml_pos origin[CONFIG_KEYS_MAX]; /* by key index; line 0: the default */
};

/* config_defaults: every key at its default, no peers. */
void config_defaults(struct config *c);

/*
 * config_parse_text: defaults, then text[0..bytes), which may be any bytes. 0, or -EINVAL with *p
 * filled: its text is "name:line:column: what". name is only for messages. Limits are not checked.
 */
int config_parse_text(const char *text, size_t bytes, const char *name, struct config *ret_config,
		      struct problem *p);

/* config_validate: every limit and every rule between keys. Pure. 0, or -EINVAL and *p. */
int config_validate(const struct config *c, const char *name, struct problem *p);

/* config_name_ok: may be the name of a node or a cluster; "" may. */
bool config_name_ok(const char *name);

/* config_finish: fills what follows from the rest (name, runtime, socket, ip[]); after validate. */
void config_finish(struct config *c);

/*
 * config_founding: the state that every founding node begins with: this node and the [[peer]]s,
 * the same at all of them when their files name the same nodes. copies_min 0 becomes the majority
 * of the data nodes; 1 for two of them and a witness, which is there to go on with one.
 */
void config_founding(const struct config *c, enum membership_engine engine,
		     struct membership_state *ret_state);

/* config_load: reads, parses, validates, finishes and chooses the timers. 0, or -EINVAL and *p. */
int config_load(const char *path, struct config *ret_config, struct problem *p);

/* config_reference: the commented default file, as a string; returns its length like snprintf. */
size_t config_reference(char *out, size_t bytes);

/*
 * For listings: key i, 0 <= i < config_key_count(). config_key_name: "section.key".
 * config_key_value: its value as TOML text; returns out. config_key_is_default: not set in the
 * file.
 */
uint32_t config_key_count(void);
const char *config_key_name(uint32_t index, char out[64]);
const char *config_key_value(const struct config *c, uint32_t index, char *out, size_t bytes);
bool config_key_is_default(const struct config *c, uint32_t index);

/* Returns true if the file omits the setting that `field`, a member of `c`, holds. */
bool config_is_default(const struct config *c, const void *field);

/* config_has_redis: it wants a gateway. config_same_redis: both say the same in [redis]. */
bool config_has_redis(const struct config *c);
bool config_same_redis(const struct config *a, const struct config *b);

/* Returns true if the gateway has ports for Redis Cluster clients. */
bool config_has_redis_cluster(const struct config *c);
bool config_is_cluster_port(const struct config *c, uint64_t port);

/* config_stream_path: "<data>/stream-<i>.wal". config_runtime_path: "<runtime>/<file>". */
void config_stream_path(const struct config *c, uint32_t stream, char out[CONFIG_PATH_BYTES + 32]);
void config_runtime_path(const struct config *c, const char *file,
			 char out[CONFIG_PATH_BYTES + 32]);

/*
 * config_owns_log: the log of that path, which says *sb of itself, was formatted for what this
 * configuration makes log number `stream` of. 0, or a negative errno and *p.
 */
struct superblock;
int config_owns_log(const struct config *c, const struct superblock *sb, uint16_t stream,
		    const char *path, struct problem *p);

/*
 * Checks that the initial member of a new cluster has a key file or declines one, if other machines
 * can reach it. Returns 0, or -EINVAL and *p. A joining node exposes no more than its cluster does.
 */
int config_may_bootstrap(const struct config *c, struct problem *p);

/* config_ip_is_host: false: loopback, multicast, broadcast, reserved, of no network: no node's. */
bool config_ip_is_host(uint32_t ip);

/* Lists the main device, the bond's second NIC and the ports of direct cables. Returns how many. */
#define CONFIG_DEVICES_MAX (NODES_MAX + 3u)
uint32_t config_devices(const struct config *c, const char *ret_devices[CONFIG_DEVICES_MAX]);

/* Returns whether DPDK drives the device itself, as it does with pci: and vmbus:. */
bool config_is_nic(const char *device);

/* Returns whether [net] device is "udp:", which uses the host's own address and routes. */
bool config_is_udp(const struct config *c);

/*
 * Returns whether a node of this cluster may have the address. That excludes the first and last
 * address of this node's subnet. A udp: cluster may also lie entirely within 127.0.0.0/9.
 */
bool config_is_node_ip(const struct config *c, uint32_t ip);

/* config_ip_text: "10.77.0.1". */
const char *config_ip_text(uint32_t ip, char out[16]);

#endif
