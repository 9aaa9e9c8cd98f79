#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""kubernetes.py ARCHIVE [STEP...]: installs the Helm chart in a single-machine Kubernetes, and
follows docs/guides/kubernetes.md under load. No acknowledged write may be lost. Needs root.

The steps after the installation are independent, and the arguments select some of them.
"""
import contextlib
import json
import os
import re
import ssl
import sys
import threading
import time
import urllib.request
from base64 import b64decode, b64encode
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
from harness import ROOT
from harness.kubernetes import NODE, STATE, attempt, create, poll, run, with_cluster
from harness.lab import Failed, expect, main, note
from harness.resp import Client

CHART = ROOT / "mgmt/container/chart"
MANUAL = (ROOT / "docs/guides/kubernetes.md").read_text()
IMAGE = "cairn:" + re.search(r"appVersion: (.*)", (CHART / "Chart.yaml").read_text())[1]
GATEWAY = "cairn-redis.default.svc:6380"
WAIT = "--wait", "--timeout", "8m"
VALUES = {
    "antiAffinity": "preferred", "storage": {"className": "local"},
    "size": {"values": "128MiB", "keys": 100000, "log": "256MiB"},
    "resources": {"requests": {"cpu": "250m"}},
    # All nodes share one machine, which may be busy.
    "settings": {"timers.election_us": 500000, "timers.detect_us": 1000000,
                 "timers.lease_us": 1200000, "timers.recover_ms": 2000, "timers.slow_ms": 2000,
                 "timers.slow_factor": 0},
    "tls": {"secret": "cairn-tls"}, "monitoring": {"enabled": True},
    "hosted": {"jobs": {"tlsPort": 6390, "memory": "16MiB"}},
    "backups": {"destination": "far:cairn", "rcloneSecret": "rclone"}}
RESTRICTED = {"runAsNonRoot": True, "runAsUser": 1000, "allowPrivilegeEscalation": False,
              "capabilities": {"drop": ["ALL"]}, "seccompProfile": {"type": "RuntimeDefault"}}
SHOP = """trap exit TERM
for ((i = 0; ; i++)); do cairnctl kv put shop/$i $i &> /dev/null && echo $i; sleep 0.5; done"""


def ctl(node, *words):
    return run("kubectl", "exec", f"cairn-{node}", "--", "cairnctl", *words)


def upgrade(*options):
    run("helm", "upgrade", "cairn", CHART, "--reuse-values", *options)


def pods():
    found = json.loads(run("kubectl", "get", "pods", "-l", "app.kubernetes.io/name=cairn", "-o",
                           "json"))["items"]
    return {pod["metadata"]["name"]: pod for pod in found}


def addresses():
    return {name: pod["status"].get("podIP") for name, pod in pods().items()}


def await_health():
    """Tolerates CAIRN-0138, which reports that the machine is short of CPU time."""
    def is_healthy():
        done = attempt("kubectl", "exec", "cairn-0", "--", "cairnctl", "health")
        return done.returncode == 0 or (done.stdout.strip() == "WARNINGS" and
                                        set(re.findall(r"CAIRN-(\d+)", done.stderr)) == {"0138"})

    run("kubectl", "rollout", "status", "statefulset/cairn", "--timeout=8m")
    try:
        poll(is_healthy, 180, "the cluster is healthy")
    except Failed:
        ctl(0, "health")  # fails with the reasons
        raise


def create_secret(name, path):
    run("kubectl", "create", "secret", "generic", name, f"--from-file={path}")


class Load:
    """Writes through the gateway's Service, to a hosted database, and from a libcairn pod."""

    def __init__(self):
        secret = json.loads(run("kubectl", "get", "secret", "cairn", "-o", "json"))
        self.password = b64decode(secret["data"]["redis-password"])
        self.tls = ssl.create_default_context(cafile=STATE / "tls.crt")
        self.tls.check_hostname = False
        self.acknowledged = {"gateway": [], "hosted": []}
        self.stopping = threading.Event()
        self.threads = [threading.Thread(target=self.write, args=(kind,), daemon=True)
                        for kind in self.acknowledged]
        for thread in self.threads:
            thread.start()
        self.start_shop()

    def start_shop(self):
        pod = json.loads(run("kubectl", "create", "--dry-run=client", "-o", "json", "-f", "-",
                             data=re.search(r"(?s)```yaml\n(apiVersion.*?)```", MANUAL)[1]))
        pod["spec"]["automountServiceAccountToken"] = False
        pod["spec"]["containers"][0].update(image=IMAGE, command=["bash", "-c", SHOP],
                                            securityContext=RESTRICTED)
        create(pod)
        run("kubectl", "wait", "--for=condition=Ready", "pod/shop", "--timeout=2m")

    def connect(self, where):
        client = Client(where, self.tls, timeout=5)
        if client("AUTH", self.password) != "OK":
            client.close()
            raise ConnectionError(f"{where} has refused the password")
        return client

    def connect_hosted(self):
        with self.connect(GATEWAY) as sentinel:
            owner = sentinel("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "jobs")
        if not isinstance(owner, list):
            raise ConnectionError(f"the database has no owner: {owner}")
        return self.connect(b":".join(owner).decode())

    def write(self, kind):
        number = 0
        while not self.stopping.wait(0.3):
            with contextlib.suppress(OSError, EOFError), \
                    self.connect_hosted() if kind == "hosted" else self.connect(GATEWAY) as client:
                while not self.stopping.wait(0.05):
                    number += 1
                    reply = client(*(("RPUSH", "queue", number) if kind == "hosted" else
                                     ("SET", f"key{number}", number)))
                    if reply != "OK" and not isinstance(reply, int):
                        break
                    self.acknowledged[kind].append(number)

    def snapshot(self):
        return {"libcairn": run("kubectl", "logs", "shop").split(),
                **{kind: list(numbers) for kind, numbers in self.acknowledged.items()}}

    def await_progress(self):
        before = self.snapshot()
        poll(lambda: all(len(numbers) > len(before[kind]) + 3
                         for kind, numbers in self.snapshot().items()), 180,
             "every client's writes are acknowledged")

    def verify(self, written):
        for name, address in addresses().items():
            with self.connect(address + ":6380") as client:
                for kind, prefix in ("gateway", "key"), ("libcairn", "shop/"):
                    values = client.many([("GET", f"{prefix}{n}") for n in written[kind]])
                    lost = [(n, value) for n, value in zip(written[kind], values)
                            if value != str(n).encode()]
                    expect(not lost, f"{name} lacks {len(lost)} writes of {kind}: {lost[:5]}")
        with self.connect_hosted() as client:
            queue = [int(job) for job in client("LRANGE", "queue", 0, -1)]
        expect(queue == sorted(set(queue)), "the queue has repeated or reordered jobs")
        lost = sorted(set(written["hosted"]) - set(queue))
        expect(not lost, f"the hosted database lacks {len(lost)} jobs: {lost[:5]}")
        return ", ".join(f"{len(numbers)} {kind}" for kind, numbers in written.items())

    def await_hosted(self, policy):
        def has_policy():
            with contextlib.suppress(OSError, EOFError), self.connect_hosted() as client:
                return f"maxmemory_policy:{policy}".encode() in client("INFO", "memory")

        poll(has_policy, 120, f"the hosted database has the policy {policy}")


def check_templates():
    """Covers the values that the cluster does not use."""
    def render(*settings):
        return attempt("helm", "template", "cairn", CHART, *(f"--set={s}" for s in settings))

    run("helm", "lint", "--strict", CHART)
    for setting, error in {"replicas=8": "replicas", "size.value=1GiB": "value",
                           "backups.destination=far:cairn": "backups.recipients",
                           "backups.destination=/tmp,backups.recipients={age1a}": "not shared",
                           "hosted.jobs.memory=32MiB": "has no port",
                           "hosted.jobs.memory=32MiB,hosted.jobs.tlsPort=6390": "tls.secret",
                           "monitoring.podMonitor=true": "monitoring.enabled"}.items():
        expect(error in render(setting).stderr, f"{setting} is not rejected with '{error}'")
    for spread, policy in ("preferred", "ScheduleAnyway"), ("required", "DoNotSchedule"):
        expect(policy in render(f"zoneSpread={spread}").stdout, f"zoneSpread={spread} is ignored")
    for setting in "zoneSpread=none", "topologySpreadConstraints[0].topologyKey=rack":
        expect("kubernetes.io/zone" not in render(setting).stdout, f"{setting} keeps the zones")
    own = render("existingSecret=own").stdout
    expect('until: "0"' in own and "kind: Secret" not in own, "helm template permits formatting")
    full = render("tls.secret=tls,tls.plaintext=true,tls.clientCertificates=true",
                  "backups.destination=/backups/cairn,backups.existingClaim=shared",
                  "backups.recipients={age1a},image.pullSecrets={pull},nodeSelector.disk=nvme",
                  "tolerations[0].operator=Exists,podAnnotations.team=shop")
    expect("memory.keys_max=1000000 " in full.stdout, full)
    for text in full.stdout, (CHART.parent / "kubernetes.yaml").read_text():
        done = attempt("kubectl", "create", "--dry-run=server", "-f", "-", data=text)
        expect(done.returncode == 0 and not done.stderr, done)


def prepare(cluster):
    """Creates what the operator provides: a certificate, a backup key and a backup server."""
    run("kubectl", "label", "namespace", "default", "pod-security.kubernetes.io/enforce=restricted")
    run("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=cairn", "-days",
        365, "-keyout", STATE / "tls.key", "-out", STATE / "tls.crt")
    run("kubectl", "create", "secret", "tls", "cairn-tls", "--cert", STATE / "tls.crt", "--key",
        STATE / "tls.key")
    (STATE / "far").mkdir()
    cluster.start("rclone", "serve", "webdav", f"--addr={NODE}:8080", f"{STATE}/far")
    (STATE / "rclone.conf").write_text(f"[far]\ntype = webdav\nurl = http://{NODE}:8080\n")
    create_secret("rclone", STATE / "rclone.conf")
    run("age-keygen", "-o", STATE / "backup-key.txt")
    VALUES["backups"]["recipients"] = run("age-keygen", "-y", STATE / "backup-key.txt").split()
    (STATE / "values.json").write_text(json.dumps(VALUES))


def install(cluster, *options):
    cluster.add_volumes(3)
    run("helm", "install", "cairn", CHART, "-f", STATE / "values.json", *WAIT, *options)
    await_health()
    cluster_id = json.loads(ctl(0, "cluster", "info", "-o", "json"))["cluster"]["id"]
    return poll(lambda: sorted((STATE / "far").glob(f"cairn/*{cluster_id}-*.age")), 120,
                "the first scheduled backup")


def monitoring(_cluster, _load):
    for address in addresses().values():
        with urllib.request.urlopen(f"http://{address}:7391/metrics", timeout=30) as response:
            expect(b"cairn_cluster_has_quorum 1" in response.read(), f"the metrics of {address}")
    (STATE / "rules").write_text(ctl(0, "metrics", "--alerts"))
    (STATE / "dashboard").write_text(ctl(0, "metrics", "--dashboard"))
    # The Prometheus Operator is not installed, so these definitions only store the objects.
    anything = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    create(*({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
              "metadata": {"name": kind.lower() + "s.monitoring.coreos.com"},
              "spec": {"group": "monitoring.coreos.com", "scope": "Namespaced",
                       "names": {"kind": kind, "plural": kind.lower() + "s"},
                       "versions": [{"name": "v1", "served": True, "storage": True,
                                     "schema": {"openAPIV3Schema": anything}}]}}
             for kind in ("PodMonitor", "PrometheusRule")))
    run("kubectl", "wait", "--for=condition=Established", "crd", "--all")
    before = addresses()
    upgrade("--set=monitoring.podMonitor=true", f"--set-file=monitoring.rules={STATE}/rules",
            f"--set-file=monitoring.dashboard={STATE}/dashboard", *WAIT)
    _, rules, dashboard = json.loads(run(
        "kubectl", "get", "podmonitor/cairn", "prometheusrule/cairn", "configmap/cairn-dashboard",
        "-o", "json"))["items"]
    expect(sum(len(group["rules"]) for group in rules["spec"]["groups"]) ==
           (STATE / "rules").read_text().count("alert: "), "the PrometheusRule lacks alerts")
    expect(dashboard["data"]["cairn.json"] == (STATE / "dashboard").read_text(), "the dashboard")
    expect(addresses() == before, "an upgrade that does not affect the pods has replaced them")
    run("kubectl", "cp", "cairn-0:node.toml", STATE / "node.toml")
    expect("7391" in (STATE / "node.toml").read_text(), "kubectl cp")


def expect_settings(keys_max, scrub_hours):
    for name in pods():
        shown = run("kubectl", "exec", name, "--", "cairnd", "-c", "node.toml", "--show-config")
        for line in f"memory.keys_max = {keys_max}", f"storage.scrub_hours = {scrub_hours}":
            expect(line in shown.splitlines(), f"{name} lacks {line}")


def update_and_rollback(_cluster, load):
    revision = json.loads(run("helm", "status", "cairn", "-o", "json"))["version"]
    upgrade("--set=size.keys=150000", r"--set=settings.storage\.scrub_hours=24",
            "--set=hosted.jobs.eviction=volatile-lru", *WAIT)
    await_health()
    expect_settings(150000, 24)
    load.await_hosted("volatile-lru")
    note(f"rolling update: {load.verify(load.snapshot())}")

    before = addresses()
    upgrade("--set=size.values=64GiB")
    poll(lambda: any(status["restartCount"] for pod in pods().values()
                     for status in pod["status"].get("containerStatuses", ())), 120,
         "a pod refuses the size that exceeds its limit")
    load.await_progress()
    expect(len(addresses().items() & before.items()) == 2, "the update has not stopped")
    run("helm", "rollback", "cairn", revision, *WAIT)
    await_health()
    expect_settings(100000, 72)
    load.await_hosted("noeviction")


def delete_pods(_cluster, _load):
    before = set(addresses().values())
    # kubectl can wait forever for a pod that has already been recreated under the same name.
    run("kubectl", "delete", "pods", "-l", "app.kubernetes.io/name=cairn", "--now", "--wait=false")
    poll(lambda: len(set(addresses().values()) - before - {None}) == 3, 120, "new addresses")


def add_member(node):
    name = f"cairn-{node}"
    poll(lambda: "the volume is empty" in attempt("kubectl", "logs", name).stdout, 180,
         f"{name} waits for init")
    run("kubectl", "exec", name, "--", "cairn-container", "init", "--join")
    ctl(0, "node", "register", f"node{node}", "--id", node, "--address", addresses()[name])


def scale(cluster, load):
    run("kubectl", "delete", "configmap", "cairn-init")
    cluster.add_volumes(1)
    upgrade("--set=replicas=4")
    add_member(3)
    await_health()
    note(f"four nodes: {load.verify(load.snapshot())}")
    refused = attempt("helm", "upgrade", "cairn", CHART, "--reuse-values", "--set=replicas=3")
    expect("node remove" in refused.stderr, refused)
    ctl(0, "node", "remove", "node3", "--yes")
    run("kubectl", "delete", "pvc", "data-cairn-3", "--wait=false")
    upgrade("--set=replicas=3", *WAIT)


def restore(cluster, load):
    """Loses everything but the backups, and then one volume of the restored cluster."""
    written = load.snapshot()
    ctl(0, "backups", "take", "--config", "node.toml")
    load.stopping.set()
    run("kubectl", "delete", "pod", "shop", "--now")
    for thread in load.threads:
        thread.join()
    run("helm", "uninstall", "cairn", "--wait", "--cascade=foreground")
    run("kubectl", "delete", "secret", "cairn")
    refused = attempt("helm", "install", "cairn", CHART)
    expect("delete the volumes" in refused.stderr, refused)
    run("kubectl", "delete", "pvc", "--all")

    create_secret("backup-key", STATE / "backup-key.txt")
    first = install(cluster, "--set=restore.from=far:cairn", "--set=restore.keySecret=backup-key")
    run("kubectl", "delete", "secret", "backup-key")
    expect(int(re.search(r"(\d+)keys", first[0].name)[1]) >= len(written["gateway"]),
           f"{first[0].name} was taken before the restore had finished")
    load.await_hosted("noeviction")
    note(f"restored: {load.verify(written)}")

    keys = b64encode(ctl(0, "keys", "export").encode()).decode()
    run("kubectl", "patch", "secret", "cairn", "-p", json.dumps({"data": {"cluster.keys": keys}}))
    run("kubectl", "delete", "configmap", "cairn-init")
    cluster.add_volumes(1)
    ctl(0, "node", "remove", "node2", "--yes")
    run("kubectl", "delete", "pvc/data-cairn-2", "pod/cairn-2")
    add_member(2)
    await_health()
    load.verify(written)
    load.start_shop()
    poll(lambda: run("kubectl", "logs", "shop"), 60, "the original credential is accepted")


def steps(cluster, names):
    started = time.monotonic()
    check_templates()
    prepare(cluster)
    install(cluster)
    (STATE / "shop.key").write_text(ctl(0, "client", "add", "shop", "--read", "shop/", "--write",
                                        "shop/", "--out", "-"))
    create_secret("shop", STATE / "shop.key")
    load = Load()
    load.await_progress()
    note("installed")
    for step in monitoring, update_and_rollback, delete_pods, scale:
        if not names or step.__name__ in names:
            step(cluster, load)
            await_health()
            load.await_progress()
            note(f"{step.__name__}: passed after {time.monotonic() - started:.0f} s, "
                 f"with all acknowledged writes: {load.verify(load.snapshot())}")
    if not names or "restore" in names:
        restore(cluster, load)
        note("restore: passed")


def test(archive, names):
    known = {"install", "monitoring", "update_and_rollback", "delete_pods", "scale", "restore"}
    expect(known.issuperset(names), f"the steps are: {', '.join(sorted(known))}")
    return with_cluster(os.path.abspath(archive), lambda cluster: steps(cluster, names))


main(test)
