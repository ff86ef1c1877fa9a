"""Runs a command in a throwaway Kubernetes cluster with three kubelets: `kubernetes_cluster.py COMMAND…`, as root.

The cluster lives in namespaces of its own, without a route outward. When the command ends, so does the PID
namespace, and the kernel removes every process, mount, interface and firewall rule of the cluster. Only its cgroups
and its directory below TMPDIR are visible outside, and the outer process removes those.

ESKER_KUBERNETES is the `bin` of a conda environment with the programs, ESKER_HELM is Helm, and ESKER_IMAGE is an image
in Docker. The command finds that image under the chart's default name, and `kubectl` and `helm` on its PATH.
"""

import hashlib
import io
import itertools
import json
import os
import secrets
import shutil
import signal
import subprocess
import sys
import tarfile
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, TypeVar

import yaml

T = TypeVar("T")

REPOSITORY = Path(__file__).resolve().parents[2]
VERSION = yaml.safe_load((REPOSITORY / "deploy/helm/esker/Chart.yaml").read_text())["appVersion"]
PATIENCE_SECONDS = 400
CGROUPS = Path("/sys/fs/cgroup")
PREFIX = "esker-kubernetes-"
# Inside, the cluster's directory is mounted here: several of the programs have fixed paths below it.
STATE = Path("/var/lib")
# Each has its own kubelet, containerd and volumes. They share one network.
MACHINES = ("machine-a", "machine-b", "machine-c")
ADDRESS, PODS, SERVICES = "10.244.0.1", "10.244.0.0/24", "10.96.0.0/24"
PAUSE = "localhost/pause:1"
VOLUMES_PER_MACHINE = 8
# The kubelet insists on these values, and they are not namespaced. It is shown files in their place.
KUBELET_SYSCTLS = {
    "vm/overcommit_memory": 1,
    "vm/panic_on_oom": 0,
    "kernel/panic": 10,
    "kernel/panic_on_oops": 1,
    "kernel/keys/root_maxkeys": 1_000_000,
    "kernel/keys/root_maxbytes": 25_000_000,
}


def sh(command: str, stdin: str = "") -> str:
    """Returns the output of shell commands, which must succeed."""
    done = subprocess.run(
        ["bash", "-euo", "pipefail", "-c", command],
        input=stdin,
        capture_output=True,
        text=True,
        timeout=2 * PATIENCE_SECONDS,
        check=False,
    )
    assert done.returncode == 0, f"{command}\n{done.stdout}{done.stderr}"
    return done.stdout


def eventually(what: str, check: Callable[[], T]) -> T:
    """Repeats a check until it returns something true without failing an assertion."""
    deadline = time.monotonic() + PATIENCE_SECONDS
    while True:
        try:
            found = check()
            assert found
            return found
        except AssertionError as error:
            if time.monotonic() > deadline:
                raise TimeoutError(f"waited in vain until {what}") from error
        # sleep: between two polls
        time.sleep(2)


def write(name: str, content: Any) -> Path:
    path = STATE / name
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(content if isinstance(content, str) else json.dumps(content))
    return path


def ctr(machine: str) -> str:
    return f"ctr --address /run/{machine}/containerd.sock --namespace k8s.io"


def archive(files: dict[str, bytes]) -> bytes:
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as tar:
        for name, content in files.items():
            member = tarfile.TarInfo(name)
            member.size, member.mode = len(content), 0o755
            tar.addfile(member, io.BytesIO(content))
    return packed.getvalue()


def load_image(names: list[str], program: str | None = None, args: list[str] | None = None) -> None:
    """Gives all machines the image under test, optionally with another program as its entry point."""
    with tarfile.open(STATE / "image.tar") as tar:
        files = {member.name: file.read() for member in tar if (file := tar.extractfile(member))}
    [manifest] = json.loads(files["manifest.json"])
    config = json.loads(files[manifest["Config"]])
    layers = {name: files[name] for name in manifest["Layers"]}
    if program:
        layer = layers["program.tar"] = archive({"usr/bin/esker": Path(program).read_bytes()})
        manifest["Layers"].append("program.tar")
        config["rootfs"]["diff_ids"].append(f"sha256:{hashlib.sha256(layer).hexdigest()}")
    if args:
        config["config"]["Cmd"] = args
    manifest = {"Config": "config.json", "RepoTags": names, "Layers": manifest["Layers"]}
    index = {"manifest.json": json.dumps([manifest]).encode(), "config.json": json.dumps(config).encode()}
    (STATE / "import.tar").write_bytes(archive(layers | index))
    for machine in MACHINES:
        sh(f"{ctr(machine)} images import {STATE}/import.tar")


def cgroup_mounts() -> list[tuple[Path, str, str]]:
    """Mount point, type and options of each hierarchy."""
    mounts = (line.split() for line in Path("/proc/self/mounts").read_text().splitlines())
    return [(Path(at), kind, options) for _, at, kind, options, *_ in mounts if kind.startswith("cgroup")]


def parent_cgroups() -> list[Path]:
    """Our own cgroups, so that their limits hold. Version 2 gives no controllers to children of one with processes."""
    lines = (line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines())
    own = {name: path[1:] for _, names, path in lines for name in names.split(",")}
    return [
        at / next((own[name] for name in options.split(",") if name in own), "") for at, _, options in cgroup_mounts()
    ]


def remove_cgroup(group: Path) -> None:
    def is_gone() -> bool:
        sh(f"[ ! -d '{group}' ] || find '{group}' -depth -type d -delete")
        return True

    eventually(f"{group} has no processes", is_gone)


def create_cgroup(group: Path) -> None:
    # SIGKILL gives a run no chance to remove its own.
    for other in group.parent.glob(f"{PREFIX}*"):
        if other == group or not Path("/proc", other.name.removeprefix(PREFIX)).exists():
            remove_cgroup(other)
    group.mkdir()
    if (group / "cpuset.cpu_exclusive").exists():
        for name in ("cpuset.cpus", "cpuset.mems"):
            (group / name).write_text((group.parent / name).read_text())
    # By default, the whole cluster would get the share of a single process.
    if (group / "cpu.shares").exists():
        (group / "cpu.shares").write_text("4096")


def outside(command: list[str]) -> int:
    for name in ("ESKER_KUBERNETES", "ESKER_HELM", "ESKER_IMAGE"):
        if name not in os.environ:
            sys.exit(f"{name} is not set: run `.ci/run --long --only Kubernetes`")
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: sys.exit("stopped by a signal"))
    groups = [parent / f"{PREFIX}{os.getpid()}" for parent in parent_cgroups()]

    # No proxy, AWS profile or kubeconfig of the caller's gets in.
    env = {name: os.environ[name] for name in ("ESKER_KUBERNETES", "ESKER_HELM")}
    env["PATH"] = f"{STATE}/bin:{env['ESKER_KUBERNETES']}:/usr/sbin:/usr/bin:/sbin:/bin"
    env |= {"HOME": f"{STATE}/home", "KUBECONFIG": f"{STATE}/kubeconfig", "AWS_EC2_METADATA_DISABLED": "true"}
    unshare = ["setpriv", "--pdeathsig=KILL", "unshare", "--kill-child", "--mount-proc"]
    unshare += ["--pid", "--net", "--mount", "--uts", "--ipc", "catatonit", "--"]
    # Only the innermost process joins the cgroups, which become the roots that it sees.
    join = "".join(f"echo 0 >'{group}/cgroup.procs'; " for group in groups)
    unshare += ["sh", "-ec", join + 'exec unshare --cgroup "$@"', "sh"]
    with tempfile.TemporaryDirectory(prefix=PREFIX) as folder:
        sh(f"docker save --output '{folder}/image.tar' \"$ESKER_IMAGE\"")
        try:
            for group in groups:
                create_cgroup(group)
            again = [sys.executable, "-B", __file__, "--inside", folder, *command]
            return subprocess.run(unshare + again, env=env, check=False).returncode
        finally:
            for group in groups:
                remove_cgroup(group)


def isolate(folder: str) -> None:
    """Hides the machine's directories, cgroups and kernel settings, and creates the network."""
    assert os.getpid() == 2, "--inside is only for the first child in new namespaces"
    hierarchies = cgroup_mounts()
    sh(f"""
        mount -t tmpfs tmpfs /run
        mount --bind '{folder}' {STATE}
        mkdir {STATE}/log {STATE}/bin {STATE}/home
        mount --bind {STATE}/log /var/log
        ln -s "$ESKER_HELM" {STATE}/bin/helm
        umount --recursive {CGROUPS}
        mount -t sysfs -o ro sysfs /sys
        mount -t tmpfs tmpfs {CGROUPS}
        for part in vm kernel fs; do mount --bind -o ro /proc/sys/$part /proc/sys/$part; done
    """)
    for at, kind, options in hierarchies:
        sh(f"mkdir -p {at}; mount -t {kind} -o {options} {kind} {at}")
    if (CGROUPS / "cgroup.controllers").exists():
        (CGROUPS / "daemons").mkdir()
        (CGROUPS / "daemons/cgroup.procs").write_text("0")
        for controller in (CGROUPS / "cgroup.controllers").read_text().split():
            (CGROUPS / "cgroup.subtree_control").write_text(f"+{controller}")
    for name, value in KUBELET_SYSCTLS.items():
        sh(f"mount --bind {write(f'sysctl/{name}', str(value))} /proc/sys/{name}")
    sh(f"""
        mount --make-rshared /
        hostname {MACHINES[0]}
        ip link set lo up
        ip link add cni0 address 02:00:00:00:00:01 up type bridge
        ip address add {ADDRESS}/24 dev cni0
        ip route add {SERVICES} dev cni0
        echo 1 >/proc/sys/net/bridge/bridge-nf-call-iptables
    """)


DAEMONS: dict[str, subprocess.Popen[bytes]] = {}


def start(command: str, machine: str = "cluster") -> None:
    words = command.split()
    name = f"{machine}-{words[0]}"
    with open(f"/var/log/{name}.log", "w") as log:
        DAEMONS[name] = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=STATE)


def await_output(command: str) -> None:
    def check() -> str:
        for name, process in DAEMONS.items():
            if process.poll() is not None:
                raise RuntimeError(f"{name} exited with {process.returncode}")
        return sh(command)

    eventually(f"`{command}` succeeds", check)


def start_control_plane() -> None:
    token, authority = secrets.token_hex(), STATE / "pki/apiserver.crt"
    cluster = {"server": f"https://{ADDRESS}:6443", "certificate-authority": str(authority)}
    kubeconfig = {
        "clusters": [{"name": "test", "cluster": cluster}],
        "users": [{"name": "test", "user": {"token": token}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
        "current-context": "test",
    }
    write("kubeconfig", {"apiVersion": "v1", "kind": "Config"} | kubeconfig).chmod(0o600)
    write("tokens.csv", f"{token},admin,admin,system:masters\n")
    admission = """
        apiVersion: apiserver.config.k8s.io/v1
        kind: AdmissionConfiguration
        plugins:
          - name: PodSecurity
            configuration:
              apiVersion: pod-security.admission.config.k8s.io/v1
              kind: PodSecurityConfiguration
              defaults: {enforce: restricted}
    """
    sh(f"openssl ecparam -name prime256v1 -genkey -noout -out {STATE}/accounts.key")
    start("etcd --data-dir=/run/etcd")
    start(f"""kube-apiserver --etcd-servers=http://127.0.0.1:2379 --cert-dir=pki --advertise-address={ADDRESS}
        --service-cluster-ip-range={SERVICES} --token-auth-file=tokens.csv --authorization-mode=RBAC
        --service-account-issuer=https://kubernetes.default.svc --service-account-key-file=accounts.key
        --service-account-signing-key-file=accounts.key --kubelet-preferred-address-types=InternalIP
        --enable-admission-plugins=OwnerReferencesPermissionEnforcement
        --admission-control-config-file={write("admission.yaml", admission)}""")
    await_output("kubectl get --raw /readyz")
    common = "--kubeconfig=kubeconfig --leader-elect=false --secure-port=0"
    start(f"kube-scheduler {common}")
    start(f"""kube-controller-manager {common} --service-account-private-key-file=accounts.key
        --root-ca-file={authority} --flex-volume-plugin-dir={STATE}/flex --node-monitor-grace-period=5m""")


def start_containerd() -> None:
    addresses = {"type": "host-local", "subnet": PODS}
    bridge = {"type": "bridge", "bridge": "cni0", "isDefaultGateway": True, "hairpinMode": True, "ipam": addresses}
    write("net.d/pods.conflist", {"cniVersion": "0.4.0", "name": "pods", "plugins": [bridge]})
    config = f"""
        version = 2
        disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
        [plugins."io.containerd.grpc.v1.cri"]
        sandbox_image = "{PAUSE}"
        # Lowering the score needs CAP_SYS_RESOURCE, which root lacks on some CI machines.
        restrict_oom_score_adj = true
        # Its profile would be loaded into the machine's kernel.
        disable_apparmor = true
        [plugins."io.containerd.grpc.v1.cri".cni]
        bin_dir = "{os.environ["ESKER_KUBERNETES"]}/../lib/cni"
        conf_dir = "{STATE}/net.d"
    """
    write("containerd.toml", config)
    for machine in MACHINES:
        folders = f"--root {STATE}/{machine}/containerd --state /run/{machine}"
        start(f"containerd --config containerd.toml --address /run/{machine}/containerd.sock {folders}", machine)
        await_output(f"{ctr(machine)} version")
    load_image([f"esker:{VERSION}"])
    load_image([PAUSE], shutil.which("catatonit"), ["-P"])


def start_kubelet(machine: str) -> None:
    for at, _, _ in cgroup_mounts():
        (at / machine).mkdir()
    kubelet = f"""
        apiVersion: kubelet.config.k8s.io/v1beta1
        kind: KubeletConfiguration
        containerRuntimeEndpoint: unix:///run/{machine}/containerd.sock
        cgroupRoot: /{machine}
        podLogsDir: /var/log/{machine}
        port: {10260 + MACHINES.index(machine)}
        healthzPort: 0
        authentication: {{anonymous: {{enabled: true}}, webhook: {{enabled: false}}}}
        authorization: {{mode: AlwaysAllow}}
        clusterDomain: cluster.local
        clusterDNS: [{ADDRESS}]
        resolvConf: ""
        volumePluginDir: {STATE}/flex
        protectKernelDefaults: true
        oomScoreAdj: 0
        failSwapOn: false
        # Others fill this disk, too, and no image could be pulled again.
        evictionHard: {{nodefs.available: 0%, imagefs.available: 0%}}
        imageGCHighThresholdPercent: 100
    """
    command = f"""kubelet --kubeconfig=kubeconfig --config={write(f"{machine}/kubelet.yaml", kubelet)}
        --hostname-override={machine} --node-ip={ADDRESS}
        --root-dir={STATE}/{machine}/kubelet --cert-dir={STATE}/{machine}/pki"""
    start(command, machine)
    # One at a time, because all create their socket for device plugins at the same path.
    await_output(f"kubectl wait node/{machine} --for=condition=Ready")


def start_services() -> None:
    start(f"kube-proxy --kubeconfig=kubeconfig --cluster-cidr={PODS} --conntrack-max-per-core=0 --oom-score-adj=0")
    # As on most clusters, a pod's former address is cached for up to 30 seconds.
    corefile = f""". {{
        bind {ADDRESS}
        kubernetes cluster.local {{
            kubeconfig {STATE}/kubeconfig test
            ttl 30
        }}
        cache 30
    }}"""
    start(f"coredns -conf {write('Corefile', corefile)}")
    await_output("kubectl get serviceaccount default")
    eventually("all machines take pods", lambda: not sh("kubectl get nodes -o jsonpath={..taints}"))


def create_volumes() -> None:
    """Local volumes, which belong to root until the kubelet applies `fsGroup`. None is used twice."""
    storage_class = {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": {"name": "local", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
        "provisioner": "kubernetes.io/no-provisioner",
        "volumeBindingMode": "WaitForFirstConsumer",
    }
    items = [storage_class]
    for machine, number in itertools.product(MACHINES, range(VOLUMES_PER_MACHINE)):
        path = STATE / f"volumes/{machine}-{number}"
        (path / "lost+found").mkdir(mode=0o700, parents=True)
        on_machine = {"key": "kubernetes.io/hostname", "operator": "In", "values": [machine]}
        spec = {
            "storageClassName": "local",
            "capacity": {"storage": "1Ti"},
            "accessModes": ["ReadWriteOnce"],
            "local": {"path": str(path)},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [on_machine]}]}},
        }
        items.append({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": path.name}, "spec": spec})
    sh("kubectl create --validate=false -f -", json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))


def inside(folder: str, command: list[str]) -> int:
    isolate(folder)
    code = 1
    try:
        start_containerd()
        start_control_plane()
        create_volumes()
        for machine in MACHINES:
            start_kubelet(machine)
        start_services()
        code = subprocess.run(command, check=False).returncode
        return code
    finally:
        if code != 0:
            report = """{
                tail -n 8 /var/log/*.log
                kubectl get events -A --request-timeout=20s --sort-by=.lastTimestamp | tail -n 30
                tail -n 30 /var/log/machine-*/*/*/*.log
                kubectl get pods,pvc -A --request-timeout=20s -o wide
            } 2>&1 | cut -c-400 >&2"""
            subprocess.run(report, shell=True, check=False)


if __name__ == "__main__":
    match sys.argv[1:]:
        case []:
            sys.exit(__doc__)
        case ["--inside", folder, *command]:
            sys.exit(inside(folder, command))
        case command:
            sys.exit(outside(command))
