# SPDX-License-Identifier: Apache-2.0
"""resp.py: the least client of Redis that tests need. It never sends anything again."""
import os
import socket

from harness import lab as labs

PATIENT_MS = 20000


class Error(str):
    """An error reply."""


def encode(*words):
    words = [w if isinstance(w, bytes) else str(w).encode() for w in words]
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(w), w) for w in words)


def dial(where, timeout=60):
    """where: ADDRESS:PORT, or the path of a UNIX socket."""
    if not where.startswith("/"):
        host, port = where.rsplit(":", 1)
        link = socket.create_connection((host.strip("[]"), int(port)), timeout)
        link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return link
    link = socket.socket(socket.AF_UNIX)
    link.settimeout(timeout)
    try:
        link.connect(where)
    except OSError:
        link.close()
        raise
    return link


class Client:
    def __init__(self, where, tls=None, timeout=60):
        self.socket = dial(where, timeout)
        if tls:
            self.socket = tls.wrap_socket(self.socket)
        self.file = self.socket.makefile("rb")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        self.file.close()
        self.socket.close()

    def send(self, *words):
        self.socket.sendall(encode(*words))

    def read(self):
        """Bulks are bytes, statuses str, maps flat lists. EOFError: the connection has ended."""
        line = self.file.readline()
        if not line.endswith(b"\r\n"):
            raise EOFError(line)
        kind, text = line[:1], line[1:-2].decode(errors="replace")
        if kind in b"+-":
            return Error(text) if kind == b"-" else text
        if kind == b"_" or (text == "-1" and kind != b":"):
            return None
        if kind == b":":
            return int(text)
        if kind in b"$=":
            data = self.file.read(int(text) + 2)
            if len(data) != int(text) + 2:
                raise EOFError(data)
            return data[:-2]
        return [self.read() for _ in range(int(text) * (2 if kind == b"%" else 1))]

    def __call__(self, *words):
        self.send(*words)
        return self.read()

    def many(self, commands):
        self.socket.sendall(b"".join(encode(*c) for c in commands))
        return [self.read() for _ in commands]

    def says(self, wanted, *words):
        """An Error that is wanted need only begin so."""
        got = self(*words)
        same = got.startswith(wanted) if isinstance(got, Error) and isinstance(wanted, Error) \
            else got == wanted and type(got) is type(wanted)
        labs.expect(same, f"{words!r:.200}: wanted {wanted!r:.200}, got {got!r:.200}")

    def info(self):
        lines = self("INFO").decode().splitlines()
        return dict(line.split(":", 1) for line in lines if ":" in line)

    def has_ended(self):
        """Reads all that is left."""
        try:
            while self.file.read1(1 << 20):
                pass
        except ConnectionError:
            pass
        except TimeoutError:
            return False
        return True


def answers(where, *words):
    """The reply of a new connection; None if there is none."""
    try:
        with Client(where) as client:
            return client(*words)
    except (OSError, EOFError):
        return None


class Lab(labs.Lab):
    def redis(self, node):
        return self.description()["redis"][node]

    def operator(self, node):
        return os.path.join(self.description()["run"], f"node{node}", "redis.sock")

    def await_gateway(self, node):
        labs.until(lambda: answers(self.operator(node), "EXISTS", "-") == 0, 60,
                   f"the gateway of node {node} serves")

    def configure(self, nodes, **settings):
        """Keys of [redis], as TOML; None takes one away. Each gateway has started anew after it."""
        for node in nodes:
            path = os.path.join(self.dir, f"node{node}", "node.toml")
            with open(path) as f:
                head, rest = f.read().split("[redis]\n")
            kept = [line for line in rest.splitlines(True) if line.split(" = ")[0] not in settings]
            added = [f"{key} = {value}\n" for key, value in settings.items() if value is not None]
            self.await_gateway(node)
            before = self.pid("cairn-redis", node)
            with open(path + ".new", "w") as f:
                f.write("".join([head, "[redis]\n", *added, *kept]))
            os.rename(path + ".new", path)
            os.kill(self.pid("cairnd", node), labs.signal.SIGHUP)
            labs.until(lambda: self.pid("cairn-redis", node) not in (0, before), 30,
                       "a new gateway")
            self.await_gateway(node)

    def up_patient(self, *args, **settings):
        """A lab whose gateways wait out a busy machine, rather than say so."""
        said = self.up(*args)
        self.configure(range(self.description()["nodes"]), timeout_ms=PATIENT_MS, **settings)
        return said
