/* SPDX-License-Identifier: Apache-2.0 */
/* Checks a definition against the other databases and against what the nodes report. */
#include "mgmt/cairnctl/hosted/manager.h"

#include <inttypes.h>

#include "mgmt/cli/ask.h"
#include "mgmt/common/error_id.h"
#include "mgmt/kv/kv_signal.h"
#include "mgmt/os/waiter.h"

#define PORT_MIN 1024u /* cairn-host listens without privileges */
#define MIB	 ((int64_t)1 << 20)

static int read_port(const struct ctl_call *call, const char *option, uint16_t *port)
{
	uint64_t number = *port;
	int rc = args_number(call, option, (struct ctl_range) { 0, UINT16_MAX }, &number);

	if (!rc && number != 0 && number < PORT_MIN)
		return output_fail(CTL_EXIT_USAGE, ERROR_HOSTED_INVALID,
				   "use a port from 1024 to 65535",
				   "--%s %" PRIu64 " is a privileged port", option, number);
	*port = (uint16_t)number;
	return rc;
}

static int read_eviction(const struct ctl_call *call, struct hosted_definition *d)
{
	const char *given = args_option(call, "eviction"), *name;

	for (uint8_t i = 0; given && (name = hosted_eviction_name(i)); i++) {
		if (strcmp(given, name) == 0) {
			d->eviction = i;
			return CTL_EXIT_OK;
		}
	}
	return !given ? CTL_EXIT_OK
		      : output_fail(CTL_EXIT_USAGE, ERROR_HOSTED_INVALID,
				    "use noeviction, allkeys-lru, allkeys-lfu, allkeys-random, "
				    "volatile-lru, volatile-lfu, volatile-random or volatile-ttl",
				    "--eviction '%.40s' is not a policy", given);
}

void check_set_events(struct hosted_definition *d, const char *letters)
{
	uint16_t bits = 0;

	for (size_t i = 0; HOSTED_EVENT_LETTERS[i]; i++)
		bits |= (uint16_t)((strchr(letters, HOSTED_EVENT_LETTERS[i]) != NULL) << i);
	d->keyspace_events = bits & ((1u << (HOSTED_EVENTS_BYTES - 1)) - 1);
}

static int read_events(const struct ctl_call *call, struct hosted_definition *d)
{
	static const char letters[] = HOSTED_EVENT_LETTERS;
	const char *given = args_option(call, "keyspace-events");

	if (!given)
		return CTL_EXIT_OK;
	d->keyspace_events = 0;
	if (given[0] == '\0' || strcmp(given, "off") == 0)
		return CTL_EXIT_OK;
	if (given[strspn(given, letters)] != '\0' || !strpbrk(given, "KE") ||
	    !strpbrk(given, letters + 2))
		return output_fail(
			CTL_EXIT_USAGE, ERROR_HOSTED_INVALID,
			"use K or E with some of the letters g$lshzxetdmnA, such as Ex, or use off",
			"--keyspace-events '%.40s' does not select events", given);
	check_set_events(d, given);
	return CTL_EXIT_OK;
}

static int read_log(const struct ctl_call *call, struct hosted_definition *d)
{
	const char *given = args_option(call, "log");

	if (given && strcmp(given, "long") != 0 && strcmp(given, "short") != 0)
		return output_fail(CTL_EXIT_USAGE, ERROR_HOSTED_INVALID, "use long or short",
				   "--log '%.40s' is not a length", given);
	if (given)
		d->has_short_log = strcmp(given, "short") == 0;
	return CTL_EXIT_OK;
}

int check_read_options(const struct ctl_call *call, struct hosted_definition *d)
{
	const char *pops = args_option(call, "pops");
	uint64_t memory = d->memory_bytes;
	int rc = read_port(call, "port", &d->port);

	if (!rc)
		rc = read_port(call, "tls-port", &d->tls_port);
	if (!rc)
		rc = read_eviction(call, d);
	if (!rc)
		rc = read_events(call, d);
	if (!rc)
		rc = read_log(call, d);
	if (!rc)
		rc = args_bytes(call, "memory",
				(struct ctl_range) { HOSTED_MEMORY_MIN, HOSTED_MEMORY_MAX },
				&memory);
	if (rc)
		return rc;
	if (d->port == d->tls_port)
		return output_fail(CTL_EXIT_USAGE, ERROR_HOSTED_INVALID,
				   "pass --port, --tls-port or both, with different numbers",
				   d->port ? "--port and --tls-port are the same"
					   : "a hosted database needs a port");
	if (memory == 0)
		return output_fail(CTL_EXIT_USAGE, ERROR_HOSTED_INVALID,
				   "pass a size, such as --memory 512MiB",
				   "a hosted database needs a memory budget");
	if (pops && strcmp(pops, "held") != 0 && strcmp(pops, "at-least-once") != 0)
		return output_fail(CTL_EXIT_USAGE, ERROR_HOSTED_INVALID,
				   "use at-least-once or held", "--pops '%.40s' is not a mode",
				   pops);
	if (pops)
		d->pops = strcmp(pops, "held") == 0 ? HOSTED_POPS_HELD : HOSTED_POPS_AT_LEAST_ONCE;
	hosted_set_memory(d, memory);
	return CTL_EXIT_OK;
}

int check_ports(const struct hosted_catalog *catalog, const struct hosted_definition *d)
{
	const uint16_t ports[] = { d->port, d->tls_port };

	for (const struct hosted_definition *other = catalog->database;
	     other < catalog->database + catalog->count; other++)
		for (size_t i = 0; i < ARRAY_LEN(ports); i++)
			if (ports[i] != 0 && strcmp(other->name, d->name) != 0 &&
			    (ports[i] == other->port || ports[i] == other->tls_port))
				return output_fail(CTL_EXIT_CONFLICT, ERROR_HOSTED_CONFLICT,
						   "choose another port",
						   "the hosted database %s already uses port %u",
						   other->name, ports[i]);
	return CTL_EXIT_OK;
}

/* ---- nodes ----------------------------------------------------------------------------------- */

static bool is_set(const json_t *object, const char *name)
{
	return json_is_true(json_object_get(object, name));
}

/* Returns the first data node whose figures are not available, or NULL. */
static const json_t *find_silent(const struct manager *m)
{
	const json_t *node;
	size_t i;

	json_array_foreach(json_object_get(m->best, "nodes"), i, node)
	{
		if (!is_set(node, "reports") || !is_set(node, "serves"))
			return node;
	}
	return NULL;
}

/* Reports are up to two seconds old, so one may predate the installation of the server. */
static bool is_any_unprepared(const struct manager *m, const struct hosted_definition *d)
{
	const json_t *node;
	size_t i;

	json_array_foreach(json_object_get(m->best, "nodes"), i, node)
	{
		bool lacks_certificate = d->tls_port && !is_set(node, "has_certificate");

		if (is_set(node, "reports") && (!is_set(node, "has_server") || lacks_certificate))
			return true;
	}
	return false;
}

static int check_node(const json_t *node, const struct hosted_definition *d)
{
	const char *name = ask_text(node, "name", "?");

	if (!is_set(node, "reports"))
		return CTL_EXIT_OK;
	if (!is_set(node, "has_server"))
		return output_fail(
			CTL_EXIT_CONFLICT, ERROR_HOSTED_NODE_NOT_READY,
			"install Valkey or Redis on every data node, or correct [hosted] server; "
			"with Cairn's Debian package, valkey-tools or redis-tools suffices",
			"%s has no server program; hosted databases need valkey-server or "
			"redis-server",
			name);
	if (d->tls_port != 0 && !is_set(node, "has_certificate"))
		return output_fail(CTL_EXIT_CONFLICT, ERROR_HOSTED_NODE_NOT_READY,
				   "set [redis] tls_listen and tls_cert on every data node",
				   "--tls-port needs a certificate, and %s has none", name);
	return CTL_EXIT_OK;
}

int check_nodes(struct manager *m, const struct hosted_definition *d)
{
	struct waiter waiter = waiter_start(MANAGER_REPORT_MS / 3, WAITER_BACKOFF);
	const json_t *node;
	int rc = CTL_EXIT_OK;
	size_t i;

	while ((!is_set(m->best, "serves") || (find_silent(m) && !m->force) ||
		is_any_unprepared(m, d)) &&
	       waiter_pause(&waiter))
		manager_refresh(m);
	if (!is_set(m->best, "serves"))
		return output_fail(
			CTL_EXIT_UNREACHABLE, ERROR_HOSTED_NODE_NOT_READY,
			"check cairnctl status, and run the command on a serving data node",
			"no node on this machine is serving");
	json_array_foreach(json_object_get(m->best, "nodes"), i, node)
	{
		rc = rc ? rc : check_node(node, d);
	}
	if (rc || m->force || !find_silent(m))
		return rc;
	return output_fail(CTL_EXIT_CONFLICT, ERROR_HOSTED_NODE_NOT_READY,
			   "bring the node back or remove it, or skip its check with --force",
			   "%s is not serving, so its capacity is unknown",
			   ask_text(find_silent(m), "name", "?"));
}

/* ---- capacity -------------------------------------------------------------------------------- */

struct demand {
	int64_t bytes, keys, ram;
	int64_t spill; /* the part of `bytes` for which a spill file can replace memory */
};

static struct demand demand_of(const struct hosted_definition *d)
{
	return (struct demand) { (int64_t)d->reserved_bytes, (int64_t)d->reserved_keys,
				 (int64_t)hosted_server_bytes(d),
				 (int64_t)hosted_snapshot_bytes(d->reserved_bytes,
								d->memory_bytes) };
}

static struct demand demand_of_others(const struct hosted_catalog *catalog, const char *name)
{
	struct demand sum = { 0 };

	for (uint32_t i = 0; i < catalog->count; i++) {
		struct demand one = demand_of(&catalog->database[i]);

		if (strcmp(catalog->database[i].name, name) != 0)
			sum = (struct demand) { sum.bytes + one.bytes, sum.keys + one.keys,
						sum.ram + one.ram, sum.spill + one.spill };
	}
	return sum;
}

/* Returns what the node has left for one database. */
static struct demand left_on(const json_t *node, struct demand others, int64_t *ret_log_bytes)
{
#define FIGURE(name) json_integer_value(json_object_get(node, name))
	int64_t spilled = min_i64(others.spill, FIGURE("spill_bytes"));

	*ret_log_bytes = FIGURE("reservable_log_bytes") - others.bytes;
	return (struct demand) { FIGURE("reservable_bytes") - others.bytes + spilled,
				 FIGURE("reservable_keys") - others.keys,
				 FIGURE("ram_bytes") - others.ram,
				 FIGURE("spill_bytes") - spilled };
#undef FIGURE
}

static int64_t memory_of(struct demand need, struct demand left)
{
	return need.bytes - min_i64(need.spill, left.spill);
}

static bool has_space(struct demand need, struct demand left, int64_t log_bytes)
{
	return memory_of(need, left) <= left.bytes && need.bytes <= log_bytes &&
	       need.keys <= left.keys;
}

/* Returns the largest budget in whole MiB that fits, or 0. */
static uint64_t largest_budget(struct hosted_definition d, struct demand left, int64_t log_bytes)
{
	uint64_t low = 0, high = HOSTED_MEMORY_MAX / MIB;

	while (low < high) {
		uint64_t middle = (low + high + 1) / 2;

		hosted_set_memory(&d, middle * MIB);
		struct demand need = demand_of(&d);

		if (has_space(need, left, log_bytes) && need.ram <= left.ram)
			low = middle;
		else
			high = middle - 1;
	}
	return low * MIB < HOSTED_MEMORY_MIN ? 0 : low;
}

/* After the smallest node was enlarged, the others report the old quota for up to this long. */
#define REPORT_LAG_MS 3000u

struct complaint {
	char text[640], fix[400];
};

static void append(char *out, size_t capacity, const char *first, const char *part)
{
	size_t at = strlen(out);

	snprintf(out + at, capacity - at, "%s%s", at ? ", " : first, part);
}

/* `percent` of what a setting adds can be reserved. */
static void complain(struct complaint *c, const char *what, const char *setting,
		     const int64_t need_and_left[2], int64_t percent)
{
	int64_t need = need_and_left[0], left = need_and_left[1];
	int64_t more = (need - left) * 100 / percent + 1;
	char part[200], a[MANAGER_SIZE_BYTES], b[MANAGER_SIZE_BYTES];

	if (need <= left)
		return;
	if (what)
		snprintf(part, sizeof(part), "%s of %s (%s available)", manager_size(need, a), what,
			 manager_size(left, b));
	else
		snprintf(part, sizeof(part), "%" PRId64 " keys (%" PRId64 " available)", need,
			 max_i64(left, 0));
	append(c->text, sizeof(c->text), "", part);
	snprintf(part, sizeof(part), "%s by %" PRId64 "%s", setting, what ? more / MIB + 1 : more,
		 what ? "MiB" : "");
	append(c->fix, sizeof(c->fix), "raise ", part);
}

static int check_node_capacity(const struct manager *m, const json_t *node, struct demand others,
			       const struct hosted_definition *d)
{
	struct demand need = demand_of(d);
	struct complaint c = { "", "" };
	char size[MANAGER_SIZE_BYTES], smaller[64] = "";
	int64_t log_bytes;
	struct demand left = left_on(node, others, &log_bytes);

	if (m->force)
		left.ram = INT64_MAX;
	complain(&c, "store memory", "[memory] value_bytes",
		 (int64_t[]) { memory_of(need, left), left.bytes }, 88);
	complain(&c, NULL, "[memory] keys_max", (int64_t[]) { need.keys, left.keys }, 88);
	complain(&c, "write-ahead log", "the total of [storage] wal_bytes",
		 (int64_t[]) { need.bytes, log_bytes }, 65);
	complain(&c, "RAM for the server", "the machine's RAM", (int64_t[]) { need.ram, left.ram },
		 100);
	if (!c.text[0])
		return CTL_EXIT_OK;
	if (largest_budget(*d, left, log_bytes) != 0)
		snprintf(smaller, sizeof(smaller), "; or use --memory %" PRIu64 "MiB or less",
			 largest_budget(*d, left, log_bytes));
	snprintf(c.fix + strlen(c.fix), sizeof(c.fix) - strlen(c.fix),
		 " (cairnctl config set changes a setting on all nodes)%s", smaller);
	return output_fail(CTL_EXIT_CONFLICT, ERROR_HOSTED_DOES_NOT_FIT, c.fix,
			   "--memory %s does not fit on %s: it needs %s",
			   manager_size((int64_t)d->memory_bytes, size),
			   ask_text(node, "name", "?"), c.text);
}

static bool all_have_space(const json_t *nodes, struct demand others, struct demand need)
{
	const json_t *node;
	size_t i;

	json_array_foreach(nodes, i, node)
	{
		int64_t log_bytes;
		struct demand left = left_on(node, others, &log_bytes);

		if (is_set(node, "serves") && !has_space(need, left, log_bytes))
			return false;
	}
	return true;
}

/* Returns a new reference to the nodes' figures, after waiting briefly for them to show space. */
static json_t *await_space(const struct manager *m, struct demand others, struct demand need)
{
	json_t *nodes = json_incref(json_object_get(m->best, "nodes"));
	struct manager later = { .sockets = m->sockets };
	struct waiter waiter = waiter_start(REPORT_LAG_MS, WAITER_BACKOFF);

	waiter.interruptible = true;
	while (!all_have_space(nodes, others, need) && waiter_pause(&waiter)) {
		manager_refresh(&later);
		if (!is_set(later.best, "serves"))
			continue;
		json_decref(nodes);
		nodes = json_incref(json_object_get(later.best, "nodes"));
	}
	json_decref(later.answers);
	return nodes;
}

int check_capacity(const struct manager *m, const struct hosted_catalog *catalog,
		   const struct hosted_definition *d)
{
	struct demand others = demand_of_others(catalog, d->name);
	json_t *nodes = await_space(m, others, demand_of(d));
	const json_t *node;
	int rc = CTL_EXIT_OK;
	size_t i;

	json_array_foreach(nodes, i, node)
	{
		if (!rc && is_set(node, "serves"))
			rc = check_node_capacity(m, node, others, d);
	}
	json_decref(nodes);
	return rc;
}

/* Returns the name of a serving node that has not yet reported on the database, or NULL. */
static const char *find_unaware(const struct manager *m, const json_t *database)
{
	const json_t *capacities = json_object_get(m->best, "nodes"), *node;
	size_t i;

	if (!database)
		return ask_text(m->best, "name", "this node");
	json_array_foreach(json_object_get(database, "nodes"), i, node)
	{
		if (strcmp(ask_text(node, "role", ""), "unknown") == 0 &&
		    (!m->force || is_set(json_array_get(capacities, i), "serves")))
			return ask_text(node, "name", "?");
	}
	return NULL;
}

int check_node_ports(const json_t *node, const struct hosted_definition *d)
{
	if (!is_set(node, "port_in_use") && !is_set(node, "tls_port_in_use"))
		return CTL_EXIT_OK;
	return output_fail(
		CTL_EXIT_CONFLICT, ERROR_HOSTED_CONFLICT,
		"choose a port that is free on every data node, and check [hosted] listen",
		"%s cannot listen on port %u", ask_text(node, "name", "?"),
		is_set(node, "port_in_use") && d->port != 0 ? d->port : d->tls_port);
}

int check_reservation(struct manager *m, const struct hosted_definition *d)
{
	struct waiter waiter = waiter_start(MANAGER_REPORT_MS, WAITER_BACKOFF);
	const json_t *node;
	size_t i;

	for (manager_refresh(m); find_unaware(m, manager_current(m, d)); manager_refresh(m)) {
		if (kv_signal_caught())
			return CTL_EXIT_FAILED;
		if (!waiter_pause(&waiter))
			return output_fail(CTL_EXIT_UNREACHABLE, ERROR_HOSTED_NODE_NOT_READY,
					   "check cairnctl status, then run the command again",
					   "%s did not confirm the reservation",
					   find_unaware(m, manager_current(m, d)));
	}
	bool is_new = strcmp(ask_text(manager_current(m, d), "phase", ""), "creating") == 0;

	json_array_foreach(json_object_get(manager_current(m, d), "nodes"), i, node)
	{
		if (is_new && check_node_ports(node, d) != CTL_EXIT_OK)
			return CTL_EXIT_CONFLICT;
	}
	return check_capacity(m, &m->catalog, d);
}

bool check_log_fits(const struct cairn_log_status *log, const struct hosted_definition *d)
{
	return log->snapshot_bytes <= d->memory_bytes &&
	       log->committed <= log->trimmed + 2 * hosted_log_bytes_max(d) &&
	       log->entries <= 2 * hosted_entries_max(d);
}
