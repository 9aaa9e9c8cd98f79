/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/redis/script/preloaded.h"

/* The files in preloaded/. */
extern const char acquire_lua[], release_lua[], renew_lua[], renew_or_acquire_lua[],
	release_or_missing_lua[], renew_seconds_lua[], extend_lua[], add_lua[], increment_lua[],
	increment_present_lua[], hit_fixed_lua[], hit_chosen_lua[], hits_so_far_lua[],
	consume_lua[], window_enter_lua[], window_peek_lua[], allow_lua[], allow_at_most_lua[];

/* clang-format off */
static const struct {
	const char *sha, *source;
} scripts[] = {
	/* redis-py */
	{ "c3f8721cbb97f72bc19e972846bd7aaf91901658", release_lua },
	{ "a4e8783852e6b949f9ef3a97212805108459a890", extend_lua },
	{ "1cac51482acf5858da00f6d685d68f886cd6b6b2", renew_lua },
	/* django-redis */
	{ "f4a7da3e5d8ea3b46642af08427151cae0190400", increment_present_lua },
	{ "4d15273b16b10c15e1d9202cbe93c959ab7d250b", increment_lua },
	/* redlock 4 */
	{ "e5a322e2634ef59a516e8ea150cb085afafee684", acquire_lua },
	{ "0f0f23b9048b36752b5be114f357ba083449f908", release_lua },
	{ "ce46f80993d5dac20dd066eb301a4e37994bdbed", renew_lua },
	/* redlock 5 */
	{ "96da70f7716f27d278a5218544df37fd8b0a5e4c", acquire_lua },
	{ "e4612211c9f8f51c257e26e056b0a654b3187242", release_lua },
	{ "aed6f382e410db8ba7926d4e5e9aab410bf2a78a", renew_lua },
	/* redis-semaphore */
	{ "7157921a7cc7cfba979acf6d63f073151df17d12", release_lua },
	{ "594683e49a64ebaf975caf5f8079a1d097c438f1", renew_lua },
	/* rate-limit-redis */
	{ "895b92e1712734e1b464999be23953485475357b", hit_fixed_lua },
	{ "81dbecea94d2d10514719b20ed51faf711529d9d", hit_chosen_lua },
	{ "6aeb97ed6086dcdeafdc6fda3999a0d0e38ec96a", hits_so_far_lua },
	/* rate-limiter-flexible */
	{ "a1de965f42e177aa339706bd580f049065eca79a", consume_lua },
	/* Laravel */
	{ "a08c9c69b7c07ae2485190873b90d128a23e502d", add_lua },
	{ "647c65a442733a1aa440f99908d249d13b4d6c4a", release_lua },
	{ "d5f94f1848f0c54fff99d99dbc4d54184a157c02", renew_seconds_lua },
	{ "29cc07bd431ccbf64637e5dcb60484560fdfa2da", window_enter_lua },
	{ "1c5d436d6863e949247f4fa66fa1e32b7fa18da9", window_peek_lua },
	/* redsync */
	{ "00583931c4e4d483f6233879c133c71ed5393f9d", release_lua },
	{ "e950836ed1e694540c503ef9972b8de518044d3b", release_or_missing_lua },
	{ "d75bb8b5bd13532ddedd17762e772346e39b321e", renew_lua },
	{ "b6b55c439e02c6f52ffb8be7ec8c0d0ac816ea79", renew_or_acquire_lua },
	/* redis_rate */
	{ "f52a5b566060d79fd321d695df55bc918339c4aa", allow_lua },
	{ "054143318f521948424aa25df61d7f7ba835a9d7", allow_at_most_lua },
	/* delete if equal */
	{ "e9f69f2beb755be68b5e456ee2ce9aadfbc4ebf4", release_lua },
	{ "cf0e94b2e9ffc7e04395cf88f7583fc309985910", release_lua },
};
/* clang-format on */

const char *preloaded_source(const struct script_sha *sha)
{
	for (size_t i = 0; i < ARRAY_LEN(scripts); i++)
		if (strcmp(sha->hex, scripts[i].sha) == 0)
			return scripts[i].source;
	return NULL;
}
