"""Debian machines in containers, each with its own systemd and udev, on a network of their own. They need root."""
import contextlib
import os
import select
import signal
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import loop_devices
from local_cluster import ROOT, TIMEOUT_S, wait_until

ENVIRONMENT = ["env", "-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root", "DEBIAN_FRONTEND=noninteractive"]

# /sys and /proc/sys are read-only, and /dev has only the machine's own drives, so systemd changes nothing outside.
BOOT = """
mount --bind "$1" "$1"; cd "$1"
mount -t proc proc proc; mount --bind -o ro proc/sys proc/sys
mount -t sysfs -o ro sysfs sys; mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs -o mode=755 dev dev; cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/tty dev
pivot_root . .; umount -l .
exec env -i container=other /lib/systemd/systemd
"""


def create_system(directory: Path, tarball: Path, release: str, packages: Path) -> None:
    """A minimal Debian with systemd and udev, and with our packages in /root. Only their dependencies are installed."""
    subprocess.run([ROOT / "scripts/toolchain/minimal-debian.sh", directory, tarball, release], check=True,
                   stdout=subprocess.DEVNULL)
    loop_devices.run("cp", *packages.glob("sheepdog_*.deb"), *packages.glob("sheepdog-tools_*.deb"), directory / "root")
    install = """apt-get update; apt-get install -y --no-install-recommends systemd-sysv udev iproute2 qemu-utils
        apt-get install -y /root/*.deb; dpkg --purge sheepdog sheepdog-tools; deluser sheepdog; rm -r /var/lib/sheepdog
        apt-get clean"""
    result = subprocess.run(["unshare", "--mount", "--pid", "--fork", f"--mount-proc={directory}/proc", "chroot",
                             directory, *ENVIRONMENT, "sh", "-ec", install], capture_output=True, text=True,
                            check=False)
    assert result.returncode == 0, result.stdout + result.stderr
    for unit in ("systemd-udevd.service", "systemd-udevd-control.socket", "systemd-udevd-kernel.socket"):
        drop_in = directory / f"etc/systemd/system/{unit}.d/container.conf"
        drop_in.parent.mkdir()
        drop_in.write_text("[Unit]\nConditionPathIsReadWrite=\n")


@contextlib.contextmanager
def network_namespace() -> Iterator[int]:
    """Yields the process that holds it."""
    with subprocess.Popen(["unshare", "--net", "sh", "-c", "ip link set lo up; echo; exec cat"], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE) as holder:
        assert holder.stdout and holder.stdout.readline()
        yield holder.pid


def ip(namespace: int, command: str) -> None:
    loop_devices.run("nsenter", "--target", namespace, "--net", "ip", *command.split())


def unified_cgroups() -> Path:
    return Path(loop_devices.run("findmnt", "--first-only", "--noheadings", "--types", "cgroup2", "--output", "TARGET"))


class Machine:
    """It has the address 10.0.0.NUMBER on eth0, and the spare interface eth1."""

    def __init__(self, name: str, number: int, system: Path, switch: int, stack: contextlib.ExitStack) -> None:
        self.name, self.root, self.stack = name, system.with_name(name), stack
        self.cgroup = unified_cgroups() / f"sheepdog-test-{os.getpid()}-{name}"
        self.drives: dict[str, Path] = {}
        self.process: subprocess.Popen[bytes] | None = None
        self.systemd = 0
        loop_devices.run("cp", "-a", system, self.root)
        (self.root / "etc/hostname").write_text(f"{name}\n")
        (self.root / "etc/machine-id").write_text(f"{number:032x}\n")
        self.network = stack.enter_context(network_namespace())
        for index in range(2):
            ip(switch, f"link add port{number}-{index} up master switch type veth peer eth{index} netns {self.network}")
        ip(self.network, f"address add 10.0.0.{number}/24 dev eth0")
        ip(self.network, "link set eth0 up")
        stack.callback(self.cut_power)

    def boot(self) -> None:
        """No drive is there until plug() is called."""
        self.cgroup.mkdir()
        uptime_s = int(time.clock_gettime(time.CLOCK_BOOTTIME))
        self.process = subprocess.Popen(
            ["sh", "-c", 'echo $$ >"$0/cgroup.procs" && exec "$@"', self.cgroup, "nsenter", f"--target={self.network}",
             "--net", "unshare", "--mount", "--pid", "--uts", "--ipc", "--cgroup", "--time", f"--boottime=-{uptime_s}",
             "--fork", "--kill-child", "sh", "-ec", BOOT, "sh", self.root], stdin=subprocess.DEVNULL)
        children = Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children")
        wait_until(f"{self.name} to boot", children.read_text)
        self.systemd = int(children.read_text())
        wait_until("systemd", lambda: Path(f"/proc/{self.systemd}/comm").read_text() == "systemd\n")
        wait_until("udev", lambda: self.run("systemctl is-active systemd-udevd").returncode == 0)

    def cut_power(self) -> None:
        if not self.process:
            return
        if self.systemd:
            systemd = os.pidfd_open(self.systemd)
            signal.pidfd_send_signal(systemd, signal.SIGKILL)
            select.select([systemd], [], [], TIMEOUT_S)
            os.close(systemd)
        self.process.kill()
        self.process.wait()
        self.process, self.systemd = None, 0
        for directory, _, _ in os.walk(self.cgroup, topdown=False):
            os.rmdir(directory)

    def run(self, script: str) -> subprocess.CompletedProcess[str]:
        """Runs shell commands as root. Standard error is part of the output."""
        return subprocess.run(["nsenter", f"--target={self.systemd}", "--mount", "--net", "--pid", "--uts", "--ipc",
                               "--root", *ENVIRONMENT, "sh", "-ec", f"cd; {script}"], stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=300, check=False)

    def image_of(self, name: str) -> Path:
        return self.root.with_name(f"{self.name}-{name}.img")

    def serial_of(self, name: str) -> str:
        return f"S6X{self.name[-1]}{name[4]}"

    def plug(self, name: str, size_mb: int) -> None:
        """A loop device appears as /dev/NAME, with a serial number. It is new unless the machine has had it before."""
        if name not in self.drives:
            image = loop_devices.create_image(self.image_of(name), size_mb)
            self.drives[name] = self.stack.enter_context(loop_devices.attached(image))
        device, serial = self.drives[name], self.serial_of(name)
        (self.root / f"etc/udev/rules.d/70-{name}.rules").write_text(
            f'KERNEL=="{device.name}", ENV{{ID_SERIAL}}="SSD_{serial}", ENV{{ID_SERIAL_SHORT}}="{serial}", '
            f'SYMLINK+="{name} disk/by-id/nvme-SSD_{serial}"\n')
        number = device.stat().st_rdev
        made = self.run(f"udevadm control --reload; mknod -m 600 {device} b {os.major(number)} {os.minor(number)}")
        assert made.returncode == 0, made.stdout
        Path(f"/sys/block/{device.name}/uevent").write_text("add")
        wait_until(f"/dev/{name}", lambda: self.run(f"udevadm settle; test -b /dev/{name}").returncode == 0)

    def break_drive(self, name: str) -> None:
        os.truncate(self.image_of(name), 0)
        loop_devices.run("losetup", "--set-capacity", self.drives[name])


@contextlib.contextmanager
def booted(system: Path, names: list[str]) -> Iterator[dict[str, Machine]]:
    with contextlib.ExitStack() as stack:
        switch = stack.enter_context(network_namespace())
        ip(switch, "link add switch up type bridge")
        machines = {name: Machine(name, number, system, switch, stack) for number, name in enumerate(names, 1)}
        for machine in machines.values():
            machine.boot()
        yield machines
