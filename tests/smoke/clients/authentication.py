#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""authentication.py BUILD_DIR [capture]: credentials, rotation and bad key files in a secure lab.
With `capture`, which needs root, checks that encrypted traffic shows no key or value."""
import os
import re
import socket
import subprocess
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect, main, note, until


def reported(lab, kind):
    return {entry["id"] for node in lab.nodes() for entry in node.get(kind, ())}


def credentials(lab):
    key = lab.path("shop.key")
    shop = {"env": {"CAIRN_KEY": key}}
    endpoints = ["-e", ",".join("gw:" + e for e in lab.description()["gateway"])]
    large = "0123456789" * 30000
    lab.ctl("kv", "put", "private", "x", code=0)
    lab.error("CAIRN-0407", 4, "kv", "get", "private", *endpoints)
    lab.ctl("client", "add", "shop", "--read", "shop/", "--write", "shop/", "--out", key, code=0)
    lab.error("CAIRN-0635", 5, "client", "add", "shop", "--read", "")
    lab.ctl("kv", "put", "shop/a", "-", *endpoints, data=large, code=0, **shop)
    expect(lab.ctl("kv", "get", "shop/a", *endpoints, **shop).out == large + "\n", "a large value")
    expect(lab.ctl("kv", "list", "shop/", **shop).out == "shop/a\n", "a scan of its own prefix")
    for watch, code in (["shop/a"], 0), (["--prefix", "shop/"], 0), (["--prefix", "shop"], 4):
        lab.ctl("kv", "watch", *watch, "--count", 1, code=code, **shop)
    for command in ["get", "private"], ["put", "private", "y"], ["list"], ["count", "sho"]:
        lab.ctl("kv", *command, *endpoints, code=4, **shop)
    for command in ["kv", "list"], ["kv", "count"], ["kv", "export"], ["backups", "export", "-"]:
        err = lab.ctl(*command, *endpoints, code=4, **shop).err
        expect("CAIRN_KEY" in err and "health" not in err, f"the fix for {command}: {err}")
    lab.ctl("client", "grant", "shop", "--read", "priv", code=0)
    lab.ctl("kv", "get", "private", code=0, **shop)
    lab.error("CAIRN-0634", 3, "client", "revoke", "shop", "--read", "private")
    lab.ctl("client", "revoke", "shop", "--read", "priv", code=0)
    lab.ctl("kv", "get", "private", code=4, **shop)
    lab.ctl("client", "rotate", "shop", "--out", key + "2", code=0)
    lab.ctl("kv", "count", "shop/", code=0, **shop)
    lab.ctl("client", "retire", "shop", code=0)
    lab.ctl("kv", "count", "shop/", code=4, **shop)
    os.replace(key + "2", key)
    expect(Path(key).read_text().count("\nsecret ") == 1, "only the new secret is issued")
    lab.ctl("kv", "count", "shop/", code=0, **shop)
    os.chmod(key, 0o644)
    expect("chmod 600" in lab.ctl("kv", "count", "shop/", code=4, **shop).err, "the fix is named")
    os.chmod(key, 0o600)
    lab.ctl("client", "remove", "shop", code=0)
    lab.error("CAIRN-0407", 4, "kv", "get", "shop/a", *endpoints, **shop)


def suspicious_prefixes(lab):
    for name, prefix, warning in (("a", "", "can read all keys"), ("b", "b/*", "not a pattern"),
                                  ("c", "c/", "")):
        err = lab.ctl("client", "add", name, "--read", prefix, "--out", "-", code=0).err
        expect(warning in err and ("warning" in err) == bool(warning), err)
        lab.ctl("client", "remove", name, code=0)


def unusable_rotation(lab):
    """A running client reports a new credential file that it cannot adopt, and keeps its secret."""
    key, output = Path(lab.path("app.key")), Path(lab.path("watch"))
    lab.ctl("client", "add", "app", "--read", "app/", "--out", key, code=0)
    with output.open("w") as out:
        watch = subprocess.Popen([lab.ctl_path, "kv", "watch", "--prefix", "app/"], stdout=out,
                                 stderr=out, env=dict(lab.env, CAIRN_KEY=str(key)))
    lab.children.append(watch)
    until(lambda: "synced" in output.read_text(), 20, "the watch has started")
    key.chmod(0o644)
    until(lambda: "chmod 600" in output.read_text(), 20, "a warning about the mode")
    lab.ctl("keys", "rotate", "--all", "--out", lab.path("new"), code=0)
    lab.error("CAIRN-0639", 5, "client", "retire", "app")
    used = lab.ctl("client", "list", "-o", "json").json()["clients"][0]["old_secret_used"]
    expect(used and used["address"], f"the use of the old secret is listed: {used}")
    os.replace(lab.path("new", "app.key"), key)
    until(lambda: lab.ctl("keys", "retire", "--all").code == 0, 20, "the new secret is adopted")
    lab.ctl("kv", "put", "app/k", "v", code=0)
    until(lambda: "app/k" in output.read_text(), 20, "the watch continues")
    watch.terminate()
    watch.wait()
    lab.ctl("client", "revoke", "app", code=0)
    lab.ctl("kv", "get", "app/k", env={"CAIRN_KEY": str(key)}, code=4)
    lab.ctl("client", "remove", "app", code=0)


def exchange(address, request):
    """Sends the request to HOST:PORT or a UNIX socket, and reads until the peer closes."""
    host, _, port = address.rpartition(":")
    with socket.socket(socket.AF_INET if host else socket.AF_UNIX) as peer:
        peer.settimeout(20)
        peer.connect((host, int(port)) if host else address)
        peer.sendall(request.encode())
        with peer.makefile() as response:
            return response.read()


def redis_access(lab):
    """Loopback needs a password, and refusals are logged without their secrets."""
    def anonymous():
        return exchange(lab.description()["redis"][0], "ping\r\nquit\r\n")

    until(lambda: lab.ctl("redis", "ping").code == 0, 20, "the operator needs no password")
    expect(anonymous().startswith("-NOAUTH"), "a local user needs a password")
    for clients, reply in ("optional", "+PONG"), ("required", "-NOAUTH"):
        lab.ctl("keys", "set", "--clients", clients, code=0)
        until(lambda: anonymous().startswith(reply), 20, f"{reply} once clients are {clients}")
    setuser = "redis", "--password-file", "-", "acl", "setuser", "shop", "on", "~shop:*", "+get"
    lab.error("CAIRN-0451", 2, *setuser, data="\n")
    for saved, cause in ((b"hunter2 \n", "white space"), (b"\xc2\xa0hunter2", "white space"),
                         ("hunter2".encode("utf-16"), "UTF-16")):
        refusal = lab.error("CAIRN-0451", 2, *setuser, data=saved, text=False)
        expect(cause in refusal.err.decode(), refusal)
    lab.ctl(*setuser, data="\ufeffhunter2\r\n", code=0)
    replies = exchange(lab.description()["redis"][0],
                       "auth shop hunter3\r\nauth shop hunter2\r\nget hunter4\r\nquit\r\n")
    expect(re.match(r"-WRONGPASS.*\n\+OK\n-NOPERM", replies), replies)
    log = Path(lab.dir, "node0", "cairnd.log")
    for line in (r"login_failed from=127\S+ reason=wrong_password command=auth user=shop count=1",
                 r"denied from=127\S+ reason=key command=get user=shop count=1"):
        until(lambda: re.search(line, log.read_text()), 20, line)
    expect("hunter" not in log.read_text(), "no password or key is logged")


def browsers(lab):
    """A forwarded control socket serves its own page and tools, but no other site."""
    browser = "User-Agent: Mozilla/5.0"
    for status, request, *headers in (
            (403, "POST /v1/dataplane/stop", "Origin: https://other.example"),
            (403, "GET /v1/top", "Sec-Fetch-Site: cross-site"),
            (403, "GET /v1/top", "Sec-Fetch-Site: same-site"),
            (403, "GET /v1/status", browser, "Host: localhost.other.example:7391"),
            (200, "GET /v1/status", browser, "Host: 127.0.0.1:7391"),
            (200, "GET /v1/overview", browser, "Sec-Fetch-Site: same-origin"),
            (200, "GET /", "Sec-Fetch-Site: cross-site"),
            (200, "GET /v1/status", "Host: node")):
        response = exchange(lab.description()["control"][0],
                            "\r\n".join([request + " HTTP/1.0", *headers, "", ""]))
        expect(response.split()[1] == str(status), f"{request} {headers}: {response[:300]}")


def rotation(lab):
    lab.ctl("redis", "set", "r", "1", code=0)
    lab.ctl("keys", "rotate", code=0)
    lab.error("CAIRN-0633", 5, "keys", "rotate")
    lab.ctl("keys", "retire", code=0)
    expect(lab.ctl("redis", "incr", "r", code=0).out == "2\n", "the gateway follows the rotation")


def bad_files(lab):
    shared, own, foreign = Path(lab.dir, "cluster.keys"), lab.path("own"), lab.path("foreign")
    config = Path(lab.dir, "node2", "node.toml")
    shared.chmod(0o644)
    until(lambda: "CAIRN-0010" in reported(lab, "warnings"), 20, "a warning about the mode")
    expect("world-readable" in lab.ctl("node", "restart", *lab.socket(2)).err, "no restart")
    lab.ctl("kv", "get", "private", code=0)
    shared.chmod(0o600)

    lab.ctl("keys", "install", shared, "--file", own, code=0)
    config.write_text(config.read_text().replace(str(shared), own))
    lab.ctl("node", "restart", *lab.socket(2), code=0)
    lab.serving()
    lab.ctl("keys", "install", shared, "--file", lab.path("stale"), code=0)
    lab.ctl("keys", "rotate", code=0)
    until(lambda: Path(own).read_text() == shared.read_text(), 20, "node 2 has rewritten its file")
    lab.error("CAIRN-0636", 5, "keys", "install", lab.path("stale"), *lab.socket(0))
    lab.ctl("keys", "install", shared, "--file", lab.path("master"), code=0)
    lab.ctl("keys", "retire", "--file", lab.path("master"), code=0)
    lab.ctl("keys", "install", lab.path("master"), *lab.socket(0), code=0)
    lab.ctl("keys", "new", foreign, code=0)
    expect("\nencrypt yes\n" in Path(foreign).read_text(), "a new key file encrypts")
    lab.error("CAIRN-0010", 1, "keys", "new", foreign)
    lab.error("CAIRN-0631", 5, "keys", "install", foreign, *lab.socket(2))
    lab.ctl("keys", "install", foreign, "--force", *lab.socket(2), code=0)
    until(lambda: "CAIRN-0161" in reported(lab, "warnings"), 20, "a warning about the wrong key")
    lab.ctl("keys", "install", shared, "--force", *lab.socket(2), code=0)
    lab.serving()
    expect("CAIRN-0161" not in reported(lab, "warnings"), "the warning has cleared")


def refused_edits(lab):
    path = Path(lab.path("optional"))
    lab.ctl("keys", "new", path, "--nodes", "optional", code=0)
    before = path.read_bytes()
    lab.error("CAIRN-0632", 2, "keys", "set", "--nodes", "required", "--clients", "required",
              "--file", path)
    # Root needs to drop its capabilities for the mode to apply.
    drop = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"] if os.geteuid() == 0 else []
    path.chmod(0)
    done = subprocess.run([*drop, lab.ctl_path, "keys", "install", f"{lab.dir}/cluster.keys",
                           "--file", path], env=lab.env, capture_output=True, text=True,
                          check=False)
    expect(done.returncode == 1 and "CAIRN-0010" in done.stderr and str(path) in done.stderr,
           f"an unreadable key file is not replaced: {done}")
    path.chmod(0o600)
    expect(path.read_bytes() == before, "a refused command changes nothing")
    for setting in "--nodes", "--clients":
        lab.ctl("keys", "set", setting, "required", "--file", path, code=0)


def no_secret_leaks(lab):
    files = Path(lab.dir, "cluster.keys"), Path(lab.description()["run"], "node0", "client.key")
    secrets = re.findall(r"^secret (\w{16})", "".join(f.read_text() for f in files), re.M)
    text = lab.ctl("support", "-").out + lab.ctl("keys", "status", code=0).out
    text += "".join(log.read_text() for log in Path(lab.dir).glob("node*/cairnd.log"))
    expect("reason=denied" in text and "reason=unknown_key" in text, "rejections are logged")
    text += lab.ctl("backups", "export", "-", text=False,
                    code=0).out.decode("latin-1") + str(lab.nodes())
    expect(len(secrets) == 2 and not any(s in text for s in secrets), "no secret is shown")


def removed_node(lab):
    """With a node down, a revoked client is still denied. Removing the node offers a rotation."""
    gone = {"env": {"CAIRN_KEY": lab.path("gone.key")}}
    lab.ctl("client", "add", "gone", "--read", "gone/", "--out", lab.path("gone.key"), code=0)
    lab.ctl("client", "remove", "gone", code=0)
    lab.ctl("lab", "kill", 2, code=0)
    lab.ctl("kv", "get", "gone/k", code=4, **gone)
    err = lab.ctl("node", "remove", 2, "--yes", code=0).err
    expect("keys rotate --all" in err, f"a rotation is offered: {err}")


def capture(lab):
    """The unencrypted run shows that the capture would reveal the data."""
    for encrypt in "yes", "no":
        lab.ctl("keys", "set", "--encrypt", encrypt, code=0)
        path = Path(lab.path(encrypt + ".pcap"))
        with path.open("wb") as out:
            dump = subprocess.Popen(["tcpdump", "-i", lab.description()["bridge"], "-U", "-w", "-"],
                                    stdout=out, stderr=subprocess.PIPE)
        lab.children.append(dump)
        dump.stderr.readline()
        for size in 1, 10000:
            lab.ctl("kv", "put", "HIDDEN-KEY", "-", data="HIDDEN-VALUE" * size, code=0)
            lab.ctl("kv", "export", code=0)
        subprocess.run(["ping", "-c1", "-p", b"end-mark".hex(), "10.77.0.1"], check=True,
                       capture_output=True)
        until(lambda: b"end-mark" in path.read_bytes(), 20, "the capture is complete")
        dump.terminate()
        data = path.read_bytes()
        found = [data.count(word) for word in (b"HIDDEN-KEY", b"HIDDEN-VALUE")]
        note(f"encrypt {encrypt}: {len(data)} bytes, {found[0]} keys, {found[1]} values")
        expect(len(data) > 400000, "the capture includes the replication traffic")
        expect(all(found) if encrypt == "no" else not any(found), "only plaintext is readable")


def test(build, args):
    with Lab(build) as lab:
        lab.up("--secure", "--shards", 2, "--workers", 2, "--keys", 20000, "--wal-bytes", "32MiB",
               "--links", "veth" if args else "memif")
        expect("CAIRN-0160" not in reported(lab, "notices"), "a secure lab has no notice")
        parts = (credentials, suspicious_prefixes, unusable_rotation, redis_access, browsers,
                 rotation, bad_files, refused_edits, no_secret_leaks, removed_node)
        for part in [capture] if args else parts:
            part(lab)


main(test)
