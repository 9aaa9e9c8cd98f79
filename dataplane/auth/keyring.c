/* SPDX-License-Identifier: Apache-2.0 */
#include "dataplane/auth/keyring.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

uint32_t credential_common_secrets(const struct credential *a, const struct credential *b)
{
	uint32_t common = 0;

	for (uint32_t i = 0; i < a->secret_count; i++) {
		bool found = false;

		for (uint32_t j = 0; j < b->secret_count; j++)
			found |= memcmp(a->secret[i], b->secret[j], CRYPTO_SECRET_BYTES) == 0;
		common += found;
	}
	return common;
}

const struct keyring_identity *keyring_find(const struct keyring *k, uint16_t principal)
{
	if (principal == PRINCIPAL_NODE)
		return &k->node;
	if (principal == PRINCIPAL_LOCAL)
		return &k->local;
	for (uint32_t i = 0; i < k->client_count; i++)
		if (k->client[i].credential.principal == principal)
			return &k->client[i];
	return NULL;
}

struct keyring_identity *keyring_named(struct keyring *k, const char *name)
{
	for (uint32_t i = 0; i < k->client_count; i++)
		if (strcmp(k->client[i].credential.name, name) == 0)
			return &k->client[i];
	return NULL;
}

const char *keyring_add_client(struct keyring *k, const char *name, uint32_t principal)
{
	struct keyring_identity *client = k->client + k->client_count;
	size_t bytes = strlen(name);

	if (bytes == 0 || bytes >= KEYRING_NAME_BYTES || strspn(name, NAME_CHARACTERS) != bytes)
		return "a client name must have 1 to 63 letters, digits, dots, hyphens or "
		       "underscores";
	if (keyring_named(k, name))
		return "a client with this name already exists";
	if (principal > UINT16_MAX || keyring_find(k, (uint16_t)principal))
		return "a client number must be unique and between 1 and 65534";
	if (k->client_count == KEYRING_CLIENTS_MAX)
		return "a key file holds at most 256 clients";
	memset(client, 0, sizeof(*client));
	memcpy(client->credential.name, name, bytes + 1);
	client->credential.principal = (uint16_t)principal;
	client->rules_at = client->rules_end = k->rule_bytes;
	k->client_count++;
	return NULL;
}

const char *keyring_add_rule(struct keyring *k, struct keyring_rule rule)
{
	uint8_t *p = k->rules + k->rule_bytes;

	if (k->client_count == 0)
		return "a rule must follow a \"client\" line";
	if (rule.bytes > KEY_BYTES_MAX)
		return "a prefix has at most 512 bytes";
	if (k->rule_bytes + 3 + rule.bytes > KEYRING_RULE_BYTES)
		return "the rules of all clients exceed 32 KiB";
	p[0] = (uint8_t)rule.right;
	store_u16(p + 1, (uint16_t)rule.bytes);
	memcpy(p + 3, rule.prefix, rule.bytes);
	k->rule_bytes += 3 + rule.bytes;
	k->client[k->client_count - 1].rules_end = k->rule_bytes;
	return NULL;
}

void keyring_remove_client(struct keyring *k, struct keyring_identity *client)
{
	uint32_t freed = client->rules_end - client->rules_at;

	memmove(k->rules + client->rules_at, k->rules + client->rules_end,
		k->rule_bytes - client->rules_end);
	k->rule_bytes -= freed;
	for (k->client_count--; client < k->client + k->client_count; client++) {
		client[0] = client[1];
		client->rules_at -= freed;
		client->rules_end -= freed;
	}
}

/* Sets the identity's digests and adds them to the fingerprint. */
static void finish_identity(struct keyring *k, struct keyring_identity *identity)
{
	static const uint8_t unkeyed[CRYPTO_SECRET_BYTES];
	const struct credential *c = &identity->credential;
	uint64_t chain[2 + KEYRING_SECRETS] = { k->fingerprint, c->principal };

	crypto_derive(unkeyed, "cairn rules", k->rules + identity->rules_at,
		      identity->rules_end - identity->rules_at, &identity->rules_digest,
		      sizeof(uint64_t));
	for (uint32_t i = 0; i < c->secret_count; i++)
		crypto_derive(c->secret[i], "cairn grant", &identity->rules_digest,
			      sizeof(uint64_t), &chain[2 + i], sizeof(uint64_t));
	memcpy(identity->grant, &chain[2], sizeof(identity->grant));
	crypto_derive(unkeyed, "cairn fingerprint", chain, sizeof(chain), &k->fingerprint,
		      sizeof(uint64_t));
}

void keyring_finish(struct keyring *k)
{
	struct credential *node = &k->node.credential, *local = &k->local.credential;

	node->principal = PRINCIPAL_NODE;
	*local = (struct credential) { .name = "local", .secret_count = node->secret_count };
	for (uint32_t i = 0; i < node->secret_count; i++)
		crypto_derive(node->secret[i], "cairn local client", NULL, 0, local->secret[i],
			      CRYPTO_SECRET_BYTES);
	k->fingerprint = k->nodes_required + 2u * k->clients_required + 4u * k->encrypt;
	finish_identity(k, &k->node);
	finish_identity(k, &k->local);
	for (uint32_t i = 0; i < k->client_count; i++)
		finish_identity(k, &k->client[i]);
}
