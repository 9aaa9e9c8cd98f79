# SPDX-License-Identifier: Apache-2.0
import sys

import cairn

with cairn.Client() as client:
    while True:
        with client.elect("example/leader", sys.argv[1], ttl=2) as leadership:
            print(sys.argv[1], "leads with token", leadership.token, flush=True)
            leadership.wait_lost()
