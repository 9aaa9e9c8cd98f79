#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""clients.py BUILD_DIR: what kv export writes kv import reads, whatever bytes there are; keys are
found without being known; files that could be read in two ways are refused before anything of them
is stored. A load goes on at the speed of the nodes that live, and one endpoint is enough."""
import base64
import json
import os
import signal
import socket
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect, main, note, until

VALUES = {
    b"plain": b"C:\\new\\table", b"empty": b"", b"json": b'{"a": "b, c"}',
    b"lines": b"first\nbogus\tsecond\r\n", b"every": bytes(range(256)), b"quoted": b'"a, b"',
    b"tab\tand\nline": b"\\", b"\xff\xfe": b"\0",
}


def write(lab, name, data):
    with open(lab.path(name), "wb") as f:
        f.write(data)
    return lab.path(name)


def escaped(data):
    return b"".join(b"\\x%02x" % byte for byte in data)


def copies(lab):
    """Any bytes go out and come back, in both forms; the keys file and --acked hold them, too."""
    first = write(lab, "first", b"".join(b"\tescaped\t" + escaped(k) + b"\t" + escaped(v) + b"\n"
                                         for k, v in VALUES.items()))
    acked = lab.path("acked")
    lab.ctl("kv", "import", first, "--acked", acked, code=0)
    for form in ((), ("-o", "json")):
        dump = lab.ctl("kv", "export", "--keys", acked, *form, text=False, code=0).out
        if not form:
            expect(dump.startswith(b"plain\tC:\\new\\table\nempty\t\njson\t{"), f"plain: {dump}")
        path = write(lab, "dump", dump)
        lab.ctl("kv", "import", write(lab, "other", first_of(dump)), code=0)
        for key in ("plain", "lines", "every"):
            lab.ctl("kv", "del", key, code=0)
        lab.ctl("kv", "import", path, code=0)
        again = lab.ctl("kv", "export", "--keys", path, *form, text=False, code=0).out
        expect(without_versions(again) == without_versions(dump), f"{again}\nand before\n{dump}")
        for key in ("plain", "lines", "every", "quoted"):
            got = lab.ctl("kv", "get", key, "--raw", text=False, code=0).out
            expect(got == VALUES[key.encode()], f"{key}: {got}")
    lab.ctl("kv", "get", "bogus", code=3)


def first_of(dump):
    """Each line stands for itself: they may be picked out."""
    return sorted(dump.splitlines(True))[0]


def without_versions(dump):
    return [line.partition(b'"version"')[0] for line in dump.splitlines()]


def lists(lab):
    """All keys are found, whoever is dead; what kv list shows kv export --keys reads."""
    listed = lab.ctl("kv", "list", text=False, code=0).out
    whole = lab.ctl("kv", "export", text=False, code=0).out
    given = lab.ctl("kv", "export", "--keys", write(lab, "listed", listed), text=False, code=0).out
    expect(sorted(whole.split(b"\n")) == sorted(given.split(b"\n")), f"{whole}\nand\n{given}")
    lab.ctl("lab", "kill", 1, code=0)
    rows = [json.loads(row) for row in
            lab.ctl("kv", "list", "-o", "json", code=0).out.split("\n")[:-1]]
    keys = {base64.b64decode(k["base64"]) if isinstance(k, dict) else k.encode(): size
            for k, size in ((row["key"], row["value_bytes"]) for row in rows)}
    expect(keys == {key: len(value) for key, value in VALUES.items()}, f"listed: {keys}")
    counted = lab.ctl("kv", "count", "-o", "json", code=0).json()
    expect((counted["keys"], counted["key_bytes"], counted["value_bytes"]) ==
           (len(VALUES), sum(map(len, VALUES)), sum(map(len, VALUES.values()))), f"{counted}")
    expect(sorted(lab.ctl("kv", "list", "e", code=0).out.split()) == ["empty", "every"], "prefix")
    expect(lab.ctl("kv", "list", "none", code=0).out == "", "nothing begins so")
    lab.error("CAIRN-0430", 6, "kv", "list", "--node", 1, "--timeout", "300ms")
    lab.ctl("lab", "start", 1, code=0)
    lab.serving()


def refusals(lab):
    """Nothing of a file that may be another one is stored; with the format it names it is read."""
    text = "".join(f"win{i}\tvalue\r\n" for i in range(20000))
    for source in ("-", write(lab, "windows", text.encode())):
        result = lab.error("CAIRN-0428", 2, "kv", "import", source, data=text)
        expect("--format tsv,crlf" in result.err, f"the cure: {result}")
        lab.ctl("kv", "get", "win0", code=3)
    lab.ctl("kv", "import", lab.path("windows"), "--format", "tsv,crlf", code=0)
    expect(lab.ctl("kv", "get", "win19999").out == "value\n", "without the CR")
    lab.error("CAIRN-0428", 2, "kv", "export", "--keys", "-", data="win0\r\nwin1\r\n")
    lab.error("CAIRN-0428", 2, "kv", "export", "--keys", "-", data="win0\rwin1\r")
    keys = "\ufeffwin0\r\nwin1\r\n".encode()
    wide = lab.ctl("kv", "export", "--keys", "-", data="win0\n".encode("utf-16"), text=False,
                   code=2)
    expect("UTF-16" in str(wide.err), f"the error names the encoding: {wide}")
    out = lab.ctl("kv", "export", "--keys", "-", "--keys-format", "tsv,crlf", data=keys,
                  text=False, code=0).out
    expect(out == b"win0\tvalue\nwin1\tvalue\n", f"keys as Windows saves them: {out}")


RECORDS = 40000
PATIENT = ("--timeout", "100s", "--patience", "100s")  # who waits for a dead node waits so long


def load(lab, name, *events):
    """An import during which something happens: all is stored, and no time limit is waited for."""
    path, acked = lab.path(name), lab.path(name + ".acked")
    with open(path, "w") as f:
        f.writelines(f"{name}{i}\t{i}\n" for i in range(RECORDS))
    began = time.monotonic()
    with open(path + ".err", "w") as err:
        child = lab.spawn("kv", "import", path, "--acked", acked, *PATIENT, stderr=err,
                          stdout=err)
        for event in events:
            until(lambda: os.path.exists(acked) and os.path.getsize(acked) > 1000, 60, "a start")
            child.send_signal(signal.SIGSTOP)  # most is still to come
            expect(child.poll() is None, "still under way")
            lab.ctl(*event, code=0)
            child.send_signal(signal.SIGCONT)
        code = child.wait(90)
    took = time.monotonic() - began
    with open(path + ".err") as err:
        expect(code == 0, f"{name}: exit {code}: {err.read()}")
    with open(acked) as f:
        expect(len({line.split("\t")[0] for line in f}) == RECORDS, "each acknowledged")
    expect(took < 50, f"{name}: {took:.0f} s")
    note(f"{name}: {took:.1f} s")


def goes_on(lab):
    """One node is dead, dies, or is stopped: the others do its part."""
    load(lab, "dies", ("lab", "kill", 1))
    load(lab, "dead")
    out = lab.ctl("kv", "export", "--keys", lab.path("dead"), *PATIENT, code=0, timeout=50).out
    expect(out.count("\n") == RECORDS, "all read")
    lab.ctl("lab", "start", 1, code=0)
    lab.serving()
    load(lab, "stops", ("node", "stop", 2))
    lab.ctl("node", "start", 2, code=0)
    lab.serving()


def one_endpoint(lab):
    """Any node that answers serves, whatever its place in the list."""
    ports = lab.ctl("lab", "status", "-o", "json", code=0).json()["gateway"]
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as silent:
        silent.bind(("127.0.0.1", 0))
        dead = f"gw:127.0.0.1:{silent.getsockname()[1]}"
        for node, port in enumerate(ports[:3]):
            for where in (f"gw:{port}", f"{dead},gw:{port}", f",,,,,,gw:{port}"):
                lab.ctl("kv", "put", "one", where, "-e", where, code=0)
                answer = lab.ctl("kv", "get", "one", "-e", where, "-o", "json", code=0).json()
                expect((answer["value"], answer["node"]) == (where, node), f"{where}: {answer}")


def test(build, _args):
    with Lab(build) as lab:
        lab.up()
        for case in (copies, lists, refusals, one_endpoint, goes_on):
            note(case.__name__)
            case(lab)
        os.unlink(lab.path("windows"))


main(test)
