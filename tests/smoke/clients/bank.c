/* SPDX-License-Identifier: Apache-2.0 */
/*
 * bank ENDPOINTS ACCOUNTS SEED: transfers money between the keys bank/N until it is killed. An
 * account that becomes empty is deleted.
 */
#include <stdio.h>
#include <stdlib.h>

#include "dataplane/client/include/cairn.h"
#include "tests/sim/rng.h"

static struct rng rng;

static void transfer(struct cairn *c, struct cairn_bytes from, struct cairn_bytes to)
{
	struct cairn_compare unchanged = { .key = from, .target = CAIRN_TARGET_VERSION };
	struct cairn_txn_op ops[2] = { { .kind = CAIRN_TXN_DEL, .key = from },
				       { .kind = CAIRN_TXN_INCR, .key = to } };
	struct cairn_txn_result result;
	struct cairn_result balance;

	if (cairn_get(c, from, &balance) != CAIRN_OK)
		return;
	balance.value[balance.value_bytes] = '\0';
	unchanged.version = balance.version;
	ops[1].delta = strtol((const char *)balance.value, NULL, 10);
	if (ops[1].delta > 1 && rng_below(&rng, 4) != 0) {
		ops[1].delta /= 2;
		ops[0].kind = CAIRN_TXN_INCR;
		ops[0].delta = -ops[1].delta;
	}
	cairn_txn(c, &(struct cairn_txn_request) { &unchanged, 1, ops, .then_count = 2 }, &result);
	cairn_txn_result_free(&result);
}

int main(int argc, char **argv)
{
	char name[2][32];
	struct cairn *c;

	if (argc != 4 || cairn_connect(&(struct cairn_options) { .endpoints = argv[1] }, &c) != 0)
		return 2;
	rng = rng_make(strtoul(argv[3], NULL, 10), 0);
	for (;;) {
		for (int i = 0; i < 2; i++)
			snprintf(name[i], sizeof(name[i]), "bank/%ld",
				 (long)rng_below(&rng, strtoul(argv[2], NULL, 10)));
		transfer(c, cairn_text(name[0]), cairn_text(name[1]));
	}
}
