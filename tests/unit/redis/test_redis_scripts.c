/* SPDX-License-Identifier: Apache-2.0 */
/* test_redis_scripts.c: Lua scripts in the in-memory gateway: semantics, sandbox and limits. */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/auxv.h>
#include <time.h>

#include <cmocka.h>

#include "mgmt/redis/script/runtime.h"
#include "replication/core/time_units.h"
#include "tests/unit/redis/redis_rig.h"

#define STOPPED	 "-ERR the script was stopped and changed nothing: "
#define RETURN_1 "e0e1f9fabfc9d4800c877a703b823ac0578ff8db"

static struct rig *rig;
static struct rig_client a, b; /* at different gateways */

static int set_up(void **state)
{
	(void)state;
	rig = rig_new(1);
	for (uint32_t i = 0; i < RIG_GATEWAYS; i++)
		rig->gateway[i].settings.script_ms = 60000; /* enough under emulation */
	rig_open(&a, rig, 0, CONNECTION_TRUSTED);
	rig_open(&b, rig, 1, CONNECTION_TRUSTED);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	rig_close(&a);
	rig_close(&b);
	rig_free(rig);
	return 0;
}

/* Send inline commands, which may be separated by line breaks. */
static void send_line(struct rig_client *c, const char *line)
{
	struct buffer out = { 0 };

	buffer_printf(&out, "%s\r\n", line);
	assert_true(rig_send(c, buffer_text(&out)));
	buffer_free(&out);
}

/* Compare the start of each reply. `replies` has ';' between replies and spaces for line ends. */
static void expect(struct rig_client *c, const char *context, const char *replies)
{
	for (struct text rest = text_of(replies); rest.bytes > 0;) {
		struct text wanted = text_split(&rest, ';'), got = rig_await(c);
		char flat[400] = "";

		for (size_t i = 0, n = 0; i < got.bytes && n + 1 < sizeof(flat); i++)
			if (got.data[i] != '\n')
				flat[n++] = got.data[i] == '\r' ? ' ' : (char)got.data[i];
		if (!text_begins(text_of(flat), wanted))
			fail_msg("%s: expected '%.*s', got '%s'", context, TEXT_SHOWN(wanted),
				 flat);
	}
}

static void check(struct rig_client *c, const char *line, const char *replies)
{
	send_line(c, line);
	expect(c, line, replies);
}

/* Run a script that declares the key k. */
static void eval(const char *source, const char *reply)
{
	char line[1024];

	snprintf(line, sizeof(line), "eval \"%s\" 1 k", source);
	check(&a, line, reply);
}

/* The code must end the script with the error, whatever tries to catch it, and undo its write. */
static void exceeds_limit(const char *code, const char *error)
{
	static const char *const catchers[] = { "f()", "pcall(f)", "xpcall(f, function() end)",
						"coroutine.resume(coroutine.create(f))",
						"pcall(coroutine.wrap(f))" };
	char source[512];

	for (size_t i = 0; i < ARRAY_LEN(catchers); i++) {
		snprintf(source, sizeof(source),
			 "local function f() %s end redis.call('set', 'k', 1) %s", code,
			 catchers[i]);
		eval(source, error);
		assert_null(rig_find(rig, text_of("k")));
	}
}

static void test_conversions(void **state)
{
	(void)state;
	eval("return {1.9, 'a', true, false, {ok = 'x'}, {err = 'E y'}, nil, 7}",
	     "*6 :1 $1 a :1 $-1 +x -E y ");
	eval("return {0/0, {double = 0.5}, {map = {a = 1}}}",
	     "*3 :-9223372036854775808 $3 0.5 *2 $1 a :1 ");
	eval("return {ok = 'a' .. string.char(13, 10) .. '+b'}", "+a  +b ");
	eval("redis.call('set', 'k', 2^53 - 1) return redis.call('getdel', 'k')",
	     "$16 9007199254740991");
	eval("return cjson.encode(cjson.decode('[1,null]')) .. bit.tohex(255, 2)",
	     "$10 [1,null]ff");
	eval("return redis.call('echo', 0.1) .. redis.call('echo', -1e17)", "$22 0.1-1000");
	eval("return {{double = 1e-5}, {double = -1e-7}, {double = 1.25e-5}, {double = 1/3}}",
	     "*4 $7 0.00001 $5 -1e-7 $7 1.25e-5 $18 0.3333333333333333 ");
	eval("return {redis.call('echo', 2^64), redis.call('echo', 1e30), redis.call('echo', "
	     "-1/0)}",
	     "*3 $20 18446744073709552000 $5 1e+30 $4 -inf ");
	eval("math.randomseed(0) return math.random(1000000)", ":170829 ");
	eval("return coroutine.wrap(function(n) coroutine.yield(n + 1) end)(1)", ":2 ");
	eval("local t = {'7', 'return '} return load(function() return table.remove(t) end)()",
	     ":7 ");
	check(&a, "hello 3\nhset k f v", "%;:1");
	eval("return {redis.call('hgetall', 'k'), true, false}", "*3 *2 $1 f $1 v :1 _ ");
	eval("redis.setresp(3) return {redis.call('hgetall', 'k'), false}", "*2 %1 $1 f $1 v #f ");
	eval("return {{set = {a = 1}}, {big_number = '12'}, {double = 1}}", "*3 ~1 $1 a (12 ,1 ");
	eval("return {verbatim_string = {format = 'md', string = 'x'}}", "=5 md :x ");
}

static void test_an_error_keeps_earlier_writes(void **state)
{
	(void)state;
	eval("redis.call('set', 'k', 'x') redis.call('incr', 'k')",
	     "-ERR value is not an integer or out of range script: ");
	eval("redis.call('append', 'k', 'y') error('stack overflow')", "-ERR user_script:1: stack");
	check(&b, "get k", "$2 xy");
	eval("return select(2, load(function() error('x', 0) end))", "$1 x ");
	eval("return select(2, load(function() return {} end))", "$36 reader function must");
	eval("error({})", "-ERR unknown error");
	eval("return select(2, pcall(redis.call, 'incr', 'k'))", "$43 ERR value is not");
	eval("return redis.pcall('nonsense')", "-ERR Unknown Redis command");
	eval("return redis.call('lpush', 'k', 1)", "-UNSUPPORTED Unknown Redis command");
	eval("return redis.pcall('eval', 'return 1', 0)", "-ERR This Redis command is not allowed");
	eval("return redis.pcall('get', ('x'):rep(70000))", "-ERR a key has 70000 bytes");
	eval("return +", "-ERR Error compiling script");
	eval("#!lua flags=no-writes\\nredis.call('del', 'k')", "-ERR Write commands");
	check(&a, "eval_ro \"redis.call('del', 'k')\" 0", "-ERR Write commands");
}

static void test_the_sandbox(void **state)
{
	(void)state;
	eval("for n in ('os io debug package require module dofile loadfile print "
	     "newproxy'):gmatch('%a+') do assert(not rawget(_G, n), n) end return 1",
	     ":1");
	eval("return {loadstring(string.dump(function() end)) == nil}", "*1 :1");
	eval("local t = {string.dump(function() end)} return load(function() return "
	     "table.remove(t) end) == nil",
	     ":1");
	eval("\\x1bLua", "-ERR Error compiling script (new function): bytecode");
	eval("return unpack({}, 0, 2^31 - 1)", "-ERR user_script:1: too many results");
	eval("return unpack({}, -2^31, 2^31 - 1)", "-ERR user_script:1: too many results");
	eval("return bit.tohex(255, -2^31)", "$8 000000FF");
	eval("cjson.new().new().decode_max_depth(1e6)", "-ERR user_script:1: JSON depth 1000000");
	eval("cjson.decode(('['):rep(1e5))", "-ERR user_script:1: Found too many nested");
	eval("x = 1", "-ERR user_script:1: Attempt to modify a readonly table");
}

static void test_no_state_survives_a_script(void **state)
{
	(void)state;
	eval("rawset(_G, 'x', 1) cjson.encode_number_precision(1) cjson.encode(('x'):rep(9999)) "
	     "math.randomseed(0) redis.setresp(3) redis.call('select', 3) redis.call = nil "
	     "getmetatable('').__index = {} setfenv(0, {}) collectgarbage() return 1",
	     ":1");
	eval("return {rawget(_G, 'x') == nil, cjson.encode(123), ('ab'):len(), "
	     "math.random(1000000) ~= 170829, redis.call('getset', 'k', 1) == false}",
	     "*5 :1 $3 123 :2 :1 :1 ");
	check(&b, "get k", "$1 1");
}

static void test_the_time_limit(void **state)
{
	static const char *const slow[] = {
		"(('a'):rep(99)):find(('a*'):rep(20) .. 'b')",
		"local s = ('a'):rep(999):rep(999) string.find(s .. s, s .. 'b', 1, true)",
		"string.rep('', 2^31 - 1)",
		"table.insert({}, -2^31 + 1, 1)",
		"while true do redis.call('incr', 'k') cjson.decode(cjson.encode({0.1})) end",
	};

	(void)state;
	rig->gateway[0].settings.script_ms = 10;
	exceeds_limit("while true do end", STOPPED "it used more than 10 ms");
	for (size_t i = 0; i < ARRAY_LEN(slow); i++)
		eval(slow[i], STOPPED "it used more than 10 ms");
	check(&a, "get k", "$-1");
}

static void initialize_nothing(void *context)
{
	(void)context;
}

/* Call the timer's handler as if it had interrupted the dynamic linker, then wait for its retry. */
static void expire_in_linker(void *returned)
{
	ucontext_t interrupted = { 0 };
	struct sigaction action;

#ifdef __aarch64__
	interrupted.uc_mcontext.pc = getauxval(AT_BASE) + 4096;
#else
	interrupted.uc_mcontext.gregs[REG_RIP] = (greg_t)getauxval(AT_BASE) + 4096;
#endif
	sigaction(SIGVTALRM, NULL, &action);
	sigaddset(&action.sa_mask, SIGVTALRM);
	pthread_sigmask(SIG_BLOCK, &action.sa_mask, NULL);
	action.sa_sigaction(SIGVTALRM, NULL, &interrupted);
	*(bool *)returned = true;
	pthread_sigmask(SIG_UNBLOCK, &action.sa_mask, NULL);
	for (clock_t start = clock(); clock() - start < 10 * CLOCKS_PER_SEC;)
		for (volatile int i = 0; i < 10000000; i++)
			continue;
}

static void test_the_time_limit_waits_for_the_dynamic_linker(void **state)
{
	struct runtime *r = runtime_new(initialize_nothing, NULL);
	struct runtime_budget budget = { .cpu_ns = 60000 * NSEC_PER_MSEC };
	bool returned = false;

	(void)state;
	assert_int_equal(runtime_run(r, &budget, expire_in_linker, &returned), RUNTIME_TIME);
	assert_true(returned);
	assert_int_equal(budget.spent_ns, budget.cpu_ns);
	runtime_free(r);
}

static void test_memory_and_depth_limits(void **state)
{
	(void)state;
	exceeds_limit(
		"local t = 's' for i = 1, 99 do t = t .. '..s' end loadstring('local s = ... "
		"return ' .. t)(('x'):rep(999):rep(999))",
		STOPPED "it used more than 64 MiB");
	eval("local s = 'xyz' for i = 1, 22 do s = s .. s end pcall(cjson.encode, s)",
	     STOPPED "it used more than 64 MiB");
	exceeds_limit("f()", STOPPED "stack overflow");
	exceeds_limit("load(f)", STOPPED "stack overflow");
	exceeds_limit("pcall(f)", STOPPED "stack overflow");
	exceeds_limit("coroutine.wrap(f)()", STOPPED "stack overflow");
	exceeds_limit("string.gsub('a', 'a', f)", STOPPED "stack overflow");
	exceeds_limit("string.gfind('a', ('a?'):rep(5000))", STOPPED "a pattern has");
	eval("return #('a'):rep(4000):match(('a?'):rep(4000))", ":4000");
	eval("local t = {redis.call('set', 'k', 1)} t[2] = t return t", "-ERR reached lua stack");
	eval("for i = 1, 1025 do redis.call('set', i, i) end", "-ERR");
	check(&a, "dbsize", ":0");
	check(&a,
	      "multi\nset k a\neval \"redis.call('append', 'k', 'b') local t = {} t[1] = t return "
	      "t\" 1 k\nget k\nexec",
	      "+OK;+QUEUED;+QUEUED;+QUEUED;*3 +OK -ERR reached lua stack limit $1 a ");
}

static void test_slow_scripts_yield_to_other_clients(void **state)
{
	const struct gateway_calls *calls =
		&rig->gateway[0].count.command[command_index(command_named(text_of("eval")))];
	struct rig_client other;

	(void)state;
	rig->gateway[0].settings.script_ms = 50;
	rig_open(&other, rig, 0, CONNECTION_TRUSTED);
	send_line(&a,
		  "eval 'repeat until false' 0\neval 'repeat until false' 0\neval 'repeat until "
		  "false' 2 x y");
	check(&other, "set k 1", "+OK");
	assert_int_equal(calls->done, 1);
	expect(&a, "slow scripts", STOPPED ";" STOPPED ";" STOPPED);
	rig_close(&other);
}

static void test_guesses_about_undeclared_keys_leave_no_trace(void **state)
{
	(void)state;
	check(&b, "mset k p p q q 41 n1 1", "+OK");
	eval("local function get(k) return redis.call('get', k) end redis.call('incr', 'runs') "
	     "return get(get(get('k'))) + 1",
	     ":42");
	check(&b, "get runs", "$1 1");
	eval("repeat until redis.call('get', 'q') return 1", ":1");
	eval("for i = 1, 1e6 do if redis.call('get', 'n' .. i) then return redis.call('get', 'q') "
	     "end end",
	     "$2 41");
	eval("return redis.call('incr', math.random() .. redis.call('time')[2])", ":1");
	eval("redis.call('pexpireat', 'k', 1) return redis.call('exists', 'k')", ":0");
}

static void test_scripts_that_name_keys_after_a_counter(void **state)
{
	struct rig_client clients[30];

	(void)state;
	for (int fails = 0; fails <= 1; fails++) {
		for (size_t i = 0; i < ARRAY_LEN(clients); i++) {
			rig_open(&clients[i], rig, 0, CONNECTION_TRUSTED);
			send_line(
				&clients[i],
				"eval \"return redis.call('incr', redis.call('incr', 'n'))\" 1 n");
		}
		for (uint32_t steps = 0; list_is_empty(&rig->gateway[0].convoys); steps++) {
			assert_true(steps < 10000);
			rig_step(rig);
		}
		rig->is_down = fails;
		uint64_t began_ns = rig->now_ns;

		for (size_t i = 0; i < ARRAY_LEN(clients); i++) {
			if (fails)
				assert_true(rig_await(&clients[i]).bytes > 0);
			else
				expect(&clients[i], "counter", ":1 ");
			rig_close(&clients[i]);
		}
		assert_true(rig->now_ns - began_ns < 3 * rig->gateway[0].queues.timeout_ns);
		assert_true(list_is_empty(&rig->gateway[0].convoys));
	}
	rig->is_down = false;
}

static void test_a_slow_convoy_gets_five_timeouts(void **state)
{
	uint64_t began_ns = rig->now_ns, timeout_ns = rig->gateway[0].queues.timeout_ns;
	struct rig_client clients[40];
	uint32_t failures = 0;

	(void)state;
	rig->backend[0].delay_ns = timeout_ns / 10;
	for (size_t i = 0; i < ARRAY_LEN(clients); i++) {
		rig_open(&clients[i], rig, 0, CONNECTION_TRUSTED);
		send_line(&clients[i],
			  "eval \"return redis.call('incr', redis.call('incr', 'n'))\" 1 n");
	}
	for (size_t i = 0; i < ARRAY_LEN(clients); i++) {
		struct text reply = rig_await(&clients[i]);

		if (!text_is(reply, ":1\r\n")) {
			assert_true(text_begins(reply, text_of("-TRYAGAIN")));
			assert_in_range(rig->now_ns - began_ns, 5 * timeout_ns, 6 * timeout_ns);
			failures++;
		}
		rig_close(&clients[i]);
	}
	assert_in_range(failures, 1, 20);
}

/* Start an EXEC whose script needs several starts, and stop before it has run. */
static void begin_transfer(const char *script)
{
	check(&a, "set y 0\nmulti\ndecr x", "+OK;+OK;+QUEUED");
	eval(script, "+QUEUED");
	send_line(&a, "exec");
	while (a.connection->in_flight == 0)
		rig_step(rig);
}

static void test_eviction_does_not_divide_an_exec(void **state)
{
	(void)state;
	begin_transfer("return redis.call('incr', 'y')");
	connection_kill(a.connection);
	rig_run(rig, 100);
	check(&b, "mget x y", "*2 $2 -1 $1 1 ");
}

static void test_an_acl_change_does_not_divide_an_exec(void **state)
{
	(void)state;
	check(&b, "acl setuser u on >p ~* +@all", "+OK");
	check(&a, "auth u p", "+OK");
	begin_transfer("return redis.call('incr', redis.call('keys', 'y*')[1])");
	rig->backend[0].delay_ns = 200 * NSEC_PER_MSEC;
	send_line(&b, "acl deluser u");
	while (a.connection->user) {
		acl_refresh(&rig->gateway[0]);
		rig_step(rig);
	}
	assert_null(rig_find(rig, text_of("x")));
	rig->backend[0].delay_ns = 0;
	expect(&a, "exec", "*2 :-1 :1 ");
}

static void test_an_exec_that_runs_out_of_time_changes_nothing(void **state)
{
	(void)state;
	rig->gateway[0].settings.script_ms = 10;
	check(&a,
	      "multi\nmset x 1 y 1\neval 'repeat until false' 0\neval 'return 1' 0\nexec\ndbsize",
	      "+OK;+QUEUED;+QUEUED;+QUEUED;-ERR the commands of this transaction;:0");
}

static void test_time_advances_between_starts(void **state)
{
	char source[200];

	(void)state;
	check(&a, "ping", "+PONG");
	rig->backend[0].delay_ns = 100 * NSEC_PER_MSEC;
	snprintf(source, sizeof(source),
		 "local t = redis.call('time') redis.call('get', 'x') return t[1] * 1e6 + t[2] - "
		 "%lld >= 2e5",
		 (long long)rig->gateway[0].alarms.unix_us);
	eval(source, ":1");
}

static void test_the_throttle_spares_fast_scripts(void **state)
{
	struct throttle *t = &rig->gateway[0].throttle;

	(void)state;
	eval("return 1", ":1");
	t->spent_ns = 5000 * NSEC_PER_MSEC; /* starts a pause that outlasts the timeout */
	eval("return 1", ":1");
	assert_true(t->spent_ns >= 5000 * NSEC_PER_MSEC);
	eval("redis.call('set', 'k', 1) repeat until false", "-TRYAGAIN");
	check(&b, "get k", "$-1");
}

static void test_key_listings(void **state)
{
	(void)state;
	eval("for i = 1, 600 do redis.call('set', 'g' .. i, i) end return redis.call('dbsize')",
	     ":600");
	eval("local cursor, n, pages = 0, 0, 0 repeat local page = redis.call('scan', cursor) "
	     "cursor, n, pages = tonumber(page[1]), n + #page[2], pages + 1 until cursor == 0 "
	     "return {n, pages}",
	     "*2 :600 :3 ");
	eval("return redis.call('scan', 5)", "-ERR invalid cursor 5");
	uint64_t before = rig->gateway[0].executor.count.transactions;

	eval("local n = 0 for _, k in ipairs(redis.call('keys', 'g*')) do n = n + "
	     "redis.call('get', k) end return n",
	     ":180300");
	eval("return redis.call('del', redis.call('randomkey'))", ":1");
	eval("return redis.call('del', redis.call('keys', '*')[1])", ":1");
	assert_in_range(rig->gateway[0].executor.count.transactions - before, 3, 30);
	eval("for _, k in pairs(redis.call('keys', 'g*')) do redis.call('del', k) end return "
	     "redis.call('keys', 'g*')",
	     "*0");
	check(&b, "dbsize\nhset h f v\nset s v\nselect 2\nset t v", ":0;:1;+OK;+OK;+OK");
	eval("return redis.call('scan', 0, 'type', 'hash')", "*2 $1 0 *1 $1 h ");
	eval("redis.call('flushall') return redis.call('dbsize')", ":0");
	check(&b, "get t", "$-1");
	check(&a, "set k v", "+OK");
	eval("redis.call('pexpireat', 'k', 1) redis.call('set', 'new', 1, 'pxat', 1) return "
	     "redis.call('keys', '*')",
	     "*0");
}

static void test_messages_are_published_once(void **state)
{
	(void)state;
	check(&b, "subscribe c", "*3");
	eval("local t = {redis.call('publish', 'c', 'lost')} t[2] = t return t", "-ERR reached");
	eval("return redis.call('publish', 'c', redis.call('incr', 'n'))", ":1");
	check(&a, "publish c end", ":1");
	expect(&b, "messages", "*3 $7 message $1 c $1 1 ;*3 $7 message $1 c $3 end ");
}

static void test_every_call_is_authorized(void **state)
{
	(void)state;
	check(&b,
	      "acl setuser u on >p ~k %R~r +@scripting +set +del +keys +publish\nmset r 1 secret "
	      "2\nset k t ex 9",
	      "+OK;+OK;+OK");
	check(&a, "auth u p", "+OK");
	eval("return redis.call('get', 'k')", "-NOPERM User u has no permissions to run the 'get'");
	eval("return redis.call('del', 'r')", "-NOPERM No permissions to access a key");
	eval("return redis.call('publish', 'c', 1)", "-NOPERM No permissions to access a channel");
	eval("return #redis.call('keys', '*')", ":2");
	eval("return {redis.acl_check_cmd('del', 'k'), redis.acl_check_cmd('del', 'r')}",
	     "*2 :1 $-1");
	check(&a, "eval_ro 'return 1' 1 r\neval 'return 1' 1 r", ":1;-NOPERM");
	/* The gateway knows no script that nobody has loaded, such as this one of redis-py. */
	check(&a, "evalsha c3f8721cbb97f72bc19e972846bd7aaf91901658 1 k t", "-NOSCRIPT");
}

static void test_locks_work_in_a_full_store(void **state)
{
	(void)state;
	check(&a, "set k t ex 100", "+OK");
	rig->is_full = true;
	rig->count.updates = 0;
	eval("return redis.call('get', KEYS[1]) == 't' and redis.call('expire', KEYS[1], 200)",
	     ":1");
	check(&a, "ttl k", ":200");
	eval("return redis.call('get', KEYS[1]) == 't' and redis.call('del', KEYS[1])", ":1");
	assert_int_equal(rig->count.updates, 2);
}

static void test_the_cache_is_shared_and_bounded(void **state)
{
	struct cache *cache = &rig->gateway[0].scripts;

	(void)state;
	check(&a, "script load 'return 1'", "$40 " RETURN_1);
	check(&b, "evalsha " RETURN_1 " 0", ":1");
	group_join(rig->gateway[0].group, &rig->gateway[1]);
	for (uint8_t i = 0; i < 40; i++) {
		struct script_sha sha = script_sha_of((struct text) { &i, 1 });
		struct script *s = script_new(&sha);

		buffer_reserve(&s->code, CACHE_BYTES_MAX / 16);
		cache_add(cache, s, CACHE_EVAL);
		script_release(s);
	}
	assert_int_equal(cache_usage(cache).count, 15 + 1);
	check(&b, "evalsha " RETURN_1 " 0\nscript flush", ":1;+OK");
	check(&a, "script exists " RETURN_1, "*1 :0");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_conversions),
		TEST(test_an_error_keeps_earlier_writes),
		TEST(test_the_sandbox),
		TEST(test_no_state_survives_a_script),
		TEST(test_the_time_limit),
		cmocka_unit_test(test_the_time_limit_waits_for_the_dynamic_linker),
		TEST(test_memory_and_depth_limits),
		TEST(test_slow_scripts_yield_to_other_clients),
		TEST(test_guesses_about_undeclared_keys_leave_no_trace),
		TEST(test_scripts_that_name_keys_after_a_counter),
		TEST(test_a_slow_convoy_gets_five_timeouts),
		TEST(test_eviction_does_not_divide_an_exec),
		TEST(test_an_acl_change_does_not_divide_an_exec),
		TEST(test_an_exec_that_runs_out_of_time_changes_nothing),
		TEST(test_time_advances_between_starts),
		TEST(test_the_throttle_spares_fast_scripts),
		TEST(test_key_listings),
		TEST(test_messages_are_published_once),
		TEST(test_every_call_is_authorized),
		TEST(test_locks_work_in_a_full_store),
		TEST(test_the_cache_is_shared_and_bounded),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
