/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Treats the input as a key file, a credential file, a datagram for a node, and the contents of an
 * authentic frame. Accepted files must survive a round trip, and no datagram may grow.
 */
#include <stdlib.h>

#include "dataplane/auth/access.h"
#include "dataplane/auth/guard.h"
#include "replication/core/expiry/lease_record.h"
#include "tests/fuzz/fuzz.h"

static void parse_files(const char *text, size_t bytes)
{
	static char formatted[KEYRING_TEXT_BYTES];
	static struct keyring first, second;
	struct credential a, b;
	uint32_t line;

	if (!keyring_parse(text, bytes, &first, &line)) {
		fuzz_accepted++;
		must(!keyring_parse(formatted, keyring_format(&first, formatted), &second, &line));
		must(first.fingerprint == second.fingerprint);
	}
	if (!credential_parse(text, bytes, &a, &line)) {
		fuzz_accepted++;
		must(!credential_parse(formatted, credential_format(&a, formatted), &b, &line));
		must(memcmp(&a, &b, sizeof(a)) == 0);
	}
}

static struct guard *the_guard(void)
{
	static const uint8_t seed[CRYPTO_SECRET_BYTES];
	static struct guard_stats stats;
	static struct guard *g;
	struct guard_config config = { crypto_portable(), seed, &stats, .shard_count = 1,
				       .worker_count = 1 };
	struct keyring *keys;

	if (g)
		return g;
	g = guard_init(malloc(guard_size(&config)), &config);
	keys = guard_next_keys(g);
	keys->nodes_required = true;
	keys->node.credential.secret_count = 1;
	keyring_finish(keys);
	guard_switch_keys(g);
	return g;
}

/* Uses an exact copy, so that a sanitizer sees any access beyond the datagram. */
static enum guard_verdict receive(struct guard *g, uint8_t *frame, uint32_t bytes)
{
	struct frame_info info = { .payload = malloc(max_u32(bytes, 1)), .payload_bytes = bytes };
	enum guard_verdict verdict;

	memcpy(info.payload, frame, bytes);
	verdict = guard_receive(g, 0, &info);
	must(info.payload_bytes <= bytes);
	memcpy(frame, info.payload, bytes);
	free(info.payload);
	return verdict;
}

/* A client without rules may send nothing that names a key, except to end its own leases. */
static void check_requests(const struct keyring *keys, const uint8_t *frame, uint32_t bytes)
{
	static const struct keyring_identity nobody = { .credential.principal = 1 };
	uint32_t at = WIRE_HEADER_BYTES;
	struct wire_message m;

	while (at < bytes && wire_message_decode(frame, bytes, WIRE_REQUEST, &at, &m) == WIRE_OK)
		must(!access_allows(keys, &nobody, &m) || !wire_is_operation(m.type) ||
		     lease_record_of(m.key, m.key_bytes) != LEASE_RECORD_NONE);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
	uint32_t length = (uint32_t)min_u64(bytes, FRAME_PAYLOAD_MAX - FRAME_TAG_BYTES);
	struct guard *g = the_guard();
	uint8_t frame[FRAME_PAYLOAD_MAX];

	parse_files((const char *)data, bytes);
	must(receive(g, memcpy(frame, data, length), length) != GUARD_OPENED);
	if (length < WIRE_HEADER_BYTES)
		return 0;
	check_requests(g->keys, data, length);
	wire_seal(memcpy(frame, data, length), length);
	must(receive(g, frame, length) != GUARD_OPENED);
	/* The guard opens a channel to itself. */
	must(receive(g, frame, guard_offer(g, 0, 0, frame, 0)) == GUARD_RESPOND);
	must(receive(g, frame, sizeof(struct handshake)) == GUARD_DROP);
	length = channel_seal(guard_outbound(g, 0, 0), &g->cache, memcpy(frame, data, length),
			      length, data[length - 1]);
	fuzz_accepted += receive(g, frame, length) == GUARD_OPENED;
	return 0;
}
