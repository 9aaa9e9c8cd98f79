#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""partial_restore.py BUILD_DIR: --prefix and --hosted restore nothing else, and --dry-run predicts
what a restore does."""
import sys
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness.backup_file import backup_chunks
from rig import Lab, expect, labs, until

RESTORE = "backups", "restore"
LEASE_MARK = (1 << 43) - 2


def contents(lab):
    export = lab.ctl("kv", "export", "app/", "--drop-ttl", code=0).out
    return dict(line.split("\t") for line in export.splitlines())


def plan(lab, *arguments):
    before = contents(lab)
    lines = lab.ctl(*RESTORE, *arguments, "--dry-run", code=0).out.replace("\t", " ").splitlines()
    expect(contents(lab) == before, "a dry run changes nothing")
    return sorted(lines)


def put(lab, value, *names):
    for name in names:
        lab.ctl("kv", "put", f"app/{name}", value, code=0)


def prefixes(lab):
    full, backup = lab.path("full"), lab.path("incremental")
    put(lab, "saved", "a/deleted", "a/same", "b/deleted", "c/changed")
    lab.ctl("backups", "export", full, code=0)
    put(lab, "saved", "a/changed")
    lab.ctl("backups", "export", backup, "--since", full, code=0)
    put(lab, "new", "a/changed", "a/added", "c/changed")
    for name in "ab":
        lab.ctl("kv", "del", f"app/{name}/deleted", code=0)
    before, selection = contents(lab), (backup, "--prefix", "app/a/")
    lab.error("CAIRN-0434", 5, *RESTORE, *selection)
    for option, value, code in (("--prefix", "", 2), ("--prefix", ".redis/log/", 2),
                                ("--prefix", "app/*", 3), ("--hosted", "a/b", 2),
                                ("--hosted", "absent", 3)):
        lab.error("CAIRN-0653", code, *RESTORE, *selection, "--force", option, value)
    totals = lab.ctl(*RESTORE, backup, "--force", "--dry-run", "-o", "json", code=0).json()
    expect((totals["add"], totals["overwrite"], totals["identical"]) == (2, 2, 1), f"{totals}")
    expect(plan(lab, *selection, "--missing") ==
           ["add key app/a/deleted", "keep key app/a/changed"], "the plan for --missing")
    lab.ctl(*RESTORE, *selection, "--missing", "--force", code=2)
    lab.ctl(*RESTORE, *selection, "--missing", code=0)
    expect(contents(lab) == {**before, "app/a/deleted": "saved"}, "only one key was added")
    expect(plan(lab, *selection, "--force") == ["overwrite key app/a/changed"], "the plan")
    lab.ctl(*RESTORE, *selection, "--force", code=0)
    after = {**before, "app/a/deleted": "saved", "app/a/changed": "saved"}
    piped, data = (*RESTORE, "-", "--prefix", "app/b/"), Path(full).read_bytes()
    lab.error("CAIRN-0433", 1, *piped, data=data[:-1], text=False)
    expect(contents(lab) == after, "only one key was overwritten")
    lab.ctl(*piped, data=data, text=False, code=0)
    expect(contents(lab) == {**after, "app/b/deleted": "saved"}, "an empty prefix needs no option")


def leases(lab):
    before, backup = contents(lab), lab.path("leases")
    shared, other = (lab.ctl("lease", "grant", "1h", code=0).out.strip() for _ in range(2))
    for name, lease in ("selected", shared), ("sibling", shared), ("other", other):
        # With the option first, the lab records no history, which cannot have leases.
        lab.ctl("-o", "plain", "kv", "put", f"app/{name}", "saved", "--lease", lease, code=0)
    lab.ctl("backups", "export", backup, code=0)
    for lease in shared, other:
        lab.ctl("lease", "revoke", lease, code=0)
    put(lab, "new", "sibling")
    expect(plan(lab, backup, "--prefix", "app/selected") == ["add key app/selected"], "the plan")
    lab.ctl(*RESTORE, backup, "--prefix", "app/selected", code=0)
    expect(contents(lab) == {**before, "app/sibling": "new", "app/selected": "saved"}, "the key")
    expect(other not in lab.ctl("lease", "list", code=0).out, "the other lease stays revoked")
    lab.ctl("lease", "revoke", shared, code=0)
    expect(contents(lab) == {**before, "app/sibling": "new"}, "the lease has only the restored key")


def deletions(lab):
    """During this backup, a transaction deleted two keys, and a lease ended."""
    before, backup = contents(lab), Path(lab.path("deletions"))
    saved = b"app/deleted", b"app/rewritten", b"app/leased", b"app/absent", b"app/timed"
    backup.write_bytes(b"".join(backup_chunks(
        [(key, b"saved") for key in saved] + [(key, b"") for key in saved[:2]],
        {b"app/leased": LEASE_MARK, b"app/absent": LEASE_MARK, b"app/timed": 1 << 42})))
    put(lab, "saved", "deleted", "timed")
    put(lab, "new", "rewritten", "leased")
    expect(plan(lab, backup, "--missing") == ["keep key app/leased"], "--missing deletes nothing")
    lines = plan(lab, backup, "--force")
    expect(lines == ["delete key app/deleted", "delete key app/leased", "overwrite key app/timed"],
           f"{lines}")
    lab.ctl(*RESTORE, backup, "--force", code=0)
    expect(contents(lab) == {**before, "app/rewritten": "new", "app/timed": "saved"}, "as planned")


def databases(lab):
    def says(database, *exchange):
        with database.connect() as client:
            client.says(*exchange)

    backup = lab.path("databases")
    jobs, jobs2 = (lab.create(name, "--memory", "16MiB") for name in ("jobs", "jobs2"))
    for database in jobs, jobs2:
        says(database, "OK", "SET", "name", "saved")
    lab.ctl("backups", "export", backup, code=0)
    found = lab.ctl("backups", "verify", backup, "-o", "json", code=0).json()
    expect(sorted(found["hosted"]) == ["jobs", "jobs2"], f"{found}")
    for database in jobs, jobs2:
        says(database, "OK", "SET", "name", "new")
    lab.ctl("kv", "del", "--prefix", "app/", "--yes", code=0)
    selection, owner = (backup, "--hosted", "jobs"), jobs.report(0).pid
    lab.error("CAIRN-0434", 5, *RESTORE, *selection)
    expect(plan(lab, *selection, "--force") == ["overwrite hosted jobs"], "the plan")
    says(jobs, b"new", "GET", "name")
    lab.ctl(*RESTORE, *selection, "--force", code=0)
    until(lambda: (report := jobs.report(0)) and report.pid != owner, 60, "the host restarts")
    says(jobs, b"saved", "GET", "name")
    says(jobs2, b"new", "GET", "name")
    for name in "jobs", "jobs2":
        lab.ctl("hosted", "delete", name, "--yes", code=0)
    lab.ctl(*RESTORE, *selection, code=0)
    says(jobs, b"saved", "GET", "name")
    expect("jobs2" not in lab.ctl("hosted", "list", code=0).out and not contents(lab), "no others")


def closed_cluster(lab):
    lab.ctl("lab", "down", code=0)
    lab.up("--nodes", 1, "--for-backup", lab.path("full"))
    for options in ("--dry-run",), ("--prefix", "app/a/"):
        lab.ctl(*RESTORE, lab.path("full"), *options, code=0)
        expect("CAIRN-0139" in lab.ctl("health").err, f"{options} leaves the cluster closed")
    lab.ctl(*RESTORE, lab.path("full"), "--missing", code=0)
    expect(len(contents(lab)) == 4, "the rest opens it")


def test(build, _):
    with Lab(build) as lab:
        lab.up("--nodes", 1, "--wal-bytes", "1GiB")
        for case in prefixes, leases, deletions, databases, closed_cluster:
            case(lab)
            lab.histories.clear()  # they lack the writes of a restore


labs.main(test)
