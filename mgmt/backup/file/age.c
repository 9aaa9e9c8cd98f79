/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/file/age.h"

#include <errno.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <string.h>
#include <unistd.h>

#include "replication/core/base.h"

#define INTRO	       "age-encryption.org/v1\n"
#define IDENTITY       "AGE-SECRET-KEY-1"
#define STANZA	       "\n-> X25519 "
#define FOOTER	       "\n--- "
#define BECH32	       "QPZRY9X8GF2TVDW0S3JN54KHCE6MUA7L"
#define BASE64	       "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"
#define KEY_BYTES      32u
#define LINE_BYTES     44u /* a key in Base64, and its newline */
#define FILE_KEY_BYTES 16u
#define NONCE_BYTES    16u
#define TAG_BYTES      16u
#define CHUNK_BYTES    (65536u + TAG_BYTES)

#define IDENTITY_LETTERS 58u /* after the prefix: 52 for the key, and 6 for the checksum */

/* Decodes 32 bytes from a text whose letters each stand for this many bits. */
static bool decode(const char *text, const char *letters, unsigned bits, uint8_t out[KEY_BYTES])
{
	for (unsigned count = 0, have = 0, value = 0; count < KEY_BYTES; text++) {
		const char *letter = *text ? strchr(letters, *text) : NULL;

		if (!letter)
			return false;
		value = (value << bits | (unsigned)(letter - letters)) & 0xffff;
		have += bits;
		if (have >= 8)
			out[count++] = (uint8_t)(value >> (have -= 8));
	}
	return true;
}

/* One step of Bech32's checksum (BIP 173): a polynomial remainder over 5-bit values. */
static uint32_t checksum_add(uint32_t sum, uint32_t value)
{
	static const uint32_t generator[] = { 0x3b6a57b2, 0x26508e6d, 0x1ea119fa, 0x3d4233dd,
					      0x2a1462b3 };
	uint32_t next = (sum & 0x1ffffff) << 5 ^ value;

	for (unsigned bit = 0; bit < 5; bit++)
		if (sum >> (25 + bit) & 1)
			next ^= generator[bit];
	return next;
}

/* `text` follows the prefix, which the checksum covers in lower case. */
static bool has_valid_checksum(const char *text)
{
	static const char prefix[] = "age-secret-key-";
	uint32_t sum = 1;

	if (strlen(text) != IDENTITY_LETTERS || strspn(text, BECH32) != IDENTITY_LETTERS)
		return false;
	for (const char *at = prefix; *at; at++)
		sum = checksum_add(sum, (uint32_t)*at >> 5);
	sum = checksum_add(sum, 0);
	for (const char *at = prefix; *at; at++)
		sum = checksum_add(sum, (uint32_t)*at & 31);
	for (; *text; text++)
		sum = checksum_add(sum, (uint32_t)(strchr(BECH32, *text) - BECH32));
	return sum == 1;
}

bool age_add_identity(struct age_identities *ids, const char *line)
{
	uint8_t secret[KEY_BYTES];

	if (strncmp(line, IDENTITY, strlen(IDENTITY)) != 0)
		return false;
	line += strlen(IDENTITY);
	ids->has_bad_checksum |= !has_valid_checksum(line);
	if (ids->count == AGE_IDENTITIES_MAX || !decode(line, BECH32, 5, secret))
		return false;
	ids->key[ids->count] =
		EVP_PKEY_new_raw_private_key(EVP_PKEY_X25519, NULL, secret, sizeof(secret));
	explicit_bzero(secret, sizeof(secret));
	return ids->key[ids->count] && ++ids->count != 0;
}

static void mac(const void *key, size_t key_bytes, const void *data, size_t bytes, uint8_t *out)
{
	must(HMAC(EVP_sha256(), key, (int)key_bytes, data, bytes, out, NULL) != NULL);
}

/* HKDF with one block of output. `info` ends with that block's number. */
static void derive(const uint8_t *secret, size_t bytes, const void *salt, size_t salt_bytes,
		   const char *info, uint8_t out[KEY_BYTES])
{
	uint8_t extracted[KEY_BYTES];

	mac(salt, salt_bytes, secret, bytes, extracted);
	mac(extracted, sizeof(extracted), info, strlen(info), out);
}

/* Decrypts and authenticates in place. `bytes` includes the tag. */
static bool unseal(const uint8_t *key, const uint8_t nonce[12], uint8_t *data, size_t bytes)
{
	EVP_CIPHER_CTX *c = EVP_CIPHER_CTX_new();
	int n = (int)(bytes - TAG_BYTES);
	bool ok = c && EVP_DecryptInit_ex(c, EVP_chacha20_poly1305(), NULL, key, nonce) == 1 &&
		  EVP_CIPHER_CTX_ctrl(c, EVP_CTRL_AEAD_SET_TAG, TAG_BYTES, data + n) == 1 &&
		  EVP_DecryptUpdate(c, data, &n, data, n) == 1 &&
		  EVP_DecryptFinal_ex(c, data + n, &n) == 1;

	EVP_CIPHER_CTX_free(c);
	return ok;
}

/* `stanza` has the sender's share, and the wrapped file key on the next line. */
static bool unwrap(EVP_PKEY *identity, const char *stanza, uint8_t file_key[KEY_BYTES])
{
	uint8_t salt[2 * KEY_BYTES], shared[KEY_BYTES], key[KEY_BYTES];
	size_t bytes = KEY_BYTES;

	if (!decode(stanza, BASE64, 6, salt) || stanza[LINE_BYTES - 1] != '\n' ||
	    !decode(stanza + LINE_BYTES, BASE64, 6, file_key))
		return false;
	EVP_PKEY *peer = EVP_PKEY_new_raw_public_key(EVP_PKEY_X25519, NULL, salt, KEY_BYTES);
	EVP_PKEY_CTX *c = EVP_PKEY_CTX_new(identity, NULL);
	bool ok = peer && c && EVP_PKEY_derive_init(c) == 1 &&
		  EVP_PKEY_derive_set_peer(c, peer) == 1 &&
		  EVP_PKEY_derive(c, shared, &bytes) == 1 &&
		  EVP_PKEY_get_raw_public_key(identity, salt + KEY_BYTES, &bytes) == 1;

	EVP_PKEY_CTX_free(c);
	EVP_PKEY_free(peer);
	if (ok)
		derive(shared, KEY_BYTES, salt, sizeof(salt), "age-encryption.org/v1/X25519\1",
		       key);
	return ok && unseal(key, (const uint8_t[12]) { 0 }, file_key, KEY_BYTES);
}

/* Sets the key of the payload, and returns the payload's offset or a negative errno. */
static ssize_t read_header(const struct age_identities *ids, int fd, uint8_t key[KEY_BYTES])
{
	uint8_t file_key[KEY_BYTES], stated[KEY_BYTES], computed[KEY_BYTES];
	static char text[CHUNK_BYTES];
	ssize_t got = pread(fd, text, sizeof(text) - 1, 0);
	bool fits = false;

	if (got < 0)
		return -errno;
	text[got] = '\0';
	const char *footer = strstr(text, FOOTER), *at = text;
	ssize_t end = footer ? footer - text + (ssize_t)strlen(FOOTER) : got;

	if (end + LINE_BYTES + NONCE_BYTES > got || strncmp(text, INTRO, strlen(INTRO)) != 0 ||
	    !decode(text + end, BASE64, 6, stated))
		return -EUCLEAN;
	while (!fits && (at = strstr(at + 1, STANZA)) != NULL && at < footer)
		for (size_t i = 0; i < ids->count && !fits; i++)
			fits = unwrap(ids->key[i], at + strlen(STANZA), file_key);
	if (!fits)
		return -EKEYREJECTED;
	derive(file_key, FILE_KEY_BYTES, "", 0, "header\1", key);
	mac(key, KEY_BYTES, text, (size_t)end - 1, computed);
	derive(file_key, FILE_KEY_BYTES, text + end + LINE_BYTES, NONCE_BYTES, "payload\1", key);
	return CRYPTO_memcmp(stated, computed, KEY_BYTES) == 0 ? end + LINE_BYTES + NONCE_BYTES
							       : -EUCLEAN;
}

/* Each read takes one byte more than a chunk, to recognise the last one. */
int age_decrypt(const struct age_identities *ids, int from, int to)
{
	static uint8_t data[CHUNK_BYTES + 1];
	uint8_t key[KEY_BYTES], nonce[12] = { 0 };
	off_t offset = read_header(ids, from, key);

	for (uint64_t number = 0; offset >= 0 && to >= 0 && !nonce[11]; number++) {
		ssize_t got = pread(from, data, sizeof(data), offset), put = 0;

		if (got < 0)
			return -errno;
		size_t bytes = min_u64((uint64_t)got, CHUNK_BYTES);

		store_u64(nonce + 3, __builtin_bswap64(number));
		nonce[11] = (size_t)got == bytes;
		if (bytes < TAG_BYTES || !unseal(key, nonce, data, bytes))
			return -EUCLEAN;
		for (size_t at = 0; at < bytes - TAG_BYTES; at += (size_t)put)
			if ((put = write(to, data + at, bytes - TAG_BYTES - at)) < 0)
				return -errno;
		offset += (off_t)bytes;
	}
	return offset < 0 ? (int)offset : 0;
}
