/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/credentials/key_history.h"

static struct keyring_revision revision_of(const struct keyring *k)
{
	return (struct keyring_revision) { k->fingerprint, k->serial };
}

static bool is_equal(struct keyring_revision a, struct keyring_revision b)
{
	return a.fingerprint == b.fingerprint && a.serial == b.serial;
}

static bool has_revision(const struct keyring *k, struct keyring_revision revision)
{
	for (uint32_t i = 0; i < k->history_count; i++)
		if (is_equal(k->history[i], revision))
			return true;
	return false;
}

bool key_history_is_related(const struct keyring *a, const struct keyring *b)
{
	for (uint32_t i = 0; i < a->history_count; i++)
		if (has_revision(b, a->history[i]))
			return true;
	return has_revision(a, revision_of(b)) || has_revision(b, revision_of(a)) ||
	       credential_common_secrets(&a->node.credential, &b->node.credential) != 0;
}

bool key_history_is_recorded(const struct keyring *k)
{
	return k->history_count != 0 && is_equal(k->history[0], revision_of(k));
}

static uint32_t oldest_serial(const struct keyring *k)
{
	return k->history_count != 0 ? k->history[k->history_count - 1].serial : k->serial;
}

/* A shorter prefix covers a longer one, except among the reserved keys, which start with a dot. */
static bool has_rule(const struct keyring *k, const struct keyring_identity *client,
		     struct keyring_rule wanted)
{
	for (uint32_t at = client->rules_at; at < client->rules_end;) {
		struct keyring_rule rule = keyring_next_rule(k, &at);

		if (rule.right == wanted.right && rule.bytes <= wanted.bytes &&
		    memcmp(rule.prefix, wanted.prefix, rule.bytes) == 0 &&
		    (rule.bytes == wanted.bytes || wanted.prefix[0] != '.'))
			return true;
	}
	return false;
}

/* Returns true if `file` only takes access away from clients. That can undo no revocation. */
static bool only_revokes(const struct keyring *file, const struct keyring *current)
{
	const struct credential *node = &file->node.credential;

	if (file->nodes_required < current->nodes_required || file->encrypt < current->encrypt ||
	    file->clients_required < current->clients_required ||
	    credential_common_secrets(node, &current->node.credential) < node->secret_count)
		return false;
	for (uint32_t i = 0; i < file->client_count; i++) {
		const struct keyring_identity *client = &file->client[i];
		const struct credential *c = &client->credential;
		const struct keyring_identity *before = keyring_find(current, c->principal);

		if (!before || credential_common_secrets(c, &before->credential) < c->secret_count)
			return false;
		for (uint32_t at = client->rules_at; at < client->rules_end;)
			if (!has_rule(current, before, keyring_next_rule(file, &at)))
				return false;
	}
	return true;
}

static bool is_successor(const struct keyring *file, const struct keyring *current, bool mixed)
{
	if (key_history_is_recorded(file))
		return file->serial > current->serial &&
		       (has_revision(file, revision_of(current)) ||
			(current->history_count == 0 && current->serial < oldest_serial(file)));
	if (current->history_count != 0 && !has_revision(file, current->history[0]) &&
	    !(file->history_count == 0 && (mixed || only_revokes(file, current))))
		return false;
	/* With equal serials, two files must never be able to replace each other. */
	return file->serial > current->serial ||
	       (file->serial == current->serial && only_revokes(file, current) &&
		!only_revokes(current, file));
}

enum key_order key_history_compare(const struct keyring *file, const struct keyring *current,
				   bool mixed)
{
	if (!is_equal(revision_of(file), revision_of(current)) &&
	    is_successor(file, current, mixed))
		return KEY_NEWER;
	if (file->fingerprint == current->fingerprint)
		return KEY_SAME;
	if (has_revision(current, revision_of(file)))
		return KEY_ANCESTOR;
	/* A manual edit or a new file is never discarded silently. */
	if (file->serial < oldest_serial(current) && key_history_is_related(file, current) &&
	    (key_history_is_recorded(file) || file->history_count == 0))
		return KEY_OBSOLETE;
	return KEY_DIVERGED;
}

static void push(struct keyring *k, struct keyring_revision revision)
{
	k->history_count = min_u32(k->history_count + 1, KEYRING_HISTORY_MAX);
	memmove(k->history + 1, k->history, (k->history_count - 1) * sizeof(k->history[0]));
	k->history[0] = revision;
}

void key_history_record(struct keyring *k)
{
	if (!key_history_is_recorded(k))
		push(k, revision_of(k));
}

void key_history_supersede(struct keyring *file, const struct keyring *current)
{
	if (file->history_count == 0) {
		file->history_count = current->history_count;
		memcpy(file->history, current->history, sizeof(file->history));
	}
	key_history_record(file);
	push(file, revision_of(current));
	file->serial = max_u32(file->serial, current->serial + 1);
	push(file, revision_of(file));
}
