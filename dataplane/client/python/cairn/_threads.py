# SPDX-License-Identifier: Apache-2.0
"""Waits in the way that suits the current kind of threads: native, gevent's or eventlet's."""
from __future__ import annotations

import importlib
import select
import threading
from collections.abc import Callable

_GREEN_SELECT = {"gevent": "gevent.select", "eventlet": "eventlet.green.select"}
_GREEN_PAUSE = 0.25


def waiter_for(fd: int) -> Callable[[], object]:
    """Returns a function that waits until `fd` is readable, and may return earlier.

    A green thread must yield even if the select module is not patched. It also survives fork(),
    and has to notice that although the parent may consume all input.
    """
    green = _GREEN_SELECT.get(threading.get_ident.__module__.partition(".")[0])
    if green or not hasattr(select, "poll"):  # eventlet removes poll()
        wait = importlib.import_module(green or "select").select
        return lambda: wait([fd], [], [], _GREEN_PAUSE)
    poll = select.poll()  # unlike select(), it accepts any descriptor
    poll.register(fd, select.POLLIN)
    return poll.poll
