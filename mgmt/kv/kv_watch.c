/* SPDX-License-Identifier: Apache-2.0 */
/* cairnctl kv watch: prints the events of a watch, one per line. */
#include <unistd.h>

#include "mgmt/kv/kv.h"
#include "mgmt/kv/kv_print.h"
#include "mgmt/kv/seen_values.h"
#include "replication/core/time_units.h"

#define IDLE_NS (250 * NSEC_PER_MSEC) /* between checks for a closed pipe */

struct printer {
	bool json;
	bool quiet; /* --changes: the initial state is not printed */
	bool deletions, new_values;
	bool started, warned;
	struct cairn_bytes key; /* empty for a prefix */
	struct seen_values seen;
	uint64_t left; /* PUT and DELETE events */
};

static const char *const event_names[] = {
	[CAIRN_EVENT_PUT] = "put", [CAIRN_EVENT_DELETE] = "del", [CAIRN_EVENT_SYNCED] = "synced"
};

static void print_json(const struct cairn_event *e)
{
	json_t *o = json_pack("{s:s}", "event", event_names[e->kind]);
	char version[CAIRN_VERSION_BYTES];

	if (e->kind != CAIRN_EVENT_SYNCED)
		json_object_set_new(o, "key", kv_text(e->key.data, e->key.bytes));
	if (e->kind == CAIRN_EVENT_PUT) {
		json_object_set_new(o, "value", kv_text(e->value.data, e->value.bytes));
		json_object_set_new(o, "version",
				    json_string(cairn_version_print(e->version, version)));
	}
	if (e->ttl_ns != 0)
		json_object_set_new(o, "ttl_ms",
				    json_integer((json_int_t)(e->ttl_ns / NSEC_PER_MSEC)));
	kv_print_json(o);
}

static void print_text(const struct cairn_event *e)
{
	printf("%s\t", event_names[e->kind]);
	if (e->kind == CAIRN_EVENT_PUT)
		kv_print_record(stdout, e->key, e->value, NULL);
	else
		kv_print_key(e->key);
}

static bool passes_filter(struct printer *p, const struct cairn_event *e)
{
	if (e->kind == CAIRN_EVENT_DELETE)
		seen_values_delete(&p->seen, e->key);
	if (e->kind != CAIRN_EVENT_PUT)
		return true;
	return !p->deletions && (!p->new_values || seen_values_put(&p->seen, e->key, e->value));
}

static void print_event(struct printer *p, const struct cairn_event *e)
{
	bool synced = e->kind == CAIRN_EVENT_SYNCED;

	p->quiet &= !synced;
	if (!passes_filter(p, e) || p->quiet || p->left == 0)
		return;
	p->left -= !synced;
	if (p->json)
		print_json(e);
	else if (synced)
		puts(event_names[e->kind]);
	else
		print_text(e);
}

static void on_event(struct printer *p, const struct cairn_event *e)
{
	/* A caller that waits for a deletion must not miss one that preceded the watch. */
	if (p->deletions && p->key.bytes != 0 && !p->started && e->kind == CAIRN_EVENT_SYNCED)
		print_event(p, &(struct cairn_event) { .kind = CAIRN_EVENT_DELETE, .key = p->key });
	p->started = true;
	p->warned = false;
	print_event(p, e);
}

static int fail(enum cairn_status status)
{
	struct kv_reason r = kv_reason_of(status);

	if (status == CAIRN_CONFLICT) {
		r.text = "the cluster has been recovered or created again";
		r.cure = "start a new watch";
	} else if (status == CAIRN_BAD_REQUEST) {
		r.text = "the key is empty";
		r.cure = "add --prefix to watch all keys";
	}
	return output_fail(kv_exit(status), r.id, r.cure, "watch: %s: %s",
			   cairn_status_name(status), r.text);
}

static int follow(struct printer *p, struct kv_target *target, struct cairn_watcher *watcher)
{
	enum cairn_status status = CAIRN_NOT_FOUND;
	const struct cairn_event *event;

	while (p->left != 0 && !output_broken()) {
		status = cairn_watch_next(watcher, status == CAIRN_OK ? 0 : IDLE_NS, &event);
		kv_check_credential(target);
		if (status == CAIRN_OK) {
			on_event(p, event);
			continue;
		}
		int rc = output_flush();

		if (rc || output_is_closed())
			return rc;
		if (status == CAIRN_NOT_FOUND)
			continue;
		if (status != CAIRN_NOT_SERVING || !p->started)
			return fail(status);
		if (!p->warned)
			output_note("no node is serving the watch; it resumes when one does");
		p->warned = true;
	}
	return output_flush();
}

int kv_watch(const struct ctl_call *call)
{
	struct cairn_watch_options options = { .prefix = args_option(call, "prefix") != NULL };
	struct printer p = { .json = call->format == CTL_JSON,
			     .quiet = args_option(call, "changes") != NULL,
			     .deletions = args_option(call, "deletions") != NULL,
			     .new_values = args_option(call, "new-values") != NULL,
			     .left = UINT64_MAX };
	struct cairn_watcher *watcher = NULL;
	enum cairn_status status;
	struct kv_target target;
	int rc = args_number(call, "count", (struct ctl_range) { 1, INT64_MAX }, &p.left);

	if (!rc)
		rc = kv_key(call->argument[0], &options.key);
	if (!rc)
		rc = kv_connect(call, 1, &target);
	if (rc)
		return rc;
	options.keys_only = p.deletions;
	if (!options.prefix)
		p.key = options.key;
	status = cairn_watch(target.client, &options, &watcher);
	rc = status == CAIRN_OK ? follow(&p, &target, watcher) : fail(status);
	seen_values_free(&p.seen);
	cairn_watch_close(watcher);
	cairn_close(target.client);
	return rc;
}
