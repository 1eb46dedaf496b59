"""The steps that run real programs. Every test in scripts/tests/ becomes a step, which table.txt must then list."""
import re
import sys
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from runner import Load, Step

TESTS = Path("scripts/tests")
GUESTS = (("7.2", "6.1"), ("10", "6.12"))  # QEMU and Linux
RELEASES = ("89c6f71e", "d8b67ccc", "4e04082")
QUICK_FIXTURES = "0.3.0/extent,0.3.0/encrypted"
CI_FIXTURES = "0.3.0/plain,0.3.0/extent-encrypted,0.2.0/plain,0.2.0/extent,4e04082"
SHARDS = "SHEEPDOG_SHEEP_LOOPS=3"
PYTEST = f"{sys.executable} -m pytest"

# These scripts have only the steps that are named below.
SPECIAL = "chaos dpdk vm libvirt release-upgrade quickstart package kubernetes".split()
# These do not depend on the build, so they are not repeated with the release build.
TOOLING = TESTS / "tooling"
# Their tests need a guest or Kubernetes, and run in "pytest, guests" and "test-kubernetes".
ONLY_MARKED = ("map_test", "power_test", "chart_test", "node_test")
NEEDS_ALL_PROGRAMS = ("test-docs", "test-interface", "controller_test")  # the CSI driver or the manual pages
BUSY = ("test-flood", "test-docs")
# A new mount namespace of another test would keep their file systems mounted.
ALONE = ("boot_mark_test", "hung_drive_test")


def script(name: str) -> Path:
    return next(TESTS.glob(f"*/test-{name}.sh"))


def real(name: str, command: object, preset: str, load: Load = Load.NODES, needs: tuple[str, ...] = ()) -> Step:
    light = int(preset == "sim")  # the release build runs with the nodes' own defaults
    return Step(name, f"SD_PRESET={preset} SD_LIGHT_NODES={light} {command}", load, (f"build {preset}", *needs), 1200)


def standalone_tests(folder: Path = TESTS) -> Iterator[Path]:
    """Files named test-* or *_test.py, except those that another test runs."""
    files = sorted({*folder.rglob("test-*"), *folder.rglob("*_test.py")})
    code = {path: re.sub(r"(?m)^\s*#.*", "", path.read_text()) for path in files if path.is_file()}
    for path in code:
        callers = (other for other in code if other != path and other.parent == path.parent and other.match("test-*"))
        if not any(re.search(rf"[/\"]{re.escape(path.name)}", code[other]) for other in callers):
            yield path


def each_test() -> Iterator[Step]:
    for path in standalone_tests():
        if path.stem.removeprefix("test-") in SPECIAL or path.stem in ONLY_MARKED:
            continue
        name, command = path.stem, str(path)
        if path.stem.endswith("_test"):
            name = f"pytest {path.parent.name}/{path.stem.removesuffix('_test')}"
            command = f"{PYTEST} {path} -m 'not long and not kubernetes'"
        load = Load.BUSY_NODES if path.stem in BUSY else Load.ALONE if path.stem in ALONE else Load.NODES
        yield real(name, command, "sim", load, ("build sim, the rest",) if path.stem in NEEDS_ALL_PROGRAMS else ())
        if path.parent != TOOLING:
            yield real(f"{name}, release", command, "release", load)


def variants() -> Iterator[Step]:
    for preset, suffix in (("sim", ""), ("release", ", release")):
        yield real(f"test-chaos short{suffix}", f"{SHARDS} {script('chaos')} --short --seed 1", preset)
        for name in ("ec", "full"):
            yield real(f"test-{name}, extent{suffix}", f"SD_STORE=extent {SHARDS} {script(name)}", preset)
    yield real("reference", "scripts/reference.py --check --programs build/sim/bin", "sim",
               needs=("build sim, the rest",))
    yield real("test-interface, without nodes", f"{script('interface')} --no-cluster", "sim")
    for name, fixtures in (("newest", QUICK_FIXTURES), ("more", CI_FIXTURES)):
        yield real(f"test-fixtures, {name}", f"{script('fixtures')} --only {fixtures}", "sim")
    # Only that it runs: its figures mean nothing beside other tests.
    yield real("bench", "scripts/bench.sh --servers sheep1 --against build/sim/bin --rounds 1 --seconds 1 "
               "--rows randread-1,seqwrite-8,fill-8,flushed1-32 --size 32 --sheep-args --poll-us=0", "sim")
    for name in "io fencing limits restarts security".split():
        yield real(f"test-{name}, shards", f"{SHARDS} {script(name)}", "release", Load.BUSY_NODES)
    yield real("test-dpdk", script("dpdk"), "release", Load.BUSY_NODES)
    for store, names in (("extent", "io recovery md"), ("device", "ec full io recovery")):
        for name in names.split():
            yield real(f"test-{name}, {store}", f"SD_STORE={store} {script(name)}", "release")
    for commit in RELEASES:
        yield real(f"test-release-upgrade {commit}", f"{script('release-upgrade')} --from {commit}", "release",
                   Load.ALONE)


def with_sanitizers() -> Iterator[Step]:
    def sanitized(name: str, mode: str, preset: str, build: str) -> Step:
        return real(f"test-{name} {mode}", f"scripts/sanitized.sh {mode} {script(name)}", preset, Load.BUSY_NODES,
                    (build,))

    yield replace(sanitized("services", "sheep", "sim", "build debug"), name="test-services, sanitized sheep")
    for name in "services http spread nfs sheepfs dog backup backup-s3 mirror".split():
        yield sanitized(name, "debug", "release", "build debug, the rest")
    for name in "services http spread nfs".split():
        yield sanitized(name, "tsan", "release", "build tsan")
    for name, options in (("chaos", "--short"), ("vhost", "")):
        yield real(f"test-{name} tsan, shards", f"{SHARDS} scripts/sanitized.sh tsan {script(name)} {options}",
                   "release", Load.BUSY_NODES, ("build tsan",))


def other_systems() -> Iterator[Step]:
    def busy(name: str, command: object) -> Step:
        return real(name, command, "release", Load.BUSY_NODES)

    for qemu, linux in GUESTS:
        # The ten minutes of restarts test the nodes, so one guest is enough for them.
        options = {"vm": "", "restarts": "--long" if (qemu, linux) == GUESTS[0] else "--vm"}
        for name in "vm map proxmox nfs mirror restarts".split():
            yield busy(f"test-{name}, QEMU {qemu}, Linux {linux}", f"SD_GUEST_QEMU={qemu} SD_GUEST_LINUX={linux} "
                       f"{script(name)} {options.get(name, '--long')}")
        yield busy(f"test-libvirt, Linux {linux}", f"SD_GUEST_LINUX={linux} {script('libvirt')}")  # the host's QEMU
    yield real("pytest, guests", f"{PYTEST} {TESTS} -m long", "release", Load.ALONE)
    yield real("test-kubernetes", script("kubernetes"), "release", Load.ALONE)
    yield busy("test-kubernetes, Linux 6.12",
               f"SD_GUEST_QEMU=10 SD_GUEST_LINUX=6.12 {script('kubernetes')} --only node_test")
    yield real("arm64 fixtures", f"SD_BIN=build/arm64/emulated {script('fixtures')}", "arm64", Load.ALONE)
    for debian in (12, 13):
        fresh = f"{script('quickstart')} --debian {debian}"
        yield Step(f"test-quickstart, Debian {debian}", f"{fresh} --packages", Load.ALONE)
        yield Step(f"test.sh, Debian {debian}", f"{fresh} --tests", Load.ALONE)
    yield busy("test-package", script("package"))
    yield busy("test-package, fresh systems", f"{script('package')} --long")


def all_steps() -> list[Step]:
    return [*each_test(), *variants(), *with_sanitizers(), *other_systems()]
