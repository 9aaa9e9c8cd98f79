/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/data/scripts.h"

#include <math.h>
#include <openssl/sha.h>
#include <stdio.h>

#include "mgmt/redis/data/hashes.h"
#include "mgmt/redis/data/keys.h"
#include "mgmt/redis/data/strings.h"

#define NUMBER_BYTES 32u
#define EPOCH_2017_S 1483228800 /* the epoch that redis_rate uses */
#define LUA_MAX	     1e18	/* bound on the numbers in calculations and replies */

/* Return the index in argv of the script's ARGV[n]. */
static uint32_t argv_index(const struct call *c, uint32_t n)
{
	return 2 + c->key_count + n;
}

static struct text argument(const struct call *c, uint32_t n)
{
	return c->argv[argv_index(c, n)];
}

static bool lifetime(struct call *c, uint32_t n, int64_t unit_ms, struct item_expiry *ret)
{
	return call_expiry(c, argv_index(c, n), item_in(unit_ms), false, ret);
}

static bool number_of(struct call *c, struct text t, double *ret_number)
{
	long double number;

	if (!text_float(t, &number) || fabsl(number) >= LUA_MAX)
		return reply_error(c->reply, REPLY_FLOAT);
	*ret_number = (double)number;
	return true;
}

/* Lua prints 14 significant digits, but passes 17 to Redis commands. */
static struct text printed(double number, int digits, char buf[NUMBER_BYTES])
{
	snprintf(buf, NUMBER_BYTES, "%.*g", digits, number);
	return text_of(buf);
}

static void reply_number(struct call *c, double number)
{
	reply_integer(c->reply, (int64_t)fmax(fmin(number, LUA_MAX), -LUA_MAX));
}

/* ---- locks: the first argument is the owner's token ---- */

/* Return the number of keys that hold the token, or -1 with an error reply. */
static int64_t owned(struct call *c)
{
	int64_t count = 0;
	struct text value;

	for (uint32_t i = 0; i < c->key_count; i++) {
		if (!call_value(c, i, ITEM_STRING, &value))
			return -1;
		count += item_exists(call_item(c, i), true) && text_equal(value, argument(c, 1));
	}
	return count;
}

static void release(struct call *c)
{
	int64_t count = 0;

	if (owned(c) < 0)
		return;
	for (uint32_t i = 0; i < c->key_count; i++) {
		struct item *item = call_item(c, i);

		if (item_exists(item, true) && text_equal(item_value(item), argument(c, 1))) {
			item_delete(item);
			count++;
		}
	}
	reply_integer(c->reply, count);
}

static void release_or_missing(struct call *c)
{
	if (item_exists(call_item(c, 0), true))
		release(c);
	else
		reply_integer(c->reply, -1);
}

static void expire_owned(struct call *c, struct item_expiry deadline)
{
	int64_t count = owned(c);

	if (count < 0)
		return;
	for (uint32_t i = 0; i < c->key_count && count == c->key_count; i++)
		item_expire(call_item(c, i), deadline);
	reply_integer(c->reply, count == c->key_count ? count : 0);
}

static void renew(struct call *c)
{
	struct item_expiry deadline;

	if (call_expiry(c, argv_index(c, 2), item_in(1), true, &deadline))
		expire_owned(c, deadline);
}

static void renew_seconds(struct call *c)
{
	struct item_expiry deadline;

	if (call_expiry(c, argv_index(c, 2), item_in(1000), true, &deadline))
		expire_owned(c, deadline.ms > 0 ? deadline : ITEM_CLEAR);
}

/* If the third argument is 0, add to the remaining TTL instead of replacing it. */
static void extend(struct call *c)
{
	int64_t left_ms = item_left_ms(call_item(c, 0), call_now_ms(c));
	struct item_expiry deadline;
	int64_t ms;

	if (!call_expiry(c, argv_index(c, 2), item_in(1), true, &deadline) ||
	    !call_integer(c, argv_index(c, 2), &ms))
		return;
	if (text_is(argument(c, 3), "0"))
		deadline.ms = max_i64(min_i64(ms, deadline.ms) + left_ms, 0);
	if (left_ms > 0)
		expire_owned(c, deadline);
	else if (owned(c) >= 0)
		reply_integer(c->reply, 0);
}

static void acquire(struct call *c)
{
	struct item_expiry deadline;
	bool is_free = true;

	if (!lifetime(c, 2, 1, &deadline) || !call_fits(c, argument(c, 1).bytes))
		return;
	for (uint32_t i = 0; i < c->key_count && is_free; i++)
		is_free = !item_exists(call_item(c, i), false);
	for (uint32_t i = 0; i < c->key_count && is_free; i++)
		item_set(call_item(c, i), ITEM_STRING, argument(c, 1), deadline);
	reply_integer(c->reply, is_free ? c->key_count : 0);
}

static void renew_or_acquire(struct call *c)
{
	(item_exists(call_item(c, 0), true) ? renew : acquire)(c);
}

/* ---- caches ---- */

static void add(struct call *c)
{
	struct item_expiry deadline;

	if (!lifetime(c, 2, 1000, &deadline) || !call_fits(c, argument(c, 1).bytes))
		return;
	if (item_exists(call_item(c, 0), false)) {
		reply_null(c->reply);
		return;
	}
	item_set(call_item(c, 0), ITEM_STRING, argument(c, 1), deadline);
	reply_ok(c->reply);
}

static void increment(struct call *c)
{
	int64_t delta, sum;

	if (call_integer(c, argv_index(c, 1), &delta) && strings_add(c, delta, &sum))
		reply_integer(c->reply, sum);
}

static void increment_present(struct call *c)
{
	if (item_exists(call_item(c, 0), true))
		increment(c);
	else
		reply_null(c->reply);
}

/* ---- fixed-window rate limiters ---- */

static void reply_hits(struct call *c, int64_t hits)
{
	reply_array(c->reply, 2);
	reply_integer(c->reply, hits);
	reply_integer(c->reply, keys_left_ms(c, call_item(c, 0)));
}

/* Count a hit. ARGV[window] is the window length. With `restarts`, each hit resets the TTL. */
static void hit(struct call *c, uint32_t window, bool restarts)
{
	struct item *i = call_item(c, 0);
	struct item_expiry deadline;
	int64_t hits = 1;

	if (!lifetime(c, window, 1, &deadline))
		return;
	if (item_left_ms(i, call_now_ms(c)) == 0)
		item_set(i, ITEM_STRING, text_of("1"), deadline);
	else if (!strings_add(c, 1, &hits))
		return;
	else if (restarts)
		item_expire(i, deadline);
	reply_hits(c, hits);
}

static void hit_fixed(struct call *c)
{
	hit(c, 1, false);
}

static void hit_chosen(struct call *c)
{
	hit(c, 2, text_is(argument(c, 1), "1"));
}

static void hits_so_far(struct call *c)
{
	struct text value;

	if (!call_value(c, 0, ITEM_STRING, &value))
		return;
	reply_array(c->reply, 2);
	call_reply_value(c, call_item(c, 0));
	reply_integer(c->reply, keys_left_ms(c, call_item(c, 0)));
}

static void consume(struct call *c)
{
	struct item_expiry deadline;
	int64_t points, sum;

	if (!lifetime(c, 2, 1000, &deadline) || !call_integer(c, argv_index(c, 1), &points) ||
	    !strings_add(c, points, &sum))
		return;
	if (item_left_ms(call_item(c, 0), call_now_ms(c)) == 0)
		item_expire(call_item(c, 0), deadline);
	reply_hits(c, sum);
}

/*
 * Laravel stores a window in a hash. Its arguments are the exact time, the time in whole seconds,
 * the window length and the limit.
 */
struct window {
	double second, length, limit, count;
	struct text end;
	bool is_open;
};

/* The original script compares these times as strings. */
static bool is_ordered(struct text a, struct text b)
{
	int order = memcmp(a.data, b.data, min_u64(a.bytes, b.bytes));

	return order < 0 || (order == 0 && a.bytes <= b.bytes);
}

static bool window_read(struct call *c, struct window *w)
{
	struct text hash, start, count;

	if (!number_of(c, argument(c, 2), &w->second) ||
	    !number_of(c, argument(c, 3), &w->length) || !number_of(c, argument(c, 4), &w->limit) ||
	    !call_value(c, 0, ITEM_HASH, &hash))
		return false;
	w->is_open = hashes_find(hash, text_of("start"), &start) &&
		     hashes_find(hash, text_of("end"), &w->end) &&
		     hashes_find(hash, text_of("count"), &count) &&
		     is_ordered(start, argument(c, 1)) && is_ordered(argument(c, 1), w->end);
	return !w->is_open || number_of(c, count, &w->count);
}

static void window_begin(struct call *c, const struct window *w)
{
	char end[NUMBER_BYTES];
	struct text pairs[] = { text_of("start"), argument(c, 2),
				text_of("end"),	  printed(w->second + w->length, 17, end),
				text_of("count"), text_of("1") };

	if (hashes_write(c, pairs, 3) < 0)
		return;
	item_expire(call_item(c, 0), item_in((int64_t)fmax(fmin(w->length * 2000, LUA_MAX), 0)));
	reply_array(c->reply, 3);
	reply_integer(c->reply, 1);
	reply_number(c, w->second + w->length);
	reply_number(c, w->limit - 1);
}

static void window_enter(struct call *c)
{
	struct window w = { 0 };
	char count[NUMBER_BYTES];

	if (!window_read(c, &w))
		return;
	if (!w.is_open) {
		window_begin(c, &w);
		return;
	}
	if (hashes_write(c, (struct text[]) { text_of("count"), printed(++w.count, 17, count) },
			 1) < 0)
		return;
	hashes_find(item_value(call_item(c, 0)), text_of("end"), &w.end);
	reply_array(c->reply, 3);
	if (w.count <= w.limit)
		reply_integer(c->reply, 1);
	else
		reply_null(c->reply);
	reply_bulk(c->reply, w.end);
	reply_number(c, w.limit - w.count);
}

static void window_peek(struct call *c)
{
	struct window w = { 0 };

	if (!window_read(c, &w))
		return;
	reply_array(c->reply, 2);
	if (w.is_open)
		reply_bulk(c->reply, w.end);
	else
		reply_integer(c->reply, 0);
	reply_number(c, w.is_open ? w.limit - w.count : w.second + w.length);
}

/* ---- leaky-bucket rate limiters: the key holds the time at which the bucket is empty ---- */

struct bucket {
	double burst, interval_s, cost;
	double now_s, empty_s;
	double available; /* number of requests that still fit */
};

static bool bucket_read(struct call *c, struct bucket *b)
{
	double rate = 0, period_s = 0;
	struct text value;

	b->empty_s = b->now_s = (double)(c->now_us - EPOCH_2017_S * 1000000LL) / 1e6;
	if (!number_of(c, argument(c, 1), &b->burst) || !number_of(c, argument(c, 2), &rate) ||
	    !number_of(c, argument(c, 3), &period_s) || !number_of(c, argument(c, 4), &b->cost) ||
	    !call_value(c, 0, ITEM_STRING, &value) ||
	    (item_exists(call_item(c, 0), true) && !number_of(c, value, &b->empty_s)))
		return false;
	if (rate <= 0 || period_s <= 0)
		return reply_error(c->reply, "ERR rate and period must be above 0");
	b->interval_s = period_s / rate;
	b->empty_s = fmax(b->empty_s, b->now_s);
	b->available = b->burst - (b->empty_s - b->now_s) / b->interval_s;
	return true;
}

/* Add b->cost to the bucket if at least `needed` is available, and reply. */
static void bucket_pour(struct call *c, struct bucket *b, double needed)
{
	bool allowed = b->available >= needed;
	char text[NUMBER_BYTES];

	b->empty_s += allowed ? b->cost * b->interval_s : 0;
	if (allowed && b->empty_s > b->now_s)
		item_copy(call_item(c, 0), ITEM_STRING, printed(b->empty_s, 17, text),
			  item_in((int64_t)fmin(1000 * ceil(b->empty_s - b->now_s), LUA_MAX)));
	reply_array(c->reply, 4);
	reply_number(c, allowed ? b->cost : 0);
	reply_number(c, allowed ? b->available - b->cost : 0);
	reply_bulk(c->reply,
		   printed(allowed ? -1 : (needed - b->available) * b->interval_s, 14, text));
	reply_bulk(c->reply, printed(b->empty_s - b->now_s, 14, text));
}

static void allow(struct call *c)
{
	struct bucket b = { 0 };

	if (bucket_read(c, &b))
		bucket_pour(c, &b, b.cost);
}

static void allow_at_most(struct call *c)
{
	struct bucket b = { 0 };

	if (!bucket_read(c, &b))
		return;
	b.cost = fmin(b.cost, b.available);
	bucket_pour(c, &b, 1);
}

/* ---- lookup by SHA1 ---- */

/* clang-format off */
static const struct script known[] = {
	{ "c3f8721cbb97f72bc19e972846bd7aaf91901658", "redis-py", release, 1, false },
	{ "a4e8783852e6b949f9ef3a97212805108459a890", "redis-py", extend, 3, false },
	{ "1cac51482acf5858da00f6d685d68f886cd6b6b2", "redis-py", renew, 2, false },
	{ "f4a7da3e5d8ea3b46642af08427151cae0190400", "django-redis", increment_present, 1, false },
	{ "4d15273b16b10c15e1d9202cbe93c959ab7d250b", "django-redis", increment, 1, false },
	{ "e5a322e2634ef59a516e8ea150cb085afafee684", "redlock 4", acquire, 2, true },
	{ "0f0f23b9048b36752b5be114f357ba083449f908", "redlock 4", release, 1, true },
	{ "ce46f80993d5dac20dd066eb301a4e37994bdbed", "redlock 4", renew, 2, true },
	{ "96da70f7716f27d278a5218544df37fd8b0a5e4c", "redlock 5", acquire, 2, true },
	{ "e4612211c9f8f51c257e26e056b0a654b3187242", "redlock 5", release, 1, true },
	{ "aed6f382e410db8ba7926d4e5e9aab410bf2a78a", "redlock 5", renew, 2, true },
	{ "7157921a7cc7cfba979acf6d63f073151df17d12", "redis-semaphore", release, 1, false },
	{ "594683e49a64ebaf975caf5f8079a1d097c438f1", "redis-semaphore", renew, 2, false },
	{ "895b92e1712734e1b464999be23953485475357b", "rate-limit-redis", hit_fixed, 1, false },
	{ "81dbecea94d2d10514719b20ed51faf711529d9d", "rate-limit-redis", hit_chosen, 2, false },
	{ "6aeb97ed6086dcdeafdc6fda3999a0d0e38ec96a", "rate-limit-redis", hits_so_far, 0, false },
	{ "a1de965f42e177aa339706bd580f049065eca79a", "rate-limiter-flexible", consume, 2, false },
	{ "a08c9c69b7c07ae2485190873b90d128a23e502d", "Laravel", add, 2, false },
	{ "647c65a442733a1aa440f99908d249d13b4d6c4a", "Laravel", release, 1, false },
	{ "d5f94f1848f0c54fff99d99dbc4d54184a157c02", "Laravel", renew_seconds, 2, false },
	{ "29cc07bd431ccbf64637e5dcb60484560fdfa2da", "Laravel", window_enter, 4, false },
	{ "1c5d436d6863e949247f4fa66fa1e32b7fa18da9", "Laravel", window_peek, 4, false },
	{ "00583931c4e4d483f6233879c133c71ed5393f9d", "redsync", release, 1, false },
	{ "e950836ed1e694540c503ef9972b8de518044d3b", "redsync", release_or_missing, 1, false },
	{ "d75bb8b5bd13532ddedd17762e772346e39b321e", "redsync", renew, 2, false },
	{ "b6b55c439e02c6f52ffb8be7ec8c0d0ac816ea79", "redsync", renew_or_acquire, 2, false },
	{ "f52a5b566060d79fd321d695df55bc918339c4aa", "redis_rate", allow, 4, false },
	{ "054143318f521948424aa25df61d7f7ba835a9d7", "redis_rate", allow_at_most, 4, false },
	{ "e9f69f2beb755be68b5e456ee2ce9aadfbc4ebf4", "delete if equal", release, 1, false },
	{ "cf0e94b2e9ffc7e04395cf88f7583fc309985910", "delete if equal", release, 1, false },
};
/* clang-format on */

const struct script *scripts_at(size_t index)
{
	return index < ARRAY_LEN(known) ? &known[index] : NULL;
}

static const struct script *by_sha(struct text sha)
{
	for (size_t i = 0; i < ARRAY_LEN(known); i++)
		if (text_is(sha, known[i].sha))
			return &known[i];
	return NULL;
}

/* Look up a script by its source. Returns NULL with an error reply if it is not supported. */
static const struct script *by_text(struct call *c, struct text lua)
{
	uint8_t digest[SHA_DIGEST_LENGTH], buf[SCRIPTS_SHA_BYTES];
	struct text sha = text_of_hex(SHA1(lua.data, lua.bytes, digest), sizeof(digest), buf);

	if (!by_sha(sha))
		reply_error(c->reply,
			    "ERR script %.*s is not supported: Cairn has no Lua interpreter and "
			    "implements only the scripts listed by cairn-redis --commands. Use "
			    "WATCH and MULTI, SET IFEQ or DELIFEQ",
			    TEXT_SHOWN(sha));
	return by_sha(sha);
}

uint32_t scripts_key_count(const struct text *argv, uint32_t argc)
{
	int64_t count;

	return text_integer(argv[2], &count) && count >= 0 && count <= argc - 3 ? (uint32_t)count
										: 0;
}

void scripts_eval(struct call *c)
{
	bool has_text = call_is(c, "eval");
	const struct script *s;
	int64_t count;

	if (!call_integer(c, 2, &count))
		return;
	if (count != c->key_count) {
		reply_error(c->reply, "ERR Number of keys can't be %s",
			    count < 0 ? "negative" : "greater than number of args");
		return;
	}
	s = has_text ? by_text(c, c->argv[1]) : by_sha(c->argv[1]);
	if (!s && !has_text)
		reply_error(c->reply, "NOSCRIPT No matching script. Please use EVAL.");
	else if (s && (count == 0 || (count > 1 && !s->many_keys) ||
		       c->argc <= argv_index(c, s->argument_count)))
		reply_error(c->reply, "ERR this %s script takes %s and %u arguments", s->library,
			    s->many_keys ? "keys" : "one key", s->argument_count);
	else if (s)
		s->run(c);
}

void scripts_load(struct call *c)
{
	const struct script *s = by_text(c, c->argv[2]);

	if (s)
		reply_string(c->reply, s->sha);
}

void scripts_exists(struct call *c)
{
	reply_array(c->reply, c->argc - 2);
	for (uint32_t i = 2; i < c->argc; i++)
		reply_integer(c->reply, by_sha(c->argv[i]) != NULL);
}
