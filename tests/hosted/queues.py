#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""queues.py BUILD_DIR [FAULTS [LIBRARY...]]: five job queues work off a backlog, side by side,
through 20 kills, pauses and partitions of the owner. Their settings come from the manual.

A program in queues/ reads the file "settings" in its working directory. As a producer, it prints
the library's version, and then enqueues each job ID from its input and prints "acknowledged" or
"failed". A job sleeps for 0.2 s and while the file "wait" exists, and appends its ID to "done".

A job is lost if it was acknowledged, never ran, and is not where the library would find it again.
Only Celery may lose any. It pops a job and records it in a second command, so each of a worker's
disconnects can cost one, as celery_control.py shows on a plain Redis. Sidekiq would lose a reply
that the network drops, but these faults drop none. The other libraries move a job atomically.
"""
import collections
import contextlib
import itertools
import operator
import os
import pathlib
import re
import signal
import subprocess
import sys
import threading
import time

sys.path.insert(1, str(pathlib.Path(__file__).resolve().parents[1]))
from harness import fetched
from harness.redis.program import DEBIAN_PYTHON
from isolation import Lab
from rig import expect, free_port, is_running, labs, note, until

HERE = pathlib.Path(__file__).resolve().parent
DOCS = HERE.parent.parent / "docs" / "guides"
DEBIAN_PACKAGES = """ruby-sidekiq python3-rq python3-celery python3-redis
    php-laravel-framework""".split()
BACKLOG = 8  # at least this many jobs for each that the workers can take
REDELIVERY_S = 120
PACKAGES = "usr/lib/python3/dist-packages"

# capacity: how many jobs the workers take at a time. waiting: the list of the other jobs.
# taken: where the library finds the jobs of a worker that has lost its connection.
# loss: a worker's message that excuses one lost job.
Library = collections.namedtuple("Library", "settings producer workers capacity waiting taken loss",
                                 defaults=[None])


def libraries(root):
    ruby, python = ["ruby", f"{HERE}/queues/sidekiq_app.rb"], [DEBIAN_PYTHON, "-m"]
    node = ["node", f"{HERE}/queues/bullmq_app.js"]
    php = ["php", "-d", f"include_path={root}/usr/share/php", f"{HERE}/queues/laravel_app.php"]
    # Debian 12's redis-py comes first, because 6.1 can deadlock in an RQ worker that exits.
    rq = ["env", f"PYTHONPATH=.:{HERE}/queues:/{PACKAGES}:{root}/{PACKAGES}", DEBIAN_PYTHON]
    return {
        "Sidekiq": Library("settings.rb", ruby,
                           [["ruby", f"{root}/usr/bin/sidekiq", "-c", "8", "-r", ruby[1]]],
                           8, "queue:default", []),
        "Celery": Library("settings.py", [*python, "celery_app"],
                          [[*python, "celery", "-A", "celery_app", "worker", "-c", "2"]],
                          8, "celery", ["unacked"], "Connection to broker lost"),
        "BullMQ": Library("settings.js", node, [[*node, "work"]],
                          4, "bull:default:wait", ["bull:default:active"]),
        "RQ": Library("settings.py", [*rq, "-m", "rq_app"],
                      [[*rq, f"{root}/usr/bin/rq", "worker", "-c", "settings",
                        "--worker-ttl", "20", "--maintenance-interval", "30"]],
                      1, "rq:queue:default",
                      ["rq:queue:default:intermediate", "rq:wip:default"]),
        "Laravel": Library("settings.php", php, [[*php, "work"]] * 2, 2, "queues:default",
                           ["queues:default:reserved", "queues:default:delayed"]),
    }


def example(page, heading, substitutes):
    """Returns the first code block after the heading."""
    text = (DOCS / page).read_text().partition(f"## {heading}\n")[2]
    found = re.search(r"```\w+\n(.*?)```", text, re.S)
    expect(found, f"{page} has an example under '{heading}'")
    return re.sub("|".join(substitutes), lambda word: substitutes[word[0]], found[1])


def stored(database, keys):
    """Returns the IDs of the jobs in these keys."""
    readers = {"list": ["LRANGE", 0, -1], "zset": ["ZRANGE", 0, -1], "hash": ["HVALS"]}
    with database.connect() as client:
        client.says("OK", "AUTH", "shop", "PASSWORD")
        replies = client.many([("MULTI",), *((name, key, *arguments) for key in keys
                                             for name, *arguments in readers.values()), ("EXEC",)])
    return set(re.findall(r"job-\d+", repr([r for r in replies[-1] if isinstance(r, list)])))


class Application:
    """A producer that maintains the backlog, and workers that are restarted when they exit."""

    def __init__(self, lab, name, library, env, settings, first=0):
        self.name, self.library, self.env, self.first = name, library, env, first
        self.directory = pathlib.Path(lab.path(name))
        self.directory.mkdir()
        (self.directory / library.settings).write_text(settings)
        (self.directory / "done").touch()
        self.backlog = BACKLOG * library.capacity
        self.acknowledged, self.restarts, self.is_producing = set(), 0, True
        self.producer = self.start(library.producer, "producer", stdin=subprocess.PIPE,
                                   stdout=subprocess.PIPE, text=True, bufsize=1)
        self.workers, self.version = [], None
        self.stuck = 0  # acknowledged jobs that have not run and are not in the backlog
        self.thread = threading.Thread(target=self.produce, daemon=True)
        self.thread.start()

    def start(self, command, role, **options):
        with open(self.directory / f"{role}.log", "a") as log:
            return subprocess.Popen(command, cwd=self.directory, env=self.env, process_group=0,
                                    **{"stdout": log, "stderr": log, **options})

    def produce(self):
        self.version = self.producer.stdout.readline().strip()
        for number in itertools.count(self.first):
            while self.is_producing and len(self.missing()) > 2 * self.backlog + self.stuck:
                time.sleep(0.2)
            if not self.is_producing:
                return
            self.producer.stdin.write(f"job-{number}\n")
            if self.producer.stdout.readline() == "acknowledged\n":
                self.acknowledged.add(f"job-{number}")
            else:
                time.sleep(0.1)

    def supervise(self):
        expect(self.producer.poll() is None, f"the producer of {self.name} is running")
        if not self.workers and len(self.acknowledged) >= self.backlog:
            self.workers = [self.start(command, "worker") for command in self.library.workers]
        for index, worker in enumerate(self.workers):
            if worker.poll() is not None:
                self.workers[index] = self.start(worker.args, "worker")
                self.restarts += 1

    def done(self):
        return set((self.directory / "done").read_text().split())

    def missing(self):
        return self.acknowledged - self.done()

    def stop(self):
        for process in self.producer, *self.workers:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            process.wait()

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        self.is_producing = False
        self.stop()
        for log in self.directory.glob("*.log") if kind else ():
            print(f"{log}: {log.read_text(errors='replace')[-1500:]}", file=sys.stderr)

    def report(self, database):
        """Stops the workers. Returns the number of lost jobs, and how many are allowed."""
        for worker in self.workers:
            worker.terminate()
        for worker in self.workers:
            worker.wait(120)
        runs = (self.directory / "done").read_text().split()
        missing = self.missing()
        lost = missing - stored(database, [self.library.waiting, *self.library.taken])
        log = (self.directory / "worker.log").read_text(errors="replace")
        allowed = log.count(self.library.loss) if self.library.loss else 0
        note(f"{self.name} {self.version}: {len(self.acknowledged)} acknowledged, {len(lost)} lost "
             f"({allowed} allowed), {len(runs) - len(set(runs))} duplicated, {len(missing - lost)} "
             f"still awaiting redelivery, {self.restarts} worker restarts {sorted(lost) or ''}")
        manual = (DOCS / "redis-job-queues.md").read_text()
        listed = re.search(rf"^\| {self.name} \| .*? \| (\S+) \|", manual, re.M)
        expect(listed and self.version.startswith(listed[1]), f"the manual lists {self.version}")
        return len(lost), allowed


def await_all(applications, condition, what, seconds=180):
    pending = list(applications)

    def is_met():
        for application in applications:
            application.supervise()
        pending[:] = itertools.filterfalse(condition, pending)
        return not pending or time.sleep(0.2)

    try:
        until(is_met, seconds, what)
    except labs.Failed as failure:
        raise labs.Failed(f"{failure}: {[a.name for a in pending]}") from None


def await_progress(applications):
    """Waits until each application has enqueued jobs, and run one that it had not yet taken."""
    before = {a: (len(a.acknowledged), len(a.done())) for a in applications}
    await_all(applications, lambda a: len(a.acknowledged) >= before[a][0] + 2 and
              len(a.done()) > before[a][1] + a.library.capacity, "jobs are enqueued and run")


def await_backlog(database, applications):
    """On a slow machine, the workers outrun the producer, and must wait for it."""
    for application in applications:
        missing, waiting = application.missing(), stored(database, [application.library.waiting])
        application.stuck = len(missing - waiting)
    short = [a for a in applications if len(a.missing()) < a.backlog + a.stuck]
    for application in short:
        (application.directory / "wait").touch()
    await_all(short, lambda a: len(a.missing()) >= 1.5 * a.backlog + a.stuck, "the backlog grows")
    for application in short:
        (application.directory / "wait").unlink()
    await_progress(short)


# The applications must find the next owner while a fault lasts.

@contextlib.contextmanager
def killed_host(database, node):
    database.signal(node, signal.SIGKILL)
    yield


@contextlib.contextmanager
def killed_server(database, node):
    database.signal(node, signal.SIGKILL, server=True)
    yield


@contextlib.contextmanager
def killed_node(database, node):
    database.lab.ctl("lab", "kill", node, code=0)
    yield
    database.lab.ctl("lab", "start", node, code=0)


@contextlib.contextmanager
def paused_host(database, node):
    host = database.signal(node, signal.SIGSTOP)
    yield
    until(lambda: not is_running(host), 60, "cairnd kills the host")


@contextlib.contextmanager
def paused_node(database, node):
    """The former owner wakes up with its connections and their unread commands."""
    report = database.report(node)
    pids = [report.pid, report.server_pid, *(database.lab.pid(program, node) for program in (
        "cairnd", "cairn-dataplane", "cairn-redis"))]
    expect(all(pids), f"all programs of node {node} are running")
    try:
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
        database.owner(other_than=node)
    finally:
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGCONT)
    yield


def partition(database, node):
    return database.lab.isolating(node)


FAULTS = partition, paused_node, killed_node, killed_host, paused_host, killed_server


def inject(database, applications, count):
    for fault in itertools.islice(itertools.cycle(FAULTS), count):
        database.lab.serving(120)
        database.settle()
        await_backlog(database, applications)
        node = database.settle()
        epoch, began = database.report(node).epoch, time.monotonic()
        with fault(database, node):
            until(lambda: (r := database.report(database.owner())) and r.epoch > epoch, 60,
                  "another host takes over")
            await_progress(applications)
            note(f"{fault.__name__}, node {node}: resumed after {time.monotonic() - began:.1f} s")


def drain(database, applications):
    database.lab.serving(120)
    database.settle()
    for application in applications:
        application.is_producing = False
    await_all(applications, lambda a: not a.thread.is_alive() and
              not stored(database, [a.library.waiting]), "the backlog is worked off", 300)
    # Celery and RQ suspend redelivery for minutes if a fault interrupts it while it holds a lock.
    deadline = time.monotonic() + REDELIVERY_S
    await_all(applications, lambda a: time.monotonic() > deadline or not a.missing() & stored(
        database, [a.library.waiting, *a.library.taken]), "jobs are redelivered", 300)


def install(build):
    """Returns the libraries by name, and the environment in which they run."""
    root = fetched.unpacked(build, "queues-1", "trixie", DEBIAN_PACKAGES)
    modules = fetched.npm(build, "node-queues-1", ["bullmq@6.9.0", "ioredis@6.2.0"])
    env = dict(os.environ, NODE_PATH=f"{modules}/node_modules", C_FORCE_ROOT="1",
               GEM_PATH=f"{root}/usr/share/rubygems-integration/all:",
               PYTHONPATH=f".:{HERE}/queues:{root}/{PACKAGES}")
    return libraries(root), env


def test(build, args):
    known, env = install(build)
    with Lab(build) as lab, contextlib.ExitStack() as stack:
        lab.up()
        lab.ctl("redis", "--", "acl", "setuser", "default", "off", code=0)
        database = lab.create("jobs", "--memory", "24MiB")
        lab.ctl("app", "create", "shop", "--hosted", "jobs", "--password-file", "-",
                data="PASSWORD\n", code=0)
        proxy = str(free_port())
        substitutes = {"127.0.0.1:6390": f"127.0.0.1:{proxy}", "=> 6390": f"=> {proxy}",
                       "6390": str(database.port), "6379": lab.redis(0).rpartition(":")[2],
                       **{f"node{n}": host for n, host in enumerate(database.hosts)}}
        pathlib.Path(lab.path("haproxy.cfg")).write_text(
            example("hosted-databases.md", "Load balancer", substitutes))
        lab.children.append(subprocess.Popen(["haproxy", "-q", "-db", "-f", "haproxy.cfg"],
                                             cwd=lab.tmp, stdout=subprocess.DEVNULL))
        applications = [stack.enter_context(Application(
            lab, name, known[name], env, example("redis-job-queues.md", name, substitutes)))
            for name in args[1:] or known]
        await_progress(applications)
        inject(database, applications, int(args[0]) if args else 20)
        drain(database, applications)
        losing = [a.name for a in applications if operator.gt(*a.report(database))]
        expect(not losing, f"{losing} lost more jobs than allowed")


if __name__ == "__main__":
    labs.main(test)
