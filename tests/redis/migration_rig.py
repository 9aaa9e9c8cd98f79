# SPDX-License-Identifier: Apache-2.0
"""migration_rig.py: source servers, a proxy that injects faults, and a lab to import into."""
import contextlib
import os
import socket
import socketserver
import subprocess
import tempfile
import threading
import time

from harness import fetched, lab as labs
from harness.lab import expect
from harness.resp import Client, Error, Lab, answers

PASSWORD = "s3cret@/%"
LOGIN = "reader:s3cret%40%2F%25@"


class Target(Lab):
    def __init__(self, build):
        super().__init__(build)
        self.server = os.environ.get("CAIRN_REDIS_SERVER") or fetched.redis_server(self.tmp)
        os.mkdir(self.path("spool"))
        self.env.update(CAIRN_REDIS_SERVER=self.server, TMPDIR=self.path("spool"),
                        CAIRN_REDIS_USER="", CAIRN_REDIS_PASSWORD="", REDISCLI_AUTH="")

    def recorded(self, args):
        return list(map(str, args))  # histories cannot express TTLs

    def imports(self, *args, code=0, says="", env=None, data=None, **counts):
        """Run an import, and check its exit code, its messages and the given counts."""
        result = self.ctl("kv", "import", "-o", "json", *args, code=code, env=env, data=data,
                          text=False)
        expect(says.encode() in result.err, f"wanted {says!r}: {result}")
        expect(b"s3cret" not in result.out + result.err, f"the password was printed: {result}")
        expect(all(result.json()[name] == n for name, n in counts.items()), f"{counts}: {result}")
        expect(not os.listdir(self.path("spool")), "temporary files were left behind")
        return result


class Source(Client):
    """A server and a connection to it."""

    def __init__(self, lab, *options):
        self.dir = tempfile.mkdtemp(dir=lab.tmp)
        self.path, self.rdb = self.dir + "/sock", self.dir + "/dump.rdb"
        self.url = "unix://" + self.path
        with open(self.dir + "/conf", "w") as f:
            f.write(f"port 0\nbind 127.0.0.1\nunixsocket {self.path}\nlogfile log\n")
        self.process = subprocess.Popen([lab.server, f.name, *map(str, options)], cwd=self.dir)
        lab.children.append(self.process)
        labs.until(lambda: answers(self.path, "ping"), 30, "the source starts")
        super().__init__(self.path)

    def close(self):
        super().close()
        self.process.kill()
        self.process.wait()

    def fill(self, count, value="v"):
        self.many([("set", f"key:{i}", value) for i in range(count)])


def serialise(reply):
    if isinstance(reply, list):
        return b"*%d\r\n" % len(reply) + b"".join(map(serialise, reply))
    if isinstance(reply, bytes):
        return b"$%d\r\n%s\r\n" % (len(reply), reply)
    kind = {Error: "-", str: "+", int: ":"}
    return b"$-1\r\n" if reply is None else f"{kind[type(reply)]}{reply}\r\n".encode()


@contextlib.contextmanager
def proxy(source, command, nth, action):
    """Yield a URL. action(reply) runs before the nth reply to a command, and may modify it."""
    class Handler(socketserver.StreamRequestHandler):
        read = Client.read

        def handle(self):
            self.file, count = self.rfile, 0
            with Client(source.path) as server, contextlib.suppress(EOFError, OSError):
                while True:
                    words = self.read()
                    reply = server(*words)
                    if words[0] == command.encode() and (count := count + 1) == nth:
                        action(reply)
                    self.wfile.write(serialise(reply))

    path = source.dir + "/proxy"
    with socketserver.UnixStreamServer(path, Handler) as listener:
        threading.Thread(target=listener.handle_request, daemon=True).start()
        yield "unix://" + path
    os.unlink(path)


@contextlib.contextmanager
def lost_replies(lab, marker, seconds):
    """Yield an endpoint that drops replies for some time after a request contains the marker."""
    host, port = lab.description()["gateway"][0].split(":")
    node, stop = (host, int(port)), threading.Event()

    def relay():
        client, deaf_until = None, 0
        while not stop.is_set():
            with contextlib.suppress(TimeoutError):
                datagram, sender = link.recvfrom(65536)
                if sender != node:
                    client = sender
                    if marker in datagram and not deaf_until:
                        deaf_until = time.monotonic() + seconds
                    link.sendto(datagram, node)
                elif time.monotonic() > deaf_until:
                    link.sendto(datagram, client)

    with socket.socket(type=socket.SOCK_DGRAM) as link:
        link.bind(("127.0.0.1", 0))
        link.settimeout(0.1)
        thread = threading.Thread(target=relay, daemon=True)
        thread.start()
        yield f"gw:127.0.0.1:{link.getsockname()[1]}"
        stop.set()
        thread.join()
