/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/hosted/host/admin.h"

#include <stdio.h>

#include "mgmt/hosted/host/host.h"
#include "replication/core/time_units.h"

#define INFO_NS	    (250 * NSEC_PER_MSEC)
#define STARTING_NS (10 * NSEC_PER_MSEC)  /* interval for INFO until the server is ready */
#define HUNG_NS	    (3 * NSEC_PER_SEC)	  /* without a reply and without using the CPU */
#define GAP_MAX_NS  (200 * NSEC_PER_MSEC) /* after a longer gap, the host itself was paused */
#define REPLY_BYTES (16u << 20)
#define VALUE_BYTES (512ull << 20) /* the server's usual limit */
#define UNREAD_S    10u		   /* for which a client may leave many replies in the server */

/* ---- INFO ---- */

static uint64_t number_of(struct text t)
{
	int64_t number = 0;

	return text_integer(t, &number) && number > 0 ? (uint64_t)number : 0;
}

static uint32_t version_of(struct text t)
{
	uint32_t version = 0;

	for (int i = 0; i < 3; i++)
		version = version << 8 | (uint32_t)min_u64(number_of(text_split(&t, '.')), 255);
	return version;
}

/* The line is "cmdstat_NAME:calls=N,usec=N,...". */
static uint64_t write_us_of(const struct users *u, struct text name, struct text value)
{
	text_split(&name, '_');
	text_split(&value, ',');
	text_split(&value, '=');
	return users_is_write(u, name) ? number_of(text_split(&value, ',')) : 0;
}

static struct admin_info parse_info(const struct users *u, struct text text)
{
	struct admin_info info = { 0 };
	uint32_t redis = 0, valkey = 0;
	uint64_t not_counted = 0;

	while (text.bytes > 0) {
		struct text line = text_split(&text, '\n'), value = text_split(&line, '\r');
		struct text name = text_split(&value, ':');

		if (text_is(name, "redis_version"))
			redis = version_of(value);
		else if (text_is(name, "valkey_version"))
			valkey = version_of(value);
		else if (text_is(name, "used_memory"))
			info.memory_bytes = number_of(value);
		else if (text_is(name, "mem_not_counted_for_evict"))
			not_counted = number_of(value);
		else if (text_is(name, "used_memory_rss"))
			info.resident_bytes = number_of(value);
		else if (text_is(name, "evicted_keys"))
			info.evicted_keys = number_of(value);
		else if (text_is(name, "blocked_clients"))
			info.blocked = number_of(value);
		else if (text_is(name, "master_link_status"))
			info.has_loaded = text_is(value, "up");
		else if (text_is(name, "slave_repl_offset"))
			info.offset = number_of(value);
		else if (text_is(name, "unexpected_error_replies"))
			info.rejections = number_of(value);
		else if ((text_is(name, "errorstat_wrongtype") ||
			  text_is(name, "errorstat_diverged")) &&
			 text_split(&value, '=').bytes > 0)
			info.data_errors += number_of(text_split(&value, ','));
		else if (text_begins(name, text_of("cmdstat_")))
			info.write_us += write_us_of(u, name, value);
		else if (text_begins(name, text_of("db")) &&
			 text_is(text_split(&value, '='), "keys"))
			info.keys += number_of(text_split(&value, ','));
	}
	info.memory_bytes -= min_u64(not_counted, info.memory_bytes);
	info.published_release = (uint64_t)redis << 32 | valkey;
	info.release = writers_release_of(info.published_release);
	snprintf(info.server, sizeof(info.server), "%s %u.%u.%u", valkey ? "valkey" : "redis",
		 info.release >> 16 & 255, info.release >> 8 & 255, info.release & 255);
	return info;
}

/* ---- starting jobs ---- */

/* With ADMIN_NO_MEMORY, an eviction policy would delete all the data. */
static struct admin_limits wanted_limits(const struct host *h)
{
	const struct hosted_definition *d = &h->definition;
	bool refuses = snapshot_is_failing(h);

	return (struct admin_limits) { refuses ? ADMIN_NO_MEMORY : d->memory_bytes,
				       refuses || !hosted_eviction_name(d->eviction) ? 0
										     : d->eviction,
				       d->keyspace_events };
}

static bool has_new_limits(const struct host *h)
{
	const struct admin_limits wanted = wanted_limits(h), *now = &h->admin.limits;

	return wanted.memory_bytes != now->memory_bytes || wanted.eviction != now->eviction ||
	       wanted.keyspace_events != now->keyspace_events;
}

uint64_t admin_value_bytes_max(const struct host *h)
{
	return min_u64(h->definition.memory_bytes / 4, VALUE_BYTES);
}

/*
 * Clients' buffers count towards maxmemory, so unread replies take memory from the data. Their
 * limit exceeds the largest value and its allocator overhead, so that a slow client can read a
 * popped job.
 */
static void start_limits(struct host *h)
{
	struct admin *a = &h->admin;
	unsigned long long budget = h->definition.memory_bytes;
	unsigned long long value = admin_value_bytes_max(h);
	char events[HOSTED_EVENTS_BYTES];

	a->next_limits = wanted_limits(h);
	buffer_printf(&a->link.out,
		      "CONFIG SET maxmemory %llu maxmemory-clients %llu proto-max-bulk-len %llu "
		      "client-query-buffer-limit %llu repl-timeout 2147483647 "
		      "client-output-buffer-limit \"normal 0 %llu %u\" "
		      "maxmemory-policy %s notify-keyspace-events \"%s\"\r\n",
		      (unsigned long long)a->next_limits.memory_bytes, budget, value, 2 * value,
		      budget / 8 * 3, UNREAD_S, hosted_eviction_name(a->next_limits.eviction),
		      hosted_events_text(&h->definition, events));
}

bool admin_has_latest_users(const struct host *h)
{
	const struct admin *a = &h->admin;

	return a->has_users && !a->has_next && a->revision == h->cluster.users_revision;
}

static bool has_new_users(const struct host *h)
{
	if (h->cluster.users_revision == 0)
		return false;
	return !admin_has_latest_users(h) ||
	       h->admin.users.needed_password != listeners_need_password(h);
}

static void end_users(struct admin *a)
{
	struct buffer old = a->installed;

	a->installed = a->next;
	a->next = old;
	a->has_users = true;
	a->has_next = false;
	a->users.needed_password = a->users.needs_password;
	a->has_password = users_have_password(buffer_text(&a->installed));
}

/* A change that was applied in part is completed first, because the next one builds on it. */
static bool start_users(struct host *h)
{
	struct admin *a = &h->admin;
	struct text installed = buffer_text(&a->installed);

	if (!a->has_next) {
		a->next.bytes = 0;
		buffer_add(&a->next, buffer_text(&h->cluster.users));
		a->has_next = true;
		a->revision = h->cluster.users_revision;
		a->users.needs_password = listeners_need_password(h);
	}
	a->problem.id = PROBLEM_NONE;
	a->names.bytes = a->names_at = 0;
	a->users.database = h->name;
	users_change(&a->users, a->has_users ? &installed : NULL, buffer_text(&a->next),
		     &a->link.out, &a->names);
	if (a->names.bytes == 0)
		end_users(a);
	return a->names.bytes > 0;
}

/*
 * A long script makes the server refuse new users, and the clients' SCRIPT KILL waits for those
 * like any command. The host therefore sends it. The server kills no script that has written.
 */
static void kill_script(struct admin *a)
{
	buffer_add(&a->link.out, text_of("SCRIPT KILL\r\nFUNCTION KILL\r\n"));
	buffer_add_field(&a->names, text_of(""));
	buffer_add_field(&a->names, text_of(""));
}

static enum admin_job start_job(struct host *h)
{
	struct admin *a = &h->admin;

	if (a->users.commands.bytes == 0) {
		buffer_add(
			&a->link.out,
			text_of("ACL CAT\r\nACL CAT write\r\nCOMMAND LIST\r\nACL CAT admin\r\n"));
		return ADMIN_NAMES;
	}
	/* While a script is running, only new users and INFO are tried, at intervals. */
	if (!a->was_refused && a->wants_freeze && !a->is_frozen) {
		buffer_add(&a->link.out, text_of("CLIENT PAUSE 3600000 WRITE\r\n"));
		return ADMIN_FREEZE;
	}
	if (!a->was_refused && a->info.has_loaded && has_new_limits(h)) {
		start_limits(h);
		return ADMIN_LIMITS;
	}
	if (!a->was_refused && has_new_users(h) && start_users(h))
		return ADMIN_USERS;
	if (h->now_ns < a->info_ns)
		return ADMIN_IDLE;
	a->info_ns = h->now_ns + (a->info.has_loaded ? INFO_NS : STARTING_NS);
	if (a->was_refused && has_new_users(h) && start_users(h)) {
		kill_script(a);
		return ADMIN_USERS;
	}
	buffer_add(&a->link.out, text_of("INFO default commandstats\r\n"));
	return ADMIN_INFO;
}

static void start_next(struct host *h)
{
	struct admin *a = &h->admin;

	a->job = start_job(h);
	if (a->job == ADMIN_IDLE)
		return;
	a->was_refused = false;
	a->waiting_ns = a->waiting_ns ? a->waiting_ns : h->now_ns;
}

/* ---- replies ---- */

/* A rejected change leaves the user's old rules in effect, which may be too generous. */
static bool take_user_reply(struct admin *a, struct text reply)
{
	struct text rest = text_from(buffer_text(&a->names), a->names_at), name;

	must(buffer_take_field(&rest, &name));
	a->names_at = a->names.bytes - rest.bytes;
	if (reply.data[0] == '-' && !a->was_refused && name.bytes > 0) {
		problem_set(&a->problem, PROBLEM_HOSTED_USER, "the user %.*s is disabled: %.*s",
			    TEXT_SHOWN(name),
			    TEXT_SHOWN(((struct text) { reply.data + 1, reply.bytes - 3 })));
		for (uint32_t count = users_disable(name, &a->link.out); count > 0; count--)
			buffer_add_field(&a->names, text_of(""));
	}
	if (a->names_at < a->names.bytes)
		return false;
	if (!a->was_refused)
		end_users(a);
	return true;
}

static bool take_names(struct host *h, struct text reply)
{
	struct admin *a = &h->admin;

	if (a->users.categories.bytes == 0 && users_set_categories(&a->users, reply))
		return false;
	if (a->users.writes.bytes == 0 && users_set_writes(&a->users, reply))
		return false;
	if (a->reply.bytes == 0) {
		buffer_add(&a->reply, reply);
		return false;
	}
	if (!users_init(&a->users, buffer_text(&a->reply), reply))
		host_fail(h, PROBLEM_HOSTED_NO_SERVER,
			  "%s does not list its commands; release 7.0 or later is required",
			  h->child.program);
	buffer_free(&a->reply);
	return true;
}

static void take_info(struct admin *a, struct text reply)
{
	struct admin_info info = parse_info(&a->users, reply);

	info.has_loaded |= a->info.has_loaded;
	a->write_ns += (info.write_us - min_u64(a->info.write_us, info.write_us)) * NSEC_PER_USEC;
	a->info = info;
}

/* Returns true if the job has ended. */
static bool take_reply(struct host *h, struct text reply)
{
	struct admin *a = &h->admin;

	a->was_refused |= text_begins(reply, text_of("-BUSY"));
	if (a->job == ADMIN_USERS)
		return take_user_reply(a, reply);
	if (a->job == ADMIN_NAMES)
		return take_names(h, reply);
	if (a->was_refused)
		return true;
	if (reply.data[0] == '-' || a->job == ADMIN_IDLE)
		host_fail(h, PROBLEM_HOSTED_SERVER_FAILED, "the server replied '%.*s'",
			  TEXT_SHOWN(((struct text) { reply.data, reply.bytes - 2 })));
	if (a->job == ADMIN_FREEZE)
		a->is_frozen = true;
	else if (a->job == ADMIN_LIMITS)
		a->limits = a->next_limits;
	else if (a->job == ADMIN_INFO)
		take_info(a, reply);
	return true;
}

void admin_step(struct host *h)
{
	struct admin *a = &h->admin;
	struct text reply;

	if (!link_is_open(&a->link))
		return;
	link_receive(&a->link, REPLY_BYTES);
	while (link_take(&a->link, &reply)) {
		a->idle_ns = 0;
		if (!take_reply(h, reply))
			continue;
		if (!a->was_refused)
			a->waiting_ns = 0;
		start_next(h);
	}
	if (a->job == ADMIN_IDLE && !admin_has_latest_users(h)) /* input may be waiting */
		start_next(h);
	link_flush(&a->link);
	if (a->link.is_broken)
		host_lose_server(h, PROBLEM_HOSTED_SERVER_FAILED, "the server closed a connection");
}

/* ---- supervision ---- */

/* A server that uses the CPU is only slow, and its successor would run the same script or fork. */
static void detect_hang(struct host *h)
{
	struct admin *a = &h->admin;
	uint64_t elapsed_ns = min_u64(h->now_ns - a->tick_ns, GAP_MAX_NS);

	a->tick_ns = h->now_ns;
	if ((link_is_open(&a->link) && a->job == ADMIN_IDLE) || standby_starves_server(h)) {
		a->idle_ns = 0;
		return;
	}
	uint64_t cpu_ns = child_cpu_ns(&h->child);

	a->idle_ns = cpu_ns == a->cpu_ns ? a->idle_ns + elapsed_ns : 0;
	a->cpu_ns = cpu_ns;
	if (a->idle_ns >= HUNG_NS)
		host_fail(h, PROBLEM_HOSTED_SERVER_FAILED, "the server stopped responding");
}

void admin_tick(struct host *h)
{
	struct admin *a = &h->admin;

	detect_hang(h);
	if (!link_is_open(&a->link) && !child_open_link(&h->child, &a->link))
		return;
	if (a->job == ADMIN_IDLE)
		start_next(h);
}

void admin_hurry(struct host *h)
{
	struct admin *a = &h->admin;

	if (a->job != ADMIN_IDLE)
		return;
	a->info_ns = 0;
	start_next(h);
	link_flush(&a->link);
}

bool admin_send(struct host *h, const char *command)
{
	struct admin *a = &h->admin;

	if (a->job != ADMIN_IDLE || a->was_refused || !link_is_open(&a->link))
		return false;
	buffer_printf(&a->link.out, "%s\r\n", command);
	a->job = ADMIN_COMMAND;
	a->waiting_ns = a->waiting_ns ? a->waiting_ns : h->now_ns;
	return true;
}

bool admin_is_ready(const struct admin *a)
{
	return a->info.has_loaded && a->limits.memory_bytes != 0 && a->has_users;
}

uint64_t admin_busy_ns(const struct host *h)
{
	return h->admin.waiting_ns ? h->now_ns - h->admin.waiting_ns : 0;
}
