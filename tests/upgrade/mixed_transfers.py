# SPDX-License-Identifier: Apache-2.0
"""Bank transfers during an upgrade, through every node's gateway and both releases' libcairn."""
import os
import subprocess

from harness.lab import expect, note, until
from harness.redis.transfers import ACCOUNTS, BALANCE, Bank, Load, Pipelines, Transfer
from harness.resp import Client, answers


class MixedLoad(Load):
    KINDS = *Load.KINDS, "old libcairn", "new libcairn"
    PROGRESS = 50


class MixedTransfers:
    def __init__(self, cluster):
        self.cluster, self.bank, self.pipelines = cluster, Bank(), Pipelines()
        self.gateways = cluster.description()["redis"]
        for account in ACCOUNTS:
            until(lambda: answers(self.gateways[0], "SETNX", account, BALANCE) in (0, 1), 60,
                  "SETNX")
        self.load = MixedLoad(self.gateways, (self.bank.transfer, self.mixed), 1)
        self.load.goes_on("before the upgrade")

    def mixed(self, client, rng):
        return rng.choice((self.bank.audit, self.pipelines.write, self.pipelines.observe,
                           self.native))(client, rng)

    def native(self, _, rng):
        kind, build = rng.choice((("old libcairn", self.cluster.old),
                                  ("new libcairn", self.cluster.new)))
        t = Transfer(*rng.sample(ACCOUNTS, 2), f"receipt:{next(self.bank.numbers)}", 7)
        script = [f"incr {t.source} -7", f"incr {t.target} 7", f"incr {t.receipt} 1",
                  *(f"get {account}" for account in ACCOUNTS)]
        self.bank.outcomes[t] = "UNKNOWN"
        done = subprocess.run([os.path.join(build, "mgmt", "cairnctl"), "kv", "txn", "-"],
                              input="\n".join(script), env=self.cluster.env, text=True,
                              capture_output=True, timeout=120, check=False)
        if done.returncode == 0:
            self.bank.outcomes[t] = "OK"
            balances = [int(line.split()[1]) for line in done.stdout.splitlines()[-len(ACCOUNTS):]]
            expect(sum(balances) == len(ACCOUNTS) * BALANCE, f"{kind}: wrong total: {balances}")
        return kind, self.bank.outcomes[t]

    def more(self, _):
        self.load.goes_on("during the upgrade")

    def check(self):
        self.load.stop()
        for address in self.gateways:
            with Client(address) as client:
                self.bank.check(client)
                self.pipelines.check(client)
        note(f"  the total is intact after {dict(self.load.successes)}")
