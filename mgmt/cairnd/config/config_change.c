/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/config/config_change.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "mgmt/cairnd/api/api_priv.h"
#include "mgmt/common/config_edit.h"
#include "mgmt/os/quote.h"
#include "mgmt/shared/shared_settings.h"

#define VALUE_BYTES (CONFIG_PATH_BYTES * 2 + 64)
#define NO_VALUE    "\"\""

#define FORMATTED "it is fixed when the node is formatted"
#define NEW_CLUSTER                                                \
	"to change it, create a new cluster and restore a backup " \
	"(docs/guides/backup.md)"
#define NEW_NODE       "to change it, replace the node with cairnctl node replace"
#define DAEMON	       "cairnd uses it while it runs"
#define RESTART_DAEMON "edit the node's configuration file, then restart cairnd"

static const struct {
	const char *name, *reason, *cure;
} fixed[] = {
	{ "node.id", FORMATTED, NEW_NODE },
	{ "node.witness", FORMATTED, NEW_NODE },
	{ "cluster.id", FORMATTED, NEW_CLUSTER },
	{ "cluster.shards", FORMATTED, NEW_CLUSTER },
	{ "cluster.engine", FORMATTED, NEW_CLUSTER },
	{ "cluster.copies_min", "the setting applies only at bootstrap",
	  "run: cairnctl cluster copies N" },
	{ "net.port", "nodes with different ports cannot reach each other",
	  "stop all nodes, edit every configuration file, then start the nodes" },
	{ "node.data", DAEMON, RESTART_DAEMON },
	{ "node.runtime", DAEMON ", and its default contains the node's name", RESTART_DAEMON },
	{ "control.socket", DAEMON, RESTART_DAEMON },
	{ "control.socket_mode", DAEMON, RESTART_DAEMON },
};

static const char *const tls_files[] = { "redis.tls_cert", "redis.tls_key", "redis.tls_ca", NULL };
static const char *const privileged[] = {
	"cluster.keys",	   "*device", "redis.socket*", "redis.endpoints", "hosted.server",
	"net.driver_args", NULL
};

static bool matches(const char *name, const char *const *patterns)
{
	for (; *patterns; patterns++)
		if (fnmatch(*patterns, name, 0) == 0)
			return true;
	return false;
}

static void add_peer_value(json_t *values, uint64_t id, const char *field, const char *text)
{
	char name[32];

	snprintf(name, sizeof(name), "peer.%u.%s", (unsigned)id, field);
	if (text[0])
		json_object_set_new(values, name, json_string(QUOTE_STRING(text)));
}

static json_t *list_values(const struct config *c)
{
	char name[64], text[VALUE_BYTES];
	json_t *values = json_object();

	for (uint32_t i = 0; i < config_key_count(); i++)
		json_object_set_new(values, config_key_name(i, name),
				    api_text(config_key_value(c, i, text, sizeof(text))));
	for (const struct config_peer *peer = c->peer; peer < c->peer + c->peer_count; peer++) {
		add_peer_value(values, peer->id, "addr", config_ip_text(peer->ip, text));
		add_peer_value(values, peer->id, "name", peer->name);
		add_peer_value(values, peer->id, "control",
			       config_endpoint_text(&peer->control, text));
		add_peer_value(values, peer->id, "device", peer->device);
		snprintf(name, sizeof(name), "peer.%u.witness", (unsigned)peer->id);
		if (peer->witness)
			json_object_set_new(values, name, json_string("true"));
	}
	return values;
}

static const char *text_of(const json_t *object, const char *name)
{
	const char *text = json_string_value(json_object_get(object, name));

	return text ? text : NO_VALUE;
}

json_t *config_change_list(const struct config *from, const struct config *to)
{
	json_t *old = list_values(from), *new = list_values(to), *changes = json_object();
	json_t *names = json_copy(old), *unused;
	const char *name;

	json_object_update(names, new);
	json_object_foreach(names, name, unused)
	{
		if (strcmp(text_of(old, name), text_of(new, name)) != 0)
			json_object_set_new(changes, name,
					    json_pack("{s:s, s:s}", "from", text_of(old, name),
						      "to", text_of(new, name)));
	}
	json_decref(names);
	json_decref(old);
	json_decref(new);
	return changes;
}

bool config_change_needs_restart(const json_t *changes)
{
	const char *name;
	json_t *change;

	json_object_foreach((json_t *)changes, name, change)
	{
		if (!shared_settings_is_reloaded(name))
			return true;
	}
	return false;
}

bool config_change_has(const json_t *changes, const char *prefix)
{
	const char *name;
	json_t *change;

	json_object_foreach((json_t *)changes, name, change)
	{
		if (strncmp(name, prefix, strlen(prefix)) == 0)
			return true;
	}
	return false;
}

bool config_change_is_network(const json_t *changes)
{
	static const char *const patterns[] = { "net.*", "peer.?.device", NULL };
	const char *name;
	json_t *change;

	json_object_foreach((json_t *)changes, name, change)
	{
		if (matches(name, patterns))
			return true;
	}
	return false;
}

int config_change_check(const json_t *changes, struct problem *p)
{
	for (size_t i = 0; i < ARRAY_LEN(fixed); i++) {
		const json_t *change = json_object_get(changes, fixed[i].name);

		if (!change)
			continue;
		problem_set(p, PROBLEM_CONFIG_CONFLICT,
			    "%s cannot change from %.150s to %.150s, because %s", fixed[i].name,
			    text_of(change, "from"), text_of(change, "to"), fixed[i].reason);
		return problem_cure(p, "%s", fixed[i].cure);
	}
	return 0;
}

/* Returns whether a quoted path is empty or names a file in the same directory as `file`. */
static bool is_next_to(const char *quoted, const char *file)
{
	size_t bytes = (size_t)(strrchr(file, '/') - file) + 1;

	return strcmp(quoted, NO_VALUE) == 0 ||
	       (strncmp(quoted + 1, file, bytes) == 0 && !strchr(quoted + 1 + bytes, '/'));
}

int config_change_check_unprivileged(const json_t *changes, const json_t *requested,
				     const char *file, struct problem *p)
{
	const char *name;
	json_t *change;

	json_object_foreach((json_t *)changes, name, change)
	{
		const char *to = text_of(change, "to");

		if (!json_object_get(requested, name))
			continue;
		if (strcmp(name, "net.device") == 0) {
			problem_set(p, PROBLEM_CONFIG_PRIVILEGED,
				    "net.device names a device, so an operator cannot set it");
			return problem_cure(p, "use cairnctl cluster device");
		}
		if (matches(name, privileged))
			return problem_set(p, PROBLEM_CONFIG_PRIVILEGED,
					   "%s names a file, device or server, so an operator "
					   "cannot change it",
					   name);
		if (matches(name, tls_files) && !is_next_to(to, file))
			return problem_set(p, PROBLEM_CONFIG_PRIVILEGED,
					   "an operator cannot set %s to %.200s, which is not in "
					   "the same directory as %.200s",
					   name, to, file);
	}
	return 0;
}

static bool is_own_tcp_port(const struct config *c, uint16_t port)
{
	bool is_redis_port = port == c->redis_listen.port || port == c->redis_tls_listen.port;

	return is_redis_port || port == c->metrics_listen.port || config_is_cluster_port(c, port);
}

static int check_port(const char *name, const struct config_endpoint *at, int type,
		      const struct config *from, struct problem *p)
{
	char where[CONFIG_ENDPOINT_BYTES];

	if (at->port == 0)
		return 0;
	int fd = config_endpoint_bind(at, type), error = errno;
	bool own = type == SOCK_DGRAM ? at->port == from->control_listen.port
				      : is_own_tcp_port(from, at->port);

	if (fd >= 0)
		close(fd);
	if (fd >= 0 || (own && error == EADDRINUSE))
		return 0;
	problem_set(p, PROBLEM_CONFIG_CONFLICT, "%s: cannot listen on %s: %s", name,
		    config_endpoint_text(at, where), strerror(error));
	return problem_cure(p, "choose a free port on one of the node's own addresses");
}

static int check_cluster_ports(const char *name, struct config_endpoint at, uint64_t first,
			       uint64_t count, const struct config *from, struct problem *p)
{
	for (uint64_t i = 0; first != 0 && i < count; i++) {
		at.port = (uint16_t)(first + i);
		if (!config_is_cluster_port(from, at.port) &&
		    check_port(name, &at, SOCK_STREAM, from, p) < 0)
			return -EINVAL;
	}
	return 0;
}

int config_change_check_listeners(const struct config *from, const struct config *to,
				  struct problem *p)
{
	const struct {
		const char *name;
		const struct config_endpoint *old, *new;
		int type;
	} ports[] = {
		{ "control.listen", &from->control_listen, &to->control_listen, SOCK_DGRAM },
		{ "metrics.listen", &from->metrics_listen, &to->metrics_listen, SOCK_STREAM },
		{ "redis.listen", &from->redis_listen, &to->redis_listen, SOCK_STREAM },
		{ "redis.tls_listen", &from->redis_tls_listen, &to->redis_tls_listen, SOCK_STREAM },
	};
	const char *const old[] = { from->redis_tls_cert, from->redis_tls_key, from->redis_tls_ca };
	const char *const new[] = { to->redis_tls_cert, to->redis_tls_key, to->redis_tls_ca };

	for (size_t i = 0; i < ARRAY_LEN(ports); i++)
		if (!config_endpoint_equal(ports[i].old, ports[i].new) &&
		    check_port(ports[i].name, ports[i].new, ports[i].type, from, p) < 0)
			return -EINVAL;
	if (check_cluster_ports("redis.cluster_port", to->redis_listen, to->redis_cluster_port,
				to->redis_cluster_masters, from, p) < 0 ||
	    check_cluster_ports("redis.cluster_tls_port", to->redis_tls_listen,
				to->redis_cluster_tls_port, to->redis_cluster_masters, from, p) < 0)
		return -EINVAL;
	for (size_t i = 0; i < ARRAY_LEN(new); i++)
		if (new[i][0] && strcmp(old[i], new[i]) != 0 && access(new[i], R_OK) < 0)
			return problem_set(p, PROBLEM_REDIS_CERTIFICATE, "%s: cannot read %s: %s",
					   tls_files[i], new[i], strerror(errno));
	return 0;
}

static int undo_peer(char **text, const char *file, const char *name, const json_t *running,
		     struct problem *p)
{
	char block[8], address[16];

	snprintf(block, sizeof(block), "%.6s", name);
	snprintf(address, sizeof(address), "%s.addr", block);
	return config_edit(text, file, json_object_get(running, address) ? name : block,
			   json_string_value(json_object_get(running, name)), p);
}

int config_change_undo(char **text, const struct config *edited, const struct config *running,
		       struct problem *p)
{
	json_t *changes = config_change_list(running, edited), *values = list_values(running);
	const char *peer;
	json_t *change;
	char name[64];
	int rc = 0;

	/* Even a timer that is set to its default matters, because it turns automatic timers off.
	 */
	for (uint32_t i = 0; rc == 0 && i < config_key_count(); i++) {
		bool is_timer = strncmp(config_key_name(i, name), "timers.", 7) == 0;
		bool unset = is_timer && config_key_is_default(running, i);

		if (json_object_get(changes, name) ||
		    (is_timer && unset != config_key_is_default(edited, i)))
			rc = config_edit(text, running->file, name,
					 unset ? NULL : text_of(values, name), p);
	}
	json_object_foreach(changes, peer, change)
	{
		if (rc == 0 && strncmp(peer, "peer.", 5) == 0)
			rc = undo_peer(text, running->file, peer, values, p);
	}
	json_decref(changes);
	json_decref(values);
	return rc;
}
