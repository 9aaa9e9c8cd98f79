/* SPDX-License-Identifier: Apache-2.0 */
/* columns.h: finds the key and value columns of a table by the names in its header row. */
#ifndef CAIRN_MGMT_KV_COLUMNS_H
#define CAIRN_MGMT_KV_COLUMNS_H

#include "mgmt/formats/csv.h"

struct columns {
	uint32_t key, value; /* counted from 0 */
	uint32_t count;	     /* up to the last column with a name */
};

enum columns_match {
	COLUMNS_NAMED,	 /* the names identify both columns */
	COLUMNS_PARTIAL, /* they identify one, and the other follows or is not needed */
	COLUMNS_UNNAMED,
	COLUMNS_AMBIGUOUS, /* the names fit several columns, or only rule out the usual order */
};

/* With keys_only, no value column is needed. The result is valid for the first two matches. */
enum columns_match columns_find(const struct csv *header, bool keys_only,
				struct columns *ret_columns);

/* Return the number of cells up to the last one that is not empty. */
uint32_t columns_used(const struct csv *row);

#endif
