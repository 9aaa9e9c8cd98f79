/* SPDX-License-Identifier: Apache-2.0 */
/*
 * config_check.c: every limit and every rule between keys, in one pure function, and config_finish.
 */
#include "mgmt/common/config_keys.h"
#include "mgmt/common/gateway_table.h"
#include "mgmt/common/service_address.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>

#include "mgmt/common/announce.h"
#include "mgmt/common/ctl_proto.h"
#include "mgmt/os/quote.h"
#include "storage/superblock.h"

int config_check_fail(const struct config_check *k, const char *name, enum problem_id id,
		      const char *format, ...)
{
	struct toml_pos pos = { 1, 1 };
	char what[PROBLEM_TEXT_BYTES], key[64];
	va_list args;

	for (uint32_t i = 0; i < config_keys_count; i++)
		if (strcmp(config_key_name(i, key), name) == 0 && k->c->origin[i].line != 0)
			pos = k->c->origin[i];
	va_start(args, format);
	vsnprintf(what, sizeof(what), format, args);
	va_end(args);
	return problem_set(k->p, id, "%s:%u:%u: %s", k->file, pos.line, pos.column, what);
}

static const char *limit_text(const struct config_key *key, uint64_t limit, char out[32])
{
	if (key->kind == CONFIG_SIZE)
		return config_size_text(limit, out);
	snprintf(out, 32,
		 key->kind == CONFIG_MODE  ? "0%llo"
		 : key->kind == CONFIG_HEX ? "%llx"
					   : "%llu",
		 (unsigned long long)limit);
	return out;
}

static int check_ranges(const struct config_check *k)
{
	for (uint32_t i = 0; i < config_keys_count; i++) {
		const struct config_key *key = &config_keys[i];
		char name[64], value[32], low[32], high[32];
		uint64_t number;

		if (key->kind != CONFIG_NUMBER && key->kind != CONFIG_SIZE &&
		    key->kind != CONFIG_MODE && key->kind != CONFIG_HEX)
			continue;
		memcpy(&number, (const char *)k->c + key->offset, sizeof(number));
		if (number < key->min || number > key->max)
			return config_check_fail(
				k, config_key_name(i, name), PROBLEM_CONFIG_OUT_OF_RANGE,
				"\"%s\" = %s is out of range: %s to %s", key->name,
				limit_text(key, number, value), limit_text(key, key->min, low),
				limit_text(key, key->max, high));
	}
	return 0;
}

int config_check_all(const struct config_check *k, const config_rule *rules, uint32_t count)
{
	int rc = 0;

	for (uint32_t i = 0; i < count && rc == 0; i++)
		rc = rules[i](k);
	return rc;
}

/* A name of digits alone could be taken for a number. */
bool config_name_ok(const char *name)
{
	static const char allowed[] =
		"abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
		"0123456789-_.";

	return name[strspn(name, allowed)] == 0 && name[0] != '.' && name[0] != '-' &&
	       strlen(name) < CONFIG_NAME_BYTES &&
	       (name[0] == 0 || name[strspn(name, "0123456789")] != 0);
}

#define NAME_RULE "may contain only letters, digits, '-', '_' and '.', and must not be all digits"

static int check_names(const struct config_check *k)
{
	if (!config_name_ok(k->c->node_name))
		return config_check_fail(k, "node.name", PROBLEM_CONFIG_OUT_OF_RANGE,
					 "\"name\" = \"%s\" " NAME_RULE, k->c->node_name);
	if (!config_name_ok(k->c->cluster_name))
		return config_check_fail(k, "cluster.name", PROBLEM_CONFIG_OUT_OF_RANGE,
					 "\"name\" = \"%s\" " NAME_RULE, k->c->cluster_name);
	if (k->c->node_data[0] == 0)
		return config_check_fail(k, "node.data", PROBLEM_CONFIG_OUT_OF_RANGE,
					 "\"data\" is empty");
	return 0;
}

static int check_cpu(const struct config_check *k)
{
	const struct config *c = k->c;
	const struct config_cores *cores = &c->cpu_cores;

	if (cores->count != 0 && cores->count != c->cpu_workers) {
		config_check_fail(k, "cpu.cores", PROBLEM_CONFIG_CONFLICT,
				  "\"cores\" lists %u cores for %u workers", cores->count,
				  (unsigned)c->cpu_workers);
		return problem_cure(k->p, "list one core per worker, or none");
	}
	for (uint32_t i = 0; i < cores->count; i++)
		for (uint32_t j = 0; j < i; j++)
			if (cores->core[i] == cores->core[j])
				return config_check_fail(k, "cpu.cores", PROBLEM_CONFIG_CONFLICT,
							 "\"cores\" lists core %u twice",
							 cores->core[i]);
	if (c->cpu_io_core.count > 1) {
		config_check_fail(k, "cpu.io_core", PROBLEM_CONFIG_OUT_OF_RANGE,
				  "\"io_core\" lists %u cores", c->cpu_io_core.count);
		return problem_cure(k->p, "list one core, or none");
	}
	if (c->cluster_shards != 0 && c->cpu_workers > c->cluster_shards) {
		config_check_fail(k, "cpu.workers", PROBLEM_CONFIG_CONFLICT,
				  "\"workers\" = %u, but there are only %u shards",
				  (unsigned)c->cpu_workers, (unsigned)c->cluster_shards);
		return problem_cure(k->p, "use at most one worker per shard");
	}
	return 0;
}

static uint32_t net_mask(const struct config_net_address *a)
{
	return a->prefix_bits == 0 ? 0 : ~0u << (32 - a->prefix_bits);
}

/* A /31 or /32 subnet has neither a network address nor a broadcast address (RFC 3021). */
static bool is_subnet_edge(const struct config_net_address *a, uint32_t ip)
{
	uint32_t host = ip & ~net_mask(a);

	return a->prefix_bits <= 30 && ((ip ^ a->ip) & net_mask(a)) == 0 &&
	       (host == 0 || host == ~net_mask(a));
}

bool config_is_udp(const struct config *c)
{
	return strcmp(c->net_device, "udp:") == 0;
}

bool config_is_node_ip(const struct config *c, uint32_t ip)
{
	/* The upper half of the loopback network stands for shared-memory clients. */
	if (config_is_udp(c) && c->net_address.ip >> 24 == 127)
		return ip >> 23 == 127u << 1;
	return config_ip_is_host(ip) && (config_is_udp(c) || !is_subnet_edge(&c->net_address, ip));
}

static int check_address(const struct config_check *k)
{
	const struct config_net_address *a = &k->c->net_address;
	char text[16];

	if (a->prefix_bits < 8 || a->prefix_bits > 32)
		return config_check_fail(k, "net.address", PROBLEM_CONFIG_OUT_OF_RANGE,
					 "\"address\": prefix /%u is out of range: /8 to /32",
					 a->prefix_bits);
	if (config_is_node_ip(k->c, a->ip))
		return 0;
	config_check_fail(k, "net.address", PROBLEM_CONFIG_OUT_OF_RANGE,
			  "\"address\" = \"%s/%u\" is not a host address",
			  config_ip_text(a->ip, text), a->prefix_bits);
	if (!config_is_udp(k->c))
		return -EINVAL;
	return problem_cure(k->p,
			    "use the address at which the other nodes reach this host, or a "
			    "loopback address below 127.128.0.0 for a cluster on one host");
}

/* A /31 or /32 address leaves no room for a router, which is then on the link at any address. */
static int check_gateway(const struct config_check *k)
{
	const struct config_net_address *a = &k->c->net_address;
	uint32_t gateway = (uint32_t)k->c->net_gateway;
	bool on_link = a->prefix_bits > 30 || ((gateway ^ a->ip) & net_mask(a)) == 0;
	char text[16];

	if (gateway == 0 || (on_link && gateway != a->ip && config_is_node_ip(k->c, gateway)))
		return 0;
	config_check_fail(k, "net.gateway", PROBLEM_CONFIG_CONFLICT,
			  "\"gateway\" = \"%s\" must be another host %s",
			  config_ip_text(gateway, text),
			  a->prefix_bits > 30 ? "on the link" : "in the subnet of [net] address");
	return problem_cure(k->p,
			    "use the router's address; if it lies outside the subnet, also give "
			    "[net] address the prefix /32");
}

static int fail_peer(const struct config_check *k, const struct config_peer *peer, const char *what)
{
	return problem_set(k->p, PROBLEM_CONFIG_CONFLICT, "%s:%u:%u: [[peer]] with id %u: %s",
			   k->file, peer->pos.line, peer->pos.column, (unsigned)peer->id, what);
}

/* check_control: who is told of this node's end, and believed about its own. */
static int check_control(const struct config_check *k, uint32_t index)
{
	const struct config *c = k->c;
	const struct config_peer *peer = &c->peer[index];
	const struct config_endpoint *listen = &c->control_listen;

	if (peer->control.port == 0)
		return 0;
	if (!config_endpoint_is_host(&peer->control))
		return fail_peer(k, peer, "control is not a host address");
	if (listen->port == 0) {
		fail_peer(k, peer, "control is set, but [control] listen is not");
		return problem_cure(k->p,
				    "set [control] listen on every node, or remove control from "
				    "all [[peer]] blocks");
	}
	if (peer->control.is_ipv6 != listen->is_ipv6)
		return fail_peer(k, peer, "control and [control] listen mix IPv4 and IPv6");
	if (peer->id == c->node_id && !config_endpoint_equal(&peer->control, listen))
		return fail_peer(k, peer,
				 "is this node, but control differs from [control] listen");
	if (peer->id != c->node_id && config_endpoint_equal(&peer->control, listen))
		return fail_peer(k, peer, "has this node's own control address");
	for (uint32_t j = 0; j < index; j++)
		if (config_endpoint_equal(&c->peer[j].control, &peer->control))
			return fail_peer(k, peer, "control is used twice");
	return 0;
}

/* [net] address overrides the node's own block, so that one setting moves the node. */
static uint32_t peer_ip(const struct config *c, const struct config_peer *peer)
{
	return peer->id == c->node_id ? c->net_address.ip : peer->ip;
}

static int check_peer(const struct config_check *k, uint32_t index)
{
	const struct config *c = k->c;
	const struct config_peer *peer = &c->peer[index];
	uint32_t mask = net_mask(&c->net_address), ip = peer_ip(c, peer);
	bool self = peer->id == c->node_id;

	if (!config_name_ok(peer->name))
		return fail_peer(k, peer, "its name " NAME_RULE);
	if (self && peer->witness != (c->node_witness != 0))
		return fail_peer(k, peer, "is this node, but witness differs from [node] witness");
	if (self && peer->name[0] && c->node_name[0] && strcmp(peer->name, c->node_name) != 0)
		return fail_peer(k, peer, "is this node, but name differs from [node] name");
	if (!self && ip == c->net_address.ip)
		return fail_peer(k, peer, "has this node's own address");
	if (config_is_udp(c) && !config_is_node_ip(c, ip))
		return fail_peer(k, peer, "addr cannot be reached from [net] address");
	if ((ip & mask) != (c->net_address.ip & mask) && c->net_gateway == 0 && !config_is_udp(c)) {
		fail_peer(k, peer, "addr is outside the subnet of [net] address");
		return problem_cure(k->p, "set [net] gateway to the router between the subnets");
	}
	for (uint32_t j = 0; j < index; j++) {
		if (c->peer[j].id == peer->id)
			return fail_peer(k, peer, "id is used twice");
		if (peer_ip(c, &c->peer[j]) == ip)
			return fail_peer(k, peer, "addr is used twice");
	}
	return check_control(k, index);
}

static int check_cluster(const struct config_check *k)
{
	const struct config *c = k->c;
	struct membership_state state;
	struct config finished = *c;
	uint32_t data = 0;

	for (uint32_t i = 0; i < c->peer_count; i++) {
		int rc = check_peer(k, i);
		if (rc < 0)
			return rc;
	}
	config_finish(&finished);
	config_founding(&finished, ENGINE_HERMES, &state);
	for (uint8_t n = 0; n < NODES_MAX; n++)
		data += state.node[n].want == WANT_DATA;
	for (uint8_t n = 0; n < NODES_MAX; n++)
		for (uint8_t m = 0; m < n; m++)
			if (state.node[n].want && state.node[m].want &&
			    strcmp(state.node[n].name, state.node[m].name) == 0)
				return config_check_fail(
					k, "node.name", PROBLEM_CONFIG_CONFLICT,
					"nodes %u and %u have the same name \"%s\"", m, n,
					state.node[n].name);
	/* A witness that joins need not name anyone. */
	if (data == 0 && c->peer_count != 0) {
		config_check_fail(k, "node.witness", PROBLEM_CONFIG_CONFLICT,
				  "every node is a witness");
		return problem_cure(k->p, "at least one node must hold data");
	}
	if (c->cluster_lossy_disks != 0 && c->cluster_copies_min == 1) {
		config_check_fail(k, "cluster.lossy_disks", PROBLEM_CONFIG_CONFLICT,
				  "\"lossy_disks\" = 1 needs two replicas, but copies_min is 1");
		return problem_cure(k->p, "set copies_min to 2 or more, or lossy_disks to 0");
	}
	if (c->cluster_copies_min > data && data != 0) {
		config_check_fail(k, "cluster.copies_min", PROBLEM_CONFIG_CONFLICT,
				  "\"copies_min\" = %u, but only %u nodes hold data",
				  (unsigned)c->cluster_copies_min, data);
		return problem_cure(
			k->p, "lower copies_min or add data nodes; otherwise no write can succeed");
	}
	return 0;
}

static int check_storage(const struct config_check *k)
{
	if (k->c->storage_wal_bytes % 4096 != 0)
		return config_check_fail(k, "storage.wal_bytes", PROBLEM_CONFIG_OUT_OF_RANGE,
					 "\"wal_bytes\" = %llu is not a multiple of 4096",
					 (unsigned long long)k->c->storage_wal_bytes);
	return 0;
}

/* The core's timer wheel spans 16 retransmissions, and a replay must fit half of it. */
static int check_timers(const struct config_check *k)
{
	if (k->c->timers_replay_us <= 8 * k->c->timers_retransmit_us)
		return 0;
	config_check_fail(k, "timers.replay_us", PROBLEM_CONFIG_OUT_OF_RANGE,
			  "\"replay_us\" = %llu is more than 8 times \"retransmit_us\" = %llu",
			  (unsigned long long)k->c->timers_replay_us,
			  (unsigned long long)k->c->timers_retransmit_us);
	return problem_cure(k->p, "lower replay_us or raise retransmit_us");
}

static int wrong_timer(const struct config_check *k, const char *key, const char *rule,
		       uint64_t limit_us)
{
	const char *name = strchr(key, '.') + 1;

	config_check_fail(k, key, PROBLEM_CONFIG_OUT_OF_RANGE,
			  "\"%s\" is too short: it must be %s (%llu us)", name, rule,
			  (unsigned long long)limit_us);
	return problem_cure(k->p, "raise %s, or lower the timer that it depends on", name);
}

/* What the times of the view service must be to each other; why: docs/design/membership.md. */
static int check_service(const struct config_check *k)
{
	const struct config *c = k->c;
	const struct {
		const char *key, *rule;
		uint64_t us, least_us;
	} rules[] = {
		{ "timers.election_us", "at least 5 times heartbeat_us", c->timers_election_us,
		  5 * c->timers_heartbeat_us },
		{ "timers.lease_us", "at least 8 times heartbeat_us", c->timers_lease_us,
		  8 * c->timers_heartbeat_us },
		{ "timers.detect_us", "at least 4 times heartbeat_us", c->timers_detect_us,
		  4 * c->timers_heartbeat_us },
		{ "timers.recover_ms", "at least lease_us", c->timers_recover_ms * 1000,
		  c->timers_lease_us },
		{ "timers.holddown_ms", "at least lease_us", c->timers_holddown_ms * 1000,
		  c->timers_lease_us },
		{ "timers.slow_ms", "at least detect_us", c->timers_slow_ms * 1000,
		  c->timers_detect_us },
	};

	for (size_t i = 0; i < ARRAY_LEN(rules); i++)
		if (rules[i].us < rules[i].least_us)
			return wrong_timer(k, rules[i].key, rules[i].rule, rules[i].least_us);
	return 0;
}

static int check_socket(const struct config_check *k)
{
	const struct config_endpoint *listen = &k->c->control_listen;
	struct config finished = *k->c;

	if (listen->port != 0 && !config_endpoint_is_host(listen)) {
		config_check_fail(k, "control.listen", PROBLEM_CONFIG_OUT_OF_RANGE,
				  "\"listen\" is not a host address");
		return problem_cure(k->p,
				    "use the address at which the other nodes reach this machine");
	}

	config_finish(&finished);
	if (strlen(finished.control_socket) <= CTL_SOCKET_PATH_MAX)
		return 0;
	config_check_fail(k, "control.socket", PROBLEM_CONFIG_OUT_OF_RANGE,
			  "socket path \"%.120s...\" is longer than %u bytes",
			  finished.control_socket, CTL_SOCKET_PATH_MAX);
	return problem_cure(k->p, "set a shorter [node] runtime or [control] socket");
}

static int check_announce(const struct config_check *k, const char *name, const char *text)
{
	struct announce announce;

	if (announce_parse(text, &announce)) {
		if (!config_has_redis_cluster(k->c) || strlen(announce.host) < GATEWAY_HOST_BYTES)
			return 0;
		config_check_fail(k, name, PROBLEM_CONFIG_OUT_OF_RANGE,
				  "\"%.120s\" is too long for Redis Cluster clients", text);
		return problem_cure(k->p, "use a host name of at most %u characters",
				    GATEWAY_HOST_BYTES - 1);
	}
	config_check_fail(k, name, PROBLEM_CONFIG_OUT_OF_RANGE,
			  "\"%.120s\" is not an address that clients can connect to", text);
	return problem_cure(k->p,
			    "write HOST or HOST:PORT, as in \"node0.example.com:6379\", "
			    "with an IPv6 address in brackets");
}

static int check_sentinel(const struct config_check *k)
{
	const char *names = k->c->redis_service_names, *reason = announce_check_names(names);
	int rc = check_announce(k, "redis.announce", k->c->redis_announce);

	if (rc == 0)
		rc = check_announce(k, "redis.tls_announce", k->c->redis_tls_announce);
	if (rc != 0 || !reason)
		return rc;
	config_check_fail(k, "redis.service_names", PROBLEM_CONFIG_OUT_OF_RANGE,
			  "service_names \"%.120s\" %s", names, reason);
	return problem_cure(k->p, "list names separated by spaces, as in \"mymaster sessions\"");
}

static int check_cluster_range(const struct config_check *k, const char *name, uint64_t first,
			       const char *listener, const struct config_endpoint *at)
{
	const struct config *c = k->c;
	const uint16_t others[] = { c->redis_listen.port, c->redis_tls_listen.port,
				    c->metrics_listen.port };
	uint64_t last = first + c->redis_cluster_masters - 1;
	bool is_free = last <= UINT16_MAX;

	if (first == 0)
		return 0;
	if (at->port == 0) {
		config_check_fail(k, name, PROBLEM_CONFIG_MISSING, "\"%s\" needs \"%s\"",
				  strchr(name, '.') + 1, listener);
		return problem_cure(k->p, "set [redis] %s, whose address these ports use",
				    listener);
	}
	for (size_t i = 0; i < ARRAY_LEN(others); i++)
		is_free &= others[i] < first || others[i] > last;
	if (at == &c->redis_tls_listen && c->redis_cluster_port != 0)
		is_free &= c->redis_cluster_port > last ||
			   c->redis_cluster_port + c->redis_cluster_masters <= first;
	if (is_free)
		return 0;
	config_check_fail(k, name, PROBLEM_CONFIG_CONFLICT, "\"%s\" needs the ports %u to %u, %s",
			  strchr(name, '.') + 1, (unsigned)first, (unsigned)last,
			  last > UINT16_MAX ? "but the highest port is 65535"
					    : "but another listener of this node has one of them");
	return problem_cure(k->p, "choose the first of %u free ports",
			    (unsigned)c->redis_cluster_masters);
}

static int check_cluster_ports(const struct config_check *k)
{
	const struct config *c = k->c;
	int rc = check_cluster_range(k, "redis.cluster_port", c->redis_cluster_port, "listen",
				     &c->redis_listen);

	return rc != 0 ? rc
		       : check_cluster_range(k, "redis.cluster_tls_port", c->redis_cluster_tls_port,
					     "tls_listen", &c->redis_tls_listen);
}

static int check_redis(const struct config_check *k)
{
	const struct config *c = k->c;

	if (c->redis_tls_listen.port != 0 && c->redis_tls_cert[0] == 0) {
		config_check_fail(k, "redis.tls_listen", PROBLEM_CONFIG_MISSING,
				  "\"tls_listen\" needs \"tls_cert\"");
		return problem_cure(k->p, "set [redis] tls_cert to the certificate file");
	}
	if (c->redis_tls_listen.port == 0 && c->redis_tls_cert[0] != 0) {
		config_check_fail(k, "redis.tls_cert", PROBLEM_CONFIG_CONFLICT,
				  "\"tls_cert\" has no effect without \"tls_listen\"");
		return problem_cure(k->p,
				    "use tls_listen instead of listen, which is never encrypted");
	}
	if (c->redis_listen.port != 0 &&
	    config_endpoint_equal(&c->redis_listen, &c->redis_tls_listen))
		return config_check_fail(k, "redis.tls_listen", PROBLEM_CONFIG_CONFLICT,
					 "\"tls_listen\" is the same as \"listen\"");
	if (strlen(c->redis_socket) > CTL_SOCKET_PATH_MAX)
		return config_check_fail(k, "redis.socket", PROBLEM_CONFIG_OUT_OF_RANGE,
					 "\"socket\" is longer than %u bytes", CTL_SOCKET_PATH_MAX);
	int rc = check_cluster_ports(k);

	return rc != 0 ? rc : check_sentinel(k);
}

static int check_hosted(const struct config_check *k)
{
	const struct config *c = k->c;
	struct config_endpoint at;

	if (c->hosted_listen[0] && !config_endpoint_parse_host(c->hosted_listen, &at)) {
		config_check_fail(k, "hosted.listen", PROBLEM_CONFIG_OUT_OF_RANGE,
				  "\"%s\" is not an IP address", c->hosted_listen);
		return problem_cure(k->p,
				    "write an address without a port, such as \"0.0.0.0\"; "
				    "each hosted database has its own port");
	}
	if (!c->hosted_server[0] || c->hosted_server[0] == '/')
		return 0;
	config_check_fail(k, "hosted.server", PROBLEM_CONFIG_OUT_OF_RANGE,
			  "\"server\" is not an absolute path");
	return problem_cure(k->p, "use a path such as /usr/bin/valkey-server");
}

#define KEYS_NONE "none"

/* Several programs open the file, each from its own working directory. */
static int check_keys(const struct config_check *k)
{
	const char *keys = k->c->cluster_keys;

	if (!keys[0] || keys[0] == '/' || strcmp(keys, KEYS_NONE) == 0)
		return 0;
	config_check_fail(k, "cluster.keys", PROBLEM_CONFIG_OUT_OF_RANGE,
			  "\"keys\" is not an absolute path");
	return problem_cure(k->p, "use a path such as /etc/cairn/cluster.keys");
}

int config_validate(const struct config *c, const char *name, struct problem *p)
{
	static const config_rule rules[] = {
		check_ranges,  check_names,	   check_cpu,
		check_address, config_check_ports, check_gateway,
		check_cluster, check_storage,	   check_timers,
		check_service, check_socket,	   check_redis,
		check_hosted,  check_keys,	   service_address_validate,
	};
	return config_check_all(&(struct config_check) { c, name, p }, rules, ARRAY_LEN(rules));
}

void config_finish(struct config *c)
{
	c->ip[c->node_id % NODES_MAX] = c->net_address.ip;
	c->nodes = (uint8_t)(1u << c->node_id % NODES_MAX);
	c->witnesses = c->node_witness ? c->nodes : 0;
	for (uint32_t i = 0; i < c->peer_count; i++) {
		uint8_t bit = (uint8_t)(1u << c->peer[i].id % NODES_MAX);

		c->ip[c->peer[i].id % NODES_MAX] = peer_ip(c, &c->peer[i]);
		c->nodes |= bit;
		c->witnesses |= c->peer[i].witness ? bit : 0;
		if (c->peer[i].id == c->node_id && c->node_name[0] == 0)
			memcpy(c->node_name, c->peer[i].name, sizeof(c->node_name));
	}
	c->node_count = (uint32_t)__builtin_popcount(c->nodes);
	if (strcmp(c->cluster_keys, KEYS_NONE) == 0) {
		c->declines_keys = true;
		c->cluster_keys[0] = 0;
	}
	c->node_named = c->node_name[0] != 0;
	if (!c->node_named)
		snprintf(c->node_name, sizeof(c->node_name), "node%u", (unsigned)c->node_id);
	if (c->cluster_name[0] == 0)
		snprintf(c->cluster_name, sizeof(c->cluster_name), "cairn");
	if (c->node_runtime[0] == 0)
		snprintf(c->node_runtime, sizeof(c->node_runtime), CTL_RUNTIME_DEFAULT "/%s",
			 c->node_name);
	if (c->control_socket[0] == 0)
		snprintf(c->control_socket, sizeof(c->control_socket), "%s/" CTL_SOCKET_NAME,
			 c->node_runtime);
}

static int not_ours(struct problem *p, const char *path, const char *what, uint64_t is,
		    uint64_t wanted)
{
	const char *form = strcmp(what, "cluster") == 0 ? "%s: belongs to %s %llx, not %llx"
							: "%s: was formatted for %s %llu, not %llu";

	return problem_set(p, PROBLEM_WRONG_DATA, form, path, what, (unsigned long long)is,
			   (unsigned long long)wanted);
}

static int not_finished(const struct config *c, const char *path, struct problem *p)
{
	problem_set(
		p, PROBLEM_RECOVERY_BEGUN,
		"%s: an unsafe recovery of this node was interrupted and must be finished first",
		path);
	return problem_cure(
		p,
		"if the other nodes are back, roll the recovery back (see "
		"docs/guides/disaster-recovery.md). If they are lost, stop the node and rerun, "
		"with the same report files if any: cairnutil recover --unsafe --config %s",
		QUOTE_WORD(c->file));
}

int config_may_bootstrap(const struct config *c, struct problem *p)
{
	bool is_local = !config_ip_is_host(c->net_address.ip) ||
			string_starts_with(c->net_device, "memif:");
	char address[16];

	if (is_local || c->cluster_keys[0] || c->declines_keys)
		return 0;
	return problem_set(p, PROBLEM_NO_KEY_FILE,
			   "%s: [cluster] keys is not set, so any host that reaches %s could read "
			   "and change all data",
			   c->file, config_ip_text(c->net_address.ip, address));
}

int config_owns_log(const struct config *c, const struct superblock *sb, uint16_t stream,
		    const char *path, struct problem *p)
{
	if (sb->node == c->node_id && (sb->features & FEATURE_BEGUN))
		return not_finished(c, path, p);
	if (sb->before != 0 && sb->before == c->cluster_id && sb->cluster != c->cluster_id) {
		not_ours(p, path, "cluster", sb->cluster, c->cluster_id);
		return problem_cure(
			p,
			"an unsafe recovery gave this node a new cluster ID. If the other nodes "
			"are lost, set [cluster] id = \"%016llx\". If they are back, roll the "
			"recovery back (see docs/guides/disaster-recovery.md)",
			(unsigned long long)sb->cluster);
	}
	if (sb->cluster != c->cluster_id)
		return not_ours(p, path, "cluster", sb->cluster, c->cluster_id);
	if (sb->node != c->node_id)
		return not_ours(p, path, "node id", sb->node, c->node_id);
	if (c->cluster_shards != 0 && sb->shard_count != c->cluster_shards)
		return not_ours(p, path, "shard count", sb->shard_count, c->cluster_shards);
	if (sb->stream != stream)
		return not_ours(p, path, "worker", sb->stream, stream);
	if (c->cluster_engine != CONFIG_ENGINE_AUTO && sb->engine + 1u != c->cluster_engine)
		return problem_set(
			p, PROBLEM_WRONG_DATA,
			"%s: was formatted for engine %s, which differs from [cluster] engine",
			path, sb->engine == ENGINE_RAFT ? "raft" : "hermes");
	if (c->node_witness && !(sb->flags & SUPERBLOCK_WITNESS))
		return problem_set(p, PROBLEM_WRONG_DATA, "%s: was not formatted for a witness",
				   path);
	/* The log may have been formatted without a configuration. */
	bool will_bootstrap = sb->incarnation == 0 && !(sb->flags & SUPERBLOCK_JOINING);

	return will_bootstrap ? config_may_bootstrap(c, p) : 0;
}

void config_founding(const struct config *c, enum membership_engine engine,
		     struct membership_state *ret_state)
{
	struct membership_state s = { .revision = 1, .engine = (uint8_t)engine };

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		struct membership_node *node = &s.node[n];

		if (!(c->nodes >> n & 1))
			continue;
		node->want = c->witnesses >> n & 1 ? WANT_WITNESS : WANT_DATA;
		node->ip = c->ip[n];
		snprintf(node->name, sizeof(node->name), "node%u", n);
		for (uint32_t i = 0; i < c->peer_count; i++)
			if (c->peer[i].id == n && c->peer[i].name[0])
				memcpy(node->name, c->peer[i].name, sizeof(node->name));
	}
	memcpy(s.node[c->node_id % NODES_MAX].name, c->node_name, sizeof(c->node_name));
	s.copies_min = membership_usual_copies(&s);
	if (c->cluster_copies_min != 0)
		membership_set_copies(&s, (uint8_t)c->cluster_copies_min);
	*ret_state = s;
}

void config_stream_path(const struct config *c, uint32_t stream, char out[CONFIG_PATH_BYTES + 32])
{
	snprintf(out, CONFIG_PATH_BYTES + 32, "%s/" CTL_FILE_STREAM, c->node_data, stream);
}

void config_runtime_path(const struct config *c, const char *file, char out[CONFIG_PATH_BYTES + 32])
{
	snprintf(out, CONFIG_PATH_BYTES + 32, "%s/%s", c->node_runtime, file);
}

const char *config_ip_text(uint32_t ip, char out[16])
{
	snprintf(out, 16, "%u.%u.%u.%u", ip >> 24, ip >> 16 & 255, ip >> 8 & 255, ip & 255);
	return out;
}
