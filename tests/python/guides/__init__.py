"""Follows a guide as its reader does: each block of commands runs as it is printed, on machines that are namespaces.

A module here has the `PAGE` below docs/, and `follow(guide)`, which runs its blocks and checks what they did.
"""

import os
import re
import shlex
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path
from tempfile import mkstemp
from typing import Self

from peers import NO_CALLS_HOME, RUN_SECONDS_MAX, code_blocks
from stores import eventually

BRIDGE = "guide0"
# Host names that guides use, and the last part of their addresses.
HOSTS = {"s3.example.com": 1, "dr.example.com": 8, "minio.example": 9}
Replacements = Mapping[str, str]


class Guide:
    """It fails if a block was never used, whether it has commands, settings or output."""

    def __init__(self, page: str) -> None:
        self.page, self.machines = page, list["Machine"]()
        self.blocks = code_blocks(page, "sh")
        self.unused = set(code_blocks(page, r"\w*"))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, failure: object, *_: object) -> None:
        for machine in self.machines if failure else []:
            print(f"--- the last lines of {machine.address} ---", *machine.log().splitlines()[-15:], sep="\n", file=sys.stderr)
        assert failure or not self.unused, f"never used: {self.unused}"

    def block(self, marker: str, language: str = "sh") -> str:
        """The one block of that language that contains the marker."""
        found = {block for block in code_blocks(self.page, language) if marker in block}
        assert len(found) == 1, f"{self.page} has {len(found)} blocks with {marker!r}"
        self.unused -= found
        return found.pop()

    def commands(self, marker: str, replace: Replacements | None) -> str:
        """The same, with what the reader has to fill in."""
        block = self.block(marker)
        for placeholder, value in (replace or {}).items():
            assert placeholder in block, f"no {placeholder!r} in {block}"
            block = block.replace(placeholder, value)
        return block

    def machine(self, number: int = 1) -> "Machine":
        """Boots 10.0.0.NUMBER."""
        self.machines.append(Machine(self, number))
        return self.machines[-1]


class Machine:
    """Has its own address, processes, home directory, /etc, /mnt and /srv, and one shell whose variables last."""

    def __init__(self, guide: Guide, number: int) -> None:
        self.guide, self.address = guide, f"10.0.0.{number}"
        self.files = Path(f"machine-{len(guide.machines)}").resolve()
        assert shlex.quote(str(self.files)) == str(self.files), "scripts name this path without quotes"
        self.home = self.files / "home"
        for folder in ["bin", "etc", "home", "mnt", "srv"]:
            (self.files / folder).mkdir(parents=True)
        for name, variable in [("esker", "ESKER_BIN"), ("aws", "ESKER_AWS_CLI")]:
            (self.files / "bin" / name).symlink_to(os.environ[variable])
        (self.files / "hosts").write_text("127.0.0.1 localhost\n" + "".join(f"10.0.0.{at} {name}\n" for name, at in HOSTS.items()))
        for name in ["variables", "log"]:
            (self.files / name).touch()
        # The device is overlayfs's mark of a deleted file. It hides the settings and keys of an Esker on the host.
        boot = f"""
            mount -t tmpfs tmpfs etc; mkdir etc/upper etc/work; cp hosts etc/upper; mknod etc/upper/esker c 0 0
            mount -t overlay overlay -o lowerdir=/etc,upperdir=etc/upper,workdir=etc/work /etc
            mount --bind mnt /mnt; mount --bind srv /srv
            hostname node{number}; ip link set lo up
            echo booted; exec sleep infinity"""
        unshare = ["unshare", "--net", "--uts", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-ec", boot]
        self.init = subprocess.Popen(unshare, cwd=self.files, stdout=subprocess.PIPE, text=True)
        assert self.init.stdout and self.init.stdout.readline() == "booted\n"
        self.link = f"machine{len(guide.machines)}"
        cable = f"link add {self.link} type veth peer name eth0 netns {self.init.pid}\nlink set {self.link} master {BRIDGE} up\n"
        subprocess.run(["ip", "-batch", "-"], input=cable, text=True, check=True)
        # A replacement gets the hardware address of the machine before it, which the others may have cached.
        self.do(f"ip link set eth0 address 02:00:00:00:00:{number:02x} up; ip address add {self.address}/24 dev eth0")
        self.servers: list[subprocess.Popen[bytes]] = []

    def run(self, marker: str, replace: Replacements | None = None, code: int = 0, typed: str | None = None) -> str:
        """Runs the guide's block with this marker, and returns both output streams. With `typed`, it runs on a terminal."""
        return self.do(self.guide.commands(marker, replace), code, typed)

    def start(self, marker: str, replace: Replacements | None = None) -> None:
        """Runs a block that does not end, on a terminal of its own."""
        self.launch(self.guide.commands(marker, replace))

    def do(self, commands: str, code: int | None = 0, typed: str | None = None) -> str:
        """As `run`, for commands of the test."""
        keep = f"trap 'export -p >{self.files}/variables' EXIT\nset -a\n"
        command = self.shell(keep + commands, has_terminal=typed is not None)
        done = subprocess.run(
            command, input=typed or "", stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=RUN_SECONDS_MAX, check=False
        )
        print(f"{self.address}$ {commands.strip()}\n{done.stdout}", flush=True)
        assert code in (None, done.returncode), f"exit code {done.returncode} of: {commands}"
        return done.stdout

    def launch(self, commands: str) -> None:
        """As `start`, for commands of the test."""
        with (self.files / "log").open("w") as log:
            self.servers.append(subprocess.Popen(self.shell(commands, has_terminal=True), stdin=subprocess.PIPE, stdout=log, stderr=log))

    def shell(self, commands: str, has_terminal: bool) -> list[str]:
        descriptor, script = mkstemp(dir=self.files)
        with os.fdopen(descriptor, "w") as file:
            file.write(f"set -eo pipefail\n. {self.files}/variables\ncd {self.home}\n{commands}\n")
        inner = ["script", "-qfec", f"bash {script}", "/dev/null"] if has_terminal else ["bash", script]
        variables = {"PATH": f"{self.files}/bin:{os.environ['PATH']}", "HOME": str(self.home), "TZ": "UTC", "AWS_PAGER": "", **NO_CALLS_HOME}
        spaces = f"/proc/{self.init.pid}/ns"
        enter = ["nsenter", f"--net={spaces}/net", f"--uts={spaces}/uts", f"--mount={spaces}/mnt", f"--pid={spaces}/pid_for_children"]
        return [*enter, "env", "-i", *(f"{name}={value}" for name, value in variables.items()), *inner]

    def log(self) -> str:
        """What the server that was started last has printed, without colours."""
        return re.sub(r"\x1b\[[0-9;]*m", "", (self.files / "log").read_text())

    def await_log(self, pattern: str = r"^Ready") -> re.Match[str]:
        def found() -> re.Match[str] | None:
            match = re.search(pattern, self.log(), re.MULTILINE)
            assert match or self.servers[-1].poll() is None, "the server has ended"
            return match

        return eventually(f"{self.address} prints {pattern}", found)

    def await_output(self, commands: str, pattern: str) -> re.Match[str]:
        """Repeats commands of the test until they print this."""
        return eventually(f"{commands} prints {pattern}", lambda: re.search(pattern, self.do(commands, None), re.MULTILINE))

    def export(self, **variables: str) -> None:
        self.do("export " + " ".join(f"{name}={shlex.quote(value)}" for name, value in variables.items()))

    def serve(self, flags: str = "") -> None:
        """Starts the store that a guide takes for granted, and points the shell at it."""
        keys = {"ESKER_ROOT_ACCESS_KEY": "guideroot", "ESKER_ROOT_SECRET_KEY": "guide-root-secret"}
        self.launch(" ".join(f"{name}={value}" for name, value in keys.items()) + f" esker server --address 0.0.0.0:9000 {flags}")
        self.await_log()
        access_key, secret_key = keys.values()
        url = f"http://{self.address}:9000"
        self.export(AWS_ENDPOINT_URL=url, AWS_DEFAULT_REGION="us-east-1", AWS_ACCESS_KEY_ID=access_key, AWS_SECRET_ACCESS_KEY=secret_key)

    def path(self, name: str) -> Path:
        """A file as this machine sees it, absolute or in the home directory."""
        return Path(f"/proc/{self.init.pid}/root{self.home / name}")

    def plug_in(self, mount_point: str) -> None:
        """Mounts a new, empty disk."""
        self.do(f'image=$(mktemp -p {self.files}); truncate -s 8G "$image"; mkfs.ext4 -q -J size=16 "$image"')
        self.do(f'mkdir -p {mount_point}; mount -o loop "$image" {mount_point}')

    def stop(self) -> None:
        """Ends every `esker` gracefully, and waits for all that was started."""
        self.do('for it in /proc/[0-9]*; do if grep -qsx esker "$it/comm"; then kill "${it#/proc/}"; fi; done')
        while self.servers:
            self.servers.pop().wait(RUN_SECONDS_MAX)

    def destroy(self) -> None:
        subprocess.run(["ip", "link", "delete", self.link], check=True)
        self.init.kill()
        self.init.wait()
