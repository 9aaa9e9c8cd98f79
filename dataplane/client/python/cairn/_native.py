# SPDX-License-Identifier: Apache-2.0
"""Declares the functions of cairn_bridge.h."""
from __future__ import annotations

import ctypes
import os
from ctypes import POINTER, c_char_p, c_int, c_size_t, c_uint32, c_uint64, c_void_p
from typing import Any

ERROR_BYTES = 160


class Options(ctypes.Structure):
    _fields_ = [("endpoints", c_char_p), ("credential", c_char_p), ("local_credential", c_char_p),
                ("timeout_ns", c_uint64), ("error", c_void_p), ("zeros", c_uint64 * 4)]


class Version(ctypes.Structure):
    _fields_ = [("number", c_uint64), ("node", c_uint32), ("incarnation", c_uint32)]


_NAME = "libcairn.so.0"
_BUNDLED = os.path.join(os.path.dirname(os.path.abspath(__file__)), _NAME)
_NETTLE = os.path.join(os.path.dirname(_BUNDLED), "libnettle.so.8")
_PATH = _BUNDLED if os.path.exists(_BUNDLED) else _NAME


def _declare(library: ctypes.CDLL, name: str, result: Any, *arguments: Any) -> Any:
    function = getattr(library, "cairn_" + name)
    function.restype, function.argtypes = result, arguments
    return function


try:
    if os.path.exists(_NETTLE):
        ctypes.CDLL(_NETTLE)  # libcairn then finds it by its name
    # Only calls that can block release the GIL, because regaining it costs more than the others do.
    _slow, _fast = ctypes.CDLL(_PATH), ctypes.PyDLL(_PATH)
    bridge_open = _declare(_slow, "bridge_open", c_int, POINTER(Options), POINTER(c_void_p))
    bridge_close = _declare(_slow, "bridge_close", None, c_void_p)
    bridge_submit = _declare(_fast, "bridge_submit", c_int, c_void_p, c_char_p, c_size_t)
    bridge_collect = _declare(_fast, "bridge_collect", c_size_t, c_void_p, c_void_p, c_size_t)
    bridge_fd = _declare(_fast, "bridge_fd", c_int, c_void_p)
    bridge_held_ns = _declare(_fast, "bridge_held_ns", c_uint64, c_void_p, c_uint64)
    version_compare = _declare(_fast, "version_compare", c_int, Version, Version)
except (OSError, AttributeError) as error:
    raise ImportError(f"cairn needs libcairn 0.7.0 or later: {error}") from error
