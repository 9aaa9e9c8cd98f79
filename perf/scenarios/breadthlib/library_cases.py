# SPDX-License-Identifier: Apache-2.0
"""The calls of libcairn, each with the nearest Redis commands for the peers. A name lists the
functions that its load times, directly or in their asynchronous form."""
from functools import partial

from breadthlib.cases import BYTES, KEYS, MIB, Case
from breadthlib.gateway_cases import MANY, NUMBER, SET_OWN, STRING, VOLATILE

INLINE = BYTES.up_to(848)  # CAIRN_VALUE_BYTES_MAX
BATCH = KEYS.up_to(1024)  # CAIRN_TXN_KEYS_MAX
LOCK_VALUE = BYTES.up_to(512)  # CAIRN_LOCK_VALUE_BYTES_MAX
GET = "GET {k} -> ${size}"
LOCK = "SET {c} {v} NX EX 90000 -> +OK then DEL {c} -> :1"
APPEND = "XADD {k} * record {v} -> $"

read = partial(Case, scale=BYTES, fill=STRING)
write = partial(Case, scale=BYTES, fill=STRING, writes=True)
create = partial(Case, scale=BYTES, writes=True)
listing = partial(Case, request="KEYS k:* -> *{size}", scale=KEYS, fill=MANY, keys=1, clients=1)
lone_read = partial(Case, fill=VOLATILE, keys=1, clients=1, varies=True)
lone_write = partial(Case, writes=True, keys=1, clients=1, varies=True)

CASES = [
    read("cairn_get", GET, scale=INLINE, call="get"),
    read("cairn_read", GET, call="get"),
    read("cairn_read, 1 client", GET, clients=1, call="get"),
    create("cairn_put", "SET {k} {v} -> +OK", call="put"),
    create("cairn_put, 1 client", "SET {k} {v} -> +OK", clients=1, call="put"),
    create("cairn_put and cairn_del", SET_OWN + "DEL {c} -> :1", call="del"),
    create("cairn_put_if_absent and cairn_del_version", "SETNX {c} {v} -> :1 then DEL {c} -> :1",
           call="put_if_absent"),
    create("cairn_put and cairn_del_value", SET_OWN + "DEL {c} -> :1", scale=INLINE,
           call="del_value"),
    # On a hot key, Cairn would have to retry while the peers would not.
    write("cairn_cas", "SET {c} {v} XX -> +OK", hot=None, call="cas"),
    write("cairn_cas_value", "SET {k} {v} XX -> +OK", scale=INLINE.up_to(INLINE.high // 2),
          call="cas_value"),
    Case("cairn_incr", "INCR {k} -> :", fill=NUMBER, writes=True, call="incr"),
    write("cairn_edit", "SETRANGE {k} 0 {n} -> :{size}", scale=INLINE, call="edit"),
    create("cairn_put_ttl", "SET {k} {v} EX 90000 -> +OK", call="put_ttl"),
    write("cairn_expire", "EXPIRE {k} 90000 -> :1", call="expire"),
    write("cairn_expire and cairn_persist", "EXPIRE {c} 90000 -> :1 then PERSIST {c} -> :1",
          call="persist"),
    read("cairn_ttl", "PTTL {k} -> :", fill=VOLATILE, varies=True, call="ttl"),
    create("cairn_txn", "MSET [ {c}:{i} {v} ] -> +OK", scale=BATCH, call="txn"),
    create("cairn_txn on one value", "MSET {c}:000000 {v} -> +OK", hot=None, call="txn"),
    read("cairn_get_many", "MGET [ {c}:{i} ] -> *{size}", scale=BATCH, fill=MANY, call="get_many"),

    listing("cairn_scan_open and cairn_scan_next", call="scan"),
    listing("cairn_range_open and cairn_scan_next", call="range"),
    listing("cairn_count", request="DBSIZE -> :{size}", call="count"),
    listing("cairn_watch of a prefix", request="MGET [ {c}:{i} ] -> *{size}", call="watch"),
    lone_write("cairn_put and cairn_watch_next", "SET {k} {v} -> +OK ; PUBLISH news {v} -> :",
               BYTES, subscribers=1, call="watch_next"),
    lone_read("cairn_watch_sync", "EXISTS {k} -> :1", call="watch_sync"),

    lone_write("cairn_lease_grant and cairn_lease_revoke", LOCK, call="lease_grant"),
    lone_write("cairn_lease_renew", "EXPIRE {k} 90000 -> :1", fill=VOLATILE, call="lease_renew"),
    lone_read("cairn_lease_inspect", "PTTL {k} -> :", call="lease_inspect"),
    lone_read("cairn_lease_list", "KEYS k:* -> *1", call="lease_list"),
    lone_write("cairn_lease_put", "SET {k} {v} EX 90000 -> +OK", BYTES, call="lease_put"),
    lone_write("cairn_lease_txn",
               "MULTI -> +OK ; [ SET {c}:{i} {v} EX 90000 -> +QUEUED ; ] EXEC -> *{size}",
               BATCH.up_to(1023), call="lease_txn"),
    lone_write("cairn_session_open, cairn_session_lease and cairn_session_close", LOCK,
               reconnects=True, call="session_open"),
    lone_write("cairn_lock_acquire and cairn_lock_release", LOCK, LOCK_VALUE, call="lock_acquire"),
    lone_read("cairn_leader_get", GET, LOCK_VALUE, call="leader_get"),
    lone_read("cairn_observe and cairn_observer_next", GET, LOCK_VALUE, call="observe"),

    lone_write("cairn_log_claim, cairn_log_release and cairn_log_delete", LOCK, call="log_claim"),
    lone_write("cairn_log_append and cairn_log_commit", APPEND, BYTES, call="log_append"),
    lone_read("cairn_log_open and cairn_log_read", "XRANGE {k} - + -> *1", BYTES,
              peer_fill=APPEND, fill="", call="log_read"),
    lone_write("cairn_log_snapshot_begin, cairn_log_snapshot_write and cairn_log_snapshot_publish",
               "SET {k} {v} -> +OK", BYTES, call="log_snapshot"),
]

# The 16 concurrent reads share 32 keys.
TARGETS = [read("cairn_read of shared keys", GET, scale=BYTES.at(MIB), call="get")]

# Why a function has no row. The keys are regular expressions.
UNTIMED = {
    r"cairn_(submit\w*|poll|wait|call)|cairn_lock_(start|wait)|cairn_log_(confirm|sync)":
        "It is another form or a step of the calls that have rows.",
    r"cairn_(connect|close|open|restores|unrestored|counter|text|sleep_ns|range_skip)"
    r"|cairn_\w*(_?fd|_close|_free|_error|_name|_text|cluster|_cancel|_abort|_remaining_ns)"
    r"(?<!session_close)|cairn_version\w+|cairn_(scan_place|watch_node|log_status|log_set_note)"
    r"|cairn_lock_(held|token|poll|wait_ended)":
        "It makes no request of its own.",
    r"cairn_log_trim": "The writer trims by itself in the row of the snapshots.",
}
