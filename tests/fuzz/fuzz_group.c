/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Consecutive entries of a Raft shard's log, each as a u8 term, a u16 length and its data. An
 * accepted command must encode back to the same bytes, and must run on any key. Only a write or a
 * result of the same group may continue a group (G-WHOLE).
 */
#include "replication/raft_shard/group.h"
#include "tests/fuzz/fuzz.h"

#define PREFIX_BYTES 3u

static void execute(const struct raft_entry *entry, const struct command *c)
{
	uint8_t blob[KEY_BYTES_MAX + 2];
	const struct entry stored = { .blob = blob,
				      .key_bytes = c->key_bytes,
				      .value_bytes = 2,
				      .version = 5,
				      .writer = RAFT_SHARD_WRITER };
	const struct entry absent = { .blob = blob,
				      .key_bytes = c->key_bytes,
				      .flags = ENTRY_TOMBSTONE };
	struct offline_command offline;
	struct edit_result result;

	must(offline_decode(entry, &offline));
	must(offline.is_grouped == command_is_group_write(c));
	memcpy(blob, c->key, c->key_bytes);
	memset(blob + c->key_bytes, '4', 2);
	if (offline_execute(entry, &absent, &result))
		must(result.value.bytes <= FIELD_BYTES_MAX);
	if (offline_execute(entry, &stored, &result))
		must(result.value.bytes <= FIELD_BYTES_MAX);
}

static bool decode(const struct raft_entry *entry, struct command *c)
{
	uint8_t again[RAFT_ENTRY_BYTES_MAX];

	if (!shard_apply_decode(entry->data, entry->bytes, c))
		return false;
	fuzz_accepted++;
	must(shard_apply_encode(again, c) == entry->bytes);
	must(memcmp(again, entry->data, entry->bytes) == 0);
	execute(entry, c);
	return true;
}

/* `c` is NULL if the entry has no command. */
static void check_link(const struct raft_entry *write, uint32_t seen,
		       const struct raft_entry *entry, const struct command *c)
{
	enum group_link link = group_link(write, entry);

	if (link == GROUP_BROKEN)
		return;
	must(c && (c->flags & RAFT_SHARD_GROUPED));
	must(c->seen == seen && entry->term == write->term);
	must((link == GROUP_COMPLETE) == (c->request_id.client != 0));
	must(link == GROUP_CONTINUES || c->value_bytes >= sizeof(uint64_t));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t bytes)
{
	struct raft_entry entry = { .index = 10, .kind = RAFT_ENTRY_DATA }, write = { 0 };
	uint32_t seen = 0;

	for (size_t at = 0; at + PREFIX_BYTES <= bytes; at += entry.bytes, entry.index++) {
		struct command c;
		bool is_valid;

		entry.term = data[at];
		entry.bytes = (uint16_t)min_u64(load_u16(data + at + 1), bytes - at - PREFIX_BYTES);
		at += PREFIX_BYTES;
		entry.data = data + at;
		is_valid = decode(&entry, &c);
		if (write.data)
			check_link(&write, seen, &entry, is_valid ? &c : NULL);
		if (is_valid && command_is_group_write(&c)) {
			write = entry;
			seen = c.seen;
		}
	}
	return 0;
}
