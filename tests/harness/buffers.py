# SPDX-License-Identifier: Apache-2.0
"""Traffic that exposes frame buffers which a device loses or cannot reach."""
from harness.lab import expect

RECORDS = 4000
POOL_CYCLES = 3


def cycle_buffers(ctl, buffers):
    """Writes and reads one record per frame, POOL_CYCLES times as many as the pool has buffers.

    `ctl` runs cairnctl with the given arguments and input, and returns its output."""
    keys = [f"key{i}" for i in range(RECORDS)]
    for version in range(-(-POOL_CYCLES * buffers // RECORDS)):
        rows = "".join(f"{key}\t{f'{key}.{version}':.<900}\n" for key in keys)
        ctl("kv", "import", "-", "--retry", "--window", "64", data=rows)
        stored = ctl("kv", "export", "--keys", "-", "--window", "64", data="\n".join(keys) + "\n")
        expect(stored == rows, f"every record of round {version} is returned")
