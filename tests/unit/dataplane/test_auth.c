/* SPDX-License-Identifier: Apache-2.0 */
/* The primitives, channels, key files and permission rules, without a worker. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "dataplane/auth/access.h"
#include "dataplane/auth/guard.h"
#include "replication/core/crc.h"
#include "replication/core/edit.h"
#include "replication/core/hidden.h"
#include "replication/core/transfer/splice.h"
#include "replication/core/txn/lock.h"
#include "replication/core/wire/squeeze.h"

#define SECRET "secret 000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f\n"
#define CLIENTS                                      \
	"client shop 7\n" SECRET                     \
	"read \"r/\"\nwrite \"w/\"\nwrite \"r/w\"\n" \
	"client all 8\n" SECRET                      \
	"read \"\"\nwrite \"\"\nwrite \".redis/3/\"\nread \"\\x00\\x22 #\"\n"

static struct keyring keys;
static struct channel_cache caches[2];

static const char *parse(const char *text)
{
	uint32_t line;

	return keyring_parse(text, strlen(text), &keys, &line);
}

static int setup(void **state)
{
	static uint8_t memory[2][8192];
	const struct cipher *ciphers[] = { crypto_portable(), crypto_fastest() };

	(void)state;
	for (uint32_t i = 0; i < 2; i++) {
		assert_true(channel_cache_size(ciphers[i], 1) <= sizeof(memory[i]));
		channel_cache_init(&caches[i], ciphers[i], 1, memory[i]);
	}
	assert_null(parse(SECRET CLIENTS "end\n"));
	return 0;
}

/* Test case 2 of the GCM specification: the key, nonce and plaintext are all zeros. */
static void known_answer(void **state)
{
	static _Alignas(64) uint8_t expanded[8192];

	(void)state;
	for (uint32_t i = 0; i < 2; i++) {
		uint8_t data[16 + CRYPTO_NONCE_BYTES] = { 0 }, tag[CRYPTO_TAG_BYTES];

		caches[i].cipher->expand(expanded, data);
		caches[i].cipher->encrypt(expanded, data, 0, 16, tag);
		assert_memory_equal(
			data, "\x03\x88\xda\xce\x60\xb6\xa3\x92\xf3\x28\xc2\xb9\x71\xb2\xfe\x78",
			16);
		assert_memory_equal(
			tag, "\xab\x6e\x47\xd4\x2c\xec\x13\xbd\xf5\x3a\x67\xb2\x12\x57\xbd\xdf",
			16);
	}
}

static struct handshake shake_hands(struct initiator *in, struct channel *responder)
{
	struct crypto_generator generator = { 0 };
	struct handshake h = { 0 };

	*in = (struct initiator) { 0 };
	initiator_offer(in, &keys.node.credential, &generator, &h);
	assert_int_equal(handshake_verify(&h, &keys.node.credential), 0);
	assert_int_equal(handshake_verify(&h, &keys.local.credential), -1);
	assert_int_equal(initiator_receive(in, &keys.node.credential, &h), -1); /* reflected */
	h.channel = 0x10001;
	handshake_accept(&h, keys.node.credential.secret[0], &generator, responder);
	assert_int_equal(initiator_receive(in, &keys.node.credential, &h), 0);
	return h;
}

static void copies_of_a_rejection_count_once(void **state)
{
	struct crypto_generator generator = { 0 };
	struct initiator in = { 0 };
	struct handshake h = { 0 }, reject = { 0 };

	(void)state;
	for (uint32_t rejected = 1; rejected <= 2; rejected++) {
		initiator_offer(&in, &keys.node.credential, &generator, &reject);
		reject.kind = HANDSHAKE_REJECT;
		for (uint32_t i = 0; i < 6; i++) {
			assert_int_equal(initiator_receive(&in, &keys.node.credential, &reject),
					 -1);
			if (i % 2 == 1)
				initiator_offer(&in, &keys.node.credential, &generator, &h);
		}
		assert_int_equal(in.rejects, rejected);
	}
}

/* The pinned checksum makes every architecture and release produce the same frames. */
static void libraries_interoperate(void **state)
{
	uint8_t plain[1472], frame[sizeof(plain)];
	struct channel responder;
	struct initiator in;
	struct handshake accept = shake_hands(&in, &responder);
	uint32_t crc = crc32c(frame, handshake_encode(&accept, frame));

	(void)state;
	for (uint32_t i = 0; i < sizeof(plain); i++)
		plain[i] = (uint8_t)i;
	for (uint32_t bytes = WIRE_HEADER_BYTES; bytes <= sizeof(plain) - FRAME_TAG_BYTES;
	     bytes++) {
		for (uint8_t i = 0; i < 4; i++) {
			uint32_t sealed = channel_seal(&in.channel, &caches[i % 2],
						       memcpy(frame, plain, bytes), bytes,
						       i & CHANNEL_ENCRYPTED);

			crc = crc32c_update(crc, frame, sealed);
			assert_int_equal(
				channel_open(&responder, &caches[1 - i % 2], frame, sealed),
				CHANNEL_OK);
			assert_int_equal(memcmp(frame, plain, bytes), 0);
		}
	}
	assert_int_equal(crc, 0xe15996cf);
}

static void every_bit_is_covered(void **state)
{
	uint8_t copy[80 + FRAME_TAG_BYTES];
	struct channel responder;
	struct initiator in;

	(void)state;
	shake_hands(&in, &responder);
	for (uint8_t flags = 0; flags <= CHANNEL_ENCRYPTED; flags += CHANNEL_ENCRYPTED) {
		uint8_t frame[sizeof(copy)] = { 0 };
		uint32_t bytes = channel_seal(&in.channel, caches, frame, 80, flags);

		for (uint32_t bit = 0; bit < 8 * bytes; bit++) {
			memcpy(copy, frame, bytes);
			copy[bit / 8] ^= (uint8_t)(1u << bit % 8);
			assert_int_equal(channel_open(&responder, caches, copy, bytes),
					 CHANNEL_FORGED);
		}
		assert_int_equal(
			channel_open(&in.channel, caches, memcpy(copy, frame, bytes), bytes),
			CHANNEL_FORGED);
		assert_int_equal(channel_open(&responder, caches, frame, bytes), CHANNEL_OK);
	}
}

static void compressed_checksum_is_encrypted(void **state)
{
	uint8_t frame[CHANNEL_FRAME_MIN] = { [WIRE_KIND_AT] = SQUEEZE_PEER };
	struct channel responder;
	struct initiator in;

	(void)state;
	shake_hands(&in, &responder);
	channel_seal(&in.channel, caches, frame, WIRE_HEADER_BYTES, CHANNEL_ENCRYPTED);
	assert_int_not_equal(load_u32(frame + 4), 0);
	assert_int_equal(channel_open(&responder, &caches[1], frame, sizeof(frame)), CHANNEL_OK);
	assert_int_equal(load_u32(frame + 4), 0);
}

static void window_matches_a_model(void **state)
{
	static bool seen[1 << 20];
	struct channel responder;
	struct initiator in;
	uint64_t newest = 0;

	(void)state;
	shake_hands(&in, &responder);
	for (uint32_t i = 0; i < 20000; i++) {
		uint8_t frame[CHANNEL_FRAME_MIN] = { 0 };
		uint32_t draw = crc32c_u64(1, i * 0x9e3779b97f4a7c15ull);
		uint64_t counter = i % 200 == 0 ? newest + 1 + draw % 700
						: newest - min_u64(draw % 600, newest - 1);
		bool fresh = !seen[counter] && counter + CHANNEL_WINDOW > newest;

		in.channel.sent = counter - 1;
		channel_seal(&in.channel, caches, frame, WIRE_HEADER_BYTES, 0);
		assert_int_equal(channel_open(&responder, caches, frame, sizeof(frame)),
				 fresh ? CHANNEL_OK : CHANNEL_REPLAYED);
		seen[counter] = true;
		newest = max_u64(newest, counter);
	}
}

static void keys_wear_out_and_never_restart(void **state)
{
	struct channel responder;
	struct initiator in;
	struct handshake accept = shake_hands(&in, &responder);

	(void)state;
	assert_false(initiator_due(&in, 0));
	in.channel.sent = CHANNEL_RENEW_FRAMES;
	assert_int_equal(initiator_receive(&in, &keys.node.credential, &accept), -1);
	assert_true(initiator_due(&in, 0) && channel_can_send(&in.channel));
	in.channel.sent = CHANNEL_FRAMES_MAX;
	assert_false(channel_can_send(&in.channel));
}

static enum guard_verdict send_sealed(struct guard *g, struct initiator *in, enum wire_kind kind,
				      uint32_t ip)
{
	uint8_t frame[CHANNEL_FRAME_MIN];
	struct frame_info info = { .source.ip = ip, .payload = frame };

	wire_header_encode(frame, &(struct wire_header) { .kind = kind });
	info.payload_bytes = channel_seal(&in->channel, caches, frame, WIRE_HEADER_BYTES, 0);
	return guard_receive(g, 0, &info);
}

/* Every call sends the same OFFER. */
static struct initiator connect_to(struct guard *g)
{
	uint8_t frame[sizeof(struct handshake)];
	struct frame_info info = { .payload = frame };
	struct crypto_generator generator = { 0 };
	struct initiator in = { 0 };
	struct handshake h = { 0 };

	initiator_offer(&in, &keys.local.credential, &generator, &h);
	info.payload_bytes = handshake_encode(&h, frame);
	assert_int_equal(guard_receive(g, 0, &info), GUARD_RESPOND);
	assert_true(handshake_decode(frame, info.payload_bytes, &h));
	assert_int_equal(initiator_receive(&in, &keys.local.credential, &h), 0);
	return in;
}

static void inbound_channels(void **state)
{
	struct guard_stats stats = { 0 };
	struct guard_config config = { crypto_portable(), keys.rules,	    &stats,
				       .sessions = 4,	  .shard_count = 1, .worker_count = 1 };
	struct guard *g = guard_init(malloc(guard_size(&config)), &config);
	struct initiator first, next;

	(void)state;
	*guard_next_keys(g) = keys;
	guard_switch_keys(g);
	first = connect_to(g);
	assert_int_equal(send_sealed(g, &first, WIRE_REQUEST, 0), GUARD_OPENED);
	/* A client can neither pose as a node nor direct replies to another address. */
	assert_int_equal(send_sealed(g, &first, WIRE_PEER, 0), GUARD_DROP);
	assert_int_equal(send_sealed(g, &first, WIRE_REQUEST, 1), GUARD_RESPOND);
	/* Replayed OFFERs yield new keys and evict no confirmed channel. */
	for (uint32_t i = 0; i < 3 * g->inbound_max; i++) {
		next = connect_to(g);
		assert_memory_not_equal(next.channel.key, first.channel.key, CRYPTO_KEY_BYTES);
	}
	assert_int_equal(send_sealed(g, &first, WIRE_REQUEST, 0), GUARD_OPENED);
	/* Real clients do evict an idle one. */
	for (uint32_t i = 0; i < 3 * g->inbound_max; i++) {
		next = connect_to(g);
		assert_int_equal(send_sealed(g, &next, WIRE_REQUEST, 0), GUARD_OPENED);
	}
	assert_int_equal(send_sealed(g, &first, WIRE_REQUEST, 0), GUARD_RESPOND);
	free(g);
}

/* `list` holds two keys of three bytes, each after its length. */
static bool allows_multi_get(const char *list)
{
	struct wire_message m = { WIRE_GET_MANY,
				  0,
				  3,
				  10,
				  .key = (const uint8_t *)"r/x",
				  .value = (const uint8_t *)list };

	return access_allows(&keys, keyring_find(&keys, 7), &m);
}

static bool allows_inverse_scan(uint16_t principal)
{
	struct wire_message m = { WIRE_SCAN, WIRE_EXCEPT, 2, .key = (const uint8_t *)"r/" };

	return access_allows(&keys, keyring_find(&keys, principal), &m);
}

static bool allows_piece(uint16_t principal, uint64_t id)
{
	struct wire_message m = { WIRE_PIECE, .id = id, .key = (const uint8_t *)"" };

	return access_allows(&keys, keyring_find(&keys, principal), &m);
}

static bool allows(uint16_t principal, enum wire_type type, const char *key, struct edit edit)
{
	uint8_t value[EDIT_HEAD_BYTES];
	struct wire_message m = { .type = type,
				  .key = (const uint8_t *)key,
				  .key_bytes = (uint16_t)strlen(key),
				  .value = value,
				  .value_bytes = sizeof(value) };

	edit_encode(value, &edit);
	return access_allows(&keys, keyring_find(&keys, principal), &m);
}

static void permissions(void **state)
{
	static const struct {
		enum wire_type type;
		bool reads, writes;
		uint8_t guard, change;
	} cases[] = {
		{ WIRE_GET, true, false, 0, 0 },
		{ WIRE_SCAN, true, false, 0, 0 },
		{ WIRE_CHANGES, true, false, 0, 0 },
		{ WIRE_PUT, false, true, 0, 0 },
		{ WIRE_DEL, false, true, 0, 0 },
		{ WIRE_CAS, false, true, 0, 0 },
		{ WIRE_DELV, false, true, 0, 0 },
		{ WIRE_INCR, true, true, 0, 0 },
		{ WIRE_CASV, true, true, 0, 0 },
		{ WIRE_EDIT, false, true, EDIT_IF_ABSENT, EDIT_PUT },
		{ WIRE_EDIT, true, true, EDIT_IF_ANY, EDIT_ADD },
		{ WIRE_EDIT, true, true, EDIT_IF_ANY, EDIT_SPLICE },
		{ WIRE_EDIT_DEL, true, true, EDIT_IF_VALUE, EDIT_DELETE },
	};
	const struct edit none = { 0 };

	(void)state;
	for (uint32_t i = 0; i < ARRAY_LEN(cases); i++) {
		struct edit edit = { .guard = cases[i].guard, .change = cases[i].change };

		assert_true(allows(7, cases[i].type, "r/w", edit));
		assert_int_equal(allows(7, cases[i].type, "r/x", edit), !cases[i].writes);
		assert_int_equal(allows(7, cases[i].type, "w/x", edit), !cases[i].reads);
		assert_false(allows(7, cases[i].type, "r", edit));
		assert_int_equal(allows(8, cases[i].type, ".redis/users", edit), !cases[i].writes);
		assert_true(allows(8, cases[i].type, ".redis/3/key", edit));
	}
	assert_false(allows(7, WIRE_SCAN, "", none));
	assert_true(!allows_inverse_scan(7) && allows_inverse_scan(8));
	assert_true(allows_piece(7, 0) && !allows_piece(7, SPLICE_PIECE_ID));
	assert_true(allows_piece(8, SPLICE_PIECE_ID));
	assert_true(allows_multi_get("\3\0r/x\3\0r/y"));
	assert_false(allows_multi_get("\3\0r/x\3\0w/y") || allows_multi_get("\3\0w/x\3\0r/y"));
	assert_false(allows(8, WIRE_EXPIRE, "key", none));
	assert_false(allows(8, WIRE_EDIT, "key", (struct edit) { .change = 15 }));
}

/* Client 7 has no rule for the lock's name, and client 9 has no rule at all. */
static void cleanup_needs_no_rule(void **state)
{
	static const char waiter[] = HIDDEN_LEASES "w00070000000000010000name",
			  timer[] = HIDDEN_LEASES "t0009000000000001",
			  list[] = HIDDEN_LEASES "l0009000000000000";
	const struct edit delete = { EDIT_IF_VERSION, .change = EDIT_DELETE },
			  put = { .change = EDIT_PUT }, touch = { 0 },
			  renew = { .timing = EDIT_IN };

	(void)state;
	assert_null(keyring_add_client(&keys, "none", 9));
	assert_true(allows(7, WIRE_EDIT_DEL, waiter, delete));
	assert_false(allows(9, WIRE_EDIT_DEL, waiter, delete));
	assert_false(allows(7, WIRE_EDIT_DEL, waiter,
			    (struct edit) { EDIT_IF_VALUE, .change = EDIT_DELETE }));
	assert_false(allows(7, WIRE_EDIT, waiter, put) || allows(7, WIRE_GET, waiter, touch));
	assert_true(allows(9, WIRE_EDIT_DEL, timer, delete));
	assert_false(allows(7, WIRE_EDIT_DEL, timer, delete) || allows(9, WIRE_EDIT, timer, renew));
	assert_true(allows(9, WIRE_EDIT, list, touch) && allows(9, WIRE_GET, list, touch));
	assert_false(allows(9, WIRE_EDIT, list, put) || allows(9, WIRE_EDIT, list, renew));
	assert_false(allows(9, WIRE_EDIT_DEL, list, delete));
}

static void transaction_permissions(void **state)
{
	struct edit edit = { .change = EDIT_LOCK_READ, .number = 7ll << LOCK_OWNER_SHIFT | 8 };
	uint8_t key[LOCK_RECORD_KEY_BYTES];
	struct wire_message read = {
		.type = WIRE_GET, .key = key, .key_bytes = sizeof(key), .ts.writer = WIRE_READ_HELD
	};

	(void)state;
	assert_true(allows(7, WIRE_EDIT, "r/x", edit));
	assert_false(allows(7, WIRE_EDIT, "w/x", edit));
	edit.change = EDIT_LOCK_WRITE;
	assert_false(allows(7, WIRE_EDIT, "r/x", edit));
	assert_true(allows(7, WIRE_EDIT, "w/x", edit));
	assert_false(allows(7, WIRE_UNLOCK, "r/x", edit));
	edit.guard = EDIT_IF_HOLDER;
	edit.change = EDIT_RELEASE;
	assert_true(allows(7, WIRE_EDIT_DEL, "r/x", edit));
	assert_false(allows(8, WIRE_EDIT_DEL, "r/x", edit));
	lock_record_key(key, (uint64_t)edit.number, LOCK_RECORD_MAIN);
	read.ts.version = UINT64_C(1) << WIRE_GRANT_BITS;
	assert_true(access_allows(&keys, keyring_find(&keys, 7), &read));
	/* Another client's record is not readable, but its outcome is public. */
	assert_false(access_allows(&keys, keyring_find(&keys, 8), &read));
	lock_record_key(key, UINT64_C(8) << LOCK_OWNER_SHIFT | 8, LOCK_RECORD_MAIN);
	assert_false(access_allows(&keys, keyring_find(&keys, 7), &read));
	read.ts.version = 0;
	assert_true(access_allows(&keys, keyring_find(&keys, 7), &read));
}

static void key_file_round_trips(void **state)
{
	static char text[KEYRING_TEXT_BYTES];
	uint64_t fingerprint = keys.fingerprint, digest = keys.client[1].rules_digest;
	size_t bytes = keyring_format(&keys, text);
	uint32_t line;

	(void)state;
	for (size_t cut = 0; cut < bytes - 1; cut++)
		assert_non_null(keyring_parse(text, cut, &keys, &line));
	assert_null(parse(text));
	assert_true(keys.fingerprint == fingerprint && keys.nodes_required &&
		    keys.clients_required);
	keyring_remove_client(&keys, keyring_named(&keys, "shop"));
	keyring_finish(&keys);
	assert_null(keyring_find(&keys, 7));
	assert_true(keys.fingerprint != fingerprint && keys.client[0].rules_digest == digest);
	assert_null(parse("\xef\xbb\xbf# comment\r\n\t encrypt \t yes \r\n" SECRET "end"));
	assert_true(keys.encrypt);
}

/* A partly removed client must not widen the access of the preceding client or of the nodes. */
static void key_file_with_disabled_client(void **state)
{
#define WEB SECRET "\nclient web 1\n" SECRET "read \"public/\"\n\n"
	static const char *const same[] = {
		WEB "#client admin 2\n" SECRET "read \"\"\nend\n",
		WEB " ## client admin 2 has left\n#" SECRET "write \"\"\nend\n",
		SECRET "# client admin 2\n" SECRET "client web 1\n" SECRET
		       "read \"public/\"\nend\n",
		SECRET "client web 1\n" SECRET "# client since 2024\nread \"public/\"\nend\n",
		"# client example 3\n" SECRET "client web 1\n" SECRET
		"# client of the shop\n\nread \"public/\"\nend\n",
	};
	uint64_t fingerprint;

	(void)state;
	assert_null(parse(WEB "end\n"));
	fingerprint = keys.fingerprint;
	for (size_t i = 0; i < ARRAY_LEN(same); i++) {
		assert_null(parse(same[i]));
		assert_true(keys.fingerprint == fingerprint);
	}
	assert_non_null(parse(WEB SECRET "read \"\"\nend\n"));
	assert_non_null(parse("#" SECRET "#client web 1\n" SECRET "end\n"));
	assert_null(parse(SECRET "client web 1\n" SECRET "read \"a\"\n" SECRET "end\n"));
#undef WEB
}

static void key_file_errors(void **state)
{
	static const char *const cases[][2] = {
		{ "end\n", "secret is missing" },
		{ "secret 00\n", "64 hexadecimal" },
		{ SECRET SECRET SECRET, "at most two" },
		{ SECRET "nodes optional\nend\n", "needs" },
		{ SECRET "encrypt on\n", "yes" },
		{ SECRET "read \"a\"\n", "must follow" },
		{ SECRET "client a 0\n", "between" },
		{ SECRET "client a 65535\n", "between" },
		{ SECRET "client a 1\nend\n", "no secret" },
		{ SECRET CLIENTS "client b 7\n", "unique" },
		{ SECRET CLIENTS "client shop 9\n", "already exists" },
		{ SECRET CLIENTS "read\n", "quotes" },
		{ SECRET CLIENTS "read \"a\" \"b\"\n", "quotes" },
		{ SECRET CLIENTS "read \"\\x0\"\n", "backslash" },
		{ SECRET "end\n" SECRET, "follows" },
		{ "credential a 1\n", "credential file" },
	};

	(void)state;
	for (uint32_t i = 0; i < ARRAY_LEN(cases); i++)
		assert_non_null(strstr(parse(cases[i][0]), cases[i][1]));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(known_answer, setup),
		cmocka_unit_test_setup(copies_of_a_rejection_count_once, setup),
		cmocka_unit_test_setup(libraries_interoperate, setup),
		cmocka_unit_test_setup(every_bit_is_covered, setup),
		cmocka_unit_test_setup(compressed_checksum_is_encrypted, setup),
		cmocka_unit_test_setup(window_matches_a_model, setup),
		cmocka_unit_test_setup(keys_wear_out_and_never_restart, setup),
		cmocka_unit_test_setup(inbound_channels, setup),
		cmocka_unit_test_setup(permissions, setup),
		cmocka_unit_test_setup(cleanup_needs_no_rule, setup),
		cmocka_unit_test_setup(transaction_permissions, setup),
		cmocka_unit_test_setup(key_file_round_trips, setup),
		cmocka_unit_test_setup(key_file_errors, setup),
		cmocka_unit_test_setup(key_file_with_disabled_client, setup),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
