"""An emulated Linux guest that runs shell commands for pytest tests. guest.sh builds and starts it."""
import os
import re
import subprocess
from collections.abc import Sequence
from pathlib import Path

from local_cluster import ROOT, wait_until

VERSIONS = (("7.2", "6.1"), ("10", "6.12"))  # QEMU and Linux of Debian 12 and 13
START = """
source "$SD_ROOT/scripts/tools/guest.sh" && can_boot && mapfile -t programs < <(printf %s "$PROGRAMS") &&
add_programs "${programs[@]}" &&
make_initrd "nbd virtio_blk $DRIVERS" \\
  < <(echo "$PRELUDE"; cat "$SD_ROOT/scripts/tests/hypervisors/test-map-guest.sh") &&
exec_guest "$@"
"""


class Guest:
    """Has busybox, `programs`, and the shell functions of test-map-guest.sh. `options` are for QEMU.

    It also has the files below `work`/initrd. It runs `prelude` after loading `drivers`.
    """

    def __init__(self, work: Path, versions: tuple[str, str], programs: Sequence[Path], options: Sequence[str],
                 drivers: str = "", prelude: str = "") -> None:
        self.console, self.commands = work / "console", 0
        variables = {"SD_ROOT": str(ROOT), "SD_GUEST_QEMU": versions[0], "SD_GUEST_LINUX": versions[1],
                     "work": str(work), "PROGRAMS": "\n".join(map(str, programs)), "DRIVERS": drivers,
                     "PRELUDE": prelude}
        with self.console.open("wb") as console:
            self.process = subprocess.Popen(["bash", "-c", START, "-", "-cpu", "Westmere", *options], bufsize=0,
                                            env=os.environ | variables, stdin=subprocess.PIPE, stdout=console,
                                            stderr=console)

    def text(self) -> str:
        return self.console.read_text(errors="replace")

    def wait_for(self, pattern: str) -> re.Match[str]:
        wait_until(pattern, lambda: re.search(pattern, self.text()) or self.process.poll() is not None, 300)
        found = re.search(pattern, self.text())
        assert found, "the guest has stopped"
        return found

    def run(self, command: str) -> str:
        """The output of a command line that must succeed."""
        self.wait_for("guest: up")
        self.commands += 1
        assert self.process.stdin
        self.process.stdin.write(f"{self.commands} {command}\n".encode())
        code = self.wait_for(rf"guest: exit {self.commands} (\d+) \.")[1]
        output = "\n".join(re.findall(rf"guest: output {self.commands} (.*)", self.text()))
        assert code == "0", f"`{command}` exited with {code}: {output}"
        return output

    def close(self) -> None:
        self.process.kill()
        self.process.communicate()
        print(self.text()[-3000:])  # shown after a failure
