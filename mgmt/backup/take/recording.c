/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/backup/take/recording.h"

_Static_assert(sizeof(struct recording) == 72, "stored format");

/* A backup's label uses the top bit of the history as a flag. */
bool recording_is_valid(const struct recording *r)
{
	return r->stored <= r->current && r->history <= INT64_MAX;
}

bool recording_accepts(const struct recording *r, const struct recording_cut *cut)
{
	return cut->history == r->history && cut->from <= r->current && r->current < cut->to;
}

void recording_publish(struct recording *r, uint64_t id, const struct recording_cut *cut)
{
	if (cut->is_first ? r->owner != id || r->mode != RECORDING_RESTARTS
			  : !recording_accepts(r, cut))
		return;
	if (cut->is_first || !cut->is_empty)
		r->stored = cut->to;
	r->history = cut->history;
	r->current = cut->to;
	r->current_ms = cut->time_ms;
	r->keys_crc = cut->keys_crc;
	r->wanted = 0;
	r->mode = RECORDING_UPLOADS;
}

static bool may_own(const struct recording *r, const struct recording_member *m)
{
	if (m->from <= r->current)
		return r->owner == m->id || r->owner == 0 ||
		       m->silent_ms >= RECORDING_TAKEOVER_MS ||
		       (r->mode != RECORDING_UPLOADS && !m->is_failing);
	if (m->from == UINT64_MAX)
		return false;
	if (r->owner == m->id)
		return r->mode == RECORDING_RESTARTS;
	return r->heartbeats == 0 || m->silent_ms >= RECORDING_RESTART_MS;
}

void recording_step(struct recording *r, const struct recording_member *m)
{
	if (may_own(r, m)) {
		r->owner = m->id;
		r->mode = m->from > r->current ? RECORDING_RESTARTS
			  : m->is_failing      ? RECORDING_YIELDS
					       : RECORDING_UPLOADS;
		r->heartbeats++;
	} else if (r->owner == m->id) {
		r->owner = 0;
	} else if (m->from != UINT64_MAX && m->from > r->current && m->from > r->wanted) {
		r->wanted = m->from;
	}
}
