/* SPDX-License-Identifier: Apache-2.0 */
/*
 * cairn-example-txn: transfers money between two accounts. However many instances run, and whenever
 * one is killed, every snapshot of the accounts has the same total.
 *
 *   cairn-example-txn host:port,host:port,host:port [TRANSFERS]
 */
#include <stdio.h>
#include <stdlib.h>

#ifdef CAIRN_IN_TREE
#include "dataplane/client/include/cairn.h"
#else
#include <cairn.h>
#endif

static void check(const char *what, enum cairn_status status)
{
	if (status == CAIRN_OK)
		return;
	fprintf(stderr, "cairn-example-txn: %s: %s\n", what, cairn_status_name(status));
	exit(EXIT_FAILURE);
}

/* Creates both accounts, unless another instance has. An absent key has version {0,0,0}. */
static void create_accounts(struct cairn *c, const struct cairn_bytes account[2])
{
	const struct cairn_compare absent = { .key = account[0], .target = CAIRN_TARGET_VERSION };
	const struct cairn_txn_op ops[] = {
		{ .kind = CAIRN_TXN_PUT, .key = account[0], .value = cairn_text("100") },
		{ .kind = CAIRN_TXN_PUT, .key = account[1], .value = cairn_text("0") },
	};
	const struct cairn_txn_request request = {
		.compares = &absent, .compare_count = 1, .then_ops = ops, .then_count = 2
	};
	struct cairn_txn_result result;

	check("create", cairn_txn(c, &request, &result));
	cairn_txn_result_free(&result);
}

/* Returns 0 if the balance was too low. */
static int transfer(struct cairn *c, struct cairn_bytes from, struct cairn_bytes to, int64_t amount)
{
	const struct cairn_compare covered = { .key = from,
					       .target = CAIRN_TARGET_NUMBER,
					       .relation = CAIRN_GREATER_EQUAL,
					       .number = amount };
	const struct cairn_txn_op ops[] = {
		{ .kind = CAIRN_TXN_INCR, .key = from, .delta = -amount },
		{ .kind = CAIRN_TXN_INCR, .key = to, .delta = amount },
	};
	const struct cairn_txn_request request = {
		.compares = &covered, .compare_count = 1, .then_ops = ops, .then_count = 2
	};
	struct cairn_txn_result result;

	check("transfer", cairn_txn(c, &request, &result));
	cairn_txn_result_free(&result);
	return result.succeeded;
}

static void print_balances(struct cairn *c, const struct cairn_bytes account[2])
{
	struct cairn_txn_result result;
	long balance[2];

	check("snapshot", cairn_get_many(c, account, 2, &result));
	for (int i = 0; i < 2; i++) {
		check("account", result.items[i].status);
		balance[i] = strtol(result.items[i].value.data, NULL, 10);
	}
	printf("%ld + %ld = %ld\n", balance[0], balance[1], balance[0] + balance[1]);
	cairn_txn_result_free(&result);
}

int main(int argc, char **argv)
{
	const struct cairn_bytes account[2] = { cairn_text("example/checking"),
						cairn_text("example/savings") };
	char error[CAIRN_ERROR_BYTES];
	struct cairn_options options = { .endpoints = argc > 1 ? argv[1] : NULL, .error = error };
	struct cairn *c;
	int from = 0;

	if (argc < 2 || argc > 3) {
		fprintf(stderr, "usage: cairn-example-txn host:port,host:port,... [TRANSFERS]\n");
		return 2;
	}
	if (cairn_connect(&options, &c) < 0) {
		fprintf(stderr, "cairn-example-txn: %s\n", error);
		return 2;
	}
	create_accounts(c, account);
	for (long left = argc == 3 ? strtol(argv[2], NULL, 10) : 10; left > 0; left--) {
		if (!transfer(c, account[from], account[1 - from], 30))
			from = 1 - from;
		print_balances(c, account);
	}
	cairn_close(c);
	return EXIT_SUCCESS;
}
