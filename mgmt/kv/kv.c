/* SPDX-License-Identifier: Apache-2.0 */
#include "mgmt/kv/kv.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "dataplane/client/handle/direct.h"
#include "mgmt/cli/ask.h"
#include "mgmt/cli/chosen.h"
#include "mgmt/cli/user.h"
#include "mgmt/kv/kv_endpoints.h"
#include "mgmt/kv/kv_guard.h"
#include "mgmt/kv/kv_pipe.h"
#include "mgmt/kv/kv_print.h"
#include "mgmt/kv/kv_record.h"
#include "mgmt/kv/kv_ttl.h"
#include "mgmt/kv/lease/kv_lease.h"
#include "mgmt/os/clock.h"

#define ASK_AGAIN_MS 20u
#define NS_PER_MS    1000000

enum ctl_exit kv_exit(enum cairn_status status)
{
	switch (status) {
	case CAIRN_OK:
		return CTL_EXIT_OK;
	case CAIRN_NOT_FOUND:
		return CTL_EXIT_NOT_FOUND;
	case CAIRN_CONFLICT:
		return CTL_EXIT_CONFLICT;
	case CAIRN_NOT_SERVING:
		return CTL_EXIT_UNREACHABLE;
	case CAIRN_DENIED:
		return CTL_EXIT_DENIED;
	case CAIRN_UNKNOWN:
	case CAIRN_EVICTED:
		return CTL_EXIT_UNKNOWN;
	case CAIRN_TOO_LARGE:
	case CAIRN_BAD_REQUEST:
		return CTL_EXIT_USAGE;
	case CAIRN_BUSY:
	case CAIRN_NO_SPACE:
	case CAIRN_NOT_A_NUMBER:
	case CAIRN_OVERFLOW:
	case CAIRN_OLD_RELEASE:
		break;
	}
	return CTL_EXIT_FAILED;
}

struct kv_reason kv_reason_of(enum cairn_status status)
{
	switch (status) {
	case CAIRN_NOT_FOUND:
		return (struct kv_reason) { "CAIRN-0401", "no such key", NULL };
	case CAIRN_CONFLICT:
		return (struct kv_reason) {
			"CAIRN-0402", "the key has a different version",
			"read the key again and retry with its current version"
		};
	case CAIRN_BUSY:
		return (struct kv_reason) {
			"CAIRN-0403", "the node is temporarily overloaded, or a key is locked",
			"try again"
		};
	case CAIRN_NO_SPACE:
		return (struct kv_reason) { "CAIRN-0404", "a node's store or log is nearly full",
					    "run cairnctl health to see which, then delete keys or "
					    "increase [memory] or [storage] wal_bytes" };
	case CAIRN_NOT_SERVING:
		return (struct kv_reason) {
			"CAIRN-0405", "the node is unreachable or not serving; nothing was changed",
			"cairnctl health"
		};
	case CAIRN_TOO_LARGE:
		/* The limits themselves were checked before it was sent. */
		return (struct kv_reason) {
			"CAIRN-0406", "too large for a network link or for a node's store or log",
			"run cairnctl health to find links with a small MTU"
		};
	case CAIRN_DENIED:
		return (struct kv_reason) {
			"CAIRN-0407",
			"the credential is missing, unknown or revoked, or does not cover the key",
			"set CAIRN_KEY to a credential file; cairnctl client list shows the "
			"permissions"
		};
	case CAIRN_UNKNOWN:
		return (struct kv_reason) {
			"CAIRN-0408", "the request got no response and may or may not take effect",
			"read the key and check its version; the request may still take effect "
			"later, even after a newer write"
		};
	case CAIRN_NOT_A_NUMBER:
		return (struct kv_reason) { "CAIRN-0409",
					    "the value is not a 64-bit decimal integer",
					    "set the key to a number first" };
	case CAIRN_OVERFLOW:
		return (struct kv_reason) { "CAIRN-0410",
					    "the result would overflow a 64-bit integer", NULL };
	case CAIRN_EVICTED:
		return (struct kv_reason) {
			"CAIRN-0427",
			"the nodes evicted the session; the request may or may not take effect",
			"read the key to check; use fewer concurrent clients to avoid evictions"
		};
	case CAIRN_OLD_RELEASE:
		return (struct kv_reason) {
			"CAIRN-0429",
			"the nodes and this program are more than one release apart; nothing was "
			"changed",
			"upgrade the older side"
		};
	case CAIRN_OK:
	case CAIRN_BAD_REQUEST:
		break;
	}
	return (struct kv_reason) { "CAIRN-0411", "the request was refused", NULL };
}

/* What CONFLICT means depends on what was compared. */
static struct kv_reason conflict_of(const char *verb, const struct cairn_op *op,
				    const struct cairn_result *result)
{
	struct kv_reason r = kv_reason_of(CAIRN_CONFLICT);

	if (result->kind == CAIRN_DEL_VERSION) {
		r.cure = NULL; /* it is somebody else's, and stays */
		if (result->version.number == 0)
			r.text = "the key no longer exists";
	} else if (result->kind == CAIRN_CAS_VALUE || op->guard == CAIRN_IF_VALUE) {
		r.text = "the key has a different value or does not exist";
		r.cure = "read the key again and retry with its current value";
	} else if (strcmp(verb, "put") == 0) {
		r.text = "the key already exists";
		r.cure = "omit --if-absent to overwrite it";
	}
	return r;
}

/* fail: prints why an operation failed. */
static int fail(const char *verb, const struct cairn_op *op, const struct cairn_result *result,
		bool leased)
{
	struct kv_reason r = result->status == CAIRN_CONFLICT ? conflict_of(verb, op, result)
			     : leased			      ? kv_lease_reason(result->status)
							      : kv_reason_of(result->status);
	char version[CAIRN_VERSION_BYTES], text[128];
	bool known = result->version.number != 0;

	if (result->status == CAIRN_NOT_SERVING && kv_endpoints_hint())
		r.cure = kv_endpoints_hint();
	if (direct_is_undecided(result)) {
		r.text = "the key is undecided, because its expiry or another change cannot "
			 "commit until the cluster accepts writes";
		r.cure = "restore the missing members; see cairnctl health";
	}
	if (result->status == CAIRN_TOO_LARGE && op->kind == CAIRN_EDIT &&
	    (op->value.bytes <= CAIRN_VALUE_BYTES_MAX ||
	     op->compare.bytes > CAIRN_COMPARE_BYTES_MAX)) {
		r.text = "with a TTL or --value-is, the values may total 848 bytes, or 1328 "
			 "including the key; a small MTU lowers these limits";
		r.cure = "use a shorter key or value; cairnctl health lists links with a small MTU";
	} else if (result->status == CAIRN_TOO_LARGE && op->kind != CAIRN_GET && !leased) {
		snprintf(text, sizeof(text), "the key and value (%zu bytes) are %s",
			 op->key.bytes + op->value.bytes + op->compare.bytes, r.text);
		r.text = text;
	}

	return output_fail(kv_exit(result->status), r.id, r.cure, "%s '%s': %s: %s%s%s", verb,
			   kv_text_show(op->key), cairn_status_name(result->status), r.text,
			   known ? "; its version is " : "",
			   known ? cairn_version_print(result->version, version) : "");
}

static void count_servers(const char *endpoints, struct kv_target *t)
{
	uint32_t index = 0;

	for (const char *e = endpoints; index < CAIRN_SERVERS_MAX; e++, index++) {
		e += strspn(e, " \t\r\n");
		if (*e && *e != ',')
			t->servers[t->server_count++] = index;
		e += strcspn(e, ",");
		if (*e == '\0')
			break;
	}
}

static bool has_server(const struct kv_target *t, uint64_t node)
{
	for (uint32_t i = 0; i < t->server_count; i++)
		if (t->servers[i] == node)
			return true;
	return false;
}

/*
 * keep_only: the others' places stay empty: whatever is asked, no other node answers. An empty
 * place also keeps libcairn from looking for more.
 */
static void keep_only(const char *endpoints, uint64_t node, char out[KV_ENDPOINTS_BYTES])
{
	const char *end = node == 0 ? "," : "";
	size_t n = 0;

	for (; n < node; n++) {
		endpoints += strcspn(endpoints, ",") + 1;
		out[n] = ',';
	}
	snprintf(out + n, KV_ENDPOINTS_BYTES - n, "%.*s%s", (int)strcspn(endpoints, ","), endpoints,
		 end);
}

static int connect_target(const struct kv_options *k, const struct cairn_options *options,
			  struct kv_target *t)
{
	struct cairn *c;
	int rc = k->credential ? direct_connect(options, k->credential, &c)
			       : direct_connect_as(options, chosen_cluster()->credential, &c);

	if (rc)
		return rc;
	if (k->session_ttl_ns != 0)
		return direct_session_adopt(c, k->session_ttl_ns, options->error, &t->session);
	t->client = c;
	return 0;
}

int kv_open(const struct kv_options *k, struct kv_target *ret_target, struct feedback *o)
{
	char error[CAIRN_ERROR_BYTES] = "", only[KV_ENDPOINTS_BYTES];
	struct kv_target t = { .server = k->server, .timeout_ns = k->timeout_ns, .feedback = o };
	struct cairn_options options = { .endpoints = k->endpoints,
					 .timeout_ns = k->timeout_ns,
					 .operations_max = k->operations_max,
					 .error = error };

	count_servers(k->endpoints, &t);
	if (k->server != CAIRN_ANY_SERVER && !has_server(&t, k->server))
		return feedback_fail(o, CTL_EXIT_USAGE, "CAIRN-0413",
				     "specify an endpoint's position, from 0, or omit --node",
				     "--node %" PRIu32 ": there is no such endpoint in '%s'",
				     k->server, k->endpoints);
	options.preferred_server = t.server_count ? t.servers[0] : 0;
	if (k->server != CAIRN_ANY_SERVER) {
		options.preferred_server = k->server;
		keep_only(k->endpoints, k->server, only);
		options.endpoints = only;
	}
	int rc = connect_target(k, &options, &t);

	if (rc == -ELIBACC || (rc && strstr(error, "credential ") == error))
		return feedback_fail(o, CTL_EXIT_DENIED, "CAIRN-0407", NULL, "%s", error);
	if (rc)
		return feedback_fail(o, rc == -EINVAL ? CTL_EXIT_USAGE : CTL_EXIT_UNREACHABLE,
				     "CAIRN-0413", "cairnctl help kv get", "endpoints '%s': %s",
				     k->endpoints, *error ? error : strerror(-rc));
	*ret_target = t;
	return CTL_EXIT_OK;
}

static int open_target(const struct ctl_call *call, uint32_t operations_max,
		       uint64_t session_ttl_ns, struct kv_target *ret_target)
{
	struct kv_options k = { args_option(call, "endpoints"), .operations_max = operations_max,
				.timeout_ns = KV_TIMEOUT_NS, .session_ttl_ns = session_ttl_ns };
	uint64_t node = CAIRN_ANY_SERVER, lease = 0;
	char buffer[KV_ENDPOINTS_BYTES];
	int rc;

	rc = args_number(call, "node", (struct ctl_range) { 0, CAIRN_SERVERS_MAX - 1 }, &node);
	if (!rc)
		rc = args_duration(call, "timeout",
				   (struct ctl_range) { 1000000, 3600000000000ull }, &k.timeout_ns);
	if (!rc && args_option(call, "lease"))
		rc = kv_lease_id(args_option(call, "lease"), &lease);
	if (!k.endpoints)
		k.endpoints = chosen_cluster()->endpoints;
	if (!rc && (!k.endpoints || !*k.endpoints)) {
		rc = kv_endpoints(call, buffer);
		k.endpoints = buffer;
	}
	k.server = (uint32_t)node;
	k.credential = kv_endpoints_credential();
	if (!rc)
		rc = kv_open(&k, ret_target, output_feedback());
	if (!rc)
		ret_target->lease = lease;
	return rc;
}

int kv_connect(const struct ctl_call *call, uint32_t operations_max, struct kv_target *ret_target)
{
	return open_target(call, operations_max, 0, ret_target);
}

int kv_open_session(const struct ctl_call *call, uint64_t ttl_ns, struct kv_target *ret_target)
{
	return open_target(call, 0, ttl_ns, ret_target);
}

static int check_size(const char *what, size_t bytes, size_t min, size_t max)
{
	if (bytes >= min && bytes <= max)
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_USAGE, "CAIRN-0406",
			   bytes ? "make it shorter" : "specify a key",
			   "the %s has %zu bytes; expected %zu to %zu", what, bytes, min, max);
}

int kv_key(const char *text, struct cairn_bytes *ret)
{
	static char room[4 * CAIRN_KEY_BYTES_MAX + KV_TEXT_MARK_BYTES + 1];

	*ret = cairn_text(text ? text : "");
	if (ret->bytes >= sizeof(room) || kv_text_argument(ret->data, room, ret))
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_USAGE, "CAIRN-0406",
			   "pass a complete, unmodified line from kv list",
			   "'%s' is not a valid escaped key", text);
}

/* The value argument, or standard input for "-". buffer has one byte more than a value may have. */
static int read_value(const char *text, uint8_t *buffer, struct cairn_op *op)
{
	uint32_t unused;
	size_t n;

	op->value.data = text;
	op->value.bytes = strlen(text);
	if (strcmp(text, "-") == 0) {
		user_open("-", &unused);
		n = fread(buffer, 1, CAIRN_LARGE_BYTES_MAX + 1, stdin);
		if (ferror(stdin))
			return output_fail(CTL_EXIT_FAILED, "CAIRN-0414", NULL,
					   "standard input: %s", strerror(user_errno(errno)));
		op->value.data = buffer;
		op->value.bytes = n;
		if (n > CAIRN_LARGE_BYTES_MAX)
			return output_fail(
				CTL_EXIT_USAGE, "CAIRN-0406", "make it shorter",
				"the value on standard input has over %u bytes; expected 0 to %u",
				CAIRN_LARGE_BYTES_MAX, CAIRN_LARGE_BYTES_MAX);
	}
	return check_size("value", op->value.bytes, 0, CAIRN_LARGE_BYTES_MAX);
}

static bool adds(const struct cairn_op *op)
{
	return op->kind == CAIRN_INCR || op->change == CAIRN_CHANGE_ADD;
}

static bool reads(const struct cairn_op *op)
{
	return op->kind == CAIRN_GET || op->kind == CAIRN_TTL;
}

static int print_json(const struct cairn_op *op, const char *verb, const struct cairn_result *r,
		      bool leased)
{
	static const char *const durabilities[] = { "memory", "quorum", "all" };
	char version[CAIRN_VERSION_BYTES];
	json_t *o = json_pack("{s:s, s:o, s:s, s:s}", "operation", verb, "key",
			      kv_text(op->key.data, op->key.bytes), "status",
			      cairn_status_name(r->status), "version",
			      cairn_version_print(r->version, version));

	if (op->kind == CAIRN_GET && r->status == CAIRN_OK)
		json_object_set_new(o, "value", kv_text(op->value.data, op->value.bytes));
	if (reads(op) && r->status == CAIRN_OK && r->number != 0)
		json_object_set_new(o, "ttl_ms", json_integer(r->number / NS_PER_MS));
	if (adds(op) && r->status == CAIRN_OK) {
		snprintf(version, sizeof(version), "%" PRId64, r->number);
		json_object_set_new(o, "number", json_string(version));
	}
	if (leased) /* a transaction reports neither its durability nor its node */
		return output_json("cairn.kv/1", o);
	if (!reads(op) && r->status == CAIRN_OK && r->durability <= CAIRN_DURABILITY_ALL)
		json_object_set_new(o, "durability", json_string(durabilities[r->durability]));
	json_object_set_new(o, "node",
			    json_integer(r->node == CAIRN_ANY_SERVER ? r->server : r->node));
	return output_json("cairn.kv/1", o);
}

static int print_text(const struct ctl_call *call, const struct cairn_op *op,
		      const struct cairn_result *r)
{
	char version[CAIRN_VERSION_BYTES];

	cairn_version_print(r->version, version);
	if (op->kind == CAIRN_GET) {
		if (args_option(call, "raw"))
			fwrite(op->value.data, 1, op->value.bytes, stdout);
		else
			kv_print_value(op->value);
		if (args_option(call, "with-version"))
			printf("\t%s", version);
		if (!args_option(call, "raw"))
			putchar('\n');
	} else if (op->kind == CAIRN_TTL && r->number == 0) {
		puts("none");
	} else if (op->kind == CAIRN_TTL) {
		printf("%" PRId64 ".%03" PRId64 "s\n", r->number / NS_PER_MS / 1000,
		       r->number / NS_PER_MS % 1000);
	} else if (adds(op)) {
		printf("%" PRId64 "\n", r->number);
	} else {
		printf("%s\n", version);
	}
	return output_flush();
}

/* ask: once. What is read becomes the operation's value. */
static void ask(const struct kv_target *t, struct cairn_op *op, struct cairn_result *ret_result)
{
	static uint8_t room[CAIRN_LARGE_BYTES_MAX];

	if (op->kind != CAIRN_GET) {
		cairn_call(t->client, op, ret_result);
		return;
	}
	*ret_result = (struct cairn_result) { .kind = op->kind, .server = op->server };
	ret_result->status = cairn_submit_read(t->client, op, room, sizeof(room));
	if (ret_result->status != CAIRN_OK)
		return;
	while (cairn_poll(t->client, ret_result, 1) == 0)
		cairn_wait(t->client, CAIRN_NEVER);
	op->value = (struct cairn_bytes) { room, ret_result->value_bytes };
}

/* fits: old and new value go in one request, or the new one apart. */
static bool fits(const struct cairn_op *op)
{
	return op->compare.bytes + op->value.bytes <= CAIRN_VALUE_BYTES_MAX ||
	       (op->compare.bytes <= CAIRN_COMPARE_BYTES_MAX &&
		op->value.bytes > CAIRN_VALUE_BYTES_MAX);
}

/*
 * replace: as cas_value, in two steps: the value is read, and replaced if its version is the same
 * still. When somebody was faster nothing has changed, and BUSY says to ask again.
 */
static void replace(const struct kv_target *t, const struct cairn_op *op,
		    struct cairn_result *ret_result)
{
	struct cairn_op get = *op, cas = *op;

	get.kind = CAIRN_GET;
	ask(t, &get, ret_result);
	ret_result->kind = op->kind;
	if (ret_result->status == CAIRN_NOT_FOUND)
		ret_result->status = CAIRN_CONFLICT;
	if (ret_result->status != CAIRN_OK)
		return;
	if (get.value.bytes != op->compare.bytes ||
	    memcmp(get.value.data, op->compare.data, op->compare.bytes) != 0) {
		ret_result->status = CAIRN_CONFLICT;
		return;
	}
	cas.kind = CAIRN_CAS;
	cas.expected = ret_result->version;
	ask(t, &cas, ret_result);
	if (ret_result->status == CAIRN_CONFLICT)
		ret_result->status = CAIRN_BUSY;
}

/*
 * ask_patiently: what certainly changed nothing is asked again until its time is up: a failover,
 * or a queue that is full for a moment, is shorter than people are patient.
 */
static void ask_patiently(const struct kv_target *t, struct cairn_op *op,
			  struct cairn_result *ret_result)
{
	uint64_t start_ns = kv_record_now(), used_ns = 0;

	do {
		op->timeout_ns = kv_attempt_ns(t->timeout_ns, t->timeout_ns - used_ns);
		if (t->lease != 0)
			kv_lease_put(t->client, t->lease, op, ret_result);
		else if (op->kind == CAIRN_CAS_VALUE && !fits(op))
			replace(t, op, ret_result);
		else
			ask(t, op, ret_result);
		if (ret_result->status != CAIRN_NOT_SERVING && ret_result->status != CAIRN_BUSY)
			return;
		clock_sleep_ms(ASK_AGAIN_MS);
		used_ns = kv_record_now() - start_ns;
	} while (used_ns < t->timeout_ns);
}

/* Runs one operation and prints its outcome. */
static int run_operation(const struct ctl_call *call, struct cairn_op *op, const char *verb)
{
	static struct cairn_result result;
	struct kv_target target;
	uint64_t start_ns;
	FILE *history;
	int rc;

	rc = kv_ttl_options(call, op);
	if (!rc && op->kind >= CAIRN_EDIT && args_option(call, "record"))
		rc = output_fail(CTL_EXIT_USAGE, "CAIRN-0424", "omit --record",
				 "--record does not support TTLs or del --value-is");
	if (!rc)
		rc = kv_key(call->argument[0], &op->key);
	if (!rc)
		rc = check_size("key", op->key.bytes, 1, CAIRN_KEY_BYTES_MAX);
	if (!rc && !reads(op))
		rc = kv_guard(op->key);
	if (!rc)
		rc = kv_connect(call, 16, &target);
	if (rc)
		return rc;
	rc = kv_record_open(call, &history);
	if (rc) {
		cairn_close(target.client);
		return rc;
	}
	op->server = target.server;
	start_ns = kv_record_now();
	ask_patiently(&target, op, &result);
	kv_record_line(history, op, &result, start_ns);
	cairn_close(target.client);
	if (call->format == CTL_JSON)
		rc = print_json(op, verb, &result, target.lease != 0);
	else if (result.status == CAIRN_OK)
		rc = print_text(call, op, &result);
	if (result.status != CAIRN_OK)
		rc = fail(verb, op, &result, target.lease != 0);
	return kv_record_close(call, history, rc);
}

int kv_get(const struct ctl_call *call)
{
	struct cairn_op op = { .kind = CAIRN_GET };

	return run_operation(call, &op, "get");
}

int kv_put(const struct ctl_call *call)
{
	static uint8_t buffer[CAIRN_LARGE_BYTES_MAX + 1];
	struct cairn_op op = { .kind = CAIRN_PUT };
	int rc = read_value(call->argument[1], buffer, &op);

	if (!rc && args_option(call, "lease") &&
	    (args_option(call, "ttl") || args_option(call, "at") || args_option(call, "record")))
		rc = output_fail(CTL_EXIT_USAGE, "CAIRN-0424", "specify only one of them",
				 "--lease cannot be combined with --ttl, --at or --record");
	if (args_option(call, "if-absent"))
		op.kind = CAIRN_CAS; /* expecting version 0 */
	return rc ? rc : run_operation(call, &op, "put");
}

/* read_version: of --version. */
static int read_version(const char *text, const char *cure, struct cairn_version *ret_version)
{
	if (cairn_version_parse(text, ret_version) == 0)
		return CTL_EXIT_OK;
	return output_fail(CTL_EXIT_USAGE, "CAIRN-0415", cure, "'%s' is not a version", text);
}

/* if_value: the EDIT gets the guard of --value-is, if that is given. */
static struct cairn_op if_value(const struct ctl_call *call, struct cairn_op op)
{
	if (args_option(call, "value-is")) {
		op.guard = CAIRN_IF_VALUE;
		op.compare = cairn_text(args_option(call, "value-is"));
	}
	return op;
}

int kv_del(const struct ctl_call *call)
{
	struct cairn_op op = { .kind = CAIRN_DEL };
	const char *version = args_option(call, "version"), *prefix = args_option(call, "prefix");
	int rc = CTL_EXIT_OK;

	if (args_option(call, "value-is")) {
		if (version || prefix)
			return output_fail(
				CTL_EXIT_USAGE, "CAIRN-0424", "specify only one of them",
				"--value-is cannot be combined with --version or --prefix");
		op = if_value(call, (struct cairn_op) { .kind = CAIRN_EDIT,
							.change = CAIRN_CHANGE_DELETE });
	}
	if (prefix && call->argument_count == 0 && !version)
		return kv_delete(call, prefix);
	if (prefix)
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0424", "specify only one of them",
				   "--prefix cannot be combined with a KEY or --version");
	if (call->argument_count == 0)
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0705", "specify a key or --prefix P",
				   "kv del got 0 arguments; expected 1");
	if (version) {
		op.kind = CAIRN_DEL_VERSION;
		rc = read_version(version, "use NUMBER.NODE.INCARNATION, as printed by kv put",
				  &op.expected);
	}
	return rc ? rc : run_operation(call, &op, "del");
}

static int cas_value(const struct ctl_call *call, const char *compare)
{
	static uint8_t buffer[CAIRN_LARGE_BYTES_MAX + 1];
	struct cairn_op op = { .kind = CAIRN_CAS_VALUE, .compare = cairn_text(compare) };
	int rc = read_value(call->argument[1], buffer, &op);

	return rc ? rc : run_operation(call, &op, "cas");
}

int kv_cas(const struct ctl_call *call)
{
	static uint8_t buffer[CAIRN_LARGE_BYTES_MAX + 1];
	struct cairn_op op = { .kind = CAIRN_CAS };
	const char *version = args_option(call, "version");
	const char *compare = args_option(call, "value-is");
	int rc;

	if (!version == !compare)
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0415",
				   "pass --value-is OLD, or --version with the output of kv get "
				   "--with-version (0 if the key must not exist)",
				   "kv cas requires %s",
				   version ? "--version or --value-is, not both"
					   : "an expected version or value");
	if (compare)
		return cas_value(call, compare);
	rc = strcmp(version, "0") == 0 ? CTL_EXIT_OK
				       : read_version(version,
						      "use NUMBER.NODE.INCARNATION, such as "
						      "18.2.3, or 0 if the key must not exist",
						      &op.expected);
	if (!rc)
		rc = read_value(call->argument[1], buffer, &op);
	return rc ? rc : run_operation(call, &op, "cas");
}

int kv_incr(const struct ctl_call *call)
{
	struct cairn_op op = { .kind = CAIRN_INCR, .delta = 1 };
	const char *text = call->argument_count > 1 ? call->argument[1] : "1";
	char *end;

	errno = 0;
	op.delta = strtoll(text, &end, 10);
	if (errno || end == text || *end || text[0] == ' ' || text[0] == '+')
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0416", NULL,
				   "'%s' is not an integer from %" PRId64 " to %" PRId64, text,
				   INT64_MIN, INT64_MAX);
	return run_operation(call, &op, "incr");
}

int kv_ttl(const struct ctl_call *call)
{
	struct cairn_op op = { .kind = CAIRN_TTL };

	return run_operation(call, &op, "ttl");
}

int kv_expire(const struct ctl_call *call)
{
	struct cairn_op op = if_value(call, (struct cairn_op) { .kind = CAIRN_EDIT });

	if (!args_option(call, "ttl") && !args_option(call, "at"))
		return output_fail(CTL_EXIT_USAGE, "CAIRN-0705", "add --ttl 30s, or --at DATE",
				   "kv expire requires a TTL or an expiry time");
	return run_operation(call, &op, "expire");
}

int kv_keep(const struct ctl_call *call)
{
	struct cairn_op op = { .kind = CAIRN_EDIT, .expiry = CAIRN_EXPIRY_CLEAR };

	return run_operation(call, &op, "keep");
}
