/* SPDX-License-Identifier: Apache-2.0 */
/* The blocking shorthands of libcairn. Each builds an operation and waits for its result. */
#include "dataplane/client/include/cairn.h"

enum cairn_status cairn_get(struct cairn *c, struct cairn_bytes key, struct cairn_result *result)
{
	struct cairn_op op = { .kind = CAIRN_GET, .server = CAIRN_ANY_SERVER, .key = key };

	return cairn_call(c, &op, result);
}

enum cairn_status cairn_put(struct cairn *c, struct cairn_bytes key, struct cairn_bytes value,
			    struct cairn_result *result)
{
	struct cairn_op op = {
		.kind = CAIRN_PUT,
		.server = CAIRN_ANY_SERVER,
		.key = key,
		.value = value,
	};

	return cairn_call(c, &op, result);
}

enum cairn_status cairn_del(struct cairn *c, struct cairn_bytes key, struct cairn_result *result)
{
	struct cairn_op op = { .kind = CAIRN_DEL, .server = CAIRN_ANY_SERVER, .key = key };

	return cairn_call(c, &op, result);
}

enum cairn_status cairn_del_version(struct cairn *c, struct cairn_bytes key,
				    struct cairn_version version, struct cairn_result *result)
{
	struct cairn_op op = {
		.kind = CAIRN_DEL_VERSION,
		.server = CAIRN_ANY_SERVER,
		.key = key,
		.expected = version,
	};

	return cairn_call(c, &op, result);
}

enum cairn_status cairn_cas(struct cairn *c, struct cairn_bytes key, struct cairn_version expected,
			    struct cairn_bytes value, struct cairn_result *result)
{
	struct cairn_op op = {
		.kind = CAIRN_CAS,
		.server = CAIRN_ANY_SERVER,
		.key = key,
		.value = value,
		.expected = expected,
	};

	return cairn_call(c, &op, result);
}

enum cairn_status cairn_cas_value(struct cairn *c, struct cairn_bytes key,
				  struct cairn_bytes compare, struct cairn_bytes value,
				  struct cairn_result *result)
{
	struct cairn_op op = {
		.kind = CAIRN_CAS_VALUE,
		.server = CAIRN_ANY_SERVER,
		.key = key,
		.value = value,
		.compare = compare,
	};

	return cairn_call(c, &op, result);
}

enum cairn_status cairn_put_if_absent(struct cairn *c, struct cairn_bytes key,
				      struct cairn_bytes value, struct cairn_result *result)
{
	return cairn_cas(c, key, (struct cairn_version) { 0 }, value, result);
}

enum cairn_status cairn_incr(struct cairn *c, struct cairn_bytes key, int64_t delta,
			     struct cairn_result *result)
{
	struct cairn_op op = {
		.kind = CAIRN_INCR,
		.server = CAIRN_ANY_SERVER,
		.key = key,
		.delta = delta,
	};

	return cairn_call(c, &op, result);
}

enum cairn_status cairn_edit(struct cairn *c, const struct cairn_op *op,
			     struct cairn_result *result)
{
	struct cairn_op edit = *op;

	edit.kind = CAIRN_EDIT;
	edit.server = CAIRN_ANY_SERVER;
	return cairn_call(c, &edit, result);
}

enum cairn_status cairn_put_ttl(struct cairn *c, struct cairn_bytes key, struct cairn_bytes value,
				uint64_t ttl_ns, struct cairn_result *result)
{
	struct cairn_op op = { .key = key,
			       .change = CAIRN_CHANGE_PUT,
			       .value = value,
			       .expiry = CAIRN_EXPIRY_IN,
			       .time_ns = ttl_ns };

	return cairn_edit(c, &op, result);
}

enum cairn_status cairn_expire(struct cairn *c, struct cairn_bytes key, uint64_t ttl_ns,
			       struct cairn_result *result)
{
	struct cairn_op op = { .key = key, .expiry = CAIRN_EXPIRY_IN, .time_ns = ttl_ns };

	return cairn_edit(c, &op, result);
}

enum cairn_status cairn_persist(struct cairn *c, struct cairn_bytes key,
				struct cairn_result *result)
{
	struct cairn_op op = { .key = key, .expiry = CAIRN_EXPIRY_CLEAR };

	return cairn_edit(c, &op, result);
}

enum cairn_status cairn_del_value(struct cairn *c, struct cairn_bytes key,
				  struct cairn_bytes compare, struct cairn_result *result)
{
	struct cairn_op op = { .key = key,
			       .guard = CAIRN_IF_VALUE,
			       .compare = compare,
			       .change = CAIRN_CHANGE_DELETE };

	return cairn_edit(c, &op, result);
}

enum cairn_status cairn_ttl(struct cairn *c, struct cairn_bytes key, struct cairn_result *result)
{
	struct cairn_op op = { .kind = CAIRN_TTL, .server = CAIRN_ANY_SERVER, .key = key };

	return cairn_call(c, &op, result);
}
