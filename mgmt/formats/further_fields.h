/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the members of a JSON record that an import of its key and value would lose. */
#ifndef CAIRN_MGMT_FORMATS_FURTHER_FIELDS_H
#define CAIRN_MGMT_FORMATS_FURTHER_FIELDS_H

#include <jansson.h>
#include <stdbool.h>

struct further_fields {
	bool is_leased;	  /* the key is bound to a lease of etcd or a session of Consul */
	const char *name; /* of another member, or NULL; it belongs to the record */
};

/* Empty members and those that only count the writes are ignored. `record` may be NULL. */
struct further_fields further_fields_find(json_t *record);

#endif
