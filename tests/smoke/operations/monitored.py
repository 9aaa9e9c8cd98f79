#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""monitored.py BUILD_DIR [PART...]: a real Prometheus and a real browser watch a cluster. A slow
disk, a slow link and a starved processor, in turn: page, `latency`, `trace` and an alert name cause
and node. A dead node and a full log fire their alerts. Needs root.

CAIRN_PICTURES names a folder for pictures of the page. Part `cost` is run only by its name: the
processor time of a write with and without watchers, in turns."""
import contextlib
import http.client
import json
import os
import shutil
import statistics
import subprocess
import sys
import threading
import time
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[2]))
from browser import Browser
from harness.isolation import isolate, limit_cpu, limit_writes
from harness.lab import Lab, Skipped, expect, main, note, spent_ns, until
from remote import play_parts

EVIL = "<img src=x onerror=alert(1)>"
PATIENCE = 120
VERDICTS = {"disk": ["disk"], "link": ["network"], "processor": ["core", "peer"]}


def get(address, path):
    connection = http.client.HTTPConnection(address, timeout=20)
    with contextlib.closing(connection):
        connection.request("GET", path)
        return connection.getresponse().read().decode()


class Watched(Lab):
    def watch(self):
        """Prometheus listens at an address that is this lab's alone."""
        if not shutil.which("prometheus"):
            raise Skipped("there is no prometheus")
        self.targets = self.description()["metrics"]
        self.prometheus = self.targets[0].rpartition(".")[0] + ".200:9090"
        with open(self.path("rules.yml"), "w") as f:
            f.write(self.ctl("metrics", "--alerts", code=0).out)
        with open(self.path("prometheus.yml"), "w") as f:
            json.dump({"global": {"scrape_interval": "2s", "evaluation_interval": "1s"},
                       "rule_files": ["rules.yml"],
                       "scrape_configs": [{"job_name": "lab",
                                           "static_configs": [{"targets": self.targets}]}]}, f)
        with open(self.path("prometheus.log"), "w") as log:
            self.children.append(subprocess.Popen(
                ["prometheus", "--config.file", self.path("prometheus.yml"), "--storage.tsdb.path",
                 self.path("samples"), "--web.listen-address", self.prometheus], stderr=log))

    def ask(self, what):
        try:
            return json.loads(get(self.prometheus, "/api/v1/" + what))["data"]
        except (OSError, ValueError):
            return {}  # it is starting

    def firing(self):
        return {(a["labels"]["alertname"], a["labels"].get("node"))
                for a in self.ask("alerts").get("alerts", ()) if a["state"] == "firing"}

    def fires(self, name, node):
        until(lambda: (name, f"node{node}") in self.firing(), PATIENCE, f"{name} of node {node}")
        note(f"  firing: {sorted(self.firing())}")

    @contextlib.contextmanager
    def load(self, *args):
        """It may meet a node that is left out, and goes on."""
        child = subprocess.Popen(
            [os.path.join(self.bin, "..", "perf", "cairn-bench"), "run", "--target",
             f"lab:{self.dir}", "--secs", "900", "--keys", "5000", *map(str, args)],
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.children.append(child)
        yield
        expect(child.poll() is None, f"the load has ended: {child.returncode}")
        child.kill()
        child.wait()

    def node_pids(self, node):
        return [self.pid(program, node) for program in ("cairnd", "cairn-dataplane")]

    def pictures(self, name):
        folder = os.environ.get("CAIRN_PICTURES")
        for width, dark in (1280, False), (360, True):
            self.browser.window(width, dark)
            until(lambda w=width: self.browser.value(
                f"innerWidth == {w} && document.documentElement.scrollWidth <= {w} && "
                "[...document.querySelectorAll('.curve')].every(c => "
                "c.querySelector('line').x2.baseVal.value == c.clientWidth - 2)"), 30,
                f"the page fits a window {width} wide")
            if folder:
                self.browser.picture(os.path.join(folder, f"{name}-{width}.png"))


def scraped(lab):
    for target in lab.targets:
        done = subprocess.run(["promtool", "check", "metrics"], input=get(target, "/metrics"),
                              capture_output=True, text=True, check=False)
        expect(done.returncode == 0 and not done.stdout + done.stderr, f"promtool: {done}")
    until(lambda: [t["health"] for t in lab.ask("targets").get("activeTargets", ())] == ["up"] * 3,
          PATIENCE, "Prometheus scrapes three nodes")
    wanted = lab.ctl("metrics", "--alerts").out.count("- alert:")
    until(lambda: [r["health"] for g in lab.ask("rules")["groups"] for r in g["rules"]] ==
          ["ok"] * wanted, PATIENCE, f"all {wanted} rules are evaluated")
    for panel in lab.ctl("metrics", "--dashboard", code=0).json()["panels"]:
        for target in panel.get("targets", ()):
            query = target["expr"]
            for name, value in (("$job", "lab"), ("$instance", ".*"), ("$quantile", "0.99"),
                                ("$__rate_interval", "1m")):
                query = query.replace(name, value)
            path = "query?query=" + "".join(f"%{byte:02x}" for byte in query.encode())
            idle = any(word in query
                       for word in ("warning", "slow", "backup", "certificate", "hosted", "_user_"))
            until(lambda p=path, i=idle: (data := lab.ask(p)) and (i or data["result"]), PATIENCE,
                  f"the dashboard has values for {query}")


def page(lab):
    browser = lab.browser
    with lab.load("--mix", "get:80,put:20", "--rate", "2k"):
        until(lambda: browser.value("samples.filter(s => s.nodes[2]?.reads_s > 100).length") > 5,
              PATIENCE, "it shows what another node does")
        lab.pictures("load")
    browser.press("Tab")
    browser.press("Enter", "\r")
    expect(browser.value("paused"), "the first thing that a keyboard reaches pauses it")
    browser.press("Enter", "\r")
    for _ in range(10):  # past the links to the other nodes and the table
        if not browser.value("document.activeElement.matches('.curve')"):
            browser.press("Tab")
    browser.press("ArrowLeft")
    expect(browser.value("CURVES[0].back") == 1, "arrow keys go back on a curve")
    # No node can be given such a name, and no key comes to the port: so as if they could.
    shown = browser.value("""(() => {
        const overview = %s, evil = %s;
        overview.status.cluster.name = overview.status.node.name = evil;
        for (const m of overview.status.members) m.name = m.version = m.address = m.state = evil;
        overview.status.warnings.push({id: evil, text: evil, cure: evil});
        overview.status.slow.push({node: 0, cause: evil, text: evil});
        overview.events.push({time: overview.events[0].time, text: evil});
        draw(overview);
        return [document.images.length, document.body.innerText.split(evil).length - 1];
    })()""" % (get(lab.targets[0], "/v1/overview"), json.dumps(EVIL)))
    expect(shown[0] == 0 and shown[1] > 15, f"markup stays text: {shown}")


def named(lab, node, cause, alert, words):
    """All four say it. Meanwhile the node may be left out, and come back."""
    def judged(*where):
        seen = lab.ctl("latency", "-o", "json", *where, code=0).json()
        verdict = seen["verdict"]
        ends = verdict["node"], verdict["at" if cause == "link" else "node"]
        return (any((s["node"], s["cause"]) == (node, cause) for s in seen.get("slow", ())) and
                verdict["cause"] in VERDICTS[cause] and node in ends)

    def traced():
        most = lab.ctl("trace", "--slower-than", "5ms", "--for", "2s", "-o", "json",
                       code=0).json()["commonest"]
        return most and most["cause"] == cause and node in (most["node"], most["other"]) and most

    note(f"  trace: {until(traced, PATIENCE, 'trace names it')}")
    until(lambda: words in lab.browser.text("#trouble"), PATIENCE, f"the page says '{words}'")
    lab.pictures(cause)
    for where in (), lab.socket(0):
        until(lambda w=where: judged(*w), PATIENCE, f"latency names it, asked at {where or 'all'}")
    note("  latency: " + "; ".join(lab.ctl("latency").err.splitlines()))
    lab.fires(alert, node)
    wrong = {a for a in lab.firing() if a[1] == f"node{node}" and a[0] != alert}
    expect(not wrong, f"no other cause is blamed: {wrong}")


@contextlib.contextmanager
def writing(lab, node, rate=300):
    lab.serving(PATIENCE)
    with lab.load("--mix", "put:100", "--rate", rate):
        yield
    lab.serving(PATIENCE)
    until(lambda: all(a[1] != f"node{node}" for a in lab.firing()), PATIENCE, "the alert ends")


def disk(lab):
    with writing(lab, 1), limit_writes(lab.node_pids(1), lab.dir, 40):
        named(lab, 1, "disk", "CairnDiskSlow", "the disk of node1 is slow")


def link(lab):
    with writing(lab, 2):
        lab.ctl("lab", "fault", "delay=100%,hold=15000-16000,port=2", code=0)
        named(lab, 2, "link", "CairnLinkSlow", "the links of node2 are slow")
        lab.ctl("lab", "fault", "off", code=0)


def processor(lab):
    """With 2.5% of a CPU, the node stays a member but waits for about 85% of the time. That is
    well above the 50% at which it counts as starved."""
    with writing(lab, 1, "2k"), limit_cpu(lab.node_pids(1), 1000, 40000):
        named(lab, 1, "processor", "CairnProcessorStarved", "node1 is starved of CPU time")


def dead(lab):
    with lab.load("--mix", "get:80,put:20", "--rate", 500):
        before = sum(lab.counted("protocol.reads"))
        until(lambda: sum(lab.counted("protocol.reads")) > before + 1000, PATIENCE, "it reads")
        lab.ctl("lab", "kill", 2, code=0)
        lab.fires("CairnNodeDown", 2)
        expect(lab.browser.text("#word") == "DEGRADED" and "DEAD" in lab.browser.text("#picture"),
               "the page shows it")
        lab.pictures("dead")
    expect([a for a in lab.firing() if a[0] == "CairnNodeDown"] == [("CairnNodeDown", "node2")],
           "the others are not")
    lab.ctl("lab", "start", 2, code=0)
    lab.serving(PATIENCE)


def full(lab):
    lab.ctl("kv", "import", "-", data="".join(f"big{i}\t{'x' * 50000}\n" for i in range(700)))
    lab.fires("CairnLogFull", 0)
    expect(all(name != "CairnStoreFull" for name, _ in lab.firing()), "the memory is not")
    expect(lab.browser.text("#word") == "READ_ONLY", "the page shows it")


def scrape(targets, done):
    connections = [http.client.HTTPConnection(target, timeout=20) for target in targets]
    due = time.monotonic()
    while not done.wait(max(0, (due := due + 0.1) - time.monotonic())):
        for connection in connections:
            connection.request("GET", "/metrics",
                               headers={"Accept": "application/openmetrics-text"})
            connection.getresponse().read()


def cost(lab, turns=20, seconds=2):
    """Of all processes of all nodes; each node is scraped ten times a second."""
    pids = {program: [lab.pid(program, node) for node in range(3)]
            for program in ("cairnd", "cairn-dataplane")}
    taken = {False: [], True: []}

    def sums():
        return [sum(lab.counted("protocol.writes")),
                *(sum(map(spent_ns, some)) for some in pids.values())]

    with lab.load("--mix", "put:100", "--closed", "--secs", 3 * turns * seconds):
        until(lambda: sums()[0] > 50000, PATIENCE, "it writes")
        for watched in [False, True, True, False] * (turns // 2):
            done = threading.Event()
            scraper = threading.Thread(target=scrape, args=(lab.targets if watched else (), done))
            lab.browser.value(f"paused = {json.dumps(not watched)}")
            scraper.start()
            before = sums()
            time.sleep(seconds)
            writes, daemons, dataplanes = (b - a for a, b in zip(before, sums()))
            done.set()
            scraper.join()
            taken[watched].append(((daemons + dataplanes) / writes, daemons / writes,
                                   writes / seconds))
    without, beside = ([statistics.median(t) for t in zip(*taken[w])] for w in (False, True))
    for name, figures in ("without", without), ("watched", beside):
        note("  {}: {:.0f} ns a write, {:.0f} of them in cairnd; {:.0f} writes/s".format(
            name, *figures))
    note(f"  {100 * (beside[0] / without[0] - 1):+.1f} % in all, "
         f"{100 * (beside[1] - without[1]) / without[0]:+.1f} % by cairnd")


def test(build, args):
    with Watched(build) as lab:
        if "cost" not in args:
            isolate(lab)
        lab.up("--keys", 50000, "--wal-bytes", "256MiB" if "cost" in args else "32MiB")
        lab.serving()
        lab.targets = lab.description()["metrics"]
        if "cost" not in args:
            lab.watch()
        with Browser(lab) as lab.browser:
            url = f"http://{lab.targets[0]}/"
            lab.browser.open(url)
            play_parts(lab, args, (cost,) if "cost" in args else
                       (scraped, page, disk, link, processor, dead, full))
            expect(not lab.browser.errors, f"the console: {lab.browser.errors}")
            expect(lab.browser.fetched <= {url, url + "v1/overview", "data:,"},
                   f"nothing is fetched from elsewhere: {lab.browser.fetched}")


main(test)
