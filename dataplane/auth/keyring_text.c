/* SPDX-License-Identifier: Apache-2.0 */
/* Parses and writes key files and credential files. */
#include "dataplane/auth/keyring.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define BLANKS	   " \t\r"
#define HEX_DIGITS "0123456789abcdef"
#define HISTORY	   "cairn-history: "

_Static_assert(KEYRING_TEXT_BYTES >= 4 * KEYRING_RULE_BYTES + 256 * (KEYRING_CLIENTS_MAX + 16),
	       "the largest keyring fits");

/* ---- parsing --------------------------------------------------------------------------------- */

/*
 * Handles one line. `word` is "" for a blank line and "#" for a comment. Returns NULL or the reason
 * for rejecting the line.
 */
typedef const char *line_handler(void *target, const char *word, char *rest);

/* Terminates the first word and returns the text after it. */
static char *split(char *text)
{
	text += strcspn(text, BLANKS);
	if (*text)
		*text++ = 0;
	return text + strspn(text, BLANKS);
}

/* The closing "end" line shows that the file is complete, even if it is read during a copy. */
static const char *parse_lines(const char *text, size_t bytes, line_handler *handle, void *target,
			       uint32_t *ret_line)
{
	char line[KEYRING_PREFIX_TEXT_BYTES + 64];
	size_t at = bytes >= 3 && memcmp(text, "\xef\xbb\xbf", 3) == 0 ? 3 : 0;
	const char *error = NULL;
	bool ended = false;

	for (*ret_line = 0; at < bytes && !error; ++*ret_line) {
		const char *start = text + at, *end = memchr(start, '\n', bytes - at);
		size_t length = end ? (size_t)(end - start) : bytes - at;
		char *word;

		at += length + 1;
		if (length >= sizeof(line) || memchr(start, 0, length)) {
			error = "the line is too long or is not plain text";
			continue;
		}
		while (length > 0 && strchr(BLANKS, start[length - 1]))
			length--;
		memcpy(line, start, length);
		line[length] = 0;
		word = line + strspn(line, BLANKS);
		if (*word == 0 || *word == '#')
			error = handle(target, *word ? "#" : "", word + strspn(word, "#" BLANKS));
		else if (ended)
			error = "text follows the \"end\" line";
		else if (strcmp(word, "end") == 0)
			ended = true;
		else
			error = handle(target, word, split(word));
	}
	explicit_bzero(line, sizeof(line));
	return error || ended ? error : "the file is truncated: its \"end\" line is missing";
}

static bool parse_hex(const char *text, uint8_t *out, size_t bytes)
{
	if (strspn(text, HEX_DIGITS "ABCDEF") < 2 * bytes)
		return false;
	for (size_t i = 0; i < bytes; i++)
		out[i] = (uint8_t)strtoul((char[]) { text[2 * i], text[2 * i + 1], 0 }, NULL, 16);
	return true;
}

static const char *parse_secret(struct credential *c, const char *text)
{
	if (c->secret_count == KEYRING_SECRETS)
		return "at most two secrets are allowed here";
	if (strlen(text) != 2 * sizeof(c->secret[0]) ||
	    !parse_hex(text, c->secret[c->secret_count++], sizeof(c->secret[0])))
		return "a secret must have 64 hexadecimal digits";
	return NULL;
}

/* Returns UINT32_MAX unless the text is a number of at most nine digits. */
static uint32_t parse_number(const char *text)
{
	size_t digits = strspn(text, "0123456789");

	return digits == 0 || digits > 9 || text[digits] ? UINT32_MAX
							 : (uint32_t)strtoul(text, NULL, 10);
}

static const char *parse_rule(struct keyring *k, enum keyring_right right, char *text)
{
	uint8_t *prefix = (uint8_t *)text;
	size_t length = strlen(text);
	uint32_t bytes = 0;

	if (length < 2 || text[0] != '"' || strchr(text + 1, '"') != text + length - 1)
		return "expected one prefix in double quotes";
	for (size_t i = 1; i < length - 1; i++) {
		if (text[i] != '\\')
			prefix[bytes++] = (uint8_t)text[i];
		else if (text[i + 1] == 'x' && parse_hex(text + i + 2, &prefix[bytes++], 1))
			i += 3;
		else
			return "a backslash must start an escape of the form \\xHH";
	}
	return keyring_add_rule(k, (struct keyring_rule) { right, bytes, prefix });
}

static const char *parse_required(const char *text, bool *ret_required)
{
	*ret_required = strcmp(text, "required") == 0;
	return *ret_required || strcmp(text, "optional") == 0
		       ? NULL
		       : "expected \"required\" or \"optional\"";
}

/* Secrets and rules belong to the block in which they appear: that of the nodes, or a client's. */
struct key_parser {
	struct keyring *keys;
	struct block {
		bool announced;	 /* a comment since the last rule looks like a "client" line */
		bool disabled;	 /* a secret has followed, so that line was commented out */
		bool has_secret; /* possibly commented out */
		bool complete;	 /* a rule has followed a secret */
		bool closed;	 /* a blank line has followed that rule */
	} block;
};

/* Commenting out a "client" line must not pass that client's lines to the preceding block. */
static void parse_comment(struct block *b, char *text)
{
	char *argument = split(text), *number = split(argument);

	split(number);
	if (strcmp(text, "secret") == 0 && strlen(argument) == 2 * (size_t)CRYPTO_SECRET_BYTES) {
		b->has_secret = true;
		b->disabled |= b->announced;
	}
	if (strcmp(text, "client") == 0 && parse_number(number) < PRINCIPAL_NODE && b->has_secret)
		b->announced = true;
}

/* The history is stored as a comment. It ends at a bad entry. */
static void parse_history(struct keyring *k, char *text)
{
	for (k->history_count = 0; k->history_count < KEYRING_HISTORY_MAX; k->history_count++) {
		struct keyring_revision *revision = &k->history[k->history_count];
		char *serial = text, *fingerprint;

		text = split(text);
		fingerprint = strchr(serial, ':');
		if (!fingerprint || strspn(fingerprint + 1, HEX_DIGITS) != 16)
			return;
		*fingerprint++ = 0;
		revision->serial = parse_number(serial);
		revision->fingerprint = strtoull(fingerprint, NULL, 16);
		if (revision->serial == UINT32_MAX)
			return;
	}
}

static const char *block_secret(struct key_parser *p, const char *text)
{
	struct keyring *k = p->keys;
	struct keyring_identity *last =
		k->client_count ? &k->client[k->client_count - 1] : &k->node;

	p->block.disabled |= p->block.announced;
	if (p->block.disabled)
		return NULL;
	if (p->block.closed)
		return "this secret has no \"client\" line; restore that line, or remove the "
		       "client's secrets and rules too";
	p->block.has_secret = true;
	return parse_secret(&last->credential, text);
}

static const char *block_rule(struct key_parser *p, enum keyring_right right, char *text)
{
	p->block.complete = p->block.has_secret;
	p->block.announced = false;
	return p->block.disabled ? NULL : parse_rule(p->keys, right, text);
}

static const char *keyring_line(void *target, const char *word, char *rest)
{
	struct key_parser *p = target;
	struct keyring *k = p->keys;

	if (word[0] == 0) {
		p->block.closed = p->block.complete;
		return NULL;
	}
	if (word[0] == '#') {
		if (strncmp(rest, HISTORY, strlen(HISTORY)) == 0)
			parse_history(k, rest + strlen(HISTORY));
		else
			parse_comment(&p->block, rest);
		return NULL;
	}
	if (strcmp(word, "serial") == 0) {
		k->serial = parse_number(rest);
		return k->serial == UINT32_MAX ? "expected a number of at most nine digits" : NULL;
	}
	if (strcmp(word, "nodes") == 0)
		return parse_required(rest, &k->nodes_required);
	if (strcmp(word, "clients") == 0)
		return parse_required(rest, &k->clients_required);
	if (strcmp(word, "encrypt") == 0) {
		k->encrypt = strcmp(rest, "yes") == 0;
		return k->encrypt || strcmp(rest, "no") == 0 ? NULL : "expected \"yes\" or \"no\"";
	}
	if (strcmp(word, "secret") == 0)
		return block_secret(p, rest);
	if (strcmp(word, "client") == 0) {
		p->block = (struct block) { 0 };
		return keyring_add_client(k, rest, parse_number(split(rest)));
	}
	if (strcmp(word, "read") == 0)
		return block_rule(p, KEYRING_READ, rest);
	if (strcmp(word, "write") == 0)
		return block_rule(p, KEYRING_WRITE, rest);
	if (strcmp(word, "credential") == 0)
		return "this is a client's credential file, not a key file";
	return "expected nodes, clients, encrypt, serial, secret, client, read, write or end";
}

const char *keyring_parse(const char *text, size_t bytes, struct keyring *k, uint32_t *ret_line)
{
	const char *error;

	memset(k, 0, sizeof(*k));
	k->nodes_required = k->clients_required = true;
	error = parse_lines(text, bytes, keyring_line, &(struct key_parser) { .keys = k },
			    ret_line);
	if (error)
		return error;
	if (k->node.credential.secret_count == 0)
		return "the nodes' secret is missing";
	if (k->clients_required && !k->nodes_required)
		return "\"clients required\" needs \"nodes required\"";
	for (uint32_t i = 0; i < k->client_count; i++)
		if (k->client[i].credential.secret_count == 0)
			return "a client has no secret";
	keyring_finish(k);
	return NULL;
}

static const char *credential_line(void *target, const char *word, char *rest)
{
	struct credential *c = target;
	uint32_t principal;

	if (word[0] == 0 || word[0] == '#')
		return NULL;
	if (c->name[0])
		return strcmp(word, "secret") == 0 ? parse_secret(c, rest)
						   : "expected secret or end";
	if (strcmp(word, "nodes") == 0)
		return "this is the nodes' key file, not a credential file";
	principal = parse_number(split(rest));
	if (strcmp(word, "credential") != 0 || principal >= PRINCIPAL_NODE ||
	    strlen(rest) >= sizeof(c->name))
		return "expected \"credential NAME NUMBER\"";
	memcpy(c->name, rest, strlen(rest) + 1);
	c->principal = (uint16_t)principal;
	return NULL;
}

const char *credential_parse(const char *text, size_t bytes, struct credential *c,
			     uint32_t *ret_line)
{
	const char *error;

	memset(c, 0, sizeof(*c));
	error = parse_lines(text, bytes, credential_line, c, ret_line);
	return error || c->secret_count != 0 ? error : "the secret is missing";
}

/* ---- writing --------------------------------------------------------------------------------- */

static char *put_hex(char *out, uint8_t byte)
{
	*out++ = HEX_DIGITS[byte >> 4];
	*out++ = HEX_DIGITS[byte & 15];
	return out;
}

const char *keyring_prefix_text(struct keyring_rule rule, char *out)
{
	char *p = out;

	for (uint32_t i = 0; i < rule.bytes; i++) {
		uint8_t byte = rule.prefix[i];

		if (byte < ' ' || byte > '~' || byte == '"' || byte == '\\')
			p = put_hex(stpcpy(p, "\\x"), byte);
		else
			*p++ = (char)byte;
	}
	*p = 0;
	return out;
}

static char *put_secrets(char *p, const struct credential *c)
{
	for (uint32_t i = 0; i < c->secret_count; i++) {
		p = stpcpy(p, "secret ");
		for (uint32_t j = 0; j < CRYPTO_SECRET_BYTES; j++)
			p = put_hex(p, c->secret[i][j]);
		*p++ = '\n';
	}
	return p;
}

static char *put_identity(char *p, const char *word, const struct credential *c)
{
	p += snprintf(p, KEYRING_NAME_BYTES + 32, "%s %s %u\n", word, c->name, c->principal);
	return put_secrets(p, c);
}

size_t keyring_format(const struct keyring *k, char *out)
{
	char *p = stpcpy(out, "# Cairn key file. Keep it secret.\n");

	p = stpcpy(p, k->nodes_required ? "nodes required\n" : "nodes optional\n");
	p = stpcpy(p, k->clients_required ? "clients required\n" : "clients optional\n");
	p = stpcpy(p, k->encrypt ? "encrypt yes\n" : "encrypt no\n");
	p += snprintf(p, 32, "serial %u\n", k->serial);
	p = put_secrets(p, &k->node.credential);
	for (const struct keyring_identity *c = k->client; c < k->client + k->client_count; c++) {
		p = put_identity(p, "\nclient", &c->credential);
		for (uint32_t at = c->rules_at; at < c->rules_end;) {
			struct keyring_rule rule = keyring_next_rule(k, &at);

			p = stpcpy(p, rule.right == KEYRING_READ ? "read \"" : "write \"");
			p += strlen(keyring_prefix_text(rule, p));
			p = stpcpy(p, "\"\n");
		}
	}
	p = stpcpy(p, "\n");
	for (uint32_t i = 0; i < k->history_count; i++)
		p += snprintf(p, 64, "%s%u:%016" PRIx64 "%c", i == 0 ? "# " HISTORY : "",
			      k->history[i].serial, k->history[i].fingerprint,
			      i + 1 < k->history_count ? ' ' : '\n');
	return (size_t)(stpcpy(p, "end\n") - out);
}

size_t credential_format(const struct credential *c, char *out)
{
	char *p =
		stpcpy(out, "# Cairn credential. Keep it secret, and set CAIRN_KEY to its path.\n");

	return (size_t)(stpcpy(put_identity(p, "credential", c), "end\n") - out);
}
