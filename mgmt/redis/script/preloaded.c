/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/script/preloaded.h"

/* clang-format off */

/* ---- locks: ARGV[1] is the owner's token ---- */

#define REQUIRE_OWNER \
	"for i = 1, #KEYS do\n" \
	"  if redis.call('get', KEYS[i]) ~= ARGV[1] then return 0 end\n" \
	"end\n"

#define RELEASE \
	"local owned = {}\n" \
	"for i = 1, #KEYS do\n" \
	"  if redis.call('get', KEYS[i]) == ARGV[1] then owned[#owned + 1] = KEYS[i] end\n" \
	"end\n" \
	"return #owned > 0 and redis.call('del', unpack(owned)) or 0\n"

#define RENEW \
	REQUIRE_OWNER \
	"for i = 1, #KEYS do redis.call('pexpire', KEYS[i], ARGV[2]) end\n" \
	"return #KEYS\n"

#define ACQUIRE_IF_FREE \
	"if redis.call('exists', unpack(KEYS)) == 0 then\n" \
	"  for i = 1, #KEYS do redis.call('psetex', KEYS[i], ARGV[2], ARGV[1]) end\n" \
	"  return #KEYS\n" \
	"end\n"

static const char acquire[] = ACQUIRE_IF_FREE "return 0\n";

static const char release[] = RELEASE;

static const char renew[] = RENEW;

static const char renew_or_acquire[] = ACQUIRE_IF_FREE RENEW;

static const char release_or_missing[] =
	"if not redis.call('get', KEYS[1]) then return -1 end\n"
	RELEASE;

static const char renew_seconds[] =
	REQUIRE_OWNER
	"if ARGV[2] + 0 <= 0 then redis.call('persist', KEYS[1])\n"
	"else redis.call('expire', KEYS[1], ARGV[2]) end\n"
	"return 1\n";

static const char extend[] =
	REQUIRE_OWNER
	"local left, adds = redis.call('pttl', KEYS[1]), ARGV[3] == '0'\n"
	"return left < 0 and 0 or\n"
	"  redis.call('pexpire', KEYS[1], adds and ARGV[2] + left or ARGV[2])\n";

/* ---- caches ---- */

static const char add[] = "return redis.call('set', KEYS[1], ARGV[1], 'nx', 'ex', ARGV[2])\n";

static const char increment[] = "return redis.call('incrby', KEYS[1], ARGV[1])\n";

static const char increment_present[] =
	"return redis.call('get', KEYS[1]) and redis.call('incrby', KEYS[1], ARGV[1])\n";

/* ---- fixed-window rate limiters ---- */

#define HIT \
	"if redis.call('pttl', KEYS[1]) <= 0 then redis.call('psetex', KEYS[1], window, 0) end\n" \
	"local hits = redis.call('incr', KEYS[1])\n" \
	"if restarts then redis.call('pexpire', KEYS[1], window) end\n" \
	"return {hits, redis.call('pttl', KEYS[1])}\n"

static const char hit_fixed[] = "local window, restarts = ARGV[1], false\n" HIT;

static const char hit_chosen[] = "local window, restarts = ARGV[2], ARGV[1] == '1'\n" HIT;

static const char hits_so_far[] =
	"return {redis.call('get', KEYS[1]), redis.call('pttl', KEYS[1])}\n";

static const char consume[] =
	"redis.call('set', KEYS[1], 0, 'nx', 'ex', ARGV[2])\n"
	"local sum = redis.call('incrby', KEYS[1], ARGV[1])\n"
	"redis.call('expire', KEYS[1], ARGV[2], 'nx')\n"
	"return {sum, redis.call('pttl', KEYS[1])}\n";

/* Laravel stores a window in a hash and compares its times as strings. */
#define READ_WINDOW \
	"local now, second, length, limit = unpack(ARGV)\n" \
	"local from, to, count = unpack(redis.call('hmget', KEYS[1], 'start', 'end', 'count'))\n" \
	"local is_open = from and to and count and from <= now and now <= to\n"

static const char window_enter[] =
	READ_WINDOW
	"if is_open then\n"
	"  count = redis.call('hincrby', KEYS[1], 'count', 1)\n"
	"  return {limit - count >= 0, to, limit - count}\n"
	"end\n"
	"redis.call('hset', KEYS[1], 'start', second, 'end', second + length, 'count', 1)\n"
	"redis.call('pexpire', KEYS[1], math.floor(length * 2000))\n"
	"return {1, second + length, limit - 1}\n";

static const char window_peek[] =
	READ_WINDOW
	"return is_open and {to, limit - count} or {0, second + length}\n";

/* ---- leaky buckets: the key holds the time when the bucket empties, in seconds since 2017 ---- */

#define READ_BUCKET \
	"local burst, interval, cost = ARGV[1], ARGV[3] / ARGV[2], ARGV[4] + 0\n" \
	"if not (interval > 0 and interval < math.huge) then\n" \
	"  return {err = 'ERR rate and period must be above 0'}\n" \
	"end\n" \
	"local time = redis.call('time')\n" \
	"local now = time[1] - 1483228800 + time[2] / 1e6\n" \
	"local empty = math.max(redis.call('get', KEYS[1]) or now, now)\n" \
	"local available = burst - (empty - now) / interval\n"

#define FILL_BUCKET \
	"if available < needed then\n" \
	"  return {0, 0, tostring((needed - available) * interval), tostring(empty - now)}\n" \
	"end\n" \
	"empty = empty + cost * interval\n" \
	"if empty > now then redis.call('setex', KEYS[1], math.ceil(empty - now), empty) end\n" \
	"return {cost, available - cost, '-1', tostring(empty - now)}\n"

static const char allow[] = READ_BUCKET "local needed = cost\n" FILL_BUCKET;

static const char allow_at_most[] =
	READ_BUCKET
	"local needed, cost = 1, math.min(cost, available)\n"
	FILL_BUCKET;

static const struct {
	const char *sha, *source;
} scripts[] = {
	/* redis-py */
	{ "c3f8721cbb97f72bc19e972846bd7aaf91901658", release },
	{ "a4e8783852e6b949f9ef3a97212805108459a890", extend },
	{ "1cac51482acf5858da00f6d685d68f886cd6b6b2", renew },
	/* django-redis */
	{ "f4a7da3e5d8ea3b46642af08427151cae0190400", increment_present },
	{ "4d15273b16b10c15e1d9202cbe93c959ab7d250b", increment },
	/* redlock 4 */
	{ "e5a322e2634ef59a516e8ea150cb085afafee684", acquire },
	{ "0f0f23b9048b36752b5be114f357ba083449f908", release },
	{ "ce46f80993d5dac20dd066eb301a4e37994bdbed", renew },
	/* redlock 5 */
	{ "96da70f7716f27d278a5218544df37fd8b0a5e4c", acquire },
	{ "e4612211c9f8f51c257e26e056b0a654b3187242", release },
	{ "aed6f382e410db8ba7926d4e5e9aab410bf2a78a", renew },
	/* redis-semaphore */
	{ "7157921a7cc7cfba979acf6d63f073151df17d12", release },
	{ "594683e49a64ebaf975caf5f8079a1d097c438f1", renew },
	/* rate-limit-redis */
	{ "895b92e1712734e1b464999be23953485475357b", hit_fixed },
	{ "81dbecea94d2d10514719b20ed51faf711529d9d", hit_chosen },
	{ "6aeb97ed6086dcdeafdc6fda3999a0d0e38ec96a", hits_so_far },
	/* rate-limiter-flexible */
	{ "a1de965f42e177aa339706bd580f049065eca79a", consume },
	/* Laravel */
	{ "a08c9c69b7c07ae2485190873b90d128a23e502d", add },
	{ "647c65a442733a1aa440f99908d249d13b4d6c4a", release },
	{ "d5f94f1848f0c54fff99d99dbc4d54184a157c02", renew_seconds },
	{ "29cc07bd431ccbf64637e5dcb60484560fdfa2da", window_enter },
	{ "1c5d436d6863e949247f4fa66fa1e32b7fa18da9", window_peek },
	/* redsync */
	{ "00583931c4e4d483f6233879c133c71ed5393f9d", release },
	{ "e950836ed1e694540c503ef9972b8de518044d3b", release_or_missing },
	{ "d75bb8b5bd13532ddedd17762e772346e39b321e", renew },
	{ "b6b55c439e02c6f52ffb8be7ec8c0d0ac816ea79", renew_or_acquire },
	/* redis_rate */
	{ "f52a5b566060d79fd321d695df55bc918339c4aa", allow },
	{ "054143318f521948424aa25df61d7f7ba835a9d7", allow_at_most },
	/* delete if equal */
	{ "e9f69f2beb755be68b5e456ee2ce9aadfbc4ebf4", release },
	{ "cf0e94b2e9ffc7e04395cf88f7583fc309985910", release },
};
/* clang-format on */

const char *preloaded_source(const struct script_sha *sha)
{
	for (size_t i = 0; i < ARRAY_LEN(scripts); i++)
		if (strcmp(sha->hex, scripts[i].sha) == 0)
			return scripts[i].source;
	return NULL;
}
