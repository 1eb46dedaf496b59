"""The steps that run the simulators. Each tier continues with the seeds after those of the tier before it."""
import shlex
from collections.abc import Iterator

from runner import Load, Step

SIM, SERVICESIM = "build/sim/bin/sheepsim", "build/sim/bin/servicesim"
SEARCH = "build/search/bin/sheepsim"  # it also counts the code that a run reaches
SERVICES = ("s3", "nfs")

# Seeds with chosen features: a name, the words for sheepsim, and the last seed of the long tier.
FEATURES = (
    ("datagrams", "datagrams=1", 2000),
    ("loops", "disks=3 loops=3 disk_loss=1", 2000),
    ("shards", "shards=4 disks=3 extents=1", 2000),
    ("only copies lost", "break_plan=1 disks=2 disk_loss=1", 2000),
    ("persisting faults", "persists=1", 3000),
    ("shared data", "faults=tight,kill snapshots=1 chains=1 trims=1 moves=1", 2000),
    ("shared erasure-coded data", "snapshots=1 data_strips=2 nodes=5 copies=2 zones=5 gateways=0 witnesses=0 pools=0",
     2000),
    ("damaged blocks", "faults=block_rot,kill,partition,tight", 2000),
    ("flushes without replicas", "faults=dark_takeover,kill nodes=5 copies=2", 2000),
    ("vhost-user", "upgrade=0 vhost=1", 3000),
    ("fencing on vhost-user", "upgrade=0 holders=1 vhost=1", 2000),
    ("registered holders", "upgrade=0 vhost=0 holders=1 registers=1", 2000),
    ("pools", "pools=1 rack_loss=1 relabel=1", 4000),
    ("upgrades", "upgrade=1", 2000),
    ("upgrades from level 4", "upgrade=1 upgrade_from=4", 2000),
    ("upgrades from level 5", "upgrade=1 upgrade_from=5", 2000),
    ("damaged journals, old levels", "faults=journal_rot,kill upgrade=2 chaos_ms=50000", 1000),
    ("a node that lies", "faults=evil", 2000))


def step(name: str, command: str, load: Load = Load.ONE_CPU) -> Step:
    return Step(f"sim {name}", command, load, ("build sim",))


def seeds(name: str, command: str, few: int, more: int, many: int) -> Iterator[Step]:
    """The numbers are the last seeds of the three tiers."""
    yield step(name, f"{command} --seeds 1..{few} --jobs 1")
    yield step(f"{name}, more", f"{command} --seeds {few + 1}..{more} --jobs 1")
    yield step(f"{name}, many", f"{command} --seeds {more + 1}..{many} --jobs $SD_JOBS", Load.ALL_CPUS)


def search(name: str, command: str, recorded: str, last: int) -> Step:
    """One process, so that it always finds the same seeds."""
    return step(name, f"{command} --recorded sim/seeds/{recorded}.txt --seeds 1..{last} --jobs 1")


def same_traces(name: str, preset: str, options: str, programs: str = "bin") -> Step:
    """Neither the compiler, nor its options, nor the CPU may change what a seed does."""
    hashes = shlex.quote(f"build/test-logs/{name}.hashes")
    return Step(name, f"{SIM} {options} --write-hashes {hashes} && build/{preset}/{programs}/sheepsim {options} "
                f"--timeout 1200 --compare-hashes {hashes}", Load.ONE_CPU, ("build sim", f"build {preset}"))


def all_steps() -> Iterator[Step]:
    yield from seeds("seeds", SIM, 30, 120, 2000)
    for name, words, many in FEATURES:
        yield from seeds(f"seeds, {name}", f"{SIM} {words}", 2, 10, many)
    yield search("planted bugs", f"{SIM} --bugs", "bugs", 300)
    yield search("probes", f"{SIM} --probes", "probes", 2000)
    yield step("determinism", f"{SIM} --check-determinism --seeds 1..5")

    yield from seeds("seeds, I/O path", f"{SIM} --io-path", 30, 200, 10000)
    yield from seeds("seeds, one store", f"{SIM} --store", 50, 300, 20000)
    yield from seeds("seeds, cluster log", f"{SIM} --cluster-log", 40, 200, 30000)
    yield from seeds("seeds, replicas", f"{SIM} --replicas", 100, 500, 50000)
    yield from seeds("seeds, incidents", f"{SIM} --incidents", 10, 50, 5000)
    yield from seeds("seeds, client protocols", f"{SIM} --streams", 200, 1000, 100000)
    yield from seeds("seeds, verdicts", f"{SIM} --verdicts", 100, 300, 50000)

    yield from seeds("seeds, two clusters", f"{SIM} --protection", 5, 25, 2000)
    yield step("two clusters, coverage", f"{SIM} --protection --probes --seeds 1..300 --jobs $SD_JOBS", Load.ALL_CPUS)
    yield step("two clusters, determinism", f"{SIM} --protection --check-determinism --seeds 1..3")
    yield search("two clusters, planted bugs", f"{SIM} --protection --bugs", "protection-bugs", 300)

    yield from seeds("seeds, disasters", f"{SIM} --disasters", 10, 100, 10000)
    yield from seeds("seeds, disasters with a mirror", f"{SIM} --disasters mirror=1", 5, 20, 2000)
    yield step("disasters, determinism", f"{SIM} --disasters --check-determinism --seeds 1..5")
    yield search("disasters, planted bugs", f"{SIM} --disasters --bugs", "disaster-bugs", 300)

    for name in SERVICES:
        yield from seeds(f"seeds, {name}", f"{SERVICESIM} {name}", 20, 100, 5000)
        yield step(f"{name} determinism", f"{SERVICESIM} {name} --check-determinism --seeds 1..5")
        yield search(f"{name} planted bugs", f"{SERVICESIM} {name} --bugs", f"{name}-bugs", 300)
        yield Step(f"sim {name} debug", f"build/debug/bin/servicesim {name} --seeds 1..4", Load.ONE_CPU,
                   ("build debug, the rest",))
    yield step("scale costs", f"{SIM} --scale-costs 10")

    yield same_traces("sim debug, same traces", "debug", "--seeds 1..2")
    yield same_traces("sim two clusters debug, same traces", "debug", "--protection --seeds 1..1")
    yield same_traces("sim compilers agree", "sim-clang", "--seeds 1..400")
    yield same_traces("sim search, same traces", "search", "--seeds 1..100")
    for name in "protection disasters io-path store cluster-log replicas incidents streams verdicts".split():
        yield same_traces(f"sim search, same traces, {name}", "search", f"--{name} --seeds 1..10")
    for name, words, _ in FEATURES:
        yield same_traces(f"sim search, same traces, {name}", "search", f"{words} --seeds 1..10")
    yield same_traces("arm64 same traces", "arm64", "--seeds 1..40", "emulated")
    yield same_traces("arm64 same traces, two clusters", "arm64", "--protection --seeds 1..5", "emulated")
