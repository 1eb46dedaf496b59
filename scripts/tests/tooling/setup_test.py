"""scripts/setup.sh against stand-ins for apt and dpkg. Nothing is installed."""
import shutil
import subprocess

import pytest

from local_cluster import ROOT

STAND_INS = {
    "dpkg-query": "cat installed",
    "apt-cache": "cat offered",
    "sudo": 'exec "$@"',
    "apt-get": 'case "$*" in *--simulate*) cat plan ;; *install*) echo "$@" >requested ;; *) test ! -e broken ;; esac'}


class Host:
    def __init__(self, directory):
        self.directory = directory
        for name in "bash env awk grep sed cat dirname".split():
            (directory / name).symlink_to(shutil.which(name))
        for name, body in STAND_INS.items():
            self.add_program(name, body)

    def add_program(self, name, body=""):
        (self.directory / name).write_text(f"#!/bin/sh\n{body}\n")
        (self.directory / name).chmod(0o755)

    def setup(self, *options, boost=("1.83",), installed="", plan=""):
        """Returns the result, and the packages that apt was asked to install."""
        names = subprocess.check_output(["bash", "-c", 'source "$0"; echo "${for_long_tests[@]%%|*}"',
                                         ROOT / "scripts/toolchain/packages.sh"], text=True).split()
        offered = [name for name in names if "boost" not in name] + [f"libboost-context{each}-dev" for each in boost]
        files = {"offered": "\n".join(offered), "installed": installed, "plan": plan, "requested": ""}
        for name, text in files.items():
            (self.directory / name).write_text(text)
        result = subprocess.run([ROOT / "scripts/setup.sh", *options], cwd=self.directory, capture_output=True,
                                text=True, env={"PATH": str(self.directory)})
        return result, (self.directory / "requested").read_text().split()


@pytest.fixture
def host(tmp_path):
    return Host(tmp_path)


@pytest.mark.parametrize("offered, chosen", [(("1.74", "1.81"), "1.81"), (("1.88", "1.83"), "1.83")])
def test_it_takes_the_oldest_usable_boost(host, offered, chosen):
    _, requested = host.setup("--packaging", boost=offered)
    assert [name for name in requested if "boost" in name] == [f"libboost-context{chosen}-dev"]


def test_it_keeps_an_installed_boost(host):
    _, requested = host.setup("--packaging", installed="libboost-context1.88-dev installed")
    assert "cmake" in requested and not [name for name in requested if "boost" in name or "qemu" in name]


def test_it_names_a_package_that_apt_lacks(host):
    result, requested = host.setup(boost=("1.74",))
    assert (result.returncode, requested) == (2, []) and "apt offers no package libboost" in result.stderr


def test_it_uses_the_qemu_of_a_proxmox_host_without_a_subscription(host):
    for name in ("qemu-img", "qemu-io", "qemu-system-x86_64"):
        host.add_program(name)
    (host.directory / "broken").touch()
    result, requested = host.setup()
    assert result.returncode == 0 and "fio" in requested and not [name for name in requested if "qemu" in name]


def test_it_installs_qemu_where_there_is_none(host):
    assert "qemu-utils" in host.setup(plan="Inst qemu-utils (1:10.0 Debian:13 [amd64])")[1]


@pytest.mark.parametrize("plan", ["Remv pve-qemu-kvm [10.0]", "Inst qemu-system-x86 [1:7.2] (1:10.0 Debian [amd64])"])
def test_it_never_removes_or_replaces_qemu(host, plan):
    result, requested = host.setup(plan=plan)
    assert (result.returncode, requested) == (2, []) and plan.split()[1] in result.stderr


def test_the_quick_tests_need_no_second_compiler_browser_or_dpdk(host):
    _, requested = host.setup("--quick")
    assert "libgtest-dev" in requested
    assert not [name for name in requested if any(word in name for word in ("clang", "chromium", "dpdk", "grpc"))]


def test_without_options_it_installs_dpdk_as_releases_did(host):
    assert "libdpdk-dev" in host.setup()[1] and "libdpdk-dev" not in host.setup("--ci")[1]
