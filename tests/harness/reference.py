# SPDX-License-Identifier: Apache-2.0
"""reference.py: a Redis of Debian's, to compare with."""
import contextlib
import subprocess

from harness import fetched, lab as labs
from harness.ports import free_port
from harness.resp import answers


@contextlib.contextmanager
def redis(folder, *settings):
    """Yields ADDRESS:PORT."""
    port = free_port()
    with subprocess.Popen([fetched.redis_server(folder), "-"], cwd=folder, text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.DEVNULL) as server:
        try:
            server.stdin.write("\n".join(["bind 127.0.0.1", f"port {port}", 'save ""', *settings]))
            server.stdin.close()
            labs.until(lambda: answers(f"127.0.0.1:{port}", "PING"), 30, "Redis answers")
            yield f"127.0.0.1:{port}"
        finally:
            server.kill()
