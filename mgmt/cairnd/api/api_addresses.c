/* SPDX-License-Identifier: Apache-2.0 */
/* The service addresses' part of the status and the warnings. */
#include "mgmt/cairnd/api/api_priv.h"

#include "mgmt/cairnd/node/addresses.h"

void api_addresses_status(const struct api_view *view, json_t *status)
{
	json_t *list = json_array();
	char ip[16];

	for (int i = 0; view->addresses && i < view->addresses->count; i++) {
		const struct address *a = &view->addresses->address[i];
		int holder = addresses_holder(a, view);

		json_array_append_new(list,
				      json_pack("{s:s, s:s?, s:o?, s:b}", "address",
						config_ip_text(a->setting.ip, ip), "database",
						a->setting.database[0] ? a->setting.database : NULL,
						"holder", holder >= 0 ? json_integer(holder) : NULL,
						"missing", addresses_is_missing(a, view)));
	}
	api_set(status, "addresses", list);
}

void api_addresses_warnings(const struct api_view *view, json_t *list)
{
	struct problem p;

	for (int i = 0; view->addresses && i < view->addresses->count; i++)
		if (addresses_problem(&view->addresses->address[i], view, &p))
			json_array_append_new(list, api_problem(&p));
}
