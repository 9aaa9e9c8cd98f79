/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Decides which records of a text file an import may store. A record whose meaning would change is
 * skipped and fails the import, unless an option accepts the change.
 */
#ifndef CAIRN_MGMT_IMPORT_IMPORT_FILTER_H
#define CAIRN_MGMT_IMPORT_IMPORT_FILTER_H

#include "mgmt/cli/args.h"
#include "mgmt/formats/kv_source.h"

struct import_filter {
	bool drops_fields, drops_ttl, skips_leased, takes_users; /* the options */
	uint64_t internal, leased, with_fields;			 /* the skipped records */
	uint32_t columns;					 /* of a table that was refused */
};

/* Reads the options. Prints any error and returns an exit code. */
int import_filter_init(struct import_filter *f, const struct ctl_call *call);

/* Returns false if the import must end before its first record, because of further columns. */
bool import_filter_accepts_table(struct import_filter *f, const struct kv_source *in);

/* Returns false, and names the source's current record, if it must be skipped. */
bool import_filter_accepts(struct import_filter *f, const struct kv_source *in);

uint64_t import_filter_skipped(const struct import_filter *f);

/* Prints an error if records were skipped without an option for it. Returns an exit code. */
int import_filter_verdict(const struct import_filter *f);

#endif
