# SPDX-License-Identifier: Apache-2.0
"""The gateway's commands. One that removes its key is timed with the write that restores it."""
from dataclasses import replace
from functools import partial

from breadthlib.cases import BYTES, FIELDS, KEYS, KIB, MIB, NONE, Case, Scale

STRING, VOLATILE, NUMBER = "SET {k} {v}", "SET {k} {v} EX 90000", "SET {k} 1"
HASH, MANY = "HSET {k} [ {g} {v} ]", "MSET [ {k}:{i} {v} ]"
USER = "ACL SETUSER app on >secret-of-app ~* &* +@all"
SET_OWN = "SET {c} {v} -> +OK then "
FUTURE = 4_000_000_000  # a Unix time

read = partial(Case, scale=BYTES, fill=STRING)
write = partial(Case, scale=BYTES, fill=STRING, writes=True)
create = partial(Case, scale=BYTES, writes=True)
count = partial(Case, fill=NUMBER, writes=True)
read_hash = partial(Case, scale=FIELDS, fill=HASH, keys=100)
write_hash = partial(Case, scale=FIELDS, fill=HASH, keys=100, writes=True)
read_many = partial(Case, scale=KEYS, fill=MANY)
write_many = partial(Case, scale=KEYS, writes=True)
survey = partial(Case, scale=KEYS, fill=MANY, keys=1, clients=1)
describe = partial(Case, varies=True)

STRINGS = [
    read("GET", "GET {k} -> ${size}"),
    read("GET, pipelined", "GET {k} -> ${size}", scale=BYTES.up_to(64 * KIB), pipeline=16),
    read("GET, 1 client", "GET {k} -> ${size}", clients=1),
    read("GET of one key", "GET {k} -> ${size}", scale=BYTES.at(MIB), keys=1),
    Case("GET of an absent key", "GET {k} -> nil"),
    Case("GET with a long key", "GET {k}{v} -> $1", BYTES.up_to(64 * KIB - 10), "SET {k}{v} 1"),
    read_many("MGET", "MGET {k}:000000 [ {K}:{i} ] -> *", scale=KEYS.up_to(KEYS.high - 1)),
    read("GETRANGE", "GETRANGE {k} 0 15 -> $"),
    read("SUBSTR", "SUBSTR {k} 0 15 -> $"),
    read("STRLEN", "STRLEN {k} -> :{size}"),
    read("LCS", "LCS {k} {k} LEN -> :{size}", scale=BYTES.up_to(KIB)),
    create("SET", "SET {k} {v} -> +OK"),
    create("SET, pipelined", "SET {k} {v} -> +OK", scale=BYTES.up_to(64 * KIB), pipeline=16),
    create("SET, 1 client", "SET {k} {v} -> +OK", clients=1),
    create("SET with a long key", "SET {k}{v} {n} -> +OK", scale=BYTES.up_to(64 * KIB - 10)),
    create("SETNX and DEL", "SETNX {c} {v} -> :1 then DEL {c} -> :1"),
    create("SETEX", "SETEX {k} 90000 {v} -> +OK"),
    create("PSETEX", "PSETEX {k} 90000000 {v} -> +OK"),
    write_many("MSET", "MSET [ {c}:{i} {v} ] -> +OK"),
    write_many("MSETNX and UNLINK",
               "MSETNX [ {c}:{i} {v} ] -> :1 then UNLINK [ {c}:{i} ] -> :{size}"),
    write("GETSET", "GETSET {k} {v} -> ${size}"),
    create("SET and GETDEL", SET_OWN + "GETDEL {c} -> ${size}"),
    write("GETEX", "GETEX {k} EX 9000{n} -> ${size}"),
    create("SET and DELIFEQ", SET_OWN + "DELIFEQ {c} {v} -> :1"),
    create("SET and DELEX", SET_OWN + "DELEX {c} IFEQ {v} -> :1"),
    write("APPEND", "APPEND {k} {n} -> :", scale=BYTES.up_to(MIB - 64 * KIB), grows=True),
    write("SETRANGE", "SETRANGE {k} {last} {n} -> :{size}"),
    count("INCR", "INCR {k} -> :"),
    count("DECR", "DECR {k} -> :"),
    count("INCRBY", "INCRBY {k} 5 -> :"),
    count("DECRBY", "DECRBY {k} 5 -> :"),
    count("INCRBYFLOAT", "INCRBYFLOAT {k} 0.5 -> $"),
]

GENERIC = [
    create("SET and DEL", SET_OWN + "DEL {c} -> :1"),
    write_many("MSET and DEL", "MSET [ {c}:{i} {v} ] -> +OK then DEL [ {c}:{i} ] -> :{size}"),
    read("EXISTS", "EXISTS {k} -> :1"),
    read_many("EXISTS of many keys", "EXISTS [ {c}:{i} ] -> :{size}"),
    read_many("TOUCH", "TOUCH [ {c}:{i} ] -> :{size}"),
    read("TYPE", "TYPE {k} -> +string"),
    write("EXPIRE", "EXPIRE {k} 9000{n} -> :1"),
    write("PEXPIRE", "PEXPIRE {k} 9000000{n} -> :1"),
    write("EXPIREAT", f"EXPIREAT {{k}} {FUTURE // 10}{{n}} -> :1"),
    write("PEXPIREAT", f"PEXPIREAT {{k}} {FUTURE * 100}{{n}} -> :1"),
    write("EXPIRE and PERSIST", "EXPIRE {c} 90000 -> :1 then PERSIST {c} -> :1"),
    *(read(name, f"{name} {{k}} -> :", fill=VOLATILE, varies=True)
      for name in ("TTL", "PTTL", "EXPIRETIME", "PEXPIRETIME")),
    read("TTL, pipelined", "TTL {k} -> :", fill=VOLATILE, varies=True, pipeline=16),
    write("RENAME and back", "RENAME {c} {c}:new -> +OK then RENAME {c}:new {c} -> +OK",
          hot="MULTI -> +OK ; RENAME {k} new -> +QUEUED ; RENAME new {K} -> +QUEUED ; EXEC -> *2"),
    write("RENAMENX and back", "RENAMENX {c} {c}:new -> :1 then RENAMENX {c}:new {c} -> :1",
          hot="MULTI -> +OK ; RENAMENX {k} new -> +QUEUED ; RENAMENX new {K} -> +QUEUED ; "
              "EXEC -> *2"),
    write("COPY", "COPY {k} {K}:copy REPLACE -> :1"),
    write("MOVE and back", "MOVE {c} 1 -> :1 ; SELECT 1 -> +OK then "
                           "MOVE {c} 0 -> :1 ; SELECT 0 -> +OK"),
    survey("SCAN, first page", "SCAN 0 -> *2", varies=True),
    survey("KEYS", "KEYS * -> *{size}"),
    survey("RANDOMKEY", "RANDOMKEY -> $17", varies=True),
    survey("DBSIZE", "DBSIZE -> :{size}"),
    *(write_many(f"MSET and {name}", f"MSET [ {{c}}:{{i}} {{v}} ] -> +OK then {name} SYNC -> +OK",
                 clients=1) for name in ("FLUSHDB", "FLUSHALL")),
    read("OBJECT ENCODING", "OBJECT ENCODING {k} -> $", varies=True),
    read("OBJECT REFCOUNT", "OBJECT REFCOUNT {k} -> :1"),
    read("MEMORY USAGE", "MEMORY USAGE {k} -> :", varies=True),
]

BITMAPS = [
    read("GETBIT", "GETBIT {k} {last} -> :0|:1"),
    write("SETBIT twice", "SETBIT {c} 0 1 -> :0 then SETBIT {c} 0 0 -> :1"),
    read("BITCOUNT", "BITCOUNT {k} -> :"),
    read("BITPOS", "BITPOS {k} 1 -> :1"),
    write("BITOP", "BITOP OR {k}:result {K} {k} -> :{size}", keys=16),
    write("BITFIELD", "BITFIELD {k} INCRBY u8 0 1 -> *1"),
    read("BITFIELD_RO", "BITFIELD_RO {k} GET u8 0 -> *1"),
]

HASHES = [
    read_hash("HGET", "HGET {k} {f} -> $"),
    read_hash("HGET, pipelined", "HGET {k} {f} -> $", pipeline=16),
    read_hash("HMGET", "HMGET {k} {f} {f} {f} -> *3"),
    read_hash("HMGET of all fields", "HMGET {k} [ {g} ] -> *{size}"),
    read_hash("HGETALL", "HGETALL {k} -> *{double}"),
    read_hash("HKEYS", "HKEYS {k} -> *{size}"),
    read_hash("HVALS", "HVALS {k} -> *{size}"),
    read_hash("HLEN", "HLEN {k} -> :{size}"),
    read_hash("HEXISTS", "HEXISTS {k} {f} -> :1"),
    read_hash("HSTRLEN", "HSTRLEN {k} {f} -> :"),
    read_hash("HSCAN, first page", "HSCAN {k} 0 -> *2", varies=True),
    read_hash("HRANDFIELD", "HRANDFIELD {k} -> $3", varies=True),
    write_hash("HSET", "HSET {k} {f} {w} -> :0"),
    write_hash("HMSET of all fields", "HMSET {k} [ {g} {w} ] -> +OK"),
    write_hash("HDEL and HSETNX", "HDEL {c} aaa -> :1 then HSETNX {c} aaa {v} -> :1"),
    write_hash("HINCRBY", "HINCRBY {k} {f} 1 -> :"),
    write_hash("HINCRBY of one key", "HINCRBY {k} {f} 1 -> :", scale=FIELDS.at(1000), keys=1),
    write_hash("HINCRBYFLOAT", "HINCRBYFLOAT {k} {f} 1 -> $", varies=True),
]

TRANSACTIONS = [
    write_many("MULTI, SETs and EXEC",
               "MULTI -> +OK ; [ SET {c}:{i} {v} -> +QUEUED ; ] EXEC -> *{size}"),
    count("MULTI, INCR, EXPIRE and EXEC",
          "MULTI -> +OK ; INCR {k} -> +QUEUED ; EXPIRE {K} 90000 -> +QUEUED ; EXEC -> *2"),
    Case("MULTI, SETs and DISCARD",
         "MULTI -> +OK ; [ SET {c}:{i} {v} -> +QUEUED ; ] DISCARD -> +OK", KEYS, hot=None),
    read_many("WATCH and UNWATCH", "WATCH [ {c}:{i} ] -> +OK then UNWATCH -> +OK",
              scale=KEYS.up_to(1024)),
    # On a hot key, most attempts would abort, and an abort must not count as a request.
    write("WATCH, GET, SET and EXEC", "WATCH {c} -> +OK ; GET {c} -> ${size} then "
          "MULTI -> +OK ; SET {c} {v} -> +QUEUED ; EXEC -> *1", hot=None),
]

SOURCE = Scale("B", 64, MIB)
LOAD = "SCRIPT LOAD {script}"
PEEK, BUMP = "return redis.call('get', KEYS[1])", "return redis.call('incr', KEYS[1])"
SCRIPTS = [
    count("EVAL", "EVAL {script} 1 {k} -> :", scale=SOURCE, script=BUMP),
    Case("EVAL_RO", "EVAL_RO {script} 1 {k} -> $1", SOURCE, NUMBER, script=PEEK),
    count("EVALSHA, rate limiter", "EVALSHA {sha} 1 {k} 90000 -> :", fill=LOAD, script=(
        "local n = redis.call('incr', KEYS[1]) "
        "if n == 1 then redis.call('expire', KEYS[1], ARGV[1]) end return n")),
    count("SET NX and EVALSHA, lock", "SET {c} me NX EX 90000 -> +OK then "
          "EVALSHA {sha} 1 {c} me -> :1", fill=LOAD, script=(
              "return redis.call('get', KEYS[1]) == ARGV[1] and redis.call('del', KEYS[1]) or 0")),
    write_many("EVALSHA on many keys", "EVALSHA {sha} {size} [ {c}:{i} ] -> :{size}", fill=LOAD,
               scale=KEYS.up_to(10_000),  # more would exceed the default of script_ms
               script="for _, key in ipairs(KEYS) do redis.call('incr', key) end return #KEYS"),
    Case("EVALSHA_RO", "EVALSHA_RO {sha} 1 {k} -> $1", NONE, f"{NUMBER} ; {LOAD}", script=PEEK),
    Case("SCRIPT LOAD", LOAD + " -> $40", SOURCE, script=PEEK),
    Case("SCRIPT EXISTS", "SCRIPT EXISTS {sha} -> *1", fill=LOAD, script=PEEK),
    Case("SCRIPT FLUSH", "SCRIPT FLUSH -> +OK", clients=1),
    Case("FUNCTION FLUSH", "FUNCTION FLUSH -> +OK", clients=1),
]

SUBSCRIBERS, CHANNELS = Scale("subscriber", 1, 1000), Scale("channel", 1, 10_000)
PUBLISH = "PUBLISH news {v} -> :"
PUBSUB = [
    describe("PUBLISH", PUBLISH, SUBSCRIBERS),
    describe("PUBLISH, 1 client", PUBLISH, SUBSCRIBERS, clients=1),
    describe("PUBLISH to 1 subscriber", PUBLISH, BYTES.up_to(16 * KIB), subscribers=1, clients=1),
    Case("SPUBLISH without subscribers", "SPUBLISH news {v} -> :0", BYTES.up_to(16 * KIB)),
    *(Case(f"{kind}SUBSCRIBE and {kind}UNSUBSCRIBE",
           f"{kind}SUBSCRIBE [ {{c}}:{{i}} ] -> [ *3 ] then "
           f"{kind}UNSUBSCRIBE [ {{c}}:{{i}} ] -> [ *3 ]", CHANNELS) for kind in ("", "P", "S")),
    *(describe(f"PUBSUB {name}", f"PUBSUB {name} -> *|:")
      for name in ("CHANNELS", "SHARDCHANNELS", "NUMPAT")),
    *(Case(f"PUBSUB {name}", f"PUBSUB {name} [ channel{{i}} ] -> *{{double}}", CHANNELS)
      for name in ("NUMSUB", "SHARDNUMSUB")),
]

CONNECT = Case("connect, AUTH, PING and QUIT", "AUTH app secret-of-app -> +OK then "
               "PING -> +PONG then QUIT -> +OK", fill=USER, reconnects=True)
CONNECTION = [
    Case("ECHO", "ECHO {v} -> ${size}", BYTES),
    CONNECT,
    replace(CONNECT, name="TLS, " + CONNECT.name, tls=True),
    read("TLS, GET", "GET {k} -> ${size}", tls=True, hot=None),
    Case("AUTH", "AUTH app secret-of-app -> +OK", fill=USER),
    Case("CLIENT SETNAME and GETNAME", "CLIENT SETNAME app -> +OK ; CLIENT GETNAME -> $3"),
    Case("ACL SETUSER and DELUSER", "ACL SETUSER guest on -> +OK then ACL DELUSER guest -> :1",
         writes=True, clients=1),
    describe("ACL GETUSER", "ACL GETUSER app -> *", fill=USER),
    *(describe(request.partition(" ->")[0], request) for request in (
        "PING -> +PONG", "HELLO 2 -> *", "SELECT 0 -> +OK", "RESET -> +RESET", "WAIT 1 0 -> :",
        "WAITAOF 1 1 0 -> *2", "CLIENT ID -> :", "CLIENT SETINFO LIB-NAME app -> +OK",
        "CLIENT INFO -> $", "CLIENT LIST -> $", "CLIENT REPLY ON -> +OK",
        "CLIENT KILL ID 999999999 -> :0", "CLIENT NO-EVICT OFF -> +OK",
        "CLIENT NO-TOUCH OFF -> +OK", "CLIENT UNPAUSE -> +OK", "CLIENT TRACKING OFF -> +OK",
        "COMMAND COUNT -> :", "COMMAND LIST -> *", "COMMAND INFO GET -> *1",
        "COMMAND DOCS GET -> *", "COMMAND GETKEYS GET a -> *1",
        "COMMAND GETKEYSANDFLAGS GET a -> *1", "ACL LIST -> *", "ACL USERS -> *",
        "ACL WHOAMI -> $7", "ACL CAT -> *", "ACL GENPASS -> $64", "INFO -> $", "ROLE -> *",
        "TIME -> *2", "CONFIG GET maxmemory -> *2", "CONFIG SET maxmemory 0 -> +OK",
        "CONFIG RESETSTAT -> +OK")),
]

# Sizes for which the project has set targets. A seed does not change them.
TARGETS = [
    *(read_hash("HGET, pipelined", "HGET {k} {f} -> $", scale=FIELDS.at(size), pipeline=16)
      for size in (1000, 4000)),
    *(write_hash("HINCRBY", "HINCRBY {k} {f} 1 -> :", scale=FIELDS.at(size))
      for size in (1000, 4000)),
    read("STRLEN", "STRLEN {k} -> :{size}", scale=BYTES.at(512 * KIB)),
    read("GETRANGE", "GETRANGE {k} 1000 1015 -> $16", scale=BYTES.at(512 * KIB)),
    write("APPEND", "APPEND {k} 0123456789abcde{n} -> :", scale=BYTES.at(512 * KIB), grows=True),
    read("GET", "GET {k} -> ${size}", scale=BYTES.at(MIB)),
    describe("PUBLISH, 16 clients", PUBLISH, BYTES.at(64), subscribers=1),
]

CASES = [*STRINGS, *GENERIC, *BITMAPS, *HASHES, *TRANSACTIONS, *SCRIPTS, *PUBSUB, *CONNECTION]

# Why a command has no row. The keys are regular expressions for "COMMAND" or "COMMAND SUBCOMMAND".
UNTIMED = {
    r"\w+ HELP|LOLWUT": "It returns a fixed text, whose length differs between the systems.",
    r"CLUSTER \w+|READONLY|READWRITE|ASKING": "The peers accept it only as a Redis Cluster.",
    r"SENTINEL \S+": "The peers accept it only as a Sentinel.",
    r"SCRIPT KILL": "It always replies with an error, because no script is running.",
    r"SLOWLOG \w+|ACL LOG": "Its reply depends on the slow or refused commands of earlier rows.",
    r"CONFIG REWRITE": "The peers run without a configuration file, and reply with an error.",
}
