# SPDX-License-Identifier: Apache-2.0
"""A Kubernetes cluster of one node, in private namespaces and control groups.

It has no route to other hosts and cannot change machine-wide settings. Its processes end with the
PID namespace. `./quickstart test --part kubernetes` downloads the programs into .build/peers.
"""
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from harness import ROOT
from harness.lab import Failed, expect, note

PEERS = ROOT / ".build/peers"
PROGRAMS = [PEERS / "conda/kubernetes/bin", PEERS / "usr/bin", PEERS / "usr/sbin"]
NODE, PODS, SERVICES = "10.89.0.1", "10.89.1.0/24", "10.89.2.0/24"
CGROUPS = Path("/sys/fs/cgroup")
IS_UNIFIED = (CGROUPS / "cgroup.controllers").exists()
INSIDE = "CAIRN_KUBERNETES_DIR"
STATE = Path("/var/lib/cluster")  # inside the namespaces
KUBECONFIG = STATE / "kubeconfig"
# The kubelet insists on these values. It sees them in private files.
SYSCTLS = {"vm/overcommit_memory": 1, "vm/panic_on_oom": 0, "kernel/panic": 10,
           "kernel/panic_on_oops": 1, "kernel/keys/root_maxkeys": 1000000,
           "kernel/keys/root_maxbytes": 25000000}
CONTROLLERS = ("statefulset,garbagecollector,endpointslice,endpoint,persistentvolume-binder,"
               "pvc-protection,serviceaccount,disruption,nodelifecycle")
CONTAINERD = f"""version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "docker.io/library/cairn:pause"
disable_apparmor = true
restrict_oom_score_adj = true
cni = {{bin_dir = "{PEERS}/usr/lib/cni", conf_dir = "{STATE}/cni"}}
"""
COREFILE = f"""cluster.local {{
    bind {NODE}
    kubernetes cluster.local {{
        kubeconfig {KUBECONFIG} test
    }}
}}
"""
KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
    "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
    "authorization": {"mode": "AlwaysAllow"},
    "containerRuntimeEndpoint": "unix:///run/containerd/containerd.sock",
    "cgroupDriver": "cgroupfs", "failCgroupV1": False, "failSwapOn": False,
    "protectKernelDefaults": True, "oomScoreAdj": 0, "makeIPTablesUtilChains": False,
    "clusterDNS": [NODE], "clusterDomain": "cluster.local", "resolvConf": "",
    "volumePluginDir": str(STATE / "plugins"), "imageGCHighThresholdPercent": 100,
    "evictionHard": {"nodefs.available": "0%", "imagefs.available": "0%"}}


def attempt(*words, data=None, timeout=600):
    return subprocess.run([str(w) for w in words], input=data or "", capture_output=True, text=True,
                          timeout=timeout, check=False)


def run(*words, data=None):
    done = attempt(*words, data=data)
    expect(done.returncode == 0, f"{' '.join(map(str, words))}: {done.stdout} {done.stderr}")
    return done.stdout


def poll(condition, seconds, what):
    """Like lab.until, but sparing, because most conditions start kubectl."""
    end = time.monotonic() + seconds
    while not (value := condition()):
        expect(time.monotonic() < end, f"not within {seconds} s: {what}")
        time.sleep(2)
    return value


def create(*objects):
    run("kubectl", "create", "-f", "-",
        data=json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))


# ---- isolation -----------------------------------------------------------------------------------

def hierarchies():
    """Yields the controllers, mount point and own group of each version 1 hierarchy."""
    for line in Path("/proc/self/cgroup").read_text().splitlines():
        _, controllers, group = line.split(":", 2)
        if controllers:
            yield controllers, CGROUPS / controllers.removeprefix("name="), group.lstrip("/")


def create_groups(name):
    parents = [CGROUPS] if IS_UNIFIED else [top / own for _, top, own in hierarchies()]
    for parent in parents:
        (parent / name).mkdir()
        for setting in "cpuset.cpus", "cpuset.mems":
            if not IS_UNIFIED and (parent / setting).exists():
                (parent / name / setting).write_text((parent / setting).read_text())
        # By default, all of the cluster's processes together would get the CPU share of one.
        for setting, weight in ("cpu.shares", 8 * 1024), ("cpu.weight", 8 * 100):
            if (parent / name / setting).exists():
                (parent / name / setting).write_text(str(weight))
    return [parent / name for parent in parents]


def remove_group(group):
    """Fails while the processes are still exiting."""
    try:
        for directory, _, _ in os.walk(group, topdown=False):
            os.rmdir(directory)
    except OSError:
        return False
    return True


def run_isolated():
    """Runs this script again in new namespaces, and returns its exit code."""
    def join_groups():
        for group in groups:
            (group / "cgroup.procs").write_text("0")

    with tempfile.TemporaryDirectory(prefix="cairn-kubernetes-", dir="/var/tmp") as directory:
        groups = create_groups(os.path.basename(directory))
        # The shell is process 1, and reaps the orphans.
        child = subprocess.Popen(
            ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc", "--net", "--uts",
             "--ipc", "--cgroup", "bash", "-c", '"$@"; exit $?', "init", sys.executable, *sys.argv],
            env={"PATH": ":".join([*map(str, PROGRAMS), os.environ["PATH"]]), "HOME": str(STATE),
                 "KUBECONFIG": str(KUBECONFIG), INSIDE: directory}, preexec_fn=join_groups)
        try:
            return child.wait()
        finally:
            child.send_signal(signal.SIGKILL)
            child.wait()
            for group in groups:
                poll(lambda group=group: remove_group(group), 60, f"{group} is removed")


def mount_groups():
    if IS_UNIFIED:
        run("mount", "-t", "cgroup2", "none", CGROUPS)
        (CGROUPS / "init").mkdir()  # a group with processes cannot delegate its controllers
        for pid in (CGROUPS / "cgroup.procs").read_text().split():
            if pid != "0":
                (CGROUPS / "init/cgroup.procs").write_text(pid)
        return
    run("mount", "-t", "tmpfs", "none", CGROUPS)
    for controllers, top, _ in hierarchies():
        top.mkdir()
        options = "none," * controllers.startswith("name=") + controllers
        run("mount", "-t", "cgroup", "-o", options, "none", top)


def mount_all(directory):
    for name in "var/lib", "var/log", "etc", "overlay":
        (directory / name).mkdir(parents=True)
    run("mount", "-t", "overlay", "none", "/etc", "-o",
        f"lowerdir=/etc,upperdir={directory}/etc,workdir={directory}/overlay")
    for name in "var/lib", "var/log":
        run("mount", "--bind", directory / name, "/" + name)
    run("mount", "-t", "tmpfs", "none", "/run")
    run("umount", "--lazy", "/sys")
    run("mount", "-t", "sysfs", "-o", "ro", "none", "/sys")
    mount_groups()
    run("mount", "--bind", "/dev/null", "/dev/kmsg")
    # Of the sysctls, only those of the private network remain writable.
    run("mount", "--bind", "/proc/sys/net", "/proc/sys/net")
    run("mount", "--rbind", "/proc/sys", "/proc/sys")
    run("mount", "-o", "remount,bind,ro", "/proc/sys")
    for name, value in SYSCTLS.items():
        private = directory / name.replace("/", ".")
        private.write_text(f"{value}\n")
        run("mount", "--bind", private, "/proc/sys/" + name)
    run("mount", "--make-rshared", "/")


def create_network():
    socket.sethostname("node")
    for name, text in {"resolv.conf": f"nameserver {NODE}\nsearch cluster.local\noptions ndots:5\n",
                       "hosts": f"127.0.0.1 localhost\n{NODE} node\n"}.items():
        Path("/etc", name + ".new").write_text(text)
        os.rename(f"/etc/{name}.new", "/etc/" + name)
    for command in ("link set lo up", "link add node0 up type bridge",
                    f"address add {NODE}/32 dev node0", f"route add {SERVICES} dev node0"):
        run("ip", *command.split())
    Path("/proc/sys/net/ipv4/ip_forward").write_text("1")


# ---- the cluster ---------------------------------------------------------------------------------

class Cluster:
    def __init__(self):
        self.daemons, self.volumes = {}, 0

    def start(self, *words):
        with open(f"/var/log/{words[0]}.log", "w") as log:
            self.daemons[words[0]] = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=log,
                                                      stderr=log)

    def await_command(self, *words):
        def succeeds():
            for name, daemon in self.daemons.items():
                expect(daemon.poll() is None, f"{name} has exited")
            return attempt(*words).returncode == 0

        poll(succeeds, 300, " ".join(words))

    def start_control_plane(self):
        token, key = os.urandom(16).hex(), STATE / "accounts.key"
        (STATE / "tokens").write_text(f"{token},admin,admin,system:masters\n")
        run("openssl", "genrsa", "-out", key, 2048)
        KUBECONFIG.touch(0o600)
        KUBECONFIG.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {
                "server": f"https://{NODE}:6443",
                "certificate-authority": f"{STATE}/apiserver.crt"}}],
            "users": [{"name": "test", "user": {"token": token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}))
        self.start("etcd", "--data-dir=/run/etcd")
        self.start("kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", f"--cert-dir={STATE}",
                   f"--advertise-address={NODE}", f"--service-cluster-ip-range={SERVICES}",
                   f"--token-auth-file={STATE}/tokens", f"--service-account-key-file={key}",
                   f"--service-account-signing-key-file={key}",
                   "--service-account-issuer=https://kubernetes.default.svc")
        self.await_command("kubectl", "get", "--raw", "/readyz")
        common = f"--kubeconfig={KUBECONFIG}", "--leader-elect=false", "--secure-port=0"
        self.start("kube-controller-manager", *common, "--controllers=" + CONTROLLERS,
                   f"--flex-volume-plugin-dir={STATE}/plugins")
        self.start("kube-scheduler", *common)
        (STATE / "Corefile").write_text(COREFILE)
        self.start("coredns", "-conf", f"{STATE}/Corefile")

    def start_runtime(self, archive):
        pause = STATE / "pause/usr/bin/cairn-container"
        for directory in pause.parent, STATE / "cni":
            directory.mkdir(parents=True)
        (STATE / "cni/pods.conf").write_text(json.dumps({
            "cniVersion": "0.4.0", "name": "pods", "type": "ptp", "mtu": 1450,
            "ipam": {"type": "host-local", "subnet": PODS, "routes": [{"dst": "0.0.0.0/0"}]}}))
        (STATE / "containerd.toml").write_text(CONTAINERD)
        self.start("containerd", "--config", f"{STATE}/containerd.toml")
        run("gcc", "-static", "-o", pause, "-xc", "-",
            data="#include <unistd.h>\nint main(void) { for (;;) pause(); }\n")
        run(ROOT / "mgmt/container/archive.py", STATE / "pause", STATE / "pause.tar", "--version",
            "pause", "--user", 10001, "--arch", "amd64" if os.uname()[4] == "x86_64" else "arm64")
        self.await_command("ctr", "version")
        for image in STATE / "pause.tar", archive:
            run("ctr", "--namespace", "k8s.io", "images", "import", image)

    def start_node(self):
        (STATE / "kubelet.json").write_text(json.dumps(KUBELET))
        self.start("kubelet", f"--config={STATE}/kubelet.json", f"--kubeconfig={KUBECONFIG}",
                   f"--node-ip={NODE}", "--housekeeping-interval=1m")
        self.start("kube-proxy", f"--kubeconfig={KUBECONFIG}", "--proxy-mode=nftables",
                   "--conntrack-max-per-core=0", "--conntrack-min=0", "--oom-score-adj=0",
                   "--conntrack-tcp-timeout-established=0", "--conntrack-tcp-timeout-close-wait=0")
        self.await_command("kubectl", "wait", "--for=condition=Ready", "node/node")
        create({"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass",
                "metadata": {"name": "local"}, "provisioner": "kubernetes.io/no-provisioner",
                "volumeBindingMode": "WaitForFirstConsumer"})

    def add_volumes(self, count):
        """Adds empty volumes of the storage class "local"."""
        here = {"key": "kubernetes.io/hostname", "operator": "In", "values": ["node"]}
        for _ in range(count):
            self.volumes += 1
            path = STATE / f"volume-{self.volumes}"
            path.mkdir()
            create({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": path.name},
                    "spec": {"capacity": {"storage": "4Gi"}, "accessModes": ["ReadWriteOnce"],
                             "storageClassName": "local", "local": {"path": str(path)},
                             "nodeAffinity": {"required": {
                                 "nodeSelectorTerms": [{"matchExpressions": [here]}]}}}})

    def report(self):
        note(attempt("kubectl", "get", "pods,pvc,events", "-A", timeout=60).stdout[-8000:])
        for name, daemon in self.daemons.items():
            if name == "kubelet" or daemon.poll() is not None:
                note(f"---- {name}\n{Path(f'/var/log/{name}.log').read_text()[-3000:]}")
        for log in sorted(Path("/var/log/pods").glob("*/*/*.log")):
            note(f"---- {log}\n{log.read_text(errors='replace')[-5000:]}")


def with_cluster(archive, test):
    """Calls test(cluster) in a cluster that has the image, and returns an exit code."""
    if INSIDE not in os.environ:
        expect(shutil.which("kubelet", path=PROGRAMS[0]),
               "Kubernetes is missing; install micromamba, and run "
               "./quickstart test --part kubernetes")
        return run_isolated()
    mount_all(Path(os.environ[INSIDE]))
    create_network()
    STATE.mkdir()
    cluster = Cluster()
    try:
        cluster.start_runtime(archive)
        cluster.start_control_plane()
        cluster.start_node()
        test(cluster)
    except (Failed, OSError, EOFError, subprocess.TimeoutExpired):
        cluster.report()
        raise
    return 0
