/* SPDX-License-Identifier: Apache-2.0 */
/* cairnctl kv txn: runs a transaction from a file (txn_script.h) and prints its results. */
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "mgmt/cli/user.h"
#include "mgmt/common/error_id.h"
#include "mgmt/kv/kv_guard.h"
#include "mgmt/kv/kv_print.h"
#include "mgmt/kv/lease/kv_lease.h"
#include "mgmt/kv/txn_script.h"
#include "replication/core/time_units.h"

#define INPUT_BYTES_MAX (32u << 20) /* leaves space for escapes, and for both branches */

/* `*text` has INPUT_BYTES_MAX + 1 bytes. It is shrunk, so that the results can use the memory. */
static int read_script(const char *path, char **text, struct txn_script *script)
{
	const char *name = strcmp(path, "-") == 0 ? "standard input" : path;
	uint32_t unused;
	int fd = user_open(path, &unused);
	FILE *file = fd < 0 ? NULL : fdopen(fd, "r");
	size_t bytes = file ? fread(*text, 1, INPUT_BYTES_MAX + 1, file) : 0;
	int error = !file || ferror(file) ? user_errno(errno) : 0;

	if (file && fd != STDIN_FILENO)
		fclose(file);
	if (error != 0)
		return output_fail(CTL_EXIT_FAILED, ERROR_INPUT_FAILED, NULL, "%s: %s", name,
				   strerror(error));
	if (bytes > INPUT_BYTES_MAX)
		return output_fail(CTL_EXIT_USAGE, ERROR_TOO_LARGE, "split the transaction",
				   "%s has over %u bytes", name, INPUT_BYTES_MAX);
	char *shrunk = realloc(*text, bytes + 1);

	if (shrunk)
		*text = shrunk;
	(*text)[bytes] = '\0';
	if (!txn_script_parse(script, *text, bytes))
		return output_fail(CTL_EXIT_USAGE, ERROR_TRANSACTION_INVALID,
				   "cairnctl help kv txn", "%s, line %u: %s", name, script->line,
				   script->error);
	return CTL_EXIT_OK;
}

static json_t *item_json(const struct cairn_txn_op *op, const struct cairn_item *item)
{
	char text[CAIRN_VERSION_BYTES];
	json_t *o = json_pack("{s:s, s:o, s:s, s:s}", "operation", txn_script_verb(op), "key",
			      kv_text(op->key.data, op->key.bytes), "status",
			      cairn_status_name(item->status), "version",
			      cairn_version_print(item->version, text));

	if (op->kind == CAIRN_TXN_GET && item->status == CAIRN_OK)
		json_object_set_new(o, "value", kv_text(item->value.data, item->value.bytes));
	if (op->kind == CAIRN_TXN_GET && item->number != 0)
		json_object_set_new(o, "ttl_ms", json_integer(item->number / NSEC_PER_MSEC));
	if (op->kind == CAIRN_TXN_INCR)
		json_object_set_new(o, "number", json_sprintf("%" PRId64, item->number));
	return o;
}

/* Indent an element of "results". JSON strings contain no literal line breaks. */
static int write_indented(const char *text, size_t bytes, void *unused)
{
	(void)unused;
	for (size_t i = 0; i < bytes; i++) {
		putchar_unlocked(text[i]);
		if (text[i] == '\n')
			fputs("    ", stdout);
	}
	return 0;
}

/* The layout is that of output_json(), but only one value at a time is converted. */
static int print_json(const struct cairn_txn_op *ops, const struct cairn_txn_result *result)
{
	printf("{\n  \"" CTL_FIELD_SCHEMA
	       "\": \"cairn.txn/1\",\n  \"status\": \"%s\",\n"
	       "  \"results\": [",
	       cairn_status_name(result->status));
	for (size_t i = 0; i < result->item_count && !output_broken(); i++) {
		json_t *item = item_json(&ops[i], &result->items[i]);

		fputs(i ? ",\n    " : "\n    ", stdout);
		json_dump_callback(item, write_indented, NULL, JSON_INDENT(2) | JSON_ENSURE_ASCII);
		json_decref(item);
	}
	fputs(result->item_count ? "\n  ]" : "]", stdout);
	if (result->status == CAIRN_OK)
		printf(",\n  \"succeeded\": %s", result->succeeded ? "true" : "false");
	puts("\n}");
	return output_flush();
}

static int print_text(const struct cairn_txn_op *ops, const struct cairn_txn_result *result)
{
	for (size_t i = 0; i < result->item_count; i++) {
		const struct cairn_item *item = &result->items[i];
		char text[CAIRN_VERSION_BYTES];

		if (ops[i].kind == CAIRN_TXN_INCR)
			snprintf(text, sizeof(text), "%" PRId64, item->number);
		else
			cairn_version_print(item->version, text);
		if (item->status != CAIRN_OK)
			kv_print_key(ops[i].key);
		else
			kv_print_record(stdout, ops[i].key,
					ops[i].kind == CAIRN_TXN_GET ? item->value
								     : cairn_text(text),
					NULL);
	}
	return output_flush();
}

static int fail(const struct cairn_txn_op *ops, const struct cairn_txn_result *result, bool leased)
{
	struct kv_reason r =
		leased ? kv_lease_reason(result->status) : kv_reason_of(result->status);
	char subject[160] = "txn";

	if (result->status == CAIRN_NOT_A_NUMBER || result->status == CAIRN_OVERFLOW) {
		snprintf(subject, sizeof(subject), "txn: incr '%.120s'",
			 kv_text_show(ops[result->failed_op].key));
	} else if (result->status == CAIRN_UNKNOWN) {
		r.text = "either all writes take effect or none does";
		r.cure = "read the keys to find out which";
	} else if (result->status == CAIRN_BUSY) {
		/* libcairn also returns BUSY if it cannot allocate the results. */
		r.text = "a key stayed locked, a node is overloaded, or the values read do not fit "
			 "in this process's memory; nothing was changed";
		r.cure = "try again, or read fewer large values in one transaction";
	} else if (result->status == CAIRN_TOO_LARGE) {
		r.text = "a transaction may use 1024 keys, read 256 MiB and write 1 MiB, each "
			 "write has the limits of kv put, and a lease may have 1024 keys; nothing "
			 "was changed";
		r.cure = "split the transaction; a small store, log or MTU lowers the limits";
	}
	return output_fail(kv_exit(result->status), r.id, r.cure, "%s: %s: %s", subject,
			   cairn_status_name(result->status), r.text);
}

static int run(const struct ctl_call *call, const struct txn_script *script)
{
	const struct cairn_txn_request *request = &script->request;
	struct cairn_txn_result result;
	const struct cairn_txn_op *ops;
	struct kv_target target;
	int rc = kv_connect(call, 0, &target);

	if (rc)
		return rc;
	if (script->lease != 0)
		cairn_lease_txn(target.client, script->lease, request, &result);
	else
		cairn_txn(target.client, request, &result);
	cairn_close(target.client);
	ops = result.succeeded ? request->then_ops : request->else_ops;
	rc = call->format == CTL_JSON ? print_json(ops, &result) : print_text(ops, &result);
	if (result.status != CAIRN_OK)
		rc = fail(ops, &result, script->lease != 0);
	else if (!rc && !result.succeeded)
		rc = output_fail(CTL_EXIT_CONFLICT, ERROR_CONDITION_FAILED, NULL,
				 "txn: a comparison failed; %s",
				 request->else_count ? "the else operations were executed"
						     : "nothing was changed");
	cairn_txn_result_free(&result);
	return rc;
}

static int guard_writes(const struct cairn_txn_op *ops, size_t count)
{
	int rc = CTL_EXIT_OK;

	for (size_t i = 0; i < count && !rc; i++)
		if (ops[i].kind != CAIRN_TXN_GET)
			rc = kv_guard(ops[i].key);
	return rc;
}

int kv_txn(const struct ctl_call *call)
{
	static struct txn_script script;
	char *text = malloc(INPUT_BYTES_MAX + 1);
	int rc;

	if (!text)
		return output_fail(CTL_EXIT_FAILED, ERROR_INPUT_FAILED, NULL, "txn: out of memory");
	rc = read_script(call->argument[0], &text, &script);
	if (!rc)
		rc = guard_writes(script.then_ops, script.request.then_count);
	if (!rc)
		rc = guard_writes(script.else_ops, script.request.else_count);
	if (!rc)
		rc = run(call, &script);
	free(text);
	return rc;
}
