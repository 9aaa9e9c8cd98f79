/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/acl/acl.h"

#include <openssl/rand.h>
#include <stdio.h>

#include "mgmt/redis/gateway/acl/databases.h"
#include "mgmt/redis/gateway/admin/sentinel.h"
#include "mgmt/redis/gateway/gateway.h"
#include "replication/core/release.h"

#define MAXMEMORY	"maxmemory="
#define OPERATOR	"user operator on ~* &* +@all"
#define LINES_BYTES_MAX (256u << 10)
#define RULES_MAX	4096u
#define REFUSALS_MAX	10u /* consecutive wrong passwords before a connection is closed */

/* ---- the cached ACL ---- */

static struct user *find_in(const struct table *users, struct text name)
{
	uint64_t hash;
	struct table_entry *e = table_find(users, name, &hash);

	return e ? CONTAINER(e, struct user, entry) : NULL;
}

static struct user *find(const struct acl *a, struct text name)
{
	return find_in(&a->users, name);
}

static void free_users(struct table *users)
{
	for (struct table_entry *e = table_next(users, NULL), *next; e; e = next) {
		next = table_next(users, e);
		table_remove(users, e);
		user_free(CONTAINER(e, struct user, entry));
	}
	table_free(users);
}

/* Parsing is slow, so a user whose line has not changed is taken from the previous cache. */
static void load_user(struct acl *a, struct table *previous, struct text line)
{
	struct user *u = find_in(previous, user_line_name(line));

	if (u && text_equal(u->line, line))
		table_remove(previous, &u->entry);
	else if ((u = user_read(line)))
		user_confine(u);
	else
		return;
	u->line = line;
	if (table_find(&a->users, u->entry.name, &u->entry.hash))
		user_free(u);
	else
		table_add(&a->users, &u->entry);
}

static bool needs_password(const struct connection *c)
{
	return c->origin == CONNECTION_REMOTE ||
	       (c->origin == CONNECTION_LOOPBACK && c->gateway->acl.guards_loopback);
}

/* Return true if the connection may act as this user without a password. */
static bool is_open(const struct connection *c, const struct user *u)
{
	return u && u->is_on && u->needs_no_password && !needs_password(c);
}

/* Return the user of a connection that has not logged in, or NULL. */
static struct user *initial_user(const struct connection *c)
{
	const struct acl *a = &c->gateway->acl;
	struct user *u = find(a, text_of("default"));

	return c->origin == CONNECTION_OPERATOR ? a->root : is_open(c, u) ? u : NULL;
}

static void set_user(struct connection *c, struct user *u)
{
	c->user = u;
	if (!u)
		return;
	c->home = u->home;
	if (!c->has_selected)
		c->db = u->home == USER_NO_HOME ? c->share.db : u->home;
}

void acl_log_out(struct connection *c)
{
	buffer_free(&c->login);
	c->has_selected = false;
	set_user(c, initial_user(c));
}

static bool accepts_password(const struct connection *c, const struct user *u, const uint8_t *hash)
{
	return (u && u->is_on && user_has_password(u, hash)) || is_open(c, u);
}

/*
 * After an ACL change, close the connection if its credentials or subscriptions are revoked. If its
 * user has another home, close it too, because its keys and channels must not change under it.
 */
static void reauthorize(struct connection *c)
{
	struct user *u = find(&c->gateway->acl, buffer_text(&c->login));

	if (c->login.bytes > 0)
		c->user = accepts_password(c, u, c->password) ? u : NULL;
	else if (c->user && c->command)
		c->user = initial_user(c);
	else /* it has used no database yet */
		set_user(c, initial_user(c));
	bool is_revoked = c->login.bytes > 0 && !c->user;
	bool has_moved = c->user && c->user->home != c->home;

	if (is_revoked || has_moved)
		connection_end(c);
	if (!pubsub_is_allowed(c))
		connection_kill(c);
}

static void load_users(struct gateway *g, struct text lines)
{
	bool guards_loopback = backend_facts(g->queues.backend, 0).requires_credentials;
	struct acl *a = &g->acl;

	if (a->users.count > 0 && text_equal(lines, buffer_text(&a->lines)) &&
	    guards_loopback == a->guards_loopback)
		return;
	a->guards_loopback = guards_loopback;
	a->passed.barrier = 0;
	struct buffer previous_lines = a->lines;
	struct table previous = a->users;

	a->lines = (struct buffer) { 0 };
	a->users = (struct table) { .seed = previous.seed };
	buffer_add(&a->lines, lines);
	for (lines = buffer_text(&a->lines); lines.bytes > 0;)
		load_user(a, &previous, text_split(&lines, '\n'));
	load_user(a, &previous, text_of(USER_DEFAULT_LINE));
	free_users(&previous);
	buffer_free(&previous_lines);
	LIST_FOREACH (link, &g->connections)
		reauthorize(CONTAINER(link, struct connection, link));
}

/* Return the limit, or 0. Appends all other lines to `others`, if not NULL. */
static uint64_t maxmemory_in(struct text lines, struct buffer *others)
{
	int64_t bytes = 0;

	while (lines.bytes > 0) {
		struct text line = text_split(&lines, '\n');

		if (text_begins(line, text_of(MAXMEMORY))) {
			(void)text_integer(text_from(line, strlen(MAXMEMORY)), &bytes);
		} else if (others) {
			buffer_add(others, line);
			buffer_add(others, text_of("\n"));
		}
	}
	return (uint64_t)max_i64(bytes, 0);
}

void acl_store_maxmemory(struct item *item, uint64_t bytes)
{
	struct buffer lines = { 0 };
	bool differs = maxmemory_in(item_value(item), &lines) != bytes;

	if (bytes != 0)
		buffer_printf(&lines, MAXMEMORY "%llu\n", (unsigned long long)bytes);
	if (differs)
		item_copy(item, ITEM_STRING, buffer_text(&lines), ITEM_CLEAR);
	buffer_free(&lines);
}

static size_t read_run(struct job *j, struct item *item)
{
	struct acl *a = CONTAINER(j, struct acl, job);

	a->fresh.bytes = 0;
	buffer_add(&a->fresh, item_value(item));
	return 0;
}

static void read_done(struct job *j, enum outcome outcome)
{
	struct gateway *g = CONTAINER(j, struct gateway, acl.job);
	struct acl *a = &g->acl;

	a->failed_ns = outcome == OUTCOME_OK ? 0 : g->alarms.now_ns;
	if (outcome == OUTCOME_OK) {
		a->asked_ns = a->reading_ns;
		a->passed.read = a->reads;
		g->pubsub.bus.trusted_ns =
			a->asked_ns +
			(backend_clock_may_stop(g->queues.backend) ? 1 : ACL_LEASE_NS);
		load_users(g, buffer_text(&a->fresh));
		g->settings.maxmemory = maxmemory_in(buffer_text(&a->fresh), NULL);
	}
	contact_note(g, outcome == OUTCOME_OK, a->reading_ns);
	a->reading_ns = 0;
	list_join(&g->ready, &a->waiting);
}

static void start_read(struct gateway *g)
{
	struct acl *a = &g->acl;

	if (a->reading_ns != 0)
		return;
	a->reads++;
	a->reading_ns = g->alarms.now_ns;
	a->job = (struct job) { .run = read_run, .done = read_done, .is_periodic = true };
	/* All commands depend on this read, and a write of the ACL may stall until its timeout. */
	queue_add_overtaking(&g->queues, text_of(ACL_KEY), &a->job);
}

void acl_refresh(struct gateway *g)
{
	if (g->acl.asked_ns == 0 || g->alarms.now_ns - g->acl.asked_ns >= ACL_LEASE_NS / 2)
		start_read(g);
}

void acl_refresh_for_bus(struct gateway *g)
{
	if (bus_awaits_lease(&g->pubsub.bus))
		start_read(g);
	else if (bus_needs_lease(&g->pubsub.bus))
		acl_refresh(g);
}

void acl_on_input(struct connection *c)
{
	struct gateway *g = c->gateway;

	if (backend_clock_may_stop(g->queues.backend))
		c->acl_check = (struct acl_check) { backend_next_barrier(g->queues.backend),
						    g->acl.reads + 1 };
}

static bool is_checked(const struct connection *c)
{
	const struct acl_check *passed = &c->gateway->acl.passed;

	return c->acl_check.read <= passed->read || c->acl_check.barrier <= passed->barrier;
}

/* Returns true if a direct read after that barrier finds the cached lines. */
static bool matches_store(struct gateway *g, uint64_t barrier)
{
	struct text stored = text_of(ACL_KEY);
	struct item item;

	if (backend_read_direct(g->queues.backend, barrier, &stored, 1) != BACKEND_DIRECT_OK)
		return false;
	if (!stored.data)
		return g->acl.lines.bytes == 0;
	item_init(&item);
	layout_decode(&item, stored);
	return text_equal(item.value, buffer_text(&g->acl.lines));
}

/* Validates the cache for the connection's latest input, without relying on the clock. */
static enum acl_state check(struct connection *c)
{
	struct gateway *g = c->gateway;
	struct acl *a = &g->acl;
	uint64_t barrier = c->acl_check.barrier;

	if (backend_awaits_barrier(g->queues.backend, barrier, text_of(ACL_KEY))) {
		list_add(&g->at_barrier, &c->turn);
		return ACL_WAIT;
	}
	if (matches_store(g, barrier)) {
		/* A node in every majority sends no barriers, so later input has the same number.
		 */
		if (barrier <= backend_ended_barrier(g->queues.backend))
			a->passed.barrier = barrier;
		c->acl_check.read = 0;
		return ACL_CURRENT;
	}
	if (a->failed_ns >= c->received_ns)
		return ACL_STALE;
	start_read(g);
	list_add(&a->waiting, &c->turn);
	return ACL_WAIT;
}

enum acl_state acl_state(struct connection *c, bool must_wait)
{
	struct acl *a = &c->gateway->acl;

	/* Do not let each command of a long pipeline wait for its own timeout. */
	if (c->gateway->cut_off && c->drain_ns != 0)
		return ACL_STALE;
	acl_refresh(c->gateway);
	if (a->asked_ns != 0 && c->received_ns < a->asked_ns + ACL_LEASE_NS)
		return is_checked(c) || !must_wait ? ACL_CURRENT : check(c);
	/* Without a cached ACL the reply would be LOADING, which only a recent failure justifies.
	 */
	must_wait |= a->asked_ns == 0 && c->received_ns >= a->failed_ns + ACL_LEASE_NS;
	if (a->failed_ns != 0 && (a->failed_ns >= c->received_ns || !must_wait))
		return ACL_STALE;
	list_add(&a->waiting, &c->turn);
	return ACL_WAIT;
}

void acl_init(struct acl *a, uint64_t seed)
{
	*a = (struct acl) { .users.seed = seed, .root = user_read(text_of(OPERATOR)) };
	list_init(&a->waiting);
}

void acl_free(struct acl *a)
{
	free_users(&a->users);
	user_free(a->root);
	buffer_free(&a->lines);
	buffer_free(&a->fresh);
}

bool acl_has_passwords(const struct acl *a)
{
	for (struct table_entry *e = table_next(&a->users, NULL); e; e = table_next(&a->users, e)) {
		const struct user *u = CONTAINER(e, struct user, entry);

		if (u->is_on && u->list[USER_PASSWORDS].bytes > 0)
			return true;
	}
	return false;
}

/* ---- authentication and authorization ---- */

void acl_note_refusal(const struct request *r, enum acl_refusal_kind kind, const struct user *user,
		      const char *reason)
{
	struct acl_refusals *refusals = &r->gateway->acl.refusals[kind];

	if (refusals->count++ > 0)
		return;
	/* An unknown name is omitted, because it may be a misplaced password. */
	struct text name = user ? user->entry.name : text_of("-");

	refusals->reason = reason;
	refusals->command = r->command ? r->command->name : "-";
	snprintf(refusals->address, sizeof(refusals->address), "%s", r->connection->address);
	snprintf(refusals->user, sizeof(refusals->user), "%.*s", TEXT_SHOWN(name));
}

static bool deny_argument(struct request *r, const char *kind, struct text object)
{
	acl_note_refusal(r, ACL_DENIED, request_user(r), kind);
	logs_add_refusal(r, request_user(r), kind, object);
	return reply_error(&r->reply, "NOPERM No permissions to access a %s", kind);
}

bool acl_log_in(struct request *r, struct text name, struct text password)
{
	struct connection *c = r->connection;
	uint8_t hash[USER_HASH_BYTES];

	if (text_equal(name, text_of("default")))
		name = user_line_identify(buffer_text(&r->gateway->acl.lines), password);
	struct user *u = find(&r->gateway->acl, name);

	/* Subscriptions that were made without a user receive no published messages. */
	if (!c->user && pubsub_count(c) > 0)
		return reply_error(&r->reply,
				   "ERR this connection subscribed before it authenticated; "
				   "authenticate first, or unsubscribe");
	user_line_hash(password, hash);
	if (!accepts_password(c, u, hash)) {
		r->gateway->count.wrong_passwords++;
		acl_note_refusal(r, ACL_LOGIN_FAILED, u,
				 !u	    ? "unknown_user"
				 : u->is_on ? "wrong_password"
					    : "disabled");
		logs_add_refusal(r, u, "auth", text_of("AUTH"));
		if (++c->wrong_passwords >= REFUSALS_MAX)
			connection_end(c);
		return reply_error(&r->reply,
				   "WRONGPASS invalid username-password pair or user is disabled.");
	}
	/* As in Redis. The client would otherwise take a mistyped password for its own user's. */
	if (r->argc == 2 && !user_has_password(u, hash))
		return reply_error(&r->reply,
				   "ERR AUTH <password> called without any password configured for "
				   "the default user. Are you sure your configuration is correct?");
	if (pubsub_count(c) > 0 && u->home != c->home)
		return reply_error(&r->reply,
				   "ERR this connection is subscribed to the channels of another "
				   "database; unsubscribe first");
	c->wrong_passwords = 0;
	set_user(c, u);
	memcpy(c->password, hash, sizeof(hash));
	c->login.bytes = 0;
	buffer_add(&c->login, name);
	return true;
}

static bool allows_channels(const struct user *u, struct request *r)
{
	uint32_t end = r->command->serve == pubsub_publish ? 2 : r->argc;

	for (uint32_t i = 1; i < end; i++)
		if (!user_may_use_channel(u, r->argv[i],
					  strcmp(r->command->name, "psubscribe") == 0) &&
		    (r->command->serve == pubsub_publish || !sentinel_is_event(r->argv[i])))
			return deny_argument(r, "channel", r->argv[i]);
	return true;
}

static bool allows_arguments(struct request *r)
{
	const struct user *u = request_user(r);
	const struct command *c = r->command;

	if (u->home != USER_NO_HOME && (databases_used(r) & ~u->databases))
		return deny_argument(r, "database", text_of(c->name));
	for (uint32_t i = 0; i < r->key_count && !u->has_all_keys; i++)
		if (!user_may_use(u, request_key(r, i).text, command_writes(c)))
			return deny_argument(r, "key", request_key(r, i).text);
	return !(c->flags & COMMAND_CHANNELS) || allows_channels(u, r);
}

bool acl_allows(struct request *r)
{
	const struct user *u = request_user(r);
	const struct command *c = r->command;

	if ((c->flags & COMMAND_NO_AUTH) || (!u && sentinel_allows(r)))
		return true;
	if (!u) {
		acl_note_refusal(r, ACL_DENIED, NULL, "unauthenticated");
		return reply_error(&r->reply, "NOAUTH Authentication required.");
	}
	if (!u->may[command_index(c)]) {
		acl_note_refusal(r, ACL_DENIED, u, "command");
		logs_add_refusal(r, u, "command", text_of(c->name));
		return reply_error(&r->reply,
				   "NOPERM User %.*s has no permissions to run the '%s' command",
				   TEXT_SHOWN(u->entry.name), c->name);
	}
	/* An ACL change must not fail a script after the commands around it were authorized. */
	if ((request_is_script(r) || c->serve == transaction_exec) && !r->user)
		r->user = user_retain(r->connection->user);
	return allows_arguments(r);
}

/* ---- ACL commands, which use the stored key rather than the cache ---- */

/* Return the first of the user's lines, or a text without data. */
static struct text find_line(struct text lines, struct text name)
{
	const size_t name_at = strlen("user ");

	while (name.bytes > 0 && lines.bytes > 0) {
		struct text line = text_split(&lines, '\n');
		bool is_likely =
			line.bytes > name_at && text_begins(text_from(line, name_at), name);

		if (is_likely && text_equal(user_line_name(line), name))
			return line;
	}
	return (struct text) { 0 };
}

/* Return the user's line, or an empty text. */
static struct text line_of(struct text lines, struct text name)
{
	const struct text line = find_line(lines, name);

	if (line.data)
		return line;
	return text_of(text_equal(name, text_of("default")) ? USER_DEFAULT_LINE : "");
}

/*
 * Replace a part of the stored lines. The changes of a batch share one copy, which is written
 * whole and without a TTL.
 */
static void replace(struct item *item, size_t at, size_t bytes, struct text added)
{
	item_set(item, ITEM_STRING, item_value(item), ITEM_CLEAR);
	memcpy(item_splice(item, ITEM_STRING, at, bytes, added.bytes), added.data, added.bytes);
}

/* Returns false if the user has no line. */
static bool remove_lines(struct item *item, struct text name)
{
	size_t at = 0;
	bool found = false;

	for (struct text line; (line = find_line(text_from(item_value(item), at), name)).data;
	     found = true) {
		at = (size_t)(line.data - item->value.data);
		replace(item, at, min_u64(line.bytes + 1, item->value.bytes - at), text_of(""));
	}
	return found;
}

static void append_line(struct item *item, struct text line)
{
	const struct text lines = item_value(item);

	if (lines.bytes > 0 && lines.data[lines.bytes - 1] != '\n')
		replace(item, lines.bytes, 0, text_of("\n"));
	replace(item, item_value(item).bytes, 0, line);
}

static void confirmed(struct alarm *t)
{
	struct connection *c = CONTAINER(t, struct connection, alarm);

	c->received_ns = c->gateway->alarms.now_ns; /* apply the new ACL to pipelined commands */
	acl_on_input(c);
	request_finish(c->waits, OUTCOME_OK);
}

void acl_finish_job(struct job *j, enum outcome outcome)
{
	struct request *r = CONTAINER(j, struct request, job);

	r->changed = j->wrote && outcome == OUTCOME_OK;
	if (r->changed)
		/* 2% for clock drift */
		connection_wait(r, ACL_LEASE_NS + ACL_LEASE_NS / 50, confirmed);
	else
		request_finish(r, outcome);
}

static void begin(struct request *r, size_t (*run)(struct job *j, struct item *item))
{
	if (r->argc > RULES_MAX) {
		reply_error(&r->reply, "ERR the command has %u arguments; the maximum is %u",
			    r->argc, RULES_MAX);
		request_finish(r, OUTCOME_OK);
		return;
	}
	r->job = (struct job) { .run = run, .done = acl_finish_job };
	queue_add_urgent(&r->gateway->queues, text_of(ACL_KEY), &r->job);
}

static struct request *request_of(struct job *j)
{
	struct request *r = CONTAINER(j, struct request, job);

	reply_clear(&r->reply);
	return r;
}

static bool apply_rules(struct request *r, struct user *u)
{
	for (uint32_t i = 3; i < r->argc; i++) {
		const char *error = user_apply(u, r->argv[i]);
		bool is_secret = error && text_begins(r->argv[i], text_of("<"));

		if (error)
			return reply_error(
				&r->reply, "ERR Error in ACL SETUSER modifier '%.*s': %s",
				TEXT_SHOWN(is_secret ? text_of("<...") : r->argv[i]), error);
	}
	return true;
}

/*
 * An older gateway disables a user with a db= rule, but it drops that rule when it changes the
 * user.
 */
static bool is_supported(struct request *r, const struct user *u)
{
	uint8_t version = backend_facts(r->gateway->queues.backend, 0).cluster_version;

	if (u->home == USER_NO_HOME || release_supports(version, FEATURE_DATABASE_RULES))
		return true;
	return reply_error(&r->reply,
			   "ERR db= and resetdbs need cluster version 0.8.0, but this node reports "
			   "%s. Upgrade and start all nodes; see cairnctl cluster info",
			   release_name(version));
}

static size_t setuser_run(struct job *j, struct item *item)
{
	struct request *r = request_of(j);
	struct buffer line = { 0 };

	if (!user_is_name(r->argv[2]) || r->query_bytes > LINES_BYTES_MAX) {
		reply_error(&r->reply,
			    "ERR Usernames must have 1 to 256 bytes, without spaces or null "
			    "characters, and rules are limited to 256 KiB");
		return 0;
	}
	const struct text old = find_line(item_value(item), r->argv[2]);
	const size_t other_bytes = item_value(item).bytes - old.bytes;
	struct user *u = user_read(old.data ? old : line_of(text_of(""), r->argv[2]));

	u = u ? u : user_new(r->argv[2]);
	if (apply_rules(r, u) && is_supported(r, u)) {
		user_write(u, &line);
		buffer_add(&line, text_of("\n"));
		if (other_bytes + line.bytes > LINES_BYTES_MAX + (old.data != NULL))
			reply_error(&r->reply,
				    "ERR the rules of all users are limited to 256 KiB in total");
		else
			reply_ok(&r->reply);
	}
	if (!reply_is_error(&r->reply)) {
		if (old.data)
			remove_lines(item, r->argv[2]);
		append_line(item, buffer_text(&line));
	}
	user_free(u);
	buffer_free(&line);
	return 0;
}

void acl_setuser(struct request *r)
{
	begin(r, setuser_run);
}

static size_t deluser_run(struct job *j, struct item *item)
{
	struct request *r = request_of(j);
	int64_t count = 0;

	for (uint32_t i = 2; i < r->argc; i++) {
		if (text_equal(r->argv[i], text_of("default"))) {
			reply_error(&r->reply, "ERR The 'default' user cannot be removed");
			return 0;
		}
	}
	for (uint32_t i = 2; i < r->argc; i++)
		count += remove_lines(item, r->argv[i]);
	reply_integer(&r->reply, count);
	return 0;
}

void acl_deluser(struct request *r)
{
	begin(r, deluser_run);
}

static void reply_user(struct reply *reply, const struct user *u)
{
	static const char *const names[USER_LISTS] = { "passwords", "hosted",	"databases",
						       "keys",	    "channels", "commands" };
	struct text hashes = buffer_text(&u->list[USER_PASSWORDS]), hash;
	struct reply passwords = reply_temporary(reply);
	struct buffer rules = { 0 };
	size_t count = 0;
	bool is_confined = u->list[USER_HOSTED].bytes > 0 || u->list[USER_DATABASES].bytes > 0;

	reply_map(reply, 6u + is_confined);
	reply_string(reply, "flags");
	reply_set(reply, 1u + u->needs_no_password);
	reply_string(reply, u->is_on ? "on" : "off");
	if (u->needs_no_password)
		reply_string(reply, "nopass");
	for (; buffer_take_field(&hashes, &hash); count++)
		reply_bulk(&passwords, text_from(hash, 1));
	reply_string(reply, names[USER_PASSWORDS]);
	reply_array(reply, count);
	reply_take(reply, &passwords);
	for (enum user_list i = USER_COMMANDS; i > USER_PASSWORDS; i--, rules.bytes = 0) {
		if (i < USER_KEYS && u->list[i].bytes == 0)
			continue;
		user_write_list(u, i, &rules);
		reply_string(reply, names[i]);
		reply_bulk(reply, buffer_text(&rules));
	}
	reply_string(reply, "selectors");
	reply_array(reply, 0);
	buffer_free(&rules);
}

static void reply_lines_of(struct request *r, struct text lines)
{
	struct reply listed = reply_temporary(&r->reply);
	const struct text usual = text_of("default");
	struct buffer users = { 0 };
	size_t count = 1;

	(void)maxmemory_in(lines, &users);
	struct text line = line_of(buffer_text(&users), usual);

	reply_bulk(&listed, text_is(r->argv[1], "users") ? usual : line);
	for (lines = buffer_text(&users); lines.bytes > 0;) {
		line = text_split(&lines, '\n');
		if (text_equal(user_line_name(line), usual))
			continue;
		reply_bulk(&listed, text_is(r->argv[1], "users") ? user_line_name(line) : line);
		count++;
	}
	reply_array(&r->reply, count);
	reply_take(&r->reply, &listed);
	buffer_free(&users);
}

static size_t show_run(struct job *j, struct item *item)
{
	struct request *r = request_of(j);
	struct user *u = r->argc > 2 ? user_read(line_of(item_value(item), r->argv[2])) : NULL;

	if (r->argc == 2)
		reply_lines_of(r, item_value(item));
	else if (u)
		reply_user(&r->reply, u);
	else
		reply_null(&r->reply);
	if (u)
		user_free(u);
	return r->reply.out.bytes;
}

/* LIST, USERS and GETUSER. */
void acl_show(struct request *r)
{
	begin(r, show_run);
}

void acl_whoami(struct request *r)
{
	reply_bulk(&r->reply, connection_user_name(r->connection));
}

void acl_cat(struct request *r)
{
	enum command_category category = command_category_named(r->argv[r->argc - 1]);
	struct reply names = reply_temporary(&r->reply);
	const struct command *c;
	size_t count = 0;

	if (r->argc > 2 && category == COMMAND_CATEGORY_COUNT) {
		reply_error(&r->reply, "ERR Unknown category '%.*s'",
			    TEXT_SHOWN(r->argv[r->argc - 1]));
		return;
	}
	for (; r->argc == 2 && count < COMMAND_CATEGORY_COUNT; count++)
		reply_string(&names, command_category_name((enum command_category)count));
	for (size_t i = 0; r->argc > 2 && (c = command_at(i)); i++) {
		if (!command_is(c, category))
			continue;
		reply_string(&names, c->name);
		count++;
	}
	reply_array(&r->reply, count);
	reply_take(&r->reply, &names);
}

void acl_genpass(struct request *r)
{
	uint8_t secret[32], buf[2 * sizeof(secret)];

	if (RAND_bytes(secret, sizeof(secret)) == 1)
		reply_bulk(&r->reply, text_of_hex(secret, sizeof(secret), buf));
	else
		reply_error(&r->reply, "ERR the random number generator failed");
}
