#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""applications.py BUILD_DIR: `app create` separates applications at the gateway and in hosted
databases, and the gateway's rules agree with those of the real server."""
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.parse import unquote, urlsplit

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from rig import Client, Error, Lab, expect, labs, until


def create(lab, *args, data=None):
    return urlsplit(lab.ctl("app", "create", *args, code=0, data=data).out.strip())


def log_in(url, *words):
    """Logs in with these words and the URL's password, once the server has the user."""
    def attempt():
        client = Client(f"{url.hostname}:{url.port}")
        client(*words, unquote(url.password))
        is_user = client("ACL", "WHOAMI") == url.username.encode()
        return client if is_user else client.close()

    return until(attempt, 30, f"{url.username} logs in with {words}")


def gateway_users(lab):
    lab.ctl("kv", "put", "native", "kept", code=0)
    with Client(lab.redis(0)) as operator:
        operator.many([("SELECT", 14), ("SET", "earlier", "application")])
    with ThreadPoolExecutor(4) as pool:
        urls = list(pool.map(lambda n: create(lab, f"app{n}"), range(4)))
    expect({url.path for url in urls} == {"/10", "/11", "/12", "/13"}, f"free databases: {urls}")
    for url in urls:
        with log_in(url, "AUTH", url.username) as client:
            client.says(None, "GET", "owner")
            client.says("OK", "FLUSHALL")
            client.says("OK", "SET", "owner", url.username)
            client.says(Error("NOPERM"), "SELECT", 0)
            client.says(Error("NOPERM"), "ACL", "SETUSER", url.username, "alldbs")
    for url in urls:
        with log_in(url, "AUTH") as client:
            client.says("OK", "SELECT", url.path[1:])
            client.says(url.username.encode(), "GET", "owner")
    expect(lab.ctl("kv", "get", "native", code=0).out.strip() == "kept", "the native key survives")
    return urls[0]


def own_passwords(lab):
    password, options = "p@ss/wörd:%41 #?", ("--password-file", "-")
    url = create(lab, "shop", *options, data=password + "\n")
    expect(unquote(url.password) == password, f"the password is escaped: {url}")
    log_in(url, "AUTH").close()
    expect(create(lab, "shop", *options, data=password) == url, "the command can be repeated")
    for args in ("shop",), ("other", *options), ("shop", "--db", 1, *options):
        refusal = lab.ctl("app", "create", *args, code=5, data=password)
        expect("CAIRN-0466" in refusal.err, f"{refusal}")
    for args in ("default",), ("Shop",), ("other", "--db", 1, "--hosted", "jobs"):
        lab.error("CAIRN-0465", 2, "app", "create", *args)
    shared = lab.ctl("app", "create", "sharer", "--db", url.path[1:], "-o", "json", code=0).json()
    expect(shared["url"].endswith(url.path) and shared["password"] in shared["url"], f"{shared}")


def exhaustion(lab):
    for n in range(8):
        create(lab, f"filler{n}")
    lab.error("CAIRN-0466", 5, "app", "create", "late")
    expect("late" not in lab.ctl("redis", "acl", "users", code=0).out, "no user remains")


def hosted_user(lab, gateway_url):
    lab.ctl("app", "create", "worker", "--hosted", "jbos", code=3)
    url = create(lab, "worker", "--hosted", "jobs")
    logins = ("AUTH", "worker"), ("AUTH",), ("AUTH", "default"), ("HELLO", 2, "AUTH", "default")
    for words in logins:
        with log_in(url, *words) as client:
            client.says("OK", "SET", "key", words[0])
            client.says(Error("NOPERM"), "ACL", "LIST")
            client.says(Error("NOPERM"), "ACL", "GETUSER", "default")
            client.says(Error("WRONGPASS"), "AUTH", gateway_url.password)
            client.says(Error("WRONGPASS"), "AUTH", gateway_url.username, gateway_url.password)
    with Client(lab.redis(0)) as gateway:
        gateway.says("OK", "AUTH", url.password)
        gateway.says(Error("NOPERM"), "GET", "native")
        names = {master[1] for master in gateway("SENTINEL", "MASTERS")}
        expect(names == {b"jobs", b"hosted:jobs"}, f"it discovers only its database: {names}")
    return url


def rules_of_the_server(lab, database, url):
    with database.connect() as server, Client(lab.redis(0)) as gateway:
        for number, line in enumerate(server("ACL", "LIST")):
            gateway.says("OK", "ACL", "SETUSER", f"copy{number}", *line.split()[2:], "off")
        categories = {*server("ACL", "CAT"), *gateway("ACL", "CAT"), b"array"}
        gateway.says("OK", "ACL", "SETUSER", "worker", *(b"+@" + name for name in categories),
                     "-set")
    with log_in(url, "AUTH") as client:
        until(lambda: isinstance(client("SET", "key", 1), Error), 30, "the server has the rules")
        client.says(1, "DEL", "key")


def test(build, _):
    with Lab(build) as lab:
        lab.up("--nodes", 1)
        database = lab.create("jobs", "--memory", "24MiB")
        gateway_url = gateway_users(lab)
        own_passwords(lab)
        exhaustion(lab)
        rules_of_the_server(lab, database, hosted_user(lab, gateway_url))


labs.main(test)
