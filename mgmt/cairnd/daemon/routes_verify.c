/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/cairnd/daemon/routes_verify.h"

#include <inttypes.h>

#include "mgmt/cairnd/api/api_priv.h"
#include "mgmt/cairnd/cluster/cluster_priv.h"

/* ---- the result of a run --------------------------------------------------------------------- */

static json_t *node_json(const struct api_view *view, uint8_t node)
{
	json_t *object = json_object();

	api_set(object, "node", json_integer(node));
	api_set(object, "name", api_text(view->service->state.node[node].name));
	return object;
}

static json_t *nodes_json(const struct api_view *view, uint8_t nodes)
{
	json_t *list = json_array();

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (cluster_in(nodes, n))
			json_array_append_new(list, node_json(view, n));
	return list;
}

static json_t *sample_json(const struct api_view *view, uint8_t node, const struct key_sample *s)
{
	json_t *object = node_json(view, node);
	bool exists = s->flags & SAMPLE_EXISTS;

	api_set(object, "exists", json_boolean(exists));
	api_set(object, "version",
		exists ? json_sprintf("%" PRIu64 ".%u.%u", s->version, writer_node(s->writer),
				      writer_incarnation(s->writer))
		       : json_null());
	api_set(object, "hash", exists ? json_sprintf("%016" PRIx64, s->hash) : json_null());
	api_set(object, "damaged", json_boolean(s->flags & SAMPLE_DAMAGED));
	return object;
}

static const char *kind_of(const struct verify_difference *d)
{
	const struct key_sample *previous = NULL;
	const char *kind = "value";

	for (uint8_t n = 0; n < NODES_MAX; n++) {
		const struct key_sample *s = &d->sample[n];

		if (!cluster_in(d->nodes, n))
			continue;
		if (!(s->flags & SAMPLE_EXISTS))
			return "existence";
		if (previous && (s->version != previous->version || s->writer != previous->writer))
			kind = "version";
		previous = s;
	}
	return kind;
}

static json_t *difference_json(const struct api_view *view, const struct verify_difference *d)
{
	json_t *object = json_object(), *replicas = json_array();
	char hex[2 * KEY_BYTES_MAX + 1] = "";

	for (size_t i = 0; i < min_u32(d->key_bytes, KEY_BYTES_MAX); i++)
		snprintf(hex + 2 * i, 3, "%02x", d->key[i]);
	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (cluster_in(d->nodes, n))
			json_array_append_new(replicas, sample_json(view, n, &d->sample[n]));
	api_set(object, "key_hex", json_string(hex));
	api_set(object, "shard", json_integer(d->shard));
	api_set(object, "kind", json_string(kind_of(d)));
	api_set(object, "suspects", nodes_json(view, d->suspects));
	api_set(object, "replicas", replicas);
	return object;
}

/* With Hermes, a drained node receives no updates, and is compared again after it has rejoined. */
static uint8_t replicas_of(const struct api_view *view)
{
	const struct membership_state *s = &view->service->state;
	uint8_t nodes = verification_suspects(view);

	for (uint8_t n = 0; n < NODES_MAX; n++)
		if (s->node[n].want == WANT_DATA &&
		    (s->engine == ENGINE_RAFT || !(s->node[n].flags & MEMBER_DRAINED)))
			nodes |= (uint8_t)(1u << n);
	return nodes;
}

static json_t *omitted_json(const struct api_view *view, uint8_t nodes)
{
	struct cluster_look look = api_look(view);
	json_t *list = nodes_json(view, nodes), *item;
	size_t i;

	json_array_foreach(list, i, item)
	{
		uint8_t n = (uint8_t)json_integer_value(json_object_get(item, "node"));
		const char *state = cluster_node_state(&look, n);

		if (strcmp(state, CTL_STATE_SERVING) != 0)
			api_set(item, "reason", json_sprintf("its state is %s", state));
		else
			api_set(item, "reason",
				json_string("it is catching up or did not respond"));
	}
	return list;
}

static void add_result(json_t *object, const struct api_view *view, const struct verify_region *r)
{
	json_t *differences = json_array();
	uint64_t differing = 0, undecided = 0, unfinished = 0;
	uint8_t omitted = 0, suspects = 0, missed;
	bool complete;

	for (uint32_t i = 0; i < r->worker_count; i++) {
		const struct verify_run *run = &r->worker[i].run;

		differing += run->differing;
		undecided += run->undecided;
		unfinished += run->unfinished;
		omitted |= run->omitted;
		suspects |= run->suspects;
		for (uint32_t k = 0; k < min_u32(run->listed, VERIFY_LISTED_MAX); k++)
			json_array_append_new(differences,
					      difference_json(view, &run->difference[k]));
	}
	missed = replicas_of(view) & omitted;
	complete = missed == 0 && undecided == 0 && unfinished == 0;
	api_set(object, "equal", json_boolean(complete && differing == 0));
	api_set(object, "complete", json_boolean(complete));
	api_set(object, "differing", api_number(differing));
	api_set(object, "undecided", api_number(undecided));
	api_set(object, "unfinished_shards", api_number(unfinished));
	api_set(object, "compared", nodes_json(view, (uint8_t)~omitted));
	api_set(object, "not_compared", omitted_json(view, missed));
	api_set(object, "suspects", nodes_json(view, suspects));
	api_set(object, "differences", differences);
}

/* ---- routes ---------------------------------------------------------------------------------- */

static bool is_running(const struct verify_region *r)
{
	for (uint32_t i = 0; i < r->worker_count; i++)
		if (atomic_load(&r->worker[i].completed) != atomic_load(&r->worker[i].requested))
			return true;
	return false;
}

static json_t *run_json(const struct api_view *view, const struct verify_region *r)
{
	json_t *object = api_answer(CTL_SCHEMA_VERIFY);
	uint32_t run = atomic_load(&r->worker[0].requested);
	bool done = run != 0 && !is_running(r);
	uint64_t keys = 0;

	for (uint32_t i = 0; i < r->worker_count; i++)
		keys += atomic_load(&r->worker[i].run_keys);
	api_set(object, "pid", json_integer(r->pid));
	api_set(object, "run", json_integer(run));
	api_set(object, "done", json_boolean(done));
	api_set(object, "keys", api_number(keys));
	if (done)
		add_result(object, view, r);
	return object;
}

/* Returns false, with the reason in *p, if this node cannot drive a run. */
static bool can_verify(const struct api_view *view, struct problem *p)
{
	struct totals totals;

	totals_sum(view->region, &totals);
	if (!view->region || !totals_polling(view->region) || api_stalled(view, &totals))
		problem_set(p, PROBLEM_VERIFY_INCOMPLETE,
			    "%s cannot compare the replicas because its state is %s",
			    api_name(view), api_state(view));
	else if (!view->verify || !view->service)
		problem_set(p, PROBLEM_VERIFY_INCOMPLETE, "the dataplane of %s is starting",
			    api_name(view));
	else if (view->service->state.node[view->service->node].want == WANT_WITNESS)
		problem_set(p, PROBLEM_VERIFY_INCOMPLETE, "%s is a witness and holds no data",
			    api_name(view));
	else
		return true;
	problem_cure(p, "run the command on a data node that is serving");
	return false;
}

static unsigned respond(struct daemon *d, bool start, struct http_body *body)
{
	struct verify_region *r;
	struct api_view view;
	struct problem p;

	daemon_look(d, &view);
	r = d->verification.region;
	if (!can_verify(&view, &p)) {
		body->json = api_error(&p);
		return 409;
	}
	if (start && is_running(r)) {
		problem_set(&p, PROBLEM_VERIFY_RUNNING, "%s is already comparing the replicas",
			    api_name(&view));
		body->json = api_error(&p);
		return 409;
	}
	if (start) {
		uint32_t run = atomic_load(&r->worker[0].requested) + 1;

		for (uint32_t i = 0; i < r->worker_count; i++)
			atomic_store(&r->worker[i].requested, run);
	}
	body->json = run_json(&view, r);
	return start ? 202 : 200;
}

unsigned routes_verify_post(struct daemon *d, const struct http_request *request,
			    struct http_body *body)
{
	(void)request;
	return respond(d, true, body);
}

unsigned routes_verify_get(struct daemon *d, const struct http_request *request,
			   struct http_body *body)
{
	(void)request;
	return respond(d, false, body);
}
