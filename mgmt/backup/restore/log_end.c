/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/restore/log_end.h"

struct walk {
	uint64_t position;
	uint64_t left; /* of the current record */
};

static bool skip_records(struct walk *w, struct cairn_bytes entry, size_t at)
{
	while (at < entry.bytes) {
		if (w->left == 0) {
			if (at + CLOG_LENGTH_BYTES > entry.bytes)
				return false;
			w->left = load_u32((const uint8_t *)entry.data + at);
			w->position += w->left;
			at += CLOG_LENGTH_BYTES;
		}
		uint64_t bytes = min_u64(w->left, entry.bytes - at);

		at += bytes;
		w->left -= bytes;
	}
	return at == entry.bytes;
}

void log_end_close(struct clog_head *head, log_end_load *load, void *context)
{
	struct clog_key key = { CLOG_KEY_ENTRY, .token = head->last.id,
				.number = head->committed.entry };
	struct walk w = { .position = head->committed.position };
	struct clog_part part;

	for (; key.token != 0; key.number++) {
		struct cairn_bytes entry = load(context, key);
		size_t link_bytes =
			key.number == head->last.first ? sizeof(struct clog_segment) : 0;

		if (!skip_records(&w, entry, sizeof(part) + link_bytes))
			break;
		memcpy(&part, entry.data, sizeof(part));
		if (!part.more)
			head->committed = (struct clog_place) { key.number + 1, w.position };
	}
	if (key.token != 0 && head->committed.entry > head->last.first)
		head->previous = head->last;
	head->last = (struct clog_segment) { 0, head->committed.entry };
	head->phase = CLOG_CLOSED;
	head->token = head->heartbeats = 0;
	memset(head->writer, 0, sizeof(head->writer));
}
