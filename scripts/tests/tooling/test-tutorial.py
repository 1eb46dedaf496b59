#!/usr/bin/python3
"""Follows docs/tutorial.md, and parts of other pages, with the packages on fresh Debian machines under systemd.

A line "MACHINE# COMMAND" of a console block runs on that machine, and must print the lines below it. There, a number
stands for any number or id, and "..." for any text. Needs root and apt's mirror.
"""
import argparse
import re
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path

sys.dont_write_bytecode = True
sys.path[:0] = [str(Path(__file__).resolve().parents[2] / folder) for folder in ("tools", "tests/manual")]
import systemd_machines  # noqa: E402
from local_cluster import ROOT, TIMEOUT_S, wait_until  # noqa: E402
from test_docs_markdown import Block, Page  # noqa: E402

NODES = ["node1", "node2", "node3"]
DRIVE_MB = 100 << 10
READ_BACK = "qemu-io -f raw -c 'read -P 7 0 8M' 'nbd+unix:///vm1?socket=/run/sheepdog/nbd.sock'"
# An operator repeats these until they show what has just happened.
QUERIES = ("dog status", "dog drive list", "curl")


def drive_of(name: str) -> str:
    """After the tutorial."""
    return "nvme2n1" if name == "node3" else "nvme1n1"


def commands(block: Block) -> Iterator[tuple[str, str, str]]:
    """The machine, the command and the output of each prompt."""
    parts = re.split(r"(?m)^(\w+)# (.*)\n", "\n".join(block.lines) + "\n")
    return zip(parts[1::3], parts[2::3], parts[3::3])


def is_like(output: str, shown: str) -> bool:
    def plain(text: str) -> str:
        return " ".join(re.sub(r"\b[0-9a-f]{16}\b|[0-9][0-9.]*", "0", text).split())

    pattern = ".*".join(re.escape(part.strip()) for part in plain(shown).split("..."))
    return re.fullmatch(pattern, plain(output)) is not None


class Operator:
    def __init__(self, machines: dict[str, systemd_machines.Machine], is_lenient: bool) -> None:
        self.machines, self.is_lenient, self.token, self.passed = machines, is_lenient, "", 0

    def do(self, name: str, command: str) -> str:
        result = self.machines[name].run(command.replace("TOKEN", self.token))
        assert result.returncode == 0, f"{name}# {command}\n{result.stdout}"
        assert "verification failed" not in result.stdout
        self.token = token[0] if (token := re.search(r"SD1-\S+", result.stdout)) else self.token
        self.passed += 1
        return result.stdout

    def follow(self, block: Block) -> None:
        for name, command, shown in commands(block):
            output, deadline = self.do(name, command), time.monotonic() + (5 if self.is_lenient else TIMEOUT_S)
            while command.startswith(QUERIES) and not is_like(output, shown) and time.monotonic() < deadline:
                time.sleep(0.2)
                output = self.machines[name].run(command).stdout
            print(f"{name}# {command}\n{output}", end="", flush=True)
            assert self.is_lenient or is_like(output, shown), f"the page shows:\n{shown}"

    def fail_drive(self) -> None:
        self.machines["node3"].break_drive("nvme1n1")
        self.do("node1", READ_BACK.replace("read", "write"))
        self.machines["node3"].plug("nvme2n1", DRIVE_MB)

    def tutorial(self) -> None:
        events: dict[str, Callable[[], None]] = {"a-failed-drive": self.fail_drive}
        for name in NODES:
            self.machines[name].plug("nvme1n1", DRIVE_MB)
        for block in Page(ROOT, "docs/tutorial.md").blocks:
            events.pop(block.headings[-1], lambda: None)()
            if block.language == "console":
                self.follow(block)
            elif not block.not_run:
                for name in self.machines:
                    self.do(name, "\n".join(block.lines))
        assert not events

    def power_failure(self) -> None:
        """The drives appear after the service has started, and only the udev rule gives them to its user."""
        for name in NODES:
            self.machines[name].cut_power()
        for name in NODES:
            machine = self.machines[name]
            machine.boot()
            wait_until("sheep to wait", lambda: "waiting for the drive" in machine.run("journalctl -u sheep").stdout)
            machine.plug(drive_of(name), DRIVE_MB)
        self.do("node3", f"systemctl start sheep; dog cluster wait healthy; {READ_BACK}")

    def lost_directories(self) -> None:
        blocks = [block for block in Page(ROOT, "docs/disasters.md").blocks
                  if block.headings[-1] == "rebuild-the-cluster-from-its-drives"]
        settings, recover = ("\n".join(block.lines) for block in blocks[1:])
        for name in NODES:
            self.do(name, "systemctl kill --signal STOP sheep")
        for name in NODES:
            own = settings.replace("DRIVE", f"nvme-SSD_{self.machines[name].serial_of(drive_of(name))}")
            self.do(name, f"systemctl kill --signal KILL sheep; systemctl stop sheep; rm -r /var/lib/sheepdog/sheep\n"
                          f"echo '{own}' >>/etc/sheepdog/sheep.conf; systemctl restart sheep")
        self.do("node2", recover.replace("recover force", "recover force --yes") + f"\n{READ_BACK}")
        for name in NODES:
            self.do(name, "sed -i /^rebuild-directory/d /etc/sheepdog/sheep.conf")

    def install_page(self) -> None:
        def first_block(heading: str) -> str:
            blocks = Page(ROOT, "docs/install.md").blocks
            return "\n".join(next(block for block in blocks if block.headings[-1] == heading).lines)

        self.do("node1", "adduser --system --group libvirt-qemu\n" + first_block("a-unix-socket-for-qemu"))
        self.do("node1", f"dog cluster wait healthy; runuser -u libvirt-qemu -- {READ_BACK}")
        for name in NODES:
            self.do(name, first_block("dpdk").replace("10.9.0.1", f"10.9.0.{name[-1]}") + "\ndog cluster wait healthy")
        write = READ_BACK.replace("read", "write")
        wait_until("DPDK", lambda: '"data_plane_nodes": 2' in self.do("node1", f"{write}; dog --json node info"))
        self.do("node3", READ_BACK)
        self.do("node3", first_block("uninstall"))
        self.do("node3", "test ! -e /usr/bin/sheep -a ! -e /etc/sheepdog -a ! -e /var/lib/sheepdog")
        self.do("node1", READ_BACK)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--packages", type=Path, required=True, help="a directory with the packages")
    parser.add_argument("--debian", choices=["12", "13"], required=True, help="the release that they were built for")
    parser.add_argument("--system", type=Path, help="a tarball of a pristine system; it is written if it is absent")
    parser.add_argument("--lenient", action="store_true", help="print the output, and do not compare it with the page")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="sheepdog-") as name:
        system = Path(name) / "system"
        systemd_machines.create_system(system, arguments.system or Path(name) / "system.tar", arguments.debian,
                                       arguments.packages)
        with systemd_machines.booted(system, [*NODES, "monitor"]) as machines:
            operator = Operator(machines, arguments.lenient)
            try:
                operator.tutorial()
                operator.power_failure()
                operator.lost_directories()
                operator.install_page()
            except (AssertionError, TimeoutError):
                for machine in machines.values():
                    print(f"---- {machine.name}\n{machine.run('journalctl -n 25 -u sheep -u shepherd').stdout}")
                raise
    print(f"{operator.passed} passed, 0 failed")


if __name__ == "__main__":
    main()
