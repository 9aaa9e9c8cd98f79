/* SPDX-License-Identifier: Apache-2.0 */
/* model.h: a sequential Redis server with a few keys. It shares no command code with the gateway.
 */
#ifndef CAIRN_TESTS_GATEWAY_MODEL_H
#define CAIRN_TESTS_GATEWAY_MODEL_H

#include "tests/gateway/op.h"

enum model_type { MODEL_ABSENT, MODEL_STRING, MODEL_NUMBER, MODEL_HASH };

/* All zeros if the key is absent. The structure has no padding, so it can be hashed. */
struct model_key {
	uint32_t type; /* enum model_type */
	uint32_t bytes;
	uint64_t digest; /* of a string's or number's text */
	int64_t number;
	int64_t field[OP_FIELDS]; /* 0 if the field is absent */

	/* If ttl_ms is not 0, the key expires at some instant between the two times. */
	int64_t ttl_ms;
	int64_t earliest_ns, latest_ns;
};

struct model {
	struct model_key key[OP_KEYS_MAX];
};

/*
 * Run a command, script or EXEC, and set the bitmap of the keys that it has written. Returns false
 * if the operation ended with OP_OK and a different reply. The model is then undefined.
 */
bool model_apply(struct model *m, const struct op *op, uint8_t *ret_written);

#endif
