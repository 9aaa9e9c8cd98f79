/* SPDX-License-Identifier: Apache-2.0 */
/* A user with the rule db= reaches no other database, whichever command it sends. */
#include "tests/unit/redis/redis_fixture.h"

#define RULES	  " on ~* &* +@all "
#define NO_DB	  "-NOPERM No permissions to access a database"
#define RETURN_1  "930269f31393d0be681588b6ab08dccee7d6bb67" /* of "return(1)" */
#define CALL	  "eval return(redis.call(unpack(ARGV))) 0 "
#define OWN_FILL  "flushall;mset s 1 t 2;hset h f 1;script load return(1)"
#define OWN_HEARD "+OK;+OK;:1;$40"

enum decision {
	WORKS,	  /* its reply and effect depend on no other database */
	VARIES,	  /* likewise, but its reply has times, addresses or the gateway's statistics */
	REFUSED,  /* with NOPERM */
	CONTAINS, /* it only has subcommands */
};

/*
 * Every command of the gateway needs a row. The samples are separated by '|'. The user has the
 * databases 1 and 3, and its keys have the same names as those of the other databases.
 */
/* clang-format off */
static const struct row {
	enum decision decision;
	const char *samples;
} rows[] = {
	{ WORKS, "get s|mget s t|getrange s 0 -1|substr s 0 -1|strlen s|lcs s t|set s 2 get|"
	  "setnx n 1|setex s 9 1|psetex s 9000 1|mset s 1 n 2|msetnx n 1 m 1|getset s 2|"
	  "getdel s|getex s ex 9|delifeq s SECRET|delex s|append s x|setrange s 1 x|incr s|"
	  "decr s|incrby s 2|decrby s 2|"
	  "incrbyfloat s 0.5|get .redis/2/s|set .redis/2/s x|get ../2/s|get .redis/users" },
	{ WORKS, "del s SECRET|unlink s|exists SECRET|touch SECRET|type SECRET|expire s 9|"
	  "pexpire s 9000|expireat s 1|pexpireat s 1|persist s|ttl SECRET|pttl SECRET|"
	  "expiretime SECRET|pexpiretime SECRET|rename s n|renamenx s SECRET|copy s n|"
	  "copy s n db 3|move s 3|keys S*|dbsize|flushdb|flushall|object encoding s|"
	  "object refcount SECRET|memory usage s" },
	{ REFUSED, "copy s n db 0|copy s t db 2 replace|copy s n db 3 db 2|move s 0|move s 15" },
	{ VARIES, "scan 0 count 1000|keys *|randomkey" },
	{ WORKS, "getbit s 1|setbit s 0 1|bitcount s|bitpos s 1|bitop or n s t|"
	  "bitfield s incrby u8 0 1|bitfield_ro s get u8 0" },
	{ WORKS, "hget h f|hmget h f|hgetall h|hkeys h|hvals h|hlen h|hexists h SECRET|hstrlen h f|"
	  "hscan h 0|hrandfield h|hset h g 1|hmset h g 1|hsetnx h SECRET 1|hdel h f|hincrby h f 1|"
	  "hincrbyfloat h f 1" },
	{ WORKS, "multi|exec|discard|watch s|unwatch" },
	{ WORKS, "eval return(redis.call('get',KEYS[1])) 1 s|"
	  "eval_ro return(redis.call('get','s')) 0|"
	  "evalsha " RETURN_1 " 0|evalsha_ro " RETURN_1 " 0|script load return(2)|"
	  "script exists " RETURN_1 "|script kill|function flush" },
	{ REFUSED, "script flush" },
	{ WORKS, "publish c m|publish .redis/2/c m|spublish c m|subscribe c|psubscribe *|"
	  "ssubscribe c|unsubscribe c|punsubscribe *|sunsubscribe c|pubsub channels|"
	  "pubsub numsub c|pubsub numpat|pubsub shardchannels|pubsub shardnumsub c" },
	{ WORKS, "ping|echo x|auth app p|select 1|select 3|quit|reset|readonly|readwrite|asking|"
	  "client setname x|client getname|client setinfo lib-name x|client reply on|"
	  "client no-touch on|client tracking off" },
	{ REFUSED, "select 0|select 2|select 15" },
	{ VARIES, "hello 3|wait 0 0|waitaof 0 0 0|client id|client info|info everything|time" },
	{ REFUSED, "client list|client kill user other|client no-evict on|client unpause" },
	{ WORKS, "command|command count|command list|command info get|command docs get|"
	  "command getkeys get s|command getkeysandflags get s" },
	{ REFUSED, "acl setuser app alldbs|acl deluser other|acl getuser other|acl list|acl users|"
	  "config set maxmemory 1|config resetstat|config rewrite" },
	{ REFUSED, "acl log|acl log reset|slowlog get|slowlog len|slowlog reset" },
	{ WORKS, "acl whoami|acl cat|role|lolwut|config get port|info keyspace" },
	{ VARIES, "acl genpass" },
	{ WORKS, "sentinel get-master-addr-by-name mymaster|sentinel master mymaster|"
	  "sentinel masters|sentinel replicas x|sentinel slaves x|sentinel sentinels x|"
"sentinel ckquorum mymaster" },
	{ WORKS, "cluster x|cluster slots|cluster shards|cluster nodes|cluster info|cluster myid|"
	  "cluster myshardid|cluster replicas x|cluster slaves x|cluster keyslot s|"
	  "cluster countkeysinslot 3828|cluster getkeysinslot 3828 9" },
	{ WORKS, "object help|memory help|script help|function help|pubsub help|client help|"
	  "command help|acl help|config help|sentinel help|cluster help|slowlog help" },
	{ CONTAINS, "object x|memory x|script x|function x|pubsub x|client x|acl x|config x|"
	  "sentinel x|slowlog x" },
};
/* clang-format on */

#define SAMPLE_FOREACH(row, sample)                                             \
	for (const struct row *row = rows; row < rows + ARRAY_LEN(rows); row++) \
		for (struct text rest = text_of(row->samples), sample;          \
		     rest.bytes > 0 && (sample = text_split(&rest, '|')).bytes > 0;)

static const struct command *command_of(struct text sample)
{
	struct text argv[2];

	argv[0] = text_split(&sample, ' ');
	argv[1] = text_split(&sample, ' ');
	return command_find(argv, argv[1].bytes > 0 ? 2 : 1);
}

static void every_command_has_a_decision(void **state)
{
	bool is_decided[COMMANDS_MAX] = { false };
	const struct command *c;

	(void)state;
	SAMPLE_FOREACH (row, sample) {
		c = command_of(sample);
		assert_non_null(c);
		assert_int_equal(row->decision == CONTAINS, !c->run && !c->serve);
		is_decided[command_index(c)] = true;
	}
	for (size_t i = 0; (c = command_at(i)); i++)
		if (!is_decided[i])
			fail_msg("decide what '%s' does for a confined user, and add a row",
				 c->name);
}

/* ---- the table ---- */

/* The ways to send a sample. The decisions describe the first. */
static const struct route {
	const char *before, *prefix, *after;
	bool is_cluster_port;
} routes[] = {
	{ "auth app p", "", "", false },
	{ "auth p;get s", "", ";get s;get s", false }, /* in a run of direct reads */
	{ "auth app p;watch s;multi", "", ";get s;exec", false },
	{ "auth app p", CALL, ";get s", false },
	{ "auth app p;multi", CALL, ";exec", false },
	{ "auth app p", "", ";get s", true },
	{ "auth app p", CALL, "", true },
	{ "select 2;auth app p", "", "",
	  false }, /* the connection remains in a forbidden database */
	{ "select 0;auth app p", CALL, "", false },
};

static struct rig_client listeners[4];

/* Fill the other databases, and subscribe as another confined user and as the default user. */
static void add_neighbours(void)
{
	static const char *const subscriptions[][2] = {
		{ "auth other q;psubscribe *;subscribe c", "+OK;*3;*3" },
		{ "auth other q;ssubscribe c", "+OK;*3" },
		{ "subscribe c SECRET", "*3;*3" },
		{ "ssubscribe c", "*3" },
	};
	char line[128];

	for (uint32_t db = 0; db < CALL_DATABASES; db++) {
		snprintf(line, sizeof(line),
			 "select %u;mset s SECRET t SECRET SECRET 1;hset h f SECRET SECRET 1", db);
		if (db != 1 && db != 3)
			talk(&b, line, "+OK;+OK;:2");
	}
	for (uint32_t i = 0; i < ARRAY_LEN(listeners); i++) {
		rig_open(&listeners[i], rig, i % 2, CONNECTION_TRUSTED);
		talk(&listeners[i], subscriptions[i][0], subscriptions[i][1]);
	}
}

/* Changes when a key outside the user's databases is written or deleted. */
static uint64_t foreign_digest(void)
{
	uint64_t digest = 0;

	for (const struct rig_key *k = rig->key; k < rig->key + rig->key_count; k++) {
		struct key key;

		if (k->name.bytes > 0 && layout_key(buffer_text(&k->name), &key) && key.db != 1 &&
		    key.db != 3)
			digest += text_hash(buffer_text(&k->name), k->version + k->due_ms);
	}
	return digest;
}

/* Appends the replies to *out as one field. */
static void try_sample(const struct route *route, struct text sample, struct buffer *out)
{
	struct buffer commands = { 0 }, replies = { 0 };
	uint64_t digest = foreign_digest();

	talk(&a, OWN_FILL, OWN_HEARD);
	rig_open(&far, rig, 0, CONNECTION_TRUSTED);
	snprintf(far.connection->own_address, CONNECTION_ADDRESS_BYTES, "127.0.0.1:6379");
	if (route->is_cluster_port)
		connection_set_share(far.connection, share_make(0, 1, 15));
	buffer_printf(&commands, "%s;%s%.*s%s%c", route->before, route->prefix, (int)sample.bytes,
		      (const char *)sample.data, route->after, 0);
	/* After RESET, the connection belongs to the default user. */
	if (text_is(sample, "reset"))
		commands.data[commands.bytes - 1 - strlen(route->after)] = 0;
	say(&far, (const char *)commands.data);
	for (struct text rest = text_of((const char *)commands.data); rest.bytes > 0;) {
		text_split(&rest, ';');
		buffer_add(&replies, rig_await(&far));
	}
	rig_close(&far);
	if (foreign_digest() != digest)
		fail_msg("'%s' has changed another database", commands.data);
	if (memmem(replies.data, replies.bytes, "SECRET", strlen("SECRET")))
		fail_msg("'%s' has read another database", commands.data);
	buffer_add_field(out, buffer_text(&replies));
	buffer_free(&commands);
	buffer_free(&replies);
}

static void try_all(const struct route *route, bool has_neighbours, struct buffer *out)
{
	struct text message;

	set_up(NULL);
	rig->direct_percent = 100;
	rig->gateway[0].settings.script_ms = 60000; /* enough under emulation */
	talk(&a, "acl setuser app >p" RULES "db=1,3;acl setuser other >q" RULES "db=2;auth app p",
	     "+OK;+OK;+OK");
	if (has_neighbours)
		add_neighbours();
	SAMPLE_FOREACH (row, sample) {
		try_sample(route, sample, out);
	}
	rig_run(rig, 100);
	for (uint32_t i = 0; i < ARRAY_LEN(listeners) && has_neighbours; i++) {
		rig_listen(&listeners[i]);
		assert_false(rig_reply(&listeners[i], &message));
		rig_close(&listeners[i]);
	}
	tear_down(NULL);
}

static void compare(const struct route *route, struct text alone, struct text together)
{
	struct text one = { 0 }, other = { 0 };

	SAMPLE_FOREACH (row, sample) {
		assert_true(buffer_take_field(&alone, &one));
		assert_true(buffer_take_field(&together, &other));
		bool is_refused = text_begins(one, text_of("+OK\r\n-NOPERM"));
		bool is_malformed = text_matches(text_of("*-ERR wrong number*"), one);

		if (row->decision != VARIES && !text_equal(one, other))
			fail_msg("'%s;%s%.*s' gets '%.*s' alone, and '%.*s' with other databases",
				 route->before, route->prefix, TEXT_SHOWN(sample), TEXT_SHOWN(one),
				 TEXT_SHOWN(other));
		if (route == routes && (is_malformed || is_refused != (row->decision == REFUSED)))
			fail_msg("'%.*s' gets '%.*s'", TEXT_SHOWN(sample), TEXT_SHOWN(one));
	}
}

/* The replies must be the same whether or not the other databases are in use. */
static void no_command_reaches_another_database(void **state)
{
	(void)state;
	for (const struct route *route = routes; route < routes + ARRAY_LEN(routes); route++) {
		struct buffer alone = { 0 }, together = { 0 };

		try_all(route, false, &alone);
		try_all(route, true, &together);
		compare(route, buffer_text(&alone), buffer_text(&together));
		buffer_free(&alone);
		buffer_free(&together);
	}
}

/* ---- rules and logins ---- */

static void rules_have_the_syntax_of_valkey(void **state)
{
	(void)state;
	talk(&a, "acl setuser u db=1,3 DB=7,2,7;acl list",
	     "+OK;*2 $34 user default on nopass ~* &* +@all $23 user u off db=7,2 -@all");
	talk(&a, "acl getuser u",
	     "*14 $5 flags *1 $3 off $9 passwords *0 $8 commands $5 -@all "
	     "$8 channels $0  $4 keys $0  $9 databases $6 db=7,2 $9 selectors");
	talk(&a, "acl setuser u db=;acl setuser u db=1,;acl setuser u db=,1;acl setuser u db=a",
	     "-ERR;-ERR;-ERR;-ERR");
	talk(&a, "acl setuser u db=-1;acl setuser u db=16;acl setuser u hosted=jobs",
	     "-ERR;-ERR;-ERR");
	talk(&a, "acl setuser u alldbs hosted=jobs;acl setuser u db=1;acl setuser u resetdbs",
	     "+OK;-ERR;-ERR");
	talk(&a, "acl setuser u reset >p" RULES "resetdbs clearselectors;auth u p", "+OK;+OK");
	talk(&a, "ping;get k;flushall;publish c m;select 0",
	     "+PONG;" NO_DB ";" NO_DB ";-NOPERM;" NO_DB);
	talk(&b, "acl setuser u reset >p" RULES "clearselectors;auth u p;select 9;acl users",
	     "+OK;+OK;+OK;*2");
}

/* A gateway of 0.7.0 would drop the rule when it changes the user. */
static void the_rule_needs_an_upgraded_cluster(void **state)
{
	(void)state;
	rig->has_old_node = true;
	talk(&a, "acl setuser u db=1;acl setuser u resetdbs;acl users;acl setuser u db=1 alldbs",
	     "-ERR db= and resetdbs need cluster version 0.8.0;-ERR db=;*1;+OK");
}

static void a_login_moves_to_the_first_database(void **state)
{
	(void)state;
	talk(&b, "set k native;acl setuser u >p" RULES "db=5,2", "+OK;+OK");
	talk(&a, "auth u p;set k five;select 2;set k two;auth u p;get k",
	     "+OK;+OK;+OK;+OK;+OK;$3 two");
	talk(&a, "reset;get k;hello 2 auth u p;get k", "+RESET;$6 native;*14;$4 five");
	talk(&a, CALL "select 2;auth default any;get k", "+OK;+OK;$6 native");
	talk(&a, "select 7;auth u p;get k;select 5;get k", "+OK;+OK;" NO_DB ";+OK;$4 five");
	talk(&a, "flushall;get k;select 2;get k", "+OK;$-1;+OK;$-1");
	talk(&b, "get k", "$6 native");
}

static void cluster_ports_serve_the_first_database(void **state)
{
	(void)state;
	talk(&a, "acl setuser default db=4", "+OK");
	rig_open(&far, rig, 0, CONNECTION_TRUSTED);
	connection_set_share(far.connection, share_make(0, 1, 15));
	talk(&far, "select 0;set k four;select 4", "+OK;+OK;-ERR SELECT is not allowed");
	assert_non_null(rig_find(rig, text_of(".redis/4/k")));
	rig_close(&far);
	rig_open(&far, rig, 2, CONNECTION_TRUSTED); /* this gateway has not read the users yet */
	talk(&far, "get k", "$4 four");
}

static void a_password_identifies_a_confined_user(void **state)
{
	(void)state;
	talk(&b,
	     "acl setuser u >p" RULES "db=1;acl setuser v >q" RULES "db=2;acl setuser w >r" RULES
	     "alldbs",
	     "+OK;+OK;+OK");
	talk(&a, "auth p;acl whoami;hello 2 auth default q;acl whoami", "+OK;$1 u;*14;$1 v");
	rig_open(&far, rig, 0, CONNECTION_REMOTE);
	talk(&far, "auth r;auth default p;acl whoami", "-WRONGPASS;+OK;$1 u");
	/* Neither client may become the default user, who needs no password here. */
	talk(&b, "acl setuser v >p;auth p;acl setuser v off;auth q",
	     "+OK;-WRONGPASS;+OK;-WRONGPASS");
	talk(&b, "acl setuser default >p;auth p;acl whoami", "+OK;+OK;$7 default");
}

static void changes_apply_to_open_connections(void **state)
{
	(void)state;
	talk(&b, "acl setuser u >p" RULES "db=1,2,3,4", "+OK");
	talk(&a, "auth u p;multi;select 2;set k 1", "+OK;+OK;+QUEUED;+QUEUED");
	talk(&b, "acl setuser u db=1,3,4", "+OK");
	talk(&a, "exec;select 3;watch k;select 1;multi", "-EXECABORT;+OK;+OK;+OK;+OK");
	talk(&b, "acl setuser u db=1,4", "+OK");
	talk(&a, "exec;select 4;get k", NO_DB ";+OK;$-1");
	talk(&b, "acl setuser u db=1", "+OK");
	talk(&a, "get k;select 1;get k", NO_DB ";+OK;$-1");
	talk(&b, "acl setuser u db=2;select 2;dbsize", "+OK;+OK;:0");
	say(&a, "set k 1");
	assert_int_equal(rig_await(&a).bytes, 0);
}

static void channels_belong_to_the_first_database(void **state)
{
	(void)state;
	talk(&a, "acl setuser u >p" RULES "db=1,2;auth u p;select 2", "+OK;+OK;+OK");
	talk(&b, "subscribe .redis/1/news", "*3");
	rig_open(&far, rig, 1, CONNECTION_TRUSTED);
	talk(&far, "auth u p;subscribe news;psubscribe n*", "+OK;*3 $9 subscribe $4 news;*3");
	talk(&a, "pubsub channels;pubsub numsub news;pubsub numpat;" CALL "publish news m",
	     "*1 $4 news;*2 $4 news :2;:1;:3");
	hears(&far, "*3 $7 message $4 news $1 m;*4 $8 pmessage $2 n* $4 news $1 m");
	hears(&b, "*3 $7 message $13 .redis/1/news $1 m");
	talk(&far, "unsubscribe;punsubscribe n*", "*3 $11 unsubscribe $4 news :1;*3");
	talk(&far, "psubscribe @4090;hello 3;subscribe news;auth default any",
	     "-ERR a channel has 4090 bytes;%7;>3;-ERR this connection is subscribed");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_command_has_a_decision),
		cmocka_unit_test(no_command_reaches_another_database),
		TEST(rules_have_the_syntax_of_valkey),
		TEST(the_rule_needs_an_upgraded_cluster),
		TEST(a_login_moves_to_the_first_database),
		TEST(cluster_ports_serve_the_first_database),
		TEST(a_password_identifies_a_confined_user),
		TEST(changes_apply_to_open_connections),
		TEST(channels_belong_to_the_first_database),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
