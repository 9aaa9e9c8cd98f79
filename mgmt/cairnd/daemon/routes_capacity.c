/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/daemon/routes_capacity.h"

#include "mgmt/cairnd/api/api_capacity.h"
#include "mgmt/cairnd/api/api_hosted.h"
#include "mgmt/cairnd/api/api_priv.h"
#include "mgmt/cairnd/config/config_capacity.h"
#include "mgmt/common/size.h"

static int read_sizes(const struct http_request *request, uint64_t shards, struct config *c,
		      struct problem *p)
{
	const struct {
		const char *name;
		uint64_t *value, min, max;
	} sizes[] = {
		{ "keys_max", &c->memory_keys_max, 1024, 1u << 31 },
		{ "value_bytes", &c->memory_value_bytes, 1u << 20, 1ull << 40 },
		{ "wal_bytes", &c->storage_wal_bytes, 8u << 20, 1ull << 44 },
		{ "workers", &c->cpu_workers, 1, min_u64(shards, WORKERS_MAX) },
		{ "spill", &c->storage_spill, 0, 1 },
	};

	for (size_t i = 0; i < ARRAY_LEN(sizes); i++) {
		const char *text = http_argument(request, sizes[i].name);

		if (!text || (size_parse(text, sizes[i].value) && *sizes[i].value >= sizes[i].min &&
			      *sizes[i].value <= sizes[i].max))
			continue;
		problem_set(p, PROBLEM_API_ARGUMENT, "%s=%.60s is not a valid setting",
			    sizes[i].name, text);
		return problem_cure(p, "set %s to a number from %llu to %llu", sizes[i].name,
				    (unsigned long long)sizes[i].min,
				    (unsigned long long)sizes[i].max);
	}
	return 0;
}

/* A node that does not spill needs memory for the snapshots, within the smallest node's quota. */
static int check_spill(const struct api_view *view, const struct config *other, struct problem *p)
{
	struct config c = *view->config;

	if (other->storage_spill || !c.storage_spill)
		return 0;
	c.storage_spill = false;
	c.memory_value_bytes = min_u64(c.memory_value_bytes, other->memory_value_bytes);
	return api_hosted_check_config(view, &c, p);
}

unsigned routes_capacity_check(struct daemon *d, const struct http_request *request,
			       struct http_body *body)
{
	struct config other = d->config;
	struct api_view view;
	struct problem p;

	daemon_look(d, &view);
	bool known = api_capacity_is_current(&view);

	if (read_sizes(request, known ? view.region->shard_count : WORKERS_MAX, &other, &p) < 0) {
		body->json = api_error(&p);
		return 400;
	}
	bool fits = !known || (config_capacity_check_node(&view, &other, &p) == 0 &&
			       check_spill(&view, &other, &p) == 0);

	body->json = api_answer("cairn.capacity-check/1");
	api_set(body->json, "fits", known ? json_boolean(fits) : json_null());
	api_set(body->json, "refusal", fits ? json_null() : api_problem(&p));
	return 200;
}
