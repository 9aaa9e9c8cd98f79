/* SPDX-License-Identifier: Apache-2.0 */
/* The times that users pass to a restore or as an expiry date, in Unix milliseconds. */
#ifndef CAIRN_MGMT_BACKUP_FILE_MOMENT_H
#define CAIRN_MGMT_BACKUP_FILE_MOMENT_H

#include <stdbool.h>
#include <stdint.h>

#define BACKUP_MOMENT_BYTES 40u

/*
 * Accepts a date with an optional time, the output of date(1), a time of today or "yesterday", an
 * age such as "1h30m" or "10 minutes ago", and a Unix time. A time without a zone is local. "now"
 * and "latest" yield UINT64_MAX.
 */
bool backup_moment_parse(const char *given, uint64_t now_ms, uint64_t *ret_ms);

/* Accepts only a full date that is followed by a time and a zone. */
bool backup_moment_parse_absolute(const char *text, uint64_t *ret_ms);

/* Returns `out`, filled with a time such as 2027-01-31T14:05:00.250Z. */
const char *backup_moment_text(uint64_t ms, char out[BACKUP_MOMENT_BYTES]);

#endif
