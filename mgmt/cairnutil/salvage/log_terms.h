/* SPDX-License-Identifier: Apache-2.0 */
/*
 * log_terms.h: the terms of a Raft log's entries, without their data. Unsafe recovery and salvage
 * record here what replication/raft/reader.h decides. Any number of terms fits.
 */
#ifndef CAIRN_MGMT_CAIRNUTIL_SALVAGE_LOG_TERMS_H
#define CAIRN_MGMT_CAIRNUTIL_SALVAGE_LOG_TERMS_H

#include "replication/core/base.h"

/* The entries from `first` to `last` have this term. After a truncation, `first` may be greater. */
struct log_run {
	uint64_t first, last;
	uint32_t term;
};

/* A zeroed structure describes an empty log. */
struct log_terms {
	struct log_run *runs; /* by ascending term */
	size_t count, capacity;
	uint64_t last; /* the log's last index */
	uint32_t last_term;
};

/* Returns the term at this index, or 0 if it is unknown. */
uint32_t log_terms_at(const struct log_terms *log, uint64_t index);

/* Returns the index up to which the log is known to match that of this term's leader, or 0. */
uint64_t log_terms_end(const struct log_terms *log, uint32_t term);

/* Records that the log contains this entry. The end of the log can only advance. */
void log_terms_add(struct log_terms *log, uint64_t index, uint32_t term);

/* Discards the entries from `index` on. The log then ends with an entry of `term` or none. */
void log_terms_truncate(struct log_terms *log, uint64_t index, uint32_t term);

/* Frees the runs. `last` and `last_term` stay valid. */
void log_terms_free(struct log_terms *log);

#endif
