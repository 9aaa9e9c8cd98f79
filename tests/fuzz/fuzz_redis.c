/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fuzz_redis.c: any bytes from a client of Redis. The parser finds the same commands in them
 * whether they come at once or one by one. A gateway does them, replies in RESP, and is left with
 * nothing.
 */
#include <stdlib.h>

#include "tests/fuzz/fuzz.h"
#include "tests/unit/redis/redis_rig.h"

#define QUERY_BYTES 4096u

static void check_words(const struct query *q, const uint8_t *input)
{
	uint8_t *buf = malloc(q->bytes);
	struct text *word = malloc((q->count + 1) * sizeof(*word));

	must(buf && word);
	query_split(q, input, buf, word);
	for (uint32_t i = 0; i < q->count; i++)
		must(word[i].data >= buf && word[i].data + word[i].bytes <= buf + q->bytes);
	free(word);
	free(buf);
}

static void parse(struct text rest)
{
	char error[QUERY_ERROR_BYTES];

	for (;;) {
		struct query whole = { 0 }, slow = { 0 };
		enum query_verdict verdict = query_scan(&whole, rest, QUERY_BYTES, error),
				   other = QUERY_MORE;

		for (size_t bytes = 1; bytes <= rest.bytes && other == QUERY_MORE; bytes++)
			other = query_scan(&slow, (struct text) { rest.data, bytes }, QUERY_BYTES,
					   error);
		must(verdict == other);
		if (verdict != QUERY_COMPLETE)
			return;
		must(whole.bytes == slow.bytes && whole.count == slow.count);
		must(whole.bytes > 0 && whole.bytes <= rest.bytes);
		check_words(&whole, rest.data);
		fuzz_accepted++;
		rest = text_from(rest, whole.bytes);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
	struct rig_client client;

	if (bytes == 0)
		return 0;
	parse((struct text) { data, bytes });

	struct rig *rig = rig_new(bytes);

	rig->unknown_percent = rig->refused_percent = bytes % 4 == 0 ? 10 : 0;
	rig_open(&client, rig, 0, CONNECTION_TRUSTED);
	rig_send(&client, (struct text) { data, bytes });
	if (bytes % 16 != 1) { /* else it hangs up at once */
		rig_send(&client, text_of(""));
		while (rig_await(&client).bytes > 0)
			continue;
		must(client.taken == client.heard.bytes);
	}
	rig_close(&client);
	rig_free(rig);
	return 0;
}
