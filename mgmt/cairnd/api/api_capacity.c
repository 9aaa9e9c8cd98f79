/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/api/api_capacity.h"

#include <inttypes.h>
#include <stdio.h>

#include "mgmt/cairnd/api/api_priv.h"
#include "mgmt/cairnd/node/hosted.h"
#include "replication/core/time_units.h"
#include "replication/membership/capacities.h"

/* Thresholds in thousandths of the limit. A filling log is reported earlier, since it slows down.
 */
#define LOG_NOTICE    587u
#define LOG_WARNING   823u
#define STORE_WARNING 947u
#define REFUSING      960u /* a full log refuses growth until it has fallen to about this level */

#define COMMAND_BYTES  96u
#define FORECAST_BYTES 96u
#define RESERVED_BYTES 160u
#define NAMES_BYTES    (NODES_MAX * (MEMBERSHIP_NAME_BYTES + 2))

const struct resource_terms api_capacity_terms[RESOURCE_COUNT] = {
	[RESOURCE_KEYS] = { "keys", "keys", "[memory] keys_max" },
	[RESOURCE_MEMORY] = { "memory", "of memory", "[memory] value_bytes" },
	[RESOURCE_LOG] = { "log", "of log", "[storage] wal_bytes" },
};

struct resource_use {
	uint64_t used, limit; /* summed over the workers */
	uint64_t available;   /* for data that spreads evenly over the shards */
	uint32_t permille;    /* of the fullest worker's limit; at most 1000 */
	uint8_t nodes;	      /* bitmap of the nodes that set the limit */
};

const char *api_capacity_text(enum resource r, uint64_t amount, char out[API_CAPACITY_TEXT_BYTES])
{
	bool is_large = amount >= 10ull << 30;

	if (r == RESOURCE_KEYS)
		snprintf(out, API_CAPACITY_TEXT_BYTES, "%" PRIu64 " keys", amount);
	else
		snprintf(out, API_CAPACITY_TEXT_BYTES, "%.1f %s %s",
			 (double)amount / (is_large ? 1 << 30 : 1 << 20), is_large ? "GiB" : "MiB",
			 api_capacity_terms[r].unit);
	return out;
}

/* ---- measurement ----------------------------------------------------------------------------- */

/* Returns the nodes that count towards the quota and have as much of a resource as `node`. */
static uint8_t nodes_like(const struct api_view *view, uint8_t node, enum resource r)
{
	struct capacity all[NODES_MAX] = { 0 };
	uint8_t nodes = (uint8_t)(1u << node);

	if (view->service)
		capacities_in_force(&view->service->state, all);
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (all[n].workers != 0 && all[n].of[r] == all[node].of[r])
			nodes |= (uint8_t)(1u << n);
	return nodes;
}

static struct resource_use measure(const struct api_view *view, enum resource r)
{
	struct resource_use use = { 0 };
	double fullest = -1;

	for (uint16_t i = 0; i < totals_workers(view->region); i++) {
		struct quota_stats q = view->region->extra[i].stats.quota;
		uint64_t limit = q.limit.of[r];
		double fraction = (double)min_u64(q.used.of[r], limit) / (double)max_u64(limit, 1);

		use.used += q.used.of[r];
		use.limit += limit;
		if (fraction > fullest && q.node[r] < NODES_MAX) {
			fullest = fraction;
			use.nodes = nodes_like(view, q.node[r], r);
			use.permille =
				(uint32_t)(min_u64(q.used.of[r], limit) * 1000 / max_u64(limit, 1));
		}
	}
	use.available = fullest < 0 ? 0 : (uint64_t)((1 - fullest) * (double)use.limit + 0.5);
	return use;
}

/* Space that is reserved for hosted databases is not available to other writers. */
static struct resource_use measure_unreserved(const struct api_view *view, enum resource r)
{
	struct resource_use use = measure(view, r);
	const struct hosted *h = view->hosted;

	if (!h || h->catalog.count == 0 || !(h->summary.flags & SUMMARY_HOSTED_SERVES))
		return use;
	struct hosted_spare reserved = hosted_reserved(h);
	const int64_t left[RESOURCE_COUNT] = {
		[RESOURCE_KEYS] = h->spare.keys - reserved.keys,
		[RESOURCE_MEMORY] = h->spare.bytes - reserved.bytes,
		[RESOURCE_LOG] = h->spare.log_bytes - reserved.log_bytes,
	};

	use.available = min_u64(use.available, (uint64_t)max_i64(left[r], 0));
	use.permille = (uint32_t)((use.limit - use.available) * 1000 / max_u64(use.limit, 1));
	return use;
}

static enum resource find_scarcest(const struct api_view *view)
{
	enum resource scarcest = RESOURCE_KEYS;

	for (enum resource r = RESOURCE_MEMORY; r < RESOURCE_COUNT; r++)
		if (measure_unreserved(view, r).permille >
		    measure_unreserved(view, scarcest).permille)
			scarcest = r;
	return scarcest;
}

bool api_capacity_is_current(const struct api_view *view)
{
	return view->region && view->service && strcmp(api_state(view), CTL_STATE_SERVING) == 0;
}

static bool is_serving(const struct api_view *view, uint8_t node)
{
	struct cluster_look look = api_look(view);

	return look.service && strcmp(cluster_node_state(&look, node), CTL_STATE_SERVING) == 0;
}

enum resource api_capacity_exhausted(const struct api_view *view)
{
	enum resource r = find_scarcest(view);
	uint8_t nodes = measure(view, r).nodes;
	struct totals t;

	totals_sum(view->region, &t);
	for (uint8_t n = 0; n < NODES_MAX && !(nodes >> view->config->node_id & 1); n++)
		if ((nodes >> n & 1) && is_serving(view, n))
			return RESOURCE_COUNT;
	return t.space != SPACE_OK ? r : RESOURCE_COUNT;
}

/* Returns the resource of which a node outside service has less than the data needs, or -1. */
static int find_shortage(const struct api_view *view, uint8_t node)
{
	const struct membership_state *s = &view->service->state;
	struct totals t;

	if (s->capacity[node].workers == 0 || (s->node[node].flags & MEMBER_LEAVING) ||
	    is_serving(view, node))
		return -1;
	totals_sum(view->region, &t);
	for (enum resource r = 0; r < RESOURCE_COUNT; r++)
		if (measure(view, r).used > s->capacity[node].of[r] * capacity_unit(r) +
						    (r == RESOURCE_KEYS ? t.tombstones : 0))
			return (int)r;
	return -1;
}

/* ---- forecasts ------------------------------------------------------------------------------- */

void api_capacity_sample(const struct api_view *view, struct growth growth[RESOURCE_COUNT])
{
	for (enum resource r = 0; r < RESOURCE_COUNT && api_capacity_is_current(view); r++)
		growth_sample(&growth[r], measure_unreserved(view, r).permille, view->now_ns);
}

/* Returns 0 if the resource is not growing. */
static uint64_t seconds_left(const struct api_view *view, enum resource r)
{
	return view->growth ? growth_left_s(&view->growth[r], view->now_ns) : 0;
}

static enum resource find_soonest(const struct api_view *view, enum resource otherwise)
{
	enum resource soonest = otherwise;

	for (enum resource r = 0; r < RESOURCE_COUNT; r++) {
		uint64_t left_s = seconds_left(view, r), least_s = seconds_left(view, soonest);

		if (left_s != 0 && (least_s == 0 || left_s < least_s))
			soonest = r;
	}
	return soonest;
}

/* Returns the end of a sentence about the resource `subject`, or "" without an estimate for `r`. */
static const char *forecast(const struct api_view *view, enum resource r, enum resource subject,
			    char text[FORECAST_BYTES])
{
	static const struct {
		uint64_t seconds;
		const char *name;
	} units[] = { { SEC_PER_DAY, "days" },
		      { SEC_PER_HOUR, "hours" },
		      { SEC_PER_MIN, "minutes" } };
	uint64_t left_s = seconds_left(view, r);
	size_t i = 0;

	if (left_s == 0)
		return "";
	while (i + 1 < ARRAY_LEN(units) && left_s < 2 * units[i].seconds)
		i++;
	snprintf(text, FORECAST_BYTES, "; at this growth rate, %s%sfull within %" PRIu64 " %s",
		 r == subject ? "" : api_capacity_terms[r].setting, r == subject ? "" : " is ",
		 max_u64(left_s / units[i].seconds + 1, 2), units[i].name);
	return text;
}

/* ---- status ---------------------------------------------------------------------------------- */

static const char *node_names(const struct api_view *view, uint8_t nodes, char out[NAMES_BYTES])
{
	const struct membership_state *s = view->service ? &view->service->state : NULL;
	bool is_all = s && raft_bits(nodes) > 1;
	size_t at = 0;

	out[0] = 0;
	for (uint8_t n = 0; s && n < NODES_MAX; n++) {
		if (nodes >> n & 1)
			at += (size_t)snprintf(out + at, NAMES_BYTES - at, "%s%.15s",
					       at ? ", " : "", s->node[n].name);
		else if (s->node[n].want == WANT_DATA)
			is_all = false;
	}
	return is_all ? "all nodes" : out[0] ? out : "this node";
}

static json_t *resource_json(const struct resource_use *use)
{
	json_t *nodes = json_array();

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (use->nodes >> n & 1)
			json_array_append_new(nodes, json_integer(n));
	return json_pack("{s:i, s:o, s:o, s:o, s:o}", "percent", (int)(use->permille / 10), "used",
			 api_number(use->used), "limit", api_number(use->limit), "available",
			 api_number(use->available), "limited_by", nodes);
}

/* Returns the part of a resource that hosted databases have reserved, but do not use yet. */
static uint64_t held_in_reserve(const struct api_view *view, enum resource r)
{
	return measure(view, r).available - measure_unreserved(view, r).available;
}

static uint64_t reservation_of(const struct hosted *h, uint32_t index, enum resource r)
{
	return r == RESOURCE_KEYS ? h->catalog.database[index].reserved_keys
				  : h->catalog.database[index].reserved_bytes;
}

static const char *describe_reserve(const struct api_view *view, enum resource r,
				    char text[RESERVED_BYTES])
{
	const struct hosted *h = view->hosted;
	char amount[API_CAPACITY_TEXT_BYTES];
	uint32_t largest = 0;

	if (held_in_reserve(view, r) == 0)
		return "";
	for (uint32_t i = 1; i < h->catalog.count; i++)
		if (reservation_of(h, i, r) > reservation_of(h, largest, r))
			largest = i;
	snprintf(text, RESERVED_BYTES, "; %s reserved for %s %.63s",
		 api_capacity_text(r, held_in_reserve(view, r), amount),
		 h->catalog.count == 1 ? "the hosted database" : "hosted databases, most for",
		 h->catalog.database[largest].name);
	return text;
}

static json_t *resource_details_json(const struct api_view *view, enum resource r)
{
	struct resource_use use = measure_unreserved(view, r);
	json_t *object = resource_json(&use);
	uint64_t left_s = seconds_left(view, r);

	api_set(object, "reserved", api_number(held_in_reserve(view, r)));
	api_set(object, "left_s", left_s != 0 ? api_number(left_s) : json_null());
	return object;
}

static json_t *capacity_json(const struct api_view *view)
{
	enum resource scarcest = find_scarcest(view);
	struct resource_use use = measure_unreserved(view, scarcest);
	json_t *object = resource_json(&use), *resources = json_object();
	char amount[API_CAPACITY_TEXT_BYTES], names[NAMES_BYTES], text[512];
	char reserve[RESERVED_BYTES], growth[FORECAST_BYTES];

	snprintf(text, sizeof(text), "%u%% used, %s available, limited by %s on %s%s%s",
		 use.permille / 10, api_capacity_text(scarcest, use.available, amount),
		 api_capacity_terms[scarcest].setting, node_names(view, use.nodes, names),
		 describe_reserve(view, scarcest, reserve),
		 forecast(view, find_soonest(view, scarcest), scarcest, growth));
	api_set(object, "resource", json_string(api_capacity_terms[scarcest].name));
	api_set(object, "text", api_text(text));
	for (enum resource r = 0; r < RESOURCE_COUNT; r++)
		api_set(resources, api_capacity_terms[r].name, resource_details_json(view, r));
	api_set(object, "resources", resources);
	return object;
}

/*
 * Returns a command that enlarges the smallest nodes: to this node's size if that is larger, and
 * otherwise to twice that size. It changes one node unless all members are equally small.
 */
static const char *raise_command(const struct api_view *view, enum resource r, uint8_t smallest,
				 char out[COMMAND_BYTES])
{
	static const char *const settings[RESOURCE_COUNT] = {
		[RESOURCE_KEYS] = "memory.keys_max",
		[RESOURCE_MEMORY] = "memory.value_bytes",
		[RESOURCE_LOG] = "storage.wal_bytes",
	};
	const struct membership_state *s = view->service ? &view->service->state : NULL;
	const struct config *c = view->config;
	uint64_t own = r == RESOURCE_KEYS     ? c->memory_keys_max
		       : r == RESOURCE_MEMORY ? c->memory_value_bytes
					      : c->storage_wal_bytes;
	uint64_t size = smallest >> c->node_id & 1 ? 2 * own : own;
	bool is_all = !s || smallest == 0 || (s->members & ~smallest) == 0;

	snprintf(out, COMMAND_BYTES, "cairnctl config set %s=%llu%s%s%.15s", settings[r],
		 (unsigned long long)(r == RESOURCE_KEYS ? size : round_up(size, 1u << 20) >> 20),
		 r == RESOURCE_KEYS ? "" : "MiB", is_all ? "" : " --node ",
		 is_all ? "" : s->node[__builtin_ctz(smallest)].name);
	return out;
}

static void describe_shortage(const struct api_view *view, uint8_t node, enum resource r,
			      struct problem *p)
{
	const struct membership_state *s = &view->service->state;
	char needed[API_CAPACITY_TEXT_BYTES], size[API_CAPACITY_TEXT_BYTES];
	char command[COMMAND_BYTES];

	problem_set(p, PROBLEM_STORE_TOO_SMALL,
		    "%.15s is too small: the data needs %s, but it has %s", s->node[node].name,
		    api_capacity_text(r, measure(view, r).used, needed),
		    api_capacity_text(r, s->capacity[node].of[r] * capacity_unit(r), size));
	problem_cure(p, "raise %s on %.15s, as in: %s. Otherwise run: cairnctl node remove %u",
		     api_capacity_terms[r].setting, s->node[node].name,
		     raise_command(view, r, (uint8_t)(1u << node), command), node);
}

void api_capacity_status(const struct api_view *view, json_t *object)
{
	bool is_current = api_capacity_is_current(view);
	struct problem p;
	json_t *member;
	size_t i;

	api_set(object, "capacity", is_current ? capacity_json(view) : json_null());
	json_array_foreach(json_object_get(object, CTL_FIELD_MEMBERS), i, member)
	{
		uint8_t node = (uint8_t)json_integer_value(json_object_get(member, "node"));
		int r = is_current ? find_shortage(view, node) : -1;

		if (r >= 0)
			describe_shortage(view, node, (enum resource)r, &p);
		api_set(member, "too_small", r >= 0 ? api_problem(&p) : json_null());
	}
}

/* ---- warnings -------------------------------------------------------------------------------- */

static void report(const struct api_view *view, enum resource r, const char *effect, json_t *list)
{
	char amount[API_CAPACITY_TEXT_BYTES], names[NAMES_BYTES], buffer[FORECAST_BYTES];
	char command[COMMAND_BYTES];
	struct resource_use use = measure(view, r);
	const char *where = node_names(view, use.nodes, names);
	bool grows = use.permille < REFUSING;
	struct problem p;

	problem_set(&p, r == RESOURCE_LOG ? PROBLEM_LOG_LOW : PROBLEM_STORE_LOW,
		    "the data uses %u%% of the %s that %s on %s allows%s%s", use.permille / 10,
		    api_capacity_text(r, use.limit, amount), api_capacity_terms[r].setting, where,
		    effect, grows ? forecast(view, r, r, buffer) : "");
	problem_cure(&p, "delete keys, or raise %s on %s, as in: %s", api_capacity_terms[r].setting,
		     where, raise_command(view, r, use.nodes, command));
	must(json_array_append_new(list, api_problem(&p)) == 0);
}

static void warn_above(const struct api_view *view, enum resource r, uint32_t threshold,
		       json_t *list)
{
	uint32_t permille = measure(view, r).permille;
	struct totals t;

	if (permille < threshold)
		return;
	totals_sum(view->region, &t);
	bool refuses = t.space != SPACE_OK && (permille >= REFUSING || r == find_scarcest(view));

	report(view, r,
	       refuses ? ": writes that need space are being rejected"
		       : ": writes will soon be rejected",
	       list);
}

void api_capacity_warnings(const struct api_view *view, json_t *list)
{
	bool keys =
		measure(view, RESOURCE_KEYS).permille >= measure(view, RESOURCE_MEMORY).permille;
	struct problem p;

	warn_above(view, keys ? RESOURCE_KEYS : RESOURCE_MEMORY, STORE_WARNING, list);
	warn_above(view, RESOURCE_LOG, LOG_WARNING, list);
	for (uint8_t n = 0; api_capacity_is_current(view) && n < NODES_MAX; n++) {
		int r = find_shortage(view, n);

		if (r < 0)
			continue;
		describe_shortage(view, n, (enum resource)r, &p);
		must(json_array_append_new(list, api_problem(&p)) == 0);
	}
}

void api_capacity_notices(const struct api_view *view, json_t *list)
{
	uint32_t permille = measure(view, RESOURCE_LOG).permille;

	if (permille >= LOG_NOTICE && permille < LOG_WARNING)
		report(view, RESOURCE_LOG, "", list);
}

/* ---- metrics --------------------------------------------------------------------------------- */

void api_capacity_metrics(const struct api_view *view, struct exposition *e)
{
	bool known = api_capacity_is_current(view);
	struct resource_use use[RESOURCE_COUNT] = { 0 };
	enum resource scarcest = known ? find_scarcest(view) : RESOURCE_KEYS;

	for (enum resource r = 0; known && r < RESOURCE_COUNT; r++)
		use[r] = measure_unreserved(view, r);
	exposition_begin(e, "cairn_capacity_used_ratio");
	if (known)
		exposition_sample(e, NULL, use[scarcest].permille * 1000ull);
	exposition_begin(e, "cairn_capacity_available_keys");
	if (known)
		exposition_sample(e, NULL, use[RESOURCE_KEYS].available);
	exposition_begin(e, "cairn_capacity_available_bytes");
	for (enum resource r = RESOURCE_MEMORY; known && r < RESOURCE_COUNT; r++)
		exposition_sample(e, &api_capacity_terms[r].name, use[r].available);
	exposition_begin(e, "cairn_capacity_remaining_seconds");
	for (enum resource r = 0; known && r < RESOURCE_COUNT; r++)
		if (seconds_left(view, r) != 0)
			exposition_sample(e, &api_capacity_terms[r].name,
					  seconds_left(view, r) * USEC_PER_SEC);
	exposition_begin(e, "cairn_member_limits_capacity");
	for (uint8_t n = 0; known && n < NODES_MAX; n++) {
		const struct membership_node *node = &view->service->state.node[n];

		if (node->want == WANT_DATA)
			exposition_sample(e, (const char *const[]) { node->name, node->name },
					  use[scarcest].nodes >> n & 1);
	}
}
