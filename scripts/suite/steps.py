"""The steps of scripts/test.sh, in the order in which they start."""
import dataclasses
import shlex
import sys
from collections.abc import Iterator
from pathlib import Path

import fuzzers
from runner import Load, Step

SIM, SERVICESIM = "build/sim/bin/sheepsim", "build/sim/bin/servicesim"
SERVICES = ("s3", "nfs")
GUESTS = (("7.2", "6.1"), ("10", "6.12"))  # QEMU and Linux

# Sanitizers make these unit tests take minutes, so without --long they run in the optimised build only.
SLOW_TESTS = {
    "sim": r".*DailySnapshots|Scale\.|ColdStart\.|Evil\.|Datagrams\.|World\.(EveryRegression|TheFirstSeeds)"
           r"|AlteredDisk\.Outlives|DataPlaneChaos\.|PlantedBugs\.|Owners\.|AddedNode\.|Pools\.|FairShares\.|Limits\.",
    "core_store": r"StoreCrash\.|ExtentCounts\.",
    "core_raft": r"RaftChaos\.|RaftBugDeathTest\.",
    "core_vdi_jobs": r".*PlantedBugs"}
SLOW = "|".join(f"^{folder}/({names})" for folder, names in SLOW_TESTS.items())
TIMED = "^runtime|^secure"  # these have sockets, threads and clocks
TSAN_TESTS = "core_base_test runtime_os_test runtime_net_test runtime_client_test runtime_node_test"

# Seeds with chosen features: a name, the words for sheepsim, and the number of seeds without and with --long.
FEATURES = (
    ("datagrams", "datagrams=1", 30, 2000),
    ("loops", "disks=3 loops=3 disk_loss=1", 30, 2000),
    ("shards", "shards=4 disks=3 extents=1", 30, 2000),
    ("only copies lost", "break_plan=1 disks=2 disk_loss=1", 30, 2000),
    ("persisting faults", "persists=1", 60, 3000),
    ("shared data", "faults=tight,kill snapshots=1 chains=1 trims=1 moves=1", 30, 2000),
    ("shared erasure-coded data", "snapshots=1 data_strips=2 nodes=5 copies=2 zones=5 gateways=0 witnesses=0 pools=0",
     30, 2000),
    ("damaged blocks", "faults=block_rot,kill,partition,tight", 30, 2000),
    ("flushes without replicas", "faults=dark_takeover,kill nodes=5 copies=2", 30, 2000),
    ("vhost-user", "upgrade=0 vhost=1", 70, 3000),
    ("fencing on vhost-user", "upgrade=0 holders=1 vhost=1", 30, 2000),
    ("registered holders", "upgrade=0 vhost=0 holders=1 registers=1", 30, 2000),
    ("pools", "pools=1 rack_loss=1 relabel=1", 50, 4000),
    ("upgrades", "upgrade=1", 30, 2000),
    ("upgrades from level 4", "upgrade=1 upgrade_from=4", 30, 2000),
    ("damaged journals, old levels", "faults=journal_rot,kill upgrade=2 chaos_ms=50000", 30, 1000),
    ("a node that lies", "faults=evil", 30, 2000))

# Every scripts/tests/*/test-NAME.sh is a step, except those that other scripts call or that have steps of their own.
HELPERS = "docs-page docs-scenarios map-guest nfs-linux".split()
OWN_STEPS = "io restarts chaos dpdk services vm libvirt release-upgrade quickstart kubernetes".split()
LONGEST = "recovery ec vdi dog fencing vhost mirror backup fixtures interface".split()  # they start first
BUSY = "flood".split()
SHARDS = "SHEEPDOG_SHEEP_LOOPS=3"


def build(preset: str, jobs: int, targets: str, part: str = "") -> Step:
    # TSan's programs, which the build runs to list their tests, fail with much address randomisation.
    command = f"cmake --preset {preset} && setarch -R ninja -C build/{preset} -k 0 -j {jobs} {targets}"
    return Step(f"build {preset}{part}", command, Load.ALL_CPUS, (f"build {preset}",) if part else ())


def build_release(jobs: int) -> Step:
    return build("release", jobs, "programs documents")


def ctest(preset: str, jobs: int, *options: str) -> str:
    return (f"RC_PARAMS=seed=1 ctest --test-dir build/{preset} -j {jobs} --output-on-failure --timeout 3000 "
            f"--no-tests=error {shlex.join(options)}")


def script(name: str) -> Path:
    return next(Path("scripts/tests").glob(f"*/test-{name}.sh"))


def real(name: str, command: object, preset: str, load: Load = Load.NODES, needs: tuple[str, ...] = ()) -> Step:
    light = int(preset == "sim")  # --long repeats the tests with the nodes' own defaults
    return Step(name, f"SD_PRESET={preset} SD_LIGHT_NODES={light} {command}", load, (f"build {preset}", *needs), 1200)


def sanitized(name: str, sanitizer: str, preset: str) -> Step:
    return real(f"test-{name} {sanitizer}", f"scripts/sanitized.sh {sanitizer} {script(name)}", preset,
                Load.BUSY_NODES, (f"build {sanitizer}",))


def real_programs(preset: str) -> Iterator[Step]:
    yield real("test-io", f"SD_LIGHT_NODES=0 {script('io')}", preset)
    yield real("test-docs", "scripts/tests/manual/test-docs.py", preset, Load.BUSY_NODES)
    yield real("test-restarts", script("restarts"), preset)
    yield real("test-chaos short", f"{SHARDS} {script('chaos')} --short --seed 1", preset)
    yield real("test-dpdk short", f"{script('dpdk')} --only 'sealed memif'", preset, Load.BUSY_NODES)
    for name in ("ec", "full"):
        yield real(f"test-{name}, extent", f"SD_STORE=extent {SHARDS} {script(name)}", preset)
    found = {path.stem.removeprefix("test-") for path in Path("scripts/tests").glob("*/test-*.sh")}
    for name in [*LONGEST, *sorted(found - {*HELPERS, *OWN_STEPS, *LONGEST})]:
        yield real(f"test-{name}", script(name), preset, Load.BUSY_NODES if name in BUSY else Load.NODES)
    yield real("pytest", f"{sys.executable} -m pytest scripts/tests -m 'not long and not kubernetes'", preset)
    yield real("reference", f"scripts/reference.py --check --programs build/{preset}/bin", preset)
    # Only that it runs: its figures mean nothing beside other tests.
    yield real("bench", f"scripts/bench.sh --servers sheep1 --against build/{preset}/bin --rounds 1 --seconds 1 "
               "--rows randread-1,seqwrite-8,fill-8,flushed1-32 --size 32 --sheep-args --poll-us=0", preset)
    yield sanitized("services", "debug", preset)


def seeds(jobs: int, long: bool) -> Iterator[Step]:
    def step(name: str, command: str, count: int) -> Step:
        # The searches for recorded seeds use one process, so that they always find the same ones.
        wide = long and "--recorded" not in command
        return Step(f"sim {name}", f"{command} --seeds 1..{count} --jobs {jobs if wide else 1}",
                    Load.ALL_CPUS if wide else Load.ONE_CPU, ("build sim",))

    yield step("planted bugs", f"{SIM} --bugs {'' if long else '--common'} --recorded sim/seeds/bugs.txt", 4000)
    yield step("probes", f"{SIM} --probes --recorded sim/seeds/probes.txt", 2000)
    yield step("seeds", SIM, 2000 if long else 500)
    for name, words, few, many in FEATURES:
        yield step(f"seeds, {name}", f"{SIM} {words}", many if long else few)
    yield step("determinism", f"{SIM} --check-determinism", 20)
    yield step("seeds, two clusters", f"{SIM} --protection --probes", 2000 if long else 300)
    yield step("two clusters, determinism", f"{SIM} --protection --check-determinism", 5)
    yield step("two clusters, planted bugs", f"{SIM} --protection --bugs --recorded sim/seeds/protection-bugs.txt", 500)
    for name in SERVICES:
        yield step(f"seeds, {name}", f"{SERVICESIM} {name}", 5000 if long else 500)
        yield step(f"{name} determinism", f"{SERVICESIM} {name} --check-determinism", 10)
        yield step(f"{name} planted bugs", f"{SERVICESIM} {name} --bugs --recorded sim/seeds/{name}-bugs.txt", 1000)
    if long:
        yield Step("sim scale costs", f"{SIM} --scale-costs 10", Load.ONE_CPU, ("build sim",))
        yield Step("sim, hundreds of failures", "build/sim/bin/sim_test --gtest_also_run_disabled_tests "
                   "--gtest_filter='*FiftyNodesOutlast*'", Load.ONE_CPU, ("build sim",))
    yield Step("sim replay", f"{SIM} --replay sim/regressions/request-for-the-former-node-at-an-address.txt",
               Load.ONE_CPU, ("build sim",))
    for name, seed in (("repair during a conversion", 31000680), ("damage without a spare strip", 32001822)):
        yield Step(f"sim two clusters, {name}", f"{SIM} --protection --seed {seed}", Load.ONE_CPU, ("build sim",))
    yield Step("sim removals with a small table", f"{SIM} --seed 31007049 shards=1 && {SIM} --seed 51003187",
               Load.ONE_CPU, ("build sim",))
    yield Step("sim read of an unregistered holder", f"{SIM} --seed 61000052 upgrade=0 vhost=0 holders=1 registers=1",
               Load.ONE_CPU, ("build sim",))
    yield Step("sim nfs, commit beside a refused write", f"{SERVICESIM} nfs --seed 2751", Load.ONE_CPU, ("build sim",))


def same_traces(name: str, preset: str, options: str, programs: str = "bin") -> Step:
    """Neither the compiler, nor its options, nor the CPU may change what a seed does."""
    hashes = shlex.quote(f"build/test-logs/{name}.hashes")
    return Step(name, f"{SIM} {options} --write-hashes {hashes} && build/{preset}/{programs}/sheepsim {options} "
                f"--timeout 1200 --compare-hashes {hashes}", Load.ONE_CPU, ("build sim", f"build {preset}"))


def with_sanitizers(jobs: int, long: bool) -> Iterator[Step]:
    built = ("build debug",)
    yield Step("unit tests debug", ctest("debug", jobs, "-E", f"{TIMED}|{SLOW}"), Load.ALL_CPUS, built)
    if long:
        yield Step("unit tests debug, slow", ctest("debug", jobs, "-R", SLOW), Load.ALL_CPUS, built)
    yield Step("unit tests debug, runtime", ctest("debug", jobs, "-R", TIMED), Load.BUSY_NODES, built)
    yield same_traces("sim debug, same traces", "debug", "--seeds 1..10")
    yield same_traces("sim two clusters debug, same traces", "debug", "--protection --seeds 1..4")
    for name in SERVICES:
        yield Step(f"sim {name} debug", f"build/debug/bin/servicesim {name} --seeds 1..4", Load.ONE_CPU, built)
    for name in fuzzers.names():
        yield Step(f"fuzz run {name}", fuzzers.fixed_run(name, 6 if long else 1), Load.ONE_CPU, built)


def further_builds(jobs: int) -> Iterator[Step]:
    yield build("release", jobs, "all", ", tests")
    yield Step("unit tests release", ctest("release", jobs), Load.ALONE, ("build release, tests",))
    yield build("sim-clang", jobs, "sheepsim")
    yield same_traces("sim compilers agree", "sim-clang", "--seeds 1..400")
    yield build("tsan", jobs, f"sheep {TSAN_TESTS}")
    for name in TSAN_TESTS.split():
        yield Step(f"tsan {name}", f"setarch -R build/tsan/bin/{name}", Load.BUSY_NODES, ("build tsan",))
    for name in "services http spread nfs".split():
        yield sanitized(name, "tsan", "release")
    for name, options in (("chaos", "--short"), ("vhost", "")):
        yield real(f"test-{name} tsan, shards", f"{SHARDS} scripts/sanitized.sh tsan {script(name)} {options}",
                   "release", Load.BUSY_NODES, ("build tsan",))
    for name in "http spread nfs sheepfs dog backup backup-s3 mirror".split():
        yield sanitized(name, "debug", "release")
    yield Step("build arm64", "scripts/toolchain/build-arm64.sh", Load.ALL_CPUS)
    yield same_traces("arm64 same traces", "arm64", "--seeds 1..40", "emulated")
    yield same_traces("arm64 same traces, two clusters", "arm64", "--protection --seeds 1..5", "emulated")
    yield real("arm64 fixtures", f"SD_BIN=build/arm64/emulated {script('fixtures')}", "arm64", Load.ALONE)


def long_real_programs() -> Iterator[Step]:
    def busy(name: str, command: object) -> Step:
        return real(name, command, "release", Load.BUSY_NODES)

    for name in "io fencing limits restarts security".split():
        yield busy(f"test-{name}, shards", f"{SHARDS} {script(name)}")
    yield busy("test-dpdk", script("dpdk"))
    for store, names in (("extent", "io recovery md"), ("device", "ec full io recovery")):
        for name in names.split():
            yield real(f"test-{name}, {store}", f"SD_STORE={store} {script(name)}", "release")
    for qemu, linux in GUESTS:
        # The ten minutes of restarts test the nodes, so one guest is enough for them.
        options = {"vm": "", "restarts": "--long" if (qemu, linux) == GUESTS[0] else "--vm"}
        for name in "vm map proxmox nfs mirror restarts".split():
            yield busy(f"test-{name}, QEMU {qemu}, Linux {linux}", f"SD_GUEST_QEMU={qemu} SD_GUEST_LINUX={linux} "
                       f"{script(name)} {options.get(name, '--long')}")
        yield busy(f"test-libvirt, Linux {linux}", f"SD_GUEST_LINUX={linux} {script('libvirt')}")  # the host's QEMU
    yield busy("pytest, guests", f"{sys.executable} -m pytest scripts/tests -m long")
    yield real("test-kubernetes", script("kubernetes"), "release", Load.ALONE)
    yield busy("test-kubernetes, Linux 6.12",
               f"SD_GUEST_QEMU=10 SD_GUEST_LINUX=6.12 {script('kubernetes')} --only node_test")
    for commit in ("d8b67ccc", "4e04082"):
        yield real(f"test-release-upgrade {commit}", f"{script('release-upgrade')} --from {commit}", "release",
                   Load.ALONE)
    for debian in (12, 13):
        yield Step(f"test-quickstart, Debian {debian}", f"{script('quickstart')} --debian {debian} --packages",
                   Load.ALONE)
    yield busy("test-package, fresh systems", f"{script('package')} --long")


def all_steps(jobs: int, long: bool) -> list[Step]:
    steps = [
        build("sim", jobs, "programs documents servicesim"),
        *([build_release(jobs)] if long else []),
        build("debug", jobs, "tests fuzzers sheepsim sheep dog sheepfs"),
        *real_programs("release" if long else "sim"),
        build("sim", jobs, " ".join(f"{folder}_test" for folder in SLOW_TESTS), ", tests"),
        Step("lint", f"scripts/lint/lint.py --jobs {jobs} --build build/sim", Load.ALL_CPUS, ("build sim",)),
        Step("slow unit tests, sim regressions", ctest("sim", jobs, "-R", SLOW), Load.ALL_CPUS, ("build sim, tests",)),
        *seeds(jobs, long),
        *with_sanitizers(jobs, long)]
    if not long:
        return steps
    return [dataclasses.replace(step, timeout_s=4 * step.timeout_s)
            for step in (*steps, *further_builds(jobs), *long_real_programs())]
