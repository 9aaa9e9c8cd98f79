/* SPDX-License-Identifier: Apache-2.0 */
/* kv_ttl.h: the --ttl and --at options of the kv commands, and the wall clock for backups. */
#ifndef CAIRN_MGMT_KV_KV_TTL_H
#define CAIRN_MGMT_KV_KV_TTL_H
#include "mgmt/kv/kv.h"

/* Convert a PUT, CAS, CAS_VALUE or INCR to the equivalent EDIT. */
static inline void kv_ttl_edit(struct cairn_op *op)
{
	if (op->kind == CAIRN_EDIT)
		return;
	op->change = op->kind == CAIRN_INCR ? CAIRN_CHANGE_ADD : CAIRN_CHANGE_PUT;
	op->expiry = op->kind == CAIRN_INCR ? CAIRN_EXPIRY_KEEP : CAIRN_EXPIRY_CLEAR;
	if (op->kind == CAIRN_CAS)
		op->guard = op->expected.number != 0 ? CAIRN_IF_VERSION : CAIRN_IF_ABSENT;
	if (op->kind == CAIRN_CAS_VALUE)
		op->guard = CAIRN_IF_VALUE;
	op->kind = CAIRN_EDIT;
}

/* If --ttl or --at is given, convert op to an EDIT with that expiry. Returns an exit code. */
int kv_ttl_options(const struct ctl_call *call, struct cairn_op *op);

/* Return Unix time in milliseconds. */
uint64_t kv_ttl_now_ms(void);

#endif
