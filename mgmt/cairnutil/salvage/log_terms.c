/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnutil/salvage/log_terms.h"

#include <stdlib.h>

#include "mgmt/cairnutil/salvage/salvage_table.h"

/* Returns the number of runs up to and including this term. Most records have the newest term. */
static size_t count_to(const struct log_terms *log, uint32_t term)
{
	size_t count = log->count;

	while (count != 0 && log->runs[count - 1].term > term)
		count--;
	return count;
}

uint32_t log_terms_at(const struct log_terms *log, uint64_t index)
{
	for (size_t i = log->count; index <= log->last && i-- > 0;)
		if (log->runs[i].first <= index && index <= log->runs[i].last)
			return log->runs[i].term;
	return 0;
}

uint64_t log_terms_end(const struct log_terms *log, uint32_t term)
{
	const size_t count = count_to(log, term);

	return count != 0 && log->runs[count - 1].term == term ? log->runs[count - 1].last : 0;
}

static struct log_run *run_of(struct log_terms *log, uint32_t term)
{
	const size_t at = count_to(log, term);

	if (at != 0 && log->runs[at - 1].term == term)
		return &log->runs[at - 1];
	if (log->count == log->capacity) {
		log->capacity = 2 * log->capacity + 8;
		log->runs = salvage_resize(log->runs, log->capacity * sizeof(*log->runs));
	}
	memmove(log->runs + at + 1, log->runs + at, (log->count++ - at) * sizeof(*log->runs));
	log->runs[at] = (struct log_run) { .first = UINT64_MAX, .term = term };
	return &log->runs[at];
}

/* Terms never decrease along a log, so two entries of one term enclose only entries of that term.
 */
void log_terms_add(struct log_terms *log, uint64_t index, uint32_t term)
{
	struct log_run *run = run_of(log, term);

	run->first = min_u64(run->first, index);
	run->last = max_u64(run->last, index);
	if (term < log->last_term)
		return;
	log->last = run->last;
	log->last_term = term;
}

void log_terms_truncate(struct log_terms *log, uint64_t index, uint32_t term)
{
	const uint64_t last = max_u64(index, 1) - 1;

	for (size_t i = 0; i < log->count; i++)
		log->runs[i].last = min_u64(log->runs[i].last, last);
	log->count = count_to(log, term);
	log->last = min_u64(log->last, last);
	log->last_term = term;
}

void log_terms_free(struct log_terms *log)
{
	free(log->runs);
	log->runs = NULL;
	log->count = log->capacity = 0;
}
