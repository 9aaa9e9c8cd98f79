/* SPDX-License-Identifier: Apache-2.0 */
/* kv_ttl.h: --ttl and --at of the kv commands; the wall clock of backups. */
#ifndef CAIRN_MGMT_KV_KV_TTL_H
#define CAIRN_MGMT_KV_KV_TTL_H
#include "mgmt/kv/kv.h"

/* kv_ttl_edit: the PUT, CAS, CAS_VALUE or INCR becomes the EDIT that does the same. */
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

/*
 * kv_ttl_options: with one of them op becomes an EDIT that sets the deadline. CTL_EXIT_OK, or
 * the exit code of its error.
 */
int kv_ttl_options(const struct ctl_call *call, struct cairn_op *op);

/* kv_ttl_now_ms: since 1970. */
uint64_t kv_ttl_now_ms(void);

#endif
