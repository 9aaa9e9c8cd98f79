#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""imports.py BUILD_DIR: what people do to kv import, list and del: files of other programs, slow
pipes, a pause, nobody there, keys that would command a terminal, a prefix that is to go."""
import gzip
import os
import pty
import signal
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from harness.lab import Lab, expect, main, note, until

RED = "\x1b[31mred\x1b]0;title\x07\u009b2J"


def keys(lab):
    return lab.ctl("kv", "count", "-o", "json", code=0).json()["keys"]


def write(lab, name, data):
    with open(lab.path(name), "wb") as f:
        f.write(data)
    return lab.path(name)


def other_files(lab):
    """Nothing of them is stored under names that nobody gave."""
    lab.ctl("kv", "put", "item500", "PRECIOUS", code=0)
    cell = "\n".join(f"item{i},price {i}" for i in range(900))
    text = f'first,1\nlong,"{cell}"\nlast,2\n'
    lab.ctl("kv", "import", "-", "--format", "csv", data=text, code=0)
    expect((keys(lab), lab.ctl("kv", "get", "item500").out) == (4, "PRECIOUS\n"), "a long cell")
    expect(lab.ctl("kv", "get", "long").out == cell + "\n", "is one value")
    lab.ctl("backups", "export", lab.path("backup"), code=0)
    packed = write(lab, "packed", gzip.compress(b"a\t1\n" * 1000))
    expect("restore" in lab.error("CAIRN-0428", 2, "kv", "import", lab.path("backup")).err, "cure")
    expect("zcat" in lab.error("CAIRN-0428", 2, "kv", "import", packed).err, "how to unpack it")
    expect(keys(lab) == 4, "nothing of them was stored")
    consul = write(lab, "consul", b'[\n\t{\n\t\t"key": "five",\n\t\t"flags": 0,\n'
                                  b'\t\t"value": "NQ=="\n\t}\n]\n')
    expect("--format consul" in lab.error("CAIRN-0428", 2, "kv", "import", consul).err, "format")
    lab.ctl("kv", "import", consul, "--format", "consul", code=0)
    expect(lab.ctl("kv", "get", "five").out == "5\n", "the value, not its code")


def losses(lab):
    """A record whose meaning would change fails the import and its dry run, unless accepted."""
    def attempt(data, form, *options, error=None):
        lab.ctl("kv", "del", "--prefix", "loss", "--yes", code=0)
        for more in ["--dry-run"], []:
            expect(not lab.ctl("kv", "list", "loss", code=0).out, "the dry run has stored keys")
            done = lab.ctl("kv", "import", "-", "--format", form, *options, *more, data=data)
            expect(error in done.err and done.code != 0 if error else done.code == 0, done)
        return lab.ctl("kv", "export", "loss", code=0).out

    etcd = ('{"header":{},"kvs":[{"key":"bG9zczE=","create_revision":2,"value":"MQ=="},'
            '{"key":"bG9zczI=","value":"Mg==","lease":7587848943239472133}]}')
    consul = ('[{"Key":"loss1","Flags":0,"LockIndex":3,"Value":"MQ=="},'
              '{"Key":"loss2","Value":"Mg==",%s}]')
    first, both = "loss1\t1\n", "loss1\t1\nloss2\t2\n"
    for data, form in (etcd, "etcd"), (consul % '"Session":"adf4238a"', "consul"):
        expect(attempt(data, form, error="--skip-leased") == first, form)
        expect(attempt(data, form, "--skip-leased") == first, form)
        expect(attempt(data, form, "--drop-ttl") == both, form)
    for data, form, stored in (
            (consul % '"Flags":16210313421097356768', "consul", first),
            ('{"key":"loss1","value":"1"} {"key":"loss2","value":"2","ttl":5}', "json", first),
            ("key\tvalue\tday\nloss1\t1\tMon\nloss2\t2\tTue\n", "tsv,header", ""),
            ("a\tb\tc\nloss1\t1\tMon\nloss2\t2\tTue\n", "tsv,header", ""),
            ("day,key,value\nMon,loss1,1\nTue,loss2,2\n", "csv,header", "")):
        expect(attempt(data, form, error="--drop-fields") == stored, data)
        expect(attempt(data, form, "--drop-fields") == both, data)
    for data in ("*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n", "#TS:1\r\n*1\r\n$5\r\nMULTI\r\n",
                 "file appendonly.aof.1.base.rdb seq 1 type b\n"):
        said = lab.error("CAIRN-0428", 2, "kv", "import", "-", data=data).err
        expect("append-only" in said, said)
    lab.histories.clear()  # it has no record of the deletions


def internal_keys(lab):
    lab.ctl("redis", "--", "acl", "setuser", "shop", "on", ">secret", code=0)
    expect(".redis/" not in lab.ctl("kv", "export", code=0).out, "the export has internal keys")
    users = lab.ctl("kv", "export", ".redis/users", code=0).out
    lab.ctl("redis", "--", "acl", "deluser", "shop", code=0)
    for options in [], ["--redis-users"]:
        lab.ctl("kv", "import", "-", *options, data=users, code=0)
        stored = lab.ctl("kv", "get", ".redis/users").out
        expect(("shop" in stored) == bool(options), f"{options}: {stored}")
    lab.histories.clear()  # it has no record of the gateway's writes


def slow_pipe(lab):
    """Each record is stored when it comes, and what was stored is on record by then."""
    acked = lab.path("slow.acked")
    child = lab.spawn("kv", "import", "-", "--acked", acked, stdin=subprocess.PIPE,
                      stdout=subprocess.DEVNULL)
    child.stdin.write(b"s")
    for i in range(4):
        child.stdin.write(b"low%d\t%d\ns" % (i, i))  # and the beginning of the next one
        child.stdin.flush()
        until(lambda i=i: lab.ctl("kv", "get", f"slow{i}").out == f"{i}\n", 20, f"record {i}")
    child.send_signal(signal.SIGTERM)
    expect(child.wait(20) == 1, "it ends though the pipe does not")
    with open(acked, encoding="utf-8") as f:
        expect(len(f.readlines()) == 4, "all that was stored is on record")
    child.stdin.close()


def paused(lab):
    """A process that was stopped longer than its timeout goes on as if nothing had been."""
    path = write(lab, "many", b"".join(b"many%d\t%d\n" % (i, i) for i in range(60000)))
    child = lab.spawn("kv", "import", path, "--window", 64, "--timeout", "1s", "--patience", "2s",
                      stdout=subprocess.DEVNULL)
    until(lambda: lab.ctl("kv", "get", "many500").code == 0, 30, "it has begun")
    child.send_signal(signal.SIGSTOP)
    running = child.poll() is None
    time.sleep(2.5)  # it is the time that counts here
    child.send_signal(signal.SIGCONT)
    expect(child.wait(60) == 0, "all is stored")
    expect(lab.ctl("kv", "count", "many").out.split()[3] == "60000", "and there")
    note(f"imports: {'stopped' if running else 'it had ended'}")


def nobody_there(lab):
    path = lab.path("many")
    begun = time.monotonic()
    result = lab.error("CAIRN-0418", 6, "kv", "import", path, "-e", "127.0.0.1:9", "--patience",
                       "1s")
    expect("no progress for" in result.err, f"why: {result}")
    child = lab.spawn("kv", "import", path, "-e", "127.0.0.1:9", stdout=subprocess.DEVNULL,
                      stderr=subprocess.PIPE)
    time.sleep(0.5)
    child.send_signal(signal.SIGINT)
    child.communicate(timeout=20)
    expect(child.returncode not in (0, None), "it was interrupted")
    expect(time.monotonic() - begun < 20, "both end soon")


def on_terminal(lab, *args, typed=None, program="cairnctl"):
    """What a terminal gets to see, and the exit code."""
    ours, theirs = pty.openpty()
    child = subprocess.Popen([os.path.join(lab.bin, program), *args], env=lab.env, stdin=theirs,
                             stdout=theirs, stderr=theirs)
    os.close(theirs)
    if typed:
        os.write(ours, typed)
    seen = b""
    try:
        while part := os.read(ours, 65536):
            seen += part
    except OSError:  # the other side is closed
        pass
    os.close(ours)
    return seen.decode(errors="replace"), child.wait(30)


def control_characters(lab):
    lab.ctl("kv", "put", RED, RED, code=0)
    for args in (("kv", "list", "\x1b"), ("kv", "export", "\x1b"), ("kv", "get", RED),
                 ("kv", "list", "\x1b", "-o", "json"), ("kv", "export", "\x1b", "-o", "json"),
                 ("kv", "get", RED + "?"), ("kv", "import", RED), ("kv", "list", "-o", RED)):
        seen, _ = on_terminal(lab, *args)
        expect("red" in seen and not set(seen) & {"\x1b", "\x07", "\u009b"}, f"{args}: {seen!r}")
    expect(lab.ctl("kv", "get", RED).out == RED + "\n", "elsewhere the bytes are as they are")
    expect(on_terminal(lab, "kv", "get", RED, "--raw")[0] == RED, "and on demand")
    lab.ctl("backups", "export", lab.path("red"), code=0)
    seen, _ = on_terminal(lab, "get", RED, lab.path("red"), program="cairnutil")
    expect(seen == on_terminal(lab, "kv", "get", RED)[0].rstrip("\r\n"), f"cairnutil: {seen!r}")
    lab.ctl("kv", "del", on_terminal(lab, "kv", "list", "\x1b")[0].rstrip("\r\n"), code=0)


def prefixes(lab):
    """What kv list prints kv del takes; a whole prefix goes at once, after a question."""
    text = "".join(f"old:{i}\tx\n" for i in range(600))
    text += "\tescaped\told:two\\nlines\tx\nold: blank\tx\nolder\tstays\n"
    lab.ctl("kv", "import", "-", data=text, code=0)
    listed = lab.ctl("kv", "list", "old:two", code=0).out.rstrip("\n")
    expect(lab.ctl("kv", "get", listed, code=0).out == "x\n", "a line of kv list is a key")
    lab.ctl("kv", "del", listed, code=0)
    lab.error("CAIRN-0606", 2, "kv", "del", "--prefix", "old:")
    lab.error("CAIRN-0606", 2, "kv", "del", "--prefix", "", "--yes")
    lab.error("CAIRN-0424", 2, "kv", "del", "old:1", "--prefix", "old:")
    lab.error("CAIRN-0705", 2, "kv", "del")
    seen, code = on_terminal(lab, "kv", "del", "--prefix", "old:", typed=b"no\n")
    expect(code == 2 and "601 keys" in seen, f"{code}: {seen}")
    expect(lab.ctl("kv", "count", "old:").out.split()[3] == "601", "all are there")
    seen, code = on_terminal(lab, "kv", "del", "--prefix", "old:", typed=b"yes\n")
    expect(code == 0 and "601" in seen, f"{code}: {seen}")
    expect(lab.ctl("kv", "list", "old").out == "older\n", "and gone")
    done = lab.ctl("kv", "del", "--prefix", "many", "--yes", "-o", "json", code=0).json()
    expect(done["deleted"] == 60000 and done["changed"] == 0, f"{done}")
    expect(lab.ctl("kv", "del", "--prefix", "many", "--yes", "-o", "json",
                   code=0).json()["deleted"] == 0, "none is left")


def in_a_loop(lab):
    """Scripts start kv for each key: it must not load libcurl, which takes longer than all else."""
    def loaded(*args):
        return lab.ctl(*args, code=0, env={"LD_DEBUG": "files"}).err

    expect("libcurl" not in loaded("kv", "get", "older"), "kv does without")
    expect("libcurl" in loaded("status"), "who asks a daemon loads it")
    write(lab, "libcurl.so.4", b"")
    said = lab.ctl("status", env={"LD_LIBRARY_PATH": lab.tmp})
    expect(said.code != 0 and "install the package libcurl4" in said.out + said.err, f"{said}")


def test(build, _args):
    with Lab(build) as lab:
        lab.up("--nodes", 1)
        for step in (other_files, slow_pipe, paused, nobody_there, control_characters, prefixes,
                     in_a_loop, losses, internal_keys):
            note(f"imports: {step.__name__}")
            step(lab)


main(test)
