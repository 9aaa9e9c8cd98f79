/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/gateway/eval.h"

#include <errno.h>

#include "mgmt/redis/gateway/basics.h"
#include "mgmt/redis/gateway/eval_host.h"
#include "mgmt/redis/gateway/gateway.h"
#include "mgmt/redis/script/interpreter.h"
#include "mgmt/redis/script/preloaded.h"

#define MEMORY_BYTES_MAX (64u << 20)
#define EXEC_TIME_FACTOR 10u /* the scripts of one EXEC share this multiple of script_ms */

struct cache *eval_cache(const struct gateway *g)
{
	return &g->group->member[0]->scripts;
}

static struct gateway *gateway_of(const struct call *c)
{
	return scope_request(c->scope)->gateway;
}

/* The interpreter starts on first use, in the gateway's own thread. */
static bool has_interpreter(struct gateway *g, struct reply *reply)
{
	if (!g->interpreter)
		g->interpreter = interpreter_new(BASICS_REDIS_VERSION);
	return g->interpreter || reply_error(reply,
					     "ERR cannot create the timer for scripts: %s. Check "
					     "the gateway's limit on pending signals (ulimit -i)",
					     strerror(errno));
}

static struct runtime_budget budget_of(const struct gateway *g)
{
	return (struct runtime_budget) { .memory_bytes = MEMORY_BYTES_MAX,
					 .cpu_ns = g->settings.script_ms * ALARM_MS };
}

/* Check the time that the earlier scripts of the same atomic step have used. */
static bool has_time(const struct call *c)
{
	uint64_t ms = EXEC_TIME_FACTOR * gateway_of(c)->settings.script_ms;

	return c->scope->work < ms * ALARM_MS ||
	       reply_error(c->reply,
			   "ERR the script did not run, because earlier scripts in the transaction "
			   "used more than %u ms of CPU time. Use smaller transactions",
			   (unsigned)ms);
}

/* ---- finding scripts: each function returns a reference, or NULL ---- */

static struct script *by_sha(const struct gateway *g, struct text hex)
{
	struct script_sha sha = script_sha_parse(hex);
	struct script *s = cache_find(eval_cache(g), &sha);
	const char *source = s ? NULL : preloaded_source(&sha);

	if (source) {
		s = script_new(&sha);
		s->flags = SCRIPT_PRELOADED;
		buffer_add(&s->code, text_of(source));
	}
	return s;
}

/* Writes an error reply if the source does not compile. */
static struct script *by_source(struct call *c, struct text source, enum cache_origin origin)
{
	struct gateway *g = gateway_of(c);
	struct runtime_budget budget = budget_of(g);
	struct script_sha sha = script_sha_of(source);
	struct script *s = cache_find(eval_cache(g), &sha);

	if (s && origin == CACHE_LOAD)
		cache_add(eval_cache(g), s, origin);
	if (s)
		return s;
	s = script_new(&sha);
	s->flags = preloaded_source(&sha) ? SCRIPT_PRELOADED : 0;
	if (interpreter_compile(g->interpreter, s, source, &budget, c->reply)) {
		cache_add(eval_cache(g), s, origin);
	} else {
		script_release(s);
		s = NULL;
	}
	scope_add_work(c->scope, budget.spent_ns);
	return s;
}

/* ---- EVAL ---- */

static bool has_key_count(struct call *c)
{
	int64_t count;

	return call_integer(c, 2, &count) &&
	       (count == c->key_count ||
		reply_error(c->reply, "ERR Number of keys can't be %s",
			    count < 0 ? "negative" : "greater than number of args"));
}

/* A shebang without no-writes declares that the script writes, so it is refused before it starts.
 */
static bool admits(const struct eval_host *h, const struct script *s, struct reply *reply)
{
	if (!(s->flags & SCRIPT_SHEBANG) || (s->flags & SCRIPT_NO_WRITES))
		return true;
	if (h->is_read_only)
		return reply_error(
			reply, "ERR Can not execute a script with write flag using *_ro command.");
	return !h->is_out_of_memory || reply_error(reply, REPLY_OOM);
}

static void run(struct call *c, const struct script *s)
{
	struct gateway *g = gateway_of(c);
	struct runtime_budget budget = budget_of(g);
	struct eval_host host;
	struct interpreter_input input = { .script = s,
					   .words = c->argv + 3,
					   .key_count = c->key_count,
					   .argument_count = c->argc - 3 - c->key_count,
					   .host = &host.api };

	eval_host_init(&host, c, s->flags);
	if (admits(&host, s, c->reply) &&
	    !interpreter_run(g->interpreter, &input, &budget, c->reply))
		scope_discard(c->scope);
	eval_host_free(&host);
	scope_add_work(c->scope, budget.spent_ns);
}

void eval_run(struct call *c)
{
	bool has_source = call_is(c, "eval") || call_is(c, "eval_ro");

	if (!has_key_count(c) || !has_time(c) || !has_interpreter(gateway_of(c), c->reply))
		return;
	struct script *s = has_source ? by_source(c, c->argv[1], CACHE_EVAL)
				      : by_sha(gateway_of(c), c->argv[1]);

	if (s)
		run(c, s);
	else if (!has_source)
		reply_error(c->reply, "NOSCRIPT No matching script. Please use EVAL.");
	script_release(s);
}

/* ---- SCRIPT ---- */

void eval_load(struct call *c)
{
	if (!has_time(c) || !has_interpreter(gateway_of(c), c->reply))
		return;
	struct script *s = by_source(c, c->argv[2], CACHE_LOAD);

	if (s)
		reply_string(c->reply, s->sha.hex);
	script_release(s);
}

void eval_exists(struct call *c)
{
	reply_array(c->reply, c->argc - 2);
	for (uint32_t i = 2; i < c->argc; i++) {
		struct script *s = by_sha(gateway_of(c), c->argv[i]);

		reply_integer(c->reply, s != NULL);
		script_release(s);
	}
}

void eval_flush(struct request *r)
{
	if (r->argc > 3 ||
	    (r->argc == 3 && !text_is(r->argv[2], "sync") && !text_is(r->argv[2], "async"))) {
		reply_error(&r->reply, "ERR SCRIPT FLUSH only support SYNC|ASYNC option");
		return;
	}
	cache_clear(eval_cache(r->gateway));
	reply_ok(&r->reply);
}
