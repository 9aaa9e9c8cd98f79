/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/common/config_keys.h"

#include <stdio.h>

#define AT(field) \
	.offset = offsetof(struct config, field), .bytes = sizeof(((struct config *)0)->field)
#define KIB(n) ((uint64_t)(n) << 10)
#define MIB(n) ((uint64_t)(n) << 20)
#define GIB(n) ((uint64_t)(n) << 30)

const struct config_key config_keys[] = {
	{ "node", "name", CONFIG_TEXT, AT(node_name), .value = "\"\"",
	  .help = "Name of this node throughout the cluster. If empty, the node uses the name\n"
		  "it was added under, or \"node<id>\"." },
	{ "node", "id", CONFIG_NUMBER, AT(node_id), .required = true, .max = NODES_MAX - 1,
	  .value = "0",
	  .help = "ID of this node. It must be unique within the cluster and cannot change\n"
		  "after formatting." },
	{ "node", "data", CONFIG_TEXT, AT(node_data), .required = true,
	  .value = "\"/var/lib/cairn\"",
	  .help = "Data directory. It holds one write-ahead log file per worker, created by\n"
		  "\"cairnctl cluster init\"." },
	{ "node", "runtime", CONFIG_TEXT, AT(node_runtime), .value = "\"\"",
	  .help = "Directory for the lock file, shared counters and control socket. If empty,\n"
		  "/run/cairn/<name> is used." },
	{ "node", "witness", CONFIG_FLAG, AT(node_witness), .value = "false",
	  .help = "If true, this node votes on membership but stores no data. Cannot change\n"
		  "after formatting." },

	{ "cluster", "id", CONFIG_HEX, AT(cluster_id), .required = true, .min = 1,
	  .max = UINT64_MAX, .value = "\"c0ffee\"",
	  .help = "Cluster ID, up to 16 hex digits. Nodes drop frames from other clusters.\n"
		  "Cannot change after formatting." },
	{ "cluster", "shards", CONFIG_NUMBER, AT(cluster_shards), .max = SHARDS_MAX, .value = "0",
	  .help = "Number of shards, which also limits [cpu] workers. Cannot change after\n"
		  "formatting. 0 uses the value stored in the data directory; any other value\n"
		  "must match it." },
	{ "cluster", "name", CONFIG_TEXT, AT(cluster_name), .value = "\"\"",
	  .help = "Cluster name. Operators type it to confirm commands that can lose data. If\n"
		  "empty, \"cairn\" is used." },
	{ "cluster", "engine", CONFIG_CHOICE, AT(cluster_engine), .value = "\"auto\"",
	  .choices = "auto hermes raft",
	  .help = "Replication engine. Must be the same on every node and cannot change after\n"
		  "formatting. With \"hermes\", every member serves reads locally and commits\n"
		  "writes in one round trip. With \"raft\", each shard has a leader. \"auto\"\n"
		  "uses the engine stored in the data directory." },
	{ "cluster", "copies_min", CONFIG_NUMBER, AT(cluster_copies_min), .max = NODES_MAX,
	  .value = "0",
	  .help = "Minimum number of members (durable replicas) required to accept writes.\n"
		  "Applies only at bootstrap; change it later with \"cairnctl cluster copies\".\n"
		  "0 selects a majority of the data nodes. Witnesses do not count." },
	{ "cluster", "lossy_disks", CONFIG_NUMBER, AT(cluster_lossy_disks), .max = 1, .value = "0",
	  .help = "Number of disks that may lose flushed writes in a power failure. Must be the\n"
		  "same on every node. After an unclean stop of its machines, the cluster waits\n"
		  "for missing nodes. With 0, it resumes after a minute unless one of them may\n"
		  "hold the only other copy of a write. With 1, it always waits until they return\n"
		  "or you run \"cairnctl cluster resume\", and needs a copies_min of at least 2." },
	{ "cluster", "reads", CONFIG_CHOICE, AT(cluster_reads), .value = "\"auto\"",
	  .choices = "lease confirmed auto",
	  .help = "How this node ensures that a read is not stale. \"confirmed\" checks with a\n"
		  "majority, which takes one round trip for each batch of reads. \"lease\" needs\n"
		  "no messages, but serves stale reads if the machine's clock stops, as that of\n"
		  "a paused or migrated virtual machine does. \"auto\" selects \"lease\" on a\n"
		  "machine that is known to be physical, and otherwise \"confirmed\"." },
	{ "cluster", "keys", CONFIG_TEXT, AT(cluster_keys), .value = "\"\"",
	  .help = "Absolute path of the key file that authenticates nodes and clients, created\n"
		  "by \"cairnctl keys new\". The node reloads the file when it changes. With\n"
		  "\"none\", any host on the data network can read and write all data. Empty\n"
		  "means the same, but a new cluster accepts it only on loopback or memif." },

	{ "cpu", "workers", CONFIG_NUMBER, AT(cpu_workers), .min = 1, .max = WORKERS_MAX,
	  .value = "1",
	  .help = "Number of polling threads. Each owns a subset of the shards and one log\n"
		  "file. After a change, the next start rewrites the logs and needs disk space\n"
		  "for both the old and the new files." },
	{ "cpu", "idle", CONFIG_CHOICE, AT(cpu_idle), .value = "\"auto\"",
	  .choices = "adaptive spin auto wait",
	  .help = "Behaviour of an idle worker. \"spin\" busy-polls, which is fastest but needs\n"
		  "dedicated cores. \"wait\" sleeps until work arrives. \"adaptive\" yields,\n"
		  "then sleeps for a few microseconds; \"wait\" falls back to this if the port\n"
		  "cannot wake the worker. \"auto\" selects \"spin\" if [cpu] cores pins every\n"
		  "worker and leaves other cores free, unless a CPU quota is too low for that.\n"
		  "Otherwise it selects \"wait\"." },
	{ "cpu", "cores", CONFIG_CORES, AT(cpu_cores), .max = 1023, .value = "[]",
	  .help = "CPU cores to pin the workers to, one per worker. Each worker allocates its\n"
		  "memory on the NUMA node of its core. If empty, workers are not pinned." },
	{ "cpu", "io_core", CONFIG_CORES, AT(cpu_io_core), .max = 1023, .value = "[]",
	  .help = "A spare core, such as [3], on which a polling kernel thread submits all log\n"
		  "writes, so that the workers make no system calls. It needs Linux 6.12 and\n"
		  "workers that spin on other cores. Otherwise the node logs a warning, and the\n"
		  "workers submit their own writes, as they do if this list is empty." },

	{ "memory", "keys_max", CONFIG_NUMBER, AT(memory_keys_max), .min = 1024, .max = 1u << 31,
	  .value = "1_000_000",
	  .help = "Maximum number of keys, including tombstones of deleted keys. The node\n"
		  "reserves 89 bytes per key." },
	{ "memory", "value_bytes", CONFIG_SIZE, AT(memory_value_bytes), .min = MIB(1),
	  .max = GIB(1024), .value = "\"256MiB\"",
	  .help = "Memory for keys and values. It must be available at startup." },
	{ "memory", "hugepages", CONFIG_CHOICE, AT(memory_hugepages), .value = "\"auto\"",
	  .choices = "auto never",
	  .help = "\"auto\" uses huge pages if enough are free and otherwise reports a warning,\n"
		  "except with the \"udp:\" device. \"never\" uses no reserved huge pages,\n"
		  "although the kernel may still provide transparent ones." },

	{ "net", "device", CONFIG_TEXT, AT(net_device), .required = true,
	  .value = "\"af_packet:eth1\"",
	  .help = "Network port of the dataplane. \"udp:\" uses ordinary sockets and needs no\n"
		  "privileges. The other types are \"memif:SOCKET:ID\", \"af_packet:IFNAME\",\n"
		  "\"af_xdp:IFNAME\", \"pci:DDDD:BB:DD.F\" and \"vmbus:UUID\". The last two\n"
		  "drive the NIC directly and bypass the kernel. Run \"cairnctl nic list\" to\n"
		  "see the available ports." },
	{ "net", "address", CONFIG_ADDRESS, AT(net_address), .required = true,
	  .value = "\"10.77.0.1/24\"",
	  .help = "IPv4 address and prefix length of the dataplane. With \"udp:\", use an\n"
		  "address of the host; the prefix is ignored. With any other device, do not\n"
		  "assign this address to a kernel interface." },
	{ "net", "port", CONFIG_NUMBER, AT(net_port), .min = 1024, .max = 65535 - SHARDS_MAX + 1,
	  .value = "7400",
	  .help = "UDP port of shard 0. Shard N uses port + N. Must be the same on every node." },
	{ "net", "vlan", CONFIG_NUMBER, AT(net_vlan), .max = 4094, .value = "0",
	  .help = "VLAN ID of the data network. The node tags outgoing frames and drops\n"
		  "incoming frames without this tag. 0 disables tagging." },
	{ "net", "gateway", CONFIG_IP, AT(net_gateway), .value = "\"\"",
	  .help = "Router for reaching nodes and clients outside the subnet of \"address\".\n"
		  "With a /31 or /32 address, the router may be any host on the link. Leave\n"
		  "empty if they are all in that subnet, and with \"udp:\"." },
	{ "net", "bond_device", CONFIG_TEXT, AT(net_bond_device), .value = "\"\"",
	  .help = "Second NIC, which forms a redundant link together with \"device\". Both must\n"
		  "be pci: devices. Empty disables bonding." },
	{ "net", "bond_mode", CONFIG_CHOICE, AT(net_bond_mode), .value = "\"active-backup\"",
	  .choices = "active-backup lacp",
	  .help = "\"active-backup\" uses one NIC at a time and works with any switch. \"lacp\"\n"
		  "uses both and needs an IEEE 802.3ad link aggregation group on the switch." },
	{ "net", "mtu", CONFIG_NUMBER, AT(net_mtu), .min = 1500, .max = 9000, .value = "1500",
	  .help = "Largest IP packet on this node's ports. A value of 3000 or more enables jumbo\n"
		  "frames on paths where probes confirm them, and quadruples the\n"
		  "memory for frame buffers. Smaller path MTUs are detected automatically." },
	{ "net", "steering", CONFIG_CHOICE, AT(net_steering), .value = "\"auto\"",
	  .choices = "auto rss",
	  .help = "With \"auto\", a NIC that supports flow rules delivers each shard's frames\n"
		  "directly to its worker. \"rss\" installs no rules." },
	{ "net", "driver_args", CONFIG_TEXT, AT(net_driver_args), .value = "\"\"",
	  .help = "Device arguments for DPDK's drivers, such as \"mlx5:mprq_en=1,rx_vec_en=0\".\n"
		  "Separate several drivers with spaces. \"cairnctl nic list\" names the driver "
		  "of\n"
		  "each NIC; the others are af_xdp and af_packet. The prefix net_ is optional." },
	{ "net", "driver_debug", CONFIG_FLAG, AT(net_driver_debug), .value = "false",
	  .help = "If true, the node logs the drivers' debug messages as well as their warnings." },
	{ "net", "join_mib_s", CONFIG_NUMBER, AT(net_join_mib_s), .max = 100000, .value = "0",
	  .help = "Rate in MiB/s for catch-up when this node joins or rejoins. With 0, catch-up\n"
		  "runs at full speed on an idle cluster, and slows down to as little as\n"
		  "16 MiB/s when client latency rises. Any other value is a fixed limit, against\n"
		  "which data that is only compared counts at 25 percent of its size." },

	{ "storage", "wal_bytes", CONFIG_SIZE, AT(storage_wal_bytes), .min = MIB(8),
	  .max = GIB(16384), .value = "\"1GiB\"",
	  .help = "Size of each worker's log file, a multiple of 4096. The recommended total\n"
		  "across all workers is four times [memory] value_bytes. If you raise this\n"
		  "value, the file grows at the next start. It never shrinks." },
	{ "storage", "spill", CONFIG_FLAG, AT(storage_spill), .value = "true",
	  .help = "Keep the snapshots of hosted databases in spill files instead of memory. Each\n"
		  "worker's file takes half the size of its log. Use the same value on all nodes.\n"
		  "Unless this is set explicitly, a node creates the files only if the disk then\n"
		  "still has space for a second set of logs." },
	{ "storage", "batch_interval_us", CONFIG_NUMBER, AT(storage_batch_interval_us), .max = 5000,
	  .value = "0",
	  .help = "Minimum time between a worker's log writes, unless a batch is full. It reduces\n"
		  "flash wear from small writes, and adds up to this much to their latency." },
	{ "storage", "scrub_hours", CONFIG_NUMBER, AT(storage_scrub_hours), .max = 8760,
	  .value = "72",
	  .help = "Period of the background scrub, which reads all live data in the logs and\n"
		  "repairs corrupt records from memory. 0 disables scrubbing." },
	{ "storage", "verify_interval_s", CONFIG_NUMBER, AT(storage_verify_interval_s),
	  .max = 604800, .value = "10",
	  .help = "Pause between the background passes that compare a shard's replicas. With 0,\n"
		  "this node starts no pass except for cairnctl cluster verify." },

	{ "timers", "retransmit_us", CONFIG_NUMBER, AT(timers_retransmit_us), .min = 20,
	  .max = 10000000, .value = "10000",
	  .help = "Time after which a coordinator retransmits unacknowledged messages." },
	{ "timers", "replay_us", CONFIG_NUMBER, AT(timers_replay_us), .min = 20, .max = 10000000,
	  .value = "20000",
	  .help = "Time that a request waits on an uncommitted write before this node replays\n"
		  "the write in place of its coordinator. At most 8 times retransmit_us." },
	{ "timers", "hello_us", CONFIG_NUMBER, AT(timers_hello_us), .min = 100, .max = 10000000,
	  .value = "50000", .help = "Interval between peer discovery messages." },
	{ "timers", "heartbeat_us", CONFIG_NUMBER, AT(timers_heartbeat_us), .min = 200,
	  .max = 10000000, .value = "2000",
	  .help = "Interval between view service messages: reports to the voters, read lease\n"
		  "requests and leader heartbeats. If you set this or the following timers, use\n"
		  "the same values on every node. A node without dedicated cores replaces some\n"
		  "defaults with longer ones; see docs/guides/timers.md." },
	{ "timers", "election_us", CONFIG_NUMBER, AT(timers_election_us), .min = 1000,
	  .max = 60000000, .value = "20000",
	  .help = "Election timeout. A node starts an election after one to two times this\n"
		  "period without contact from a leader. At least 5 times heartbeat_us." },
	{ "timers", "lease_us", CONFIG_NUMBER, AT(timers_lease_us), .min = 2000, .max = 60000000,
	  .value = "40000",
	  .help = "Read lease duration. A member may serve this long after its last contact with\n"
		  "a majority, and is not replaced until then. Renewal does not need a leader.\n"
		  "At least 8 times heartbeat_us. To change it on a running cluster, restart\n"
		  "the nodes one at a time as described in docs/guides/timers.md." },
	{ "timers", "detect_us", CONFIG_NUMBER, AT(timers_detect_us), .min = 1000, .max = 60000000,
	  .value = "30000",
	  .help = "Failure detection timeout. A node that sends nothing for this long is\n"
		  "presumed dead. At least 4 times heartbeat_us." },
	{ "timers", "recover_ms", CONFIG_NUMBER, AT(timers_recover_ms), .min = 10, .max = 600000,
	  .value = "1000",
	  .help = "After a cluster-wide restart, how long a majority of the previous members\n"
		  "waits for the remaining members. At least lease_us." },
	{ "timers", "holddown_ms", CONFIG_NUMBER, AT(timers_holddown_ms), .min = 10, .max = 600000,
	  .value = "2000",
	  .help = "Hold-down period: how long a running node that was excluded as slow or\n"
		  "unreachable must wait before rejoining. The period grows with each repeated\n"
		  "exclusion, up to 32 times this value. At least lease_us." },
	{ "timers", "slow_ms", CONFIG_NUMBER, AT(timers_slow_ms), .min = 10, .max = 600000,
	  .value = "250",
	  .help = "A member is excluded if, for this long, its disk or network latency exceeds\n"
		  "both slow_floor_us and slow_factor times that of the other members. At least\n"
		  "detect_us. Unless this is set, a disk that completes no write at all is\n"
		  "excluded much sooner; see docs/guides/timers.md." },
	{ "timers", "slow_floor_us", CONFIG_NUMBER, AT(timers_slow_floor_us), .min = 100,
	  .max = 60000000, .value = "1000",
	  .help = "Latency below this threshold never counts as slow. See slow_ms." },
	{ "timers", "slow_factor", CONFIG_NUMBER, AT(timers_slow_factor), .max = 1000000,
	  .value = "20",
	  .help = "How many times slower than the other members a member must be to count as\n"
		  "slow. See slow_ms. 0 disables the exclusion of slow members." },

	{ "control", "socket", CONFIG_TEXT, AT(control_socket), .value = "\"\"",
	  .help = "Path of cairnd's control socket. If empty, <runtime>/cairnd.sock is used." },
	{ "control", "socket_mode", CONFIG_MODE, AT(control_socket_mode), .max = 0777,
	  .value = "\"0660\"", .help = "Permissions of the control socket, in octal." },
	{ "control", "listen", CONFIG_ENDPOINT, AT(control_listen), .value = "\"\"",
	  .help = "Address and UDP port, such as \"192.168.1.1:7390\", on which cairnd\n"
		  "exchanges dataplane crash notices with the other nodes. These let failover\n"
		  "proceed without waiting for a read lease to expire. Use a trusted network on a\n"
		  "kernel interface, not the [net] address. Empty disables the notices.\n"
		  "Write an IPv6 address in brackets, as in \"[fd00::1]:7390\"." },

	{ "metrics", "listen", CONFIG_ENDPOINT, AT(metrics_listen), .value = "\"\"",
	  .help = "Address and TCP port on a kernel interface, such as \"0.0.0.0:7391\", for\n"
		  "/metrics and the status page. Access is unauthenticated and read-only, and\n"
		  "exposes no keys. If empty, both are served only on the control socket.\n"
		  "\"[::]:7391\" accepts both IPv6 and IPv4." },

	{ "redis", "listen", CONFIG_ENDPOINT, AT(redis_listen), .value = "\"\"",
	  .help = "Address and TCP port on a kernel interface, such as \"0.0.0.0:6379\", for\n"
		  "Redis clients. cairnd runs the cairn-redis gateway if listen, tls_listen or\n"
		  "socket is set. Empty disables this listener.\n"
		  "\"[::]:6379\" accepts both IPv6 and IPv4." },
	{ "redis", "tls_listen", CONFIG_ENDPOINT, AT(redis_tls_listen), .value = "\"\"",
	  .help = "Address and TCP port for Redis clients that use TLS. Empty disables TLS." },
	{ "redis", "tls_cert", CONFIG_TEXT, AT(redis_tls_cert), .value = "\"\"",
	  .help = "PEM file with the server certificate and its chain. The gateway reloads the\n"
		  "tls_cert, tls_key and tls_ca files within a second of a change." },
	{ "redis", "tls_key", CONFIG_TEXT, AT(redis_tls_key), .value = "\"\"",
	  .help = "PEM file with the private key. If empty, it is read from tls_cert." },
	{ "redis", "tls_ca", CONFIG_TEXT, AT(redis_tls_ca), .value = "\"\"",
	  .help = "PEM file with CA certificates. If set, clients must present a certificate\n"
		  "issued by one of these CAs." },
	{ "redis", "socket", CONFIG_TEXT, AT(redis_socket), .value = "\"\"",
	  .help = "UNIX socket for local Redis clients. Do not put it in /tmp, which is private\n"
		  "to the systemd service. Empty disables the socket." },
	{ "redis", "socket_mode", CONFIG_MODE, AT(redis_socket_mode), .max = 0777,
	  .value = "\"0660\"", .help = "Permissions of the Redis socket, in octal." },
	{ "redis", "open", CONFIG_FLAG, AT(redis_open), .value = "false",
	  .help = "If false, Redis clients need a password on a non-loopback address, and also\n"
		  "on loopback if the cluster requires client credentials. If true, users\n"
		  "without a password are admitted on every address." },
	{ "redis", "timeout_ms", CONFIG_NUMBER, AT(redis_timeout_ms), .min = 100, .max = 60000,
	  .value = "900",
	  .help = "How long the gateway waits for the cluster before returning an error. Keep\n"
		  "this below the client timeout, or clients may retry the command." },
	{ "redis", "script_ms", CONFIG_NUMBER, AT(redis_script_ms), .min = 10, .max = 5000,
	  .value = "250",
	  .help = "CPU time after which a Lua script is stopped and its changes are discarded.\n"
		  "Keep this below a third of timeout_ms, because other commands wait meanwhile." },
	{ "redis", "threads", CONFIG_NUMBER, AT(redis_threads), .min = 1,
	  .max = CONFIG_REDIS_THREADS_MAX, .value = "1",
	  .help = "Number of threads that serve connections. Raise it if the gateway saturates\n"
		  "a core and others are free. The limits below cover all threads together." },
	{ "redis", "connections_max", CONFIG_NUMBER, AT(redis_connections_max), .min = 1,
	  .max = 1000000, .value = "10000",
	  .help = "Maximum number of connections. At the limit, the gateway closes the oldest\n"
		  "connection that has not authenticated or has never sent a command." },
	{ "redis", "commands_max", CONFIG_NUMBER, AT(redis_commands_max), .min = 1, .max = 65536,
	  .value = "1024",
	  .help = "Maximum number of commands in flight per connection. At the limit, the\n"
		  "gateway pauses reading from the connection." },
	{ "redis", "query_bytes", CONFIG_SIZE, AT(redis_query_bytes), .min = KIB(64),
	  .max = MIB(512), .value = "\"16MiB\"",
	  .help = "Maximum size of one command, or of all commands queued by one MULTI." },
	{ "redis", "output_bytes", CONFIG_SIZE, AT(redis_output_bytes), .min = MIB(4),
	  .max = GIB(1), .value = "\"64MiB\"",
	  .help = "Output buffer limit per connection. At half this size the gateway stops\n"
		  "executing the client's commands, and above it closes the connection. It\n"
		  "buffers the same amount of input from a client that is not reading." },
	{ "redis", "memory_bytes", CONFIG_SIZE, AT(redis_memory_bytes), .min = MIB(16),
	  .max = GIB(1024), .value = "\"256MiB\"",
	  .help = "Memory limit for all connections combined. Above it, the gateway closes the\n"
		  "largest connection, starting with clients that have stopped reading. Copies\n"
		  "of frequently read large values use up to a quarter as much again." },
	{ "redis", "endpoints", CONFIG_TEXT, AT(redis_endpoints), .value = "\"\"",
	  .help = "Node endpoints for the gateway, in node ID order and in the format of\n"
		  "CAIRN_ENDPOINTS. If empty, the gateway uses the local dataplane's port, and\n"
		  "falls back to the nodes' data addresses while that dataplane is down." },
	{ "redis", "address", CONFIG_IP, AT(redis_address), .value = "\"\"",
	  .help = "Service address: an unused IPv4 address in the machines' subnet, which the\n"
		  "cluster keeps on a node with a working gateway. Set it on all nodes." },
	{ "redis", "cluster_port", CONFIG_NUMBER, AT(redis_cluster_port), .max = 65535,
	  .value = "0",
	  .help = "First TCP port for Redis Cluster clients, on the address of listen. The\n"
		  "gateway opens cluster_masters consecutive ports. 0 disables them." },
	{ "redis", "cluster_tls_port", CONFIG_NUMBER, AT(redis_cluster_tls_port), .max = 65535,
	  .value = "0",
	  .help = "Like cluster_port, for clients that use TLS, on the address of tls_listen." },
	{ "redis", "cluster_masters", CONFIG_NUMBER, AT(redis_cluster_masters), .min = 2,
	  .max = NODES_MAX, .value = "3",
	  .help = "Number of masters that clients of the cluster ports see. Set it to the number\n"
		  "of gateways, and to the same value on all nodes." },
	{ "redis", "cluster_database", CONFIG_NUMBER, AT(redis_cluster_database), .max = 15,
	  .value = "15",
	  .help = "The database that clients of the cluster ports see as their database 0. Set\n"
		  "the same value on all nodes. Database 0 contains the native keys." },
	{ "redis", "service_names", CONFIG_TEXT, AT(redis_service_names), .value = "\"mymaster\"",
	  .help = "Service names that SENTINEL MASTERS lists, separated by spaces. Include every\n"
		  "name that Sentinel clients use, and set the same names on all nodes.\n"
		  "If empty, Sentinel clients find only the hosted databases." },
	{ "redis", "announce", CONFIG_TEXT, AT(redis_announce), .value = "\"\"",
	  .help = "\"HOST\" or \"HOST:PORT\" at which Sentinel and cluster clients reach this\n"
		  "gateway, for use behind NAT or with a certificate for a host name. If empty,\n"
		  "Sentinel clients get the address or TLS server name that they connected to." },
	{ "redis", "tls_announce", CONFIG_TEXT, AT(redis_tls_announce), .value = "\"\"",
	  .help = "Like announce, for clients of tls_listen. If empty, they receive the host in\n"
		  "announce, and also its port if listen is empty." },

	{ "hosted", "listen", CONFIG_TEXT, AT(hosted_listen), .value = "\"\"",
	  .help = "IP address on which hosted databases serve their ports, such as \"0.0.0.0\" or\n"
		  "\"::\". If empty, they use the address of [redis] listen or tls_listen. If "
		  "that\n"
		  "is 127.0.0.1 or is not set, node N uses 127.0.0.(N + 1)." },
	{ "hosted", "addresses", CONFIG_TEXT, AT(hosted_addresses), .value = "\"\"",
	  .help = "Service addresses of hosted databases, such as \"jobs=10.0.1.20\", separated "
		  "by\n"
		  "commas. Each follows its database's owner. Set them on all nodes." },
	{ "hosted", "server", CONFIG_TEXT, AT(hosted_server), .value = "\"\"",
	  .help = "Absolute path of the server program for hosted databases. If empty, the node\n"
		  "uses the installed valkey-server, or else redis-server." },
};

const uint32_t config_keys_count = ARRAY_LEN(config_keys);

_Static_assert(ARRAY_LEN(config_keys) <= CONFIG_KEYS_MAX, "room for every key's origin");

bool config_is_default(const struct config *c, const void *field)
{
	uint32_t i = 0;

	while (i < config_keys_count && (const char *)c + config_keys[i].offset != field)
		i++;
	must(i < config_keys_count);
	return config_key_is_default(c, i);
}

bool config_has_redis(const struct config *c)
{
	return c->redis_listen.port != 0 || c->redis_tls_listen.port != 0 ||
	       c->redis_socket[0] != 0;
}

bool config_has_redis_cluster(const struct config *c)
{
	return c->redis_cluster_port != 0 || c->redis_cluster_tls_port != 0;
}

bool config_is_cluster_port(const struct config *c, uint64_t port)
{
	const uint64_t firsts[] = { c->redis_cluster_port, c->redis_cluster_tls_port };

	for (size_t i = 0; i < ARRAY_LEN(firsts); i++)
		if (firsts[i] != 0 && port >= firsts[i] &&
		    port < firsts[i] + c->redis_cluster_masters)
			return true;
	return false;
}

bool config_same_redis(const struct config *a, const struct config *b)
{
	char one[2 * CONFIG_PATH_BYTES + 64], other[sizeof(one)];

	for (uint32_t i = 0; i < config_keys_count; i++)
		if (strcmp(config_keys[i].section, "redis") == 0 &&
		    strcmp(config_key_value(a, i, one, sizeof(one)),
			   config_key_value(b, i, other, sizeof(other))) != 0)
			return false;
	return true;
}

const char *config_choice(const char *choices, uint64_t index, char out[32])
{
	const char *word = choices;

	while (index-- > 0 && word) {
		word = strchr(word, ' ');
		word = word ? word + 1 : NULL;
	}
	snprintf(out, 32, "%.*s", word ? (int)strcspn(word, " ") : 0, word ? word : "");
	return out;
}

const char *config_size_text(uint64_t bytes, char out[32])
{
	static const char *const units[] = { "", "KiB", "MiB", "GiB" };
	uint32_t unit = 0;

	while (unit < 3 && bytes != 0 && bytes % 1024 == 0) {
		bytes /= 1024;
		unit++;
	}
	snprintf(out, 32, "%llu%s", (unsigned long long)bytes, units[unit]);
	return out;
}
