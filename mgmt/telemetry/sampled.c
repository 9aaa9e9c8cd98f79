/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/telemetry/sampled.h"

#include <stdio.h>

#include "mgmt/telemetry/busiest.h"
#include "mgmt/telemetry/display.h"

#define ROWS_MAX       2048u /* a busy client or key is almost surely among the first that appear */
#define IDENTITY_BYTES (5 * ACTIVITY_NAME_BYTES)

_Static_assert(ACTIVITY_KEY_BYTES == DISPLAY_KEY_BYTES, "display_key reads that much");

static json_int_t number_of(const json_t *row, const char *field)
{
	return json_integer_value(json_object_get(row, field));
}

static void add(json_t *row, const char *field, uint64_t amount)
{
	uint64_t sum = (uint64_t)number_of(row, field) + amount;

	json_integer_set(json_object_get(row, field), (json_int_t)sum);
}

/* Returns "3" for the gateway, and "jobs" or "jobs/3" for a hosted database. */
static json_t *database_text(const char *interface, uint8_t db)
{
	const char *hosted = strchr(interface, '/');

	if (!hosted)
		return json_sprintf("%u", db);
	return db == 0 || db == ACTIVITY_NO_DB ? json_string(hosted + 1)
					       : json_sprintf("%s/%u", hosted + 1, db);
}

static void count_client(json_t *rows, const char *interface, const struct activity_record *r)
{
	char id[IDENTITY_BYTES];

	snprintf(id, sizeof(id), "%.47s %u %s %s %s", interface, r->db, r->address, r->user,
		 r->name);
	if (!json_object_get(rows, id) && json_object_size(rows) < ROWS_MAX)
		json_object_set_new(rows, id,
				    json_pack("{s:s, s:s, s:s, s:s, s:s, s:o, s:i, s:i, s:i}", "id",
					      id, "address", r->address, "user", r->user, "name",
					      r->name, "interface", interface, "database",
					      database_text(interface, r->db), "requests_s", 0,
					      "bytes_s", 0, "oldest_us", 0));
	add(json_object_get(rows, id), "requests_s", r->weight);
	add(json_object_get(rows, id), "bytes_s", r->bytes);
}

static void count_key(json_t *rows, const char *interface, const struct activity_record *r)
{
	uint64_t weight = (uint64_t)r->weight * r->key_count;
	char id[IDENTITY_BYTES];

	snprintf(id, sizeof(id), "%.47s/%u/%08x%08x", interface, r->db, r->key_bytes, r->key_crc);
	if (!json_object_get(rows, id) && json_object_size(rows) < ROWS_MAX)
		json_object_set_new(rows, id,
				    json_pack("{s:s, s:o, s:s, s:o, s:s, s:i, s:i}", "hash", id,
					      "key", display_key(r->key, r->key_bytes), "interface",
					      interface, "database",
					      database_text(interface, r->db), "user", r->user,
					      "requests_s", 0, "writes_s", 0));
	json_t *row = json_object_get(rows, id);

	add(row, "requests_s", weight);
	add(row, "writes_s", r->writes ? weight : 0);
	if (row && strcmp(json_string_value(json_object_get(row, "user")), r->user) != 0)
		json_object_set_new(row, "user", json_string("(several)"));
}

void sampled_add(void *sampled, const char *interface, const struct activity_record *r)
{
	struct sampled *s = sampled;

	if (!s->clients)
		*s = (struct sampled) { json_object(), json_object() };
	count_client(s->clients, interface, r);
	if (r->key_count > 0)
		count_key(s->keys, interface, r);
}

static void move_busiest(json_t *rows, double per_second, json_t *list)
{
	for (uint32_t i = 0; i < BUSIEST_REPORTED && json_object_size(rows) > 0; i++) {
		const char *id, *best_id = NULL;
		json_t *row, *best = NULL, *value;

		json_object_foreach(rows, id, row)
		{
			if (best && number_of(row, "requests_s") <= number_of(best, "requests_s"))
				continue;
			best = row;
			best_id = id;
		}
		json_object_foreach(best, id, value)
		{
			if (json_is_integer(value))
				json_integer_set(
					value,
					(json_int_t)(json_number_value(value) * per_second + 0.5));
		}
		json_array_append(list, best);
		json_object_del(rows, best_id);
	}
}

void sampled_report(struct sampled *s, double per_second, json_t *report)
{
	if (report) {
		move_busiest(s->clients, per_second, json_object_get(report, "programs"));
		move_busiest(s->keys, per_second, json_object_get(report, "keys"));
	}
	json_decref(s->clients);
	json_decref(s->keys);
	*s = (struct sampled) { 0 };
}
