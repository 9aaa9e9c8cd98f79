# SPDX-License-Identifier: Apache-2.0
"""The parts of the test suite, and the rule that assigns each Meson test to exactly one of them."""
import os
import platform
from dataclasses import dataclass

X86 = platform.machine() == "x86_64"
CONTAINER_IMAGE = f".build/container/cairn-{'amd64' if X86 else 'arm64'}.tar"
# The test store_reader is absent because its reader races by design, and then validates its copy.
# Tests that use DPDK are absent because the sanitizer cannot see how its rings synchronise.
THREADED_TESTS = {"blockdev_file", "client", "client_names", "control", "liveness", "local_store"}
BRIEF_PARTS = "short", "extended"
PROSE = "docs/", "README.md"
BEYOND_THE_LIBRARIES = (*PROSE, "perf/", "mgmt/image/", "mgmt/packaging/", "mgmt/container/",
                        "tests/guests/", "tests/image/", "tests/provision/", "tests/smoke/")
# These take more than about four seconds of one core. They run in the part "extended", as do the
# model checkers and the simulator.
SLOW_TESTS = set("""
    auth_worker client_lives cluster_kill deadline_outages deadlines fairness flood forged
    fuzz_config go_module large lease_load log_repair log_writer
    membership membership_clone membership_identity membership_late
    membership_new_disk membership_rival raft_shard raft_throttle replicated_log salvage
    service_overlap service_pruning service_quota service_rot service_snapshot service_survivors
    service_tombstones smoke_backup_short smoke_bad_input smoke_bindings_short smoke_cluster_raft
    smoke_leases_short smoke_monitoring_short smoke_remote_short worker worker_body worker_clients
    worker_copy worker_ring worker_txn worker_wait
""".split())


@dataclass(frozen=True)
class Part:
    summary: str
    dependencies: str = ""  # groups in mgmt/quickstart/dependencies.sh
    root: bool = False
    build: str = "release"  # the build that contains its Meson tests; empty if it has none
    before: object = None  # further steps: functions of a Runner
    after: object = None
    ignores: tuple[str, ...] = ()  # prefixes of the files that cannot change its result


def part_of(name, suites):
    """The part that runs a test of the release build."""
    if "lint" in suites:
        return "lint"
    if "short" in suites or not suites & {"long", "smoke"}:
        is_slow = name in SLOW_TESTS or suites & {"sim", "model", "operator"}
        return "extended" if is_slow else "short"
    if "sim" in suites and name != "sim_all":
        return "sim-profiles"
    for part in PARTS:
        if part in suites and PARTS[part].build:
            return part
    return "operations" if "smoke" in suites else "unit"


def short_sanitizers(runner):
    def selected(name, suites):
        return part_of(name, suites) in BRIEF_PARTS and suites & {"unit", "replay", "fuzz"}

    runner.build_and_test("asan", selected)


def long_sanitizers(runner):
    # Detecting stack use after return slows the tests by a quarter, so the short suite omits it.
    runner.build_and_test("asan", lambda _, suites: suites & {"unit", "replay", "fuzz", "sim"},
                          ASAN_OPTIONS="strict_string_checks=1:detect_stack_use_after_return=1")


def threads(runner):
    suppressions = os.path.abspath("tests/tsan-suppressions.txt")
    runner.build_and_test("tsan", lambda name, _: name in THREADED_TESTS,
                          TSAN_OPTIONS=f"suppressions='{suppressions}'")


def cost(runner):
    if X86:  # the limits count x86-64 instructions
        runner.check("instruction counts",
                     "build release perf/cairn-cost && run perf/cost.sh .build/release")


def coverage(runner):
    runner.check("coverage of replication/",
                 "build coverage build.ninja && logged coverage tests/coverage.py .build/coverage")


def arm64(runner):
    runner.check("cross-compile the product", "build arm64 product")
    runner.build_and_test("arm64", lambda _, suites: "smoke" not in suites)
    runner.check("the simulator digest is the same on x86-64 and arm64",
                 "build release tests/sim/cairn-sim && logged digest tests/cross/digest.sh")
    runner.check("x86-64 and arm64 nodes form an encrypted cluster",
                 "build release product perf/check/cairn-check && "
                 "run tests/guests/mixed.py .build/release .build/arm64")


def eslint(runner):
    runner.check("download ESLint", "fetch_eslint")


def cloud_init(runner):
    runner.check("download cloud-init", "unpack_programs cloud-init")


def prometheus(runner):
    runner.check("download Prometheus", "unpack_programs prometheus")


def etcd(runner):
    runner.check("download etcd", "unpack_programs etcd-server")


def valkey(runner):
    runner.check("download Valkey and the newest Redis",
                 "fetch_current_programs valkey-server redis-server && { ! apt-cache show "
                 "valkey-server &> /dev/null || unpack_programs valkey-tools valkey-server; }")
    runner.check("download redis_exporter", "unpack_programs prometheus-redis-exporter")


def guests(runner):
    runner.check("three virtual machines from the appliance image",
                 "CAIRN_IMAGE_FAST=1 build_image && run ./quickstart guests --short")
    runner.check("cluster create on three unconfigured appliances",
                 "run tests/guests/created.py .build/release .build/image/cairn-amd64.img")


def first_day(runner):
    runner.check("from the image to a bypass cluster and a report",
                 "CAIRN_IMAGE_FAST=1 build_image && build release product && "
                 "run tests/guests/first_day.py .build/release .build/image/cairn-amd64.img")


def run_rig(runner, summary, arguments, builds=""):
    runner.check(summary, f"{builds}build release product perf/check/cairn-check && "
                 f"run tests/guests/drivers/{arguments}")


def drivers(runner):
    run_rig(runner, "a node on emulated NICs", "rig.py .build/release")


def drivers_arm64(runner):
    run_rig(runner, "an arm64 node on emulated NICs", "rig.py .build/release --guest .build/arm64",
            builds="build arm64 product && ")


def volumes(runner):
    run_rig(runner, "power cuts on seven storage stacks", "volumes.py .build/release")


def container(runner):
    runner.check("one and three containers under runc",
                 f"build_container && run tests/container/run.py {CONTAINER_IMAGE}")


def kubernetes(runner):
    runner.check("the Helm chart in a single-machine Kubernetes",
                 "fetch_kubernetes && build_container && "
                 f"run tests/container/kubernetes.py {CONTAINER_IMAGE}")


def deployment(runner):
    images = ".build/image"
    runner.check("build both images", "build_image amd64 && build_image arm64")
    runner.check("board images", f"run tests/image/boards.py {images}/cairn-arm64.img")
    runner.check("server, board and update", "build release product perf/check/cairn-check && "
                 f"run tests/guests/deployment.py .build/release {images}")


def boot_image(runner, summary, script):
    runner.check(summary, "CAIRN_IMAGE_FAST=1 build_image && "
                 "build release product perf/check/cairn-check && "
                 f"run tests/guests/{script} .build/release .build/image")


def appliance_security(runner):
    boot_image(runner, "encryption and Secure Boot", "security.py")


def hypervisor(runner):
    boot_image(runner, "qcow2 disks with NoCloud drives, and a conversion", "hypervisor.py")
    boot_image(runner, "the manual's commands for libvirt", "libvirt_guide.py")


def lifecycle(runner):
    boot_image(runner, "clones, enlarged disks, new keys and a rollback", "lifecycle.py")


PARTS = {
    "short": Part("the short suite", "lab"),
    "extended": Part("slower unit tests and labs, brief simulator, model and operator runs",
                     "lab network backups"),
    "lint": Part("the linters and type checkers", "lint docs", before=eslint),
    "short-sanitizers": Part("short and extended unit tests under ASan and UBSan", "clang",
                             build="", after=short_sanitizers),
    "unit": Part("slow and privileged unit tests, instruction counts", "cost", root=True,
                 after=cost),
    "sim": Part("thousands of simulator seeds", ignores=BEYOND_THE_LIBRARIES),
    "sim-profiles": Part("specialised simulator profiles, random runs of the Raft core",
                         ignores=BEYOND_THE_LIBRARIES),
    "model": Part("the model checkers", ignores=BEYOND_THE_LIBRARIES),
    "mutants": Part("every injected bug is detected", build="mutants", ignores=PROSE),
    "sanitizers": Part("all unit tests and the simulator under ASan and UBSan", "clang",
                       root=True, build="", after=long_sanitizers),
    "threads": Part("multi-threaded unit tests under ThreadSanitizer", "clang",
                    build="", after=threads, ignores=BEYOND_THE_LIBRARIES),
    "coverage": Part("line and branch coverage of replication/", build="", after=coverage,
                     ignores=PROSE),
    "cluster": Part("membership, networking and fault injection", "lab network", root=True),
    "storage": Part("crashes, corruption, compaction and recovery", "lab network", root=True),
    "clients": Part("libcairn and its bindings, import, backup and TTLs",
                    "lab network bindings backups", root=True, before=etcd),
    "operations": Part("command line, remote access and monitoring",
                       "lab network browser docs", root=True, before=prometheus),
    "redis": Part("the gateway against Redis's tests and client libraries", "lab network redis",
                  root=True),
    "hosted": Part("hosted databases on Redis and Valkey", "lab network redis", root=True,
                   before=valkey),
    "hosted-queues": Part("five job queues through failures of a hosted database",
                          "lab network redis queues", root=True, before=valkey),
    "hosted-suite": Part("Redis's tests through a hosted database", "lab network redis", root=True),
    "upgrade": Part("rolling upgrades and Debian packages", "lab network package", root=True,
                    before=valkey),
    "provision": Part(
        "Getting started; the RPM and the archive; a cluster's first year, with a restore",
        "lab network package portable repositories backups", root=True),
    "operator": Part("random commands and faults on real servers", "lab network backups package",
                     root=True),
    "previous": Part("the previous release's own tests against the new programs",
                     "lab network backups package redis", root=True),
    "appliance": Part("the appliance's scripts, emulated NICs",
                      "lab network guest image cloudinit", root=True, before=cloud_init),
    "container": Part("the container image under an OCI runtime", "package container runtime",
                      root=True, build="", after=container),
}
if X86:
    PARTS["kubernetes"] = Part("the Helm chart in a single-machine Kubernetes",
                               "package container runtime backups", root=True, build="",
                               after=kubernetes)
    PARTS["guests"] = Part("a cluster booted from the appliance image",
                           "lab network package guest image", root=True, build="", after=guests)
    PARTS["drivers"] = Part("kernel bypass with the drivers of Linux and DPDK", "lab drivers",
                            root=True, build="", after=drivers)
    PARTS["drivers-arm64"] = Part("two of those cases on arm64", "lab drivers cross", root=True,
                                  build="", after=drivers_arm64)
    PARTS["volumes"] = Part("the log on file systems and mapped devices", "lab drivers volumes",
                            root=True, build="", after=volumes, ignores=PROSE)
    PARTS["first-day"] = Part("installation, kernel bypass and a report on three appliances",
                              "lab network package guest image browser", root=True, build="",
                              after=first_day)
    PARTS["deployment"] = Part("board images, U-Boot, data disks and appliance updates",
                               "lab network package guest image cross boards", root=True, build="",
                               after=deployment)
    PARTS["security"] = Part("encrypted appliances and Secure Boot",
                             "lab network package guest image", root=True, build="",
                             after=appliance_security)
    PARTS["hypervisor"] = Part("virtual disks, NoCloud drives and libvirt",
                               "lab network package guest image libvirt", root=True, build="",
                               after=hypervisor)
    PARTS["lifecycle"] = Part("cloned, enlarged and rolled-back appliances",
                              "lab network package guest image", root=True, build="",
                              after=lifecycle)
    PARTS["arm64"] = Part("a cross build, tested under emulation",
                          "lab network image cross boards", root=True, build="", after=arm64)
