#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""access.py BUILD_DIR: what clients and the server may do. Users, denied commands, TLS, the rules
for non-loopback addresses, and the server's confinement."""
import hashlib
import os
import socket
import ssl
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness.resp import answers
from rig import SERVER, Client, Error, Lab, expect, free_port, labs, until

DENIED = ["CONFIG SET appendonly yes", "CONFIG SET dir .", "CONFIG REWRITE", "SHUTDOWN NOSAVE",
          "REPLICAOF NO ONE", "SLAVEOF NO ONE", "FAILOVER", "SYNC", "PSYNC ? -1",
          "REPLCONF ACK 0", "DEBUG SLEEP 0", "MODULE LOAD none", "SAVE", "BGSAVE", "BGREWRITEAOF",
          "CLIENT PAUSE 1", "CLIENT KILL USER cairn-host", "CLIENT NO-EVICT on", "MONITOR",
          "ACL SETUSER x on", "ACL DELUSER cairn-host", "SCRIPT DEBUG SYNC"]
ALLOWED = ["CONFIG GET maxmemory-policy", "INFO", "ROLE", "CLIENT SETNAME worker", "CLIENT LIST",
           "CLIENT ID", "COMMAND COUNT", "SLOWLOG GET", "MEMORY USAGE x", "TIME", "SELECT 3",
           "ACL WHOAMI", "FLUSHDB", "SCRIPT FLUSH", "FUNCTION LIST", "LASTSAVE"]


def setuser(lab, *rules):
    lab.ctl("redis", "--", "acl", "setuser", *rules, code=0)


def commands(database):
    migrate = f"MIGRATE {database.address(0).replace(':', ' ')} key 0 1"
    with database.connect() as client:
        for command in [*DENIED, migrate]:
            reply = client(*command.split())
            expect(isinstance(reply, Error) and ("NOPERM" in reply or "not allowed" in reply),
                   f"{command}: {reply}")
            reply = client("EVAL", "return redis.call(unpack(ARGV))", 0, *command.split())
            expect(isinstance(reply, Error), f"{command} in a script: {reply}")
            replies = client.many([("MULTI",), command.split(), ("EXEC",)])
            expect(replies[2].startswith("EXECABORT"), f"{command} in a transaction: {replies}")
        for command in ALLOWED:
            reply = client(*command.split())
            expect(not isinstance(reply, Error), f"{command}: {reply}")
        client.says(b"jobs", "FUNCTION", "LOAD", "#!lua name=jobs\nredis.register_function("
                    "'push', function(keys) return redis.call('LPUSH', keys[1], 'x') end)")
        client.says(1, "FCALL", "push", 1, "list")
        client.says(Error("WRONGPASS"), "AUTH", "cairn-host", "")


def log_in(database, *credentials):
    def attempt():
        client = Client(database.address(0))
        return client if client("AUTH", *credentials) == "OK" else client.close()

    database.owner()
    return until(attempt, 30, f"{credentials[0]} can log in")


def users(lab, database):
    setuser(lab, "shop", "on", ">one", "~shop:*", "+@all")
    with log_in(database, "shop", "one") as client:
        client.says(1, "LPUSH", "shop:queue", "job")
        client.says(Error("NOPERM"), "LPUSH", "other", "job")
        refusal = client("CONFIG", "SET", "hz", 5)
        expect(refusal.startswith("NOPERM") and "cairnctl hosted set" in refusal, refusal)
        setuser(lab, "shop", ">two", "-lpush")
        log_in(database, "shop", "two").close()
        client.says(Error("NOPERM"), "LPUSH", "shop:queue", "job")
        setuser(lab, "shop", "<one")
        expect(client.has_ended(), "a client is disconnected when its password is removed")
    with log_in(database, "shop", "two") as client:
        lab.ctl("redis", "acl", "deluser", "shop", code=0)
        expect(client.has_ended(), "and when its user is deleted")


def limited_users(lab, database):
    with database.connect() as client:
        names = client("COMMAND", "LIST")
    setuser(lab, "named", *(f"+{name.decode()}" for name in names))
    lab.ctl("redis", "--", "acl", "setuser", "named", "-flushal", code=1)
    lab.ctl("redis", "--", "acl", "setuser", "named", "hosted=No", code=1)
    setuser(lab, "away", "on", ">one", "hosted=other", "~*", "+@all")
    setuser(lab, "prefix", "on", ">one", "~shop:*", "+@all")
    setuser(lab, "worker", "on", ">one", "hosted=jobs", "~*", "&*", "+@all", "-future")
    with log_in(database, "worker", "one") as client, Client(lab.redis(0)) as gateway:
        client.says(0, "DEL", "absent")
        gateway.says("OK", "AUTH", "worker", "one")
        for command in ("GET", "key"), ("FLUSHALL",), ("SUBSCRIBE", "news"), ("ACL", "LIST"):
            gateway.says(Error("NOPERM"), *command)
        gateway.says([b"subscribe", b"+switch-master", 1], "SUBSCRIBE", "+switch-master")
        client.says(Error("WRONGPASS"), "AUTH", "away", "one")
        client.says("OK", "AUTH", "prefix", "one")
        for command in ("FLUSHDB",), ("FLUSHALL",), ("SWAPDB", 0, 1), ("KEYS", "*"), ("SCAN", 0):
            client.says(Error("NOPERM"), *command)
            expect(isinstance(client("EVAL", "return redis.call(unpack(ARGV))", 0, *command),
                              Error), f"{command} in a script")
    lab.ctl("redis", "acl", "deluser", "named", "away", "prefix", "worker", code=0)


def tls(lab, database):
    def certify():
        """Returns the start of the new certificate's fingerprint."""
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                        "ec_paramgen_curve:prime256v1", "-nodes", "-subj", "/CN=cairn", "-keyout",
                        path, "-out", path], check=True, capture_output=True)
        encoded = subprocess.check_output(["openssl", "x509", "-in", path, "-outform", "der"])
        return hashlib.sha256(encoded).hexdigest()[:16]

    path, port = lab.path("server.pem"), free_port()
    certify()
    context = ssl.create_default_context(cafile=path)
    context.check_hostname = False
    lab.configure([0], tls_cert=f'"{path}"', tls_listen=f'"127.0.0.1:{free_port()}"')
    lab.ctl("hosted", "set", "jobs", "--tls-port", port, code=0)
    until(lambda: (r := database.report(0)) and r.is_listening and r.certificate_expires_s, 60,
          "the TLS port is open")
    with Client(database.address(0, port), tls=context) as client:
        value = os.urandom(3 << 20)
        expect(client.many([("SET", "large", value), ("GET", "large"), ("DEL", "large")]) ==
               ["OK", value, 1], "a large value passes through TLS")
        client.says("OK", "QUIT")
        expect(client.has_ended(), "the connection is closed after QUIT")
    expect(answers(database.address(0, port), "PING") is None, "the TLS port refuses plain text")
    renewed = certify()
    until(lambda: lab.ctl("api", "/v1/status", code=0).json()["certificates"] ==
          [{"database": name, "fingerprint": renewed} for name in (None, "jobs")], 60,
          "both services report the renewed certificate")


def other_machines(lab, database):
    lab.set_hosted(0, listen="0.0.0.0")
    until(lambda: "CAIRN-0143" in database.problem(0) and database.role(0) == "owner", 60,
          "the missing password is reported")
    expect(answers(database.address(0), "PING") is None, "the port is closed")
    setuser(lab, "open", "on", "nopass", "~*", "+@all")
    setuser(lab, "admin", "on", ">secret", "~*", "+@all")
    log_in(database, "admin", "secret").close()
    with database.connect() as client:
        client.says(Error("NOAUTH"), "GET", "x")
        client.says(Error("WRONGPASS"), "AUTH", "open", "anything")


def confinement(lab, database):
    """A script stands in for the server, and tries what a compromised one would."""
    secret, probe = lab.path("secret"), lab.path("probe")
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
        attempts = {"read": f": < {secret}", "write": ": > file",
                    "tcp": f": <> /dev/tcp/127.0.0.1/{port}",
                    "udp": f": <> /dev/udp/127.0.0.1/{port}", "library": ": < /bin/sh"}
        with open(secret, "w"), open(probe, "w") as f:
            f.write("#!/bin/bash\n")
            for name, attempt in attempts.items():
                f.write(f"({attempt}) 2>&- && echo probe {name} allowed ||\n"
                        f"echo probe {name} refused\n")
            f.write(f'exec {lab.program("redis")} "$@"\n')
        os.chmod(secret, 0o644)
        os.chmod(probe, 0o755)
        lab.set_hosted(0, server=probe)
        until(lambda: "probe library allowed" in database.log(0), 60, "the probe has run")
    log = database.log(0)
    with open("/proc/sys/kernel/osrelease") as f:
        limits_tcp = tuple(map(int, f.read().split(".")[:2])) >= (6, 7)
    for name in ["udp", *(["read", "write", *["tcp"] * limits_tcp] * ("landlock=yes" in log))]:
        expect(f"probe {name} refused" in log, f"{name} is refused: {log[-2000:]}")
    with open(f"/proc/{database.report(database.owner()).server_pid}/status") as f:
        status = dict(line.split(":", 1) for line in f)
    expect(int(status["CapPrm"], 16) == 0 and int(status["NoNewPrivs"]) == 1 and
           int(status["Seccomp"]) == 2 and "0" not in status["Uid"].split(), f"{status}")


def missing_server(lab, database):
    broken = lab.path("broken")
    with open(broken, "w") as f:
        f.write("#!/bin/sh\necho Bad directive\nexit 1\n")
    os.chmod(broken, 0o755)
    for program, wanted in ((lab.path("none"), ["CAIRN-0180", "valkey-tools"]),
                            (broken, ["CAIRN-0181", "Bad directive"])):
        lab.set_hosted(0, server=program)
        until(lambda: all(text in database.problem(0) for text in wanted), 60, f"{wanted}")
    lab.set_hosted(0, server=lab.program(SERVER))
    with log_in(database, "admin", "secret") as client:
        client.says("OK", "SELECT", 3)
        client.says(2, "FCALL", "push", 1, "list")


def test(build, _):
    with Lab(build) as lab:
        lab.up("--nodes", 1)
        database = lab.create("jobs", "--memory", "24MiB")
        commands(database)
        users(lab, database)
        limited_users(lab, database)
        tls(lab, database)
        other_machines(lab, database)
        confinement(lab, database)
        missing_server(lab, database)


labs.main(test)
