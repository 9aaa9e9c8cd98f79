/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/formats/columns.h"

#include "mgmt/formats/kv_ambiguous.h"

/* The second list applies only if no column has a name from the first. */
static const char *const key_names[2][3] = { { "key", "keys" }, { "name", "id" } };
static const char *const value_names[2][3] = { { "value", "values" }, { "val", "data" } };

uint32_t columns_used(const struct csv *row)
{
	uint32_t count = row->count < CSV_COLUMNS ? row->count : CSV_COLUMNS;

	while (count > 0 && csv_column(row, count - 1).bytes == 0)
		count--;
	return count;
}

/* Return the number of columns with one of these names. */
static uint32_t find(const struct csv *header, const char *const *names, uint32_t *ret_index)
{
	uint32_t found = 0;

	for (uint32_t i = columns_used(header); i-- > 0;) {
		if (kv_ambiguous_is_named(csv_column(header, i), names)) {
			*ret_index = i;
			found++;
		}
	}
	return found;
}

enum columns_match columns_find(const struct csv *header, bool keys_only,
				struct columns *ret_columns)
{
	struct columns c = { .count = columns_used(header) };
	uint32_t keys = find(header, key_names[0], &c.key);
	uint32_t values = find(header, value_names[0], &c.value);

	if (values == 0)
		values = find(header, value_names[1], &c.value);
	/* In a header such as "code,name", the name is not the key. */
	if (keys == 0 && values != 0)
		keys = find(header, key_names[1], &c.key);
	if (keys > 1 || (values > 1 && !keys_only))
		return COLUMNS_AMBIGUOUS;
	if (keys == 0 && (values != 1 || c.count != 2))
		return values != 0 && c.value == 0 && c.count > 1 ? COLUMNS_AMBIGUOUS
								  : COLUMNS_UNNAMED;
	if (values == 0 && c.count != 2 && !keys_only)
		return c.key != 0 ? COLUMNS_AMBIGUOUS : COLUMNS_UNNAMED;
	if (keys == 0)
		c.key = c.value == 0;
	if (values == 0)
		c.value = c.key == 0;
	*ret_columns = c;
	return keys != 0 && values != 0 ? COLUMNS_NAMED : COLUMNS_PARTIAL;
}
